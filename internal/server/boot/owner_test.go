package boot

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
)

// TestOwnerOfDataIsNamed: a start that fails because of files of another user says whose they are. Only files of root
// get a new owner, because others may belong to another program.
func TestOwnerOfDataIsNamed(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	file := filepath.Join(dir, "okapi.identity")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	me := os.Getuid()
	denied := func(path string) error {
		return fmt.Errorf("read data directory: %w", &fs.PathError{Op: "open", Path: path, Err: fs.ErrPermission})
	}
	advice := "start it as that user"
	if me == 0 {
		advice = "chown -R 4242: " + dir + " ("
	}
	for _, c := range []struct {
		err  error
		user int
		want string
	}{
		{denied(file), 4242, file + " belongs to the user " + userName(me) + ", and this server runs as 4242: "},
		{denied(file), 4242, advice},
		{denied(filepath.Join(dir, "wal", "new")), 4242, dir + " belongs to the user "},
		{denied(file), me, "read data directory: open "},
		{denied(filepath.Join(other, "key.pem")), 4242, "read data directory: open "}, // not a file of the member
		{fs.ErrExist, 4242, "file already exists"},
	} {
		if got := ExplainOwner(c.err, &config.Config{DataDir: dir}, c.user).Error(); !strings.Contains(got, c.want) {
			t.Errorf("%v for the user %d says %q, want %q", c.err, c.user, got, c.want)
		}
	}
}
