package model

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// entry is one entry of a script. Values that depend on the state are filled in only when it is applied. So a script
// still makes sense after some entries were removed.
type entry struct {
	restored *restored // if not nil, the entry is the first one of a new cluster
	term     uint64
	timeMS   int64
	commands []scripted
	// reads is the seed for the reads after the entry. With 0 there are none.
	reads uint64
}

// scripted is one command of a script.
type scripted struct {
	proposal command.Proposal
	// current says that some fields must be filled in with current values: the session's generation and next sequence
	// number, the generation and term of an Expire, or the czxid of a Reap.
	current bool
}

// difference is the first difference between machine and model.
type difference struct {
	entry int
	text  string
}

// player runs a script on both.
type player struct {
	model   *Model
	machine *state.Machine
	index   uint64
	term    uint64
	out     state.Output
	seq     uint64
	pinned  *pinned
}

// founders returns the first members of every script.
func founders() []state.Member {
	return []state.Member{{ID: 1, Number: 2, Name: "n1", PeerURLs: []string{"http://p:1"}}, {ID: 2, Number: 1, PeerURLs: []string{"http://p:2"}}}
}

func newPlayer() *player {
	return &player{model: New(founders()...), machine: state.NewCluster(1, founders())}
}

// fill returns the proposals of an entry, with all values filled in.
func (p *player) fill(e *entry) []command.Proposal {
	ps := make([]command.Proposal, len(e.commands))
	sent := map[int64]uint64{}
	for i, s := range e.commands {
		ps[i] = s.proposal
		if !s.current {
			continue
		}
		if id := ps[i].Caller.Session; id != 0 {
			if l := p.model.session(id); l != nil {
				sent[id]++
				ps[i].Caller.Generation, ps[i].Caller.Sequence = l.generation, l.sequence+sent[id]
			}
		}
		switch c := ps[i].Command.(type) {
		case *command.Expire:
			if l := p.model.leases[c.ID]; l != nil {
				ps[i].Command = &command.Expire{ID: c.ID, Generation: l.generation, Term: max(e.term, p.term)}
			}
		case *command.Reap:
			if n := p.model.nodes.live[c.Path]; n != nil {
				ps[i].Command = &command.Reap{Path: c.Path, Czxid: n.czxid}
			}
		}
	}
	return ps
}

// play applies one entry to both. It returns their difference, or "".
func (p *player) play(e *entry) string {
	if e.restored != nil {
		if err := p.restore(e.restored); err != nil {
			return err.Error()
		}
		e = p.withoutCoveredKeys(e)
	}
	ps := p.fill(e)
	p.index++
	p.term = max(p.term, e.term)
	want := p.model.Apply(p.index, p.term, e.timeMS, ps)
	p.machine.Apply(&state.Entry{Index: p.index, Term: p.term, Batch: command.Batch{Time: e.timeMS, Proposals: ps}}, &p.out, nil)
	if diff := p.compareOutput(ps, &want); diff != "" {
		return diff
	}
	if e.reads == 0 {
		return ""
	}
	r := rand.New(rand.NewPCG(e.reads, 0))
	if diff := p.compareReads(r); diff != "" {
		return diff
	}
	return p.compareOldView(r)
}

var lenient = []cmp.Option{
	cmpopts.EquateEmpty(),
	cmpopts.IgnoreFields(state.Result{}, "Detail", "Seq"),
	cmpopts.IgnoreFields(state.Event{}, "Seq"),
	cmpopts.IgnoreUnexported(state.Auth{}, state.Role{}),
}

// differ returns the difference between two answers, or "".
func differ(want, got any) string {
	if reflect.DeepEqual(want, got) {
		return ""
	}
	return cmp.Diff(want, got, lenient...)
}

func (p *player) compareOutput(ps []command.Proposal, want *state.Output) string {
	got := &p.out
	if len(got.Results) != len(ps) {
		return fmt.Sprintf("%d results for %d commands", len(got.Results), len(ps))
	}
	for i, r := range got.Results {
		if r.Seq < p.seq {
			return fmt.Sprintf("sequence number %d after %d", r.Seq, p.seq)
		}
		p.seq = r.Seq
		r.Seq, r.Detail = 0, ""
		if diff := differ(want.Results[i], r); diff != "" {
			return fmt.Sprintf("command %d of the entry, %s\n-model +machine %s\n%s", i, describe(&ps[i]), got.Results[i].Detail, diff)
		}
	}
	leases := append([]state.LeaseChange(nil), got.Leases...)
	for i, l := range leases {
		if l.Gone {
			leases[i] = state.LeaseChange{ID: l.ID, Gone: true}
		}
	}
	if diff := differ(want.Leases, leases); diff != "" {
		return "lease changes: -model +machine\n" + diff
	}
	events := append([]state.Event(nil), got.Events...)
	for i := range events {
		if events[i].Seq > p.seq || i > 0 && got.Events[i].Seq < got.Events[i-1].Seq {
			return fmt.Sprintf("sequence number of event %d is out of order", i)
		}
		events[i].Seq = 0
	}
	if diff := differ(want.Events, events); diff != "" {
		return "events: -model +machine\n" + diff
	}
	return ""
}

// playAll runs a script from the beginning.
func playAll(entries []entry) *difference {
	p := newPlayer()
	for i := range entries {
		if diff := p.play(&entries[i]); diff != "" {
			return &difference{i, diff}
		}
	}
	return nil
}

// shrinkEntriesMax limits the entries that shrink plays in all. They take about a minute.
const shrinkEntriesMax = 300_000

// shrink removes entries that are not needed for the failure.
func shrink(entries []entry, d *difference) ([]entry, *difference) {
	entries = entries[:d.entry+1]
	// It first tries the last entries alone, because most differences need few entries.
	budget := shrinkEntriesMax
	for size := len(entries) / 2; size >= 1 && budget > 0; {
		shrunk := false
		for from := 1; from+size <= len(entries) && budget > 0; {
			budget -= len(entries) - size
			less := append(append([]entry(nil), entries[:from]...), entries[from+size:]...)
			if found := playAll(less); found != nil {
				entries, d, shrunk = less[:found.entry+1], found, true
				continue
			}
			from += size
		}
		if !shrunk || size > len(entries)/2 {
			size /= 2
		}
	}
	for i := 1; i < len(entries); i++ {
		for j := 0; j < len(entries[i].commands) && len(entries[i].commands) > 1 && budget > 0; {
			budget -= len(entries)
			less := append([]entry(nil), entries...)
			less[i].commands = append(append([]scripted(nil), entries[i].commands[:j]...), entries[i].commands[j+1:]...)
			if found := playAll(less); found != nil && found.entry == len(less)-1 {
				entries, d = less, found
				continue
			}
			j++
		}
	}
	return entries, d
}

// report fails the test with a script that shows the difference.
func report(t *testing.T, name string, seed uint64, entries []entry, d *difference) {
	t.Helper()
	t.Logf("before shrinking: entry %d: %s", d.entry+1, d.text)
	short, d := shrink(entries, d)
	var b strings.Builder
	for i := range short {
		e := &short[i]
		fmt.Fprintf(&b, "entry %d, term %d, time %d, restored %+v\n", i+1, e.term, e.timeMS, e.restored)
		for j := range e.commands {
			fmt.Fprintf(&b, "    %s\n", describe(&e.commands[j].proposal))
		}
	}
	t.Fatalf("%s, seed %d: entry %d: %s\nscript:\n%s", name, seed, d.entry+1, d.text, b.String())
}

// describe returns a description of a command in one line.
func describe(p *command.Proposal) string {
	var who string
	switch c := &p.Caller; c.Protocol {
	case command.Etcd:
		who = fmt.Sprintf("etcd %s as of %d", c.User, c.AuthRevision)
	case command.ZooKeeper:
		who = fmt.Sprintf("zookeeper %v session %d/%d/%d", c.Identities, c.Session, c.Generation, c.Sequence)
	default:
		who = "internal"
	}
	return who + ": " + describeCommand(p.Command)
}

func describeCommand(c command.Command) string {
	var ops []command.Command
	text := ""
	switch c := c.(type) {
	case *command.Multi:
		ops = c.Ops
	case *command.Txn:
		text = fmt.Sprintf("if %+v then", c.Compares)
		for _, op := range c.Success {
			text += " " + describeCommand(op)
		}
		text += " else"
		ops = c.Failure
	default:
		return fmt.Sprintf("%v%+v", c.Kind(), reflect.ValueOf(c).Elem().Interface())
	}
	for _, op := range ops {
		text += " " + describeCommand(op)
	}
	return fmt.Sprintf("%v{%s}", c.Kind(), text)
}

// compareReads reads the same data from both, of the current state and of the history.
func (p *player) compareReads(r *rand.Rand) string {
	m, v := p.model, p.machine.View()
	g := &generator{r: r, model: m}
	if index, term := v.Index(); v.Revision() != m.Revision() || v.Zxid() != m.Zxid() || v.Time() != m.timeMS || index != m.index || term != m.term {
		return fmt.Sprintf("view at revision %d zxid %x time %d index %d term %d, want %d %x %d %d %d",
			v.Revision(), v.Zxid(), v.Time(), index, term, m.revision, m.zxid, m.timeMS, m.index, m.term)
	}
	if members, level := m.Members(); differ(members, v.Members()) != "" || level != v.Level() {
		return fmt.Sprintf("members %v at level %d, want %v at %d", v.Members(), v.Level(), members, level)
	}
	if settings, _ := v.Settings(); settings != m.Settings() || differ(m.Plan(), v.Plan()) != "" {
		return fmt.Sprintf("settings %+v and plan %+v, want %+v and %+v", settings, v.Plan(), m.Settings(), m.Plan())
	}
	if auth := m.Auth(); differ(auth, v.Auth()) != "" {
		return "users and roles: -model +machine\n" + differ(auth, v.Auth())
	}
	if diff := p.compareRights(g, v); diff != "" {
		return diff
	}
	if alarms := m.Alarms(); differ(alarms, v.Alarms()) != "" {
		return fmt.Sprintf("alarms %v, want %v", v.Alarms(), alarms)
	}
	if got, want := v.NodeCount(), len(m.nodes.live)+1; got != want {
		return fmt.Sprintf("%d nodes, want %d", got, want)
	}
	if v.CompactRevision() != m.compacted {
		return fmt.Sprintf("compacted at %d, want %d", v.CompactRevision(), m.compacted)
	}
	if m.settings.TreePrefix != "" && v.Log(true).Floor() != m.treeFloor {
		return fmt.Sprintf("the tree's floor is %d, want %d", v.Log(true).Floor(), m.treeFloor)
	}
	if sizes, plain, tree := v.Sizes(), m.plainBytes(), m.treeBytes(); sizes.PlainLive != plain || sizes.TreeLive != tree {
		return fmt.Sprintf("sizes %+v, want %d plain and %d in the tree", sizes, plain, tree)
	}
	for range 4 {
		caller, read := g.etcdCaller(), g.rangeRead()
		want, code := m.Range(&caller, read)
		got := &state.RangeResult{}
		gotCode := v.Range(&caller, read, got)
		if gotCode != state.OK {
			got = nil
		}
		if code != gotCode || differ(want, got) != "" {
			return fmt.Sprintf("%+v by %+v: %v, want %v\n-model +machine\n%s", *read, caller, gotCode, code, differ(want, got))
		}
	}
	caller, txn := g.etcdCaller(), g.readTxn()
	wantTxn, code := m.Txn(&caller, txn)
	gotTxn, gotCode := v.Txn(&caller, txn)
	if code != gotCode || differ(wantTxn, gotTxn) != "" {
		return fmt.Sprintf("%s: %v, want %v\n-model +machine\n%s", describeCommand(txn), gotCode, code, differ(wantTxn, gotTxn))
	}
	if diff := p.compareZnodes(g, v); diff != "" {
		return diff
	}
	if diff := p.compareChanges(v, &caller, false, m.revision-int64(r.IntN(20))); diff != "" {
		return diff
	}
	if m.settings.TreePrefix != "" {
		if diff := p.compareChanges(v, &caller, true, m.revision-int64(r.IntN(20))); diff != "" {
			return diff
		}
	}
	return p.compareLeases(v)
}

// compareRights compares what callers may do, apart from reading and writing keys.
func (p *player) compareRights(g *generator, v state.View) string {
	caller, id := g.etcdCaller(), pick(g, append(slices.Clone(leaseIDs), sessionIDs...))
	for _, c := range []struct {
		what      string
		got, want state.Code
	}{
		{"ask", v.IsLoggedIn(&caller), p.model.authData.decide(&caller, nil, false)},
		{"manage", v.MayManage(&caller), p.model.authData.decide(&caller, nil, true)},
		{"know the keys of a lease", v.MayReadLeases(&caller, id), p.model.authData.decide(&caller, p.model.leaseNeeds(id, command.UseRead), false)},
		{"keep a lease", v.MayRenewLeases(&caller, id), p.model.authData.decide(&caller, p.model.leaseNeeds(id, command.UseWrite), false)},
	} {
		if c.got != c.want {
			return fmt.Sprintf("may %+v %s: %v, want %v", caller, c.what, c.got, c.want)
		}
	}
	return ""
}

// compareZnodes compares a few znodes.
func (p *player) compareZnodes(g *generator, v state.View) string {
	m := p.model
	for range 4 {
		caller, path := g.zookeeperCaller(0), g.anyPath()
		data, st, code := m.Data(&caller, path)
		gotData, gotStat, gotCode := v.Data(&caller, path)
		if code != gotCode || st != gotStat || !bytes.Equal(data, gotData) || (data == nil) != (gotData == nil) {
			return fmt.Sprintf("data of %q: %v %q %+v, want %v %q %+v", path, gotCode, gotData, gotStat, code, data, st)
		}
		st, code = m.Exists(&caller, path)
		if gotStat, gotCode = v.Exists(&caller, path); code != gotCode || st != gotStat {
			return fmt.Sprintf("exists %q: %v %+v, want %v %+v", path, gotCode, gotStat, code, st)
		}
		names, st, code := m.Children(&caller, path)
		gotNames, gotStat, gotCode := v.Children(&caller, path)
		if code != gotCode || st != gotStat || differ(names, gotNames) != "" {
			return fmt.Sprintf("children of %q: %v %q %+v, want %v %q %+v", path, gotCode, gotNames, gotStat, code, names, st)
		}
		acl, st, code := m.ACL(&caller, path)
		gotACL, gotStat, gotCode := v.ACL(&caller, path)
		if code != gotCode || st != gotStat || differ(acl, gotACL) != "" {
			return fmt.Sprintf("acl of %q: %v %v %+v, want %v %v %+v", path, gotCode, gotACL, gotStat, code, acl, st)
		}
		count, code := m.CountDescendants(&caller, path)
		if got, gotCode := v.CountDescendants(&caller, path); code != gotCode || count != got {
			return fmt.Sprintf("descendants of %q: %v %d, want %v %d", path, gotCode, got, code, count)
		}
		if diff := p.compareClickHouse(g, v, &caller, path); diff != "" {
			return diff
		}
	}
	return ""
}

// compareClickHouse compares what only ClickHouse Keeper's clients can request.
func (p *player) compareClickHouse(g *generator, v state.View, caller *command.Caller, path string) string {
	m, check := p.model, g.check(path)
	if want, got := m.Check(caller, check), v.Check(caller, check); want != got {
		return fmt.Sprintf("check %+v: %v, want %v", check, got, want)
	}
	want, code := m.Descendants(caller, path)
	got := []string{}
	if gotCode := v.EachBelow(caller, path, func(path string) bool { got = append(got, path); return true }); code != gotCode || differ(want, got) != "" {
		return fmt.Sprintf("nodes below %q: %v %q, want %v %q", path, gotCode, got, code, want)
	}
	names, _, code := m.Children(caller, path)
	for _, name := range names {
		if _, _, code = m.Data(caller, strings.TrimSuffix(path, "/")+"/"+name); code != state.OK {
			break
		}
	}
	diff := ""
	_, gotCode := v.EachChild(caller, path, func(name string, stat state.Stat, data []byte) bool {
		wantData, wantStat, _ := m.Data(caller, strings.TrimSuffix(path, "/")+"/"+name)
		if len(names) == 0 || name != names[0] || stat != wantStat || !bytes.Equal(data, wantData) {
			diff = fmt.Sprintf("child of %q: %q %+v %q, want %+v %q of %q", path, name, stat, data, wantStat, wantData, names)
			return false
		}
		names = names[1:]
		return true
	})
	if diff == "" && code != gotCode {
		diff = fmt.Sprintf("children of %q with their data: %v, want %v", path, gotCode, code)
	}
	return diff
}

// compareLeases compares the tables of leases and sessions.
func (p *player) compareLeases(v state.View) string {
	m := p.model
	want := m.Leases()
	if diff := differ(want, v.Leases()); diff != "" {
		return "leases: -model +machine\n" + diff
	}
	var granted []int64
	for _, l := range want {
		if !l.Session {
			granted = append(granted, l.ID)
		}
	}
	if diff := differ(granted, slices.Sorted(slices.Values(v.GrantedLeases()))); diff != "" || len(granted) != v.Count().Leases {
		return "etcd leases: -model +machine\n" + diff
	}
	for _, l := range want {
		if diff := differ(m.LeaseKeys(l.ID), slices.Sorted(slices.Values(v.KeysOfLease(&command.Caller{}, l.ID)))); diff != "" {
			return fmt.Sprintf("keys of %d, in no order: -model +machine\n%s", l.ID, diff)
		}
		if diff := differ(m.LeaseKeys(l.ID), v.LeaseKeys(l.ID)); diff != "" {
			return fmt.Sprintf("keys of %d: -model +machine\n%s", l.ID, diff)
		}
		if diff := differ(m.Ephemerals(l.ID), v.Ephemerals(l.ID)); diff != "" {
			return fmt.Sprintf("ephemerals of %d: -model +machine\n%s", l.ID, diff)
		}
		s, ok := m.Session(l.ID)
		if got, gotOK := v.Session(l.ID); s != got || ok != gotOK {
			return fmt.Sprintf("session %d: %+v %v, want %+v %v", l.ID, got, gotOK, s, ok)
		}
	}
	return ""
}
