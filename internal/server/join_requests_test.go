package server

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestEmptyMemberNeedsMajority: n1 and n3 acknowledge a write while n2 is cut off. n2 has never seen n3. Then n3 loses
// its disk, and n1 stops. n2 must not let the empty n3 in: together they would serve without the write.
func TestEmptyMemberNeedsMajority(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		first, second, third := r.members[0], r.members[1], r.members[2]
		links := newPartitions(t, first, second, third)
		links.cut(second, third)
		first.start(t, r.founds, "initial-cluster-wait=1s")
		second.start(t, r.founds, "initial-cluster-wait=1s")
		r.serve(1)
		r.serve(2)
		r.lead(1)
		third.start(t, r.founds)
		r.serve(3)
		links.cut(first, second)
		waittest.Until(t, "n1 and n3 acknowledge a write", func() bool {
			_, err := r.keys(3).Put(t.Context(), &pb.PutRequest{Key: []byte("b")})
			return err == nil
		})
		must(t, third.stop(), first.stop())
		links.heal()
		third.start(t, r.founds, "data-dir="+t.TempDir())
		third.log.Wait(t, "the cluster has data but does not serve")
		_ = third.stop() // Its start is canceled.
		first.start(t, r.founds)
		r.serve(1)
		if !r.has(2, "b") {
			t.Error("an acknowledged write is lost")
		}
	})
}

// TestNewVoterCompletesMajority: a cluster of one has no majority after it has added a voter, and lets that one in.
func TestNewVoterCompletesMajority(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		first, second := seek(t, "n1", "127.0.0.1"), seek(t, "n2", "127.0.0.1")
		first.start(t)
		await(t, first.ready)
		conn := dialEtcd(t, first.client)
		defer conn.Close()
		_, err := pb.NewClusterClient(conn).MemberAdd(t.Context(), &pb.MemberAddRequest{PeerURLs: []string{"http://" + second.peer}})
		must(t, err)
		first.log.Wait(t, "quorum is lost")
		second.start(t, "initial-cluster=n1=http://"+first.peer+",n2=http://"+second.peer)
		await(t, second.ready)
	})
}
