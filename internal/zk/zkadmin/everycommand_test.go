package zkadmin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// TestEveryCommand compares the answer of each command to each kind of caller with testdata/answers.txt. The member is
// the only one, is one of an ensemble, has no leader, or does not serve.
func TestEveryCommand(t *testing.T) {
	alone := newMember(t)
	alone.as(command.Caller{Protocol: command.ZooKeeper, Session: 7, Generation: 1, Sequence: 1}, &command.Create{
		Path: "/e", Flags: command.FlagEphemeral, TTL: command.NoTTL, ACL: []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}},
	})
	servers := []Peer{
		{Number: 1, Votes: true, Addresses: []string{"10.0.0.1:2888"}, Client: "10.0.0.1:2181"}, {Number: 2, Votes: true, Addresses: []string{"b:2888"}, Client: "b:2181", IsFollower: true},
		{Number: 3, Addresses: []string{"d:2888"}, IsFollower: true, Since: time.UnixMilli(5), Sent: 6, Received: 7, Queued: 8}, {Number: 4, Addresses: []string{"e:2888"}},
	}
	follower, leaderless, opening := newMember(t), newMember(t), newMember(t)
	follower.ensemble = Ensemble{Serves: true, Zxid: 0x300000002, Self: 2, Leader: 1, Servers: servers}
	follower.words["mntr"] = "zk_version\t3.9.4-a, built on\nzk_server_state\tfollower\nzk_znode_count\t5\n"
	leaderless.ensemble = Ensemble{Zxid: 0x300000002, Self: 3, Servers: servers}
	opening.ensemble = Ensemble{Serves: false}
	var out bytes.Buffer
	for _, row := range commands {
		fmt.Fprintf(&out, "%s\n", strings.Join(row.names, ", "))
		last := ""
		for _, c := range []struct {
			who     string
			m       *member
			headers []string
		}{
			{"alone", alone, nil}, {"alone, as super", alone, []string{"Authorization", "digest super:pw"}}, {"alone, from elsewhere", alone, []string{"from", "10.0.0.9:5"}},
			{"a follower", follower, nil}, {"without a leader", leaderless, nil}, {"before it serves", opening, nil},
		} {
			s := c.m.server()
			w := s.ask(t, row.method(), "/commands/"+row.names[0], "ZKSN", c.headers...)
			var compact bytes.Buffer
			if json.Compact(&compact, w.Body.Bytes()) != nil {
				compact = *bytes.NewBuffer(w.Body.Bytes())
			}
			if said := fmt.Sprintf("%d %s", w.Code, bytes.TrimSpace(compact.Bytes())); said != last {
				fmt.Fprintf(&out, "    %s: %s\n", c.who, said)
				last = said
			}
		}
	}
	goldenfile.Compare(t, "testdata/answers.txt", out.String(), "Accept it only if ZooKeeper answers like this too.")
}
