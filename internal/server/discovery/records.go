package discovery

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Resolver looks up names in DNS. net.Resolver implements it.
type Resolver interface {
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// The names of etcd's services in DNS: that of the ports for members, and that of the ports for clients. With TLS,
// these services have other names: see Query.Secure.
const (
	Members = "etcd-server"
	Clients = "etcd-client"
)

// Query names the records to look up.
type Query struct {
	// Service is Members or Clients.
	Service string
	Secure  bool
	// Name distinguishes several clusters in one domain. It may be empty.
	Name, Domain string
}

// String returns the name of the records.
func (q Query) String() string { return "_" + q.service() + "._tcp." + q.Domain }

func (q Query) service() string {
	service := q.Service
	if q.Secure {
		service += "-ssl"
	}
	if q.Name != "" {
		service += "-" + q.Name
	}
	return service
}

// Records looks up SRV records. Their targets are in lower case and have no dot at the end. An error names the records
// that were not found.
func Records(ctx context.Context, r Resolver, q Query) ([]*net.SRV, error) {
	_, records, err := r.LookupSRV(ctx, q.service(), "tcp", q.Domain)
	if err != nil {
		return nil, fmt.Errorf("look up the SRV records %v: %w", q, err)
	}
	for _, one := range records {
		one.Target = strings.ToLower(strings.TrimSuffix(one.Target, "."))
	}
	return records, nil
}

// Address returns the address in a record, as host:port.
func Address(record *net.SRV) string {
	return net.JoinHostPort(record.Target, strconv.Itoa(int(record.Port)))
}

// SameAddress reports whether two addresses (host:port) lead to the same place: the ports are equal, and the hosts
// share an IP address. A host that cannot be looked up equals only the same name.
func SameAddress(ctx context.Context, r Resolver, a, b string) bool {
	if strings.EqualFold(a, b) {
		return true
	}
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB {
		return false
	}
	behindA, errA := r.LookupHost(ctx, hostA)
	behindB, errB := r.LookupHost(ctx, hostB)
	return errA == nil && errB == nil && slices.ContainsFunc(behindA, func(one string) bool { return slices.Contains(behindB, one) })
}
