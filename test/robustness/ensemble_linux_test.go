package robustness

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// ensemble is an operator with the habits of ZooKeeper: to change the members, it edits the list of servers in the file
// of each member, and restarts them one by one.
type ensemble struct {
	*hour
	files   map[*harness.Member]string
	servers map[int]*harness.Member // as the files list them
	highest int
}

// newEnsembleHour returns an hour with such an operator.
func newEnsembleHour(t *testing.T, seed uint64) *hour {
	t.Helper()
	t.Logf("seed %d: an ensemble", seed)
	cluster := harness.NewCluster(t, tools, 3)
	e := &ensemble{hour: newHour(t, cluster, seed), files: map[*harness.Member]string{}, servers: map[int]*harness.Member{}}
	e.begin = e.beginDrawn
	for _, m := range cluster.Members {
		e.enlist(m)
	}
	for _, m := range cluster.Members {
		e.write(m)
	}
	sized := func(least, most int) func() bool {
		return func() bool { return len(e.serving) >= least && len(e.serving) <= most }
	}
	always := func() bool { return true }
	e.acts = []act{
		{3, sized(3, 4), e.growList}, {3, sized(4, 5), e.shrinkList}, {3, always, e.moveInList}, {1, sized(3, 4), e.swapInList},
		{2, always, e.restartAsItWas}, {1, always, e.kill}, {1, always, e.backup}, {1, always, e.changeByHand},
	}
	return e.hour
}

// enlist gives a member the next number.
func (e *ensemble) enlist(m *harness.Member) {
	e.highest++
	e.servers[e.highest] = m
	e.files[m] = harness.UseZooKeeperFile(m)
}

// write writes the configuration file of a member with the current list, and its myid.
func (e *ensemble) write(m *harness.Member) {
	e.t.Helper()
	var list []string
	for _, number := range slices.Sorted(maps.Keys(e.servers)) {
		list = append(list, fmt.Sprintf("server.%d=%s:3888", number, e.servers[number].Peer))
		if e.servers[number] == m {
			e.must(os.MkdirAll(m.DataDir, 0o700))
			e.must(os.WriteFile(filepath.Join(m.DataDir, "myid"), fmt.Appendln(nil, number), 0o600))
		}
	}
	e.configure(m, list)
}

// configure writes the configuration file of a member with a list of servers, which may be empty.
func (e *ensemble) configure(m *harness.Member, list []string) {
	e.t.Helper()
	_, port, err := net.SplitHostPort(m.ZooKeeper)
	e.must(err)
	lines := []string{"tickTime=2000", "initLimit=10", "syncLimit=5", "dataDir=" + m.DataDir, "clientPort=" + port, "clientPortAddress=127.0.0.1", "4lw.commands.whitelist=*", "admin.enableServer=false"}
	lines = append(lines, list...)
	e.must(os.WriteFile(e.files[m], []byte(strings.Join(lines, "\n")+"\n"), 0o600))
}

// roll restarts all listed members that serve, one after the other, with the current list.
func (e *ensemble) roll(why string) {
	e.t.Helper()
	members := slices.Collect(maps.Values(e.servers))
	slices.SortFunc(members, func(a, b *harness.Member) int { return strings.Compare(a.Name, b.Name) })
	e.random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	for _, m := range members {
		if slices.Contains(e.serving, m) {
			e.restart(m, why, func() { e.write(m) })
		}
	}
}

// arrive waits until the cluster has the listed servers as voters.
func (e *ensemble) arrive() {
	e.t.Helper()
	waittest.Eventually(e.t, "the servers of the list", func() string {
		all := e.list()
		for number, m := range e.servers {
			if !slices.ContainsFunc(all, func(one listed) bool {
				return one.Role == "voter" && slices.Equal(one.PeerURLs, []string{"http://" + m.Peer})
			}) {
				return fmt.Sprintf("server.%d at %s is missing: %+v", number, m.Peer, all)
			}
		}
		if len(all) != len(e.servers) {
			return fmt.Sprintf("there are %d members, and %d in the list: %+v", len(all), len(e.servers), all)
		}
		return ""
	})
}

func (e *ensemble) growList() {
	m := e.cluster.Add()
	e.enlist(m)
	e.write(m)
	m.Start() // it waits until the others know of it
	e.roll(fmt.Sprintf(" with server.%d in the list", e.highest))
	e.step("have "+m.Name+" join", func() {
		e.arrive()
		m.WaitReady()
		e.welcome(m)
	})
}

func (e *ensemble) shrinkList() {
	number, m := e.anyServer()
	delete(e.servers, number)
	e.farewell(m)
	e.roll(fmt.Sprintf(" without server.%d in the list", number))
	e.step("have "+m.Name+" go", func() {
		e.arrive()
		m.WaitRefused("this server was removed from the ensemble")
	})
}

func (e *ensemble) anyServer() (int, *harness.Member) {
	numbers := slices.Sorted(maps.Keys(e.servers))
	number := numbers[e.random.IntN(len(numbers))]
	return number, e.servers[number]
}

func (e *ensemble) moveInList() {
	number, m := e.anyServer()
	m.Peer = harness.FreeAddress(e.t)
	e.roll(fmt.Sprintf(" with another address of server.%d in the list", number))
	e.step("have "+m.Name+" found there", e.arrive)
}

// swapInList replaces an old server by a new one, with one edit.
func (e *ensemble) swapInList() {
	number, old := e.anyServer()
	delete(e.servers, number)
	m := e.cluster.Add()
	e.enlist(m)
	e.write(m)
	m.Start()
	e.farewell(old)
	e.roll(fmt.Sprintf(" with server.%d in the place of server.%d", e.highest, number))
	e.step("have "+m.Name+" in the place of "+old.Name, func() {
		e.arrive()
		old.WaitRefused("this server was removed from the ensemble")
		m.WaitReady()
		e.welcome(m)
	})
}

func (e *ensemble) restartAsItWas() {
	e.restart(e.any(), " as it was", func() {})
}

// changeByHand adds an observer with a command, and removes it again. In between it restarts all members with their old
// lists, which must not undo the change.
func (e *ensemble) changeByHand() {
	var added listed
	url := "http://" + harness.FreeAddress(e.t)
	e.step("add an observer by hand", func() {
		e.run("add", "by-hand", "--observer", "--peer-urls", url)
		added = e.at(url)
	})
	e.roll(" as it was")
	e.step("remove the observer", func() {
		if again := e.at(url); again.ID != added.ID {
			e.t.Errorf("lists that have not changed took the observer away: %+v", e.list())
			return
		}
		e.insistOn("remove", added.ID)
	})
}

// at returns the member that has a peer URL, or nothing.
func (e *ensemble) at(url string) (found listed) {
	for _, one := range e.list() {
		if slices.Contains(one.PeerURLs, url) {
			found = one
		}
	}
	return found
}
