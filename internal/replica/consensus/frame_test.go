package consensus

import (
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// A frame with one command is little larger than that, whatever its other fields say.
func TestFrameIsLittleLargerThanItsCommand(t *testing.T) {
	const most = uint64(math.MaxUint64)
	encoded := make([]byte, 1<<20)
	entry := &raftpb.Entry{Index: new(most), Term: new(most), Type: raftpb.EntryConfChangeV2.Enum(), Data: command.JoinBatch(nil, math.MinInt64, [][]byte{encoded})}
	for name, frame := range map[string][]byte{
		"forward": (&forward{term: most, incarnation: most, epoch: most, seq: most, proposals: [][]byte{encoded}}).encode(),
		"message": appendRaft(nil, &raftpb.Message{
			Type: raftpb.MsgApp.Enum(), To: new(most), From: new(most), Term: new(most), LogTerm: new(most), Index: new(most), Commit: new(most),
			Vote: new(most), RejectHint: new(most), Entries: []*raftpb.Entry{entry},
		}),
	} {
		const growth = 16 // of the lengths, for a command that is larger
		if over := len(frame) - len(encoded); over+growth > OverheadBytes {
			t.Errorf("%s: %d bytes around the command, want %d at the most", name, over, OverheadBytes)
		}
	}
}

// TestFrames: what is encoded decodes to the same, and nothing shorter or longer does.
func TestFrames(t *testing.T) {
	t.Parallel()
	proptest.Check(t, func(t *rapid.T) {
		u := func(name string) uint64 { return rapid.Uint64().Draw(t, name) }
		f := &forward{term: u("term"), incarnation: u("incarnation"), epoch: u("epoch"), seq: u("seq"), proposals: [][]byte{}}
		f.proposals = append(f.proposals, rapid.SliceOfN(rapid.SliceOf(rapid.Byte()), 0, 5).Draw(t, "proposals")...)
		same(t, f.encode(), frameForward, f, decodeForward)
		a := &forwardAck{term: u("term"), incarnation: u("incarnation"), epoch: u("epoch"), next: u("next"), closed: u("closed")}
		a.refused, a.closedRefused = someRefusals(t, "refused"), someRefusals(t, "refused before")
		same(t, a.encode(), frameForwardAck, a, decodeForwardAck)
		ids := func(name string) []int64 {
			return slices.Clip(append([]int64(nil), rapid.SliceOfN(rapid.Int64(), 0, 4).Draw(t, name)...))
		}
		dates := func(name string) (all []agedID) {
			for _, id := range ids(name) {
				all = append(all, agedID{id, u("age")})
			}
			return all
		}
		to := &touch{term: u("term"), report: u("report"), low: rapid.Bool().Draw(t, "low"), tick: rapid.Int64().Draw(t, "tick"), ids: dates("ids"), renew: dates("renew"), look: ids("look")}
		same(t, to.encode(), frameTouch, to, decodeTouch)
		ta := &touchAck{term: u("term"), report: u("report"), heard: rapid.Int64().Draw(t, "heard"), decided: rapid.Bool().Draw(t, "decided"), gone: ids("gone"), open: ids("open")}
		ta.full = rapid.Bool().Draw(t, "full")
		for _, id := range ids("left") {
			ta.left = append(ta.left, timeLeft{id: id, ms: rapid.Int64().Draw(t, "ms")})
		}
		same(t, ta.encode(), frameTouchAck, ta, decodeTouchAck)
		p := &Prepare{Number: u("number"), Done: rapid.Bool().Draw(t, "done"), Deletion: rapid.Make[state.Deletion]().Draw(t, "deletion")}
		same(t, p.Encode(), framePrepare, p, func(body []byte) (*Prepare, error) {
			if got, ok := DecodePrepare(append([]byte{byte(framePrepare)}, body...)); ok {
				return &got, nil
			}
			return nil, errFrame
		})
	})
}

func someRefusals(t *rapid.T, name string) (all []refusedCommands) {
	for range rapid.IntRange(0, 3).Draw(t, name) {
		all = append(all, refusedCommands{rapid.Uint64().Draw(t, "seq"), append([]uint64(nil), rapid.SliceOfN(rapid.Uint64(), 0, 3).Draw(t, "places")...)})
	}
	return all
}

func same[T any](t *rapid.T, frame []byte, kind frameKind, want *T, decode func([]byte) (*T, error)) {
	t.Helper()
	got, err := decode(frame[1:])
	if err != nil || frameKind(frame[0]) != kind {
		t.Fatalf("kind %d: %v", frame[0], err)
	}
	unexported := cmp.AllowUnexported(forward{}, forwardAck{}, refusedCommands{}, touch{}, touchAck{}, timeLeft{}, agedID{})
	if diff := cmp.Diff(want, got, unexported); diff != "" {
		t.Fatal(diff)
	}
	if _, err := decode(append(slices.Clip(frame), 0)[1:]); err == nil {
		t.Fatalf("kind %d: a byte more is accepted", kind)
	}
	for n := 1; n < len(frame); n++ {
		if _, err := decode(frame[1:n]); err == nil {
			t.Fatalf("kind %d: %d of %d bytes are accepted", kind, n, len(frame))
		}
	}
}

// FuzzFrame gives decoders whatever a peer may send.
func FuzzFrame(f *testing.F) {
	f.Add((&forward{term: 1, incarnation: 2, epoch: 3, seq: 4, proposals: [][]byte{{1}, nil}}).encode())
	f.Add((&touch{term: 1, report: 2, tick: 9, ids: []agedID{{-1, 300}}, renew: []agedID{{3, 0}, {4, 1}}, look: []int64{5}}).encode())
	f.Add((&touchAck{decided: true, gone: []int64{1}, open: []int64{2}, left: []timeLeft{{3, 4}}}).encode())
	f.Add((&forwardAck{}).encode())
	f.Add([]byte{2, 0, 0, 0, 0, 255, 255, 255, 255, 15})
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 {
			return
		}
		if m, err := decodeRaft(b[1:]); err == nil {
			checkRaft(t, m)
		}
		if fw, err := decodeForward(b[1:]); err == nil && len(fw.proposals) > len(b) {
			t.Errorf("%d proposals of %d bytes", len(fw.proposals), len(b))
		}
		_, _ = decodeForwardAck(b[1:])
		_, _ = DecodePrepare(b)
		if tc, err := decodeTouch(b[1:]); err == nil && 8*(len(tc.ids)+len(tc.renew)+len(tc.look)) > len(b) {
			t.Errorf("%d ids of %d bytes", len(tc.ids)+len(tc.renew)+len(tc.look), len(b))
		}
		if a, err := decodeTouchAck(b[1:]); err == nil && 8*(len(a.gone)+len(a.open)+2*len(a.left)) > len(b) {
			t.Errorf("%d answers of %d bytes", len(a.gone)+len(a.open)+len(a.left), len(b))
		}
	})
}
