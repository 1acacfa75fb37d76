package boot

import (
	"maps"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestServerLines: members become lines of a zoo.cfg. A member that is known only by its name has no address yet.
func TestServerLines(t *testing.T) {
	got := serverLines([]state.Member{
		{Number: 1, PeerURLs: []string{"http://zoo1:2888", "http://[::1]:2889"}, Elections: 3888},
		{Number: 2, PeerURLs: []string{"https://10.0.0.2:2888"}, Role: command.Observer},
		{Number: 3, PeerURLs: []string{"http://server.3:2888"}}, {PeerURLs: []string{"http://zoo4:2888"}},
	})
	want := map[int64]string{1: "zoo1:2888:3888:participant|[::1]:2889:3888:participant", 2: "10.0.0.2:2888:0:observer"}
	if !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
