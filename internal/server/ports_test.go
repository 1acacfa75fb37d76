package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/listen"
)

// TestSocketLeavesFiles: a file that is no socket is not removed to make room for one.
func TestSocketLeavesFiles(t *testing.T) {
	file := writeIn(t, "notes")
	if _, err := (listen.Network{}).OpenPeerPort(&config.Config{ListenPeerURLs: []string{"unix://" + file}}); err == nil || !strings.HasPrefix(err.Error(), "--listen-peer-urls: "+file+" cannot be opened: name a file in a directory where this user can write") {
		t.Errorf("a socket in the place of a file: %v", err)
	}
	if text, err := os.ReadFile(file); string(text) != "x" {
		t.Errorf("the file is %q, %v", text, err)
	}
	l, err := listen.OpenOwnSocket(filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if info, err := os.Stat(l.Addr().String()); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others may open the socket: %v, %v", info.Mode(), err)
	}
}
