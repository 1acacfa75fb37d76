package zkfile

import (
	"errors"
	"fmt"
	"hash"
	"hash/adler32"
	"io"
	"os"
	"path/filepath"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// snapshotVersion is the version of the format.
const snapshotVersion = 2

// unfinishedFolder is the folder in which a snapshot is written. ZooKeeper does not look there.
const unfinishedFolder = folder + ".unfinished"

// Write makes a dataDir with which a ZooKeeper can start. It has one snapshot with the znodes and sessions of a view,
// and Write returns its name. notes say which settings that ZooKeeper needs for the data.
//
// A client can come back to its session only if a ZooKeeper has opened it, because ZooKeeper derives the password from
// the id. Other sessions expire there, with their ephemeral nodes.
//
// The directory may exist, but must not have files of a ZooKeeper. After an error or a crash it has none of them.
func Write(dataDir string, v state.View) (name string, notes []string, err error) {
	if IsDataDir(dataDir) {
		return "", nil, fmt.Errorf("%s already has files of ZooKeeper: name another directory", dataDir)
	}
	fsys, temporary, final := vfs.OS(), filepath.Join(dataDir, unfinishedFolder), filepath.Join(dataDir, folder)
	if err := os.RemoveAll(temporary); err != nil { // left by an attempt that was killed
		return "", nil, err
	}
	defer func() {
		if err != nil {
			_ = os.RemoveAll(temporary) // The next attempt removes it too.
		}
	}()
	if err := vfs.MakeFolder(fsys, temporary); err != nil {
		return "", nil, err
	}
	name = fmt.Sprintf("%s.%x", snapshotPrefix, v.Zxid())
	if notes, err = writeSnapshot(filepath.Join(temporary, name), v); err != nil {
		return "", nil, err
	}
	if err := fsys.SyncDir(temporary); err != nil {
		return "", nil, err
	}
	if err := fsys.Rename(temporary, final); err != nil {
		return "", nil, err
	}
	return filepath.Join(final, name), notes, fsys.SyncDir(filepath.Dir(final))
}

// writeSnapshot writes the file.
func writeSnapshot(name string, v state.View) (notes []string, err error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	notes, err = Encode(f, v)
	return notes, errors.Join(err, f.Sync(), f.Close())
}

// Encode writes a snapshot of a view in the format of ZooKeeper 3.9. After the tree come the digest of the znodes and
// the zxid, which older versions ignore. The machine of the view may change meanwhile.
func Encode(out io.Writer, v state.View) (notes []string, err error) {
	w := &writer{sum: adler32.New(), aside: v.Aside, skipsLeased: true}
	w.out = io.MultiWriter(out, w.sum)
	if w.aside != nil {
		v.Yield = func() { w.aside(w.flush) }
	}
	w.b = jute.AppendInt64(jute.AppendInt32(jute.AppendInt32(w.b, snapshotMagic), snapshotVersion), -1)
	w.tree(v)
	w.seal()
	w.b = jute.AppendInt64(jute.AppendInt32(jute.AppendInt64(w.b, v.Zxid()), digestVersion), w.digest)
	w.seal()
	w.b = jute.AppendInt64(w.b, v.Zxid())
	w.seal()
	w.finish()
	return w.notes(), w.err
}

// writer writes a snapshot, record by record.
type writer struct {
	out io.Writer
	sum hash.Hash32 // of everything written so far
	b   []byte      // not written yet
	err error       // the first one
	// aside runs work, such as writing to out, while the machine of the view may go on; nil if the machine does not
	// run.
	aside func(work func())

	// skipsLeased leaves out znodes that end with a lease of etcd. Only the leader of a ZooKeeper would delete them,
	// without a transaction (ZooKeeperServer.loadData).
	skipsLeased bool

	digest   int64
	ttlNodes int // nodes with a TTL
	largest  int // size of the data of a node
}

// notes returns the settings that the ZooKeeper needs. Without extendedTypesEnabled, it takes TTL nodes for nodes of
// sessions that are gone, and deletes them (org.apache.zookeeper.server.EphemeralType, ZooKeeperServer.loadData). If a
// node has more data than twice jute.maxbuffer, it does not start. If a node has more than jute.maxbuffer, clients
// cannot read it.
func (w *writer) notes() (notes []string) {
	if w.ttlNodes > 0 {
		notes = append(notes, fmt.Sprintf("%d znodes have a TTL: set extendedTypesEnabled=true in ZooKeeper's zoo.cfg, or it deletes them at once", w.ttlNodes))
	}
	const aroundData = 1 << 10 // more than a reply has beside the data
	if needed := w.largest + aroundData; needed > jute.DefaultMaxFrameBytes {
		notes = append(notes, fmt.Sprintf("a znode has %d bytes of data: start ZooKeeper and its clients with -Djute.maxbuffer=%d or more", w.largest, needed))
	}
	return notes
}

// pieceBytes is how much is written at a time if aside is nil.
const pieceBytes = 1 << 20

// flush writes what was appended to b.
func (w *writer) flush() {
	if w.err == nil {
		_, w.err = w.out.Write(w.b)
	}
	w.b = w.b[:0]
}

// finish writes the rest.
func (w *writer) finish() {
	if w.aside != nil {
		w.aside(w.flush)
		return
	}
	w.flush()
}

// seal appends the checksum of all that comes before it (org.apache.zookeeper.server.persistence.SnapStream).
func (w *writer) seal() {
	w.finish()
	w.b = jute.AppendString(jute.AppendInt64(w.b, int64(w.sum.Sum32())), rootPath)
}

// tree writes the sessions, the access lists and the nodes.
func (w *writer) tree(v state.View) {
	sessions := v.Sessions()
	w.b = jute.AppendInt32(w.b, int32(len(sessions)))
	isSession := make(map[int64]bool, len(sessions))
	for _, s := range sessions {
		isSession[s.ID] = true
		w.b = jute.AppendInt32(jute.AppendInt64(w.b, s.ID), s.TimeoutMS)
	}
	numbers := w.lists(v)
	var list []byte
	v.Znodes(func(path string, z *state.Znode) {
		if w.skipsLeased && z.Owner != 0 && !isSession[z.Owner] {
			return
		}
		list = appendList(list[:0], z.ACL)
		w.node(path, z, numbers[string(list)])
		if w.aside == nil && len(w.b) >= pieceBytes {
			w.flush()
		}
	})
	w.b = jute.AppendString(w.b, rootPath)
}

// lists writes the access lists. It returns their numbers, with the encoded lists as keys.
func (w *writer) lists(v state.View) map[string]int64 {
	numbers := map[string]int64{}
	var table, list []byte
	v.Znodes(func(_ string, z *state.Znode) {
		list = appendList(list[:0], z.ACL)
		if numbers[string(list)] == 0 {
			numbers[string(list)] = int64(len(numbers) + 1)
			table = append(jute.AppendInt64(table, int64(len(numbers))), list...)
		}
	})
	w.b = append(jute.AppendInt32(w.b, int32(len(numbers))), table...)
	return numbers
}

func appendList(b []byte, acl []command.ACL) []byte {
	b = jute.AppendInt32(b, int32(len(acl)))
	for _, e := range acl {
		b = (&jute.ACL{Perms: int32(e.Perms), Scheme: e.Scheme, ID: e.ID}).Append(b)
	}
	return b
}

// node writes a znode. The root has an empty name, because "/" ends the list of nodes.
func (w *writer) node(path string, z *state.Znode, list int64) {
	if z.TTL != 0 {
		w.ttlNodes++
	}
	w.largest = max(w.largest, len(z.Data))
	w.digest += state.ZooKeeperChecksum(path, z)
	if path == rootPath {
		path = ""
	}
	w.b = jute.AppendInt64(jute.AppendBytes(jute.AppendString(w.b, path), z.Data), list)
	for _, n := range [...]int64{z.Czxid, z.Mzxid, z.Ctime, z.Mtime} {
		w.b = jute.AppendInt64(w.b, n)
	}
	w.b = jute.AppendInt32(jute.AppendInt32(jute.AppendInt32(w.b, z.Version), z.Creates), z.Aversion)
	w.b = jute.AppendInt64(jute.AppendInt64(w.b, z.OwnerMark()), z.Pzxid)
}
