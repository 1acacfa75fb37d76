package foreign

import (
	"context"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// zkLocateAgain is how long endpoints that did not answer are left alone.
const zkLocateAgain = 10 * time.Second

// zkLocated says which server answers at which endpoint.
type zkLocated struct {
	at      time.Time
	numbers map[string]uint64 // by the address of the endpoint
}

// locate replaces the listed addresses of servers by the user's endpoints where these lead to the same servers.
// /zookeeper/config often lacks the ports for clients, and its hosts may have other names here, as with containers. A
// server that shares its listed address with others, and that no endpoint leads to, has no address any more.
func (z *zooKeeper) locate(ctx context.Context, members []api.Member) {
	listed := map[string]int{}
	for _, m := range members {
		listed[m.ClientURLs[0]]++
	}
	// One endpoint with a name of its own may be a load balancer, which leads to all servers.
	if len(listed) == len(members) && (len(z.Servers) == 1 || !slices.ContainsFunc(z.Servers, func(s Server) bool { return listed[s.Address] == 0 })) {
		return
	}
	z.identify(ctx)
	taken := map[string]bool{}
	for i := range members {
		for _, s := range z.Servers {
			if z.located.numbers[s.Address] == uint64(members[i].ID) {
				members[i].ClientURLs, taken[s.Address] = []string{s.Address}, true
				break
			}
		}
	}
	for i := range members {
		if at := members[i].ClientURLs[0]; listed[at] > 1 && z.located.numbers[at] != uint64(members[i].ID) {
			members[i].ClientURLs = nil
		}
	}
	z.pairLast(members, taken)
}

// pairLast gives the last server without an address the last endpoint that leads to no other one. That server is down.
func (z *zooKeeper) pairLast(members []api.Member, taken map[string]bool) {
	lost := slices.IndexFunc(members, func(m api.Member) bool { return len(m.ClientURLs) == 0 })
	if lost < 0 || len(taken) != len(members)-1 || len(z.Servers) != len(members) {
		return
	}
	for _, s := range z.Servers {
		if !taken[s.Address] {
			members[lost].ClientURLs = []string{s.Address}
		}
	}
}

// identify finds out which servers the endpoints lead to: the id of a session begins with the number of the server that
// has opened it.
func (z *zooKeeper) identify(ctx context.Context) {
	if z.located.numbers == nil {
		z.located.numbers = map[string]uint64{}
	}
	if len(z.located.numbers) == len(z.Servers) || time.Since(z.located.at) < zkLocateAgain {
		return
	}
	z.located.at = time.Now()
	for _, s := range z.Servers {
		if z.located.numbers[s.Address] != 0 {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, zkQuickDial)
		if c, err := z.dialServer(limited, s, zkSession{timeout: zkSessionTimeout}); err == nil {
			z.located.numbers[s.Address] = uint64(c.session) >> 56
			c.close()
		}
		cancel()
	}
}
