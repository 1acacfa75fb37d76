package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/signal"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func putCommand() *cobra.Command {
	c := &cobra.Command{
		Use:        "put NAME [VALUE]",
		SuggestFor: []string{"write"},
		Short:      "Write the value of a znode or key",
		Long: "put writes a value, byte for byte. A znode or key that does not exist is created, with its missing parents. If VALUE is -, put reads " +
			"the value from standard input. With --acl and no value, only the ACL changes. Without --acl, a new znode inherits the ACL of its parent.",
		Example: "  okapi put /app/port 8080\n  okapi put /app/offset -- -1\n  okapi put key:limits --file limits.json",
	}
	c.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return cmd.Parent().FlagErrorFunc()(cmd, fmt.Errorf("%w (a value that begins with a dash stands behind --)", err))
	})
	w, tag := writeFlags{cmd: c}, ""
	return command(groupWrite, c, func(*session) {
		w.add()
		c.Flags().StringVar(&tag, "if-tag", "",
			"Write only if the item still has this tag. okapi get -o json shows the tag, and every change of the item changes it.")
	}, func(ctx context.Context, s *session, args []string) error {
		item, err := w.item(args)
		if err != nil {
			return err
		}
		if item.KeepValue = item.Value == (api.Value{}); item.KeepValue && len(item.ACL) == 0 {
			return errors.New("the value is missing: write it behind the name, or - to read it from standard input, or --file FILE")
		}
		var done *api.EditResult
		did := "changed"
		if item.If = cmp.Or(tag, api.IfPresent); tag != "" || item.KeepValue {
			done, err = s.edit(ctx, api.Edit{Items: []api.EditItem{item}})
		} else {
			done, did, err = s.put(ctx, item)
		}
		if err != nil {
			return err
		}
		return w.tell(s, done, did+" "+shown(item.Name))
	})
}

// put creates or changes an item, and says which it did. It looks for the item first, because the audit log shows an
// edit with the wrong condition as a failure. That read needs no quorum, and may be stale.
func (s *session) put(ctx context.Context, item api.EditItem) (done *api.EditResult, did string, err error) {
	err = s.Get(ctx, "item", url.Values{"name": {item.Name.String()}, "values": {"false"}, "stale": {"true"}}, new(api.Item))
	if err != nil && codeOf(err) == "" {
		return nil, "", err
	}
	write := func(condition, parents string) {
		item.If = condition
		done, err = s.edit(ctx, api.Edit{Parents: parents, Items: []api.EditItem{item}})
	}
	if isMissing(err) {
		if write(api.IfAbsent, api.Persistent); codeOf(err) != "changed" {
			return done, "created", err
		}
	}
	if write(api.IfPresent, ""); !isMissing(err) {
		return done, "changed", err
	}
	write(api.IfAny, api.Persistent) // Another client may have created it in the meantime.
	return done, "created", err
}

// writeFlags has the flags that put and create share: a value and an access list.
type writeFlags struct {
	cmd       *cobra.Command
	file, acl string
	quiet     bool
}

func (w *writeFlags) add() {
	flags := w.cmd.Flags()
	flags.StringVar(&w.file, "file", "", "Read the value from this file.")
	flags.StringVar(&w.acl, "acl", "",
		"ACL of a znode, as in zkCli.sh: scheme:id:permissions, separated by commas. Permissions are letters of cdrwa. A digest entry takes the "+
			"hash, not the password.")
	flags.BoolVarP(&w.quiet, "quiet", "q", false, "Print nothing.")
}

// item returns the item that the arguments and flags describe. Its value is null if there is none.
func (w *writeFlags) item(args []string) (it api.EditItem, err error) {
	switch {
	case len(args) == 0:
		return it, fmt.Errorf("%s takes the name of a znode or key, and a value: see %[1]s --help", w.cmd.CommandPath())
	case len(args) > 2:
		return it, fmt.Errorf("%s takes one name and one value, but got %d more: put quotes around a value that has blanks", w.cmd.CommandPath(), len(args)-2)
	case len(args) == 2 && w.file != "":
		return it, errors.New("there are two values: leave out --file, or the value behind the name")
	}
	if it.Name, err = api.ParseName(args[0]); err != nil {
		return it, err
	}
	if it.ACL, err = parseACL(w.acl); err != nil {
		return it, err
	}
	var value []byte
	switch {
	case w.file != "":
		value, err = os.ReadFile(w.file)
	case len(args) == 2 && args[1] == "-":
		// Nothing has been done yet, so Ctrl-C can end the program while it waits for input.
		signal.Reset(endSignals()...)
		value, err = io.ReadAll(w.cmd.InOrStdin())
	case len(args) == 2:
		value = []byte(args[1])
	}
	it.Value = api.ValueOf(value).ForEdit()
	return it, err
}

// tell prints what was done.
func (w *writeFlags) tell(s *session, done *api.EditResult, text string) error {
	if w.quiet {
		return nil
	}
	return s.one(done, func(out io.Writer) error {
		_, err := fmt.Fprintln(out, text)
		return err
	})
}
