package server

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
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
		m := &member{founding: founding, agreed: c.agreed, identity: cluster.Identity{MemberID: c.id}}
		if got := m.founders(); len(got) != c.want {
			t.Errorf("%s: it begins with %v, want %d founders", name, got, c.want)
		}
	}
}

// TestNewAddressIsNoMistake: a member that has data starts at a new address, with its former --initial-cluster.
func TestNewAddressIsNoMistake(t *testing.T) {
	m := assembled(t, load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4"), nil)
	log := new(lines)
	m.log = slog.New(slog.NewTextHandler(log, nil))
	m.cfg.InitialAdvertisePeerURLs = []string{"http://127.0.0.1:5"}
	if err := m.compareFlags(membersOf(m.replica)); err != nil || log.String() != "" {
		t.Errorf("%v, and the log says %q", err, log)
	}
}

// TestDirectoryOfAnother: a member does not start with the data of another member of its cluster. The error says what
// was exchanged.
func TestDirectoryOfAnother(t *testing.T) {
	flags := load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4")
	for _, c := range []struct {
		cfg  config.Config
		want string
	}{
		{flags, "data directory /data belongs to member %x (\"n1\"), not to member %x (\"n2\") of the same cluster: give each member its own --data-dir. If disks were swapped, swap them back"},
		{ensemble(t, "1", "0.0.0.0:2888:3888", "zoo2:2888:3888"), "data directory /d/okapi belongs to server.1, but the file myid says that this is server.2: correct myid, or swap the disks back. Only if the directory is a copy, start with a new --data-dir"},
	} {
		m := assembled(t, c.cfg, nil)
		members := membersOf(m.replica)
		log := new(lines)
		m.log = slog.New(slog.NewTextHandler(log, nil))
		if err := errors.Join(m.refuseSwapped(), m.compareFlags(members)); err != nil || log.String() != "" {
			t.Errorf("its own directory: %v, and the log says %q", err, log)
		}
		for i := range members.Members {
			if one := members.Members[i]; one.ID != m.identity.MemberID {
				m.founding.Self, m.cfg.Name = one, one.Name
			}
		}
		want := c.want
		if strings.Contains(want, "%x") {
			want = fmt.Sprintf(want, m.identity.MemberID, m.founding.Self.ID)
		}
		if err := m.refuseSwapped(); err == nil || err.Error() != want {
			t.Errorf("that of another member: %v\nwant %s", err, want)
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

// A member that has founded a cluster of its own by mistake warns that the others in its flags do not belong to it.
func TestOtherClusterIsWarned(t *testing.T) {
	const self, other = "http://10.0.0.1:2380", "http://10.0.0.2:2380"
	for _, c := range []struct {
		initial string
		members []string
		warned  bool
	}{
		{"n1=" + self, []string{self}, false},
		{"n1=" + self + ",n2=" + other, []string{self}, true},
		{"n1=" + self + ",n2=HTTP://N2.example:2380", []string{self, "http://n2.example:2380"}, false},
		{"n1=" + self + ",n2=" + other, []string{self, other}, false},
		{"n1=" + self + ",n2=" + other + ",n3=http://10.0.0.3:2380", []string{self, other}, false},
	} {
		var out bytes.Buffer
		m := member{
			cfg: load(t, "name=n1", "initial-advertise-peer-urls="+self, "initial-cluster="+c.initial), log: slog.New(slog.NewTextHandler(&out, nil)),
			identity: cluster.Identity{Name: "n1"},
		}
		var members state.Membership
		for _, url := range c.members {
			members.Members = append(members.Members, state.Member{PeerURLs: []string{url}})
		}
		m.warnOtherCluster(members, func([]config.Member) []joinAnswer { return nil })
		if warned := out.Len() > 0; warned != c.warned {
			t.Errorf("%s in a cluster of %v: it says %q", c.initial, c.members, out.String())
		}
	}
}

// The member with the only data advises to keep them, and how to add the members without data.
func TestAdviceForOtherCluster(t *testing.T) {
	others := []config.Member{{Name: "n2", PeerURLs: []string{"http://n2:2380"}}, {Name: "n3", PeerURLs: []string{"http://n3:2380"}}}
	empty, used := transport.JoinResponse{Status: transport.JoinFounding}, transport.JoinResponse{Status: transport.JoinUnknown, Text: dataPrefix + "3 keys"}
	silent := joinAnswer{from: "n2", err: errors.New("connection refused")}
	for want, answers := range map[string][]joinAnswer{
		"they have no data. Keep those of this member":         {{from: "n2", JoinResponse: empty}, {from: "n3", JoinResponse: empty}},
		"command okapi member add n3 --peer-urls":              {silent, {from: "n3", JoinResponse: empty}},
		"they have data too, of another cluster. Keep both":    {{from: "n2", JoinResponse: empty}, {from: "n3", JoinResponse: used}},
		"member n3 data 3 keys":                                {silent, {from: "n3", JoinResponse: used}},
		"they do not answer, so its data may be the only ones": {silent},
	} {
		advice, details := adviseOtherCluster(others, answers)
		if text := fmt.Sprint(advice, " ", details); !strings.Contains(strings.ReplaceAll(text, "[", ""), want) {
			t.Errorf("it says %q, want %q", text, want)
		}
	}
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
