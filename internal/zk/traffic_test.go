package zk

import (
	"log/slog"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestTraffic: an operator sees the requests of clients and their znodes while watching, and none from before or after.
func TestTraffic(t *testing.T) {
	options, traffic := everyWord(), &telemetry.Traffic{}
	options.Traffic = traffic
	inside(t, options, func(d *testServer) {
		c := d.login()
		c.want(0, jute.OpCreate, create("/early", ""))
		look := traffic.Begin()
		c.want(0, jute.OpCreate, create("/a", ""))
		c.want(0, jute.OpGetData, watched("/a"))
		c.want(0, jute.OpGetChildren, watched("/"))
		traffic.End(look)
		c.want(0, jute.OpGetData, watched("/a"))
		count := func(all map[telemetry.TallyKey]*telemetry.Tally, name string) int64 {
			if one := all[telemetry.TallyKey{Protocol: telemetry.ProtocolZooKeeper, Name: name}]; one != nil {
				return one.Count
			}
			return 0
		}
		if count(look.Names, "/a") != 2 || count(look.Names, "/") != 1 || count(look.Names, "/early") != 0 || count(look.Kinds, "create") != 1 || count(look.Kinds, "getData") != 1 || count(look.Kinds, "getChildren") != 1 {
			t.Errorf("it sees %v of %v", look.Kinds, look.Names)
		}
	})
}

// TestSlowRequests: the log has slow requests, with the znode that they are about.
func TestSlowRequests(t *testing.T) {
	options, traffic := everyWord(), &telemetry.Traffic{}
	options.Traffic = traffic
	var log strings.Builder
	now := time.Unix(1_700_000_000, 0)
	traffic.LogSlow(-1, slog.New(slog.NewTextHandler(&log, nil)), func() time.Time { now = now.Add(time.Minute); return now })
	inside(t, options, func(d *testServer) {
		c := d.login()
		c.want(0, jute.OpCreate, create("/a", "secret"))
		c.want(0, jute.OpGetData, watched("/a"))
	})
	lines := strings.Split(log.String(), "\n")
	for i, want := range []string{"protocol=ZooKeeper method=create key=/a ", "protocol=ZooKeeper method=getData key=/a "} {
		if !strings.Contains(lines[i], want) || !regexp.MustCompile("request_bytes=[1-9][0-9]* answer_bytes=[1-9]").MatchString(lines[i]) || strings.Contains(lines[i], "secret") {
			t.Errorf("line %d is %q, want %s", i, lines[i], want)
		}
	}
}

// TestClientsOfTraffic: clients are counted by their addresses, in the form without IPv6 for those of IPv4.
func TestClientsOfTraffic(t *testing.T) {
	traffic := &telemetry.Traffic{}
	look := traffic.Begin()
	for _, from := range []string{"[::ffff:10.0.0.1]:5", "10.0.0.1:6", "[::1]:7"} {
		reportTraffic(newConn(&services{traffic: traffic}, netip.MustParseAddrPort(from), sleeper{}), &item{op: jute.OpGetData, path: "/a", bytes: 3}, time.Second, 4)
	}
	traffic.End(look)
	got := map[string]int64{}
	for key, one := range look.Clients {
		got[key.Name] = one.Count
	}
	if want := map[string]int64{"10.0.0.1": 2, "::1": 1}; !maps.Equal(got, want) {
		t.Errorf("it counts %v, want %v", got, want)
	}
	want := telemetry.Request{Protocol: telemetry.ProtocolZooKeeper, Kind: "getData", Name: "/a", Client: "10.0.0.1", Took: time.Second, Bytes: 3, AnswerBytes: 4}
	if !slices.Contains(look.Slowest, want) {
		t.Errorf("the slowest are %+v, without %+v", look.Slowest, want)
	}
}
