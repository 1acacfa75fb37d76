package tool

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// crew is a cluster of members whose answers a test can change. n1 is the leader, and everything is healthy.
type crew struct {
	urls    []string
	servers []*httptest.Server
	told    []api.Status
}

func newCrew(t *testing.T, members int) *crew {
	t.Helper()
	c := &crew{told: make([]api.Status, members)}
	now := time.Now()
	var list []api.Member
	for i := range members {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			s := c.told[i]
			s.Time = s.Time.Add(time.Since(now))
			_ = json.NewEncoder(w).Encode(s)
		}))
		t.Cleanup(server.Close)
		c.servers, c.urls = append(c.servers, server), append(c.urls, server.URL)
		id := api.ID(0xa + i)
		list = append(list, api.Member{
			ID: id, Name: "n" + string(rune('1'+i)), Role: "voter", PeerURLs: []string{server.URL}, ClientURLs: []string{server.URL}, Missing: new(uint64), Present: new(true),
		})
		c.told[i] = api.Status{Time: now, Member: api.MemberStatus{
			ID: id, Name: list[i].Name, Version: "1.0.0", Started: now.Add(-time.Hour), Understands: 6, Committed: 100, Applied: 100, Disk: api.DiskStatus{Free: 10 << 30, Reserve: 1 << 30},
		}}
	}
	for i := range c.told {
		c.told[i].Cluster = api.ClusterStatus{ID: 0xc, Leader: 0xa, Members: list, Level: 6, Revision: 7, Compacted: -1, Quotas: []api.Quota{
			{For: "keys", Flag: "quota-backend-bytes", Used: 1 << 20, Max: 1 << 30}, {For: "znodes", Flag: "tree-quota-bytes", Used: 1 << 20, Max: 1 << 30},
		}}
	}
	return c
}

// stop stops a member, and the leader notices it.
func (c *crew) stop(member int) {
	c.servers[member].Close()
	list := slices.Clone(c.told[0].Cluster.Members)
	list[member].Present = new(false)
	c.told[0].Cluster.Members = list
}

// call runs a command of this package, and returns its exit status and output.
func call(t *testing.T, args ...string) (status int, out string) {
	t.Helper()
	var buffer bytes.Buffer
	for _, c := range Commands() {
		if c.Name() != args[0] {
			continue
		}
		c.SetArgs(args[1:])
		c.SetOut(&buffer)
		c.SetErr(&buffer)
		c.SilenceErrors, c.SilenceUsage = true, true
		err := c.ExecuteContext(t.Context())
		if own := (interface{ ExitStatus() int })(nil); errors.As(err, &own) {
			return own.ExitStatus(), buffer.String()
		}
		if err != nil {
			return 1, buffer.String() + err.Error()
		}
		return 0, buffer.String()
	}
	t.Fatalf("there is no command %s", args[0])
	return 0, ""
}

// TestStatusOfFollower: the servers of a zoo.cfg can only be asked on their own machines. A follower knows the others
// by its connections.
func TestStatusOfFollower(t *testing.T) {
	for _, c := range []struct {
		up     bool
		status int
		says   []string
	}{
		{true, 0, []string{"Healthy", "server.3  voter   runs"}},
		{false, 7, []string{"server.3 is down or cannot be reached.", "with the number 3 in its file myid"}},
	} {
		members := newCrew(t, 3)
		list := members.told[1].Cluster.Members
		for i := range list {
			list[i].Name, list[i].ClientURLs, list[i].Missing, list[i].Present = "server."+string(rune('1'+i)), nil, nil, nil
		}
		members.told[1].Member.Links = []api.Link{{To: 0xa, Up: true}, {To: 0xc, Up: c.up}}
		status, out := call(t, "status", "--endpoints", members.urls[1])
		if status != c.status {
			t.Errorf("status %d, want %d", status, c.status)
		}
		for _, says := range c.says {
			if !strings.Contains(out, says) {
				t.Errorf("no %q in\n%s", says, out)
			}
		}
	}
}

// TestStatus: each problem has its text and its exit status, and a healthy cluster has none.
func TestStatus(t *testing.T) {
	for _, c := range []struct {
		name   string
		wrong  func(c *crew)
		status int
		head   string
		says   []string
	}{
		{"healthy", func(*crew) {}, 0, "Healthy", nil},
		{"one down", func(c *crew) { c.stop(2) }, 7, "Works, but one more failure would stop it", []string{"2 of 3 voters are there", "Start n3", "n3 is down", "okapi member replace n3 NEW --peer-urls URL --endpoints="}},
		{"two down", func(c *crew) { c.stop(1); c.stop(2); c.told[0].Cluster.Leader = 0 }, 5, "No leader: writes wait", []string{"2 of 3 voters are needed, and n2 and n3 cannot be reached"}},
		{"disk low", func(c *crew) { c.told[1].Member.Disk.Low = true }, 7, "Works, and one thing needs attention", []string{"The disk of n2 is nearly full: 10GiB are free, and --disk-reserve is 1.0GiB"}},
		{"alarm", func(c *crew) { c.told[0].Cluster.Alarms = []api.Alarm{{Member: 0xa, Type: "NOSPACE"}} }, 7, "Refuses writes that need space for keys", []string{"okapi compact latest"}},
		{"expired certificate", func(c *crew) {
			c.told[2].Member.Certificates = []api.Certificate{{Port: "etcd", Ends: time.Now().Add(-time.Hour)}}
		}, 7, "Works, and one thing needs attention", []string{"The certificate that n3 shows to etcd clients has expired"}},
		{"behind", func(c *crew) {
			c.told[0].Member.Committed, c.told[0].Member.Applied, c.told[2].Member.Applied = 10_000, 10_000, 9_000
		}, 7, "Works, and one thing needs attention", []string{"n2 lacks 9900 log entries"}},
		{"old backup", func(c *crew) { c.told[1].Member.LastBackup = time.Now().Add(-72 * time.Hour) }, 7, "Works, and one thing needs attention", []string{"The last backup was made 3d0h ago", "okapi snapshot save"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			members := newCrew(t, 3)
			c.wrong(members)
			status, out := call(t, "status", "--timeout="+waittest.Deadline.String(), "--endpoints="+members.urls[0])
			if head, _, _ := strings.Cut(out, "\n"); status != c.status || head != c.head {
				t.Errorf("status %d and %q, want %d and %q\n%s", status, head, c.status, c.head, out)
			}
			for _, want := range c.says {
				if !strings.Contains(out, want) {
					t.Errorf("it does not say %q:\n%s", want, out)
				}
			}
			if c.status == 0 && strings.Contains(out, "attention") {
				t.Errorf("a healthy cluster:\n%s", out)
			}
		})
	}
}

// TestStatusOfTwoClusters: servers that were each started alone are separate clusters, and status says so.
func TestStatusOfTwoClusters(t *testing.T) {
	one, other := newCrew(t, 1), newCrew(t, 1)
	other.told[0].Member.ID, other.told[0].Member.Name, other.told[0].Cluster.Leader = 0x2a, "other", 0x2a
	other.told[0].Cluster.Members[0].ID = 0x2a
	status, out := call(t, "status", "--endpoints", one.urls[0]+","+other.urls[0])
	if want := "Not all endpoints belong to this cluster: other at " + other.urls[0]; status != 7 || !strings.Contains(out, want) {
		t.Errorf("status %d, want 7 and %q in\n%s", status, want, out)
	}
}

// TestStatusForPrograms: a member that does not answer is a row with a reason, and no error.
func TestStatusForPrograms(t *testing.T) {
	members := newCrew(t, 3)
	members.stop(1)
	status, out := call(t, "status", "-o", "json", "--timeout="+waittest.Deadline.String(), "--endpoints="+members.urls[2])
	var o overview
	if err := json.Unmarshal([]byte(out), &o); err != nil || status != 7 || o.Healthy || len(o.Members) != 3 {
		t.Fatalf("status %d, %v\n%s", status, err, out)
	}
	if m := o.Members[1]; m.Name != "n2" || m.Status != nil || m.Error == "" {
		t.Errorf("the member that is down: %+v", m)
	}
	if m := o.Members[2]; m.Status == nil || m.Status.Applied != 100 || o.Cluster.Revision != 7 {
		t.Errorf("one that is there: %+v", m)
	}
}

// TestStatusBehindProxy: if only a follower can be reached, for example through a proxy, status does not say that the
// cluster has stopped, because the follower knows a leader.
func TestStatusBehindProxy(t *testing.T) {
	c := newCrew(t, 3)
	list := slices.Clone(c.told[1].Cluster.Members)
	for i := range list {
		list[i].Missing, list[i].Present = nil, nil // Only the leader knows them.
	}
	c.told[1].Cluster.Members = list
	c.servers[0].Close()
	c.servers[2].Close()
	for _, command := range []string{"status", "doctor"} {
		status, out := call(t, command, "--endpoints", c.urls[1])
		if status != 7 || strings.Contains(out, "critical") || !strings.Contains(out, "n1 leads, as other members say, but does not answer here at "+c.urls[0]) || !strings.Contains(out, "n3 does not answer here") {
			t.Errorf("%s exits with %d:\n%s", command, status, out)
		}
	}
}

// TestStatusOfOlderMembers: members of a version that cannot say how it is are named with what helps.
func TestStatusOfOlderMembers(t *testing.T) {
	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/members") {
			http.NotFound(w, r)
			return
		}
		_, _ = io.WriteString(w, "{}") // The client notices an error.
	}))
	defer older.Close()
	if status, out := call(t, "status", "--endpoints", older.URL); status != 1 || !strings.HasSuffix(out, older.URL+": it runs an older version, which cannot say how it is: use okapi member list") {
		t.Errorf("an older member alone: status %d\n%s", status, out)
	}
	members := newCrew(t, 3)
	members.advertise(2, older.URL)
	members.advertise(1, members.urls[0])
	status, out := call(t, "status", "--endpoints", members.urls[0])
	for _, want := range []string{"n3 runs an older version, which cannot say how it is.", "n2 runs, but does not answer here at " + members.urls[0] + ": another member answers at its client URL."} {
		if status != 7 || !strings.Contains(out, want) {
			t.Errorf("status %d, want 7 and %q in\n%s", status, want, out)
		}
	}
}
