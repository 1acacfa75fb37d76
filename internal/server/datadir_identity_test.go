package server

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestFoundersOfAMember: a member begins with the founders only if the result of the agreement names it with its data
// directory. Older releases agree on nothing, and begin with the derived id.
func TestFoundersOfAMember(t *testing.T) {
	founding := cluster.Founding{ClusterID: 9, Self: state.Member{ID: 1}, Members: []state.Member{{ID: 1}, {ID: 2}}}
	self := cluster.FounderDirectory{Member: 1, Directory: 5}
	named := cluster.Acceptor{Derived: 9, Self: self, Value: cluster.FoundingValue{Cluster: 77, Founders: []cluster.FounderDirectory{self}}}
	older, replaced, elsewhere := named, named, named
	older.Value, replaced.Self.Directory, elsewhere.Derived = cluster.FoundingValue{Cluster: 9}, 6, 8
	for name, c := range map[string]struct {
		agreed cluster.Acceptor
		id     uint64
		want   int
	}{"named": {named, 1, 2}, "older release": {older, 1, 2}, "another directory": {replaced, 1, 0}, "another cluster": {elsewhere, 1, 0}, "another member": {named, 2, 0}} {
		m := &member{Member: &boot.Member{Founding: founding, Agreed: c.agreed, Identity: cluster.Identity{MemberID: c.id}}}
		if got := m.Founders(); len(got) != c.want {
			t.Errorf("%s: it begins with %v, want %d founders", name, got, c.want)
		}
	}
}

// A member starts with flags that were updated after a change of members, even if no snapshot has that change yet.
func TestFlagsFollowAChangeOfMembers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address, peer, added := freeAddress(t), "http://"+freeAddress(t), "http://"+freeAddress(t)
		flags := []string{
			"data-dir=" + t.TempDir(), "name=n1", "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=" + peer,
		}
		runMember(t, address, flags, func(conn *grpc.ClientConn) {
			if _, err := pb.NewClusterClient(conn).MemberAdd(t.Context(), &pb.MemberAddRequest{PeerURLs: []string{added}, IsLearner: true}); err != nil {
				t.Fatal(err)
			}
		})
		runMember(t, address, append(flags, "initial-cluster=n1="+peer+",n2="+added), func(conn *grpc.ClientConn) {
			list, err := pb.NewClusterClient(conn).MemberList(t.Context(), &pb.MemberListRequest{Linearizable: true})
			if err != nil || len(list.GetMembers()) != 2 {
				t.Errorf("members %v, %v", list, err)
			}
		})
	})
}

// A member without data may have the same name or peer URLs as the member that it asks, such as localhost. It is still
// another member, and does not get the id of that one.
func TestJoinerThatLooksLikeTheAsked(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address, peer := freeAddress(t), "http://"+freeAddress(t)
		flags := []string{"data-dir=" + t.TempDir(), "name=n1", "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=" + peer}
		runMember(t, address, flags, func(*grpc.ClientConn) {
			for name, url := range map[string]string{"n1": "http://" + freeAddress(t), "n2": peer} {
				r, err := transport.AskToJoin(t.Context(), peer, transport.JoinRequest{Name: name, URLs: []string{url}, Dial: dialerOf(t), DialTimeout: waittest.Deadline, Timeout: waittest.Deadline})
				if err != nil || r.Status != transport.JoinUnknown {
					t.Errorf("%s at %s: %+v, %v", name, url, r, err)
				}
			}
		})
	})
}

// A member that has moved starts at the new address, whether or not the cluster knows it already. If it is alone, it
// tells the cluster itself. The flags for the founding do not matter any more.
func TestFlagsFollowAMove(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address, told := freeAddress(t), "http://"+freeAddress(t)
		flags := []string{"data-dir=" + t.TempDir(), "name=n1", "listen-client-urls=http://" + address, "listen-zookeeper="}
		runMember(t, address, append(flags, "listen-peer-urls=http://"+freeAddress(t)), func(conn *grpc.ClientConn) {
			c := pb.NewClusterClient(conn)
			list, err := c.MemberList(t.Context(), &pb.MemberListRequest{})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.MemberUpdate(t.Context(), &pb.MemberUpdateRequest{ID: list.GetMembers()[0].GetID(), PeerURLs: []string{told}}); err != nil {
				t.Fatal(err)
			}
		})
		for _, url := range []string{told, "http://" + freeAddress(t)} {
			runMember(t, address, append(flags, "listen-peer-urls="+url), func(*grpc.ClientConn) {
				waitForURL(t, address, url)
			})
		}
		url := "http://" + freeAddress(t)
		for _, other := range [][]string{
			{"name=n2", "listen-peer-urls=" + url},
			{"listen-peer-urls=" + url, "initial-cluster=n1=" + url + ",n2=http://" + freeAddress(t)},
			{"listen-peer-urls=" + url, "initial-cluster=n3=http://" + freeAddress(t), "initial-cluster-token="},
		} {
			runMember(t, address, append(flags, other...), func(conn *grpc.ClientConn) {
				list, err := pb.NewClusterClient(conn).MemberList(t.Context(), &pb.MemberListRequest{Linearizable: true})
				if err != nil || len(list.GetMembers()) != 1 {
					t.Errorf("with %s: members %v, %v", other, list, err)
				}
			})
		}
	})
}
