package admin

import (
	"net/http"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// ratesOf answers with the load of this member in the last hour. rates is nil if there is no member.
func ratesOf(rates func() api.Rates) serve {
	return func(w http.ResponseWriter, _ *http.Request, _ command.Caller) {
		if rates == nil {
			answer(w, http.StatusNotImplemented, Problem{
				Code:  "no-rates",
				Error: "only a running okapi records its load: a ZooKeeper, an etcd or a backup has no rates",
			})
			return
		}
		answer(w, http.StatusOK, rates())
	}
}
