package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// findingsOf answers with the findings of okapi status, for the statuses that the caller has collected from the
// members. foreign says that they are servers of a ZooKeeper or an etcd.
func findingsOf(foreign bool) serve {
	return func(w http.ResponseWriter, r *http.Request, _ command.Caller) {
		var body json.RawMessage
		if !decode(w, r, &body) {
			return
		}
		// Unknown fields are accepted here, because a status may come from a member of a newer release.
		var answers api.StatusAnswers
		if err := json.Unmarshal(body, &answers); err != nil {
			answerBadRequest(w, fmt.Errorf("the request cannot be read: %w", err))
			return
		}
		found, err := health.Examine(answers, foreign, time.Now())
		if err != nil {
			answerBadRequest(w, err)
			return
		}
		answer(w, http.StatusOK, found)
	}
}
