package gateway

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/ports"
)

// Gateway forwards connections unchanged. So clients and members see each other's certificates, and need no other
// settings.
type Gateway struct {
	Listener  net.Listener
	Endpoints *Endpoints
	Log       *slog.Logger

	parts sync.WaitGroup // the goroutines, two for each client
}

// Run serves clients until ctx ends. Then it closes their connections and the listener.
func (g *Gateway) Run(ctx context.Context) error {
	defer g.parts.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// Accept returns the error of a listener that is closed.
	defer context.AfterFunc(ctx, func() { _ = g.Listener.Close() })()
	warn := func(err error, _ time.Duration) { g.Log.Warn("a connection cannot be accepted", "reason", err) }
	for {
		client, err := ports.Accept(ctx, g.Listener, clock.Real{}, warn)
		switch {
		case ctx.Err() != nil:
			if err == nil {
				_ = client.Close()
			}
			return nil
		case err != nil:
			return err
		default:
			g.run(func() { g.serve(ctx, client) })
		}
	}
}

// serve forwards one connection.
func (g *Gateway) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	member, _, err := g.Endpoints.Dial(ctx)
	if err != nil {
		return // Endpoints has logged the reason, and the client tries again.
	}
	defer member.Close()
	defer context.AfterFunc(ctx, func() { client.Close(); member.Close() })()
	answered := make(chan struct{})
	g.run(func() {
		defer close(answered)
		pass(client, member)
	})
	pass(member, client)
	<-answered
}

func (g *Gateway) run(part func()) { g.parts.Go(part) }

// pass copies what one side sends to the other, until that side has ended. Then it tells the other side that nothing
// more comes.
func pass(to, from net.Conn) {
	_, err := io.Copy(to, from)
	if half, is := to.(interface{ CloseWrite() error }); is && err == nil {
		err = half.CloseWrite()
	}
	if err != nil {
		to.Close()
		from.Close()
	}
}
