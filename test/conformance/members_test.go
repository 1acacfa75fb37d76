package conformance

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestEtcdctlMembers grows a cluster from one member to five and shrinks it again, only with etcdctl, at etcd and at
// okapi, and compares the output. Each member is started with the output of "member add".
//
// CI skips it: on a busy machine the real etcd sometimes does not remove its leader within a minute.
func TestEtcdctlMembers(t *testing.T) {
	if os.Getenv("CI") != "" {
		t.Skip("skipped in CI, where etcd itself may fail it: dev/show etcd-clients runs it")
	}
	harness.RequireEtcd(t, tools)
	if tools.Etcdctl == "" {
		harness.RequireClients(t, tools)
	}
	var etcd, okapi growth
	t.Run("etcd", func(t *testing.T) {
		number := 0
		etcd = growth{T: t, another: func() *harness.Member {
			number++
			name := fmt.Sprintf("n%d", number)
			m := harness.NewEtcd(t, tools, "--name", name)
			m.Name = name
			m.Join("--initial-cluster", name+"=http://"+m.Peer)
			return m
		}, misses: func(*harness.Member) {}}
		etcd.play()
	})
	t.Run("okapi", func(t *testing.T) {
		cluster := harness.NewCluster(t, tools, 1)
		okapi = growth{T: t, another: cluster.Add, misses: func(m *harness.Member) {
			waittest.Eventually(t, "the leader misses "+m.Name, func() string {
				answer := tools.RunOkapi(t, "member", "list", "--endpoints", "http://"+okapi.members[0].Client)
				if !regexp.MustCompile(`(?m) ` + m.Name + ` .* not heard of$`).MatchString(answer.Out) {
					return answer.String()
				}
				return ""
			})
		}}
		okapi.members = cluster.Members[:1]
		okapi.play()
	})
	if diff := cmp.Diff(etcd.said, okapi.said); diff != "" {
		t.Errorf("-etcd +okapi:\n%s", diff)
	}
	t.Logf("%d command lines", len(okapi.said))
}

// TestEtcdctlAddsSecondVoter checks that a single member answers when another voter is added, although it cannot commit
// more until that one runs.
func TestEtcdctlAddsSecondVoter(t *testing.T) {
	harness.RequireClients(t, tools)
	cluster := harness.NewCluster(t, tools, 1)
	cluster.Start()
	first, second := cluster.Members[0], cluster.Add()
	added := tools.RunEtcdctl(t, first, "", "member", "add", second.Name, "--peer-urls=http://"+second.Peer)
	if added.Failed() {
		t.Fatal(added)
	}
	joinAs(second, added)
	second.Start()
	second.WaitReady()
	if put := tools.RunEtcdctl(t, first, "", "put", "a", "1"); put.Failed() {
		t.Error(put)
	}
}

// growth is a cluster that etcdctl changes.
type growth struct {
	*testing.T
	another func() *harness.Member  // makes a member that is not started
	misses  func(m *harness.Member) // waits until a killed member counts as missing
	members []*harness.Member
	ids     []string // of members, in their order
	said    []string // the commands, and etcdctl's output
}

// play runs the same commands at every server. They go to the first member, until it is removed.
func (g *growth) play() {
	if len(g.members) == 0 {
		g.members = append(g.members, g.another())
	}
	n1 := g.members[0]
	n1.Start()
	n1.WaitReady()
	id, _, _ := strings.Cut(g.ask("member", "list").Out, ",")
	g.ids = []string{id}
	g.do("member remove n1")
	g.do("member promote n1")
	g.do("member update n1 --peer-urls=peer1 -w json")
	for _, verb := range []string{"remove 1f", "promote 1f", "update 1f --peer-urls=http://127.0.0.1:1"} {
		g.do("member " + verb)
	}
	g.do("member add again --peer-urls=peer1")

	g.start(g.add("")) // from here on, two voters need each other
	n3 := g.add("--learner")
	g.do("member add another --peer-urls=http://127.0.0.1:1 --learner")
	g.do("member promote n3")
	g.start(n3)
	g.list()
	g.soon("member promote n3")
	g.do("member promote n3")

	g.add("")
	n5 := g.add("") // its list has a member without a name
	g.do("member add one-too-many --peer-urls=http://127.0.0.1:1")
	g.start(n5)
	g.do("member update n4 --peer-urls=http://127.0.0.1:1")
	g.list()
	g.do("member remove n4")
	g.do("member remove n4")
	n5.Kill()
	g.do("member remove n5")
	g.list()

	n3.Kill()
	g.misses(n3)
	g.do("member remove n2")
	g.do("member add another --peer-urls=http://127.0.0.1:1")
	n3.Start()
	g.soon("member remove n1") // it receives the command, and may lead
	g.members, g.ids = g.members[1:], g.ids[1:]
	g.list()
}

// ask runs etcdctl at the first member.
func (g *growth) ask(args ...string) harness.Answer {
	g.Helper()
	return tools.RunEtcdctl(g.T, g.members[0], "", args...)
}

// add adds a member, and gives it the flags that etcdctl prints. flag decides its role.
func (g *growth) add(flag string) *harness.Member {
	g.Helper()
	m := g.another()
	g.members = append(g.members[:len(g.ids):len(g.ids)], m)
	line := strings.TrimSpace(fmt.Sprintf("member add %s --peer-urls=http://%s %s", m.Name, m.Peer, flag))
	answer := g.repeat(line)
	id := regexp.MustCompile(`Member\s+([0-9a-f]+) added`).FindStringSubmatch(answer.Out)
	if id == nil {
		g.Fatalf("etcdctl %s: %v", line, answer)
	}
	g.ids = append(g.ids, id[1])
	g.note(line, answer)
	joinAs(m, answer)
	return m
}

// joinAs gives a member the flags that "etcdctl member add" has printed.
func joinAs(m *harness.Member, printed harness.Answer) {
	var flags []string
	for _, variable := range regexp.MustCompile(`(?m)^ETCD_(\w+)="(.*)"$`).FindAllStringSubmatch(printed.Out, -1) {
		flags = append(flags, "--"+strings.ToLower(strings.ReplaceAll(variable[1], "_", "-")), variable[2])
	}
	m.Join(flags...)
}

// start starts a member and waits until the others know its name.
func (g *growth) start(m *harness.Member) {
	g.Helper()
	m.Start()
	waittest.Eventually(g.T, m.Name+" joins", func() string {
		if answer := g.ask("member", "list"); !strings.Contains(answer.Out, "started, "+m.Name) {
			return answer.String()
		}
		return ""
	})
}

// do runs a command once. Members have their names in it.
func (g *growth) do(line string) {
	g.Helper()
	g.note(line, g.ask(strings.Fields(g.unmask(line))...))
}

// soon repeats a command until it succeeds: etcd accepts some changes only after a while, and learners must catch up.
func (g *growth) soon(line string) {
	g.Helper()
	g.note(line, g.repeat(g.unmask(line)))
}

func (g *growth) repeat(line string) (answer harness.Answer) {
	g.Helper()
	waittest.Eventually(g.T, line, func() string {
		if answer = g.ask(strings.Fields(line)...); answer.Failed() {
			return answer.String()
		}
		return ""
	})
	return answer
}

// list records the members of the cluster.
func (g *growth) list() { g.soon("member list") }

// note records a command and its output, without ids and addresses. Lists lose their order, which depends on the ids.
func (g *growth) note(line string, answer harness.Answer) {
	text := g.mask(answer.Out + "\n" + answer.Messages + "\n")
	text = regexp.MustCompile(`Member\s+`).ReplaceAllString(text, "Member ") // an id may have 15 digits
	if found := regexp.MustCompile(`ETCD_INITIAL_CLUSTER="(.*)"`).FindStringSubmatch(text); found != nil {
		text = strings.Replace(text, found[1], strings.Join(slices.Sorted(strings.SplitSeq(found[1], ",")), ","), 1)
	}
	lines := slices.DeleteFunc(strings.Split(text, "\n"), func(l string) bool { return l == "" })
	if line == "member list" {
		slices.Sort(lines)
	}
	g.said = append(g.said, fmt.Sprintf("%s\n%s\nstatus %d", g.mask(line), strings.Join(lines, "\n"), answer.Status))
}

func (g *growth) names() (pairs [][2]string) {
	for i, id := range g.ids {
		m := g.members[i]
		pairs = append(pairs, [2]string{m.Name, id}, [2]string{"peer" + m.Name[1:], "http://" + m.Peer}, [2]string{"client" + m.Name[1:], "http://" + m.Client})
	}
	return pairs
}

func (g *growth) unmask(line string) string {
	words := strings.Fields(line)
	for i, word := range words {
		for _, p := range g.names() {
			if before, found := strings.CutSuffix(word, p[0]); found && (before == "" || strings.HasSuffix(before, "=")) {
				words[i] = before + p[1]
			}
		}
	}
	return strings.Join(words, " ")
}

func (g *growth) mask(text string) string {
	for _, p := range g.names() {
		text = strings.ReplaceAll(text, p[1], p[0])
	}
	for _, m := range masks {
		text = m.pattern.ReplaceAllString(text, m.name)
	}
	return text
}
