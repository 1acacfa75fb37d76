package zkfile

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/snappy"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

var (
	errCut    = errors.New("it was not written completely")
	errBroken = errors.New("it is damaged")
	errMagic  = errors.New("it is not a snapshot or log of ZooKeeper")
	errSum    = errors.New("its checksum does not match")
	errGzip   = errors.New("it is not a complete gzip file")
	errSnappy = errors.New("it is not a complete snappy file")
	errLarge  = errors.New("it is too large when it is unpacked")
)

// readSnapshot reads a whole snapshot into memory. The tree has to fit there anyway, and its data stays in the buffer
// that was read.
func readSnapshot(name string) (*tree, error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	t, err := decodeSnapshot(name, b)
	if err != nil && isCut(name, b) {
		return nil, errCut
	}
	return t, err
}

// isCut reports whether the writing of a snapshot was interrupted. It looks where ZooKeeper does: at the end, or at the
// beginning of a compressed file (org.apache.zookeeper.server.persistence.SnapStream.isValidSnapshot).
func isCut(name string, b []byte) bool {
	switch filepath.Ext(name) {
	case ".gz":
		return !bytes.HasPrefix(b, []byte(gzipMagic))
	case ".snappy":
		return !bytes.HasPrefix(b, []byte(snappyMagic))
	}
	return !bytes.HasSuffix(b, jute.AppendString(nil, rootPath))
}

// decodeSnapshot decodes a snapshot: header, sessions, access lists, nodes and a checksum. Since 3.6, more may follow,
// which the log has too.
func decodeSnapshot(name string, packed []byte) (*tree, error) {
	t, _, err := decodeFile(name, packed)
	return t, err
}

// decodeFile is decodeSnapshot. body is what is between the header and the checksum.
func decodeFile(name string, packed []byte) (t *tree, body []byte, err error) {
	b, err := unpack(name, packed, math.MaxInt)
	if err != nil {
		return nil, nil, err
	}
	r := &jute.Reader{}
	r.Reset(b)
	if !readHeader(r, snapshotMagic) {
		return nil, nil, errMagic
	}
	t = decodeTree(r)
	end := len(b) - r.Remaining()
	sum := adler32.Checksum(b[:end])
	if want := r.Int64(); r.Err() == nil && want != int64(sum) {
		return nil, nil, errSum
	}
	if r.Err() != nil {
		return nil, nil, errBroken
	}
	return t, b[headerBytes:end], nil
}

// Decode makes a machine from a single snapshot, as ZooKeeper's AdminServer sends it, compressed or not. It has no
// members yet: see state.StartNewCluster. seed is for state.New. An uncompressed size of most bytes or more is refused,
// because a small compressed file can expand to more than the memory.
func Decode(packed []byte, most int, seed uint64) (*state.Machine, error) {
	name := ""
	// At most one matches, in any order.
	for begin, suffix := range map[string]string{gzipMagic: ".gz", snappyMagic: ".snappy"} {
		if bytes.HasPrefix(packed, []byte(begin)) {
			name = suffix
		}
	}
	b, err := unpack(name, packed, most)
	if err != nil {
		return nil, err
	}
	t, err := decodeSnapshot("", b)
	if err != nil {
		return nil, err
	}
	p := replayer{tree: t, at: lastZxid(t, b)}
	return p.machine(seed)
}

// lastZxid returns the zxid of the last transaction in a snapshot. ZooKeeper 3.9 writes it at the end, with a checksum.
// Otherwise it is the highest zxid of a znode.
func lastZxid(t *tree, b []byte) (zxid int64) {
	const seal = 8 + 4 + len(rootPath)
	if end := len(b) - seal; end > 8 && binary.BigEndian.Uint64(b[end:]) == uint64(adler32.Checksum(b[:end])) {
		zxid = int64(binary.BigEndian.Uint64(b[end-8:]))
	}
	highest := int64(0)
	for _, n := range t.nodes { // the maximum does not depend on the order
		highest = max(highest, n.stat.czxid, n.stat.mzxid, n.stat.pzxid)
	}
	if zxid < highest || zxid>>32 > highest>>32+1 { // The bytes at the end were not a zxid.
		return highest
	}
	return zxid
}

// readHeader reads the header of a file: a magic number, the version of the format, and an id that is never used.
func readHeader(r *jute.Reader, magic int32) bool {
	found := r.Int32()
	r.Int32()
	r.Int64()
	return found == magic && r.Err() == nil
}

// decodeTree reads the sessions, the access lists and the nodes.
func decodeTree(r *jute.Reader) *tree {
	t := emptyTree()
	for range r.Count(8 + 4) {
		id := r.Int64()
		t.sessions[id] = r.Int32()
	}
	t.decodeNodes(r, decodeLists(r))
	return t
}

// decodeLists reads the access lists. Nodes refer to them by number.
func decodeLists(r *jute.Reader) map[int64][]command.ACL {
	const openID = -1 // the list that is not in the table (ReferenceCountedACLCache.OPEN_UNSAFE_ACL_ID)
	lists := map[int64][]command.ACL{openID: openACL}
	for range r.Count(8 + 4) {
		id := r.Int64()
		lists[id] = accessList(jute.DecodeACLs(r))
	}
	return lists
}

// accessList converts an access list. A missing list is the open one. So is an empty one, which old servers accepted
// with skipACL=yes: it refuses no client (org.apache.zookeeper.server.ZooKeeperServer.checkACL).
func accessList(list []jute.ACL) []command.ACL {
	if len(list) == 0 {
		return openACL
	}
	own := make([]command.ACL, len(list))
	for i, e := range list {
		own[i] = command.ACL{Perms: command.Permission(e.Perms), Scheme: e.Scheme, ID: e.ID}
	}
	return own
}

// decodeNodes reads the nodes. The path "/" ends them; the path of the root is empty.
func (t *tree) decodeNodes(r *jute.Reader, lists map[int64][]command.ACL) {
	for name := r.String(); name != rootPath && r.Err() == nil; name = r.String() {
		n := &node{data: r.Bytes()}
		// A list can be newer than the table, and missing there. Then the transaction that set it follows in the log.
		n.acl = lists[r.Int64()]
		s := &n.stat
		s.czxid, s.mzxid, s.ctime, s.mtime = r.Int64(), r.Int64(), r.Int64(), r.Int64()
		s.version, s.creates, s.aversion = r.Int32(), r.Int32(), r.Int32()
		s.owner, s.pzxid = r.Int64(), r.Int64()
		if name == "" {
			name = rootPath
		}
		t.put(name, n)
	}
}

// unpack decompresses a file according to the end of its name (org.apache.zookeeper.server.persistence.SnapStream).
func unpack(name string, packed []byte, most int) ([]byte, error) {
	switch {
	case strings.HasSuffix(name, ".gz"):
		in, err := gzip.NewReader(bytes.NewReader(packed))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errGzip, err)
		}
		b, err := io.ReadAll(io.LimitReader(in, int64(most)))
		switch {
		case len(b) == most:
			return nil, errLarge
		case err != nil:
			return nil, fmt.Errorf("%w: %w", errGzip, err)
		}
		return b, nil
	case strings.HasSuffix(name, ".snappy"):
		return unsnappy(packed, most)
	}
	return packed, nil
}

// gzipMagic is the beginning of files that gzip has written.
const gzipMagic = "\x1f\x8b"

// snappyMagic is the beginning of files that Java's snappy has written.
const snappyMagic = "\x82SNAPPY\x00"

// unsnappy decompresses the format of Java's snappy (org.xerial.snappy.SnappyOutputStream): a magic number, two
// versions, and then blocks, each behind its length.
func unsnappy(packed []byte, most int) (all []byte, err error) {
	const (
		headerBytes = len(snappyMagic) + 4 + 4
		blockMax    = 64 << 20 // limits the memory for a damaged length; ZooKeeper's blocks have 32 KiB
	)
	if len(packed) < headerBytes || string(packed[:len(snappyMagic)]) != snappyMagic {
		return nil, errSnappy
	}
	for packed = packed[headerBytes:]; len(packed) > 0; {
		if len(packed) < 4 || uint64(binary.BigEndian.Uint32(packed)) > uint64(len(packed)-4) {
			return nil, errSnappy
		}
		end := 4 + int(binary.BigEndian.Uint32(packed))
		size, err := snappy.DecodedLen(packed[4:end])
		if err != nil || size > blockMax {
			return nil, errSnappy
		}
		if size >= most-len(all) {
			return nil, errLarge
		}
		block, err := snappy.Decode(nil, packed[4:end])
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errSnappy, err)
		}
		all, packed = append(all, block...), packed[end:]
	}
	return all, nil
}
