package state

import (
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// request is a kind of request that can be of any size.
type request struct {
	kind command.Kind
	what string // n of
	// of prepares the state and returns the request of size n. The size of the answer is constant.
	of func(w *world, n int) (command.Caller, command.Command)
}

// work is what a command costs: how many keys and versions it visits, how many of their bytes it hashes, and what it
// allocates.
type work struct{ keys, hashed, allocated int }

// workOf applies a request of size n and returns what it cost.
func workOf(t *testing.T, r *request, n int) work {
	t.Helper()
	w := newWorld(t, zkSettings())
	w.m.SetBounds(Bounds{StepKeys: math.MaxInt, StepBytes: math.MaxInt}) // one step, so that the stepper counts everything
	w.raise(command.LevelCommandBounds)
	c, cmd := r.of(w, n)
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // A collection would empty the pools.
	var before, after runtime.MemStats
	keys, hashed := w.m.steps.keys, w.m.steps.bytes
	runtime.ReadMemStats(&before)
	w.must(OK, c, cmd)
	runtime.ReadMemStats(&after)
	return work{w.m.steps.keys - keys, w.m.steps.bytes - hashed, int(after.TotalAlloc - before.TotalAlloc)}
}

// TestWorkIsOfTheOrderOfTheRequest: a request that is ten times as large costs ten times as much, and never much more.
// All members apply one command after the other, so while one takes long, the whole cluster waits.
func TestWorkIsOfTheOrderOfTheRequest(t *testing.T) {
	effort.Slow(t)
	const small, times, most = 200, 10, 15
	// The runtime's own allocations count too: about 5 KB for each thread that it starts meanwhile.
	const noiseBytes = 16 << 10
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	all := allRequests()
	covered := map[command.Kind]bool{}
	for i := range all {
		r := &all[i]
		covered[r.kind] = true
		t.Run(fmt.Sprintf("%v of %s", r.kind, r.what), func(t *testing.T) {
			one, ten := workOf(t, r, small), workOf(t, r, small*times)
			for _, c := range []struct {
				of              string
				one, ten, noise int
			}{
				{"keys looked at", one.keys, ten.keys, 0},
				{"bytes hashed", one.hashed, ten.hashed, 0},
				{"bytes allocated", one.allocated, ten.allocated, noiseBytes},
			} {
				if c.ten > max(most*max(c.one, 1), c.noise) {
					t.Errorf("%s: %d for %d, %d for %d", c.of, c.one, small, c.ten, small*times)
				}
			}
			t.Log(one, ten)
		})
	}
	for k := command.Kind(0); k < math.MaxUint8; k++ {
		if k.String() != "unknown" && !covered[k] {
			t.Errorf("no request of kind %v", k)
		}
	}
}

// TestStepsWriteLittle: whatever the request, others run after every few versions that it writes.
func TestStepsWriteLittle(t *testing.T) {
	const step, most = 8, 16 // a znode has a parent and statistics
	all := allRequests()
	for i := range all {
		r := &all[i]
		t.Run(fmt.Sprintf("%v of %s", r.kind, r.what), func(t *testing.T) {
			w := newWorld(t, zkSettings())
			w.raise(command.LevelCommandBounds)
			c, cmd := r.of(w, 200)
			w.m.SetBounds(Bounds{StepKeys: step})
			last, longest := w.m.seq, uint64(0)
			rest := func() { last, longest = w.m.seq, max(longest, w.m.seq-last) }
			w.m.Apply(next(w.m, command.Proposal{Caller: c, Command: cmd}), &w.out, rest)
			rest()
			if longest > most || w.out.Results[0].Code != OK {
				t.Errorf("%d versions in one step of %d, result %+v", longest, step, w.out.Results[0])
			}
		})
	}
}

func allRequests() []request {
	return slices.Concat(keyRequests(), leaseRequests(), nodeRequests(), clusterRequests(), editRequests())
}

// keyRequests are those of etcd's KV.
func keyRequests() []request {
	etcd := func(c command.Command) (command.Caller, command.Command) { return etcdCaller(), c }
	putAll := func(w *world, n int, key func(i int) string) {
		for i := range n {
			w.must(OK, etcdCaller(), put(key(i), "x"))
		}
	}
	flat := func(i int) string { return fmt.Sprintf("k%06d", i) }
	inTree := func(i int) string { return fmt.Sprintf("/zk/n/k%06d", i) }
	deep := func(i int) string { return fmt.Sprintf("/zk/n%06d/a/b/c", i) }
	return []request{
		{command.KindPut, "bytes of the value", func(_ *world, n int) (command.Caller, command.Command) { return etcd(put("a", long(n))) }},
		{command.KindPut, "bytes of the key", func(_ *world, n int) (command.Caller, command.Command) { return etcd(put(long(n), "")) }},
		{command.KindPut, "bytes of the path", func(_ *world, n int) (command.Caller, command.Command) { return etcd(put("/zk/"+long(n), "")) }},
		{command.KindPut, "levels", func(_ *world, n int) (command.Caller, command.Command) {
			return etcd(put("/zk"+strings.Repeat("/a", n/20), ""))
		}},
		{command.KindDeleteRange, "keys", func(w *world, n int) (command.Caller, command.Command) {
			putAll(w, n, flat)
			return etcd(&command.DeleteRange{Key: "k", End: "l"})
		}},
		{command.KindDeleteRange, "znodes", func(w *world, n int) (command.Caller, command.Command) {
			putAll(w, n, deep)
			return etcd(&command.DeleteRange{Key: "/zk/", End: "/zk0"})
		}},
		{command.KindRange, "bytes of the key, in a txn", func(_ *world, n int) (command.Caller, command.Command) {
			return etcd(&command.Txn{Success: []command.Command{put("a", ""), &command.Range{Key: long(n)}}})
		}},
		{command.KindTxn, "puts", func(_ *world, n int) (command.Caller, command.Command) {
			return etcd(&command.Txn{Success: each(n, func(i int) command.Command { return put(flat(i), "x") })})
		}},
		{command.KindTxn, "puts below one znode", func(_ *world, n int) (command.Caller, command.Command) {
			return etcd(&command.Txn{Success: each(n, func(i int) command.Command { return put(inTree(i), "x") })})
		}},
		{command.KindTxn, "puts whose parents are missing", func(_ *world, n int) (command.Caller, command.Command) {
			return etcd(&command.Txn{Success: each(n, func(i int) command.Command { return put(deep(i), "x") })})
		}},
		{command.KindTxn, "deletes, parents first", func(w *world, n int) (command.Caller, command.Command) {
			putAll(w, n, deep)
			return etcd(&command.Txn{Success: each(4*n, func(i int) command.Command {
				key := deep(i % n)
				return &command.DeleteRange{Key: key[:len(key)-2*(3-i/n)]}
			})})
		}},
		{command.KindTxn, "compares", func(w *world, n int) (command.Caller, command.Command) {
			putAll(w, n, flat)
			return etcd(&command.Txn{Compares: each(n, func(i int) command.Compare { return command.Compare{Key: flat(i)} })})
		}},
		{command.KindTxn, "txns inside each other", func(_ *world, n int) (command.Caller, command.Command) {
			txn := &command.Txn{Success: []command.Command{put("a", "")}}
			for range n / 50 {
				txn = &command.Txn{Success: []command.Command{txn}}
			}
			return etcd(txn)
		}},
		{command.KindCompact, "revisions", func(w *world, n int) (command.Caller, command.Command) {
			putAll(w, n, func(int) string { return "a" })
			return etcd(&command.Compact{Revision: int64(n)})
		}},
	}
}

// leaseRequests are those about sessions and leases.
func leaseRequests() []request {
	const id = 7
	keys := func(w *world, n int) {
		w.must(OK, etcdCaller(), &command.LeaseGrant{ID: id, TTL: 5})
		for i := range n {
			w.must(OK, etcdCaller(), &command.Put{Key: fmt.Sprintf("k%06d", i), Lease: id})
			w.must(OK, etcdCaller(), &command.Put{Key: fmt.Sprintf("/zk/n%06d/a", i), Lease: id})
		}
	}
	nodes := func(w *world, n int) {
		for i := range n {
			w.want(OK, withFlags(fmt.Sprintf("/n%06d", i), command.FlagEphemeral))
		}
	}
	return []request{
		{command.KindLeaseGrant, "leases that are there", func(w *world, n int) (command.Caller, command.Command) {
			for i := range n {
				w.must(OK, etcdCaller(), &command.LeaseGrant{ID: int64(id + 1 + i), TTL: 5})
			}
			return etcdCaller(), &command.LeaseGrant{ID: id, TTL: 5}
		}},
		{command.KindLeaseRevoke, "keys", func(w *world, n int) (command.Caller, command.Command) {
			keys(w, n)
			return etcdCaller(), &command.LeaseRevoke{ID: id}
		}},
		{command.KindExpire, "keys", func(w *world, n int) (command.Caller, command.Command) {
			keys(w, n)
			due, _ := w.m.View().Lease(id)
			return command.Caller{}, &command.Expire{ID: id, Generation: due.Generation, Term: 1}
		}},
		{command.KindTxn, "puts with one lease, by a user", func(w *world, n int) (command.Caller, command.Command) {
			keys(w, n)
			root, ann := command.Caller{Protocol: command.Etcd, User: rootName}, command.Caller{Protocol: command.Etcd, User: "ann", AuthRevision: 99}
			w.addRoot()
			for _, c := range []command.Command{
				&command.ChangeUser{Name: "ann"}, &command.ChangeRole{Name: "all"},
				&command.ChangeRole{Name: "all", Action: command.GrantPermission, Key: "\x00", End: "\x00", Use: command.UseReadWrite},
				&command.ChangeUser{Name: "ann", Action: command.GrantRole, Role: "all"}, &command.SetAuth{Enabled: true},
			} {
				w.must(OK, root, c)
			}
			return ann, &command.Txn{Success: each(n, func(i int) command.Command {
				return &command.Put{Key: fmt.Sprintf("l%06d", i), Lease: id}
			})}
		}},
		{command.KindCloseSession, "znodes", func(w *world, n int) (command.Caller, command.Command) {
			nodes(w, n)
			return w.caller(1), &command.CloseSession{}
		}},
		{command.KindAttachSession, "znodes", func(w *world, n int) (command.Caller, command.Command) {
			nodes(w, n)
			return command.Caller{}, &command.AttachSession{ID: 1, Password: passwordOf(1), Timeout: 1}
		}},
		{command.KindOpenSession, "sessions that are there", func(w *world, n int) (command.Caller, command.Command) {
			for i := range n {
				w.open(int64(id + 1 + i))
			}
			return command.Caller{}, &command.OpenSession{ID: id, Timeout: 1}
		}},
	}
}
