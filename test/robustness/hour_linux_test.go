package robustness

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var (
	hourMinutes = flag.Float64("hour.minutes", 0, "how long TestOperatorsHour goes on, in minutes; 0 leaves it out")
	hourSeed    = harness.SeedFlag("hour.seed", "the seed of the first cluster of TestOperatorsHour")
)

const (
	// hourWaitMax is the longest that a write may wait while a majority is up, on an idle machine.
	hourWaitMax = 3 * time.Second
	// hourActs are done to each cluster: few enough for a history that can be checked.
	hourActs = 40
	// hourClusterMax is how long each cluster is changed. Three minutes are enough for a cluster of each kind.
	hourClusterMax = 40 * time.Second
	// hourActSlow is the length of an act from which on the test keeps the logs of the members. They say what it has
	// waited for. Changes of members by etcd's API take some seconds, as in etcd.
	hourActSlow = 10 * time.Second
)

// TestOperatorsHour does what operators do to clusters, under load from clients of both protocols, until its time is
// over. It restarts members with other flags, names and addresses, changes settings, adds, removes, moves and replaces
// members, kills some meanwhile, and restores backups elsewhere. There are three kinds of clusters, in turn:
//   - the first begins with a released program and is upgraded,
//   - the second starts with the configuration files of a ZooKeeper, and its list of servers changes,
//   - the third is started by "okapi etcd" and operated by etcd's runbooks.
//
// No member may refuse to start, and operators must be able to read the log. If real time counts, no write may wait
// longer than hourWaitMax. All answers to clients are checked as in TestFaults.
func TestOperatorsHour(t *testing.T) {
	if *hourMinutes <= 0 {
		t.Skip("no -hour.minutes")
	}
	released := harness.ReleasedProgram(t, harness.SecondLevel)
	etcdutl, err := harness.Etcdutl(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	kinds := []func(t *testing.T, seed uint64) *hour{
		func(t *testing.T, seed uint64) *hour { return newFlagsHour(t, released, seed) }, newEnsembleHour,
		func(t *testing.T, seed uint64) *hour { return newEtcdHour(t, etcdutl, seed) },
	}
	length, acts, clusters, longest := time.Duration(*hourMinutes*float64(time.Minute)), 0, 0, time.Duration(0)
	for start, seed := time.Now(), hourSeed(); time.Since(start) < length; seed++ {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			h := kinds[seed%uint64(len(kinds))](t, seed)
			defer func() { acts, clusters, longest = acts+len(h.steps), clusters+1, max(longest, h.longest(0, h.now())) }()
			h.live(time.Now().Add(min(hourClusterMax, length-time.Since(start))))
		})
		t.Logf("operators-hour: %v of %v: %d clusters, %d acts, the longest wait of a write was %v", time.Since(start).Round(time.Second), length, clusters, acts, ms(longest))
		if t.Failed() {
			t.Fatalf("operators-hour: again with -hour.seed %d", seed)
		}
	}
}

// hour is an operator that makes one change after the other.
type hour struct {
	*operator
	random   *rand.Rand
	released string
	quota    int64  // in bytes, the same for all voters
	begin    func() // starts the members
	acts     []act
	upgraded map[*harness.Member]int // length of each member's log before it ran the new program
	together map[*harness.Member]int // length of each member's log when all were in one cluster
}

// act is one change that operators make. may returns whether it is possible now.
type act struct {
	weight int
	may    func() bool
	do     func()
}

// newHour returns an hour without acts. It begins with the start of all members.
func newHour(t *testing.T, cluster *harness.Cluster, seed uint64) *hour {
	t.Helper()
	o := &operator{t: t, title: "operators-hour", cluster: cluster, watcher: dialFrom(t, cluster.Members[0]), fleet: newFleet(nil, seed, *membersPause)}
	return &hour{
		operator: o, random: rand.New(rand.NewPCG(seed, 0)), begin: cluster.Start,
		upgraded: map[*harness.Member]int{}, together: map[*harness.Member]int{},
	}
}

func (h *hour) live(end time.Time) {
	defer h.keepLogs()
	ctx, stop := context.WithTimeout(context.Background(), time.Hour)
	defer stop()
	loading, endLoad := context.WithCancel(ctx)
	keeping, endKeeping := context.WithCancel(ctx)
	h.begin()
	for _, m := range h.cluster.Members {
		if !slices.Contains(h.serving, m) {
			h.welcome(m)
		}
	}
	h.makeNodes(h.t)
	h.watch(ctx)
	h.load(loading, keeping)

	// There is at least one act, so that each client has made its first calls at the end.
	for going := true; going; going = len(h.steps) < hourActs && time.Now().Before(end) && !h.t.Failed() {
		h.choose().do()
		for _, m := range h.serving {
			m.WaitReady()
		}
		sleep(ctx, time.Duration(h.random.IntN(1000))*time.Millisecond)
	}

	endLoad()
	h.running.Wait()
	history := h.gather(ctx)
	endKeeping()
	h.keeping.Wait()
	effort.AtMost(h.t, "the slowest write", ms(h.longest(0, h.now())), hourWaitMax)
	judge(h.t, history)
	compareMembers(ctx, h.t, "operators-hour", h.living().Members)
	h.living().Terminate()
	h.readStory()
}

// keepLogs copies the logs of the members to a folder that outlives the test, if it has failed or an act was slow.
func (h *hour) keepLogs() {
	h.t.Helper()
	slow := func(s step) bool { return s.to-s.from > hourActSlow }
	if !h.t.Failed() && !slices.ContainsFunc(h.steps, slow) {
		return
	}
	folder, err := harness.MakeLastingFolder("okapi-operators-hour-")
	if err != nil {
		h.t.Error(err)
		return
	}
	if err := h.cluster.CopyLogs(folder); err != nil {
		h.t.Error(err)
	}
	h.t.Logf("operators-hour: the logs of the members are in %s", folder)
	for _, s := range h.steps {
		if slow(s) {
			h.t.Logf("operators-hour: slow from %v to %v: %s", h.start.Add(s.from).UTC().Format(time.TimeOnly), h.start.Add(s.to).UTC().Format(time.TimeOnly), s.what)
		}
	}
}

// choose draws one of the acts that are possible now.
func (h *hour) choose() act {
	total := 0
	var possible []act
	for _, a := range h.acts {
		if a.may() {
			possible = append(possible, a)
			total += a.weight
		}
	}
	at := h.random.IntN(total)
	for _, a := range possible {
		if at -= a.weight; at < 0 {
			return a
		}
	}
	panic("no act was drawn")
}

// any draws a member.
func (h *hour) any() *harness.Member { return h.serving[h.random.IntN(len(h.serving))] }

// restart stops a member, changes its flags or program, and starts it again.
func (h *hour) restart(m *harness.Member, why string, change func()) {
	h.t.Helper()
	h.step("restart "+m.Name+why, func() {
		m.Terminate()
		change()
		m.Start()
		m.WaitReady()
	})
}

func (h *hour) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// eventually waits until the cluster's record of a member is as wanted.
func (h *hour) eventually(m *harness.Member, what string, is func(listed) bool) {
	h.t.Helper()
	what = "the new " + what + " of " + m.Name
	h.step("have the cluster learn "+what, func() {
		waittest.Eventually(h.t, what, func() string {
			all := h.list()
			if !slices.ContainsFunc(all, is) {
				return fmt.Sprintf("the members are %+v", all)
			}
			return ""
		})
	})
}

// move gives a member another address. The other members must find it.
func (h *hour) move() {
	m := h.any()
	h.restart(m, " at another address", func() { harness.Move(m) })
	h.eventually(m, "address", func(one listed) bool { return slices.Contains(one.PeerURLs, "http://"+m.Peer) })
}

func (h *hour) kill() {
	m := h.any()
	h.step("kill "+m.Name+" and start it again", func() {
		m.Kill()
		m.Start()
		m.WaitReady()
	})
}

func (h *hour) moveLeader() {
	m := h.any()
	if h.described(m).Role != "voter" {
		return
	}
	h.step("move the leader to "+m.Name, func() { h.insistOn("move-leader", m.Name) })
}

// insistOn repeats "okapi member" until it succeeds: a member may have been killed while it ran.
func (h *hour) insistOn(args ...string) (out string) {
	h.t.Helper()
	waittest.Eventually(h.t, "okapi member "+strings.Join(args, " "), func() string {
		answer := h.command(args...)
		if answer.Failed() {
			return answer.Messages
		}
		out = answer.Out
		return ""
	})
	return out
}

// disturb kills a member during the next step, in half of the cases, and returns the function that starts it again.
func (h *hour) disturb(except *harness.Member) (mend func()) {
	m := h.any()
	if m == except || h.random.IntN(2) == 0 {
		return func() {}
	}
	killed := harness.KillIn(m, time.Duration(h.random.IntN(300))*time.Millisecond)
	return func() {
		killed()
		m.Start()
		m.WaitReady()
	}
}

// backup saves a backup, and starts another server with it.
func (h *hour) backup() {
	h.step("save a backup and start a server with it", func() {
		name := filepath.Join(h.t.TempDir(), "backup")
		kept := h.read(h.watcher, 0, prefixes()...)
		if answer := tools.RunOkapi(h.t, "snapshot", "save", name, "--endpoints", strings.Join(h.endpoints(""), ",")); answer.Failed() {
			h.t.Errorf("okapi snapshot save: %v", answer)
			return
		}
		other := harness.NewCluster(h.t, tools, 1)
		if answer := tools.RunOkapi(h.t, append([]string{"snapshot", "restore", name}, other.Members[0].Args()[1:]...)...); answer.Failed() {
			h.t.Errorf("okapi snapshot restore: %v", answer)
			return
		}
		h.wantRestored(other, kept)
	})
}

// content is the data of a cluster at a revision.
type content struct {
	revision int64
	prefixes []string
	keys     string
}

// read returns all keys with these prefixes at a revision; 0 stands for the current one.
func (h *hour) read(from *clientv3.Client, revision int64, prefixes ...string) content {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c := content{revision: revision, prefixes: prefixes}
	for _, p := range prefixes {
		got, err := from.Get(ctx, p, clientv3.WithPrefix(), clientv3.WithRev(c.revision))
		if err != nil {
			h.t.Fatalf("read %s at revision %d: %v", p, c.revision, err)
		}
		if c.revision == 0 {
			c.revision = got.Header.Revision
		}
		got.Header = nil
		c.keys += (*pb.RangeResponse)(got).String() + "\n"
	}
	return c
}

// wantRestored starts a restored cluster, checks that it has the data, and stops it.
func (h *hour) wantRestored(restored *harness.Cluster, want content) {
	h.t.Helper()
	restored.Start()
	defer restored.Terminate()
	client := dialFrom(h.t, restored.Members[0])
	defer client.Close()
	if have := h.read(client, want.revision, want.prefixes...); have.keys != want.keys {
		h.t.Errorf("the restored server has at revision %d\n%s\nwant\n%s", want.revision, have.keys, want.keys)
	}
}
