package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// lockName is the lock file that keeps a second process from opening the log.
const lockName = "lock"

// Recovered is what Open found, besides the entries. Use Log.Entries for those: they follow the mark without a gap.
type Recovered struct {
	// HardState is the newest synced one. The real commit index may be higher.
	HardState HardState
	// Mark is the newest snapshot position. The caller must find the snapshot itself.
	Mark Mark
	// Cut says that the end of the log was cut off, by this Open or an earlier one. It is nil after ClearCut.
	Cut *Cut
	// ConfChanges has the indexes of entries that change raft's configuration, in order. It may include entries that
	// were overwritten later.
	ConfChanges []uint64
	// Fresh is true if there was no log and Open made an empty one.
	Fresh bool
	// Dropped is the damage for which Open dropped old segments. A snapshot covers their entries. It is nil if no
	// segment was dropped.
	Dropped *CorruptError
}

// Open opens the log of a member, or makes an empty one if there is none. It verifies every byte, cuts off a batch that
// a crash tore, and makes everything that it returns durable.
//
// If it cannot open the log, it changes nothing on the disk. The error is then *CorruptError, *IdentityError,
// *VersionError, vfs.ErrLocked or an error of the file system. After a crash or an error during Open, call Open again.
func Open(fsys vfs.FS, dir string, id Identity, opts Options) (*Log, *Recovered, error) {
	opts = opts.withDefaults()
	if err := makeFolder(fsys, dir); err != nil {
		return nil, nil, fmt.Errorf("open log: %w", err)
	}
	lock, err := fsys.Lock(path.Join(dir, lockName))
	if err != nil {
		return nil, nil, fmt.Errorf("open log: %w", err)
	}
	r := &recovery{fs: fsys, dir: dir, id: id, opts: opts}
	l, found, err := r.run()
	if err != nil {
		r.closeFiles()
		return nil, nil, errors.Join(err, lock.Close())
	}
	l.lock = lock
	return l, found, nil
}

// makeFolder makes the folder and its name durable. It syncs the name even if the folder exists: an earlier attempt may
// have ended before the sync.
func makeFolder(fsys vfs.FS, dir string) error {
	_, err := fsys.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = fsys.MkdirAll(dir)
	}
	if err != nil {
		return err
	}
	return fsys.SyncDir(path.Dir(dir))
}

// Owner returns which member the log in a directory belongs to. It changes nothing.
func Owner(fsys vfs.FS, dir string) (Identity, error) {
	numbers, err := (&recovery{fs: fsys, dir: dir}).list()
	if err != nil {
		return Identity{}, fmt.Errorf("read log: %w", err)
	}
	err = fmt.Errorf("%s holds no log", dir)
	for _, number := range slices.Backward(numbers) {
		var s *segment
		s, err = openSegment(fsys, dir, number, Identity{})
		if s != nil && s.file != nil {
			_ = s.file.Close() // the file was only read
		}
		var mismatch *IdentityError
		if errors.As(err, &mismatch) {
			return mismatch.Found, nil
		}
	}
	return Identity{}, err
}

// recovery is one call of Open. It first reads everything and then repairs the disk.
type recovery struct {
	fs   vfs.FS
	dir  string
	id   Identity
	opts Options

	segments []*segment
	// leftovers are files to delete: incomplete segments, and a next segment that was made before the current one was
	// sealed.
	leftovers []string
	cut       *Cut
	// noted is what the last NoteEnd stored.
	noted noted

	index     logIndex
	hardState HardState
	end       position
	// last is the last batch that was read. rewriteLast writes it again.
	last extent
	// torn is the batch to cut off, or nil if the log ends cleanly.
	torn *torn
	// dropped and configuring become fields of Recovered.
	dropped     *CorruptError
	configuring []uint64
	// buffer has the batch that is being read.
	buffer []byte
}

func (r *recovery) run() (*Log, *Recovered, error) {
	numbers, err := r.list()
	if err != nil {
		return nil, nil, fmt.Errorf("open log: %w", err)
	}
	if r.cut, err = readCut(r.fs, r.dir, r.id); err != nil {
		return nil, nil, err
	}
	if r.noted, err = readEnd(r.fs, r.dir, r.id); err != nil {
		return nil, nil, err
	}
	if r.noted.cut && r.cut == nil {
		return nil, nil, &CorruptError{
			File:   path.Join(r.dir, cutName),
			Reason: "the file is missing, though the other members have not yet confirmed the cut-off end of the log",
		}
	}
	if len(numbers) == 0 {
		return r.createFirst()
	}
	if err := r.replayNeeded(numbers); err != nil {
		return nil, nil, err
	}
	if err := r.repair(); err != nil {
		return nil, nil, fmt.Errorf("repair log: %w", err)
	}
	// Only one block after the last batch is known to be durable (see the invariants of the package). After a failed
	// sync, the rest of the file and its size may exist in memory only.
	r.end.preparedBytes = r.end.offset + blockBytes
	r.end.durableBytes = r.end.preparedBytes
	l, found := r.finish(false)
	return l, found, nil
}

// list returns the numbers of the segments in order. It also collects leftovers.
func (r *recovery) list() ([]uint64, error) {
	names, err := r.fs.ReadDir(r.dir)
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	for _, name := range names {
		if number, ok := parseSegmentName(name); ok {
			numbers = append(numbers, number)
		}
		if strings.HasSuffix(name, temporarySuffix) {
			r.leftovers = append(r.leftovers, path.Join(r.dir, name))
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// createFirst makes the first segment of a new log.
func (r *recovery) createFirst() (*Log, *Recovered, error) {
	if r.cut != nil || r.noted.sequence != 0 {
		return nil, nil, &CorruptError{File: segmentPath(r.dir, 1), Reason: "all segments are missing"}
	}
	if err := r.removeLeftovers(); err != nil {
		return nil, nil, fmt.Errorf("open log: %w", err)
	}
	header := segmentHeader{version: formatVersion, identity: r.id, number: 1, firstSequence: 1}
	prepared := min(r.opts.PrepareBytes, r.opts.SegmentBytes)
	s, err := createSegment(r.fs, r.dir, header, prepared)
	if err != nil {
		return nil, nil, fmt.Errorf("open log: %w", err)
	}
	r.segments = []*segment{s}
	r.end = position{offset: blockBytes, sequence: 1, preparedBytes: prepared, durableBytes: prepared}
	l, found := r.finish(true)
	return l, found, nil
}

// replayNeeded reads the segments. If one is damaged, it drops that one and all older ones, provided that the mark and
// a snapshot cover their entries. Release could have deleted these segments too: the header of the next segment repeats
// the state, and lagging members get a snapshot.
func (r *recovery) replayNeeded(numbers []uint64) error {
	before := *r
	before.leftovers = slices.Clip(before.leftovers)
	var damage *CorruptError
	for {
		err := r.replay(numbers)
		if err == nil {
			r.dropped = damage
			return r.missing()
		}
		if !errors.As(err, &damage) {
			return err
		}
		dropped := 0
		for dropped < len(numbers) && segmentPath(r.dir, numbers[dropped]) <= damage.File {
			before.leftovers = append(before.leftovers, segmentPath(r.dir, numbers[dropped]))
			dropped++
		}
		if numbers = numbers[dropped:]; len(numbers) == 0 {
			return damage
		}
		r.closeFiles()
		*r = before
	}
}

// missing returns an error if entries after the mark are missing. If segments were dropped, the caller's snapshot must
// also cover everything up to the mark.
func (r *recovery) missing() error {
	index, missing := r.index.gap()
	switch {
	case r.dropped != nil && (missing || r.index.mark.Index > r.opts.Covered):
		return r.dropped
	case missing:
		return r.segments[0].corrupt(0, fmt.Sprintf("entries from %d on are missing: an earlier segment was removed", index))
	}
	return nil
}

// replay reads all segments. It changes nothing on the disk.
func (r *recovery) replay(numbers []uint64) error {
	for i, number := range numbers {
		if i > 0 && number != numbers[i-1]+1 {
			missing := segmentPath(r.dir, numbers[i-1]+1)
			return &CorruptError{File: missing, Reason: "the segment is missing, and later ones exist"}
		}
		s, err := openSegment(r.fs, r.dir, number, r.id)
		if s != nil {
			r.segments = append(r.segments, s)
		}
		if err != nil {
			return err
		}
	}
	r.start(r.segments[0].header)
	for i, s := range r.segments {
		if err := r.checkContinues(s); err != nil {
			return err
		}
		sealed, err := r.readSegment(s)
		if err != nil {
			return err
		}
		if sealed && i == len(r.segments)-1 {
			missing := segmentPath(r.dir, s.header.number+1)
			return &CorruptError{File: missing, Reason: "the segment is missing, and the one before was finished"}
		}
		if !sealed && !r.skipLostSeal(i) {
			if err := r.checkTail(i); err != nil {
				return err
			}
			break
		}
	}
	return r.checkNoted()
}

// start sets the state to that at the beginning of the oldest segment.
func (r *recovery) start(h segmentHeader) {
	r.index = logIndex{mark: h.mark, last: h.lastIndex, lastTerm: h.lastTerm}
	r.hardState = h.hardState
	r.end.sequence, r.end.crc = h.firstSequence, h.previousCRC
}

// checkContinues returns an error if a segment does not begin where the one before it ended.
func (r *recovery) checkContinues(s *segment) error {
	h := s.header
	ok := h.firstSequence == r.end.sequence && h.previousCRC == r.end.crc &&
		h.hardState == r.hardState && h.mark == r.index.mark &&
		h.lastIndex == r.index.last && h.lastTerm == r.index.lastTerm
	if !ok {
		return s.corrupt(0, "the segment does not continue the one before: it is from another time or copy")
	}
	return nil
}

// readSegment reads and applies the batches of a segment, up to its seal or the end of the log.
func (r *recovery) readSegment(s *segment) (sealed bool, err error) {
	r.end.offset = blockBytes
	if r.end.preparedBytes, err = s.file.Size(); err != nil {
		return false, fmt.Errorf("read log segment: %w", err)
	}
	for !sealed {
		header, payload, n, err := r.nextBatch(s)
		if err != nil {
			return false, err
		}
		if n == 0 {
			return false, nil
		}
		place := extent{segment: s, batchOffset: r.end.offset, batchBytes: n}
		err = parseRecords(payload, func(c change) error {
			r.configuring = append(r.configuring, c.configuring...)
			return r.index.apply(c, place)
		})
		if err != nil {
			return false, s.corrupt(r.end.offset, err.Error())
		}
		r.hardState = header.hardState
		r.last = place
		r.end.sequence, r.end.crc = header.sequence+1, header.crc
		r.end.offset += n
		s.syncedBytes = r.end.offset
		sealed = header.flags&flagSeal != 0
	}
	return true, nil
}

// nextBatch reads the next batch. If there is no whole one, n is 0, and checkTail decides what is there instead.
func (r *recovery) nextBatch(s *segment) (h batchHeader, payload []byte, n int64, err error) {
	if r.end.offset+blockBytes > r.end.preparedBytes {
		return batchHeader{}, nil, 0, nil
	}
	sector := make([]byte, sectorBytes)
	if err := readFull(s.file, sector, r.end.offset); err != nil {
		return batchHeader{}, nil, 0, s.unreadable(r.end.offset, err)
	}
	if !s.seeder.valid(sector, r.end.offset/sectorBytes, kindHead) {
		return batchHeader{}, nil, 0, nil
	}
	h, ok := decodeBatchHeader(sector)
	if !ok || h.sequence != r.end.sequence || h.previousCRC != r.end.crc {
		return batchHeader{}, nil, 0, nil
	}
	n = frameBytes(batchHeaderBytes, int(h.payloadBytes))
	if r.end.offset+n > r.end.preparedBytes {
		return batchHeader{}, nil, 0, nil
	}
	r.buffer = slices.Grow(r.buffer[:0], int(n))[:n]
	h, payload, err = s.readBatch(r.end.offset, r.buffer)
	var corrupt *CorruptError
	if errors.As(err, &corrupt) && corrupt.Cause == nil {
		return batchHeader{}, nil, 0, nil
	}
	return h, payload, n, err
}

// finish returns the opened Log and what was recovered.
func (r *recovery) finish(fresh bool) (*Log, *Recovered) {
	l := &Log{
		fs: r.fs, dir: r.dir, id: r.id, opts: r.opts,
		segments: r.segments, index: r.index, durable: r.hardState, end: r.end, cut: r.cut != nil,
	}
	l.group = group{
		hardState: r.hardState, mark: r.index.mark,
		last: r.index.last, lastTerm: r.index.lastTerm,
	}
	slices.Sort(r.configuring)
	return l, &Recovered{
		HardState: r.hardState, Mark: r.index.mark, Cut: r.cut, ConfChanges: slices.Compact(r.configuring), Fresh: fresh, Dropped: r.dropped,
	}
}

func (r *recovery) closeFiles() {
	for _, s := range r.segments {
		if s.file != nil {
			_ = s.file.Close() // Open returns an error already
		}
	}
}
