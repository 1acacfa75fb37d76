package admin

import (
	"context"
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

func TestFirstNamesOfOwners(t *testing.T) {
	s := withAllKinds(t)
	for i := range 30 {
		s.must(t, itself, &command.Put{Key: fmt.Sprintf("/zk/n%02d", i), Lease: 0xe1})
	}
	s.must(t, itself, &command.SetACL{Path: "/n01", Version: -1, ACL: []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "ann:hash"}}})
	for query, want := range map[string]string{"": "[] []", "names=1": "[/app/_c_1-lock-0000000001] [/n00]", "names=3": "[/app/_c_1-lock-0000000001 /app/live] [/n00 /n02 /n03]"} {
		_, sessions := s.get(t, "sessions?"+query)
		_, leases := s.get(t, "leases?"+query)
		if got := fmt.Sprint(decoded[api.Session](t, sessions)[0].Nodes, decoded[api.Lease](t, leases)[0].Names); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	for _, request := range []string{"sessions?names=11", "leases?names=-1", "leases?names=x"} {
		if status, _ := s.get(t, request); status != 400 {
			t.Errorf("%s: status %d, want 400", request, status)
		}
	}
}

// oneOwner is a foreign server with one session and one lease.
type oneOwner struct{ ForeignServers }

func (oneOwner) Sessions(context.Context, string) ([]api.Session, error) {
	return []api.Session{{Nodes: []api.Name{{Path: "/b"}, {Path: "/a"}}}}, nil
}

func (oneOwner) Leases(context.Context, int64) ([]api.Lease, error) {
	return []api.Lease{{Names: []api.Name{{Key: "b"}, {Key: "a"}}}}, nil
}

func TestFirstNamesOfForeignOwners(t *testing.T) {
	h := NewForeign(Foreign{ForeignServers: oneOwner{}})
	for query, want := range map[string]string{"": "[] []", "names=1": "[/a] [key:a]", "names=3": "[/a /b] [key:a key:b]"} {
		sessions, leases := askHandler(t, h, "sessions?"+query).Body.String(), askHandler(t, h, "leases?"+query).Body.String()
		if got := fmt.Sprint(decoded[api.Session](t, sessions)[0].Nodes, decoded[api.Lease](t, leases)[0].Names); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}
