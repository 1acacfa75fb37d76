package model

import (
	"cmp"
	"encoding/gob"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/testcache"
)

var (
	releasedCommands = flag.Int("released.commands", 0, "how many commands of each mix TestReleased gives each release; 0 leaves it out")
	releasedSeed     = flag.Uint64("released.seed", 0, "the first seed of TestReleased (default 1, or by OKAPI_DRAW)")
)

// releasedSeedsPerDraw is more than the number of mixes, which have one seed each. So two draws share no seed.
const releasedSeedsPerDraw = 1000

// releases has the newest released commit of each feature level, as in test/harness, and the first release.
var releases = []release{
	{1, "e773dee5be2ba4a6e8b6519bec8c69917279b4b4"},
	{2, "4061f9778ab28a0daaeb85998466dc38954358f7"},
	{4, "b7a9a5e63a9e6131c11afa2541d88f9c6553bbd6"},
	{5, "9b64e63ee95a7540bb29e1f8c0530cdc60157e2b"},
	{6, "f7c5af47e7895ec4fbef4c71586f68601575910f"},
	{7, "791f11702b5c0d4eebcc6b490668818f9d1fb589"},
	{8, "c3ce8ab7a073d355082fed8d1e1d0bd87061cc6c"},
	{9, "f9c60a249dd12a8a63e9fe7efb3c22e769b541d2"},
	{10, "6d4477438fee2ccd91c17b66761385d558e42746"},
	{11, "ef1d5a5107ebb09020b1c56fbdcb2632608b2385"},
	{12, "4af811961d88191399b2061fd5933a1741c725a3"},
	{13, "5988bd6f07f203767f865ecf348e3a70380a64d3"},
	{14, "24ddef2d0bf0325dba9e760198081719749ae0fb"},
	{15, "ff1c3a879a246c26d14f348abc0af77e43e6895d"},
	{16, "d43fb87b43b1c53c45f79d1dadc730ac7e157730"},
}

// release is a released commit, with the highest feature level that it supports.
type release struct {
	level  uint64
	commit string
}

// renamed has the texts of result codes that were different in a release.
var renamed = map[string]string{
	"the compares and ranges of the txn go through more than 2 GiB or 22 million keys": state.TooMuchRead.String(),
	"a defect of the server, which has undone the command":                             state.Defective.String(),
}

// TestReleased applies the same entries to the state machine of the working tree and to those of released commits, as
// in a cluster during an upgrade. Each command must have the same result, and each entry the same digest. Sometimes one
// machine continues from a snapshot of the other. The old machines are built once from the history of the clone,
// and kept in the user's cache.
func TestReleased(t *testing.T) {
	if *releasedCommands == 0 {
		t.Skip("dev/show released-states")
	}
	first := cmp.Or(*releasedSeed, effort.Draw()*releasedSeedsPerDraw+1)
	for _, r := range releases {
		t.Run(fmt.Sprintf("level %d", r.level), func(t *testing.T) {
			t.Parallel() // One build does not keep two CPUs busy.
			old := r.start(t)
			for i, mix := range r.mixes() {
				t.Run(mix.name, func(t *testing.T) {
					seed := first + uint64(i)
					u := newUpgrade(r, old, mix, seed)
					if diff := u.compare(); diff != "" {
						t.Errorf("seed %d, entry %d: %s\nTo run it again: dev/show released-states SEED=%d", seed, u.index, diff, first)
					}
				})
			}
		})
	}
	t.Logf("%d releases, %d commands of each mix from seed %d on", len(releases), *releasedCommands, first)
}

// mixes returns mixes with only those commands that the release knows, with large and with small quotas.
func (r release) mixes() (all []mix) {
	for _, quota := range []string{"", ", small quotas"} {
		for _, mix := range mixes() {
			mix.name += quota
			if quota != "" {
				s := &mix.settings
				s.QuotaBytes, s.TreeQuotaBytes, s.TreeHistory, s.EnforceQuota = 9000, 40_000, 3000, true
			}
			if r.level < command.LevelEdits {
				mix.edit = 0
			}
			if mix.follow > 0 && r.level < command.LevelFollowing {
				continue
			}
			if r.level == command.LevelFirst {
				mix.auth = 0
			}
			all = append(all, mix)
		}
	}
	return all
}

// sendable returns a command as members send it at the feature level of the release. It returns nil if they do not send
// it.
func (r release) sendable(c command.Command) command.Command {
	if c.Kind() == command.KindNoteSource {
		return onlyIf(r.level >= command.LevelSourceNotes, c)
	}
	if c.Kind() == command.KindRenumber {
		return onlyIf(r.level >= command.LevelClusterID, c)
	}
	if _, setsLevel := c.(*command.SetLevel); !setsLevel && r.level >= command.LevelFollowing {
		return c
	}
	first := r.level == command.LevelFirst
	switch c := c.(type) {
	case *command.Create:
		n := *c
		n.IfMissing = false
		return &n
	case *command.Delete:
		n := *c
		n.IfPossible = false
		return &n
	case *command.Check:
		n := *c
		n.Absent, n.Stat = false, nil
		return &n
	case *command.Multi:
		n := &command.Multi{}
		for _, op := range c.Ops {
			if op = r.sendable(op); op != nil {
				n.Ops = append(n.Ops, op)
			}
		}
		return n
	case *command.SetLevel:
		return &command.SetLevel{Level: min(c.Level, r.level)}
	case *command.DeleteTree, *command.Forget:
		return nil
	case *command.Edit:
		return onlyIf(r.level >= command.LevelEdits, c)
	case *command.Declare:
		return onlyIf(r.level >= command.LevelDeclarations, c)
	case *command.SetAuth, *command.ChangeUser, *command.ChangeRole:
		return onlyIf(!first, c)
	case *command.Bootstrap:
		return onlyIf(!first, c, &command.Bootstrap{Settings: c.Settings})
	case *command.PublishMember:
		n := *c
		n.Elections = 0
		if first {
			n.ZooKeeper = ""
		}
		return &n
	case *command.ChangeMembers:
		n := &command.ChangeMembers{Changes: append([]command.MemberChange(nil), c.Changes...), Verdict: c.Verdict, Behind: c.Behind}
		for i := range n.Changes {
			n.Changes[i].Number = 0
		}
		return onlyIf(!first, c, n)
	}
	return c
}

// onlyIf returns c if known is true. If not, it returns the first of the others, or nil.
func onlyIf(known bool, c command.Command, others ...command.Command) command.Command {
	switch {
	case known:
		return c
	case len(others) > 0:
		return others[0]
	}
	return nil
}

// upgrade is a cluster of two members. One runs the program of the working tree, the other one that of a release.
type upgrade struct {
	*player
	release
	old       *releasedMachine
	generator *generator
}

func newUpgrade(r release, old *releasedMachine, mix mix, seed uint64) *upgrade {
	f := []state.Member{{ID: 1, PeerURLs: []string{"http://p:1"}}, {ID: 2, PeerURLs: []string{"http://p:2"}}}
	p := &player{model: New(f...), machine: state.NewCluster(1, f)}
	return &upgrade{p, r, old, &generator{r: rand.New(rand.NewPCG(seed, 77)), model: p.model, mix: mix}}
}

// compare applies entries to both until they differ. It returns the difference.
func (u *upgrade) compare() (diff string) {
	g := u.generator
	if _, err := u.old.do(&releasedStep{Found: true}); err != nil {
		return err.Error()
	}
	e := firstEntry(g.mix)
	e.commands = append(e.commands, scripted{proposal: command.Proposal{Command: &command.SetLevel{Level: u.level}}})
	for done := 0; done < *releasedCommands; done += len(e.commands) + 1 {
		if diff := u.apply(&e); diff != "" {
			return diff
		}
		if g.oneIn(30) {
			if err := u.swap(); err != nil {
				return err.Error()
			}
		}
		e = g.entry(&e, 8)
		for g.oneIn(4) {
			e.commands = append(e.commands, g.fromSession(g.quota()))
		}
	}
	return ""
}

// apply applies one entry to both.
func (u *upgrade) apply(e *entry) string {
	var sent []scripted
	for _, s := range e.commands {
		if s.proposal.Command = u.sendable(s.proposal.Command); s.proposal.Command != nil {
			s.proposal.Caller = u.caller(&s.proposal)
			sent = append(sent, s)
		}
	}
	e.commands = sent
	ps := u.fill(e)
	u.index++
	u.term = max(u.term, e.term)
	batch := command.Batch{Time: e.timeMS, Proposals: ps}
	u.model.Apply(u.index, u.term, e.timeMS, ps) // the generator needs the model
	u.machine.Apply(&state.Entry{Index: u.index, Term: u.term, Batch: batch}, &u.out, nil)
	r := u.generator.r
	a, err := u.old.do(&releasedStep{Index: u.index, Term: u.term, Batch: command.AppendBatch(nil, &batch), Reclaim: r.IntN(100)})
	if err != nil {
		return err.Error()
	}
	got := releasedAnswer{Digest: u.machine.Digest()}
	for i := range u.out.Results {
		one := &u.out.Results[i]
		got.Results = append(got.Results, releasedResult{one.Code.String(), one.Revision, one.Zxid, one.Seq})
	}
	u.machine.Reclaim(r.IntN(100), u.machine.View().Seq())
	diff := differ(*a, got)
	if diff == "" {
		return ""
	}
	diff = fmt.Sprintf("-%.8s +working tree\n%s", u.commit, diff)
	for i := range ps {
		diff += describe(&ps[i]) + "\n"
	}
	return diff
}

// caller returns the caller of a command as members send it at the feature level of the release.
func (u *upgrade) caller(p *command.Proposal) command.Caller {
	c := p.Caller
	if u.level < command.LevelFollowing {
		c.Opening = nil
	}
	if u.level > command.LevelFirst {
		return c
	}
	if _, is := p.Command.(*command.ChangeMembers); is {
		c = command.Caller{Protocol: command.Etcd}
	}
	if c.Protocol == command.Etcd {
		c.User = ""
	}
	return c
}

// swap replaces one of the machines by one that continues from a snapshot of the other.
func (u *upgrade) swap() (err error) {
	if u.generator.oneIn(2) {
		var r records
		if err := u.machine.Export(u.machine.View(), &r); err != nil {
			return err
		}
		_, err = u.old.do(&releasedStep{Kinds: r.kinds, Data: r.data})
		return err
	}
	a, err := u.old.do(&releasedStep{Export: true})
	if err != nil {
		return err
	}
	u.machine, err = state.Load(&records{a.Kinds, a.Data}, 3)
	return err
}

// quota draws a request for one of the znodes in which ZooKeeper stores quotas.
func (g *generator) quota() command.Command {
	path := "/zookeeper/quota" + pick(g, []string{"", "/a", "/b", "/a/b"}) + pick(g, []string{"", "/zookeeper_limits", "/zookeeper_stats"})
	data := []byte(pick(g, []string{
		"", "count=3,bytes=10", "count=-1,bytes=-1=;byteHardLimit=9;countHardLimit=4", "count=1,bytes=2=;byteHardLimit=-1;countHardLimit=2",
		"count=x;bytes=5=", "countHardLimit=3,countHardLimit=9",
	}))
	switch g.r.IntN(4) {
	case 0:
		return &command.SetData{Path: path, Data: data, Version: -1}
	case 1:
		return &command.Delete{Path: path, Version: -1}
	}
	return &command.Create{Path: path, Data: data, ACL: openACL, TTL: command.NoTTL}
}

// releasedMachine is a process with the state machine of a release: testdata/released.
type releasedMachine struct {
	to   *gob.Encoder
	from *gob.Decoder
}

// The messages of testdata/released, where they are described.
type (
	releasedStep struct {
		Found       bool
		Kinds       []uint8
		Data        [][]byte
		Index, Term uint64
		Batch       []byte
		Reclaim     int
		Export      bool
	}
	releasedAnswer struct {
		Results []releasedResult
		Digest  uint64
		Kinds   []uint8
		Data    [][]byte
	}
	releasedResult struct {
		Code           string
		Revision, Zxid int64
		Seq            uint64
	}
)

// do sends a step to the process and returns the answer.
func (m *releasedMachine) do(s *releasedStep) (*releasedAnswer, error) {
	if err := m.to.Encode(s); err != nil {
		return nil, fmt.Errorf("the released state machine takes no step: %w", err)
	}
	a := new(releasedAnswer)
	if err := m.from.Decode(a); err != nil {
		return nil, fmt.Errorf("the released state machine does not answer: %w", err)
	}
	for i := range a.Results {
		if now, is := renamed[a.Results[i].Code]; is {
			a.Results[i].Code = now
		}
	}
	return a, nil
}

// start runs the state machine of the release until the test ends.
func (r release) start(t *testing.T) *releasedMachine {
	t.Helper()
	driver := testcache.Release{
		Clone: "../../..", Commit: r.commit, Package: "internal/released", Driver: os.DirFS("testdata/released"),
	}
	if r.level < command.LevelFollowing {
		driver.Tags = "okapi_found"
	}
	program, err := driver.Program()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program)
	cmd.Stderr = os.Stderr
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if errIn != nil || errOut != nil {
		t.Fatal(errIn, errOut)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the released state machine ended with %v", err)
		}
	})
	return &releasedMachine{gob.NewEncoder(in), gob.NewDecoder(out)}
}
