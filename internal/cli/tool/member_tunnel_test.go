package tool

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// TestLeaderURLOfAnotherCluster: no change goes to a cluster that only answers at the leader's client URL.
func TestLeaderURLOfAnotherCluster(t *testing.T) {
	serve := func(history, leaderURL string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(api.HistoryHeader, history)
			var answer any = api.Members{AnsweredBy: 1, Leader: 2, Members: []api.Member{{ID: 2, ClientURLs: []string{leaderURL}}}}
			if r.Method == http.MethodPost && leaderURL != "" {
				w.WriteHeader(http.StatusConflict)
				answer = api.Problem{Error: "not the leader", Code: api.CodeNotLeader}
			}
			_ = json.NewEncoder(w).Encode(answer)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	for history, want := range map[string]string{"own": "", "other": api.CodeNotLeader} {
		tool, flags := new(memberTool), pflag.NewFlagSet("", pflag.ContinueOnError)
		tool.Add(flags)
		if err := flags.Set("endpoints", serve("own", serve(history, ""))); err != nil || tool.Open() != nil {
			t.Fatal("the client does not open", err)
		}
		if _, err := tool.transfer(t.Context(), api.Transfer{To: 1}); client.CodeOf(err) != want || (err == nil) != (want == "") {
			t.Errorf("with the %s cluster there: %v", history, err)
		}
	}
}
