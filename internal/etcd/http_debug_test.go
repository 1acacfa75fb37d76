package etcd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDebug(t *testing.T) {
	s := serve(t, nil)
	status, header, body := s.fetch(t, "GET", "/debug/vars")
	if kind := header.Get("Content-Type"); kind != "application/json; charset=utf-8" {
		t.Errorf("/debug/vars is %q", kind)
	}
	if vars := map[string]any{}; status != 200 || json.Unmarshal([]byte(body), &vars) != nil || vars["memstats"] == nil || fmt.Sprint(vars["cmdline"]) != "["+os.Args[0]+"]" || strings.Count(body, `"cmdline"`) != 1 {
		t.Errorf("/debug/vars: %d %.200q", status, body)
	}
	for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/cmdline", "/debug/pprof/trace"} {
		if status, _, _ := s.fetch(t, "GET", path); status != 404 {
			t.Errorf("%s without --enable-pprof: %d", path, status)
		}
	}
}

// The flags of a member may contain passwords, and everybody may read these pages.
func TestDebugHidesFlags(t *testing.T) {
	s := serve(t, func(o *Options) { o.Profiles = true })
	for _, path := range []string{"/debug/vars", "/debug/pprof/cmdline"} {
		if status, _, body := s.fetch(t, "GET", path); status != 200 || strings.Contains(body, "-test.") {
			t.Errorf("%s: %d %.200q", path, status, body)
		}
	}
	address := fmt.Sprintf("%p", strings.Fields)
	for path, want := range map[string]string{
		"cmdline": os.Args[0], "symbol?" + address: "num_symbols: 1\n" + address + " strings.Fields\n",
		"trace?seconds=0.001": "go 1.", "profile?seconds=0.001": "\x1f\x8b", "heap?gc=1&debug=1": "heap profile",
	} {
		if status, _, body := s.fetch(t, "GET", "/debug/pprof/"+path); status != 200 || !strings.HasPrefix(body, want) {
			t.Errorf("%s: %d %.200q, want %q", path, status, body, want)
		}
	}
}

// A profile may take longer than other answers, also over HTTP/2.
func TestProfiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, func(o *Options) {
			o.Profiles, o.RequestTimeout, o.HandshakeTimeout = true, 100*time.Millisecond, 400*time.Millisecond
		})
		client := s.web()
		transport := client.Transport.(*http.Transport)
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetUnencryptedHTTP2(true)
		for path, want := range map[string]string{"": "goroutine", "goroutine?debug=1": "TestProfiles", "heap?seconds=1": "\x1f\x8b"} {
			answer, err := client.Get("http://okapi/debug/pprof/" + path)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(answer.Body)
			answer.Body.Close()
			if err != nil || answer.ProtoMajor != 2 || answer.StatusCode != 200 || !bytes.Contains(body, []byte(want)) {
				t.Errorf("%s: %s %v %.200q", path, answer.Status, err, body)
			}
		}
	})
}
