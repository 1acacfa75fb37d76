package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/certs"
	"github.com/okapi-kv/okapi/internal/server/discovery"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Discover finds the members of a new cluster if the flags do not list them, and sets --initial-cluster.
func Discover(ctx context.Context, cfg *config.Config, log *slog.Logger) error {
	switch {
	case cfg.FoundingProblems() != nil: // The error is reported where the flags are used.
	case cfg.DiscoveryToken != "":
		return discoverByToken(ctx, cfg, log)
	case cfg.DiscoverySRV != "":
		return discoverByDNS(ctx, cfg, log)
	}
	return nil
}

// discoverByToken finds the members at another cluster. The token replaces --initial-cluster-token, as in etcd, so the
// members have the same ids as there.
func discoverByToken(ctx context.Context, cfg *config.Config, log *slog.Logger) error {
	secured, err := certs.ForDiscovery(cfg)
	if err != nil {
		return err
	}
	cfg.InitialClusterToken = cfg.DiscoveryToken
	flags := FoundingFlags(*cfg)
	flags.AdvertiseClientURLs = ""
	alone, err := cluster.DeriveFounding(flags)
	if err != nil {
		return err
	}
	self := flags.InitialCluster
	if cfg.InitialClusterState == config.StateExisting {
		self = "" // This member only has to know the others.
	}
	r := discovery.Registry{
		Endpoints:      cfg.DiscoveryEndpoints,
		Token:          cfg.DiscoveryToken,
		TLS:            secured,
		DialTimeout:    cfg.DiscoveryDialTimeout,
		RequestTimeout: cfg.DiscoveryRequestTimeout,
		Log:            log,
	}
	r.User, r.Password = cfg.DiscoveryLogin()
	found, err := r.Join(ctx, alone.Self.ID, self)
	if err != nil {
		return fmt.Errorf("--discovery-token %s: %w", cfg.DiscoveryToken, err)
	}
	if cfg.InitialCluster, err = registered(found); err != nil {
		return fmt.Errorf("--discovery-token %s: %w: correct it, and start the members with a new token", cfg.DiscoveryToken, err)
	}
	log.Info("the members of the new cluster have found each other", "members", strings.Join(found, ","))
	return nil
}

// registered parses what the members have registered: the name and the peer URLs of each, in the form of
// --initial-cluster.
func registered(found []string) (all []config.Member, err error) {
	for _, text := range found {
		one, err := cluster.ParseInitialCluster(text)
		if err != nil {
			return nil, err
		}
		for name, urls := range one { // There is only one entry.
			if slices.ContainsFunc(all, func(other config.Member) bool { return other.Name == name }) {
				return nil, fmt.Errorf("two members have the --name %s", name)
			}
			all = append(all, config.Member{Name: name, PeerURLs: urls})
		}
	}
	return all, nil
}

// discoverByDNS finds the members by the SRV records of a domain. It waits until the records include this member,
// because DNS may learn of a machine only after its start.
func discoverByDNS(ctx context.Context, cfg *config.Config, log *slog.Logger) error {
	for loggedAt := (time.Time{}); ctx.Err() == nil; wait.Sleep(ctx, nameInterval) {
		found, err := membersInDNS(ctx, net.DefaultResolver, cfg)
		if err == nil {
			cfg.InitialCluster = found
			return nil
		}
		if time.Since(loggedAt) >= nameReminder {
			loggedAt = time.Now()
			log.Warn("this member has no data and waits: --discovery-srv does not name it", "reason", err)
		}
	}
	return ctx.Err()
}

var errNotInDNS = errors.New("no record has this member: add one with the host and port of --initial-advertise-peer-urls")

// membersInDNS returns the members in the SRV records. The records have no member names. So another member has its
// address as its name, until it publishes its own.
func membersInDNS(ctx context.Context, r discovery.Resolver, cfg *config.Config) ([]config.Member, error) {
	secure := slices.ContainsFunc(cfg.InitialAdvertisePeerURLs, config.IsSecure)
	query := discovery.Query{Service: discovery.Members, Secure: secure, Name: cfg.DiscoverySRVName, Domain: cfg.DiscoverySRV}
	records, err := discovery.Records(ctx, r, query)
	if err != nil {
		return nil, err
	}
	scheme := "http://"
	if secure {
		scheme = "https://"
	}
	self := config.Member{Name: cfg.Name}
	var all []config.Member
	for _, one := range records {
		address := discovery.Address(one)
		if slices.ContainsFunc(cfg.InitialAdvertisePeerURLs, func(own string) bool { return discovery.SameAddress(ctx, r, config.HostPort(own), address) }) {
			self.PeerURLs = append(self.PeerURLs, scheme+address)
			continue
		}
		all = append(all, config.Member{Name: address, PeerURLs: []string{scheme + address}})
	}
	if self.PeerURLs == nil {
		return nil, fmt.Errorf("%v: %w (%s)", query, errNotInDNS, strings.Join(cfg.InitialAdvertisePeerURLs, ","))
	}
	slices.SortFunc(all, func(a, b config.Member) int { return cmp.Compare(a.Name, b.Name) })
	return append(all, self), nil
}
