package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
)

// The members of a cluster rely on what each member has promised: its votes and its stored entries. A member that comes
// back with an empty directory, or with an old copy of its own, has forgotten some of that. It would break a promise
// without knowing it.
//
// The other members can find out. Each member stores the ids of the data directories with which the others connect, and
// how often they have been started from them. It does so before it takes the first frame over a new link.
const (
	peersFile  = "okapi.peers"
	peersTitle = "okapi peers"
	// peersBytesMax is enough for some ten thousand members.
	peersBytesMax = 1 << 20
)

// ErrOldDirectory says that a member has connected without data that it had before.
var ErrOldDirectory = errors.New("the member has another data directory than before, or an older state of it")

// seenDirectory is the data directory with which a member last connected, and its count of starts.
type seenDirectory struct{ directory, starts uint64 }

// PeerDirectories stores with which data directories the other members have connected. It is safe for concurrent use.
type PeerDirectories struct {
	dir Directory

	mu   sync.Mutex
	seen map[uint64]seenDirectory
	// isVolatile says that KeepInMemory was called.
	isVolatile bool
}

// OpenPeerDirectories reads what this directory's member has stored about the others.
func (d Directory) OpenPeerDirectories() (*PeerDirectories, error) {
	lines, err := d.readLines(peersFile, peersTitle)
	if err != nil {
		return nil, err
	}
	r := &PeerDirectories{dir: d, seen: make(map[uint64]seenDirectory)}
	for _, line := range lines {
		var id uint64
		var s seenDirectory
		if _, err := fmt.Sscanf(line, "member %x directory %x starts %d", &id, &s.directory, &s.starts); err != nil {
			return nil, &CorruptError{Path: path.Join(d.Path, peersFile), Reason: errLines}
		}
		r.seen[id] = s
	}
	return r, nil
}

// forgot reports whether a member that connects with now does not know that it connected with s before.
func (s seenDirectory) forgot(now seenDirectory) bool {
	return now.directory != s.directory || forgotStart(s.starts, now.starts)
}

// Check returns nil if the other members can rely on a member that connects with this data directory and this count
// of starts. It then stores both. ErrOldDirectory means that the member must be refused. Any other error comes from the
// disk.
func (r *PeerDirectories) Check(member, directory, starts uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	was, known := r.seen[member]
	now := seenDirectory{directory, starts}
	switch {
	case known && was.forgot(now):
		return ErrOldDirectory
	case was == now:
		return nil
	}
	next := maps.Clone(r.seen)
	next[member] = now
	return r.store(next)
}

// KeepInMemory makes a failed write no error from now on. It is for a last copy. If its files are put back, the
// member knows as little about later starts of its peers as if it had been down.
func (r *PeerDirectories) KeepInMemory() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isVolatile = true
}

// Expect remembers the data directories of the founders before they connect for the first time. If a founder has lost
// its directory by then, it may have voted and does not know it. Check then refuses it.
func (r *PeerDirectories) Expect(founders []FounderDirectory) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := maps.Clone(r.seen)
	for _, o := range founders {
		if _, known := next[o.Member]; !known {
			next[o.Member] = seenDirectory{directory: o.Directory}
		}
	}
	if len(next) == len(r.seen) {
		return nil
	}
	return r.store(next)
}

// LastConnectedWith reports whether a member last connected with this data directory.
func (r *PeerDirectories) LastConnectedWith(member, directory uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	was, known := r.seen[member]
	return known && was.directory == directory
}

// Seen returns the records for a Report.
func (r *PeerDirectories) Seen() map[uint64]SeenStart {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[uint64]SeenStart)
	for id, was := range r.seen { // The order does not matter.
		all[id] = SeenStart{Directory: Fingerprint(was.directory), Start: was.starts}
	}
	return all
}

// HasConnected reports whether a member has ever connected with a data directory.
func (r *PeerDirectories) HasConnected(member uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, known := r.seen[member]
	return known
}

// Empty reports whether no other member has ever connected, as far as this member remembers.
func (r *PeerDirectories) Empty() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.seen) == 0
}

// Forget drops the records of members that are no longer in the cluster.
func (r *PeerDirectories) Forget(belongs func(member uint64) bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := maps.Clone(r.seen)
	maps.DeleteFunc(next, func(id uint64, _ seenDirectory) bool { return !belongs(id) })
	if len(next) == len(r.seen) {
		return nil
	}
	return r.store(next)
}

// store stores new records.
func (r *PeerDirectories) store(next map[uint64]seenDirectory) error {
	var lines []string
	for _, id := range slices.Sorted(maps.Keys(next)) {
		lines = append(lines, fmt.Sprintf("member %016x directory %016x starts %d", id, next[id].directory, next[id].starts))
	}
	if err := r.dir.writeLines(peersFile, peersTitle, lines); err != nil && !r.isVolatile {
		return err
	}
	r.seen = next
	return nil
}

// writeLines writes a small text file with a title and a checksum.
func (d Directory) writeLines(name, title string, lines []string) error {
	text := strings.Join(append([]string{title}, lines...), "\n") + "\n"
	return d.replace(name, fmt.Sprintf("%scrc32c %08x\n", text, checksum(text)))
}

// readLines reads what writeLines has written. It returns nil if there is no file.
func (d Directory) readLines(name, title string) ([]string, error) {
	full := path.Join(d.Path, name)
	text, err := d.read(full, peersBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, readError(full, err)
	}
	covered, sum, found := strings.Cut(text, "crc32c ")
	if !found || sum != fmt.Sprintf("%08x\n", checksum(covered)) {
		return nil, &CorruptError{Path: full, Reason: errChecksum}
	}
	lines := strings.Split(strings.TrimSuffix(covered, "\n"), "\n")
	if lines[0] != title {
		return nil, &CorruptError{Path: full, Reason: errLines}
	}
	return lines[1:], nil
}
