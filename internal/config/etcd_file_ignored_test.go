package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// TestIgnoredDataDir: a server does not start without its data because a config file hides --data-dir.
func TestIgnoredDataDir(t *testing.T) {
	flagDir, fileDir := t.TempDir(), t.TempDir()
	load := func() error {
		_, err := LoadEtcd([]string{"--config-file=f", "--data-dir", flagDir}, nil, func(string) ([]byte, error) { return []byte("data-dir: " + fileDir), nil })
		return err
	}
	fill := func(dir string) {
		if err := os.WriteFile(filepath.Join(dir, cluster.IdentityFile), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := load(); err != nil {
		t.Errorf("without data: %v", err)
	}
	fill(flagDir)
	if err := load(); err == nil || !strings.Contains(err.Error(), flagDir+" has okapi's data") {
		t.Errorf("with data in the ignored directory: %v", err)
	}
	fill(fileDir)
	if err := load(); err != nil {
		t.Errorf("with data in both: %v", err)
	}
}
