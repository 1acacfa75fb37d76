package etcdfile

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// ErrNoHash says that a file has no hash at its end. Read accepts such a file if unhashed is true.
var ErrNoHash = errors.New("it has no hash at its end: the file is incomplete, or it is from etcd's data directory; for that, add --skip-hash-check")

var (
	errHash    = errors.New("its hash does not match: the file is damaged or incomplete")
	errContent = errors.New("it is not a database of etcd")
	errInUse   = errors.New("etcd has the file open: save a snapshot with etcdctl snapshot save, or stop etcd first")
)

// lockTimeout is how long Read waits if an etcd has the file open.
const lockTimeout = time.Second

// Read returns a machine with the data in a snapshot of etcd 3.5 to 3.7: plain keys with their history, leases, users
// and roles. It has no members yet: see state.StartNewCluster. seed is for state.New. If unhashed is true, Read also
// accepts a database without a hash. It only reads the file, and does not load it into memory as a whole.
func Read(name string, seed uint64, unhashed bool) (m *state.Machine, err error) {
	if err = verify(name); err == nil || unhashed && errors.Is(err, ErrNoHash) {
		err = view(name, func(tx *bbolt.Tx) error {
			m, err = readMachine(tx, seed)
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("read snapshot %s: %w", name, err)
	}
	return m, nil
}

// view opens a database and calls fn to read it. It returns an error if bbolt could not read the file safely.
func view(name string, fn func(tx *bbolt.Tx) error) (err error) {
	db, err := bbolt.Open(name, 0o400, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
	switch {
	case errors.Is(err, bbolterrors.ErrTimeout):
		return errInUse
	case err != nil:
		return fmt.Errorf("%w: %w", errContent, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	return db.View(func(tx *bbolt.Tx) error {
		// The hash only shows that the copy is correct. The original may have been damaged.
		if err := checkPages(name, tx); err != nil {
			return err
		}
		return fn(tx)
	})
}

// readMachine reads everything that a machine needs.
func readMachine(tx *bbolt.Tx, seed uint64) (*state.Machine, error) {
	users, err := readAuth(tx)
	if err != nil {
		return nil, err
	}
	if users.Enabled {
		users.TokenKey = tokenKey(tx)
	}
	in := state.NewImport(seed)
	in.Auth(users)
	return read(tx, in)
}

// verify compares a file with the hash at its end. Without a hash, the size of the file is a multiple of 512.
func verify(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size := info.Size() - sha256.Size
	if size < 0 || size%512 != 0 {
		return ErrNoHash
	}
	sum, want := sha256.New(), make([]byte, sha256.Size)
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, size)); err != nil {
		return err
	}
	if _, err := f.ReadAt(want, size); err != nil {
		return err
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return errHash
	}
	return nil
}

// read reads the keys and leases.
func read(tx *bbolt.Tx, in *state.Import) (*state.Machine, error) {
	keys, last := Keys{tx}, int64(0)
	err := keys.EachVersion(func(kv *state.KeyValue, deleted bool) error {
		last = kv.ModRevision
		if err := in.Row(kv, deleted); err != nil {
			return fmt.Errorf("%w: revision %d: %w", errContent, last, err)
		}
		return nil
	})
	if err == nil {
		err = keys.EachLease(func(id, ttl int64) error {
			in.Lease(id, ttl)
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	meta, zxid := tx.Bucket([]byte(bucketMeta)), int64(0)
	if b := meta.Get([]byte(metaZxid)); len(b) == 8 {
		zxid = int64(binary.BigEndian.Uint64(b))
	}
	compacted := readCompacted(meta)
	if compacted >= 0 && !keepsDeletions(meta) && last > compacted {
		compacted++ // a watch from the compaction on would miss the deletions that eachRow leaves out
	}
	return in.Done(compacted, zxid), nil
}

// Keys are the keys and leases in a snapshot.
type Keys struct{ tx *bbolt.Tx }

// ReadKeys calls fn with the keys in a snapshot of etcd. Only errors about the file have its name.
func ReadKeys(name string, fn func(k Keys) error) error {
	var fnErr error
	err := verify(name)
	if err == nil {
		err = view(name, func(tx *bbolt.Tx) error {
			if tx.Bucket([]byte(bucketKey)) == nil || tx.Bucket([]byte(bucketMeta)) == nil {
				return errContent
			}
			if fnErr = fn(Keys{tx}); errors.Is(fnErr, errContent) || errors.Is(fnErr, errDamaged) {
				return fnErr
			}
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("read snapshot %s: %w", name, err)
	}
	return fnErr
}

// Compacted returns the revision of the last compaction, or -1.
func (k Keys) Compacted() int64 { return readCompacted(k.tx.Bucket([]byte(bucketMeta))) }

// Users returns the users and roles, without a key for tokens.
func (k Keys) Users() (*state.Auth, error) {
	a, err := readAuth(k.tx)
	return state.ValidAuth(a), err
}

// EachLease calls fn for each lease, with its TTL in seconds.
func (k Keys) EachLease(fn func(id, ttl int64) error) error {
	leases := k.tx.Bucket([]byte(bucketLease))
	if leases == nil {
		return nil
	}
	return leases.ForEach(func(_, value []byte) error {
		l, err := readFields(value)
		if err != nil {
			return err
		}
		return fn(int64(l.number[1]), int64(l.number[2]))
	})
}

// EachVersion calls fn for each version of a key, in the order of revisions. deleted says that the key was deleted.
// Then only its name and ModRevision are set. An error of fn is returned as it is.
func (k Keys) EachVersion(fn func(kv *state.KeyValue, deleted bool) error) error {
	var last []byte
	return eachRow(k.tx, func(key, value []byte) error {
		if bytes.Compare(last, key) >= 0 {
			return fmt.Errorf("%w (revision %q comes after %q)", errDamaged, key, last)
		}
		last = key
		return readRow(key, value, fn)
	})
}

// readRow reads one version of a key. Its revision is in the row's key.
func readRow(key, value []byte, fn func(kv *state.KeyValue, deleted bool) error) error {
	if len(key) != rowKeyBytes && len(key) != rowKeyBytes+1 {
		return fmt.Errorf("%w: it has a revision %q", errContent, key)
	}
	var kv mvccpb.KeyValue
	if err := proto.Unmarshal(value, &kv); err != nil {
		return fmt.Errorf("%w: revision %d: %w", errContent, binary.BigEndian.Uint64(key), err)
	}
	return fn(&state.KeyValue{
		Key: string(kv.Key), Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: int64(binary.BigEndian.Uint64(key)),
		Version: kv.Version, Lease: kv.Lease,
	}, len(key) > rowKeyBytes)
}

// readCompacted returns the revision of the last compaction, or -1. It includes a compaction that was only scheduled,
// because etcd finishes it at its next start.
func readCompacted(meta *bbolt.Bucket) int64 {
	return max(readRevision(meta, metaScheduled), readRevision(meta, metaFinished))
}

// readRevision returns a revision from the bucket meta, or -1.
func readRevision(meta *bbolt.Bucket, name string) int64 {
	if b := meta.Get([]byte(name)); len(b) == rowKeyBytes {
		return int64(binary.BigEndian.Uint64(b))
	}
	return -1
}

// eachRow calls fn for each version of a key, in order. Members that had the same data must get the same rows, however
// much a compaction had already removed on each of them. So eachRow leaves out:
//
//   - rows that a scheduled but unfinished compaction will remove;
//   - deletions at the revision of the compaction, if etcd 3.5 wrote the file, because etcd before 3.5.16 removes them.
func eachRow(tx *bbolt.Tx, fn func(key, value []byte) error) error {
	keys, meta := tx.Bucket([]byte(bucketKey)), tx.Bucket([]byte(bucketMeta))
	if keys == nil || meta == nil {
		return errContent
	}
	at := readCompacted(meta)
	keeps := keepsDeletions(meta)
	stays := func(row []byte) bool {
		return keeps || len(row) == rowKeyBytes || int64(binary.BigEndian.Uint64(row)) != at
	}
	if at > readRevision(meta, metaFinished) {
		last, err := compactedRows(keys, at, keeps)
		if err != nil {
			return err
		}
		stays = func(row []byte) bool {
			_, is := last[string(row)]
			return is || int64(binary.BigEndian.Uint64(row)) > at
		}
	}
	return keys.ForEach(func(key, value []byte) error {
		if len(key) >= rowKeyBytes && !stays(key) {
			return nil
		}
		return fn(key, value)
	})
}

// keepsDeletions returns whether a compaction keeps the deletions at its own revision, on all members with this
// database. etcd does so from 3.5.16 on. Files of etcd 3.5 do not have their patch release. So the result is true only
// for files with a version: those of etcd 3.6 and later, and of okapi.
func keepsDeletions(meta *bbolt.Bucket) bool { return meta.Get([]byte(metaVersion)) != nil }

// compactedRows returns which rows up to revision at remain after a compaction at that revision. That is the last row
// of each key, unless it is a deletion. A deletion at exactly this revision remains if keeps is true (etcd:
// server/storage/mvcc/key_index.go, compact).
func compactedRows(keys *bbolt.Bucket, at int64, keeps bool) (map[string]struct{}, error) {
	last, c := map[string][]byte{}, keys.Cursor()
	for row, value := c.First(); len(row) >= rowKeyBytes && int64(binary.BigEndian.Uint64(row)) <= at; row, value = c.Next() {
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			return nil, fmt.Errorf("%w: revision %d: %w", errContent, binary.BigEndian.Uint64(row), err)
		}
		last[string(kv.Key)] = row
	}
	stay := make(map[string]struct{}, len(last))
	for _, row := range last { // the order does not matter for a set
		if len(row) == rowKeyBytes || keeps && int64(binary.BigEndian.Uint64(row)) == at {
			stay[string(row)] = struct{}{}
		}
	}
	return stay, nil
}

// fields has the parts of a protobuf message that are needed: the numbers in its first fields, and the last field with
// bytes.
type fields struct {
	number [5]uint64
	bytes  []byte
}

// readFields reads a message with numbers and bytes. It ignores all other fields.
func readFields(b []byte) (f fields, err error) {
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return f, errContent
		}
		b = b[n:]
		switch kind {
		case protowire.VarintType:
			var x uint64
			if x, n = protowire.ConsumeVarint(b); n >= 0 && int(field) < len(f.number) {
				f.number[field] = x
			}
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(b)
		default:
			n = -1
		}
		if n < 0 {
			return f, errContent
		}
		b = b[n:]
	}
	return f, nil
}
