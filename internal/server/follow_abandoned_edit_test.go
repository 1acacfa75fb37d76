package server

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"
)

// The session of an edit would block the cutover until it expires.
func TestFollowAbandonedEditLeavesNoSession(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := zooKeeperSearch{newCutoverSearch(t, 1, "zookeeper")}
		leader := s.awaitSettled()
		s.stalled.Store(leader)
		time.Sleep(time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		const edit = `{"items":[{"name":"/a","value":"1"}]}`
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+leader.client+"/okapi/v1/edit", strings.NewReader(edit))
		must(t, err)
		if r, err := s.httpClient().Do(request); err == nil {
			t.Fatal("the edit has an answer while the ZooKeeper is silent:", r.Status, r.Body.Close())
		}
		s.stalled.Store(nil)
		time.Sleep(10 * time.Second)
		if !s.ask(leader, "finish") {
			t.Error("the cutover is refused")
		}
		s.down(s.machines...)
	})
}
