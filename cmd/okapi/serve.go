//go:build !testclock

package main

import (
	"context"
	"io"
	"log/slog"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server"
)

func serve(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer) error {
	return server.Serve(ctx, cfg, log, out)
}
