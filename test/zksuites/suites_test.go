package zksuites

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/test/harness"
)

var markdown = flag.String("suites.markdown", "", "file for the results")

// tools has the server of the working tree; TestMain sets it once.
var tools harness.Tools

func TestMain(m *testing.M) {
	os.Exit(harness.Run(m, func(dir string, _ *harness.SharedServers) (err error) {
		tools, err = harness.PrepareServer(dir)
		return err
	}))
}

// outcome is how a test ended.
type outcome string

const (
	passed  outcome = "passes"
	failed  outcome = "fails"
	skipped outcome = "skips itself"
)

// results are the outcomes of tests by name.
type results map[string]outcome

func (r results) failed() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(r)) {
		if r[name] == failed {
			names = append(names, name)
		}
	}
	return names
}

// server is the program that a suite starts as ZooKeeper.
type server struct {
	version string // as the program reports it
	okapi   string // the program; empty for the real ZooKeeper
	jars    string
}

// script writes a program with this name into a new folder, and returns the folder.
func script(t *testing.T, name, text string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// alone returns the beginning of a command line that gives a command its own network, because suites use fixed ports.
// It is empty if this user cannot do that.
func alone() []string {
	begin := []string{"unshare", "--net", "sh", "-c", `ip link set lo up && exec "$0" "$@"`}
	if exec.Command(begin[0], append(begin[1:], "true")...).Run() != nil {
		return nil
	}
	return begin
}

// judge runs a suite with okapi, and runs the failed tests with the real ZooKeeper too. A test may fail only if it
// fails there as well. run runs the named tests, or all.
func judge(t *testing.T, title, target string, slice []string, run func(t *testing.T, s server, tests ...string) results) {
	jars := harness.RequireJars(t)
	if effort.Long() || *markdown != "" {
		slice = nil
	}
	okapi := server{version: "3.9.4", okapi: tools.Okapi}
	r, why := run(t, okapi, slice...), map[string]string{}
	if len(r) == 0 {
		t.Fatal("no test has run")
	}
	if bad := r.failed(); len(bad) > 0 {
		for name, o := range run(t, server{version: "3.9.5", jars: jars}, bad...) {
			if why[name] = "so it does with ZooKeeper"; o == passed {
				why[name] = "passes with ZooKeeper"
				t.Errorf("%s fails, and passes with ZooKeeper", name)
			}
		}
	}
	count := map[outcome]int{}
	var table strings.Builder
	for _, name := range slices.Sorted(maps.Keys(r)) {
		count[r[name]]++
		if r[name] != passed {
			fmt.Fprintf(&table, "| `%s` | %s | %s |\n", name, r[name], why[name])
		}
	}
	sum := fmt.Sprintf("%d pass, %d fail, %d skip themselves", count[passed], count[failed], count[skipped])
	t.Logf("%s: %s", title, sum)
	if *markdown == "" {
		return
	}
	page := fmt.Sprintf("# %s\n\n`dev/show %s` runs them unchanged, with okapi in ZooKeeper's place. A test may fail only if it fails with ZooKeeper too.\n\n%s.\n", title, target, sum)
	if table.Len() > 0 {
		page += "\nThe others:\n\n| test | with okapi | |\n|---|---|---|\n" + table.String()
	}
	if err := os.WriteFile(*markdown, []byte(page), 0o644); err != nil {
		t.Fatal(err)
	}
}
