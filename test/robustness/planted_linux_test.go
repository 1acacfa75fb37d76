package robustness

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// TestPlantedDefect checks that the power cuts of TestFaults find missing syncs. It builds a server that does not sync
// its log, and runs TestFaults with it. That must find lost writes, or a member that stops or never serves again,
// because data is missing that it or the others relied on.
//
// Killing a process does not show this defect, because the machine's memory still has the data. On a busy machine the
// power may fail before much was written, so there are several cuts.
func TestPlantedDefect(t *testing.T) {
	binary := withoutSyncs(t)
	text := ""
	for seed := 1; seed <= 4; seed++ {
		cmd := exec.Command(os.Args[0], "-test.run=^TestFaults$", "-test.v", "-faults=1", "-faults.kind=all "+withoutPower, fmt.Sprintf("-faults.seed=%d", seed))
		cmd.Env = append(os.Environ(), harness.EnvBinary+"="+binary, "TMPDIR="+t.TempDir())
		out, err := cmd.CombinedOutput()
		text = string(out)
		if strings.Contains(text, "--- SKIP: TestFaults") || strings.Contains(text, "left out: members "+withoutPower) {
			t.Skip("skipped: nobody can be without power here:\n" + text)
		}
		found := regexp.MustCompile("nothing acknowledged is lost: .+|n[1-3] (serves: still not after|ended instead of serving).+").FindString(text)
		if err != nil && found != "" {
			t.Logf("a log that is not synced is found by power cut %d: %s", seed, found)
			return
		}
	}
	t.Fatalf("a log that is not synced passes:\n%s", text)
}

// withoutSyncs builds a server that does not sync its log, except for the first syncs. Without those, the whole log
// would be missing, the member would refuse to start, and the checkers would have nothing to do.
func withoutSyncs(t *testing.T) (program string) {
	t.Helper()
	const before = "	if err := s.file.Sync(); err != nil {\n"
	const after = "	sync := s.file.Sync\n	if h.sequence > 100 {\n		sync = func() error { return nil }\n	}\n	if err := sync(); err != nil {\n"
	return harness.BuildBroken(t, "internal/disk/wal/sync.go", before, after)
}
