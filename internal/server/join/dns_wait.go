package join

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// The name of a host may be known only after a machine has started: Kubernetes names a pod a while later, and operators
// start all machines at once. So a member waits for the names that it needs, and logs that.
const (
	nameInterval = time.Second
	nameReminder = 30 * time.Second
)

// dnsWait waits for host names.
type dnsWait struct {
	log      *slog.Logger
	lookUp   func(host string) ([]string, error)
	loggedAt time.Time
}

// wait waits for nameInterval, and logs the host name from time to time. It returns false if ctx ends.
func (n *dnsWait) wait(ctx context.Context, host, what string) bool {
	if time.Since(n.loggedAt) >= nameReminder {
		n.loggedAt = time.Now()
		n.log.Warn("a host name cannot be resolved, so this member waits: check the name and DNS", "host", host, "for", what)
	}
	pause := time.NewTimer(nameInterval)
	defer pause.Stop()
	select {
	case <-pause.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// awaitOwn waits until the hosts in the addresses for ZooKeeper clients can be resolved. A ZooKeeper file may have
// names there.
func (n *dnsWait) awaitOwn(ctx context.Context, cfg *config.Config) error {
	for _, address := range slices.Concat(cfg.ListenZooKeeper, cfg.ListenSecureZooKeeper) {
		host, _, err := net.SplitHostPort(address)
		for err == nil && host != "" && net.ParseIP(host) == nil {
			if _, err := n.lookUp(host); err == nil {
				break
			}
			if !n.wait(ctx, host, cfg.RenameFlags("--listen-zookeeper")) {
				return ctx.Err()
			}
		}
	}
	return nil
}

// deriveFounding calls cluster.DeriveFounding. It waits for the host names that are needed to compare --initial-cluster
// with --initial-advertise-peer-urls.
func (n *dnsWait) deriveFounding(ctx context.Context, cfg config.Config) (cluster.Founding, error) {
	for {
		unknown := ""
		flags := FoundingFlags(cfg)
		flags.AdvertiseClientURLs = "" // They are published later, and do not matter here.
		flags.Resolve = func(host string) ([]string, error) {
			addresses, err := n.lookUp(host)
			if err != nil {
				unknown = host
			}
			return addresses, err
		}
		founding, err := cluster.DeriveFounding(flags)
		if err == nil || unknown == "" {
			return founding, err
		}
		if !n.wait(ctx, unknown, "--initial-cluster") {
			return founding, ctx.Err()
		}
	}
}

// AwaitOwnNames waits until the host names of this member have addresses.
func AwaitOwnNames(ctx context.Context, cfg *config.Config, log *slog.Logger) error {
	names := dnsWait{log: log, lookUp: net.LookupHost}
	return names.awaitOwn(ctx, cfg)
}
