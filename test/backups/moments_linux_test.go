package backups

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var momentsSeed = harness.SeedFlag("moments.seed", "the seed of TestEveryMoment")

// timeline is a cluster with a record of what it has been.
type timeline struct {
	t       *testing.T
	random  *rand.Rand
	cluster *harness.Cluster
	disks   map[*harness.Member]*harness.Volume
	leader  single
	backups string
	offset  time.Duration // of all clocks

	values  map[string]string
	moments []recorded
	// promised is the first moment that all must offer, and promisedBy that for single members.
	promised   int
	promisedBy map[*harness.Member]int
	// repeated is the span of time that has occurred twice.
	repeated [2]time.Time
}

// recorded is the state after a write of one name.
type recorded struct {
	name     string
	revision int64
	time     time.Time
	values   map[string]string
}

// TestEveryMoment makes random writes, and between them each event in a random order. Backups are frequent and are
// pruned, and the history has little space. Each moment that a member or the backups offer must be what the cluster was.
func TestEveryMoment(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	l := startTimeline(t)
	series, err := filepath.Glob(l.backups + "/*")
	must(t, err)
	events := []func(){l.compact, l.compact, l.compact, l.crash, l.setClockBack, l.fillDisk, l.drill}
	l.random.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
	for _, event := range slices.Insert(events, l.random.IntN(3), l.forget) {
		for range 4 {
			l.write()
		}
		event()
		l.leader.awaitSnapshots(1)
	}
	l.leader.put("/end", "reached")
	awaitText(t, "reached", "get /end --from", series[0])
	for i, at := range l.moments {
		l.check(at, "--from="+series[0], i >= l.promised)
		for _, m := range l.cluster.Members {
			l.check(at, "--endpoints="+m.Client, i >= max(l.promised, l.promisedBy[m]))
		}
	}
}

func startTimeline(t *testing.T) *timeline {
	seed := momentsSeed()
	t.Logf("the same choices again: go test ./backups -run TestEveryMoment -moments.seed=%d", seed)
	l := &timeline{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), backups: t.TempDir(), offset: -2 * day,
		values: map[string]string{}, disks: map[*harness.Member]*harness.Volume{}, promisedBy: map[*harness.Member]int{},
	}
	l.cluster = harness.NewCluster(t, tools, 3, "--backup-to", l.backups, "--backup-every", "2s", "--history-bytes", "1MiB", "--tree-history", "1s")
	for _, m := range l.cluster.Members {
		l.disks[m] = harness.MountMemory(m, 1024*mib)
	}
	useTestClocks(t, l.cluster.Members...)
	setClock(t, l.offset, l.cluster.Members...)
	l.cluster.Start()
	l.leader = single{l.cluster.Leader(), t}
	ballast, file := make([]byte, 300_000), t.TempDir()+"/ballast" // The history has room for three snapshots.
	_, _ = rand.NewChaCha8([32]byte{}).Read(ballast)
	must(t, os.WriteFile(file, ballast, 0o600))
	l.leader.do("put key:ballast --file", file)
	l.leader.do("put /m/stays x")
	l.leader.awaitSnapshots(1)
	return l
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
	revision := l.leader.put("key:m/stays", "x")
	l.moments = append(l.moments, recorded{name, revision, l.now().Add(5 * time.Minute), maps.Clone(l.values)})
	l.moveClocks(10 * time.Minute)
}

func (l *timeline) now() time.Time { return time.Now().Add(l.offset) }

// moveClocks returns when a write has got the new time.
func (l *timeline) moveClocks(by time.Duration) {
	l.offset += by
	setClock(l.t, l.offset, l.cluster.Members...)
	waittest.Eventually(l.t, "the new time", func() string {
		var tick struct {
			At time.Time `json:"changed_at"`
		}
		l.leader.put("/tick", "x")
		if must(l.t, json.Unmarshal([]byte(l.leader.do("get /tick -o json")), &tick)); tick.At.Sub(l.now()).Abs() > time.Minute {
			return tick.At.String()
		}
		return ""
	})
}

func (l *timeline) follower() single {
	others := slices.DeleteFunc(slices.Clone(l.cluster.Members), func(m *harness.Member) bool { return m == l.leader.Member })
	return single{others[l.random.IntN(len(others))], l.t}
}

func (l *timeline) compact() { l.leader.do("compact --yes", l.moments[len(l.moments)-1].revision) }

func (l *timeline) crash() {
	l.leader.Kill()
	l.leader.start()
	l.leader.Member = l.cluster.Leader()
}

func (l *timeline) setClockBack() {
	const by = 22 * time.Minute
	l.repeated = [2]time.Time{l.now().Add(-by), l.now()}
	l.moveClocks(-by)
	l.crash() // A test clock also moves the timers of the backups.
}

// forget leaves a gap in the backups, and in the log of a member that is down.
func (l *timeline) forget() {
	down := l.follower()
	down.Kill()
	said(l.t, "forget key:m/stays --yes --timeout 3s --endpoints", l.leader.Client)
	for _, m := range []single{l.leader, down} {
		if !m.Running() {
			m.start()
		}
		awaitLine(m, "files with forgotten values removed")
	}
	l.leader.awaitSnapshots(1)
	l.promised = len(l.moments)
}

// fillDisk takes the history of one member.
func (l *timeline) fillDisk() {
	m := l.follower()
	l.disks[m.Member].Fill(32 * mib)
	awaitLine(m, "the disk of this member is almost full")
	l.write()
	l.disks[m.Member].Empty()
	awaitLine(m, "space again")
	l.promisedBy[m.Member] = len(l.moments)
}

// drill starts a copy of a data directory, which has the same place for its backups.
func (l *timeline) drill() {
	m, other := l.follower(), newSingle(l.t, "--backup-to", l.backups, "--backup-every", "2s", "--force-new-cluster")
	for _, each := range l.cluster.Members { // The copy would not start if it could reach them.
		each.Kill()
	}
	must(l.t, harness.CopyData(other.DataDir, m.DataDir))
	other.start().put("/m/0", "drill")
	other.awaitSnapshots(1)
	other.Kill()
	l.cluster.Start()
	l.leader.Member = l.cluster.Leader()
}

// check compares a moment at one source with the record: all names by revision, and one by time.
func (l *timeline) check(at recorded, source string, isPromised bool) {
	got, isOffered := map[string]string{}, true
	for _, top := range []string{"/m", "key:m/"} {
		answer := tools.RunOkapi(l.t, "export", "-r", top, "--rev", fmt.Sprint(at.revision), source)
		if isOffered = isOffered && !answer.Failed(); answer.Failed() && isPromised {
			l.t.Errorf("%s lacks revision %d: %v", source, at.revision, answer)
		}
		for line := range strings.Lines(answer.Out) {
			var it struct{ Name, Value string }
			if must(l.t, json.Unmarshal([]byte(line), &it)); it.Value != "" && it.Value != "x" {
				got[it.Name] = it.Value
			}
		}
	}
	if isOffered && !maps.Equal(got, at.values) {
		l.t.Errorf("%s has %v at revision %d, want %v", source, got, at.revision, at.values)
	}
	answer := tools.RunOkapi(l.t, "get", at.name, timeFlag(at.time), source)
	isRepeated := at.time.After(l.repeated[0]) && at.time.Before(l.repeated[1])
	switch {
	case !answer.Failed() || strings.Contains(answer.Messages, "not exist"):
		if strings.TrimSpace(answer.Out) != at.values[at.name] {
			l.t.Errorf("%s has %v for %s at %v, want %q", source, answer, at.name, at.time, at.values[at.name])
		}
	case isPromised && (!isRepeated || !strings.Contains(answer.Messages, "ambiguous")):
		l.t.Errorf("%s lacks %s at %v: %v", source, at.name, at.time, answer)
	}
}
