package tool

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// getOptions are the flags of etcdctl get and of get in zkCli.sh. The help does not show them, because okapi has
// commands for the same: find, export and stat.
type getOptions struct {
	prefix        bool // all items whose names begin with the given one
	names, values bool // print only names, or only values
	limit         int
	stat          bool // print the properties after the value
	decode        bool // print objects of Kubernetes as YAML, also where the output is no terminal
	objects       objectView
}

func (o *getOptions) add(flags *pflag.FlagSet) {
	flags.BoolVar(&o.prefix, prefixFlag, false, "Print all names that begin with this one, and their values.")
	flags.BoolVar(&o.names, "keys-only", false, "Print names without values.")
	flags.BoolVar(&o.values, "print-value-only", false, "Print values without names.")
	flags.IntVar(&o.limit, "limit", 0, "Print at most this many items; 0 is no limit.")
	for _, name := range []string{prefixFlag, "keys-only", "print-value-only", "limit"} {
		flags.Lookup(name).Hidden = true
	}
	addStat(flags, &o.stat)
	flags.BoolVar(&o.decode, "decode", false, "Print an object of Kubernetes as YAML, also to a file or pipe.")
	flags.BoolVar(&o.objects.managed, "show-managed-fields", false, "Print metadata.managedFields of such an object too.")
	o.objects.add(flags)
}

// value returns the value of an item as it is to be printed.
func (o *getOptions) value(it *api.Item) ([]byte, error) {
	if o.decode {
		return o.objects.text(it)
	}
	return it.Bytes()
}

// addStat adds the flag -s of zkCli.sh, which the help does not show.
func addStat(flags *pflag.FlagSet, stat *bool) {
	flags.BoolVarP(stat, "stat", "s", false, "Also print what okapi stat prints.")
	flags.Lookup("stat").Hidden = true
}

// list prints all items whose names begin with a name. For etcdctl, /registry is a key. So if there is no such znode,
// the keys are listed.
func (o *getOptions) list(ctx context.Context, s *session, r *readFlags, name api.Name) error {
	out := s.list()
	err := o.listInto(ctx, out, r, name)
	isZooKeeper := s.IsForeign() && err == nil
	if name.Node() && out.rows == 0 && !isZooKeeper && (err == nil || client.CodeOf(err) == "no-node") {
		err = o.listInto(ctx, out, r, api.Name{Key: name.Path})
	}
	if err != nil {
		return err
	}
	return out.end()
}

func (o *getOptions) listInto(ctx context.Context, out *list, r *readFlags, name api.Name) error {
	below, prefix := api.Name{}, "key:"+name.Key
	if name.Node() {
		below, prefix = api.Name{Path: "/"}, name.Path
	}
	query := r.query(below, "prefix", prefix, "limit", number(o.limit), "values", strconv.FormatBool(!o.names))
	return client.Lines(ctx, &out.session.Client, "items?"+query.Encode(), nil, func(it *api.Item) error {
		if out.session.format != formatTable {
			return out.row(it)
		}
		out.rows++
		return o.print(out.out, it)
	})
}

// print prints an item as etcdctl does: the name and the value, each with a line end.
func (o *getOptions) print(out io.Writer, it *api.Item) error {
	if !o.values {
		fmt.Fprintln(out, telemetry.Quoted(it.Name.String()))
	}
	if o.names {
		return nil
	}
	value, err := o.value(it)
	if err == nil {
		_, err = out.Write(append(value, '\n'))
	}
	return err
}
