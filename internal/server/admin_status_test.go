package server

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/server/certs"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/server/upkeep"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/zk"
)

// TestStatus: a member reports its own status and that of the cluster.
func TestStatus(t *testing.T) {
	t.Parallel()
	folder, address, zooKeeper := t.TempDir(), freeAddress(t), freeAddress(t)
	flags := []string{
		"data-dir=" + folder, "name=n1", "listen-client-urls=http://" + address, "listen-zookeeper=" + zooKeeper, "listen-peer-urls=http://" + freeAddress(t), "tree-history=7m",
	}
	runMember(t, address, flags, func(conn *grpc.ClientConn) {
		if _, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1000)}); err != nil {
			t.Fatal(err)
		}
		if _, err := pb.NewMaintenanceClient(conn).Alarm(t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE}); err != nil {
			t.Fatal(err)
		}
		// The client at the socket comes first, because the next one may keep its connection.
		if n := statusBy(t, socketClient(folder), address).Member.EtcdClients; n != 1 {
			t.Errorf("at the socket, the member says that it has %d etcd clients, want 1", n)
		}
		s := statusAt(t, address)
		m, c := s.Member, s.Cluster
		if m.Name != "n1" || m.ID != c.Leader || m.WaitsFor != "" || m.Version != version.Version || m.EtcdClients != 1 || m.Applied == 0 || m.Disk.Syncs == 0 || time.Since(m.Started) > time.Hour {
			t.Errorf("the member: %+v", m)
		}
		if _, err := os.Stat("/proc/self/status"); err == nil && m.Memory.Used < 1<<20 {
			t.Errorf("its memory: %+v", m.Memory)
		}
		if len(c.Members) != 1 || c.Keys != 1 || c.Revision != 2 || len(c.Alarms) != 1 || c.Alarms[0].Type != "NOSPACE" || c.TreeHistoryMS != 420_000 || c.Quotas[0].Used < 1000 || len(c.Disputes) > 0 {
			t.Errorf("the cluster: %+v", c)
		}
		if len(m.Listeners) != 3 || m.Listeners[2].For != "zookeeper" || !strings.HasPrefix(m.Listeners[0].Address, "127.0.0.1:") || m.Settings["election-timeout"] != "1000" {
			t.Errorf("its doors and settings: %+v %v", m.Listeners, m.Settings)
		}
	})
}

// TestWholeStatus: a member without a leader reports everything that it knows.
func TestWholeStatus(t *testing.T) {
	certificate := certtest.Sign(t, &x509.Certificate{NotAfter: time.Unix(1_800_000_000, 0)}, nil)
	cfg := load(t, "data-dir=/data", "name=n1", "listen-client-urls=https://127.0.0.1:1,http://10.0.0.1:1", "auto-tls=true", "listen-zookeeper=127.0.0.1:2", "listen-zookeeper-secure=127.0.0.1:5",
		"zookeeper-ssl-keystore-location=../support/keystore/testdata/own.jks", "zookeeper-ssl-keystore-password=open sesame",
		"zookeeper-ssl-client-auth=want", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4", "quota-backend-bytes=1GiB", "tree-quota-bytes=-1", "tree-history=1h", "max-leases=7")
	var ids []uint64
	m := assembled(t, cfg, func(members []uint64) []command.Command {
		ids = members
		return []command.Command{
			&command.Put{Key: "a", Value: []byte("value")}, &command.Put{Key: "a"}, &command.Compact{Revision: 2}, &command.LeaseGrant{ID: 1, TTL: 9}, &command.OpenSession{ID: 2, Timeout: 9000}, &command.OpenSession{ID: 3, Timeout: 9000},
			&command.Alarm{Action: command.AlarmActivate, Member: 9, Alarm: command.AlarmCorrupt}, &command.PublishMember{ID: ids[1], Name: "n2", ClientURLs: []string{"http://c:1"}},
			&command.Declare{ID: ids[1], Settings: []command.SettingValue{{Setting: command.SettingQuotaBytes, Value: 2 << 30}, {Setting: command.SettingTreeHistory, Value: 3_600_000}}},
		}
	})
	m.reloads, m.TLS = make(reloads, 2), certs.Set{Etcd: &tls.Config{Certificates: []tls.Certificate{certificate}}}
	m.backedUp.Store(1_650_000_000)
	m.growth.note(sizesAt{time.Unix(1_690_000_000, 0), state.Sizes{Plain: 11, Tree: 12}})
	m.usage.etcd = func() etcd.Usage {
		return etcd.Usage{Connections: 5, Watches: 6, WatchesBehind: 7, WatchStreams: 8, WatchEvents: 9}
	}
	m.usage.zooKeeper = func() zk.Usage { return zk.Usage{Connections: 6, Watches: 8} }
	r := m.reading()
	if diff := cmp.Diff([]telemetry.Peer{{ID: ids[1]}}, r.Peers); diff != "" || r.Voters != 2 || r.VotersPresent != 0 || r.Learner || r.Serves || r.Watches != 6 || r.WatchesBehind != 7 || r.WatchStreams != 8 || r.WatchEvents != 9 {
		t.Errorf("its metrics come from %+v", r)
	}
	got := m.describeToClient()
	one := &got.Member
	if last := len(one.Limits) - 1; one.Limits[last].Flag != api.OpenFiles || one.Limits[last].Used <= 0 || one.Limits[last].Max != host.MaxFiles() {
		t.Errorf("the last of its limits is %+v, want that of open files", one.Limits[last])
	}
	if len(one.Settings) != len(upkeep.CommonSettings(&m.Config)) || one.Settings["max-leases"] != "7" || one.Memory.Max != host.UsableMemory() {
		t.Errorf("it has %d settings, want %d: %v; and its memory is %+v", len(one.Settings), len(upkeep.CommonSettings(&m.Config)), one.Settings, one.Memory)
	}
	one.Limits, one.Settings, one.Memory = one.Limits[:len(one.Limits)-1], nil, api.MemoryStatus{}
	var sizes state.Sizes
	m.replica.Store().Read(func(v state.View) { sizes = v.Sizes() })
	since := time.Unix(1_690_000_000, 0).UTC()
	want := api.Status{
		Forwards: true,
		Time:     time.Unix(1_700_000_000, 0).UTC(),
		Member: api.MemberStatus{
			ID: api.ID(ids[0]), Name: "n1", Version: version.Version, Started: time.Unix(1_600_000_000, 0).UTC(), Understands: command.LevelNewest, Committed: 1, Applied: 1, Reloads: 2,
			WaitsFor: "there is no leader: start the other members; a majority of the voters must run and reach each other",
			Disk:     api.DiskStatus{Free: -1, Reserve: 256 << 20, HistorySince: time.Unix(1_700_000_000, 0).UTC()}, EtcdClients: 4, ZooKeeperClients: 6,
			Limits: []api.Limit{
				{Flag: "max-client-connections", Used: 5, Max: 65536}, {Flag: "max-leases", Used: 1, Max: 7}, {Flag: "zookeeper-max-cnxns", Used: 6, Max: 65536},
				{Flag: "zookeeper-max-sessions", Used: 2, Max: 1 << 20}, {Flag: "zookeeper-max-watches", Used: 8, Max: 4 << 20},
			},
			Certificates: []api.Certificate{{Port: "etcd", Ends: time.Unix(1_800_000_000, 0).UTC()}}, LastBackup: time.Unix(1_650_000_000, 0).UTC(), Links: []api.Link{{To: api.ID(ids[1])}},
			Listeners: []api.Listener{
				{For: "etcd", Address: "127.0.0.1:1", TLS: true}, {For: "etcd", Address: "10.0.0.1:1"}, {For: "peers", Address: "127.0.0.1:3"}, {For: "zookeeper", Address: "127.0.0.1:2"}, {For: "zookeeper", Address: "127.0.0.1:5", TLS: true},
			},
		},
		Cluster: api.ClusterStatus{
			ID: api.ID(m.Agreed.Derived), Level: command.LevelClickHouse, Keys: 1, Nodes: 4, Sessions: 2, Leases: 1, Revision: 3, Compacted: 2, TreeHistoryMS: 3_600_000,
			Members: []api.Member{
				{ID: api.ID(ids[0]), Name: "n1", Role: "voter", PeerURLs: []string{"http://127.0.0.1:3"}},
				{ID: api.ID(ids[1]), Name: "n2", Role: "voter", PeerURLs: []string{"http://127.0.0.1:4"}, ClientURLs: []string{"http://c:1"}},
			},
			Alarms: []api.Alarm{{Member: 9, Type: "CORRUPT"}},
			Quotas: []api.Quota{
				{For: "keys", Flag: "quota-backend-bytes", Used: sizes.Plain, Max: 1 << 30, Before: 11, Since: since}, {For: "znodes", Flag: "tree-quota-bytes", Used: sizes.Tree, Max: -1, Before: 12, Since: since},
			},
			Disputes: []api.Dispute{{Flag: "quota-backend-bytes", Value: "1GiB", Named: map[string]string{"n2": "2GiB"}}},
		},
	}
	if members := want.Cluster.Members; members[0].ID > members[1].ID {
		slices.Reverse(members)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}
	if clients := m.describeMember().Member.EtcdClients; clients != 5 {
		t.Errorf("to a client at the socket it says that it has %d etcd clients, want 5", clients)
	}
}

// statusAt returns the status that a member reports at its port for etcd clients.
func statusAt(t *testing.T, address string) api.Status {
	return statusBy(t, httpClient(t), address)
}

// statusBy returns the status that a member reports to an HTTP client.
func statusBy(t *testing.T, client *http.Client, address string) (s api.Status) {
	t.Helper()
	response, err := client.Get("http://" + address + "/okapi/v1/status")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&s); err != nil {
		t.Fatal(err)
	}
	return s
}
