package model

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestBounds compares machine and model for paths with many levels, which random scripts do not have. It does so before
// and after the feature level that limits them.
func TestBounds(t *testing.T) {
	effort.Slow(t)
	put := func(key string) command.Command { return &command.Put{Key: key} }
	del := func(key string) command.Command { return &command.DeleteRange{Key: key} }
	create := func(path string) command.Command {
		return &command.Create{Path: path, ACL: openACL, TTL: command.NoTTL}
	}
	last := strings.Repeat("/a", 256)
	long := strings.Repeat("/"+strings.Repeat("x", 3000), 60)
	cmds := []command.Command{
		put("/zk" + last + "/b/c/d"), create(last + "/z"), put("/zk/b" + last), del("/zk/b" + last),
		&command.Txn{Success: []command.Command{put("/zk/c" + long), put("/zk/d" + long)}}, &command.DeleteRange{Key: "/zk/c", End: "/zk/e"},
		&command.SetLevel{Level: command.LevelCommandBounds},
		put("/zk" + last + "/b/c/e"), create(last + "/y"), create(last), put("/zk/b" + last), put("/zk/b" + last[2:]), del("/zk/b" + last[2:]),
		&command.Txn{Success: []command.Command{put("/zk/c" + long), put("/zk/d" + long)}}, put("/zk/c" + long),
		del("/zk" + last + "/b/c/d"), del("/zk" + last + "/b/c"), del("/zk" + last + "/z"), &command.DeleteRange{Key: "/zk/", End: "/zk0"},
	}
	p := newPlayer()
	script := []entry{firstEntry(mixes()[0])}
	script[0].commands = append(script[0].commands, scripted{proposal: command.Proposal{
		Caller: command.Caller{Protocol: command.ZooKeeper}, Command: &command.OpenSession{ID: 1, Timeout: 1000},
	}})
	for i, cmd := range cmds {
		s := scripted{current: true, proposal: command.Proposal{Caller: command.Caller{Protocol: command.Etcd}, Command: cmd}}
		if _, is := cmd.(*command.Create); is {
			s.proposal.Caller = command.Caller{Protocol: command.ZooKeeper, Session: 1}
		}
		script = append(script, entry{term: 1, timeMS: 1_000_000, reads: uint64(i + 1), commands: []scripted{s}})
	}
	for i := range script {
		if diff := p.play(&script[i]); diff != "" {
			t.Fatalf("entry %d: %.2000s", i, diff)
		}
	}
}
