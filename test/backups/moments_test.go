package backups

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

var momentsSeed = harness.SeedFlag("moments.seed", "the seed of TestEveryMoment")

// timeline is a cluster with a record of what it has been.
type timeline struct {
	t       *testing.T
	random  *rand.Rand
	cluster *harness.Cluster
	leader  single
	values  map[string]string
	// states has the values at each revision. Those from promised on must be offered.
	states             map[int64]map[string]string
	revision, promised int64
}

// TestEveryMoment makes random writes, compactions, crashes and a forget, with frequent backups and little space for
// the history. Each revision that a member or the backups offer must be what the cluster was.
func TestEveryMoment(t *testing.T) {
	seed, to := momentsSeed(), t.TempDir()
	t.Logf("the same choices again: go test ./backups -run TestEveryMoment -moments.seed=%d", seed)
	l := &timeline{t: t, random: rand.New(rand.NewPCG(seed, 0)), values: map[string]string{}, states: map[int64]map[string]string{}}
	l.cluster = harness.NewCluster(t, tools, 3, "--backup-to", to, "--backup-every", "2s", "--history-bytes", "1MiB", "--tree-history", "1s")
	l.cluster.Start()
	l.leader = single{l.cluster.Leader(), t}
	ballast, file := make([]byte, 300_000), t.TempDir()+"/ballast" // The history has room for three snapshots.
	_, _ = rand.NewChaCha8([32]byte{}).Read(ballast)
	must(t, os.WriteFile(file, ballast, 0o600))
	l.leader.do("put key:ballast --file", file)
	l.leader.do("put /m/stays x")
	forgetIn := l.random.IntN(4)
	for round := range 10 {
		for range 4 {
			l.write()
		}
		l.disturb(round == forgetIn)
	}
	l.leader.put("/end", "reached")
	awaitText(t, "reached", "get /end --from", to)
	for revision := range l.states {
		l.check(revision, "--from", to)
		for _, m := range l.cluster.Members {
			l.check(revision, "--endpoints", m.Client)
		}
	}
}

func (l *timeline) write() {
	name := fmt.Sprint([]string{"/m/", "key:m/"}[l.random.IntN(2)], l.random.IntN(3))
	if _, exists := l.values[name]; exists && l.random.IntN(3) == 0 {
		l.leader.do("rm", name)
		delete(l.values, name)
	} else {
		l.values[name] = fmt.Sprint(l.random.Int())
		l.leader.put(name, l.values[name])
	}
	l.revision = l.leader.put("key:m/stays", "x")
	l.states[l.revision] = maps.Clone(l.values)
}

func (l *timeline) disturb(forgets bool) {
	switch n := l.random.IntN(5); {
	case forgets:
		l.leader.do("forget key:m/stays --yes")
		l.leader.awaitSnapshots(1)
		l.promised = l.revision + 1
	case n == 0:
		l.leader.Kill()
		l.leader.start()
		l.leader.Member = l.cluster.Leader()
	case n < 3:
		l.leader.do("compact --yes", l.revision)
	}
	l.leader.awaitSnapshots(1)
}

// check compares a revision at one source with the record.
func (l *timeline) check(revision int64, flag, source string) {
	got := map[string]string{}
	for _, top := range []string{"/m", "key:m/"} {
		answer := tools.RunOkapi(l.t, "export", "-r", top, "--rev", fmt.Sprint(revision), flag, source)
		if answer.Failed() {
			if revision >= l.promised {
				l.t.Errorf("%s lacks revision %d: %v", source, revision, answer)
			}
			return
		}
		for line := range strings.Lines(answer.Out) {
			var it struct{ Name, Value string }
			if must(l.t, json.Unmarshal([]byte(line), &it)); it.Value != "" && it.Value != "x" {
				got[it.Name] = it.Value
			}
		}
	}
	if want := l.states[revision]; !maps.Equal(got, want) {
		l.t.Errorf("%s has %v at revision %d, want %v", source, got, revision, want)
	}
}
