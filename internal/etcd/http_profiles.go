package etcd

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"io"
	"net/http"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"time"

	"github.com/google/pprof/profile"
)

// These handlers answer as those of net/http/pprof do. That package adds itself to http.DefaultServeMux, so a program
// that imports embed would publish its profiles.

// serveProfile serves a profile of the runtime by its name, or else the list of them.
func serveProfile(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/debug/pprof/")
	switch p := pprof.Lookup(name); {
	case name == "":
		fmt.Fprintln(w, "<html><title>/debug/pprof/</title>")
		for _, p := range pprof.Profiles() {
			fmt.Fprintf(w, "<a href='%s?debug=1'>%[1]s</a> %d<br>\n", html.EscapeString(p.Name()), p.Count())
		}
		fmt.Fprintln(w, "<a href='profile'>profile</a><br><a href='trace'>trace</a></html>")
	case p == nil:
		refuseProfile(w, http.StatusNotFound, "Unknown profile")
	case r.FormValue("seconds") != "":
		serveProfileChange(w, r, p)
	default:
		if gc, _ := strconv.Atoi(r.FormValue("gc")); gc > 0 && name == "heap" {
			runtime.GC()
		}
		level, _ := strconv.Atoi(r.FormValue("debug"))
		if level == 0 {
			w.Header().Set("Content-Type", "application/octet-stream")
		}
		_ = p.WriteTo(w, level) // The client may have left.
	}
}

// serveProfileChange serves what a profile gains in the requested time.
func serveProfileChange(w http.ResponseWriter, r *http.Request, p *pprof.Profile) {
	before, errBefore := readProfile(p)
	awaitProfile(r, extendForProfile(w, r, time.Second))
	after, err := readProfile(p)
	var change *profile.Profile
	if err = cmp.Or(errBefore, err); err == nil {
		before.Scale(-1)
		change, err = profile.Merge([]*profile.Profile{before, after})
	}
	if err != nil {
		refuseProfile(w, http.StatusInternalServerError, err.Error())
		return
	}
	change.TimeNanos, change.DurationNanos = after.TimeNanos, after.TimeNanos-before.TimeNanos
	w.Header().Set("Content-Type", "application/octet-stream")
	_ = change.Write(w) // The client may have left.
}

func readProfile(p *pprof.Profile) (*profile.Profile, error) {
	var b bytes.Buffer
	if err := p.WriteTo(&b, 0); err != nil {
		return nil, err
	}
	return profile.Parse(&b)
}

// serveRecording returns a handler that records for the requested time, or else for the usual one.
func serveRecording(start func(io.Writer) error, stop func(), usual time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		duration := extendForProfile(w, r, usual)
		w.Header().Set("Content-Type", "application/octet-stream")
		if err := start(w); err != nil {
			refuseProfile(w, http.StatusInternalServerError, err.Error())
			return
		}
		defer stop()
		awaitProfile(r, duration)
	}
}

// extendForProfile returns the requested time, or else the usual one, and adds it to the time limit of the answer.
func extendForProfile(w http.ResponseWriter, r *http.Request, usual time.Duration) time.Duration {
	duration, err := time.ParseDuration(r.FormValue("seconds") + "s")
	if err != nil || duration <= 0 {
		duration = usual
	}
	if server, found := r.Context().Value(http.ServerContextKey).(*http.Server); found && server.WriteTimeout > 0 {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(duration).Add(server.WriteTimeout)) // The client may have left.
	}
	return duration
}

func awaitProfile(r *http.Request, duration time.Duration) {
	select {
	case <-time.After(duration):
	case <-r.Context().Done():
	}
}

// refuseProfile answers with an error that go tool pprof prints.
func refuseProfile(w http.ResponseWriter, status int, text string) {
	w.Header().Set("X-Go-Pprof", "1")
	http.Error(w, text, status)
}

// symbolsBytesMax limits a list of addresses.
const symbolsBytesMax = 1 << 20

// serveSymbols names the functions at the addresses in the query or the body, which are joined by "+".
func serveSymbols(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, symbolsBytesMax))
	if err != nil {
		refuseProfile(w, http.StatusBadRequest, err.Error())
		return
	}
	fmt.Fprintln(w, "num_symbols: 1") // Any number above 0 says that the program has symbols.
	for word := range strings.SplitSeq(cmp.Or(string(body), r.URL.RawQuery), "+") {
		address, _ := strconv.ParseUint(word, 0, 64) // No function is at 0.
		if f := runtime.FuncForPC(uintptr(address)); f != nil {
			fmt.Fprintf(w, "%#x %s\n", address, f.Name())
		}
	}
}
