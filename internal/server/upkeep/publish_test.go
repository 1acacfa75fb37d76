package upkeep

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestPublishedInOrder: a member publishes itself, then what its file says, then the addresses of members that have
// published none. After that there is nothing more to say.
func TestPublishedInOrder(t *testing.T) {
	cfg, err := config.LoadZooKeeper("zoo.cfg", []string{"OKAPI_LISTEN_CLIENT_URLS=http://127.0.0.1:1"}, func(name string) ([]byte, error) {
		if name != "zoo.cfg" {
			return []byte("1"), nil
		}
		return []byte("dataDir=/d\nserver.1=zoo1:2888:3888;2181\nserver.2=zoo2:2888:3889;2182\n"), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	var ids []uint64
	var said []command.Command
	for range 5 {
		m := assembled(t, cfg, func(members []uint64) []command.Command { ids = members; return said })
		m.files.open(m)
		next := m.undeclared()
		if more := m.missingAddress(); next == nil && more != nil {
			m.files.published[ids[1]] = publishedMax
			if again := m.missingAddress(); again != nil {
				t.Errorf("after %d times it still publishes %+v", publishedMax, again)
			}
			next = more
		}
		if next == nil {
			break
		}
		said = append(said, next)
	}
	servers := []command.Server{{Number: 1, PeerURLs: []string{"http://zoo1:2888"}}, {Number: 2, PeerURLs: []string{"http://zoo2:2888"}}}
	want := []command.Command{
		&command.PublishMember{ID: ids[0], Name: "server.1", ClientURLs: []string{"http://127.0.0.1:1"}, ZooKeeper: "zoo1:2181", Elections: 3888},
		&command.Declare{ID: ids[0], Settings: []command.SettingValue{{Setting: command.SettingEnforceQuota}, {Setting: command.SettingSkipACL}}, Servers: servers},
		&command.PublishMember{ID: ids[1], Name: "server.2", ZooKeeper: "zoo2:2182", Elections: 3889},
	}
	if diff := cmp.Diff(want, said); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Other members publish the ZooKeeper address of a member that has published none. They change nothing else about it.
func TestAddressOfSilent(t *testing.T) {
	members := state.NewMembership([]state.Member{
		{ID: 1, Number: 1}, {ID: 2, Number: 2, ZooKeeper: "b:1"}, {ID: 3, Number: 3}, {ID: 4, Number: 4, Name: "d", ClientURLs: []string{"http://d:2"}},
	})
	doors := map[uint64]string{1: "a:1", 2: "b:9", 4: "d:1"}
	want := &command.PublishMember{ID: 4, Name: "d", ClientURLs: []string{"http://d:2"}, ZooKeeper: "d:1"}
	if diff := cmp.Diff(want, addressOfSilent(members, doors, map[uint64]bool{2: true, 3: true, 4: true})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if say := addressOfSilent(members, doors, map[uint64]bool{2: true, 3: true}); say != nil {
		t.Errorf("%+v is said, though nothing is to be", say)
	}
}

// A member keeps the address that others have published for it, unless its operator sets one, or an empty one.
func TestAddressFor(t *testing.T) {
	self := state.Member{Number: 1, ZooKeeper: "told:1"}
	for flag, want := range map[string]string{"": "told:1", "advertise-zookeeper=own:2": "own:2", "advertise-zookeeper=": ""} {
		cfg := load(t, strings.Fields(flag)...)
		if got := addressFor(&self, &cfg); got != want {
			t.Errorf("%q: %q, want %q", flag, got, want)
		}
		if got := addressFor(&state.Member{ZooKeeper: "told:1"}, &cfg); got != "" {
			t.Errorf("%q: a member without a number is said to be at %q", flag, got)
		}
	}
}
