package job

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// cluster is a machine to which other clients write while jobs run.
type cluster struct {
	t      testing.TB
	m      *state.Machine
	index  uint64
	out    state.Output
	caller command.Caller // of the jobs
}

func newCluster(t testing.TB) *cluster {
	c := &cluster{t: t, m: state.New(1), caller: command.Caller{Protocol: command.Etcd}}
	c.must(&command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk", TreeHistory: 1 << 40, ExtendedTypes: true}})
	c.must(&command.SetLevel{Level: command.LevelCounters})
	c.must(&command.OpenSession{ID: 1, Timeout: 10_000})
	return c
}

func (c *cluster) do(who command.Caller, cmd command.Command) state.Result {
	c.index++
	e := state.Entry{Index: c.index, Term: 1, Batch: command.Batch{Time: 1_700_000_000_000, Proposals: []command.Proposal{{Caller: who, Command: cmd}}}}
	c.m.Apply(&e, &c.out, nil)
	return c.out.Results[0]
}

func (c *cluster) must(cmd command.Command) {
	c.t.Helper()
	if r := c.do(command.Caller{}, cmd); r.Code != state.OK {
		c.t.Fatalf("%+v: %v %s", cmd, r.Code, r.Detail)
	}
}

// put writes items such as /a=1 and foo=1.
func (c *cluster) put(items ...string) {
	c.t.Helper()
	for _, text := range items {
		name, value, _ := strings.Cut(text, "=")
		if name[0] == '/' {
			name = "/zk" + name
		}
		c.must(&command.Put{Key: name, Value: []byte(value)})
	}
}

func (c *cluster) del(names ...string) {
	c.t.Helper()
	for _, name := range names {
		if name[0] == '/' {
			name = "/zk" + name
		}
		c.must(&command.DeleteRange{Key: name})
	}
}

func (c *cluster) seq() uint64 { return c.m.View().Seq() }

// content returns the items at a sequence number, each as a text of everything that matters.
func (c *cluster) content(seq uint64, e state.Subtree) map[string]string {
	c.t.Helper()
	all := map[string]string{}
	code := state.Browse(c.m.View(), &command.Caller{}).At(seq).Differences(e, 0, func(d *state.Difference) bool {
		all[d.Is.Name] = contentOf(d.Is)
		return true
	})
	if code != state.OK {
		c.t.Fatal(code)
	}
	return all
}

func contentOf(it *state.Item) string {
	w := it.EditItem()
	return fmt.Sprintf("%q %v %d %d %x", w.Data, w.ACL, w.Kind, w.TTL, it.Owner)
}

// run runs a job to its end. It calls meanwhile before each Edit.
func (c *cluster) run(j Job, meanwhile func()) (*Plan, []Skipped) {
	c.t.Helper()
	p, left, done := c.steps(j, 100_000, meanwhile)
	if !done {
		c.t.Fatal("the job has no end")
	}
	return p, left
}

// steps runs at most the given number of steps of a job.
func (c *cluster) steps(j Job, most int, meanwhile func()) (p *Plan, left []Skipped, done bool) {
	c.t.Helper()
	j.BeginSeq = c.seq()
	if j.SourceSeq == 0 {
		j.SourceSeq = j.BeginSeq
	}
	j.StepBytes = cmp.Or(j.StepBytes, 1<<20)
	p, who := New(j), c.caller
	for range most {
		step, code := p.Next(state.Browse(c.m.View(), &who))
		if code != state.OK {
			c.t.Fatal(code)
		}
		if left = append(left, step.Skipped...); step.Done {
			return p, left, true
		}
		if step.Edit == nil {
			continue
		}
		if meanwhile != nil {
			meanwhile()
		}
		if r := c.do(who, step.Edit); !p.Finish(r, nil) {
			c.t.Fatalf("%v %s", r.Code, r.Detail)
		}
	}
	return p, left, false
}

var all = state.Subtree{Name: "/", Node: true, Deep: true}

func TestRestore(t *testing.T) {
	c := newCluster(t)
	c.put("/a=1", "/a/b=1", "/a/b/c=1", "/a/b-c=1", "/a/d=1", "/e/f/g=1", "/same=1")
	c.must(&command.Create{Path: "/a/box", Data: nil, ACL: []command.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}, {Perms: 1, Scheme: "digest", ID: "ann:hash"}}, Flags: command.FlagContainer, TTL: command.NoTTL})
	then := c.seq()
	c.put("/a=2", "/a/b/new/deep=1", "/e/f=2")
	c.del("/a/b/c", "/a/d", "/a/b-c", "/e/f/g", "/a/box")
	p, left := c.run(Job{Subtree: all, SourceSeq: then}, nil)
	if diff := gocmp.Diff(c.content(then, all), c.content(c.seq(), all)); diff != "" || len(left) > 0 {
		t.Errorf("left %v\n%s", left, diff)
	}
	if p.Steps != 1 || p.Sums != (Sums{Created: 5, Changed: 2, Removed: 2}) {
		t.Errorf("%d steps, %+v", p.Steps, p.Sums)
	}
}

// TestUnknownOutcome: a step with an unknown outcome counts as done if its items are as it wanted them. What other
// clients write before the next step does not count.
func TestUnknownOutcome(t *testing.T) {
	c := newCluster(t)
	c.put("a=1", "b=1")
	then := c.seq()
	c.del("a", "b")
	p := New(Job{Subtree: state.Subtree{Deep: true}, BeginSeq: c.seq(), SourceSeq: then, StepBytes: 1})
	next := func() Step {
		t.Helper()
		step, code := p.Next(state.Browse(c.m.View(), &c.caller))
		if code != state.OK {
			t.Fatal(code)
		}
		return step
	}
	c.do(c.caller, next().Edit)
	if !p.Finish(state.Result{}, command.Unknown) {
		t.Fatal("the job does not go on")
	}
	c.put("b=1")
	if step := next(); !step.Done {
		t.Fatalf("%+v is to be done, and is done", step.Edit)
	}
	if want := (Sums{Created: 1}); p.Sums != want {
		t.Errorf("%+v, want %+v", p.Sums, want)
	}
}

// A subtree comes back with the parents that it had, and nothing else.
func TestRestoreBelowWhatIsGone(t *testing.T) {
	c := newCluster(t)
	c.put("/a=1", "/a/b/c=1", "/a/b/d=1")
	then := c.seq()
	c.del("/a/b/c", "/a/b/d", "/a")
	c.run(Job{Subtree: state.Subtree{Name: "/a/b/c", Node: true}, SourceSeq: then}, nil)
	want := c.content(then, all)
	delete(want, "/a/b/d")
	if diff := gocmp.Diff(want, c.content(c.seq(), all)); diff != "" {
		t.Error(diff)
	}
}

// trial is a job on a random tree, while another client may write to it.
type trial struct {
	*cluster
	r *rand.Rand
	// busy says that another client writes during the job. wrote is what it wrote last, by item; empty for a deletion.
	busy  bool
	wrote map[string]string
}

// try runs a test on many random trees.
func try(t *testing.T, test func(t *testing.T, c trial)) {
	for seed := range effort.Seeds(300, 1200) {
		r := rand.New(rand.NewPCG(seed, 0))
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			c := trial{newCluster(t), r, r.IntN(2) == 0, map[string]string{}}
			for range 40 {
				c.writeSome(r)
			}
			test(t, c)
		})
		if t.Failed() {
			return
		}
	}
}

// meanwhile writes something in one of three calls, if the trial is busy.
func (c trial) meanwhile() {
	before := c.seq()
	if !c.busy || c.r.IntN(3) > 0 {
		return
	}
	c.writeSome(c.r)
	_ = state.Browse(c.m.View(), &command.Caller{}).Differences(all, before, func(d *state.Difference) bool {
		if c.wrote[d.Item().Name] = ""; d.Is != nil {
			c.wrote[d.Is.Name] = contentOf(d.Is)
		}
		return true
	})
}

// someName draws a name. Some names begin with others, and some sort between a parent and its child.
func someName(r *rand.Rand) string {
	name := []string{"", "", "", "/z/y"}[r.IntN(4)] // the target of TestMoveAgainstWriters
	for range 1 + r.IntN(3) {
		name += "/" + []string{"a", "a-b", "b", "b!", "c"}[r.IntN(5)]
	}
	return name
}

// writeSome writes or deletes an item, if the tree allows it.
func (c *cluster) writeSome(r *rand.Rand) {
	name, who := someName(r), command.Caller{}
	acl := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	if r.IntN(5) == 0 {
		acl = append(acl, command.ACL{Perms: command.PermRead, Scheme: "digest", ID: "ann:" + fmt.Sprint(r.IntN(3))})
	}
	switch r.IntN(10) {
	case 0, 1, 2, 3:
		c.do(who, &command.Put{Key: "/zk" + name, Value: []byte(fmt.Sprint(r.IntN(3)))})
	case 4, 5, 6:
		c.do(who, &command.DeleteRange{Key: "/zk" + name, End: []string{"", "/zk" + name + "0"}[r.IntN(2)]})
	case 7:
		c.do(who, &command.SetACL{Path: name, ACL: acl, Version: command.AnyVersion})
	case 8:
		c.do(who, &command.Create{Path: name, ACL: acl, Flags: []int32{command.FlagPersistent, command.FlagContainer}[r.IntN(2)], TTL: command.NoTTL})
	case 9:
		if r.IntN(4) == 0 {
			c.do(command.Caller{}, &command.LeaseGrant{ID: 7, TTL: 100})
			c.do(who, &command.Put{Key: "/zk" + name, Value: []byte("ephemeral"), Lease: 7})
		}
	}
}

// isImplicit says whether a text of contentOf is that of an implicit znode.
func isImplicit(content string) bool {
	return strings.HasSuffix(content, fmt.Sprintf(" %d 0 0", command.NodeImplicit))
}

// names returns the names in several contents, in order.
func names(contents ...map[string]string) (all []string) {
	for _, c := range contents {
		all = slices.AppendSeq(all, maps.Keys(c))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// A tree comes back exactly, except for what other clients write meanwhile: that stays and is reported. The same holds
// for a job that was interrupted and started again.
func TestRestoreAgainstWriters(t *testing.T) {
	try(t, func(t *testing.T, c trial) {
		then := c.seq()
		for range 40 {
			c.writeSome(c.r)
		}
		told, steps := map[string]SkipReason{}, 1+c.r.IntN(60)
		if c.r.IntN(2) == 0 {
			c.steps(Job{Subtree: all, SourceSeq: then, StepBytes: steps}, 1+c.r.IntN(10), c.meanwhile) // and is interrupted
			clear(c.wrote)
		}
		begin := c.content(c.seq(), all)
		p, left := c.run(Job{Subtree: all, SourceSeq: then, StepBytes: steps}, c.meanwhile)
		for _, l := range left {
			if told[l.Name] = l.Why; !c.busy && l.Why > NoParent {
				t.Errorf("%s is left for the reason %d (%v), and nobody else has written", l.Name, l.Why, l.Code)
			}
		}
		want, got := c.content(then, all), c.content(c.seq(), all)
		for _, name := range names(want, got, c.wrote) {
			wrote, written := c.wrote[name]
			switch {
			// it goes with its last child, which other cases check
			case got[name] == "" && isImplicit(want[name]+wrote):
			// it is as it was at the beginning
			case got[name] == want[name] && (!written || wrote == "" && begin[name] == ""):
			case written && got[name] == wrote:
			case !written && told[name] > 0:
			default:
				t.Errorf("%s is %q, was %q, and somebody else wrote %q (%+v, left %v)", name, got[name], want[name], wrote, p.Sums, left)
			}
		}
	})
}

// A move loses nothing, even if it is interrupted and other clients write. Without other writers, only ephemeral items
// are left at the old place.
func TestMoveAgainstWriters(t *testing.T) {
	try(t, func(t *testing.T, c trial) {
		from := state.Subtree{Name: "/a", Node: true, Deep: true}
		c.must(&command.DeleteRange{Key: "/zk/z", End: "/zk/z0"})
		c.put("/z=1")
		j := Job{Kind: Move, Subtree: from, To: "/z/y", SourceSeq: c.seq(), StepBytes: 1 + c.r.IntN(60)}
		// copies that another client has changed when the original was gone
		want, taken := c.content(j.SourceSeq, all), map[string]bool{}
		meanwhile := func() {
			clear(c.wrote)
			c.meanwhile()
			now := c.content(c.seq(), all)
			for name := range c.wrote {
				original, is := strings.CutPrefix(name, "/z/y")
				taken[name] = !is || now["/a"+original] == ""
			}
		}
		if c.r.IntN(2) == 0 {
			c.steps(j, 1+c.r.IntN(20), meanwhile)
		}
		p, left := c.run(j, meanwhile)
		got := c.content(c.seq(), all)
		for name, content := range want {
			if name != "/a" && !isBelow(name, "/a") {
				continue
			}
			there := "/z/y" + strings.TrimPrefix(name, "/a")
			if got[name] != content && got[there] != content && !taken[name] && !taken[there] && !isImplicit(content) {
				t.Errorf("%s is lost: %q there and %q here (%+v, left %v)", name, got[there], got[name], p.Sums, left)
			}
			if !c.busy && got[name] != "" && len(left) == 0 {
				t.Errorf("%s is still there, and it was not told (%+v)", name, p.Sums)
			}
		}
	})
}

// A removed subtree is gone. What other clients create below it meanwhile stays and is reported.
func TestRemoveAgainstWriters(t *testing.T) {
	try(t, func(t *testing.T, c trial) {
		p, left := c.run(Job{Kind: Remove, Subtree: state.Subtree{Name: "/a", Node: true, Deep: true}, StepBytes: 1 + c.r.IntN(60)}, c.meanwhile)
		for name := range c.content(c.seq(), state.Subtree{Name: "/a", Node: true, Deep: true}) {
			if c.wrote[name] == "" && !slices.ContainsFunc(left, func(l Skipped) bool { return l.Name == name && l.Why == HasChildren }) {
				t.Errorf("%s is still there, and it was not told (%+v, left %v)", name, p.Sums, left)
			}
		}
		if !c.busy && len(left) > 0 {
			t.Errorf("left %v, and nobody else has written", left)
		}
	})
}

func TestCopyKeys(t *testing.T) {
	c := newCluster(t)
	c.put("a/=0", "a/b=1", "a/b/c=2", "ab=3")
	before := c.content(c.seq(), state.Subtree{Name: "a", Deep: true})
	for _, to := range []struct{ from, to, want string }{
		{"a/", "x/", "x/ x/b x/b/c"},
		{"a/b", "y", "y y/c"},
	} {
		c.run(Job{Kind: Copy, Subtree: state.Subtree{Name: to.from, Deep: true}, To: to.to}, nil)
		if got := strings.Join(names(c.content(c.seq(), state.Subtree{Name: to.to, Deep: true})), " "); got != to.want {
			t.Errorf("%s to %s: %s, want %s", to.from, to.to, got, to.want)
		}
	}
	if diff := gocmp.Diff(before, c.content(c.seq(), state.Subtree{Name: "a", Deep: true})); diff != "" {
		t.Errorf("the keys that were copied are different:\n%s", diff)
	}
}

// A copy has what was there when it was asked for, or earlier. The root becomes an ordinary znode.
func TestCopyOfThePast(t *testing.T) {
	c := newCluster(t)
	c.put("/a=1", "/b/c=1")
	then := c.seq()
	c.put("/a=2", "/new=1")
	c.run(Job{Kind: Copy, Subtree: all, To: "/copy", SourceSeq: then}, nil)
	got := map[string]string{}
	for name, content := range c.content(c.seq(), state.Subtree{Name: "/copy", Node: true, Deep: true}) {
		got[cmp.Or(strings.TrimPrefix(name, "/copy"), "/")] = content
	}
	if diff := gocmp.Diff(c.content(then, all), got); diff != "" {
		t.Error(diff)
	}
}

// A dry run tells each change in the order in which it would be made, and counts as the job itself does.
func TestDryRun(t *testing.T) {
	tree := state.Subtree{Name: "/a", Node: true, Deep: true}
	for _, k := range []struct {
		name string
		job  Job
		want []string // each with the values before and after
	}{
		{"restore", Job{Kind: Restore, Subtree: tree}, []string{"/a 2>1", "/a/b ->1", "/a/new 1>-"}},
		{"remove", Job{Kind: Remove, Subtree: tree}, []string{"/a/c 1>-", "/a/d/e 1>-", "/a/d >-", "/a/new 1>-", "/a 2>-"}},
		{"copy", Job{Kind: Copy, Subtree: tree, To: "/x"}, []string{"/x ->2", "/x/c ->1", "/x/d ->", "/x/d/e ->1", "/x/new ->1"}},
		{"move", Job{Kind: Move, Subtree: tree, To: "/x"}, []string{
			"/x ->2", "/x/c ->1", "/x/d ->", "/x/d/e ->1", "/x/new ->1", "/a/c 1>-", "/a/d/e 1>-", "/a/d >-", "/a/new 1>-", "/a 2>-",
		}},
		{"restore keys", Job{Kind: Restore, Subtree: state.Subtree{Name: "k", Deep: true}}, []string{"k 2>1", "k/1 ->1"}},
	} {
		c := newCluster(t)
		c.put("/a=1", "/a/b=1", "/a/c=1", "/a/d/e=1", "k=1", "k/1=1")
		then := c.seq()
		c.put("/a=2", "/a/new=1", "k=2")
		c.del("/a/b", "k/1")
		if k.job.Kind == Restore {
			k.job.SourceSeq = then
		}
		dry := k.job
		dry.DryRun, dry.BeginSeq, dry.SourceSeq, dry.StepBytes = true, c.seq(), cmp.Or(dry.SourceSeq, c.seq()), 1<<20
		p, changes := New(dry), []Change(nil)
		for done := false; !done; {
			step, code := p.Next(state.Browse(c.m.View(), &c.caller))
			if code != state.OK || step.Edit != nil || len(step.Skipped) > 0 {
				t.Fatalf("%s: %v, %+v", k.name, code, step)
			}
			changes, done = append(changes, step.Changes...), step.Done
		}
		var got []string
		one := func(it *state.Item) string {
			if it == nil {
				return "-"
			}
			return string(it.Data)
		}
		for _, change := range changes {
			got = append(got, change.Name+" "+one(change.Was)+">"+one(change.Is))
		}
		if diff := gocmp.Diff(k.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", k.name, diff)
		}
		if real, left := c.run(k.job, nil); real.Sums != p.Sums || len(left) > 0 || p.Steps > 0 {
			t.Errorf("%s: the dry run counts %+v in %d steps, the job %+v, and leaves %v", k.name, p.Sums, p.Steps, real.Sums, left)
		}
	}
}

// A step that is too large for a request is divided, until a single item is.
func TestStepsThatAreTooLarge(t *testing.T) {
	c := newCluster(t)
	c.put("a=1", "b=1", "c=1", "d="+strings.Repeat("x", 100), "e=1")
	then := c.seq()
	want := c.content(then, state.Subtree{Deep: true})
	delete(want, "d")
	c.del("a", "b", "c", "d", "e")
	p, left := New(Job{Subtree: state.Subtree{Deep: true}, BeginSeq: c.seq(), SourceSeq: then, StepBytes: 1 << 20}), []Skipped(nil)
	for range 20 {
		step, code := p.Next(state.Browse(c.m.View(), &c.caller))
		if left = append(left, step.Skipped...); code != state.OK || step.Done {
			break
		}
		r, err := state.Result{}, error(command.TooLarge)
		if items := step.Edit.Items; len(items) <= 2 && !slices.ContainsFunc(items, func(it command.EditItem) bool { return len(it.Data) > 50 }) {
			r, err = c.do(c.caller, step.Edit), nil
		}
		if !p.Finish(r, err) {
			t.Fatal("the job does not go on")
		}
	}
	if diff := gocmp.Diff(want, c.content(c.seq(), state.Subtree{Deep: true})); diff != "" {
		t.Error(diff)
	}
	if diff := gocmp.Diff([]Skipped{{Name: "d", Why: Oversized}}, left); diff != "" || p.Sums != (Sums{Created: 4, Skipped: 1}) || p.Steps != 3 {
		t.Errorf("%+v in %d steps; what was left (-want +got):\n%s", p.Sums, p.Steps, diff)
	}
}

// Other commands wait for a step. So it has a bounded number of items, and a bounded size of values and access lists.
func TestStepsHaveABound(t *testing.T) {
	c := newCluster(t)
	for from := range 3 {
		txn := &command.Txn{}
		for i := range stepItems - 250*from {
			txn.Success = append(txn.Success, &command.Put{Key: fmt.Sprintf("many/%d%04d", from, i)})
		}
		c.must(txn)
	}
	for i := range 10 {
		c.put(fmt.Sprintf("large/%d=%s", i, strings.Repeat("x", 100)))
		acl := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}, {Perms: command.PermRead, Scheme: "digest", ID: "ann:" + strings.Repeat("x", 200)}}
		c.must(&command.Create{Path: fmt.Sprintf("/listed%d", i), ACL: acl, TTL: command.NoTTL})
	}
	then := c.seq()
	for _, prefix := range []string{"many/", "large/", "/zk/listed"} {
		c.must(&command.DeleteRange{Key: prefix, End: prefix + "\xff"})
	}
	for _, s := range []struct {
		e     state.Subtree
		bytes int
		want  []int // items of each step
	}{
		{state.Subtree{Name: "many", Deep: true}, 1 << 20, []int{1000, 1000, 250}},
		{state.Subtree{Name: "large", Deep: true}, 250, []int{3, 3, 3, 1}},
		{state.Subtree{Name: "large", Deep: true}, 2 * len("large/0"+strings.Repeat("x", 100)), []int{2, 2, 2, 2, 2}},
		{all, 600, []int{3, 3, 3, 1}},
	} {
		for _, dry := range []bool{true, false} {
			p := New(Job{Subtree: s.e, BeginSeq: c.seq(), SourceSeq: then, StepBytes: s.bytes, DryRun: dry})
			var got []int
			for step := (Step{}); !step.Done; {
				step, _ = p.Next(state.Browse(c.m.View(), &c.caller))
				if step.Edit != nil {
					got = append(got, len(step.Edit.Items))
					p.Finish(state.Result{}, nil) // without doing it, for the next case
				}
				if n := len(step.Changes); n > stepItems {
					t.Errorf("%+v: %d changes at once", s.e, n)
				} else if n == stepItems {
					got = append(got, n)
				}
			}
			if want := s.want; dry && !slices.Equal(got, slices.DeleteFunc(slices.Clone(want), func(n int) bool { return n < stepItems })) || !dry && !slices.Equal(got, want) {
				t.Errorf("%+v in steps of %d bytes, dry run %v: %v items, want %v", s.e, s.bytes, dry, got, want)
			}
		}
	}
}

// If the cluster refuses a step because of one item, that item is left, and the others follow. Other refusals end the
// job.
func TestRefusedSteps(t *testing.T) {
	for _, r := range []struct {
		code   state.Code
		detail string
		why    SkipReason // 0 if the job ends
	}{
		{state.Changed, "1", Changed},
		{state.NoAuth, "1", Forbidden},
		{state.NotEmpty, "1 with a reason", HasChildren},
		{state.NoNode, "1", NoParent},
		{state.NoChildrenForEphemerals, "1", NoParent},
		{state.InvalidACL, "1", Refused},
		{state.QuotaExceeded, "1", 0},
		{state.NoSpace, "1", 0},
		{state.PermissionDenied, "", 0},
		{state.BadArguments, "2", 0},
	} {
		c := newCluster(t)
		c.put("a=1", "b=1")
		then := c.seq()
		c.del("a", "b")
		p := New(Job{Subtree: state.Subtree{Deep: true}, BeginSeq: c.seq(), SourceSeq: then, StepBytes: 1 << 20})
		next := func() Step { step, _ := p.Next(state.Browse(c.m.View(), &c.caller)); return step }
		next()
		if goesOn := p.Finish(state.Result{Code: r.code, Detail: r.detail}, nil); goesOn != (r.why != 0) || !goesOn {
			if goesOn != (r.why != 0) {
				t.Errorf("%v %q: the job goes on %v", r.code, r.detail, goesOn)
			}
			continue
		}
		step := next()
		if diff := gocmp.Diff([]Skipped{{Name: "b", Why: r.why, Code: r.code}}, step.Skipped); diff != "" || len(step.Edit.Items) != 1 || step.Edit.Items[0].Name != "a" {
			t.Errorf("%v: the next step has %+v; what is left (-want +got):\n%s", r.code, step.Edit, diff)
		}
	}
}

// An item that is moved stays at its old place if its copy was changed before it could go.
func TestMoveKeepsWhatLostItsCopy(t *testing.T) {
	c, edits := newCluster(t), 0
	c.put("/a=1")
	_, left := c.run(Job{Kind: Move, Subtree: state.Subtree{Name: "/a", Node: true, Deep: true}, To: "/x", StepBytes: 1}, func() {
		if edits++; edits == 2 {
			c.put("/x=other")
		}
	})
	if diff := gocmp.Diff([]Skipped{{Name: "/a", Why: NotCopied, Code: state.Changed}}, left); diff != "" {
		t.Errorf("what is left (-want +got):\n%s", diff)
	}
	if now := c.content(c.seq(), all); !strings.HasPrefix(now["/a"], `"1"`) || !strings.HasPrefix(now["/x"], `"other"`) {
		t.Errorf("now there is %v", now)
	}
}

// An implicit znode that comes back alone has to stay without children.
func TestRestoreOfImplicitZnode(t *testing.T) {
	c := newCluster(t)
	c.put("/a/b/c=1")
	then := c.seq()
	c.del("/a/b/c")
	p, left := c.run(Job{Subtree: state.Subtree{Name: "/a/b", Node: true}, SourceSeq: then}, nil)
	now := c.content(c.seq(), all)
	if got := strings.Join(names(now), " "); got != "/ /a /a/b" || !isImplicit(now["/a"]) || isImplicit(now["/a/b"]) || len(left) > 0 || p.Sums.Created != 2 {
		t.Errorf("now there is %v (%+v, left %v)", now, p.Sums, left)
	}
}

// If the caller has rights on a part of the extent only, that part is restored, and nothing is proposed for the rest.
func TestRestoreWithPartOfTheRights(t *testing.T) {
	c := newCluster(t)
	var items []string
	for i := range 100 {
		items = append(items, fmt.Sprintf("a/%02d=1", i), fmt.Sprintf("/a/%02d=1", i))
	}
	c.put(items...)
	then := c.seq()
	c.must(&command.DeleteRange{Key: "a/", End: "a0"})
	c.must(&command.DeleteRange{Key: "/zk/a/", End: "/zk/a0"})
	c.put("/a=")
	ann := func(use command.KeyUse, key, end string) *command.ChangeRole {
		return &command.ChangeRole{Action: command.GrantPermission, Name: "ann", Key: key, End: end, Use: use}
	}
	for _, cmd := range []command.Command{
		&command.ChangeUser{Name: "root", PasswordHash: "r"}, &command.ChangeRole{Name: "root"}, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"},
		&command.ChangeUser{Name: "ann", PasswordHash: "a"}, &command.ChangeRole{Name: "ann"}, &command.ChangeUser{Action: command.GrantRole, Name: "ann", Role: "ann"},
		ann(command.UseRead, "/", "b"), ann(command.UseReadWrite, "a/5", "a/6"), ann(command.UseReadWrite, "/zk/a/5", "/zk/a/6"), &command.SetAuth{Enabled: true},
	} {
		c.must(cmd)
	}
	c.caller.User, c.caller.AuthRevision = "ann", 1<<40
	for _, e := range []state.Subtree{{Name: "a", Deep: true}, {Name: "/a", Node: true, Deep: true}} {
		proposals := 0
		p, left := c.run(Job{Subtree: e, SourceSeq: then}, func() { proposals++ })
		forbidden := slices.DeleteFunc(left, func(l Skipped) bool { return l.Why != Forbidden })
		if p.Sums.Created != 10 || len(forbidden) < 90 || proposals != 1 {
			t.Errorf("%+v: %+v after %d proposals; %d were forbidden", e, p.Sums, proposals, len(forbidden))
		}
	}
}

// A tree becomes what it is in another machine, except for ephemeral items on either side.
func TestRestoreFromAnotherMachine(t *testing.T) {
	try(t, func(t *testing.T, c trial) {
		other := newCluster(t)
		for range 40 {
			other.writeSome(c.r)
		}
		from := other.m.View()
		told := map[string]SkipReason{}
		_, left := c.run(Job{Subtree: all, Source: func(now state.Browser) state.Browser { return now.OfMachine(from) }, StepBytes: 1 + c.r.IntN(60)}, nil)
		for _, l := range left {
			told[l.Name] = l.Why
		}
		want, got := other.content(from.Seq(), all), c.content(c.seq(), all)
		for _, name := range names(want, got) {
			// it comes only with a child
			if got[name] != want[name] && told[name] == 0 && !(isImplicit(want[name]) && got[name] == "") {
				t.Errorf("%s is %q, and %q in the other machine (left %v)", name, got[name], want[name], left)
			}
		}
	})
}
