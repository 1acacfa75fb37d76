package consensus

import (
	"bytes"
	"log/slog"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// checkRaft finds out whether a message comes back from a frame as it was, and as the library decodes it.
func checkRaft(t rapid.TB, want *raftpb.Message) {
	t.Helper()
	frame := appendRaft(nil, want)
	var library raftpb.Message
	if err := proto.Unmarshal(frame[1:], &library); err != nil || !proto.Equal(want, &library) {
		t.Fatalf("the library makes %v of %v: %v", &library, want, err)
	}
	if got, err := decodeRaft(frame[1:]); err != nil || !proto.Equal(want, got) {
		t.Fatalf("%v becomes %v: %v", want, got, err)
	}
}

// TestRaftFrame: every message of raft survives its frame, entries with and without data among them, and their data
// stand in the frame.
func TestRaftFrame(t *testing.T) {
	t.Parallel()
	entry := rapid.Custom(func(t *rapid.T) *raftpb.Entry {
		e := &raftpb.Entry{Term: new(rapid.Uint64().Draw(t, "term")), Index: new(rapid.Uint64().Draw(t, "index"))}
		if rapid.Bool().Draw(t, "typed") {
			e.Type = rapid.SampledFrom([]raftpb.EntryType{raftpb.EntryNormal, raftpb.EntryConfChange, raftpb.EntryConfChangeV2}).Draw(t, "type").Enum()
		}
		if rapid.Bool().Draw(t, "filled") {
			e.Data = rapid.SliceOf(rapid.Byte()).Draw(t, "data")
		}
		return e
	})
	proptest.Check(t, func(rt *rapid.T) {
		m := &raftpb.Message{
			Type: raftpb.MessageType(rapid.Int32Range(0, 23).Draw(rt, "kind")).Enum(), From: new(rapid.Uint64().Draw(rt, "from")),
			Entries: rapid.SliceOf(entry).Draw(rt, "entries"), Commit: new(rapid.Uint64().Draw(rt, "commit")),
			Context: rapid.SliceOf(rapid.Byte()).Draw(rt, "context"),
		}
		checkRaft(t, m)
	})
	frame := appendRaft(nil, &raftpb.Message{Entries: []*raftpb.Entry{{Data: []byte("data")}}})
	m, err := decodeRaft(frame[1:])
	if err != nil {
		t.Fatal(err)
	}
	frame[bytes.Index(frame, []byte("data"))] = 'D'
	if got := string(m.Entries[0].GetData()); got != "Data" {
		t.Errorf("the data of the entry are %q: they were copied", got)
	}
	for n := range frame[1:] {
		if m, err := decodeRaft(frame[1 : 1+n]); err == nil && len(m.GetEntries()) > 0 {
			t.Errorf("%d of %d bytes are accepted", n, len(frame)-1)
		}
	}
}

// TestAppFrames: members that are sent the same entries get the same bytes, and a message that differs in anything else
// is not taken for the one before.
func TestAppFrames(t *testing.T) {
	entries := []*raftpb.Entry{{Index: new(uint64(8)), Data: []byte("a")}, {Index: new(uint64(9)), Data: []byte("b")}}
	app := func(to uint64, change func(m *raftpb.Message)) *raftpb.Message {
		m := &raftpb.Message{
			Type: raftpb.MsgApp.Enum(), From: new(uint64(1)), To: &to, Term: new(uint64(3)), LogTerm: new(uint64(2)), Index: new(uint64(7)),
			Commit: new(uint64(6)), Entries: []*raftpb.Entry{entries[0], entries[1]},
		}
		change(m)
		return m
	}
	var frames appFrames
	first := frames.encode(app(2, func(*raftpb.Message) {}))
	if again := frames.encode(app(3, func(*raftpb.Message) {})); &again[0] != &first[0] {
		t.Error("the same entries are encoded once more for another member")
	}
	for name, change := range map[string]func(m *raftpb.Message){
		"as before":     func(*raftpb.Message) {},
		"term":          func(m *raftpb.Message) { m.Term = new(uint64(4)) },
		"term before":   func(m *raftpb.Message) { m.LogTerm = new(uint64(3)) },
		"index":         func(m *raftpb.Message) { m.Index = new(uint64(6)) },
		"commit":        func(m *raftpb.Message) { m.Commit = new(uint64(7)) },
		"fewer entries": func(m *raftpb.Message) { m.Entries = m.Entries[:1] },
		"other entries": func(m *raftpb.Message) { m.Entries[1] = &raftpb.Entry{Index: new(uint64(9)), Data: []byte("c")} },
	} {
		frames.encode(app(2, func(*raftpb.Message) {}))
		got, err := decodeRaft(frames.encode(app(3, change))[1:])
		if err != nil {
			t.Fatal(err)
		}
		want := app(0, change)
		want.To = nil
		if !proto.Equal(want, got) {
			t.Errorf("%s: %v becomes %v", name, want, got)
		}
	}
}

// TestProposalIsCopied: the memory of an entry is used again for the next one, so raft must keep nothing of it.
func TestProposalIsCopied(t *testing.T) {
	node := rawConf(t, &raftpb.ConfState{Voters: []uint64{1}})
	if err := node.Campaign(); err != nil {
		t.Fatal(err)
	}
	node.Advance(node.Ready())
	data := []byte("data")
	if err := node.Propose(data); err != nil {
		t.Fatal(err)
	}
	copy(data, "else")
	entries := node.Ready().Entries
	if got := string(entries[len(entries)-1].GetData()); got != "data" {
		t.Errorf("the entry is %q: raft keeps what it is given", got)
	}
}

// rawConf is what raft itself makes of changes.
func rawConf(t rapid.TB, conf *raftpb.ConfState) *raft.RawNode {
	storage := raft.NewMemoryStorage()
	snap := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(5)), Term: new(uint64(1)), ConfState: conf}}
	if err := storage.ApplySnapshot(snap); err != nil {
		t.Fatal(err)
	}
	n, err := raft.NewRawNode(&raft.Config{
		ID: 1, ElectionTick: 10, HeartbeatTick: 1, Storage: storage, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 10,
		Logger: above.Logger(slog.New(slog.DiscardHandler)), Applied: 5,
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}
