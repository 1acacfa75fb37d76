package boot

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestRepair: a member whose log has lost its end trusts the rest of it after the repair.
func TestRepair(t *testing.T) {
	disk, _, identity, _ := lived(t)
	dir := t.TempDir()
	for _, name := range disk.Files() {
		if name == "data/wal/end" {
			continue // It says that the end was whole.
		}
		text, err := disk.ReadFile("/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(name, ".wal") {
			last := len(bytes.TrimRight(text, "\x00")) - 1
			clear(text[last/vfs.SectorBytes*vfs.SectorBytes : last+1]) // a sector of the last batch
		}
		to := filepath.Join(dir, strings.TrimPrefix(name, "data"))
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, to, text)
	}
	for _, want := range []string{fmt.Sprintf("member %x now trusts its log up to entry 1 of term 1: start it as usual\n", identity.MemberID), "the log in " + dir + " needs no repair: nothing was changed\n"} {
		var out bytes.Buffer
		if err := Repair(dir, &out); err != nil || out.String() != want {
			t.Errorf("it prints %q, %v; want %q", &out, err, want)
		}
	}
}
