package admin

import (
	"net/http"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// statusPath is the path that a member answers even when it does not serve clients yet.
const statusPath = "/okapi/v1/status"

// statusOf answers with the status of this member, and of the cluster as far as the member knows it.
func statusOf(status func() api.Status) serve {
	return func(w http.ResponseWriter, _ *http.Request, _ command.Caller) { answer(w, http.StatusOK, status()) }
}
