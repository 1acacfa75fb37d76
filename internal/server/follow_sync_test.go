package server

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// A read with sync=true fails if the copy cannot catch up, and says why.
func TestFollowSyncNeedsZooKeeper(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := zooKeeperSearch{newCutoverSearch(t, 1, "zookeeper")}
		leader := s.awaitSettled()
		want := func(query string, status int, text string) {
			t.Helper()
			r, err := s.httpClient().Get("http://" + leader.client + "/okapi/v1/item?name=/" + query)
			must(t, err)
			defer r.Body.Close()
			if answer, _ := io.ReadAll(r.Body); r.StatusCode != status || !strings.Contains(string(answer), text) {
				t.Errorf("%q: got %d %s, want %d with %q", query, r.StatusCode, answer, status, text)
			}
		}
		s.requireWrites(leader)
		want("&sync=true", http.StatusOK, "")

		s.down(s.source)
		time.Sleep(15 * time.Second)
		want("&sync=true", http.StatusServiceUnavailable, "cannot reach a leader")
		want("", http.StatusOK, "")
		s.down(s.machines...)
	})
}
