package tool

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/cli/load"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// busyReport returns the report of a healthy cluster that has all fields set.
func busyReport() *health.Report {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	r := &health.Report{At: now, Flags: " --endpoints=a:1", Cluster: api.ClusterStatus{
		Leader: 1, Revision: 7, Keys: 3, Nodes: 4, Sessions: 5, Leases: 6, Level: 7, Compacted: 2, TreeHistoryMS: 26 * time.Hour.Milliseconds(),
		Quotas: []api.Quota{{For: "keys", Flag: "quota-backend-bytes", Used: 10, Max: 1000}, {For: "znodes", Flag: "tree-quota-bytes", Used: 10, Max: -1}},
	}}
	for i := range 3 {
		m := api.Member{ID: api.ID(i + 1), Name: fmt.Sprint("n", i+1), Role: "voter", ClientURLs: []string{fmt.Sprintf("http://n%d:2379", i+1)}, Missing: new(uint64), Present: new(true)}
		s := &api.MemberStatus{Version: "1.0.0", Started: now.Add(-time.Hour), EtcdClients: i, ZooKeeperClients: 2 * i, Backup: &api.BackupStatus{To: "/mnt/b"}}
		s.Memory.Used = int64(i+1) * 200 << 20
		s.Disk = api.DiskStatus{Free: 10 << 30, Reserve: 1 << 30, HistorySince: now.Add(time.Duration(-i-1) * time.Hour), HistoryBytes: 1 << 20}
		s.Certificates = []api.Certificate{{Port: "etcd", Ends: now.Add(time.Duration(40-i) * 24 * time.Hour)}, {Port: "peers", Ends: now.Add(50 * 24 * time.Hour)}}
		r.Members = append(r.Members, health.Member{Member: m, Status: s, Answer: health.Answer{Status: api.Status{Time: now}}})
	}
	r.Members[0].Status.LastBackup, r.Members[1].Status.LastBackup = now.Add(-2*time.Second), now.Add(-3*time.Hour)
	r.Members[0].Status.Backup = &api.BackupStatus{To: "/mnt/b", Active: true, LagMS: 2000, Verified: now.Add(-5 * time.Hour)}
	return r
}

// someTraffic returns the traffic of two members.
func someTraffic() []api.Traffic {
	put, get := api.Tally{Protocol: "etcd", Name: "Put", Count: 10, TotalMS: 50, LongestMS: 9}, api.Tally{Protocol: "etcd", Name: "Range", Count: 15, TotalMS: 30, LongestMS: 4}
	other := api.Tally{Protocol: "zookeeper", Name: "Put", Count: 12, TotalMS: 12, LongestMS: 1}
	a, b := api.Tally{Protocol: "etcd", Name: "key:a\x1b", Count: 3, TotalMS: 3, LongestMS: 3}, api.Tally{Protocol: "zookeeper", Name: "/b", Count: 4, TotalMS: 8, LongestMS: 7}
	again := put
	again.LongestMS = 2
	slow := func(ms float64) api.Request {
		return api.Request{Protocol: "etcd", Kind: "Put", Name: "key:a", Client: "10.0.0.7", TookMS: ms}
	}
	return []api.Traffic{
		{Seconds: 2, Requests: []api.Tally{get, other}, Names: []api.Tally{a, b}, Clients: []api.Tally{{Protocol: "etcd", Name: "10.0.0.7", Count: 25, TotalMS: 80, LongestMS: 9}}, Slowest: []api.Request{slow(9), slow(1)}},
		{Seconds: 4, Requests: []api.Tally{put, again}, Names: []api.Tally{a}, Slowest: []api.Request{slow(5)}},
	}
}

// holdings serves the answers of two members about sessions, leases and locks, by request. The client is connected to
// the second one.
func holdings(t *testing.T) (endpoint string) {
	t.Helper()
	members, list := api.Members{}, []api.Session{{ID: "0x51", TimeoutMS: 4000, HeardMS: new(int64(1340)), Ephemerals: 2}, {ID: "0x52", TimeoutMS: 90_000}}
	known := list[0]
	known.Connection = &api.Connection{Member: "n2", Address: "10.0.0.7:5", Watches: 3, Identities: []string{"ip:10.0.0.7", "digest:ann"}}
	first, second := api.Contender{Name: api.Name{Path: "/lock/1"}, Holds: true, Label: "web-1", Owner: "51", Token: 7}, api.Contender{Name: api.Name{Path: "/lock/2"}, Shares: true, Owner: "52", Token: 8}
	left := int64(2500)
	lease := api.Lease{ID: "e1", TTLMS: 9000, LeftMS: &left, Keys: 2}
	one, owned := lease, list[0]
	one.Names, owned.Nodes = []api.Name{{Key: "a"}, {Path: "/b"}}, []api.Name{{Path: "/a"}, {Path: "/b"}}
	for i := range 2 {
		own := list
		if i == 1 {
			own = []api.Session{known}
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			out := json.NewEncoder(w)
			send := func(all ...any) {
				for _, v := range all {
					_ = out.Encode(v) // A missing answer shows in the table.
				}
			}
			switch strings.TrimSuffix(strings.TrimPrefix(r.URL.RequestURI(), "/okapi/v1/"), "?") {
			case "members":
				send(members)
			case "sessions":
				send(list[0], list[1])
			case "sessions?here=true&stale=true":
				if i == 1 {
					send(own[0])
				}
			case "sessions?id=0x51":
				send(owned)
			case "leases":
				send(lease, api.Lease{ID: "e2", TTLMS: 60_000})
			case "leases?id=e1":
				send(one)
			case "locks", "locks?name=%2Flock":
				send(api.Lock{Name: api.Name{Path: "/lock"}, Kind: api.ReadWrite, Library: api.Curator, Contenders: []api.Contender{first, second}})
			default:
				http.NotFound(w, r)
			}
		}))
		t.Cleanup(server.Close)
		members.Members = append(members.Members, api.Member{ID: api.ID(i + 1), Name: fmt.Sprint("n", i+1), ClientURLs: []string{server.URL}})
	}
	return members.Members[0].ClientURLs[0]
}

// showBench prints the results of a mix of workloads.
func showBench(s *session) error {
	get, _ := load.Find("get", false)
	put, _ := load.Find("put", false)
	r := &load.Result{Times: make([]load.Histogram, 2), Elapsed: 2 * time.Second, Errors: map[string]int64{"it broke": 3}}
	for i := range 1000 {
		r.Times[i%2].Add(time.Duration(i*i) * time.Microsecond)
	}
	b := benchRun{session: s}
	out := b.beginFigures()
	err := b.show(out, &measurement{name: "get=7,put=3", plan: load.Plan{Mix: []load.Share{{Workload: get, Weight: 7}, {Workload: put, Weight: 3}}}}, r)
	return errors.Join(err, out.end())
}

// TestEveryTable compares the tables of a cluster, its traffic, sessions, leases and locks with testdata/tables.txt.
func TestEveryTable(t *testing.T) {
	var out strings.Builder
	s, troubled := &session{format: formatTable, out: &out, errs: &out}, busyReport()
	troubled.Members[0].Status, troubled.Members[0].Present = nil, new(false)
	troubled.Members[1].Status.WaitsFor, troubled.Members[2].Role = "the others", "learner"
	troubled.Cluster.Alarms = []api.Alarm{{Member: 1, Type: "NOSPACE"}, {Member: 2, Type: "CORRUPT"}}
	troubled.Members[1].Status.LastBackup = time.Time{}
	for _, v := range []*health.Report{busyReport(), troubled} {
		o := newOverview(v, v.Check())
		out.WriteString("$ okapi status\n")
		if err := o.print(s, &out); err != nil {
			t.Error(err)
		}
	}
	for _, rows := range []int{10, 1} {
		fmt.Fprintf(&out, "$ okapi top --rows %d\n", rows)
		if err := printTraffic(&out, merged(someTraffic()), rows); err != nil {
			t.Error(err)
		}
	}
	if err := printTraffic(&out, &api.Traffic{Seconds: 2}, 1); err != nil {
		t.Error(err)
	}
	for _, format := range []string{formatTable, formatJSON} {
		fmt.Fprintf(&out, "$ okapi bench --mix get=7,put=3 -o %s\n", format)
		if err := showBench(&session{format: format, out: &out, errs: &out}); err != nil {
			t.Error(err)
		}
	}
	endpoint := holdings(t)
	for _, line := range []string{"sessions", "sessions 0x51", "sessions -o jsonl", "leases", "leases e1", "leases -o jsonl", "locks", "locks /lock -o yaml", "leases a b"} {
		shown, err := okapi(t, endpoint, strings.Fields(line)...)
		fmt.Fprintf(&out, "$ okapi %s\n%s", line, shown)
		if err != nil {
			fmt.Fprintln(&out, err)
		}
	}
	goldenfile.Compare(t, "testdata/tables.txt", out.String(), "Accept it only if no script breaks.")
}
