package state

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// The floor of the tree follows the logged time, whatever etcd compacts.
func TestTreeFloorFollowsTime(t *testing.T) {
	settings := zkSettings()
	settings.TreeHistory = 10_000
	s := newStoreWith(t, settings)
	s.now = 100_000
	s.make("/a") // revision 2
	s.now += 5000
	s.put("/zk/a=2") // revision 3
	s.now += 4999
	s.put("/zk/a=3") // revision 4
	s.ok(&command.Compact{Revision: 4})
	read := func(rev int64, want Code) {
		t.Helper()
		if _, code := s.get(command.Range{Key: "/zk/a", Revision: rev}); code != want {
			t.Errorf("read at %d: %v, want %v", rev, code, want)
		}
	}
	read(1, OK)
	s.now++
	s.put("plain=1") // ten seconds after revision 2
	read(1, Compacted)
	read(2, OK)
	if got := s.m.View().Log(true).Floor(); got != 2 {
		t.Errorf("floor %d, want 2", got)
	}
	s.now += 5000
	s.put("plain=1")
	read(2, Compacted)
	read(3, OK)
	s.m.Reclaim(1000, s.m.View().Seq())
	r, _ := s.get(command.Range{Key: "/zk/a", Revision: 3})
	same(t, "at the floor", brief(r.KVs), []string{"/zk/a=2 c2 m3 v2"})
	s.refused(Compacted, &command.Txn{Success: ops{&command.Range{Key: "/zk/a", Revision: 2}}})
	s.refused(Compacted, &command.Txn{Success: ops{&command.Range{Key: "/zk/a", Revision: -1}}})
	s.now += 60_000
	s.index++
	s.m.Apply(&Entry{Index: s.index, Term: 1, Batch: command.Batch{Time: s.now}}, &s.out, nil)
	if got := s.m.View().Log(true).Floor(); got < 4 {
		t.Errorf("an entry without commands left the floor at %d", got)
	}
}

// In a tree without keys, whose writes do not move the revision, history is forgotten just the same.
func TestTreeFloorWithoutMount(t *testing.T) {
	settings := zkSettings()
	settings.TreePrefix, settings.TreeHistory = "", 10_000
	s := newStoreWith(t, settings)
	s.make("/a")
	for range 100 {
		s.now += 1000
		s.want(OK, &command.SetData{Path: "/a", Data: make([]byte, 1000), Version: -1})
	}
	if got, most := s.m.treeHistory.bytes(), int64(12*(1000+2+recordBytes)); got > most {
		t.Errorf("%d bytes of history, want at most %d", got, most)
	}
	for s.m.Reclaim(10, s.m.View().Seq()) {
	}
	n := 0
	for v := treeOf(s.m).Get("/a"); v != nil; v = v.Prev() {
		n++
	}
	if n > 13 {
		t.Errorf("%d versions are kept", n)
	}
	if v := s.m.View(); v.Revision() != 1 {
		t.Errorf("revision %d, want 1", v.Revision())
	}
}

// History from writes that do not move the revision is forgotten too, although no key is written: when it is old, or
// takes too much memory.
func TestHistoryAtOneRevision(t *testing.T) {
	effort.Slow(t)
	const size, times = 4 << 20, 60
	for _, tt := range []struct{ pause, kept, moves int64 }{
		{0, historyBytes + 2*size, 2*times*size/historyBytes + 1},
		{zkSettings().TreeHistory + 1, 3 * size, times},
	} {
		s := newStore(t)
		s.raise(command.LevelCommandBounds)
		s.now += zkSettings().TreeHistory + 1
		revision := s.m.revision
		for i := range times {
			s.now += tt.pause
			s.want(OK, &command.SetData{Path: "/", Data: make([]byte, size), Version: -1})
			for s.m.Reclaim(10, s.m.View().Seq()) {
			}
			kept := int64(0)
			for v := treeOf(s.m).Get("/").Prev(); v != nil; v = v.Prev() {
				kept += int64(len(v.Record.data))
			}
			if kept > tt.kept || kept > s.m.treeHistory.bytes()+size {
				t.Fatalf("after %d writes %d bytes of history are kept, and %d counted", i+1, kept, s.m.treeHistory.bytes())
			}
		}
		if moved := s.m.revision - revision; moved < 1 || moved > tt.moves {
			t.Errorf("the revision moved by %d", moved)
		}
		s.put("a=1")
		s.audit()
		reload(t, s.m) // compares the digests
	}
}

// Everything in the old versions of a znode that the next ones do not share counts, whoever wrote it.
func TestHistoryCountsAllThatItKeeps(t *testing.T) {
	const times = 20
	big := long(10_000)
	stats := quotaPath + "/a/" + statsName
	for name, write := range map[string]func(w *world){
		"ACL of a long path":   func(w *world) { w.want(OK, &command.SetACL{Path: "/" + big, ACL: openList(), Version: -1}) },
		"child of a long path": func(w *world) { w.want(OK, withFlags("/"+big+"/", command.FlagSequential)) },
		"data":                 func(w *world) { w.want(OK, &command.SetData{Path: "/a", Data: []byte(big), Version: -1}) },
		"data of statistics": func(w *world) {
			w.want(OK, &command.SetData{Path: stats, Data: []byte(big), Version: -1})
			w.want(OK, withFlags("/a/", command.FlagSequential))
		},
		"new statistics": func(w *world) {
			w.want(OK, &command.Delete{Path: stats, Version: -1})
			w.want(OK, &command.Create{Path: stats, Data: []byte(big), ACL: openList(), TTL: command.NoTTL})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, zkSettings())
			w.raise(command.LevelCommandBounds)
			w.make("/a", "/"+big)
			w.quota("/a", "count=9")
			before := w.m.treeHistory.bytes()
			for range times {
				write(w)
			}
			if counted, kept := w.m.treeHistory.bytes()-before, int64((times-1)*len(big)); counted < kept || counted > 2*kept {
				t.Errorf("%d bytes of history counted, of %d", counted, kept)
			}
		})
	}
}

func TestHistory(t *testing.T) {
	h := history{floor: -1}
	note := func(time, rev, bytes int64) {
		h.total += bytes
		h.addMark(time, rev, markMS)
	}
	note(1000, 5, 10)
	note(1500, 6, 10) // too soon
	note(1999, 7, markBytes-20)
	same(t, "marks", len(h.marks), 1)
	note(1999, 8, 10) // 1 MiB since the last
	note(2999, 8, 10) // no revision since the last
	note(3100, 9, 10)
	same(t, "marks", len(h.marks), 3)
	h.forget(999, 1<<40)
	if h.floor != -1 || h.bytes() != h.total {
		t.Errorf("floor %d, %d bytes: too early", h.floor, h.bytes())
	}
	h.forget(1000, 1<<40)
	if h.floor != 5 || h.bytes() != h.total-10 {
		t.Errorf("floor %d, %d bytes", h.floor, h.bytes())
	}
	h.forget(0, 20) // too many bytes
	if h.floor != 8 || h.bytes() != 20 {
		t.Errorf("floor %d, %d bytes", h.floor, h.bytes())
	}
	h.forget(1<<40, 0)
	h.forget(1<<40, 0)
	if h.floor != 9 || h.bytes() != 0 || len(h.marks) != 0 {
		t.Errorf("floor %d, %d bytes, %d marks", h.floor, h.bytes(), len(h.marks))
	}
}

// The versions of a parent share its data, so they do not count it again and again.
func TestMetadataIsCheapHistory(t *testing.T) {
	s := newStore(t)
	s.want(OK, &command.Create{Path: "/p", Data: make([]byte, 100_000), ACL: openList(), TTL: command.NoTTL})
	before := s.m.treeHistory.bytes()
	for i := range 10 {
		s.make("/p/" + string(rune('a'+i)))
	}
	if got := s.m.treeHistory.bytes() - before; got != 10*recordBytes {
		t.Errorf("ten children made %d bytes of history, want %d", got, 10*recordBytes)
	}
	before = s.m.treeHistory.bytes()
	s.put("/zk/p=1")
	if got := s.m.treeHistory.bytes() - before; got < 100_000 {
		t.Errorf("new data made %d bytes of history", got)
	}
}

// When the history that fills a tree is old, the tree has room again, although no key is written.
func TestOldHistoryMakesRoom(t *testing.T) {
	settings := zkSettings()
	settings.TreeQuotaBytes = 10 << 20
	s := newStoreWith(t, settings)
	s.raise(command.LevelCommandBounds)
	set := &command.SetData{Path: "/", Data: make([]byte, 1<<20), Version: -1}
	for s.do(1, set).Code == OK {
	}
	for range 3 {
		s.now += settings.TreeHistory + 1
		s.do(1, set)
	}
	s.want(OK, set)
}

// In a full tree, deleted znodes make room for others at once, and not only when their history is old.
func TestDeletingMakesRoom(t *testing.T) {
	settings := zkSettings()
	settings.TreeQuotaBytes = 10 << 20
	s := newStoreWith(t, settings)
	s.raise(command.LevelDeclarations)
	create := func(i int) *command.Create {
		return &command.Create{Path: fmt.Sprintf("/%d", i), Data: make([]byte, 1<<20), ACL: openList(), TTL: command.NoTTL}
	}
	n := 0
	for s.do(1, create(n)).Code == OK {
		n++
	}
	for i := range n {
		s.want(OK, &command.Delete{Path: fmt.Sprintf("/%d", i), Version: -1})
		if room, more := s.do(1, create(n+i)).Code, s.do(1, create(2*n)).Code; room != OK || more != QuotaExceeded {
			t.Fatalf("after %d deletions: %v for one in the place of the deleted, %v for one more", i+1, room, more)
		}
	}
	s.audit()
}

// A tree that was removed by mistake can be read as it was before, however large it was. Later writes take its room.
func TestRemovedTreeIsRemembered(t *testing.T) {
	effort.Slow(t)
	const size = 1 << 20
	times := effort.Pick(historyBytes/size+8, 100)
	s := newStore(t)
	s.raise(command.LevelEdits)
	s.now += 1000
	s.make("/a")
	grow := func() {
		for i := range times {
			s.now += 10
			s.ok(&command.Put{Key: fmt.Sprint("/zk/a/", i), Value: make([]byte, size)})
		}
	}
	grow()
	before := s.m.revision
	for range 2 {
		s.now += 10
		s.ok(&command.DeleteRange{Key: "/zk/a/", End: "/zk/a0"})
		reload(t, s.m)
	}
	if _, code := s.get(command.Range{Key: "/zk/a/7", Revision: before}); code != OK {
		t.Fatalf("the removed tree: %v", code)
	}
	grow()
	if got, most := s.m.treeHistory.bytes(), int64(historyBytes+3*size); got > most {
		t.Errorf("%d bytes of history beside a tree as large as before, want at most %d", got, most)
	}
}
