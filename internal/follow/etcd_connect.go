package follow

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// headStart is how long a server may be silent before the next one is asked too. Clients wait meanwhile.
const headStart = 500 * time.Millisecond

// etcdAnswer is the outcome of connecting to one server.
type etcdAnswer struct {
	source   *etcdSource
	revision int64
	err      error
}

// connectEtcd connects to the first server that answers and has a leader, and returns the revision there.
func connectEtcd(ctx context.Context, s *EtcdServers) (*etcdSource, int64, error) {
	var first etcdAnswer
	var problems []string
	for i, a := range runConnections(ctx, s) {
		switch {
		case a.source != nil && first.source == nil:
			first = a
		case a.source != nil:
			a.source.close()
		case a.err == nil: // It was not asked.
		case len(problems) > 0 && strings.HasSuffix(problems[0], a.err.Error()):
			problems[0] = s.URLs[i] + ", " + problems[0]
		default:
			problems = append(problems, s.URLs[i]+": "+a.err.Error())
		}
	}
	if first.source == nil {
		return nil, 0, errors.New(strings.Join(problems, "; "))
	}
	return first.source, first.revision, nil
}

// runConnections asks the servers in turn until one has answered. It returns an answer for each URL.
func runConnections(ctx context.Context, s *EtcdServers) []etcdAnswer {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, failed := make([]etcdAnswer, len(s.URLs)), make(chan struct{}, len(s.URLs))
	var asking sync.WaitGroup
	defer asking.Wait()
	for i, server := range s.URLs {
		asking.Go(func() {
			if answers[i] = connectServer(ctx, s, server); answers[i].err == nil {
				cancel()
			} else {
				failed <- struct{}{}
			}
		})
		select {
		case <-ctx.Done():
			return answers
		case <-failed:
		case <-time.After(headStart):
		}
	}
	return answers
}

func connectServer(ctx context.Context, s *EtcdServers, server string) etcdAnswer {
	source, err := dialEtcd(server, s)
	if err != nil {
		return etcdAnswer{err: err}
	}
	if s.User != "" {
		err = source.Login(ctx, s.User, s.Password)
	}
	if err == nil || rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCAuthNotEnabled) {
		var revision int64
		if revision, err = source.revision(ctx); err == nil {
			return etcdAnswer{source: source, revision: revision}
		}
	}
	source.close()
	return etcdAnswer{err: shorten(err)}
}
