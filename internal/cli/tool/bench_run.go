package tool

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/load"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// cleanTime limits the time for removing what a workload has written.
const cleanTime = 2 * time.Minute

// run measures the workloads in turn.
func (b *benchRun) run(ctx context.Context, all []measurement) error {
	servers := map[bool][]load.Target{} // by whether they speak ZooKeeper's protocol
	for i := range all {
		if p := &all[i].plan; servers[p.Mix[0].ZooKeeper] == nil {
			if err := b.target(p); err != nil {
				return err
			}
			if err := b.reach(ctx, p); err != nil {
				return err
			}
			servers[p.Mix[0].ZooKeeper] = p.Targets
		}
	}
	if !b.keep {
		fmt.Fprintf(b.errs, "This writes below okapi-bench/%s, and removes it at the end.\n", b.id)
	}
	out := b.beginFigures()
	failed, err := int64(0), error(nil)
	for i := 0; i < len(all) && err == nil; i++ {
		m := &all[i]
		m.plan.Prefix = fmt.Sprintf("okapi-bench/%s-%d/", b.id, i+1)
		m.plan.Targets = servers[m.plan.Mix[0].ZooKeeper]
		var r *load.Result
		if r, err = b.measured(ctx, m); r != nil {
			n, _ := r.Failed()
			failed += n
			err = errors.Join(err, b.show(out, m, r))
		}
		servers[m.plan.Mix[0].ZooKeeper] = m.plan.Targets // without the servers that do not answer any more
		switch {
		case err != nil:
			err = fmt.Errorf("%s: %w", m.name, err)
		case len(all) == 1:
			b.showTimes(out, r.All())
		}
	}
	if err := errors.Join(err, out.end()); err != nil {
		return err
	}
	if failed > 0 {
		return fmt.Errorf("%d requests went wrong", failed)
	}
	return nil
}

// reach removes the servers that do not answer from the plan, and reports them.
func (b *benchRun) reach(ctx context.Context, p *load.Plan) error {
	lost, err := p.DropUnreachable(ctx)
	for _, why := range lost {
		fmt.Fprintf(b.errs, "A server is left out, and the others get its requests: %s\n", telemetry.Quoted(why.Error()))
	}
	if dial := new(net.OpError); errors.Is(err, load.ErrNoAnswer) || errors.As(err, &dial) && dial.Op == "dial" {
		flag := "--endpoints"
		if p.Mix[0].ZooKeeper {
			flag = "--zookeeper"
		}
		return fmt.Errorf("%w: check %s, and that a server runs there: %w", client.ErrNoAnswer, flag, err)
	}
	return err
}

// measured writes the data for a workload, measures it, and removes the data. With an error, there may still be a
// result for the time before it.
func (b *benchRun) measured(ctx context.Context, m *measurement) (r *load.Result, err error) {
	shown := newProgress(b.errs, "")
	defer shown.end()
	what := "preparing"
	m.plan.Progress = func(answered int64, since time.Duration) {
		shown.say(func(time.Duration) string {
			return fmt.Sprintf("%s: %s, %d requests in %v", m.name, what, answered, since.Round(time.Second))
		})
	}
	if err = m.plan.Fill(ctx); err == nil {
		what = "measuring"
		r, err = b.make(ctx, m)
	}
	what = "removing"
	made := int64(0)
	if r != nil {
		made = r.Made
	}
	clean, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTime)
	defer cancel()
	shown.end()
	left := b.reach(clean, &m.plan)
	if b.keep {
		return r, err
	}
	if left == nil {
		left = m.plan.Clean(clean, made)
	}
	if left != nil && (err == nil || r != nil) { // Otherwise it has the same cause, and there may be nothing to remove.
		name := "key:" + m.plan.Prefix
		if m.plan.Mix[0].ZooKeeper {
			name = "/" + strings.TrimSuffix(m.plan.Prefix, "/")
		}
		err = errors.Join(err, fmt.Errorf("what it has written may still be there, remove it with okapi rm -r %s: %w", name, left))
	}
	return r, err
}

// make makes the requests of a workload.
func (b *benchRun) make(ctx context.Context, m *measurement) (*load.Result, error) {
	switch name := m.plan.Mix[0].Name; {
	case name == load.WatchName && m.plan.Mix[0].ZooKeeper && !b.given("watches"):
		return m.plan.RunWatches(ctx, watchSessions)
	case name == load.WatchName:
		return m.plan.RunWatches(ctx, b.watches)
	case name == load.SessionsName:
		m.plan.UseSessions()
	case b.client == clientStock:
		done, err := m.plan.UseGRPCGo(ctx)
		if err != nil {
			return nil, err
		}
		defer done()
	}
	return m.plan.Run(ctx)
}
