//go:build testclock

package main

import (
	"context"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// serve runs a member whose clock a test sets. The file DATA_DIR.clock has the offset, such as -720h.
func serve(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer) error {
	var offset clock.Offset
	var read func()
	read = func() {
		text, _ := os.ReadFile(cfg.DataDir + ".clock") // Without a duration, the last one stays.
		if d, err := time.ParseDuration(string(text)); err == nil {
			offset.Add(d - offset.Get())
		}
		time.AfterFunc(20*time.Millisecond, read)
	}
	read()
	return server.ServeShifted(ctx, &offset, cfg, log, out)
}
