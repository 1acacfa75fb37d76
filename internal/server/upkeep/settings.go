package upkeep

import (
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/host"
)

// settings returns the settings of a new cluster, from this member's flags.
func settings(cfg config.Config) command.Settings {
	memory := host.UsableMemory()
	return command.Settings{
		TreePrefix: cfg.TreePrefix, TreeHistory: cfg.TreeHistory.Milliseconds(),
		QuotaBytes: host.Quota(cfg.QuotaBackendBytes, memory), TreeQuotaBytes: host.Quota(cfg.TreeQuotaBytes, memory),
		ExtendedTypes: true, SkipACL: cfg.ZooKeeperSkipACL, EnforceQuota: cfg.ZooKeeperEnforceQuota,
	}
}

// FoundingSettings returns the settings of a new cluster whose first leader is this member. If a backup has keys that
// begin with --tree-prefix, they stay keys, and the znodes are kept apart from the keys.
func FoundingSettings(m *boot.Member) command.Settings {
	all := settings(m.Config)
	if err := boot.CheckPrefix(m.Disk.Machine.View(), all.TreePrefix); err != nil {
		m.Log.Warn("--tree-prefix of this member cannot be used, so etcd clients will not see the znodes as keys: to change that, restore the backup again and start "+
			"all members with another prefix", "reason", err)
		all.TreePrefix = ""
	}
	return all
}

// shown returns a setting for a log line. An empty text is shown as two quotes.
func shown(setting any) any {
	if setting == "" {
		return `""`
	}
	return setting
}
