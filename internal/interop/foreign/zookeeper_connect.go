package foreign

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/zkclient"
)

// zkQuickDial is how long a server may take if there are others to try. So a server that hangs costs little time.
const zkQuickDial = 500 * time.Millisecond

// dial connects to one of the servers. If none of them is quick, they get more time.
func (z *zooKeeper) dial(ctx context.Context, timeout time.Duration) (*zkConn, error) {
	if len(z.Servers) > 1 {
		c, slow, err := z.dialWithin(ctx, timeout, zkQuickDial)
		if !slow || c != nil && !c.readOnly {
			return c, err
		}
		if c != nil {
			c.close()
		}
	}
	c, _, err := z.dialWithin(ctx, timeout, zkDialTimeout)
	return c, err
}

// dialWithin connects to one of the servers, each of which may take up to a time. slow says that one has taken longer.
// A server without a majority is the last choice.
func (z *zooKeeper) dialWithin(ctx context.Context, timeout, most time.Duration) (c *zkConn, slow bool, err error) {
	z.mu.Lock()
	first, wanted := z.next, zkSession{user: z.ZooKeeperUser, timeout: timeout, lastZxid: z.lastZxid}
	z.mu.Unlock()
	var readOnly *zkConn
	var failed []string
	speaks, strange := false, false
	for i := range z.Servers {
		at := (first + i) % len(z.Servers)
		limited, cancel := context.WithTimeout(ctx, most)
		c, err := z.dialServer(limited, z.Servers[at], wanted)
		if errors.Is(err, errNoSession) && limited.Err() == nil {
			err = whyNoSession(limited, z.Servers[at])
			strange, speaks = strange || errors.Is(err, errNotZooKeeper), speaks || !errors.Is(err, errNotZooKeeper)
		}
		late := limited.Err() != nil
		cancel()
		switch {
		case err != nil && ctx.Err() != nil:
			return nil, false, context.Cause(ctx)
		case err != nil && late:
			slow, failed = true, append(failed, z.Servers[at].Address+": it does not answer")
		case err != nil:
			failed = append(failed, fmt.Sprintf("%s: %v", z.Servers[at].Address, err))
		case c.readOnly && readOnly == nil:
			readOnly = c
		case c.readOnly:
			c.close()
		default:
			if readOnly != nil {
				readOnly.close()
			}
			z.mu.Lock()
			defer z.mu.Unlock()
			z.next = at
			return c, slow, nil
		}
	}
	switch {
	case readOnly != nil:
		return readOnly, slow, nil
	case strange && !speaks:
		return nil, slow, errNotZooKeeper
	}
	return nil, slow, errors.New(strings.Join(failed, "; "))
}

// dialServer opens a session at one server, and notes that it is one of this process. A server may still list it for a
// moment after its end.
func (z *zooKeeper) dialServer(ctx context.Context, s Server, wanted zkSession) (*zkConn, error) {
	c, err := dialZooKeeper(ctx, s, wanted)
	if err == nil {
		z.mu.Lock()
		defer z.mu.Unlock()
		z.own[c.session] = true
	}
	return c, err
}

// whyNoSession returns the reason why a server accepts connections and opens no session.
func whyNoSession(ctx context.Context, s Server) error {
	switch answer, err := askWord(ctx, s, "srvr"); {
	case strings.HasPrefix(answer, zkNotServing):
		return errNotServing
	case zkclient.IsOkapi(answer):
		return errors.New("this okapi is at a connection limit, is behind the other servers, or has full disks while it follows: " +
			"run okapi status at its client URL")
	case strings.HasPrefix(answer, "Zookeeper version"):
		return errors.New("it accepts no more clients from this machine (maxClientCnxns), or is behind the other servers")
	case answer != "": // such as "srvr is not executed because it is not in the whitelist."
		return errors.New("it opens no session for this client: see its log")
	default:
		return errors.Join(errNotZooKeeper, err)
	}
}
