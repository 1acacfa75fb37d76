package admin

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestForgetRefusals: a request that is refused says why, and does not reach the log. Neither does a dry run.
func TestForgetRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		want := func(body string, status int, text string) {
			t.Helper()
			before := s.index
			if got, answer := s.send(t, "POST", "forget", body); got != status || !strings.Contains(answer, text) || s.index != before {
				t.Errorf("%s: status %d after %d commands, %s; want %d and %q", body, got, s.index-before, answer, status, text)
			}
		}
		want(`{"name":"/a"}`, 409, "old-members")
		s.must(t, itself, &command.SetLevel{Level: command.LevelFollowing})
		want(`{}`, 400, "no name")
		want(`{"name":"key:/zk/a"}`, 400, "this key is a znode")
		want(`{"name":"/a","dry_run":true}`, 200, `{"in_memory":false,"present":false}`)
		s.must(t, itself, &command.FollowEtcd{Term: 1, Phase: command.Copying})
		want(`{"name":"/a"}`, 409, "follows an etcd")
		s.must(t, itself, &command.Follow{Term: 1, Phase: command.Copying})
		want(`{"name":"key:a","dry_run":true}`, 409, "follows a ZooKeeper")
		if end := s.machine.View().HistoryEnd(); end != 0 {
			t.Errorf("the history ends at entry %d", end)
		}
	})
}
