package model

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// mixes returns the mixes that the tests use.
func mixes() []mix {
	onKeys := command.Settings{TreePrefix: "/zk", TreeHistory: 60_000, ExtendedTypes: true}
	plainZooKeeper := onKeys
	plainZooKeeper.ExtendedTypes = false
	open := onKeys
	open.SkipACL = true
	noKeys := command.Settings{TreeHistory: 60_000, ExtendedTypes: true}
	return []mix{
		{name: "etcd", settings: onKeys, etcd: 90, znode: 3, session: 6, upkeep: 2, inTree: 8, lists: 0},
		{name: "zookeeper", settings: plainZooKeeper, etcd: 1, znode: 90, session: 6, upkeep: 3, inTree: 50, lists: 10},
		{name: "mixed on one tree", settings: onKeys, etcd: 45, znode: 45, session: 6, upkeep: 4, inTree: 90, lists: 4},
		{name: "sessions and leases", settings: open, etcd: 25, znode: 30, session: 40, upkeep: 3, inTree: 50, lists: 2},
		{name: "access lists", settings: onKeys, etcd: 40, znode: 50, session: 6, upkeep: 4, inTree: 80, lists: 35},
		{name: "users and roles", settings: onKeys, etcd: 60, znode: 10, session: 12, upkeep: 4, inTree: 30, lists: 5, auth: 25, edit: 10},
		{name: "members and their files", settings: onKeys, etcd: 10, znode: 5, session: 5, upkeep: 80, inTree: 50},
		{name: "edits", settings: onKeys, etcd: 20, znode: 20, session: 8, upkeep: 4, edit: 50, inTree: 70, lists: 15},
		{name: "a followed ZooKeeper", settings: noKeys, etcd: 10, znode: 5, session: 3, upkeep: 3, edit: 2, follow: 80, lists: 5},
		{name: "a followed ZooKeeper as keys", settings: onKeys, etcd: 10, znode: 3, session: 3, upkeep: 3, edit: 2, follow: 80, inTree: 20},
		{name: "a followed etcd", settings: noKeys, etcd: 5, znode: 10, session: 5, upkeep: 3, edit: 2, follow: 80, followsEtcd: true},
		{name: "a followed etcd, znodes as keys", settings: onKeys, etcd: 5, znode: 10, session: 5, upkeep: 3, edit: 2, follow: 80, inTree: 20, followsEtcd: true},
		{name: "tree without keys", settings: noKeys, etcd: 30, znode: 60, session: 8, upkeep: 4, edit: 10, lists: 5},
	}
}

// TestMachineAndModelAgree applies the same entries to machine and model. It compares every result, event and lease
// change, and also reads of the current state and of the history. OKAPI_MODEL_SEED=n draws other scripts.
func TestMachineAndModelAgree(t *testing.T) {
	commands := effort.Pick(2_000, 100_000)
	first := 1 + effort.Draw()*uint64(len(mixes()))
	if s := os.Getenv("OKAPI_MODEL_SEED"); s != "" {
		n, err := strconv.ParseUint(s, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		first = n
	}
	for i, mix := range mixes() {
		t.Run(mix.name, func(t *testing.T) { applySettings(t, mix, first+uint64(i), commands) })
	}
}

// firstEntry returns the first entry of a script. The commands before Bootstrap are refused.
func firstEntry(mix mix) entry {
	return entry{term: 1, timeMS: 1_000_000, reads: 1, commands: []scripted{
		{proposal: command.Proposal{Caller: command.Caller{Protocol: command.Etcd}, Command: &command.Put{Key: "a"}}},
		{proposal: command.Proposal{Caller: command.Caller{Protocol: command.ZooKeeper}, Command: &command.OpenSession{ID: 1}}},
		{proposal: command.Proposal{Command: &command.Bootstrap{Settings: mix.settings, Founders: []command.Founder{{ID: 1, Number: 1, Name: "n1"}, {ID: 2, Number: 4, Name: "n2"}, {ID: 3}}}}},
	}}
}

// internal returns an entry with a command of the cluster itself, right after firstEntry.
func internal(c command.Command) entry {
	return entry{term: 1, timeMS: 1_000_000, reads: 1, commands: []scripted{{proposal: command.Proposal{Command: c}}}}
}

func applySettings(t *testing.T, mix mix, seed uint64, commands int) {
	p := newPlayer()
	g := &generator{r: rand.New(rand.NewPCG(seed, 3)), model: p.model, mix: mix}
	script := []entry{firstEntry(mix)}
	for done := 0; ; {
		e := &script[len(script)-1]
		if diff := p.play(e); diff != "" {
			report(t, mix.name, seed, script, &difference{len(script) - 1, diff})
		}
		if done += len(e.commands); done > commands {
			break
		}
		if g.oneIn(100) {
			script = append(script, g.restore(e))
			continue
		}
		script = append(script, g.entry(e, commands+1-done))
	}
	t.Logf("seed %d", seed)
	fmt.Printf("model: %s: %d commands, 0 differences\n", mix.name, commands)
}
