package apply

import (
	"bytes"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// TestNextConf compares with what raft computes, over simple and joint changes.
func TestNextConf(t *testing.T) {
	t.Parallel()
	proptest.Check(t, func(t *rapid.T) {
		conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
		node := rawConf(t, conf)
		for range rapid.IntRange(1, 6).Draw(t, "changes") {
			cc := new(raftpb.ConfChangeV2)
			if len(conf.GetVotersOutgoing()) == 0 {
				n := rapid.SampledFrom([]int{1, 1, 2, 3}).Draw(t, "n")
				for id := uint64(2); id < uint64(2+n); id++ { // 1 stays
					kind := rapid.SampledFrom([]raftpb.ConfChangeType{
						raftpb.ConfChangeAddNode, raftpb.ConfChangeRemoveNode, raftpb.ConfChangeAddLearnerNode,
					}).Draw(t, "kind")
					cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id + rapid.Uint64Range(0, 1).Draw(t, "id")*10)})
				}
				if n > 1 && rapid.Bool().Draw(t, "explicit") {
					cc.Transition = raftpb.ConfChangeTransitionJointExplicit.Enum()
				}
			}
			next, err := nextConf(conf, cc, 6)
			if err != nil {
				t.Fatalf("%v after %v: %v", cc, conf, err)
			}
			want := node.ApplyConfChange(cc)
			if diff := cmp.Diff(encodeConf(want), encodeConf(next)); diff != "" {
				t.Fatalf("%v after %v: raft has %v, we %v", cc, conf, want, next)
			}
			back, err := decodeConf(encodeConf(next))
			if err != nil || !bytes.Equal(encodeConf(back), encodeConf(next)) {
				t.Fatalf("%v becomes %v in a snapshot, %v", next, back, err)
			}
			conf = next
		}
	})
}

func TestDecodeConfRefuses(t *testing.T) {
	whole := encodeConf(&raftpb.ConfState{Voters: []uint64{1, 2, 3}})
	for n := range whole {
		if _, err := decodeConf(whole[:n]); err == nil {
			t.Errorf("%d of %d bytes are accepted", n, len(whole))
		}
	}
	if _, err := decodeConf(append(slices.Clone(whole[:len(whole)-1]), 2)); err == nil {
		t.Error("a flag that is neither 0 nor 1 is accepted")
	}
	for _, tail := range [][]byte{{0}, {1}} {
		if _, err := decodeConf(append(slices.Clip(whole), tail...)); err == nil {
			t.Error("more bytes are accepted")
		}
	}
}

// FuzzConf gives the decoder of configurations whatever a damaged snapshot may hold.
func FuzzConf(f *testing.F) {
	f.Add(encodeConf(&raftpb.ConfState{Voters: []uint64{1, 2}, AutoLeave: proto.Bool(true)}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if conf, err := decodeConf(b); err == nil {
			if again, err := decodeConf(encodeConf(conf)); err != nil || !proto.Equal(conf, again) {
				t.Errorf("%v becomes %v, %v", conf, again, err)
			}
		}
	})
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
		Logger: quietLogger{}, Applied: 5,
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// quietLogger drops what raft says of ordinary things.
type quietLogger struct{ raft.Logger }

// Infof implements raft.Logger, like the methods below.
func (quietLogger) Infof(string, ...any)    {}
func (quietLogger) Debugf(string, ...any)   {}
func (quietLogger) Warningf(string, ...any) {}
