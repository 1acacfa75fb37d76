package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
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
		case !isMissing("~") && (isPresent(s.path) || !hasFiles(filepath.Join(home, rest))):
			if err := checkFormerPath(s.path, filepath.Join(cmp.Or(home, "~"), rest)); err != nil {
				problems = append(problems, fmt.Sprintf("--%s: %v", s.flag, err))
			}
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

// checkFormerPath returns an error unless the data is certainly at the path where an earlier release has put it, and
// not at the one that the same setting names today. An empty or unreadable directory may be a volume that is not
// mounted yet.
func checkFormerPath(former, today string) error {
	one, _ := os.Stat(former) // After an error, they are not the same.
	two, _ := os.Stat(today)
	switch {
	case isPresent(former) && isPresent(today) && !os.SameFile(one, two):
		return fmt.Errorf("both ./%s and %s exist: keep both, and write the full path of one", former, today)
	case !hasFiles(former):
		return fmt.Errorf("it can mean ./%s or %s: write the full path", former, today)
	}
	return nil
}

// isPresent reports whether a name is known to exist. A link without a target does.
func isPresent(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// isMissing reports whether a name is known not to exist.
func isMissing(name string) bool {
	_, err := os.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}

func hasFiles(dir string) bool {
	files, _ := os.ReadDir(dir) // A member cannot use a directory that it cannot read.
	return len(files) > 0
}
