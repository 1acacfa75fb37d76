package server

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestTwoSpellingsOfOneAddress: the flags of a member, and the command that adds it, may each write its IP address in
// another way.
func TestTwoSpellingsOfOneAddress(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		const short, long = "http://[fd00::a]:2380", "http://[FD00:0:0:0:0:0:0:000A]:2380"
		first := seek(t, "n1", "127.0.0.1")
		first.start(t, "initial-cluster=n1=http://[::ffff:127.0.0.1]"+first.peer[len("127.0.0.1"):])
		await(t, first.ready)
		conn := dialEtcd(t, first.client)
		defer conn.Close()
		_, err := pb.NewClusterClient(conn).MemberAdd(t.Context(), &pb.MemberAddRequest{PeerURLs: []string{long}, IsLearner: true})
		must(t, err)
		second := seek(t, "n2", "127.0.0.1", "listen-peer-urls="+short, "initial-advertise-peer-urls="+short)
		second.start(t, "initial-cluster=n1=http://"+first.peer+",n2="+long)
		await(t, second.ready)
	})
}
