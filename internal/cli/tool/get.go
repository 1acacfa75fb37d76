package tool

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/support/charset"
)

// getCommand prints a value unchanged, so that "okapi get /app/config > file" makes a copy.
func getCommand() *cobra.Command {
	c := &cobra.Command{
		Use:        "get NAME",
		SuggestFor: []string{"cat", "read", "show"},
		Short:      "Print the value of a znode or key",
		Long: "get prints the value of a znode (/app/config) or key (key:foo). A file or pipe gets the stored bytes.\n\n" +
			"A terminal gets a readable form:\n\n" +
			"- Kubernetes objects appear as YAML. The data of Secrets is hidden without --show-secrets. For a value that Kubernetes has encrypted, " +
			"get names the encryption key.\n" +
			"- Latin-1, GBK, and UTF-16 with a byte order mark are converted to UTF-8.\n" +
			"- gzip is decompressed, up to 4 MiB.",
		Example: "  okapi get /app/config > config.json\n  okapi get /app/config --at 10m",
	}
	var r readFlags
	var o getOptions
	return command(groupData, c, func(*session) { r.add(c.Flags()); o.add(c.Flags()) }, func(ctx context.Context, s *session, args []string) error {
		name, err := oneName(c, args, "")
		if err != nil {
			return err
		}
		asked := o.decode
		if !c.Flags().Changed("decode") {
			o.decode = terminal.Is(s.out)
		}
		if o.prefix {
			return o.list(ctx, s, &r, name)
		}
		var it api.Item
		if err := s.Get(ctx, "item", r.query(name), &it); err != nil {
			return err
		}
		if _, what := objectOf(&it); asked && what != "" { // A script must not take a sentence for YAML.
			return fmt.Errorf("%s is %s", shown(it.Name), what)
		}
		return s.one(it, func(out io.Writer) error {
			if o.names {
				return o.print(out, &it)
			}
			printed := &it
			if o.decode && terminal.Is(out) {
				printed, _ = asText(printed, charset.Guess)
			}
			value, err := o.value(printed)
			if err != nil {
				return err
			}
			if (terminal.Is(out) || o.stat) && len(value) > 0 && !bytes.HasSuffix(value, []byte("\n")) {
				value = append(value, '\n')
			}
			if _, err = out.Write(value); err != nil || !o.stat {
				return err
			}
			return printStat(out, &it)
		})
	})
}
