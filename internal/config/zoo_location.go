package config

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// locationFile is in the dataDir of a server with a dataLogDir. Its two lines are the dataDir and okapi's directory. So
// okapi finds its data if dataLogDir is changed or removed. In a copy of the dataDir, the first line does not match.
const locationFile = "okapi.location"

// NoteLocation writes locationFile, if the server needs one.
func NoteLocation(c *Config) error {
	dataDir, errDir := filepath.Abs(c.replaced.Path)
	own, errOwn := filepath.Abs(c.DataDir)
	if err := cmp.Or(errDir, errOwn); err != nil || c.replaced.Path == "" || !exists(dataDir) || lastLocation(dataDir) == own {
		return err
	}
	return vfs.WriteAtomic(vfs.OS(), filepath.Join(dataDir, locationFile), func(to io.Writer) error {
		_, err := io.WriteString(to, dataDir+"\n"+own+"\n")
		return err
	})
}

// lastLocation returns the directory in which the server of a dataDir last had okapi's data.
func lastLocation(dataDir string) string {
	text, errRead := os.ReadFile(filepath.Join(dataDir, locationFile))
	full, errDir := filepath.Abs(dataDir)
	if own, found := strings.CutPrefix(string(text), full+"\n"); found && cmp.Or(errRead, errDir) == nil {
		return strings.TrimSuffix(own, "\n")
	}
	return filepath.Join(dataDir, "okapi")
}
