package state

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// hotStore returns a store with a key and a znode whose history is many times as long as the bounds.
func hotStore(t *testing.T, level uint64) *store {
	t.Helper()
	s := newStore(t)
	s.raise(level)
	s.m.SetBounds(Bounds{StepKeys: 16, StepBytes: 2000, RecordBytes: 1000})
	s.want(OK, &command.Create{Path: "/p", Data: []byte(strings.Repeat("p", 500)), ACL: openList(), TTL: command.NoTTL})
	for i := range 100 {
		s.ok(&command.Put{Key: "hot", Value: []byte(strings.Repeat(fmt.Sprint(i%10), 300))})
		s.make(fmt.Sprintf("/p/%03d", i))
	}
	s.put("i=1", "z=1")
	return s
}

// The history of one key takes as many records as it needs. It is loaded completely, with what its versions share.
func TestRecordsAreBounded(t *testing.T) {
	s := hotStore(t, command.LevelLongHistory)
	written := snapshot(t, s.m)
	hot := 0
	for i, data := range written.data {
		if len(data) > 1000+300+versionBytes {
			t.Errorf("record %d has %d bytes, with a bound of 1000", i, len(data))
		}
		if strings.HasPrefix(string(data), "\x03hot") {
			hot++
		}
	}
	if hot < 20 {
		t.Errorf("%d records of a key with 100 versions of 300 bytes", hot)
	}
	n := reload(t, s.m)
	sameState(t, "loaded", n, s.m)
	sameHistory(t, n, s.m)
	auditMachine(t, n)
	for v := treeOf(n).Get("/p"); v.Prev() != nil; v = v.Prev() {
		if &v.Record.data[0] != &v.Prev().Record.data[0] || v.Record.acl != v.Prev().Record.acl {
			t.Fatalf("version %d does not share what it has in common with the one before", v.Seq())
		}
	}
}

// However much history a key has, the machine runs after every few versions, and what was encoded by then is written
// aside. That also holds for the single record of a cluster with older programs.
func TestExportRestsWithinAKey(t *testing.T) {
	for level, wantSingle := range map[uint64]bool{command.LevelLongHistory - 1: true, command.LevelLongHistory: false} {
		s := hotStore(t, level)
		want := snapshot(t, s.m)
		v, got, rests, aside := s.m.View(), &tape{}, 0, false
		before, most := 0, 0
		v.Aside = func(work func()) {
			aside = true
			work()
			aside = false
			rests++
			s.put("hot=later", "i=later", "/zk/p=later", fmt.Sprintf("new%d=1", rests))
			written := 0
			for _, data := range got.data {
				written += len(data)
			}
			most, before = max(most, written-before), written
		}
		if err := s.m.Export(v, sinkFunc(func(kind uint8, data []byte) error {
			if !aside {
				t.Error("a record is written while the machine waits")
			}
			return got.Record(kind, data)
		})); err != nil {
			t.Fatal(err)
		}
		same(t, "records", got.data, want.data)
		if rests < 30 {
			t.Errorf("level %d: the machine ran %d times during a snapshot of %d bytes", level, rests, before)
		}
		if single := most > 2000+1000+300+versionBytes; single != wantSingle {
			t.Errorf("level %d: %d bytes were written at once", level, most)
		}
	}
}

type sinkFunc func(kind uint8, data []byte) error

func (f sinkFunc) Record(kind uint8, data []byte) error { return f(kind, data) }

// If some program can read no more than 1 GiB of one key, a snapshot with more is not begun.
func TestLongHistoryIsRefused(t *testing.T) {
	sp := mvcc.NewSpace(plainShape(), 1)
	for i := range uint64(5) {
		sp.Write("k", i+1, int64(i)+1, value{})
	}
	x := &export{steps: stepper{bounds: &Bounds{}}}
	pages := make([]byte, 256<<20, 257<<20) // never touched
	kept := spaceFormat[value]{}.versionsToExport(sp.Get("k"), 5, nil, &x.steps)
	calls := 0
	f := spaceFormat[value]{data: func(*value) arena.Blob { calls++; return arena.BlobOf(pages[calls:]) }}
	if reserve(x, f, kept) {
		t.Error("5 versions of 256 MiB go into a record of 1 GiB")
	}
	if exportKey(x, f, kept, new(value)); !errors.Is(x.err, ErrLongHistory) {
		t.Errorf("the snapshot ends with %v", x.err)
	}
	x.enc.b = pages[:0] // With this much room, reserve need not allocate and clear any.
	if !reserve(x, f, kept[:1]) {
		t.Error("a version of 256 MiB does not")
	}
}

// Most znodes have the same access list, and it may be long. It is written once, not for each of them.
func TestAccessListIsWrittenOnce(t *testing.T) {
	s := newStore(t)
	s.raise(command.LevelLongHistory)
	long := strings.Repeat("somebody", 1000)
	s.want(OK, &command.Create{Path: "/p", ACL: append(openList(), acl(command.PermRead, "sasl", long)), TTL: command.NoTTL})
	for i := range 50 {
		s.put(fmt.Sprintf("/zk/p/%d=1", i)) // gets the list of the node above
	}
	written := snapshot(t, s.m)
	lists := 0
	for _, data := range written.data {
		lists += strings.Count(string(data), long)
	}
	if lists != 1 {
		t.Errorf("the list is written %d times", lists)
	}
	sameState(t, "loaded", reload(t, s.m), s.m)
}
