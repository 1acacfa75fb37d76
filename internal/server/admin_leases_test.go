package server

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/zk"
)

// TestConnectionsOfSessions: each session has the connection of its client, with the name of this member. A member
// without a port for ZooKeeper clients has none.
func TestConnectionsOfSessions(t *testing.T) {
	m, since := &member{Member: &boot.Member{Config: config.Config{Name: "n1"}}}, time.Unix(1_700_000_000, 0)
	if all := (clientLeases{m: m}).Connections(); len(all) > 0 {
		t.Errorf("without a port: %v", all)
	}
	m.usage.connections = func() []zk.Connection {
		return []zk.Connection{
			{Session: 5, Address: netip.MustParseAddrPort("10.0.0.1:2"), Since: since, Watches: 3, Identities: []string{"digest:ann"}}, {Session: 6, Address: netip.MustParseAddrPort("[::1]:3"), Since: since},
		}
	}
	want := map[int64]admin.Connection{
		5: {Member: "n1", Address: "10.0.0.1:2", Since: since.UTC(), Watches: 3, Identities: []string{"digest:ann"}}, 6: {Member: "n1", Address: "[::1]:3", Since: since.UTC()},
	}
	if diff := cmp.Diff(want, (clientLeases{m: m}).Connections()); diff != "" {
		t.Errorf("connections (-want +got):\n%s", diff)
	}
}
