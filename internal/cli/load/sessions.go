package load

import "context"

// UseSessions makes each request open a ZooKeeper session on a new connection and close it.
func (l *Load) UseSessions() {
	l.call = func(ctx context.Context, caller int, _ *Request) error {
		s, err := l.Targets[caller%len(l.Targets)].dial(ctx, true, 1)
		if err != nil {
			return err
		}
		defer s.close()
		defer context.AfterFunc(ctx, s.close)()
		_, err = s.ask(s, &Request{Kind: closeSession})
		return err
	}
}
