package upkeep

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/host"
)

// TestQuotaByDefault: without a value, the quota is a quarter of the memory, for keys and for znodes. With a negative
// value there is no limit.
func TestQuotaByDefault(t *testing.T) {
	for _, c := range []struct{ flag, want int64 }{{0, host.UsableMemory() / 4}, {-1, 0}, {5, 5}} {
		cfg := config.Default()
		cfg.QuotaBackendBytes, cfg.TreeQuotaBytes = c.flag, c.flag
		if got := settings(cfg); got.QuotaBytes != c.want || got.TreeQuotaBytes != c.want {
			t.Errorf("with %d the quotas are %d and %d, want %d", c.flag, got.QuotaBytes, got.TreeQuotaBytes, c.want)
		}
	}
}

func TestCommonFlagsExist(t *testing.T) {
	cfg := load(t)
	if got := CommonSettings(&cfg); len(got) != len(commonFlags) {
		t.Errorf("got the settings %v, want one for each of %q", got, commonFlags)
	}
}
