// Package console serves the web console: static files, and the settings that their script reads first. The script
// does everything else through the HTTP API of package admin.
//
// The folder web has the sources, and dist the bundle that dev/console makes of them.
package console

import (
	"encoding/json"
	"net/http"
)

// Path is where the console is served.
const Path = "/console/"

// New returns the handler of all paths under Path. It calls describe for each request.
func New(describe func() Settings) http.Handler {
	mux, bundle := http.NewServeMux(), newFiles()
	mux.HandleFunc("GET "+Path+"settings.json", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		answer(w, http.StatusOK, describe())
	})
	mux.HandleFunc("GET "+Path+"{$}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		bundle.serve(w, r, "index.html")
	})
	mux.HandleFunc("GET "+Path+"index.html", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "./") // It is relative, because a proxy may add to the path.
		w.WriteHeader(http.StatusFound)
	})
	mux.HandleFunc("GET "+Path+"{file}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-cache")
		bundle.serve(w, r, r.PathValue("file"))
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		protect(w.Header())
		mux.ServeHTTP(w, r)
	})
}

// protect sets the headers that keep other sites from framing an answer, and browsers from running it as a script.
func protect(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
}

// policy is the Content-Security-Policy. The page may use only its own server. No text can become markup or a script.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// answer writes a JSON answer.
func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // An error means that the client has gone.
}
