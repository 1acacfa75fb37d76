package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// ExpandHome replaces a leading ~ of a path by the home directory, if there is one. A path that exists as it is written
// stays: earlier releases have put data into a directory named ~.
func ExpandHome(path, home string) string {
	if home == "" || !strings.HasPrefix(path+"/", "~/") || exists(path) {
		return path
	}
	return strings.TrimSuffix(home, "/") + path[1:]
}

// otherPaths matches the settings that name a file, and for which isPath is false.
var otherPaths = regexp.MustCompile(`-(cacert|cert|key|conf|log)$`)

// expandHome applies ExpandHome to the settings that name files. For data and backups, it refuses a path that an
// earlier start may have read differently.
func (c *Config) expandHome(home string) (problems Problems) {
	for _, s := range [...]struct{ flag, path string }{{"data-dir", c.DataDir}, {"backup-to", c.BackupTo}} {
		rest, is := strings.CutPrefix(s.path+"/", "~/")
		switch {
		case !is, home == "~":
		case home == "" && !hasFiles(s.path):
			problems = append(problems, fmt.Sprintf("--%s: %s: HOME is not set: write the full path", s.flag, s.path))
		case home != "" && areTwoPlaces(s.path, filepath.Join(home, rest)):
			problems = append(problems, fmt.Sprintf("--%s: both ./%s and %s exist: keep both, and name one", s.flag, s.path, filepath.Join(home, rest)))
		}
	}
	for _, r := range c.rows() {
		if path, is := r.value.(text); is && (isPath(r.flag) || otherPaths.MatchString(r.flag)) {
			*path.to = ExpandHome(*path.to, home)
		}
	}
	for _, paths := range [][]string{c.LogOutputs, c.FollowZooKeeper} {
		for i := range paths {
			paths[i] = ExpandHome(paths[i], home)
		}
	}
	return problems
}

// areTwoPlaces reports whether a path exists, and another one is a different directory with files.
func areTwoPlaces(path, other string) bool {
	one, err := os.Stat(path)
	two, otherErr := os.Stat(other)
	return err == nil && otherErr == nil && !os.SameFile(one, two) && hasFiles(other)
}

func hasFiles(dir string) bool {
	files, _ := os.ReadDir(dir) // A member cannot use a directory that it cannot read.
	return len(files) > 0
}
