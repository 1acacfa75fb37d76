package tool

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

func statCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "stat NAME",
		Short: "Print the metadata of a znode or key",
		Long:  "stat prints the metadata of a znode or key. The last column has the field names that ZooKeeper and etcd use.",
	}
	var r readFlags
	return command(groupData, c, func(*session) { r.add(c.Flags()) }, func(ctx context.Context, s *session, args []string) error {
		name, err := oneName(c, args, "")
		if err != nil {
			return err
		}
		var it api.Item
		if err := s.Get(ctx, "item", r.query(name, "values", "false"), &it); err != nil {
			return err
		}
		return s.one(it, func(out io.Writer) error { return printStat(out, &it) })
	})
}

// printStat prints the properties of an item as a table.
func printStat(out io.Writer, it *api.Item) error {
	table := terminal.NewPlainTable(out, out, "FACT", "VALUE", "CLIENTS' NAME")
	for _, line := range described(it) {
		switch {
		case line[1] == "":
		case line[2] == "":
			table.Row(line[0], telemetry.Quoted(line[1]))
		default:
			table.Row(line[0], telemetry.Quoted(line[1]), line[2])
		}
	}
	return table.Flush()
}

// described returns the properties of an item. Each has a name, a value, and the name that clients have for it.
func described(it *api.Item) [][3]string {
	lines := [][3]string{{"name", it.Name.String()}, {"kind", it.Kind}, {"size", fmt.Sprintf("%d bytes", it.Size)}}
	add := func(what, value, called string, about ...any) {
		lines = append(lines, [3]string{what, value, fmt.Sprintf(called, about...)})
	}
	if it.Zxids == nil {
		add("created", when(it.CreatedAt, it.Created), "create_revision = %d", it.Created)
		add("changed", when(it.ChangedAt, it.Revision), "mod_revision = %d", it.Revision)
		add("by", it.By, "")
		add("written", times(it.Version), "version = %d", it.Version)
		add("ends with", it.Owner, "lease")
		return append(lines, managedBy(it)...)
	}
	lines[2][2] = fmt.Sprintf("dataLength = %d", it.Size)
	add("children", fmt.Sprint(it.Children), "numChildren = %d", it.Children)
	revisions := func(name string, revision int64) string {
		if revision == 0 {
			return ""
		}
		return fmt.Sprintf(", %s = %d", name, revision)
	}
	add("created", when(it.CreatedAt, 0), "cZxid = 0x%s%s", it.Zxids.Created, revisions("create_revision", it.Created))
	add("changed", when(it.ChangedAt, 0), "mZxid = 0x%s%s", it.Zxids.Modified, revisions("mod_revision", it.Revision))
	add("by", it.By, "")
	add("written", times(it.Version+1), "dataVersion = %d%s", it.Version, revisions("version", it.Version+1))
	add("children changed", times(int64(it.Zxids.ChildVersion)), "cversion = %d, pZxid = 0x%s", it.Zxids.ChildVersion, it.Zxids.Children)
	if it.Owner != "" {
		add("ends with", "session 0x"+it.Owner, "ephemeralOwner")
	}
	if it.TTLMS > 0 {
		add("ends after", (time.Duration(it.TTLMS) * time.Millisecond).String(), "without a change or a child")
	}
	for i, one := range it.ACL {
		what, called := "access", fmt.Sprintf("aclVersion = %d", it.Zxids.ACLVersion)
		if i > 0 {
			what, called = "", ""
		}
		add(what, one.Scheme+":"+one.ID+":"+one.Perms, "%s", called)
	}
	return lines
}

// managedBy returns the programs that have set fields of an object of Kubernetes. For the cluster, its API server has
// written all of them.
func managedBy(it *api.Item) (lines [][3]string) {
	o, _ := objectOf(it)
	if o == nil {
		return nil
	}
	for _, m := range o.Managers() {
		what := m.Name
		if m.Subresource != "" {
			what += " (" + m.Subresource + ")"
		}
		lines = append(lines, [3]string{"set by", moment(m.Time) + "  " + what, ""})
	}
	return lines
}

// when formats a time. If it is not known, it formats the revision.
func when(t time.Time, revision int64) string {
	if text := moment(t); text != "" || revision == 0 {
		return text
	}
	return fmt.Sprintf("at revision %d", revision)
}

func times(n int64) string {
	switch {
	case n <= 0: // The version of ZooKeeper's root begins with -1.
		return "never"
	case n == 1:
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}
