package etcd

import (
	"expvar"
	"fmt"
	"net/http"
	"os"
	"runtime/pprof"
	"runtime/trace"
	"time"
)

// debug routes the paths for developers. Profiles cost the member time, so they need --enable-pprof.
//
// Everybody who reaches the port can read these pages. Flags may contain passwords, so the command line shows only the
// name of the program.
func debug(mux *http.ServeMux, profiles bool) {
	handle(mux, "/debug/vars", serveVars)
	if profiles {
		handle(mux, "/debug/pprof/", serveProfile)
		handle(mux, "/debug/pprof/cmdline", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, os.Args[0]) })
		handle(mux, "/debug/pprof/profile", serveRecording(pprof.StartCPUProfile, pprof.StopCPUProfile, 30*time.Second))
		handle(mux, "/debug/pprof/symbol", serveSymbols)
		handle(mux, "/debug/pprof/trace", serveRecording(trace.Start, trace.Stop, time.Second))
	}
}

// serveVars answers as expvar's own handler does, except for the command line.
func serveVars(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	fmt.Fprintf(w, "{\n%q: %s", "cmdline", toJSON(os.Args[:1]))
	expvar.Do(func(v expvar.KeyValue) {
		if v.Key != "cmdline" {
			fmt.Fprintf(w, ",\n%q: %s", v.Key, v.Value)
		}
	})
	fmt.Fprint(w, "\n}\n")
}
