package vfs

import (
	"io/fs"
	"maps"
	"slices"
	"strings"
)

// Survival says how much of the unsynced data survives a power cut.
type Survival struct {
	// Percent is the chance that an unsynced sector, size or change of a name survives. With 0 only synced data
	// survives, with 100 everything.
	Percent int
	// Seed makes the result repeatable. With 0, the Mem draws a seed.
	Seed uint64
}

// Clone returns the file system as a power cut would leave it now, without locks, faults or counts. The original does
// not change. It can be in use or already stopped, and can be cloned any number of times.
func (m *Mem) Clone(s Survival) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	seed := s.Seed
	if seed == 0 {
		seed = m.rng.Uint64()
	}
	after := NewMem(seed)
	c := crash{luck: luck{rng: after.rng, percent: s.Percent}, done: map[*inode]*inode{}}
	after.root = c.survivor(m.root)
	for _, n := range c.done { // a sum: order does not matter
		if !n.isDir() {
			after.usedBytes += int64(len(n.data))
		}
	}
	return after
}

// Crash returns a Clone and stops the original: from now on, it and its open files return ErrStopped.
func (m *Mem) Crash(s Survival) *Mem {
	after := m.Clone(s)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dead = true
	return after
}

// crash copies a tree of files and applies a power cut to the copy.
type crash struct {
	luck luck
	// done maps each copied inode to its copy. Half a rename can leave two names for one file.
	done map[*inode]*inode
}

// survivor copies one inode. It visits names in a fixed order, so that each run draws the same numbers.
func (c *crash) survivor(n *inode) *inode {
	if after := c.done[n]; after != nil {
		return after
	}
	if !n.isDir() {
		after := &inode{content: n.afterCrash(&c.luck)}
		c.done[n] = after
		return after
	}
	names := maps.Clone(n.durable)
	for _, change := range n.pending {
		if c.luck.draw() {
			change.apply(names)
		}
	}
	after := newFolder()
	c.done[n] = after
	for _, name := range sortedNames(names) {
		after.names[name] = c.survivor(names[name])
	}
	after.durable = maps.Clone(after.names)
	return after
}

// Files lists the paths of all files in lexical order.
func (m *Mem) Files() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var out []string
	var walk func(n *inode, prefix []string)
	walk = func(n *inode, prefix []string) {
		for name, child := range n.names { // sorted below
			at := append(slices.Clone(prefix), name)
			if child.isDir() {
				walk(child, at)
				continue
			}
			out = append(out, strings.Join(at, "/"))
		}
	}
	walk(m.root, nil)
	slices.Sort(out)
	return out
}

// ReadFile returns a copy of the content of a file. It also works on a stopped disk.
func (m *Mem) ReadFile(name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked("read", name)
	if err != nil {
		return nil, err
	}
	if n.isDir() {
		return nil, &fs.PathError{Op: "read", Path: name, Err: fs.ErrInvalid}
	}
	return slices.Clone(n.data), nil
}

// WriteFile makes or replaces a file directly, without the code under test: content and name are durable at once, and
// no fault applies. The folder must exist.
func (m *Mem) WriteFile(name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	parent, last, err := m.parentLocked("write", name)
	if err != nil {
		return err
	}
	parent.forgetPending(last)
	m.releaseSpaceLocked(parent.names[last])
	n := &inode{content: &content{data: slices.Clone(data), syncedSize: int64(len(data))}}
	m.usedBytes += int64(len(data))
	parent.names[last], parent.durable[last] = n, n
	return nil
}

// FlipBit inverts one bit of a file directly, without the code under test. It changes the current content and also what
// a power cut would restore. bit counts from the lowest bit of the first byte.
func (m *Mem) FlipBit(name string, bit int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked("flip", name)
	if err != nil {
		return err
	}
	offset, mask := bit/8, byte(1)<<(bit%8)
	if n.isDir() || bit < 0 || offset >= int64(len(n.data)) {
		return &fs.PathError{Op: "flip", Path: name, Err: fs.ErrInvalid}
	}
	n.data[offset] ^= mask
	for _, d := range n.dirty {
		if d.sector == offset/SectorBytes && d.before != nil {
			d.before[offset%SectorBytes] ^= mask
		}
	}
	return nil
}

// Erase removes a file, or a folder with its content, directly and durably, without the code under test.
func (m *Mem) Erase(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	parent, last, err := m.parentLocked("erase", name)
	if err != nil {
		return err
	}
	if parent.names[last] == nil {
		return &fs.PathError{Op: "erase", Path: name, Err: fs.ErrNotExist}
	}
	m.releaseTreeLocked(parent.names[last])
	delete(parent.names, last)
	delete(parent.durable, last)
	parent.forgetPending(last)
	return nil
}

// releaseTreeLocked subtracts the sizes of all files below a folder from usedBytes.
func (m *Mem) releaseTreeLocked(n *inode) {
	m.releaseSpaceLocked(n)
	for _, child := range n.names { // a sum: order does not matter
		m.releaseTreeLocked(child)
	}
}

// forgetPending drops the pending changes that would restore or remove a name.
func (n *inode) forgetPending(name string) {
	n.pending = slices.DeleteFunc(n.pending, func(c nameChange) bool {
		return c.link == name || c.link == "" && c.unlink == name
	})
}
