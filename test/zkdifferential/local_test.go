package zkdifferential

import (
	"fmt"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// locals returns ensembles of n ZooKeepers and of n okapis with local sessions, which at first only one server knows.
func locals(t *testing.T, n int, upgrading bool) map[string]*harness.Cluster {
	real := harness.NewEnsemble(t, harness.RequireJars(t), n, harness.LikeOkapi...)
	for _, m := range real.Members {
		harness.Configure(m, "localSessionsEnabled=true", fmt.Sprintf("localSessionsUpgradingEnabled=%v", upgrading), "standaloneEnabled=false")
	}
	flags := append(slices.Clone(harness.LikeZooKeeper), "--zookeeper-local-sessions", fmt.Sprintf("--zookeeper-local-sessions-upgrading=%v", upgrading))
	return map[string]*harness.Cluster{"zookeeper": real, "okapi": harness.NewCluster(t, tools, n, flags...)}
}

// waitLocal waits until new sessions are local. okapi's members must first know that all of them support this.
func (k *kit) waitLocal() {
	k.Helper()
	k.control = k.open()
	waittest.Until(k.T, "a session costs no zxid", func() bool {
		before := k.control.zxid()
		k.open().do(request{op: opClose})
		return k.control.zxid() == before
	})
}

// TestLocalSessions checks that a session that only reads uses no zxid, and that only one server knows it. With its
// first ephemeral znode the others must learn of it, or the znode must be refused.
func TestLocalSessions(t *testing.T) {
	for _, upgrading := range []bool{true, false} {
		for name, c := range locals(t, 2, upgrading) {
			t.Run(fmt.Sprintf("%s/upgrading=%v", name, upgrading), func(t *testing.T) {
				c.Start()
				defer c.Kill()
				k := &kit{T: t, okapi: name == "okapi", member: c.Leader()}
				k.waitLocal()
				const granted, gone = "connect timeout:40000 session:true 16 bytes, zero: false readOnly:0", "connect timeout:0 session:false 16 bytes, zero: true readOnly:0"
				connect := func(s *seat, of *seat, want ...string) {
					t.Helper()
					if got := s.connect(of.session, append([]byte(nil), of.password...), &step{timeout: 40_000}); !slices.Equal(got, want) {
						t.Errorf("got %q, want %q", got, want)
					}
				}
				before := k.control.zxid()
				s, other := k.open(), &seat{&client{address: c.Others(k.member)[0].ZooKeeper}, k}
				s.want(request{op: opExists, path: "/n", watch: true}, "exists -101")
				s.drop()
				connect(s, s, granted)
				connect(other, s, gone, "end")
				if used := k.control.zxid() - before; used != 0 {
					t.Errorf("a session that reads has used %d zxids", used)
				}

				s.want(request{op: opCreate, path: "/n", acl: openACL}, `create 0 "/n"`)
				multi := request{op: opMulti, ops: []request{{op: opDelete, path: "/n", version: -1}, {op: opCreate, path: "/e", flags: 1, acl: openACL}, {op: opDelete, path: "/none"}}}
				if !upgrading {
					s.want(multi, "multi 0 type -1 done 0 err 0 0 type -1 done 0 err -120 -120 type -1 done 0 err -2 -2 type -1 done 1 err -1")
					s.want(request{op: opCreate, path: "/e", acl: openACL, flags: 1}, "create -120")
					s.want(request{op: opCreate2, path: "bad", acl: openACL, flags: 3}, "create2 -120")
					s.want(request{op: opCreate, path: "/m", acl: openACL, flags: 2}, `create 0 "/m0000000001"`)
					return
				}
				s.want(multi, "multi 0 type -1 done 0 err 0 0 type -1 done 0 err 0 0 type -1 done 0 err -101 -101 type -1 done 1 err -1")
				s.want(request{op: opCreate, path: "/e", acl: openACL, flags: 1}, `create 0 "/e"`)
				if owner := k.control.stat("/e")["ephemeralOwner"]; owner != s.session {
					t.Errorf("/e belongs to %#x, want %#x", owner, s.session)
				}
				connect(other, s, granted)
				other.want(request{op: opGetEphemerals, path: "/"}, `getEphemerals 0 1 ["/e"]`)
				other.want(request{op: opClose}, "closeSession 0", "end")
				k.control.want(request{op: opSync, path: "/"}, `sync 0 "/"`)
				k.control.want(request{op: opExists, path: "/e"}, "exists -101")
			})
		}
	}
}
