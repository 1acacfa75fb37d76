package join

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/config"
)

// TestRegistered: members that have registered need different names.
func TestRegistered(t *testing.T) {
	got, err := registered([]string{"n2=http://b:1", "n1=http://a:2,n1=http://a:1"})
	if diff := cmp.Diff([]config.Member{{Name: "n2", PeerURLs: []string{"http://b:1"}}, {Name: "n1", PeerURLs: []string{"http://a:1", "http://a:2"}}}, got); diff != "" || err != nil {
		t.Errorf("%v, members (-want +got):\n%s", err, diff)
	}
	for text, want := range map[string]string{"n1=http://a:1 n1=http://b:1": "two members have the --name n1", "n1": "without a name"} {
		if got, err := registered(strings.Fields(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, %v; want %s", text, got, err, want)
		}
	}
}

// srv is a resolver with the records of one service. Each host has its own name as its address.
type srv map[string][]*net.SRV

func (r srv) LookupSRV(_ context.Context, service, _, name string) (string, []*net.SRV, error) {
	return "", r[service+" "+name], nil
}

func (srv) LookupHost(_ context.Context, host string) ([]string, error) { return []string{host}, nil }

// TestMembersInDNS: this member has its own name, and the others have their addresses. With https, the records have
// another name.
func TestMembersInDNS(t *testing.T) {
	records := []*net.SRV{{Target: "n3.x.", Port: 1}, {Target: "N1.x.", Port: 1}, {Target: "n2.x.", Port: 1}, {Target: "n1.x.", Port: 2}}
	for scheme, service := range map[string]string{"http://": "etcd-server-blue x", "https://": "etcd-server-ssl-blue x"} {
		cfg := config.Config{Name: "me", InitialAdvertisePeerURLs: []string{scheme + "n1.x:1", scheme + "n1.x:2"}, DiscoverySRV: "x", DiscoverySRVName: "blue"}
		got, err := membersInDNS(t.Context(), srv{service: records}, &cfg)
		want := []config.Member{{Name: "n2.x:1", PeerURLs: []string{scheme + "n2.x:1"}}, {Name: "n3.x:1", PeerURLs: []string{scheme + "n3.x:1"}}, {Name: "me", PeerURLs: []string{scheme + "n1.x:1", scheme + "n1.x:2"}}}
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v, members (-want +got):\n%s", scheme, err, diff)
		}
		cfg.InitialAdvertisePeerURLs = []string{scheme + "n4.x:1"}
		if _, err := membersInDNS(t.Context(), srv{service: records}, &cfg); !errors.Is(err, errNotInDNS) {
			t.Errorf("%s, a member without a record: %v", scheme, err)
		}
	}
}
