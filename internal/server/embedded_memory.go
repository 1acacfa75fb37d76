package server

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
)

// memoryDir is the data directory of a member in memory. Some steps of a start look at the real disk, for the data of
// an etcd or of an earlier release. Nothing can be found or written below this path.
const memoryDir = "/dev/null/okapi"

// notInMemory has the beginnings of the flags that a member in memory refuses. They name folders for its data, or other
// servers. A configuration file could have any of them.
var notInMemory = [...]string{
	"config-file", "data-dir", "wal-dir", "initial-cluster", "initial-observers", "force-new-cluster", "auto-join",
	"statefulset", "discovery-", "follow-",
}

// ConfigInMemory returns the configuration of a single member for tests, for EmbedOptions.Memory. It listens on free
// ports of the loopback interface. flags has other settings, by name without dashes. The environment does not count.
func ConfigInMemory(flags map[string]string) (config.Config, error) {
	for _, flag := range slices.Sorted(maps.Keys(flags)) {
		if slices.ContainsFunc(notInMemory[:], func(prefix string) bool { return strings.HasPrefix(flag, prefix) }) {
			return config.Config{}, fmt.Errorf("--%s: a member for tests is alone and keeps its data in memory: leave this setting out", flag)
		}
	}
	return config.Load(config.Inputs{Flags: flags, ReadFile: os.ReadFile, Defaults: map[string]string{
		"data-dir":           memoryDir,
		"listen-client-urls": "http://127.0.0.1:0",
		"listen-zookeeper":   "127.0.0.1:0",
		"listen-peer-urls":   "http://127.0.0.1:0",
		"log-level":          "warn",
		// The URL of a member cannot have port 0. A single member never connects to it.
		"initial-advertise-peer-urls": "http://127.0.0.1:1",
		// All clients of a test have the same address.
		"zookeeper-max-client-cnxns": "0",
	}})
}
