package backups

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

// useTestClocks gives the members a build of okapi whose clock setClock moves.
func useTestClocks(t *testing.T, members ...*harness.Member) {
	t.Helper()
	root, err := harness.ProjectRoot()
	must(t, err)
	program, err := harness.BuildOkapi(root, filepath.Join(t.TempDir(), "okapi"), "-tags=testclock")
	must(t, err)
	for _, m := range members {
		m.Program = program
	}
}

// setClock sets how far the clocks of members are from the real one. A running member notices that a moment later.
func setClock(t *testing.T, offset time.Duration, members ...*harness.Member) {
	t.Helper()
	for _, m := range members {
		must(t, os.WriteFile(m.DataDir+".clock", []byte(offset.String()), 0o600))
	}
}

func timeFlag(at time.Time) string { return "--at=" + at.UTC().Format(time.RFC3339Nano) }
