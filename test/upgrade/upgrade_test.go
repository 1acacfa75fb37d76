package upgrade

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// lookTwice is more than the time between two checks by the leader of what all members understand.
const lookTwice = 2500 * time.Millisecond

// backupsLevelMin is the feature level of the first release whose backups are tested.
const backupsLevelMin = 7

// TestNextLevel upgrades from the working tree to the same program with one more feature level, as the next release may
// have. It needs no released program. The level must rise only with the last member, and then the old program must be
// refused.
func TestNextLevel(t *testing.T) {
	root, err := harness.ProjectRoot()
	if err != nil {
		t.Fatal(err)
	}
	next, err := harness.BuildOkapi(root, filepath.Join(t.TempDir(), "okapi-next"), "-tags", "okapi_nextlevel")
	if err != nil {
		t.Fatal(err)
	}
	if was, is := understands(t, tools.Okapi), understands(t, next); is != was+1 {
		t.Fatalf("the program understands level %d, the next one %d", was, is)
	}
	roll(t, tools.Okapi, next)
}

var allReleases = flag.Bool("releases.all", false, "let TestReleases upgrade from each release, not only the newest")

// releases has the released commits by the names of their subtests.
var releases = map[string]string{
	"level 2":  harness.SecondLevel,
	"level 4":  harness.FourthLevel,
	"level 5":  harness.FifthLevel,
	"level 6":  harness.SixthLevel,
	"level 7":  harness.SeventhLevel,
	"level 8":  harness.EighthLevel,
	"level 9":  harness.NinthLevel,
	"level 10": harness.TenthLevel,
	"level 11": harness.EleventhLevel,
	"level 12": harness.TwelfthLevel,
	"level 13": harness.ThirteenthLevel,
	"level 14": harness.FourteenthLevel,
	"level 15": harness.FifteenthLevel,
	"level 16": harness.SixteenthLevel,
}

// TestReleases upgrades from released programs to the working tree: a cluster under load, data directories and a
// backup. Without -releases.all or OKAPI_LONG it tests only the newest release.
func TestReleases(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(releases)) {
		commit := releases[name]
		if commit != harness.NewestRelease && !*allReleases && !effort.Long() {
			continue
		}
		t.Run(name, func(t *testing.T) {
			old := harness.ReleasedProgram(t, commit)
			t.Run("rolling", func(t *testing.T) { roll(t, old, tools.Okapi) })
			t.Run("directory after a stop", func(t *testing.T) { reopen(t, old, (*harness.Member).Terminate) })
			t.Run("directory after a kill", func(t *testing.T) { reopen(t, old, (*harness.Member).Kill) })
			if understands(t, old) >= backupsLevelMin {
				t.Run("backup", func(t *testing.T) { restoreSaved(t, old) })
			}
		})
	}
}

// roll upgrades three members, one by one, under load from clients of both protocols.
func roll(t *testing.T, old, next string) {
	before, after := understands(t, old), understands(t, next)
	cluster := harness.NewCluster(t, harness.Tools{Okapi: old}, 3, "--log-level", "info")
	cluster.Start()
	awaitLevel(t, "a new cluster finds out what its members understand", cluster, before)
	l := startLoad(t, cluster)
	for i, m := range cluster.Members {
		expectLevel(t, cluster, before)
		began := time.Now()
		m.Terminate()
		m.Program = next
		m.Start()
		m.WaitReady()
		t.Logf("upgrade: %s runs the new program after %v", m.Name, time.Since(began).Round(time.Millisecond))
		l.progress()
		if i < len(cluster.Members)-1 {
			lead(t, m) // Only a new leader could raise the level.
			if before < after {
				time.Sleep(lookTwice)
			}
		}
	}
	awaitLevel(t, "the feature level rises when all members are new", cluster, after)
	l.progress()
	comeBack(t, cluster, old, before < after)
	l.progress()
	l.finish(cluster)
	cluster.Terminate()
}

// comeBack starts a member with the old program again, which must be refused if the level has risen, and then with the
// new one.
func comeBack(t *testing.T, cluster *harness.Cluster, old string, refused bool) {
	t.Helper()
	m := cluster.Others(cluster.Leader())[0]
	m.Terminate()
	next := m.Program
	m.Program = old
	m.Start()
	if refused {
		m.WaitRefused("this okapi is too old for")
	} else {
		m.WaitReady()
		m.Terminate()
	}
	t.Logf("upgrade: %s with the old program again: refused is %v", m.Name, refused)
	m.Program = next
	m.Start()
	m.WaitReady()
}

// lead makes a member the leader.
func lead(t *testing.T, m *harness.Member) {
	t.Helper()
	if answer := tools.RunOkapi(t, "member", "move-leader", m.Name, "--endpoints", "http://"+m.Client); answer.Failed() {
		t.Fatalf("okapi member move-leader %s: %v", m.Name, answer)
	}
}

// level returns the feature level of the cluster, as a member reports it.
func level(t *testing.T, m *harness.Member) int {
	t.Helper()
	answer := tools.RunOkapi(t, "member", "list", "--json", "--endpoints", "http://"+m.Client)
	var said struct{ Level int }
	if answer.Failed() || json.Unmarshal([]byte(answer.Out), &said) != nil {
		t.Fatalf("okapi member list at %s: %v", m.Name, answer)
	}
	return said.Level
}

// awaitLevel waits until every member reports a feature level.
func awaitLevel(t *testing.T, what string, cluster *harness.Cluster, want int) {
	t.Helper()
	waittest.Eventually(t, what, func() string {
		for _, m := range cluster.Members {
			if have := level(t, m); have != want {
				return fmt.Sprintf("%s is at level %d, want %d", m.Name, have, want)
			}
		}
		return ""
	})
}

func expectLevel(t *testing.T, cluster *harness.Cluster, want int) {
	t.Helper()
	for _, m := range cluster.Members {
		if have := level(t, m); have != want {
			t.Errorf("%s says that the feature level is %d, want %d while a member is old", m.Name, have, want)
		}
	}
}

// understands returns the highest feature level that a program understands.
func understands(t *testing.T, binary string) int {
	t.Helper()
	answer := harness.Tools{Okapi: binary}.RunOkapi(t, "version")
	found := regexp.MustCompile(`(?m)^feature level (\d+)$`).FindStringSubmatch(answer.Out)
	if found == nil {
		t.Fatalf("okapi version does not say which feature level it understands: %v", answer)
	}
	n, err := strconv.Atoi(found[1])
	if err != nil {
		t.Fatal(err)
	}
	return n
}
