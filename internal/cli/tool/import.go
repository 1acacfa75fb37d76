package tool

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/transfer"
)

func importCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "import FILE",
		Short: "Read znodes or keys from a file or a directory",
		Long: "import writes an export into a cluster, at its original name or at --to. With --to, it also takes a directory that is not an export, " +
			"and skips the names in it that begin with a dot. To import a part of an export, give --to and name the subdirectory, without moving it " +
			"out of the export.\n\n" +
			"import compares first, and asks before it overwrites anything. It keeps what others write meanwhile, and lists it. After an " +
			"interruption, run the same command again. --delete needs a complete export.\n\n" +
			"It also detects these formats:\n\n" +
			"  consul      consul kv export, with flags; goes below key:consul/\n" +
			"  etcdctl     etcdctl get -w json; keys with a lease are left out\n" +
			"  json/yaml   flat names and values, such as db/port: 5432\n" +
			"  nacos       its zip of configurations; needs --to /nacos/NAMESPACE\n" +
			"  properties  Java properties; dots stay in the name\n" +
			"  zk-shell    what its cp and mirror write to json://, with ACLs\n" +
			"  zkui        its export; needs --format if the first comment line is gone\n\n" +
			"--to is put in front of each name in such a file. For consul, it must be below key:consul/. Without --to, names must be paths or begin " +
			"with key:, except those of consul and etcdctl. These files are read into memory, up to 1 GiB, and --delete refuses them.",
		Example: "  okapi import app.jsonl\n  okapi import app/ --to key:/app/\n  okapi import conf.d/ --to /app/conf --dry-run\n" +
			"  okapi import nacos_config_export.zip --to /nacos/dev",
	}
	var in importRun
	return command(BackupGroup, c, func(*session) {
		in.changeFlags = newChangeFlags(c)
		flags := c.Flags()
		flags.StringVar(&in.to, "to", "", "The znode or key that becomes the top of the imported items.")
		flags.BoolVar(&in.keep, "keep-existing", false, "Leave everything that is there as it is, and only add. Sequence counters may rise.")
		flags.BoolVar(&in.remove, "delete", false, "Remove what is below the name in the cluster, but not in the file.")
		flags.StringVar(&in.file.Format, "format", "", "Format of the file: "+transfer.Formats+". Without it, okapi detects it.")
		addEncoding(c, &in.file.Encoding)
	}, func(ctx context.Context, s *session, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("%s takes one file or directory, but got %d: see %[1]s --help", c.CommandPath(), len(args))
		}
		if in.keep && in.remove {
			return errors.New("--keep-existing leaves everything that is there, and --delete removes some of it: choose one")
		}
		return in.run(ctx, s, client.ExpandHome(args[0]), c.InOrStdin())
	})
}

// importRun is one run of the command.
type importRun struct {
	*changeFlags
	to           string
	keep, remove bool
	file         transfer.File
}

func (in *importRun) run(ctx context.Context, s *session, name string, standard io.Reader) error {
	var to *api.Name // nil without --to, because the empty name stands for all keys
	if in.to != "" {
		place, err := api.ParseName(in.to)
		if err != nil {
			return err
		}
		to = &place
	}
	if in, is := standard.(*os.File); is && name == "-" {
		// The input may come from a program or a user that is still writing.
		if info, err := in.Stat(); err == nil && !info.Mode().IsRegular() {
			own, done := openInterruptible(ctx, in, "/dev/stdin")
			defer done()
			standard = own
		}
	}
	info, err := os.Stat(name)
	c := copier{
		session:   s,
		into:      &s.Client,
		keep:      in.keep,
		exact:     in.remove,
		parentOf:  emptyParent,
		readsOnce: err != nil || !info.IsDir() && !info.Mode().IsRegular(),
	}
	c.readsFiles = err == nil && info.IsDir()
	if to != nil && !to.Node() && transfer.FolderPrefix(*to) == to.Key && transfer.HasValue(name) {
		if _, isExport, _ := transfer.ExportedTop(name); !isExport {
			fmt.Fprintln(s.errs, "warning: the value of the folder itself is left out: for that, --to must name a key without a last slash")
		}
	}
	in.file.Name, in.file.To, in.file.MustBeWhole = name, to, in.remove
	var told sync.Once
	err = in.copyItems(ctx, &c, func(ctx context.Context, fn func(*api.Item) error) error {
		from, err := openExport(in.file, standard)
		if err != nil {
			return cmp.Or(ctx.Err(), err)
		}
		defer from.Close()
		if from.readAs != "" {
			told.Do(func() { fmt.Fprintln(s.errs, "reading the file as "+from.readAs) })
		}
		if to != nil && !from.isRenamed {
			from.Source = renamedSource(from.Source, *to)
		}
		return from.Source(ctx, fn)
	})
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err() // The error is only that reading was stopped.
	}
	return err
}

// opened is an export that is open for reading. The caller of openExport closes it.
type opened struct {
	transfer.Source
	io.Closer
	isRenamed bool   // The items have the names of the destination.
	readAs    string // the format, if it is that of another tool
}

// openExport opens a file or folder. f.To is the destination for a folder that does not say where it came from. If the
// export must be whole, the source ends with an error if something may be missing.
func openExport(f transfer.File, standard io.Reader) (from opened, err error) {
	name, to := f.Name, f.To
	if name == "-" {
		f.Name = "standard input"
		return openFile(f, io.NopCloser(standard))
	}
	info, err := os.Stat(name)
	if err != nil {
		return from, err
	}
	if !info.IsDir() {
		file, err := os.Open(name)
		if err != nil {
			return from, err
		}
		return openFile(f, file)
	}
	top, known, err := transfer.ExportedTop(name)
	switch {
	case err != nil:
		return from, err
	case !known && to == nil:
		return from, fmt.Errorf("%s does not say where it is from: say with --to where it goes", name)
	case !known:
		if top = *to; top.Key != "" && !strings.HasSuffix(top.Key, "/") && !transfer.HasValue(name) {
			top.Key += "/" // The files become keys below the name.
		}
	}
	from = opened{Source: transfer.ReadFolder(name, top, f.MustBeWhole), Closer: io.NopCloser(nil), isRenamed: !known}
	if _, below := transfer.EnclosingExport(name); !known && below == nil {
		from.Source = plainFolderSource(from.Source)
	}
	return from, nil
}

// plainFolderSource is the source for a folder that okapi export has not written. Its folders must not become znodes
// that are deleted with their last child.
func plainFolderSource(from transfer.Source) transfer.Source {
	return func(ctx context.Context, fn func(*api.Item) error) error {
		return from(ctx, func(it *api.Item) error {
			if it.Kind == api.Implicit && !it.IsClosed() && it.Sequence == 0 {
				it.Kind = api.Folder
			}
			return fn(it)
		})
	}
}

// openFile opens a file, which may be compressed with gzip.
func openFile(f transfer.File, file io.ReadCloser) (from opened, err error) {
	text, err := unpack(f.Name, file)
	if err == nil {
		from.Source, from.readAs, err = f.Open(text)
	}
	if err != nil {
		return from, errors.Join(err, file.Close())
	}
	from.Closer, from.isRenamed = file, from.readAs != ""
	return from, nil
}

// unpack returns the text of a file that may be compressed with gzip.
func unpack(name string, file io.Reader) (io.Reader, error) {
	in := bufio.NewReader(file)
	if start, _ := in.Peek(2); string(start) != "\x1f\x8b" { // An error is noticed later.
		return in, nil
	}
	text, err := gzip.NewReader(in)
	if err != nil {
		return nil, fmt.Errorf("unpack %s: %w", name, err)
	}
	return text, nil
}
