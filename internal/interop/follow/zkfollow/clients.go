package zkfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkclient"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// answerMax is how long a server may take to answer where clients connect.
const answerMax = time.Second

// ask returns what a server says of itself where its clients connect; nothing if it does not. The error is for the
// connection.
func (f *Follower) ask(ctx context.Context, address string) (answer string, err error) {
	return f.askWord(ctx, address, "srvr")
}

func (f *Follower) askWord(ctx context.Context, address, word string) (answer string, err error) {
	conn, err := f.o.Dial(ctx, address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	// A server that gets no answer logs a warning. Errors do not matter: the connection shows that it listens.
	_ = conn.SetDeadline(time.Now().Add(answerMax))
	answer, _ = zkclient.Word(conn, word, 1<<20)
	return answer, nil
}

// CountClients returns how many clients are connected to the ZooKeeper. The error says why that is unknown.
func (f *Follower) CountClients(ctx context.Context) (n int, err error) {
	if where := foldersOf(f.o.servers(f.o.following())); where != nil {
		return clientsIn(f.syncSingle(ctx, where))
	}
	return f.countListed(ctx, f.o.listed())
}

func (f *Follower) countListed(ctx context.Context, servers []listedServer) (n int, err error) {
	if len(servers) == 0 {
		return 0, errors.New("its version does not say where its clients connect")
	}
	followed := f.followedLeader()
	answers := f.askAll(ctx, servers)
	ctx, cancel := context.WithTimeout(ctx, follow.AskTimeout)
	defer cancel()
	for i := range servers { // Each answer counts, whatever the others say.
		err = cmp.Or(followed.check(ctx, &servers[i], answers[i]), err)
	}
	if err != nil {
		return 0, err
	}
	for i, s := range servers {
		if answers[i].isOkapi && !s.isSender && !f.listens(ctx, s.elections) { // okapi has the port of a stopped server.
			continue
		}
		one, err := clientsIn(answers[i].text, answers[i].err)
		if err == nil && s.isSender && !answers[i].leads { // That may be a load balancer.
			err = errors.New("the leader's server line has no host, and another server answers there")
		}
		if err != nil && (s.isSender || !isGone(err) || f.listens(ctx, s.elections)) { // One that has stopped has none.
			return 0, fmt.Errorf("okapi cannot count its clients at %s: %w", s.clientAddress(), err)
		}
		n += one
	}
	return n, nil
}

// clientsIn returns how many clients a server has, from the result of ask.
func clientsIn(answer string, err error) (n int, _ error) {
	if err != nil {
		return 0, err
	}
	_, after, found := strings.Cut(answer, "\nConnections: ")
	if !found {
		return 0, errors.New("its answer to srvr has no count")
	}
	_, err = fmt.Sscan(after, &n)
	return max(0, n-1), err // One is that of ask.
}

// checkUnused returns an error if the ZooKeeper has clients of its own, or if a server that runs does not say how many.
// A health check or okapi status counts as a client for a moment, so it looks again.
func (f *Follower) checkUnused(ctx context.Context) error {
	const looks, pause = 3, 100 * time.Millisecond
	n, err := f.CountClients(ctx)
	for look := 1; look < looks && n > 0 && wait.Sleep(ctx, pause); look++ {
		n, err = f.CountClients(ctx)
	}
	return refuseClients(n, err)
}

func refuseClients(n int, err error) error {
	if n > 0 {
		return fmt.Errorf("clients are connected to it: %d", n)
	}
	return err
}

// listens reports whether a server can be reached at one of these addresses.
func (f *Follower) listens(ctx context.Context, addresses []string) bool {
	return slices.ContainsFunc(addresses, func(address string) bool { return f.probe(ctx, address) == nil })
}
