package tool

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func electCommand() *cobra.Command {
	h := &lockFlags{elects: true}
	c := &cobra.Command{
		Use:   "elect NAME [-- COMMAND [ARGS]]",
		Short: "Take part in an election, and say who leads",
		Long: `elect takes part in an election, and prints who leads whenever that changes. With a command it runs that once it leads, and ends with it, as okapi lock does.

The election is a znode (/app/leader) or a key (key:app/leader), and may be shared with clients of Curator (LeaderLatch, LeaderSelector), kazoo and etcd's package concurrency.`,
	}
	command(groupLocks, c, nil, func(ctx context.Context, s *session, args []string) error {
		if err := h.read(c, args); err != nil {
			return err
		}
		return h.hold(ctx, s, func(now *api.LockPosition) error {
			return s.one(now.First, func(io.Writer) error {
				_, err := fmt.Fprintf(s.errs, "%s leads\n", holderOf(now))
				return err
			})
		})
	})
	h.add(c)
	return c
}
