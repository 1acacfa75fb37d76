package admin

import (
	"net/http"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Requests are the requests of /okapi/v1, by method and name.
func Requests() map[string]auth.Request {
	one, walk := auth.Request{Who: auth.PerItem, Cost: auth.Found, Budget: auth.Answers}, auth.Request{Who: auth.PerItem, Cost: auth.Found, Budget: auth.Buffer}
	wait, job := auth.Request{Who: auth.PerItem, Cost: auth.Waits, Budget: auth.Buffer},
		auth.Request{Who: auth.PerItem, Cost: auth.Writes, Budget: auth.Commands}
	look := auth.Request{Who: auth.Monitors, Cost: auth.Little, Budget: auth.Unbounded}
	manage := auth.Request{Who: auth.Managers, Cost: auth.Write, Budget: auth.Commands}
	return map[string]auth.Request{
		"GET item":                              one,
		"GET items":                             walk,
		"GET usage":                             walk,
		"GET diff":                              walk,
		"GET grep":                              walk,
		"GET search":                            walk,
		"GET log":                               walk,
		"GET watch":                             wait,
		"POST edit":                             {Who: auth.PerItem, Cost: auth.Write, Budget: auth.Commands},
		"POST restore":                          job,
		"POST remove":                           job,
		"POST copy":                             job,
		"POST move":                             job,
		"GET timeline":                          look,
		"GET sessions":                          {Who: auth.Monitors, Cost: auth.Found, Budget: auth.Buffer},
		"GET leases":                            walk,
		"GET locks":                             walk,
		"POST lock":                             {Who: auth.PerItem, Cost: auth.Write, Budget: auth.Leases},
		"GET members":                           look,
		"POST members":                          manage,
		"POST leader":                           {Who: auth.Managers, Cost: auth.Little, Budget: auth.Unbounded},
		"GET status":                            look,
		"POST findings":                         look,
		"GET traffic":                           look,
		"GET rates":                             look,
		"GET follow":                            look,
		"POST follow":                           manage,
		"GET services":                          walk,
		"GET services/{name}":                   wait,
		"PUT services/{name}/instances/{id}":    {Who: auth.PerItem, Cost: auth.Writes, Budget: auth.Leases},
		"DELETE services/{name}/instances/{id}": job,

		"GET caller":   {Who: auth.AnyUser, Cost: auth.Little, Budget: auth.Unbounded},
		"POST stop":    {Who: auth.AnyUser, Cost: auth.Little, Budget: auth.Unbounded},
		"GET rights":   {Who: auth.Own, Cost: auth.Found, Budget: auth.Buffer},
		"POST login":   {Who: auth.Everybody, Cost: auth.Hash, Budget: auth.Processors},
		"POST forget":  {Who: auth.Managers, Cost: auth.Found, Budget: auth.Commands},
		"GET snapshot": {Who: auth.Copiers, Cost: auth.Whole, Budget: auth.Copies},
	}
}

// handle registers a request. Its row in Requests decides how callers are checked.
func (d handlers) handle(mux *http.ServeMux, name string, inside serve) {
	row, known := d.requests[name]
	invariant.Assert(known, "each request has a row that says who may make it", name)
	guard := d.forManagers
	switch row.Who {
	case auth.Everybody:
		guard = forEverybody
	case auth.PerItem, auth.AnyUser, auth.Own:
		guard = d.forAnyCaller
	case auth.Monitors:
		guard = d.forMonitors
	default:
	}
	mux.HandleFunc(strings.Replace(name, " ", " /okapi/v1/", 1), guard(func(w http.ResponseWriter, r *http.Request, c command.Caller) {
		if d.historyID != "" {
			w.Header().Set(api.HistoryHeader, d.historyID)
		}
		inside(w, r, c)
	}))
}
