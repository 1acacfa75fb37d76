package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// The defaults of etcd's flags.
const (
	// DefaultName is the default of --name.
	DefaultName = "default"
	// DefaultToken is the default of --initial-cluster-token.
	DefaultToken = "etcd-cluster"
	// DefaultPeerURL is the default of --initial-advertise-peer-urls.
	DefaultPeerURL = "http://localhost:2380"
)

var (
	errEmptyCluster = errors.New("--initial-cluster is empty: list all members as name=http://host:port, separated by commas")
	errNoName       = errors.New("--initial-cluster has an entry without a name: write name=http://host:port")
	errNoVoter      = errors.New("--initial-observers names all members of --initial-cluster: leave out those that vote")
	errSelfMissing  = errors.New("this member is not in --initial-cluster")
	errAdvertise    = errors.New("--initial-advertise-peer-urls and --initial-cluster disagree about this member")
)

// ParseInitialCluster parses the value of --initial-cluster, such as "n1=http://a:2380,n2=http://b:2380". It returns
// the sorted peer URLs of each name. A name that occurs again adds a URL to its member. A URL may occur only once.
func ParseInitialCluster(text string) (map[string][]string, error) {
	lists := make(map[string][]string)
	owner := make(map[string]string)
	for entry := range strings.SplitSeq(text, ",") {
		entry = strings.TrimSpace(entry)
		if entry == "" {
			continue
		}
		name, value, found := strings.Cut(entry, "=")
		if !found || name == "" {
			return nil, fmt.Errorf("%w, not %q", errNoName, entry)
		}
		u, err := netaddr.ParseURL(value)
		if err != nil {
			return nil, fmt.Errorf("--initial-cluster, member %q: %w", name, err)
		}
		if other, taken := owner[u]; taken {
			return nil, fmt.Errorf("--initial-cluster: %w: %s is listed for %q and for %q; each member needs its own", netaddr.ErrDuplicateURL, u, other, name)
		}
		owner[u] = name
		lists[name] = append(lists[name], u)
	}
	if len(lists) == 0 {
		return nil, errEmptyCluster
	}
	for _, urls := range lists {
		slices.Sort(urls)
	}
	return lists, nil
}

// Flags are the flags that found a cluster, as etcd names them.
type Flags struct {
	// Name is --name.
	Name string
	// InitialCluster is --initial-cluster. Empty means this member alone, with its advertised URLs.
	InitialCluster string
	// InitialObservers is --initial-observers: the names of the members in InitialCluster that do not vote.
	InitialObservers []string
	// InitialClusterToken is --initial-cluster-token.
	InitialClusterToken string
	// InitialAdvertisePeerURLs is --initial-advertise-peer-urls, a comma-separated list.
	InitialAdvertisePeerURLs string
	// AdvertiseClientURLs is --advertise-client-urls, a comma-separated list; it may be empty.
	AdvertiseClientURLs string
	// Resolve looks up the addresses of a host name. It is called only if --initial-cluster and
	// --initial-advertise-peer-urls have different texts for the URLs of this member. Nil means that the texts must be
	// equal.
	Resolve func(host string) ([]string, error)
}

// Founding describes a cluster that is to be founded, as one member knows it.
type Founding struct {
	ClusterID uint64
	Self      state.Member
	// Members are all members, Self included, sorted by id.
	Members []state.Member
}

// Founders returns the members with only those fields on which all founders are sure to agree: the fields that go into
// the ids. So the state of a new cluster is the same on all of them, even if one founder has another name for a member.
func (f *Founding) Founders() []state.Member {
	var all []state.Member
	for _, m := range f.Members {
		all = append(all, state.Member{ID: m.ID, PeerURLs: m.PeerURLs, Role: m.Role})
	}
	return all
}

// Voters returns the ids of the founders that vote.
func (f *Founding) Voters() (ids []uint64) {
	for _, m := range f.Members {
		if m.Role == command.Voter {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Names returns the numbers and names by which this member knows the founders. The first leader puts its own list into
// the state.
func (f *Founding) Names() []command.Founder {
	var all []command.Founder
	for _, m := range f.Members {
		all = append(all, command.Founder{ID: m.ID, Number: m.Number, Name: m.Name})
	}
	return all
}

// DeriveFounding checks the flags and derives all ids. Every member with the same --initial-cluster and token derives
// the same ids, at every start. Of the other members, only names and peer URLs are known.
func DeriveFounding(f Flags) (Founding, error) {
	advertised, err := netaddr.ParseURLs(f.InitialAdvertisePeerURLs)
	if err != nil {
		return Founding{}, fmt.Errorf("--initial-advertise-peer-urls: %w", err)
	}
	clients, err := parseClientURLs(f.AdvertiseClientURLs)
	if err != nil {
		return Founding{}, err
	}
	lists := map[string][]string{f.Name: advertised}
	if f.InitialCluster != "" {
		if lists, err = ParseInitialCluster(f.InitialCluster); err != nil {
			return Founding{}, err
		}
	}
	if err := f.checkSelf(lists, advertised); err != nil {
		return Founding{}, err
	}
	var all Founding
	var ids []uint64
	names := slices.Sorted(maps.Keys(lists))
	for i, number := range numbers(names) {
		name, urls := names[i], lists[names[i]]
		m := state.Member{ID: MemberID(f.InitialClusterToken, urls), Number: number, Name: name, PeerURLs: urls}
		if slices.Contains(f.InitialObservers, name) {
			m.ID, m.Role = MemberID(f.InitialClusterToken+observerMark, urls), command.Observer
		}
		all.Members, ids = append(all.Members, m), append(ids, m.ID)
		if name == f.Name {
			m.ClientURLs = clients
			all.Self = m
		}
	}
	if err := checkMembers(all.Members); err != nil {
		return Founding{}, fmt.Errorf("--initial-cluster: %w", err)
	}
	if !slices.ContainsFunc(all.Members, func(m state.Member) bool { return m.Role == command.Voter }) {
		return Founding{}, errNoVoter
	}
	slices.SortFunc(all.Members, func(a, b state.Member) int { return cmp.Compare(a.ID, b.ID) })
	all.ClusterID = ClusterID(ids)
	return all, nil
}

// observerMark goes into the ids of observers. So founders that disagree about the voters derive different ids, and do
// not connect.
const observerMark = "\nobserver"

// serverName begins the names of servers in a ZooKeeper configuration.
const serverName = "server."

// numbers returns the numbers by which ZooKeeper clients know the members with these names. If all names come from a
// ZooKeeper configuration (server.N), these are its numbers. Otherwise they are the places in the list.
func numbers(names []string) []uint64 {
	var places, own []uint64
	for i, name := range names {
		places = append(places, uint64(i+1))
		n, _ := strconv.ParseUint(strings.TrimPrefix(name, serverName), 10, 32)
		if n != 0 && name == serverName+strconv.FormatUint(n, 10) {
			own = append(own, n)
		}
	}
	if len(own) == len(names) {
		return own
	}
	return places
}

func parseClientURLs(list string) ([]string, error) {
	if list == "" {
		return nil, nil
	}
	urls, err := netaddr.ParseURLs(list)
	if err != nil {
		return nil, fmt.Errorf("--advertise-client-urls: %w", err)
	}
	return urls, nil
}

// checkSelf returns an error if the two flags disagree about this member. The other members would then wait for a
// member id that no process has.
func (f *Flags) checkSelf(lists map[string][]string, advertised []string) error {
	listed, ok := lists[f.Name]
	if !ok {
		var names []string
		for name := range lists { // sorted below
			names = append(names, name)
		}
		slices.Sort(names)
		return fmt.Errorf("%w: --name is %q, and --initial-cluster has %q; use one of these names, or add %s=%s",
			errSelfMissing, f.Name, names, f.Name, strings.Join(advertised, ","+f.Name+"="))
	}
	if netaddr.SameURLs(listed, advertised) {
		return nil
	}
	reason := ""
	if f.Resolve != nil {
		same, err := f.sameResolved(listed, advertised)
		if same {
			return nil
		}
		if err != nil {
			reason = " (" + err.Error() + ")"
		}
	}
	return fmt.Errorf("%w: --initial-cluster has %s=%s, but --initial-advertise-peer-urls=%s%s; make them equal",
		errAdvertise, f.Name, strings.Join(listed, ","+f.Name+"="), strings.Join(advertised, ","), reason)
}

// sameResolved compares two lists by the addresses behind their host names.
func (f *Flags) sameResolved(listed, advertised []string) (bool, error) {
	a, err := f.resolveAll(listed)
	if err != nil {
		return false, err
	}
	b, err := f.resolveAll(advertised)
	if err != nil {
		return false, err
	}
	return slices.Equal(a, b), nil
}

// resolveAll replaces each host by the lowest of its addresses, so that lists can be compared.
func (f *Flags) resolveAll(urls []string) ([]string, error) {
	resolved := make([]string, 0, len(urls))
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("parse %q: %w", text, err)
		}
		addresses, err := f.Resolve(u.Hostname())
		if err != nil {
			return nil, fmt.Errorf("resolve %q: %w", u.Hostname(), err)
		}
		if len(addresses) == 0 {
			return nil, fmt.Errorf("resolve %q: no address", u.Hostname())
		}
		resolved = append(resolved, u.Scheme+"://["+slices.Min(addresses)+"]:"+u.Port())
	}
	slices.Sort(resolved)
	return resolved, nil
}
