package server

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// The largest request that any flag allows gets through all steps, and the constants are not larger than necessary. See
// request_sizes.go.
func TestLargestRequestFits(t *testing.T) {
	for name, flag := range map[string]func(c *config.Config) *int64{
		"max-request-bytes":        func(c *config.Config) *int64 { return &c.MaxRequestBytes },
		"zookeeper-jute-maxbuffer": func(c *config.Config) *int64 { return &c.ZooKeeperFrameBytes },
	} {
		cfg := config.Default()
		*flag(&cfg) = requestMax
		if err := cfg.Validate(); err != nil {
			t.Errorf("the largest request is refused: %v", err)
		}
		*flag(&cfg) = requestMax + 1
		if err := cfg.Validate(); err != nil || *flag(&cfg) != requestMax {
			t.Errorf("--%s takes more than what the way of a request is made for", name)
		}
	}
	if got := commandBytes(requestMax); got != commandMax {
		t.Errorf("the largest command has %d bytes, and what follows is made for %d", got, commandMax)
	}
	w, err := snapshot.Create(vfs.NewMem(1), ".", snapshot.Meta{Index: 1, Term: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Abort()
	if err := w.Record(1, make([]byte, commandMax)); err != nil {
		t.Errorf("a snapshot does not take what the log takes: %v", err)
	}
}
