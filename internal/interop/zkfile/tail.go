package zkfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Tail reads the logs of a running ZooKeeper as they grow. It changes nothing there, and does not wait: call Next again
// later.
//
// A transaction may be half written. Then its end mark is missing, because the server writes in order. After a crash,
// such a part stays, and the server begins another log.
type Tail struct {
	files  Files
	folder string
	// from is the zxid that OpenTail has got.
	from int64
	// log is the present log, from its file name, and at is the offset of the next transaction. log is nil until the
	// server has begun one.
	log  *os.File
	name string
	// begins is the zxid in the name of the log.
	begins int64
	at     int64
	// read is what was read from offset at on, in space.
	read, space []byte
	// next is the log after this one, once there is one.
	next *file
	// zxid is that of the last transaction; anyZxid before the first one.
	zxid int64
	// header is the beginning of that transaction, if it was read.
	header []byte
	// stored is the result of Stored.
	stored int64
	// damagedAt is the offset where the last call found damage.
	damagedAt int64
	// listed is when the folder was last listed, and changed is when it had changed then.
	listed, changed time.Time
}

// anyZxid says that any transaction may come next.
const anyZxid = -1

var (
	// ErrPurged says that the logs may lack transactions: begin with Snapshot. The server has removed old logs, or has
	// got those transactions in a snapshot from its leader.
	ErrPurged = errors.New("the ZooKeeper's logs lack transactions that okapi needs")
	// ErrReplaced says that the files are no continuation of those that were read before.
	ErrReplaced = errors.New("the ZooKeeper's logs were replaced")
	// ErrNoFiles says that a directory is missing or empty. That is no sign of a restore.
	ErrNoFiles = errors.New("this member sees no files of a ZooKeeper there: check the path and its mount, " +
		"or move the leadership to a member that has the files")
)

// OpenTail begins with a log that has the transaction with a zxid, or the one after it. So Next can return older
// transactions first.
func OpenTail(from Files, zxid int64) (*Tail, error) {
	snapshots, logs, err := from.list()
	if err != nil {
		return nil, err
	}
	t := &Tail{files: from, from: zxid, folder: filepath.Join(from.logDir(), folder), begins: anyZxid, zxid: zxid}
	for _, f := range snapshots {
		if f.zxid <= zxid {
			t.stored = f.zxid
		}
	}
	if len(logs) == 0 {
		hasLogDir := from.logDir() != filepath.Clean(from.DataDir)
		switch {
		case len(snapshots) == 0, hasLogDir && snapshots[len(snapshots)-1].zxid < zxid:
			return nil, fmt.Errorf("%s: %w", t.folder, ErrNoFiles)
		case snapshots[len(snapshots)-1].zxid < zxid:
			return nil, ErrReplaced
		case snapshots[len(snapshots)-1].zxid > zxid:
			return nil, ErrPurged
		}
		return t, nil
	}
	// A server that has followed okapi has got a snapshot, many epochs after its earlier logs.
	const epochsAhead = 1 << 16
	isRecent := func(f file) bool { return f.zxid <= zxid && zxid>>32-f.zxid>>32 < epochsAhead }
	if t.stored == zxid && logs[0].zxid < zxid && !slices.ContainsFunc(logs, isRecent) {
		t.begins = zxid
		return t, nil
	}
	first := 0
	for i, f := range logs {
		if f.zxid <= zxid {
			first = i
		}
	}
	// The first zxid of an epoch follows any other. But a purge keeps all logs after the snapshots that it keeps.
	if begins := logs[first].zxid; begins > zxid+1 && (t.stored != zxid || !state.FollowsZxid(zxid, begins)) {
		return nil, ErrPurged
	}
	t.zxid = anyZxid
	return t, t.open(&logs[first])
}

// open begins to read a log.
func (t *Tail) open(f *file) error {
	log, err := os.Open(f.name)
	if err != nil {
		return err
	}
	if t.log != nil {
		_ = t.log.Close() // It was only read.
	}
	t.log, t.name, t.begins, t.at, t.read = log, f.name, f.zxid, 0, nil
	t.listed = time.Time{} // The last listing may have had more logs after this one.
	return nil
}

// Close closes the log.
func (t *Tail) Close() error {
	if t.log == nil {
		return nil
	}
	return t.log.Close()
}

// Next returns the next transaction, or nil if there is none yet. It is valid until the next call.
func (t *Tail) Next() ([]byte, error) {
	for {
		body, damaged, err := t.readTxn()
		switch {
		case err != nil:
			return nil, fmt.Errorf("read %s: %w", t.name, err)
		case body != nil:
			return body, t.check(body)
		case t.next != nil: // The server had finished this log before it began the next one.
			if err := t.open(t.next); err != nil {
				return nil, err
			}
			t.next = nil
			continue
		}
		if t.next, err = t.findNext(); err != nil {
			return nil, err
		}
		if t.next != nil {
			continue
		}
		if damaged && t.damagedAt == t.at { // It is not only that the server writes there now.
			return nil, fmt.Errorf("%s is damaged at offset %d", t.name, t.at)
		}
		if damaged {
			t.damagedAt = t.at
		}
		return nil, nil
	}
}

// Zxid returns the zxid of the last transaction. It is -1 before the first one.
func (t *Tail) Zxid() int64 { return t.zxid }

// Stored returns the zxid of the last snapshot up to that of OpenTail, or 0. The logs may have gaps before it, where a
// leader has sent a snapshot.
func (t *Tail) Stored() int64 { return t.stored }

// check notes the zxid of a transaction, and returns an error if others are missing before it.
func (t *Tail) check(body []byte) error {
	const zxidAt = 8 + 4 // behind the session and the number of the request
	if len(body) < zxidAt+8 {
		return fmt.Errorf("%s: a transaction of %d bytes", t.name, len(body))
	}
	zxid := int64(binary.BigEndian.Uint64(body[zxidAt:]))
	if err := t.checkJump(zxid); err != nil {
		return err
	}
	isStored := t.zxid < min(t.stored, zxid) && (zxid <= t.stored || state.FollowsZxid(t.stored, zxid))
	repeats := zxid == t.zxid && t.mayRepeat(body)
	if t.zxid != anyZxid && !repeats && !state.FollowsZxid(t.zxid, zxid) && !isStored {
		return fmt.Errorf("%w: zxid %#x comes after %#x in %s", ErrReplaced, zxid, t.zxid, t.name)
	}
	t.zxid, t.header = zxid, append(t.header[:0], body[:min(len(body), identityBytes)]...)
	return nil
}

// identityBytes is the length of a transaction's session, request number, zxid and time.
const identityBytes = 8 + 4 + 8 + 8

// mayRepeat reports whether a transaction may have the zxid of the one before it. A server that has followed okapi
// logs a refused request so. Another change with that zxid is from a server that was restored.
func (t *Tail) mayRepeat(body []byte) bool {
	if bytes.HasPrefix(body, t.header) {
		return true
	}
	x, err := decodeTxn(body)
	return err == nil && len(x.Changes) == 0
}

// chunkBytes is how much is read at once, unless a transaction is longer.
const chunkBytes = 64 << 10

// readTxn returns the next transaction of the present log; nil if it has no other one that is complete.
func (t *Tail) readTxn() (body []byte, damaged bool, err error) {
	if t.log == nil {
		return nil, false, nil
	}
	if t.at == 0 {
		if err := t.fill(headerBytes); err != nil || len(t.read) < headerBytes {
			return nil, false, err
		}
		r := &jute.Reader{}
		if r.Reset(t.read); !readHeader(r, logMagic) {
			return nil, false, errMagic
		}
		t.at, t.read = headerBytes, t.read[headerBytes:]
	}
	body, need, _ := firstTxn(t.read)
	for have := -1; body == nil && need > have; {
		have = max(need, chunkBytes)
		if err := t.fill(have); err != nil {
			return nil, false, err
		}
		body, need, damaged = firstTxn(t.read)
	}
	if body != nil {
		size := frameBytes + len(body) + 1
		t.at, t.read = t.at+int64(size), t.read[size:]
	}
	return body, damaged, nil
}

// fill reads n bytes from offset at on, or fewer if the log has no more.
func (t *Tail) fill(n int) error {
	if n > len(t.space) {
		if info, err := t.log.Stat(); err != nil || n > chunkBytes && info.Size() < t.at+int64(n) {
			t.read = nil
			return err
		}
		t.space = make([]byte, max(n, chunkBytes))
	}
	got, err := t.log.ReadAt(t.space[:n], t.at)
	t.read = t.space[:got]
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// firstTxn returns the transaction at the beginning of a part of a log, which may still be written. If it is not
// complete, need is how many bytes it takes; 0 if that is not known.
func firstTxn(b []byte) (body []byte, need int, damaged bool) {
	if len(b) < frameBytes {
		return nil, 0, false
	}
	sum, length := binary.BigEndian.Uint64(b), int(int32(binary.BigEndian.Uint32(b[8:])))
	end := frameBytes + length
	switch {
	case length == 0:
		return nil, 0, false
	case length < 0 || length > lengthMax:
		return nil, 0, true
	case len(b) <= end:
		return nil, end + 1, false
	case b[end] != endMark:
		return nil, 0, false
	case uint64(adler32.Checksum(b[frameBytes:end])) != sum:
		return nil, 0, true
	}
	return b[frameBytes:end], 0, false
}

// findNext returns the log after the present one, or nil if there is none. While the folder seems unchanged, it looks
// only once a second.
func (t *Tail) findNext() (*file, error) {
	info, err := os.Stat(t.folder)
	if err != nil {
		return nil, err
	}
	const resolution = time.Second // A change soon after the last one may have the same time.
	if info.ModTime().Equal(t.changed) && t.listed.Sub(t.changed) > resolution && time.Since(t.listed) < resolution {
		return nil, nil
	}
	t.listed, t.changed = time.Now(), info.ModTime()
	logs, err := list(filepath.Dir(t.folder), logPrefix)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(logs, func(f file) bool { return f.zxid > t.begins }); i >= 0 {
		return &logs[i], nil
	}
	if t.log == nil {
		return nil, nil
	}
	here, err := t.log.Stat()
	if err != nil {
		return nil, err
	}
	if there, err := os.Stat(t.name); err != nil || !os.SameFile(here, there) {
		return nil, fmt.Errorf("%w: %s is another file now", ErrReplaced, t.name)
	}
	return nil, nil
}
