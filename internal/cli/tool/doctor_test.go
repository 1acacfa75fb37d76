package tool

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestDoctor: each problem is found, with the reason and what to do. A healthy cluster has none.
func TestDoctor(t *testing.T) {
	for _, c := range []struct {
		name   string
		wrong  func(c *crew)
		status int
		says   []string
	}{
		{"healthy", func(*crew) {}, 0, nil},
		{"clocks", func(c *crew) { c.told[1].Time = c.told[1].Time.Add(time.Minute) }, 7, []string{"The clock of n2 is", "or more ahead of that of n", "timedatectl"}},
		{"far away", func(c *crew) {
			c.told[0].Member.Links = []api.Link{{To: 0xb, Up: true, RoundTripMS: 180}, {To: 0xc, Up: true, RoundTripMS: 2}}
			c.told[1].Member.Links = []api.Link{{To: 0xa, Up: true, RoundTripMS: 150}}
			c.told[0].Member.Settings = map[string]string{"heartbeat-interval": "100"}
		}, 7, []string{"between n1 and n2 takes 150ms, longer than --heartbeat-interval (100ms)", "--heartbeat-interval 190 --election-timeout 1900"}},
		{"not linked", func(c *crew) { c.told[2].Member.Links = []api.Link{{To: 0xa}} }, 7, []string{"n3 is not connected to n1, though both run"}},
		{"versions", func(c *crew) { c.told[2].Member.Version = "0.9.0" }, 0, []string{"n3 has 0.9.0, n1 and n2 have 1.0.0"}},
		{"settings", func(c *crew) {
			c.told[0].Member.Settings = map[string]string{"election-timeout": "1000"}
			c.told[1].Member.Settings = map[string]string{"election-timeout": "2000"}
			c.told[0].Cluster.Disputes = []api.Dispute{{Flag: "tree-history", Value: "10m", Named: map[string]string{"n1": "10m", "n2": "1h"}}}
		}, 7, []string{"--election-timeout differs: n1 has 1000, n2 has 2000", "The cluster keeps --tree-history 10m"}},
		{"address of everybody", func(c *crew) {
			c.advertise(1, c.urls[1])
			c.told[0].Cluster.Members[1].PeerURLs = []string{"http://n2.example:2380"} // It is never connected to.
		}, 7, []string{"n2 tells clients to connect to http://127.0.0.1:", "which is their own machine"}},
		{"address of another", func(c *crew) { c.advertise(1, c.urls[1], c.urls[0]) }, 7, []string{"where n1 answers", "--advertise-client-urls"}},
		{"even", func(c *crew) {
			for i := range c.told {
				c.told[i].Cluster.Members = c.told[i].Cluster.Members[:2]
			}
		}, 7, []string{"The cluster has 2 voters, which bear no more failures than 1", "okapi member add NAME --peer-urls URL --endpoints="}},
		{"never saved", func(c *crew) { c.told[0].Member.Started = time.Now().Add(-72 * time.Hour) }, 7, []string{"No backup was made since the members started, 3d0h ago", "--backup-to"}},
		{"grows", func(c *crew) {
			c.told[0].Cluster.Quotas = []api.Quota{{For: "keys", Flag: "quota-backend-bytes", Before: 100 << 20, Used: 200 << 20, Max: 500 << 20, Since: time.Now().Add(-24*time.Hour - time.Second)}}
		}, 7, []string{"The keys will fill their quota of 500MiB in 3d0h"}},
		{"open to all", func(c *crew) {
			c.told[0].Member.Listeners = []api.Listener{{For: "etcd", Address: "0.0.0.0:2379"}, {For: "etcd", Address: "127.0.0.1:2381"}, {For: "peers", Address: "10.0.0.1:2380"}}
		}, 7, []string{"Whoever reaches n1 (0.0.0.0:2379) can read, change and delete everything", "Whoever reaches n1 (10.0.0.1:2380) can pass for a member"}},
		{"one down", func(c *crew) { c.stop(2) }, 7, []string{"n3 is down", "The members that answer have the newest data."}},
		{"swapped", func(c *crew) { c.told[1].Member.Memory.Swapped = 1 << 30 }, 7, []string{"1.0GiB of the memory of n2 are on a disk"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			members := newCrew(t, 3)
			c.wrong(members)
			status, out := call(t, "doctor", "--timeout="+waittest.Deadline.String(), "--endpoints="+members.urls[0])
			if status != c.status {
				t.Errorf("status %d, want %d\n%s", status, c.status, out)
			}
			for _, want := range c.says {
				if !strings.Contains(out, want) {
					t.Errorf("it does not say %q:\n%s", want, out)
				}
			}
			found := strings.Count(out, "\n          ")
			if c.says == nil && found > 0 || c.says != nil && found == 0 || strings.Count(out, "\nok  ") < 8 {
				t.Errorf("%d findings:\n%s", found, out)
			}
		})
	}
}

// advertise changes the URLs that a member advertises to clients.
func (c *crew) advertise(member int, urls ...string) {
	list := slices.Clone(c.told[0].Cluster.Members)
	list[member].ClientURLs = urls
	for i := range c.told {
		c.told[i].Cluster.Members = list
	}
}

// TestDoctorOrder: the worst problem is first, also in JSON.
func TestDoctorOrder(t *testing.T) {
	members := newCrew(t, 3)
	members.told[0].Member.Version = "0.9.0"
	members.told[1].Member.Disk.Low = true
	members.told[2].Member.Certificates = []api.Certificate{{Port: "peers", Ends: time.Now().Add(time.Hour)}}
	_, out := call(t, "doctor", "-o", "json", "--timeout="+waittest.Deadline.String(), "--endpoints="+members.urls[0])
	var d health.Diagnosis
	if err := json.Unmarshal([]byte(out), &d); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var order []string
	for _, f := range d.Findings {
		order = append(order, f.Severity)
	}
	if !slices.Equal(order, []string{api.Critical, api.Warning, api.Note}) || d.Healthy || len(d.Well) < 8 {
		t.Errorf("it finds %+v", d)
	}
}
