package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/discovery"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// discover finds the members of a new cluster if the flags do not list them, and sets --initial-cluster. A member with
// data does not need that. But if its first start was interrupted, a member may have an identity and no data.
func (m *member) discover(ctx context.Context) error {
	switch {
	case m.lock != nil && !m.directory.IsEmpty(snapshotFolder):
	case m.cfg.FoundingProblems() != nil: // The error is reported where the flags are used.
	case m.cfg.DiscoveryToken != "":
		return m.discoverByToken(ctx)
	case m.cfg.DiscoverySRV != "":
		return m.discoverByDNS(ctx)
	}
	return nil
}

// discoverByToken finds the members at another cluster. The token replaces --initial-cluster-token, as in etcd, so the
// members have the same ids as there.
func (m *member) discoverByToken(ctx context.Context) error {
	secured, err := discoveryTLS(&m.cfg)
	if err != nil {
		return err
	}
	m.cfg.InitialClusterToken = m.cfg.DiscoveryToken
	flags := foundingFlags(m.cfg)
	flags.AdvertiseClientURLs = ""
	alone, err := cluster.DeriveFounding(flags)
	if err != nil {
		return err
	}
	self := flags.InitialCluster
	if m.cfg.InitialClusterState == config.StateExisting {
		self = "" // This member only has to know the others.
	}
	r := discovery.Registry{Endpoints: m.cfg.DiscoveryEndpoints, Token: m.cfg.DiscoveryToken, TLS: secured, DialTimeout: m.cfg.DiscoveryDialTimeout, RequestTimeout: m.cfg.DiscoveryRequestTimeout, Log: m.log}
	r.User, r.Password = m.cfg.DiscoveryLogin()
	found, err := r.Join(ctx, alone.Self.ID, self)
	if err != nil {
		return fmt.Errorf("--discovery-token %s: %w", m.cfg.DiscoveryToken, err)
	}
	if m.cfg.InitialCluster, err = registered(found); err != nil {
		return fmt.Errorf("--discovery-token %s: %w: correct it, and start the members with a new token", m.cfg.DiscoveryToken, err)
	}
	m.log.Info("the members of the new cluster have found each other", "members", strings.Join(found, ","))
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

// discoveryTLS returns the TLS settings for the endpoints. It is nil if they are used without TLS.
func discoveryTLS(cfg *config.Config) (*tls.Config, error) {
	needed := slices.ContainsFunc(cfg.DiscoveryEndpoints, config.IsSecure)
	if !needed && cfg.DiscoveryInsecureTransport && !cfg.DiscoverySkipVerify && cfg.DiscoveryCAFile+cfg.DiscoveryCertFile == "" {
		return nil, nil
	}
	files := clientFiles{"discovery", cfg.DiscoveryCAFile, cfg.DiscoveryCertFile, cfg.DiscoveryKeyFile}
	secured, err := files.config()
	if err == nil {
		secured.InsecureSkipVerify = cfg.DiscoverySkipVerify
	}
	return secured, err
}

// discoverByDNS finds the members by the SRV records of a domain. It waits until the records include this member,
// because DNS may learn of a machine only after its start.
func (m *member) discoverByDNS(ctx context.Context) error {
	for loggedAt := (time.Time{}); ctx.Err() == nil; wait.Sleep(ctx, nameInterval) {
		found, err := membersInDNS(ctx, net.DefaultResolver, &m.cfg)
		if err == nil {
			m.cfg.InitialCluster = found
			return nil
		}
		if time.Since(loggedAt) >= nameReminder {
			loggedAt = time.Now()
			m.log.Warn("this member has no data and waits: --discovery-srv does not name it", "reason", err)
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
