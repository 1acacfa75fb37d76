package backups

import (
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

func TestCopyDoesNotShareTheLog(t *testing.T) {
	t.Parallel()
	const refusal = "has only a link to it"
	original, drill := newSingle(t, "--wal-dir", t.TempDir()).start(), newSingle(t)
	original.put("key:config", "production")
	original.Terminate()
	must(t, os.CopyFS(drill.DataDir, os.DirFS(original.DataDir))) // It keeps the link.
	drill.Start()
	drill.WaitRefused(refusal)
	for _, command := range []string{"get key:config --from", "snapshot restore --data-dir " + t.TempDir() + "/new"} {
		if got := said(t, command, drill.DataDir); !strings.Contains(got, refusal) {
			t.Errorf("%s: %s\nwant %q", command, got, refusal)
		}
	}

	// The original may move, and the log belongs to its new place.
	moved := t.TempDir() + "/moved"
	must(t, os.Rename(original.DataDir, moved))
	harness.Set(original.Member, "--data-dir", moved)
	original.start().Terminate()
	drill.Start()
	drill.WaitRefused(refusal)

	// The advice exchanges the two.
	must(t, os.Remove(drill.DataDir+"/wal/okapi.owner"))
	awaitText(t, "production", "get key:config --endpoints", drill.start().Client)
	drill.Terminate()
	original.Start()
	original.WaitRefused(refusal)
}
