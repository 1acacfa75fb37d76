package bench

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	historyTime   = flag.Duration("history.time", 10*time.Minute, "how long okapi bench writes in TestHistoryUndo")
	historyLimit  = flag.String("history.bytes", "0", "the member's --history-bytes in TestHistoryUndo")
	historyRounds = flag.Int("history.rounds", 5, "how many pairs of members TestHistoryCost measures")
)

// The tree of TestHistoryUndo has 16,801 znodes: the top, and groups of a parent with 99 children.
const undoGroups, undoGroupSize = 168, 100

// TestHistoryUndo removes a tree, writes as fast as it can, and gives the command that rm has printed to undo it.
func TestHistoryUndo(t *testing.T) {
	wanted(t)
	binary := build(t)
	for name, flags := range map[string]string{
		"large": "--value-size 900000 --keys 10 --callers 4 --connections 4 --time 39s",
		"small": "--time " + historyTime.String(),
	} {
		t.Run(name, func(t *testing.T) {
			m := startCluster(t, binary, 1, "--history-bytes", *historyLimit)[0]
			zkLoad{t: t, members: []*member{m}, conns: 1, depth: 100, total: 1 + undoGroups*undoGroupSize}.run(createPrecious)
			want := outputOf(t, m, binary, "export /precious -r")
			_, undo, _ := strings.Cut(outputOf(t, m, binary, "rm -r /precious --yes"), "to undo this: okapi ")

			first, start := revisionNumber(t, m), time.Now()
			outputOf(t, m, binary, "bench set --zookeeper "+m.zooKeeper+" "+flags)
			took, writes, kept := time.Since(start), revisionNumber(t, m)-first, historyBytes(t, m)
			t.Logf("history: %d writes in %v; the archive has %d MiB, and a tenth of the free disk is %d", writes, took.Round(time.Second), kept>>20, (freeBytes(t, m.dir)+kept)/10>>20)

			if status := getJSON(t, m, "log?name=/precious&search=memory", new(any)); status != http.StatusNotFound {
				t.Errorf("the memory still has the removal (status %d): write for a longer time", status)
			}
			undo, _, _ = strings.Cut(undo, " --endpoints")
			t.Logf("history: okapi %s: %s", strings.TrimSpace(undo), giveCommand(t, m, binary, undo+" --yes"))
			if got := outputOf(t, m, binary, "export /precious -r"); got != want {
				t.Errorf("after the undo, the export has %d lines and differs from the one before, which has %d", strings.Count(got, "\n"), strings.Count(want, "\n"))
			}
		})
	}
}

// createPrecious is a request for a zkLoad with one connection. It creates the tree of TestHistoryUndo.
func createPrecious(b []byte, xid int32, i int) []byte {
	name := "/precious"
	if i > 0 {
		name += fmt.Sprint("/", (i-1)/undoGroupSize)
		if child := (i - 1) % undoGroupSize; child > 0 {
			name += fmt.Sprint("/", child)
		}
	}
	return createMessage(name)(b, xid)
}

// historyCostMax is the part of a member's processor time that the archive may take.
const historyCostMax = 0.03

// TestHistoryCost measures what writers pay for the archive: the processor time for each write with and without it, and
// its share of a profile. The share decides, because other programs hardly change it.
func TestHistoryCost(t *testing.T) {
	wanted(t)
	binary := buildIn(t, "..", "./cmd/okapi", withProfile, "-tags=profile")
	var ratios, shares []float64
	for round := range *historyRounds {
		cost, profiles := map[string]float64{}, map[string]string{}
		for i := range 2 {
			history := []string{"0", "24h"}[(round+i)%2]
			cost[history], profiles[history] = writeOnePart(t, binary, history)
		}
		share := profileShare(t, profiles["24h"], `archive\.\(\*Archive\)\.Add`)
		t.Logf("history: the index has %.1f %% of the profile", 100*profileShare(t, profiles["24h"], `archive\.\(\*index\)`))
		ratios, shares = append(ratios, cost["24h"]/cost["0"]), append(shares, share)
		t.Logf("history: %.2f us a write with --history=0, %.2f us by default; the archive has %.1f %% of the profile, and its compression %.1f %%",
			cost["0"], cost["24h"], 100*share, 100*profileShare(t, profiles["24h"], `archive\.\(\*Archive\)\.Add`, "-show=s2"))
	}
	slices.Sort(ratios)
	slices.Sort(shares)
	ratio, share := ratios[len(ratios)/2], shares[len(shares)/2]
	t.Logf("history: medians: %+.1f %% for each write, %.1f %% of the profile", 100*(ratio-1), 100*share)
	if share > historyCostMax {
		t.Errorf("the archive takes %.1f %% of the processor time, more than %.0f %%", 100*share, 100*historyCostMax)
	}
}

// writeOnePart writes to a new member until it begins a snapshot, so that all writes go into a part. It returns the
// processor time for each write in microseconds, and the file of a profile.
func writeOnePart(t *testing.T, binary, history string) (us float64, profile string) {
	profile = filepath.Join(t.TempDir(), "cpu")
	t.Setenv("OKAPI_CPU_PROFILE", profile)
	m := startCluster(t, binary, 1, "--history", history)[0]
	defer os.RemoveAll(m.dir)
	defer m.stop()
	t.Setenv("OKAPI_CPU_PROFILE", "")
	writer := &member{t: t}
	writer.start(binary, "bench", "set", "--zookeeper", m.zooKeeper, "--endpoints", m.client, "--time", "1h")
	awaitFiles(t, filepath.Join(m.dir, "snap", "*"), 2)
	writer.stop()
	awaitFiles(t, filepath.Join(m.dir, "snap", "*.snap"), 2)
	if history != "0" {
		awaitFiles(t, filepath.Join(m.dir, "archive", "*.log"), 1)
	}
	us = float64(m.cpu().Microseconds()) / float64(revisionNumber(t, m))
	if history != "0" {
		t.Logf("history: the part and the snapshot take %d bytes for each of %d writes", fileBytes(t, m.dir, "archive/*", "snap/*")/revisionNumber(t, m), revisionNumber(t, m))
	}
	if err := m.cmd.Process.Signal(syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	return us, awaitFile(t, profile+".done")
}

// awaitFiles waits until n files match a pattern.
func awaitFiles(t *testing.T, pattern string, n int) {
	t.Helper()
	for deadline := time.Now().Add(readyTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		if found, _ := filepath.Glob(pattern); len(found) >= n {
			return
		}
	}
	t.Fatalf("there are fewer than %d of %s", n, pattern)
}

// fileBytes returns the size of the files in a folder that match patterns.
func fileBytes(t *testing.T, dir string, patterns ...string) (sum int64) {
	t.Helper()
	for _, pattern := range patterns {
		found, _ := filepath.Glob(filepath.Join(dir, pattern)) // The patterns are valid.
		for _, name := range found {
			info, err := os.Stat(name)
			if err != nil {
				t.Fatal(err)
			}
			sum += info.Size()
		}
	}
	return sum
}

// profileShare returns the part of a profile that is spent in a function, or below it. flags are for pprof.
func profileShare(t *testing.T, file, function string, flags ...string) float64 {
	t.Helper()
	out, err := exec.Command("go", slices.Concat([]string{"tool", "pprof", "-top", "-nodefraction=0", "-focus=" + function}, flags, []string{file})...).CombinedOutput()
	found := regexp.MustCompile(`accounting for [^,]*, ([0-9.]+)% of`).FindSubmatch(out)
	if err != nil || found == nil {
		t.Fatalf("pprof: %v\n%s", err, out)
	}
	percent, _ := strconv.ParseFloat(string(found[1]), 64) // It has only digits and a point.
	return percent / 100
}

// outputOf runs a command that must succeed, and returns what it prints.
func outputOf(t *testing.T, m *member, binary, line string) string {
	t.Helper()
	out, err := exec.Command(binary, append(strings.Fields(line), "--endpoints", m.client)...).CombinedOutput()
	if err != nil {
		t.Fatalf("okapi %s: %v\n%s", line, err, out)
	}
	return string(out)
}

func revisionNumber(t *testing.T, m *member) int64 {
	t.Helper()
	n, err := strconv.ParseInt(revisionOf(t, m), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// historyBytes returns the size of a member's archive, with the snapshots that it needs.
func historyBytes(t *testing.T, m *member) int64 {
	t.Helper()
	var status struct {
		Member struct {
			Disk struct {
				Bytes int64 `json:"history_bytes"`
			} `json:"disk"`
		} `json:"member"`
	}
	if getJSON(t, m, "status", &status); status.Member.Disk.Bytes == 0 {
		t.Fatal("the member has no archive yet: write for a longer time")
	}
	return status.Member.Disk.Bytes
}

// getJSON reads the first value of an answer of okapi's API, and returns the status.
func getJSON(t *testing.T, m *member, request string, into any) int {
	t.Helper()
	r, err := http.Get("http://" + m.client + "/okapi/v1/" + request)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if err := json.NewDecoder(r.Body).Decode(into); err != nil {
		t.Fatal(err)
	}
	return r.StatusCode
}

func freeBytes(t *testing.T, dir string) int64 {
	t.Helper()
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		t.Fatal(err)
	}
	return int64(s.Bavail) * s.Bsize
}
