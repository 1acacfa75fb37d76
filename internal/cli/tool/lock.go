package tool

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

const defaultLockTTL = 15 * time.Second

func lockCommand() *cobra.Command {
	h := &lockFlags{}
	c := &cobra.Command{
		Use:   "lock NAME -- COMMAND [ARGS]",
		Short: "Run a command while holding a lock",
		Long: `lock waits for a lock, runs a command while it holds it, and lets go of it. It exits as the command does.

The lock is a znode (/app/lock) or a key (key:app/lock), and may be shared with clients of Curator, kazoo and etcd's package concurrency: lock queues as those do that
are there. The command finds a number in OKAPI_FENCING_TOKEN that grows from holder to holder: what it writes to can refuse who comes with a lower one.

If the lock is lost, or no member answers for so long that it may be, the command gets SIGTERM, and after --grace SIGKILL, before somebody else gets the lock.`,
	}
	command(groupLocks, c, nil, func(ctx context.Context, s *session, args []string) error {
		if err := h.read(c, args); err != nil {
			return err
		}
		if len(h.command) == 0 {
			return fmt.Errorf("%s wants a command to run: %[1]s %v -- COMMAND [ARGS]", c.CommandPath(), h.name)
		}
		told := false
		return h.hold(ctx, s, func(now *api.LockPosition) error {
			if !now.Place.Holds && !h.noWait && !told {
				told = true
				fmt.Fprintf(s.errs, "waiting for %v, which %s holds\n", h.name, holderOf(now))
			}
			return nil
		})
	})
	h.add(c)
	c.Flags().BoolVar(&h.noWait, "no-wait", false, "Give up if somebody else holds the lock.")
	return c
}

// lockFlags are the flags that lock and elect share. Both take a place in a queue, and run a command while it is the
// first.
type lockFlags struct {
	name       api.Name
	command    []string
	ttl, grace time.Duration
	like, as   string
	noWait     bool
	elects     bool
}

// add adds the flags.
func (h *lockFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.Lookup("timeout").Usage = "How long to wait for the lock; 0 is no limit."
	flags.StringVar(&h.like, "like", "", "Library that others use for the same lock, if nobody contends for it yet: "+
		"curator or kazoo for a znode, etcd for a key. Default: curator, and etcd for a key.")
	flags.StringVar(&h.as, "as", ownName(), "What others see of this contender.")
	flags.DurationVar(&h.ttl, "ttl", defaultLockTTL, "How long a holder that no longer answers keeps the lock.")
	flags.DurationVar(&h.grace, "grace", 0, "How long the command has to end by itself when the lock is lost; 0 is a third of --ttl, which is the most.")
}

// ownName is the default name that other users see for this process.
func ownName() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown host"
	}
	return host + ":" + strconv.Itoa(os.Getpid())
}

// read separates the name of the lock from the command.
func (h *lockFlags) read(c *cobra.Command, args []string) (err error) {
	if at := c.ArgsLenAtDash(); at >= 0 {
		args, h.command = args[:at], args[at:]
	} else if len(args) > 1 {
		return fmt.Errorf("write -- before the command: %s %s -- COMMAND [ARGS]", c.CommandPath(), args[0])
	}
	if h.grace == 0 {
		h.grace = h.ttl / 3
	}
	if h.grace > h.ttl/3 {
		return fmt.Errorf("--grace %v is too long for --ttl %v: the command must have ended before somebody else gets the lock. Give a --ttl of %v or more",
			h.grace, h.ttl, 3*h.grace)
	}
	h.name, err = oneName(c, args, "")
	return err
}
