package state

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestAnyWriteIsUse: a cluster is unused until the first write of a client, and never again after it. A member may give
// up unused data.
func TestAnyWriteIsUse(t *testing.T) {
	for name, writes := range map[string][]command.Command{
		"a key":                    {&command.Put{Key: "a"}},
		"a key that was deleted":   {&command.Put{Key: "a"}, &command.DeleteRange{Key: "a"}},
		"a lease":                  {&command.LeaseGrant{ID: 7, TTL: 60}},
		"a znode that was deleted": {newNode("/a"), &command.Delete{Path: "/a", Version: -1}},
		"the data of the root":     {&command.SetData{Path: "/", Data: []byte("x"), Version: -1}},
		"the ACL of the root":      {&command.SetACL{Path: "/", ACL: openList(), Version: -1}},
		"a znode with a quota":     {newNode("/zookeeper/quota/a")},
	} {
		for _, prefix := range []string{"", "/zk"} {
			w := newWorld(t, command.Settings{TreePrefix: prefix, ExtendedTypes: true})
			if !w.m.View().IsUnused() {
				t.Fatal("a session alone counts as use")
			}
			for _, one := range writes {
				switch one.(type) {
				case *command.Put, *command.DeleteRange, *command.LeaseGrant:
					w.must(OK, etcdCaller(), one)
				default:
					w.want(OK, one)
				}
			}
			if w.m.View().IsUnused() {
				t.Errorf("%s, with the tree at %q: it is still unused", name, prefix)
			}
		}
	}
}
