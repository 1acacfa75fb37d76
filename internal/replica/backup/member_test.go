package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// member is a state machine with its log. The tests run in a bubble of synctest, so time passes only while they sleep.
type member struct {
	t       *testing.T
	store   *apply.Store
	applier *apply.Applier
	// hasJoined says that it acts as if it had got its state as a snapshot.
	hasJoined bool

	mu      sync.Mutex
	log     []*raftpb.Entry // the entry with the index i is at i-1
	points  []apply.Point   // after each of them
	dropped uint64          // the entries up to here are gone
}

func newMember(t *testing.T) *member {
	m := &member{t: t, store: apply.NewStore(state.New(1), &raftpb.ConfState{Voters: []uint64{1}}, 1)}
	m.applier = apply.NewApplier(1, 0, m.store, apply.NewWaiters(0))
	m.apply(&command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk"}})
	return m
}

// apply applies an entry with some commands.
func (m *member) apply(commands ...command.Command) {
	batch := command.Batch{Time: time.Now().UnixMilli()}
	for _, c := range commands {
		batch.Proposals = append(batch.Proposals, command.Proposal{Caller: command.Caller{Protocol: command.Internal}, Command: c})
	}
	m.applyData(command.AppendBatch(nil, &batch))
}

func (m *member) applyData(data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := &raftpb.Entry{Index: new(uint64(len(m.log) + 1)), Term: new(uint64(1)), Data: data}
	if _, err := m.applier.Apply(&consensus.Apply{Entries: []*raftpb.Entry{e}}); err != nil {
		m.t.Error(err)
	}
	m.log, m.points = append(m.log, e), append(m.points, m.store.Point())
}

// write applies n entries, one each second. Each puts three new keys, so a state at revision r has r-1 keys.
func (m *member) write(n int) {
	for range n {
		time.Sleep(time.Second)
		var puts []command.Command
		for i := range int64(3) {
			puts = append(puts, &command.Put{Key: fmt.Sprintf("k%d", m.Point().Revision+i), Value: []byte("secret")})
		}
		m.apply(puts...)
	}
}

func (m *member) dropLog() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropped = m.Point().Index
}

func (m *member) ReadIndex(context.Context) error { return nil }

func (m *member) Point() apply.Point { return m.store.Point() }

func (m *member) Saved() apply.Point { return m.store.Saved() }

func (m *member) StampOf(index uint64) (apply.Stamp, bool) {
	stamp, isKnown := m.store.StampOf(index)
	return stamp, isKnown && !m.hasJoined
}

func (m *member) EntriesAfter(index uint64, head apply.Point) (apply.Point, archive.Pages, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if index < m.dropped {
		return head, nil, archive.ErrGone
	}
	var page []*raftpb.Entry
	for _, e := range m.log[min(index, head.Index):head.Index] {
		page = append(page, proto.CloneOf(e))
	}
	return head, func(fn func([]*raftpb.Entry) error) error { return fn(page) }, nil
}

func (m *member) NewSnapshot(context.Context) (apply.Point, io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var file bytes.Buffer
	err := apply.WriteBackup(&file, m.store)
	return m.Point(), io.NopCloser(&file), err
}

func (m *member) options() Options {
	return Options{Member: m, Cluster: 7, Every: time.Hour, Keep: Keep{Hourly: 3}, Clock: clock.Real{}, Logger: slog.New(slog.DiscardHandler)}
}

func (m *member) writer(p Place) *Writer {
	m.t.Helper()
	w, err := NewWriter(m.t.Context(), p, m.options())
	must(m.t, err)
	return w
}

// backUp writes n entries and sends the log.
func (m *member) backUp(w *Writer, n int) {
	m.t.Helper()
	m.write(n)
	must(m.t, w.WriteLog(m.t.Context()))
}

func (m *member) snapshot(w *Writer) {
	m.t.Helper()
	_, err := w.WriteSnapshot(m.t.Context())
	must(m.t, err)
}

// flakyBucket is a folder in memory whose Put can be made to fail.
type flakyBucket struct {
	bucket.Folder

	mu      sync.Mutex
	failure error
	stores  bool // the file is stored although the call fails
}

func (b *flakyBucket) fail(err error, stores bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failure, b.stores = err, stores
}

func (b *flakyBucket) Put(ctx context.Context, name string, fill func(io.Writer) error) error {
	b.mu.Lock()
	failure, stores := b.failure, b.stores
	b.mu.Unlock()
	if failure != nil && !stores {
		return failure
	}
	return errors.Join(b.Folder.Put(ctx, name, fill), failure)
}

func newPlace() (Place, *flakyBucket) {
	b := &flakyBucket{Folder: bucket.Folder{FS: vfs.NewMem(1), Path: "backups"}}
	return Place{Bucket: b, Location: "backups"}, b
}

// damage overwrites some bytes of a file.
func (b *flakyBucket) damage(t *testing.T, s Series, f File) {
	t.Helper()
	file, err := b.FS.Open(s.String() + "/" + f.Name)
	must(t, err)
	_, err = file.WriteAt([]byte("damage"), f.Bytes/2)
	must(t, err)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantPoint checks that a target gives the state of a point.
func wantPoint(t *testing.T, s Series, target Target, want apply.Point) Restored {
	t.Helper()
	r, err := s.Restore(t.Context(), target, 2)
	if err != nil || r.Point != want {
		t.Errorf("%v gives %+v, %v; want %+v", target, r.Point, err, want)
	}
	return r
}

// wantError checks that an error has some texts.
func wantError(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("the error is %v, want one with %q", err, text)
		}
	}
}

// files returns the snapshots and the log of a series.
func files(t *testing.T, s Series) (snapshots, logs []File) {
	t.Helper()
	snapshots, err := s.Snapshots(t.Context())
	must(t, err)
	logs, err = s.Logs(t.Context(), 0)
	must(t, err)
	return snapshots, logs
}
