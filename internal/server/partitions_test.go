package server

import (
	"context"
	"net"
	"sync"
	"syscall"
	"testing"
)

// route is the way from one member to another, by their peer addresses.
type route struct{ from, to string }

// partitions cuts the links between members in a simulation. Clients still reach all of them.
type partitions struct {
	mu     sync.Mutex
	isCut  map[route]bool
	opened map[route][]net.Conn
}

// newPartitions takes control of what the members dial. Call it before they start.
func newPartitions(t *testing.T, members ...*seeker) *partitions {
	p, dial := &partitions{isCut: map[route]bool{}, opened: map[route][]net.Conn{}}, dialerOf(t)
	for _, m := range members {
		m.network.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			p.mu.Lock()
			defer p.mu.Unlock()
			r := route{m.peer, address}
			if p.isCut[r] {
				conn.Close()
				return nil, syscall.EHOSTUNREACH
			}
			p.opened[r] = append(p.opened[r], conn)
			return conn, nil
		}
	}
	return p
}

// cut ends the connections between two members, and refuses new ones.
func (p *partitions) cut(a, b *seeker) {
	p.cutOneWay(a, b)
	p.cutOneWay(b, a)
}

func (p *partitions) cutOneWay(from, to *seeker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := route{from.peer, to.peer}
	p.isCut[r] = true
	for _, conn := range p.opened[r] {
		conn.Close()
	}
}

// heal lets all members reach each other again.
func (p *partitions) heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.isCut)
}
