package tool

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// prefixFlag is etcdctl's name for --recursive. The help does not show it.
const prefixFlag = "prefix"

func addPrefix(flags *pflag.FlagSet, recursive *bool) {
	flags.BoolVar(recursive, prefixFlag, false, "The same as --recursive.")
	flags.Lookup(prefixFlag).Hidden = true
}

// checkPrefix returns an error if --prefix is given and does not mean the same as --recursive. key:app is also the
// prefix of key:apple, which is not below key:app.
func checkPrefix(cmd *cobra.Command, names ...api.Name) error {
	for _, name := range names {
		if cmd.Flags().Changed(prefixFlag) && !name.Node() && name.Key != "" && !strings.HasSuffix(name.Key, "/") {
			return errors.New("--prefix needs a name that ends with a slash, such as key:app/: for key:app and what is below key:app/, write -r")
		}
	}
	return nil
}
