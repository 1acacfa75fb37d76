package tool

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// edit changes items, all at once or none.
func (s *session) edit(ctx context.Context, e api.Edit) (*api.EditResult, error) {
	done := new(api.EditResult)
	return done, s.Post(ctx, "edit", e, done)
}

// editor implements plan.Server.
type editor struct{ *client.Client }

// Edit implements plan.Server.
func (c editor) Edit(ctx context.Context, e *api.Edit) (done api.EditResult, _ api.Problem, _ error) {
	err := c.Post(ctx, "edit", e, &done)
	refused, _ := errors.AsType[client.Problem](err)
	return done, refused.Problem, err
}

// Find implements plan.Server.
func (c editor) Find(ctx context.Context, name api.Name) (*api.Item, error) {
	return findItem(ctx, c.Client, name, new(readFlags).query(name, "values", "false"))
}

// commandText returns a command that the user can type or paste. It has the words, and those flags of cmd that select
// the cluster.
func commandText(cmd *cobra.Command, words ...string) string {
	text := wordsText(cmd.Root().Name(), words...)
	const about = " endpoints context cacert cert key insecure-skip-tls-verify "
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if strings.Contains(about, " "+f.Name+" ") {
			text += " --" + f.Name + "=" + telemetry.ShellWord(f.Value.String())
		}
	})
	if flag := client.VariableAsFlag(cmd.Flags()); flag != "" { // It may have been set for this command alone.
		text += " " + flag
	}
	return text
}

// wordsText returns a program and its arguments as a user would type them.
func wordsText(program string, words ...string) string {
	for _, word := range words {
		program += " " + telemetry.ShellWord(word)
	}
	return program
}

// names parses the arguments of a command that takes several names.
func names(cmd *cobra.Command, args []string) (all []api.Name, err error) {
	if len(args) == 0 {
		return nil, fmt.Errorf("%s takes the name of a znode or key: see %[1]s --help", cmd.CommandPath())
	}
	for _, arg := range args {
		name, err := api.ParseName(arg)
		if err != nil {
			return nil, err
		}
		all = append(all, name)
	}
	return all, nil
}
