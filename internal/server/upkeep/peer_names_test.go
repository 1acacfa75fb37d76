package upkeep

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/server/join"
)

// TestPeersByName: a member reaches the servers of its own file by their names, and leaves out others. Members without
// a name have their own addresses.
func TestPeersByName(t *testing.T) {
	m := assembled(t, ensemble(t, "1", "0.0.0.0:2888:3888", "zoo2:12888:3888"), nil)
	namedTransport{m.transport, &m.Config}.SetPeers(map[uint64][]string{2: {"http://server.2:2888"}, 3: {"http://server.3:2888"}, 4: {"http://10.0.0.4:1"}})
	got := map[uint64][]string{}
	for _, p := range m.transport.Status() {
		got[p.ID] = p.Addresses
	}
	if diff := cmp.Diff(map[uint64][]string{2: {"http://zoo2:12888"}, 4: {"http://10.0.0.4:1"}}, got); diff != "" {
		t.Errorf("peers (-want +got):\n%s", diff)
	}
	if changes, open := m.resolveNames(); len(changes) > 0 || !open {
		t.Errorf("without a leader it makes the changes %v, and some are known by name: %v", changes, open)
	}
	for url, want := range map[string]string{"http://10.0.0.1:5": "http://server.1:2888", "https://10.0.0.1:5": "https://server.1:2888"} {
		if got := join.NameURL("server.1", []string{"http://10.0.0.2:1", url}); got != want {
			t.Errorf("with %s it begins as %s, want %s", url, got, want)
		}
	}
}
