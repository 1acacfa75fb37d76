package tool

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

func sessionsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "sessions [ID]",
		Short: "List ZooKeeper sessions, or the ephemeral znodes of one",
		Long: "sessions lists the sessions of ZooKeeper clients on all members. HEARD is the time since the client's last request or ping. A session " +
			"expires when that exceeds its timeout. With an ID, sessions lists the ephemeral znodes of that session.\n\n" +
			"With authentication on, it needs the role root or okapi-monitor.",
	}
	var r readFlags
	return command(ClusterGroup, c, func(*session) { r.addStale(c.Flags()) }, func(ctx context.Context, s *session, args []string) error {
		query, err := r.ownerQuery(c, args)
		if err != nil {
			return err
		}
		if query.Has("id") {
			return s.eachSession(ctx, query, s.errs, func(one *api.Session) error {
				return s.one(one, func(out io.Writer) error { return printNames(out, one.Nodes) })
			})
		}
		ifKnown := func(known bool, text string) string {
			if !known {
				return "-"
			}
			return text
		}
		table := s.list("SESSION", "CLIENT", "MEMBER", "TIMEOUT", "HEARD", "EPHEMERALS", "WATCHES", "IDENTITY")
		err = s.eachSession(ctx, query, s.errs, func(one *api.Session) error {
			to := cmp.Or(one.Connection, &api.Connection{Address: "-", Member: "-"})
			return table.row(one, one.ID, to.Address, to.Member, ifKnown(one.TimeoutMS > 0 || !s.IsForeign(), milliseconds(one.TimeoutMS)), heard(one),
				strconv.Itoa(one.Ephemerals), ifKnown(!s.IsForeign(), strconv.Itoa(to.Watches)), strings.Join(to.Identities, " "))
		})
		if err != nil {
			return err
		}
		return table.end()
	})
}

// heard says how long ago the client of a session was last heard of.
func heard(one *api.Session) string {
	if one.HeardMS == nil {
		return "-"
	}
	return (time.Duration(*one.HeardMS) * time.Millisecond).Round(100*time.Millisecond).String() + " ago"
}

// eachSession calls take for each session of a request, with its connection to whichever member. errs gets the members
// that do not answer.
func (s *session) eachSession(ctx context.Context, query url.Values, errs io.Writer, take func(*api.Session) error) error {
	connections := s.connections(ctx, errs)
	return client.Lines(ctx, &s.Client, "sessions?"+query.Encode(), nil, func(one *api.Session) error {
		one.Connection = cmp.Or(one.Connection, connections[one.ID])
		return take(one)
	})
}

// ownerQuery returns the parameters of a request for all sessions or leases, or for the one in args.
func (r *readFlags) ownerQuery(c *cobra.Command, args []string) (url.Values, error) {
	if len(args) < 2 {
		return r.owners(args), nil
	}
	return nil, fmt.Errorf("%s takes one id, but got %d: see %[1]s --help", c.CommandPath(), len(args))
}

func printNames(out io.Writer, names []api.Name) error {
	for _, name := range names {
		if _, err := fmt.Fprintln(out, name); err != nil {
			return err
		}
	}
	return nil
}

// milliseconds formats a duration in ms.
func milliseconds(ms int64) string { return (time.Duration(ms) * time.Millisecond).String() }

// connections asks each member for the clients that are connected to it, and returns them by session. errs gets the
// members that do not answer.
func (s *session) connections(ctx context.Context, errs io.Writer) map[string]*api.Connection {
	found := map[string]*api.Connection{}
	// After an error, the request for the list will return the same one.
	answers, _ := gather(ctx, &s.Client, "sessions", url.Values{"here": {"true"}, "stale": {"true"}})
	for _, one := range valuesOf[api.Session](answers, "clients", errs) {
		found[one.ID] = one.Connection
	}
	return found
}
