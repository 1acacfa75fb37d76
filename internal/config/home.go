package config

import (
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

// expandHome applies ExpandHome to the settings that name files. Without a home directory, it refuses to make a data
// directory named ~, because the data may be in the home directory of an earlier start.
func (c *Config) expandHome(home string) Problems {
	if home == "" && ExpandHome(c.DataDir, "/") != c.DataDir {
		return Problems{"--data-dir: " + c.DataDir + ": HOME is not set: write the full path"}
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
	return nil
}
