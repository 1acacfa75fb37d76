package model

import (
	"math/rand/v2"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestTryReplay compares what TryReplay predicts with what random transactions then do.
func TestTryReplay(t *testing.T) {
	seen := map[state.Code]int{}
	for _, mix := range mixes() {
		if mix.follow == 0 || mix.followsEtcd {
			continue
		}
		for seed := range effort.Seeds(3, 60) {
			g := &generator{r: rand.New(rand.NewPCG(seed, 5)), mix: mix}
			tryEachReplay(t, g, seen)
		}
	}
	for _, code := range []state.Code{state.OK, state.Stale, state.NoNode, state.NodeExists, state.NotEmpty, state.SessionExpired} {
		if seen[code] == 0 {
			t.Errorf("no transaction got %v", code)
		}
	}
}

func tryEachReplay(t *testing.T, g *generator, seen map[state.Code]int) {
	p := newPlayer()
	g.model = p.model
	for e := firstEntry(g.mix); p.index < 1000; e = g.entry(&e, 1) {
		var c *command.Replay
		if len(e.commands) == 1 && e.term <= p.term {
			c, _ = e.commands[0].proposal.Command.(*command.Replay)
		}
		tries, digest := c != nil && c.Zxid != 0, p.machine.Digest()
		var checksum int64
		var code state.Code
		if tries {
			checksum, code = p.machine.View().TryReplay(c)
		}
		if p.machine.Digest() != digest {
			t.Fatalf("%s: trying %+v has changed the state", g.mix.name, c)
		}
		e.reads = 0
		if diff := p.play(&e); diff != "" {
			t.Fatal(diff)
		}
		if !tries || p.out.Results[0].Code == state.LeaseExists {
			continue
		}
		seen[code]++
		now, got := p.machine.View().Following(), p.out.Results[0].Code
		if got != code || code == state.OK && now.Checksum() != checksum {
			t.Fatalf("%s: %+v gets %v and checksum %x, but its try got %v and %x", g.mix.name, c, got, now.Checksum(), code, checksum)
		}
	}
}
