package etcd

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// consolePath is where Options.Console is served.
const consolePath = "/console/"

// consoleOff answers in the place of a console that is turned off.
func consoleOff(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "okapi: the web console is off at this member: start it with --console, or run okapi console on your machine", http.StatusNotFound)
}

// checkOwnPaths lets only pages of the same origin use okapi's API, whatever --cors says. It reports whether it has
// answered the request.
func (a *access) checkOwnPaths(w http.ResponseWriter, r *http.Request) (answered bool) {
	if !a.isAllOwn && strings.HasPrefix(r.URL.Path, consolePath) {
		return false // These files are public. No other origin may read or frame them.
	}
	// Without TLS, a browser sends no Sec-Fetch-Site, and behind a proxy its Origin may differ from Host. But only the
	// same origin can send X-Requested-With, because no preflight is allowed.
	origin, err := url.Parse(r.Header.Get("Origin"))
	if err != nil || origin.Host == "" || origin.Host == r.Host || r.Header.Get("Sec-Fetch-Site") != "" || r.Header.Get("X-Requested-With") == "" {
		return a.refuseOtherSite(w, asChange(r))
	}
	if a.isKnownHost(origin.Hostname()) {
		return false
	}
	http.Error(w, "okapi: the console is behind a proxy with an unknown host name: use https there, or set "+
		a.whitelistWith(telemetry.Short(origin.Hostname())), http.StatusForbidden)
	return true
}

// toConsole redirects to the console. The location is relative, because a proxy may add to the path.
func toConsole(w http.ResponseWriter) {
	w.Header().Set("Location", consolePath[1:])
	w.WriteHeader(http.StatusTemporaryRedirect)
}
