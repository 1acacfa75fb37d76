package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// nodes returns the znodes of a store with their data, except /zookeeper.
func (s *store) nodes() map[string]string {
	all := map[string]string{}
	s.machine.View().Znodes(func(path string, z *state.Znode) {
		if !strings.HasPrefix(path, "/zookeeper") {
			all[path] = string(z.Data)
		}
	})
	return all
}

// full is a store that is full after some edits.
type full struct {
	*store
	room int
}

func (f *full) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	if e, is := c.(*command.Edit); is && len(e.Items) > 0 && !e.Items[0].Remove {
		if f.room--; f.room == -1 {
			return state.Result{Code: state.QuotaExceeded, Detail: "0"}, nil
		}
	}
	return f.store.Propose(ctx, caller, c)
}

// leaving is a store whose caller goes as soon as something is changed.
type leaving struct {
	*store
	leave func()
}

func (l leaving) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	l.leave()
	return l.store.Propose(ctx, caller, c)
}

// TestReplace: all znodes become those of the other machine, or are changed back.
func TestReplace(t *testing.T) {
	one, other := withEdits(t), withEdits(t)
	for i := range 3000 {
		one.must(t, command.Caller{}, &command.Put{Key: fmt.Sprintf("/zk/here/%d", i)})
		other.must(t, command.Caller{}, &command.Put{Key: fmt.Sprintf("/zk/there/%d", i), Value: []byte("v")})
	}
	one.must(t, command.Caller{}, &command.Put{Key: "/zk/b", Value: []byte("changed")})
	before, from := one.nodes(), other.machine.View()
	for room, want := range map[int]string{0: "nothing was changed: ", 2: "the restore was rolled back"} {
		_, err := Replace(t.Context(), &full{one, room}, command.Caller{Protocol: command.ZooKeeper}, from)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("with room for %d edits: %v, want %s…", room, err, want)
		}
		if diff := cmp.Diff(before, one.nodes()); diff != "" {
			t.Errorf("with room for %d edits, they are changed:\n%.2000s", room, diff)
		}
	}
	gone, leave := context.WithCancel(t.Context())
	done, err := Replace(gone, leaving{one, leave}, command.Caller{Protocol: command.ZooKeeper}, from)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(other.nodes(), one.nodes()); diff != "" {
		t.Errorf("(-there +here)\n%.2000s", diff)
	}
	if diff := cmp.Diff(job.Sums{Created: 3001, Changed: 1, Removed: 3001}, done.Sums); diff != "" || len(done.Undo.Changes) == 0 {
		t.Errorf("%+v: %s", done, diff)
	}
}

// TestReplaceByWhoMayNot: the caller may do everything to the present znodes, but not to the new ones. Then nothing is
// changed, because it could neither finish nor change them back.
func TestReplaceByWhoMayNot(t *testing.T) {
	one, other := withEdits(t), withEdits(t)
	ann := command.Identity{Scheme: "digest", ID: "ann:hash"}
	isAnn := command.Caller{Protocol: command.ZooKeeper, Identities: []command.Identity{ann}}
	other.must(t, isAnn, &command.Create{Path: "/ann", ACL: []command.ACL{{Perms: command.PermAll, Scheme: ann.Scheme, ID: ann.ID}}, TTL: command.NoTTL})
	for i := range 2000 {
		other.must(t, isAnn, &command.Create{Path: fmt.Sprintf("/ann/%d", i), ACL: []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}, TTL: command.NoTTL})
	}
	before := one.nodes()
	if _, err := Replace(t.Context(), one, command.Caller{Protocol: command.ZooKeeper}, other.machine.View()); err == nil || !strings.HasPrefix(err.Error(), "nothing was changed: the ACL that /ann is to have") {
		t.Errorf("somebody: %v", err)
	}
	if diff := cmp.Diff(before, one.nodes()); diff != "" {
		t.Errorf("znodes are changed:\n%.2000s", diff)
	}
	if done, err := Replace(t.Context(), one, isAnn, other.machine.View()); err != nil || done.Skipped != 0 || len(one.nodes()) != len(other.nodes()) {
		t.Errorf("the owner: %+v, %v", done, err)
	}
}

// TestReplaceLeavesEphemerals: ephemeral znodes stay, and those of the other machine are not made. The result has some
// of them as examples.
func TestReplaceLeavesEphemerals(t *testing.T) {
	const live = examplesMax + 5
	one, other := withEdits(t), withEdits(t)
	one.sessions(t, 0x51)
	for i := range live {
		one.node(t, 0x51, fmt.Sprintf("/live%02d", i), "")
	}
	other.sessions(t, 0x52)
	other.node(t, 0x52, "/away", "")
	other.must(t, command.Caller{}, &command.SetACL{Path: "/away", ACL: []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "ann:hash"}}, Version: command.AnyVersion})
	before := one.nodes()
	done, err := Replace(t.Context(), one, command.Caller{Protocol: command.ZooKeeper}, other.machine.View())
	if err != nil || done.Skipped != live+1 || len(done.Examples) != examplesMax || !strings.HasSuffix(done.Examples[0], ": it ends with a session or lease") {
		t.Errorf("%+v, %v; want %d that were left, and %d examples", done, err, live+1, examplesMax)
	}
	if diff := cmp.Diff(before, one.nodes()); diff != "" {
		t.Errorf("znodes have changed:\n%.2000s", diff)
	}
}

// contended is a store in which another client writes before each edit.
type contended struct {
	Data
	write func()
}

func (c contended) Propose(ctx context.Context, caller command.Caller, edit command.Command) (state.Result, error) {
	c.write()
	return c.Data.Propose(ctx, caller, edit)
}

func TestRollbackKeepsOtherWrites(t *testing.T) {
	one, other := withEdits(t), withEdits(t)
	for i := range 3000 {
		one.must(t, command.Caller{}, &command.Put{Key: fmt.Sprintf("/zk/here/%d", i)})
		other.must(t, command.Caller{}, &command.Put{Key: fmt.Sprintf("/zk/there/%d", i), Value: []byte("v")})
	}
	want := one.nodes()
	write := func() {
		path := fmt.Sprint("/new", len(want))
		one.must(t, command.Caller{}, &command.Put{Key: "/zk" + path, Value: []byte("acknowledged")})
		want[path] = "acknowledged"
	}
	if _, err := Replace(t.Context(), contended{&full{one, 2}, write}, command.Caller{Protocol: command.ZooKeeper}, other.machine.View()); err == nil {
		t.Error("the restore has passed the quota")
	}
	if diff := cmp.Diff(want, one.nodes()); diff != "" {
		t.Errorf("(-want +got)\n%.2000s", diff)
	}
}

// limited is a store that refuses to write values once it holds more than a quota.
type limited struct {
	*store
	quota int
}

func (l limited) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	size := 0
	for _, value := range l.nodes() {
		size += len(value)
	}
	if e, is := c.(*command.Edit); is && size > l.quota && slices.ContainsFunc(e.Items, func(it command.EditItem) bool { return len(it.Data) > 0 }) {
		return state.Result{Code: state.QuotaExceeded, Detail: "0"}, nil
	}
	return l.store.Propose(ctx, caller, c)
}

func TestRollbackFitsQuota(t *testing.T) {
	one, other, large := withEdits(t), withEdits(t), make([]byte, 200_000)
	for i := range 10 {
		one.must(t, command.Caller{}, &command.Put{Key: fmt.Sprint("/zk/a/", i), Value: large})
		other.must(t, command.Caller{}, &command.Put{Key: fmt.Sprint("/zk/a/", i)})
	}
	for i := range 30 {
		other.must(t, command.Caller{}, &command.Put{Key: fmt.Sprint("/zk/b/", i), Value: large})
	}
	want := one.nodes()
	_, err := Replace(t.Context(), limited{one, 15 * len(large)}, command.Caller{Protocol: command.ZooKeeper}, other.machine.View())
	if !maps.Equal(want, one.nodes()) {
		t.Errorf("the znodes differ after: %v", err)
	}
}
