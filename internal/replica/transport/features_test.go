package transport

import "testing"

// Only a running process counts, although the status still has the feature level of one that has ended.
func TestFeatureOf(t *testing.T) {
	la, lb, lc := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	peers := map[uint64][]string{2: {"http://" + lb.Addr().String()}, 3: {"http://" + lc.Addr().String()}}
	a := start(t, 1, la, func(o *Options) { o.Peers = peers })
	start(t, 2, lb, func(o *Options) { o.Peers, o.Feature = map[uint64][]string{1: {a.address}}, 6 })
	c := start(t, 3, lc, func(o *Options) { o.Peers, o.Feature = map[uint64][]string{1: {a.address}}, 7 })
	a.waitLinked(t, 2)
	a.waitLinked(t, 3)
	for i, want := range [][]uint64{{6, 7}, {6, 0}} {
		for k, id := range []uint64{2, 3} {
			s, _ := a.statusOf(id)
			if got := a.FeatureOf(t.Context(), id); got != want[k] || s.Feature != uint64(4+id) {
				t.Errorf("when %d have ended, member %d understands %d, want %d; its last handshake said %d", i, id, got, want[k], s.Feature)
			}
		}
		c.end()
	}
}

// TestAnswerSaysWhatIsUnderstood: the feature level of a member that cannot dial others is known from its answer.
func TestAnswerSaysWhatIsUnderstood(t *testing.T) {
	la, lb, nobody := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	if err := nobody.Close(); err != nil {
		t.Fatal(err)
	}
	b := start(t, 2, lb, func(o *Options) { o.Peers, o.Feature = map[uint64][]string{1: {nobody.Addr().String()}}, 6 })
	a := start(t, 1, la, func(o *Options) { o.Peers = map[uint64][]string{2: {b.address}} })
	a.waitLinked(t, 2)
	if s, _ := a.statusOf(2); s.Feature != 6 {
		t.Errorf("member 2 understands %d, want 6", s.Feature)
	}
}
