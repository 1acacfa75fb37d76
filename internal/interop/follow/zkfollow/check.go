package zkfollow

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// Check is what okapi finds at a ZooKeeper before it follows it.
type Check struct {
	// Problems are why okapi cannot reach a server, by address. Leader is the server that leads; empty if none does.
	Problems map[string]error
	Leader   string
	follow.Rehearsal
	// Folder is the dataDir of a ZooKeeper of one server; empty for others. It has everything up to Zxid.
	Folder string
	Zxid   int64
	// WantsTLS says that the servers use TLS among themselves, and WantsLogin that they log in by SASL, and that the
	// Options do not say how.
	WantsTLS, WantsLogin bool
	// TakenNumbers are the numbers of servers that okapi needs for itself.
	TakenNumbers []int64
}

// CheckServers connects to each server of a ZooKeeper once. It changes nothing there.
func CheckServers(ctx context.Context, o *Options) *Check {
	servers := o.Servers
	c := &Check{Problems: make(map[string]error)}
	if where := foldersOf(servers); where != nil {
		c.Folder, c.ClientAddresses = where.DataDir, []string{where.clients}
		if err := c.readFiles(ctx, o, where); err != nil {
			c.Problems[where.DataDir] = err
		}
		return c
	}
	var listed []listedServer
	for _, server := range servers {
		found, err := readConfiguration(ctx, o.open, server)
		switch {
		case err == nil:
			c.Leader, listed = server, found
		case errors.Is(err, syscall.ECONNREFUSED): // It does not lead.
		case errors.Is(err, quorum.ErrNotLeader) && !errors.Is(err, quorum.ErrNoLogin):
			c.WantsTLS = c.WantsTLS || o.wantsTLS(ctx, server)
			c.WantsLogin = c.WantsLogin || o.wantsLogin(ctx, server)
		default:
			c.Problems[server] = err
		}
	}
	if c.Leader != "" { // A silent server may have used up ctx. The rehearsal has its own timeouts.
		c.Rehearsal, c.TakenNumbers = New(*o).rehearse(context.WithoutCancel(ctx), listed, nil), takenNumbers(listed)
	}
	if len(c.ClientAddresses) == 0 {
		c.ClientAddresses = clientAddresses(nil, servers)
	}
	return c
}

// wantsTLS reports whether a server answers TLS, and okapi does not use it. Such a server closes a connection that
// begins with something else.
func (o *Options) wantsTLS(ctx context.Context, server string) bool {
	if o.StartTLS != nil {
		return false
	}
	conn, err := o.Dial(ctx, server)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(answerMax)) // An error comes again.
	host, _, _ := net.SplitHostPort(server)         // The caller has checked it.
	err = tls.Client(conn, &tls.Config{ServerName: host}).HandshakeContext(ctx)
	_, certified := errors.AsType[*tls.CertificateVerificationError](err)
	_, alerted := errors.AsType[tls.AlertError](err)
	return err == nil || certified || alerted
}

// wantsLogin reports whether a server answers a SASL login. If it wants one, it closes a connection that begins with
// something else.
func (o *Options) wantsLogin(ctx context.Context, server string) (wants bool) {
	conn, err := o.open(ctx, server)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(answerMax)) // An error comes again.
	_ = quorum.LogIn(conn, func([]byte) ([]byte, error) {
		wants = true
		return nil, errors.New("the server has answered")
	})
	return wants
}

// readFiles reads the files of a ZooKeeper of one server once. They must have what the server has, if it tells that.
func (c *Check) readFiles(ctx context.Context, o *Options, where *folders) error {
	f := New(*o)
	files, err := f.openFiles(ctx, where, 0)
	if err != nil {
		return err
	}
	defer files.Close()
	answer, _ := f.ask(ctx, where.clients) // It may not run.
	if hasPeers(answer) {
		return errHasPeers
	}
	newest, _ := zxidIn(answer)
	c.Zxid = files.zxid
	for began := time.Now(); ; {
		transaction, err := files.read()
		switch {
		case err != nil:
			return err
		case transaction != nil:
			c.Zxid = files.tail.Zxid()
		case c.Zxid >= newest:
			return nil
		case time.Since(began) > fileDelayMax:
			return errOtherFolder
		default:
			time.Sleep(fileInterval)
		}
	}
}

// readConfiguration returns the servers that the leader names. The error says why a server sends none.
func readConfiguration(ctx context.Context, dial func(context.Context, string) (net.Conn, error), server string) ([]listedServer, error) {
	_, source, err := findLeader(ctx, dial, []string{server}, observerID, newestZxid)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	for {
		e, err := source.Next()
		if err == nil && e.Type == quorum.TypeSnapshot {
			err = source.ReadSnapshot(io.Discard)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", server, err)
		}
		if e.Type == quorum.TypeNewLeader {
			return resolveWildcards(parseServers(string(e.Data)), follow.Sender{Address: server, IP: source.RemoteIP()}), nil
		}
	}
}

// takenNumbers returns the numbers of servers that okapi needs for itself.
func takenNumbers(listed []listedServer) (numbers []int64) {
	for _, s := range listed {
		if s.number >= observerID-forwarderNumbers && s.number <= observerID {
			numbers = append(numbers, s.number)
		}
	}
	return numbers
}
