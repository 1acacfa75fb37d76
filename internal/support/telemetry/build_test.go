package telemetry

import (
	"runtime/debug"
	"testing"
	"time"
)

func TestReadBuild(t *testing.T) {
	const commit = "0123456789abcdef0123456789abcdef01234567"
	committed := time.Date(2026, 12, 1, 10, 20, 30, 0, time.UTC)
	checkout := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: commit}, {Key: "vcs.time", Value: "2026-12-01T10:20:30Z"}, {Key: "vcs.modified", Value: modified}}
	}
	for name, c := range map[string]struct {
		module   string
		settings []debug.BuildSetting
		want     Build
	}{
		"nothing recorded":              {"(devel)", nil, Build{"1.2.3", "unknown", time.Time{}}},
		"a checkout of a tag":           {"v1.3.0", checkout("false"), Build{"1.3.0", commit, committed}},
		"a changed checkout of a tag":   {"v1.3.0+dirty", checkout("true"), Build{"1.3.0", commit + " with changes", committed}},
		"a checkout after a tag":        {"v1.3.1-0.20261201102030-0123456789ab", checkout("false"), Build{"1.2.3", commit, committed}},
		"go install of a tag":           {"v1.3.0", nil, Build{"1.3.0", "v1.3.0", time.Time{}}},
		"go install of a candidate":     {"v1.3.0-rc.1", nil, Build{"1.3.0-rc.1", "v1.3.0-rc.1", time.Time{}}},
		"go install of a commit":        {"v0.0.0-20261201102030-0123456789ab", nil, Build{"1.2.3", "0123456789ab", committed}},
		"a commit after a candidate":    {"v1.3.0-rc.1.0.20261201102030-0123456789ab", nil, Build{"1.2.3", "0123456789ab", committed}},
		"a checkout, without a version": {"(devel)", checkout("true"), Build{"1.2.3", commit + " with changes", committed}},
	} {
		if got := ReadBuild("1.2.3", &debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings}); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
