package tool

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// etcdCommand completes a command of a group such as okapi user. These commands use etcd's API, so they work with an
// etcd too. Without brackets around them, all arguments in the usage are needed.
func etcdCommand(c *cobra.Command, addFlags func(), run func(ctx context.Context, s *session, args []string) error) *cobra.Command {
	_, usage, _ := strings.Cut(c.Use, " ")
	most := len(strings.Fields(usage))
	least := most - strings.Count(usage, "[")
	return command("", c, func(*session) {
		if addFlags != nil {
			addFlags()
		}
	}, func(ctx context.Context, s *session, args []string) error {
		switch {
		case len(args) > most && usage == "":
			return NoArguments(c, args)
		case len(args) < least, len(args) > most:
			return fmt.Errorf("%s takes %s, but got %s: see %[1]s --help", c.CommandPath(), usage, count(len(args), "argument"))
		case len(args) > 0 && args[0] == "":
			return fmt.Errorf("%s got an empty argument: perhaps a shell variable is not set", c.CommandPath())
		}
		return run(ctx, s, args)
	})
}

// change makes a change by etcd's API. It prints done, which says what was done. As JSON or YAML, it prints the answer.
func (s *session) change(ctx context.Context, path string, request any, done string) error {
	var answer json.RawMessage
	if err := s.ChangeEtcd(ctx, path, request, &answer); err != nil {
		return err
	}
	return s.one(answer, func(out io.Writer) error {
		_, err := fmt.Fprintln(out, done)
		return err
	})
}
