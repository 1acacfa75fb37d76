package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

func statusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's health, and what needs attention",
		Long: "status shows the members, the size of the data, and each problem with what to do about it. BEHIND is a number of Raft log entries. For " +
			"a member that does not respond, the row shows what the leader knows.\n\n" +
			"It exits with 0 if the cluster is healthy, 7 if it works and something needs attention, and 5 if there is no leader or no member " +
			"answers. Members have 1.5 seconds to answer, or --timeout. With authentication on, it needs the role root or okapi-monitor.",
	}
	watch := time.Duration(0)
	return command(ClusterGroup, c, func(*session) {
		c.Flags().DurationVarP(&watch, "watch", "w", 0, "Repeat until Ctrl-C: every two seconds, or at an interval such as --watch=10s.")
		c.Flags().Lookup("watch").NoOptDefVal = "2s"
	}, func(ctx context.Context, s *session, args []string) error {
		if len(args) > 0 {
			return fmt.Errorf("%s takes no arguments, but got %q: see %[1]s --help", c.CommandPath(), args[0])
		}
		if watch <= 0 {
			return showStatus(ctx, s, c.Flags())
		}
		for {
			s.beginScreen()
			if err := showStatus(ctx, s, c.Flags()); err != nil && !errors.As(err, new(exitError)) {
				fmt.Fprintln(s.errs, "okapi:", err) // The cluster may answer the next time.
			}
			select {
			case <-time.After(watch):
				fmt.Fprintln(s.out)
			case <-ctx.Done():
				return nil
			}
		}
	})
}

// beginScreen clears the screen, if the output is a terminal.
func (s *session) beginScreen() {
	if s.format == formatTable {
		fmt.Fprint(s.out, terminal.Code(s.out, "\x1b[H\x1b[2J"))
	}
}

// overview is the output of okapi status in JSON or YAML.
type overview struct {
	// Healthy says that nothing needs attention. State describes the cluster in a few words.
	Healthy bool   `json:"healthy"`
	State   string `json:"state"`
	health.Report
	Findings []health.Finding `json:"findings"`
}

func newOverview(r *health.Report, d health.Diagnosis) overview {
	return overview{Healthy: d.Healthy, State: d.State, Report: *r, Findings: d.Findings}
}

// showStatus asks the members for their status, and prints it.
func showStatus(ctx context.Context, s *session, flags *pflag.FlagSet) error {
	v, err := look(ctx, s, false)
	if err != nil {
		return err
	}
	v.Flags = connection(flags)
	d := v.Check()
	o := newOverview(v, d)
	if err := s.one(o, func(out io.Writer) error { return o.print(s, out) }); err != nil {
		return err
	}
	return exitOf(d)
}

// look asks the members for their status.
func look(ctx context.Context, s *session, thorough bool) (*health.Report, error) {
	at, answers := time.Now(), runStatusRequests(ctx, s, thorough)
	v, err := combine(answers, s.IsForeign(), at)
	if !errors.Is(err, errNoReply) {
		return v, err
	}
	var errs []error
	for _, a := range answers {
		errs = append(errs, a.Err)
	}
	if found, err := s.FindForeign(ctx, errs); err != nil {
		return nil, fmt.Errorf("%w at %s: %w", client.ErrNoAnswer, s.Endpoints, err)
	} else if found {
		return runReport(ctx, s, thorough)
	}
	// This request returns the best error, and may find a member at another address.
	limited, cancel := client.Within(ctx, reportTimeout/4)
	defer cancel()
	if err := s.Get(limited, "members", nil, new(struct{})); err != nil {
		return nil, err
	}
	return runReport(ctx, s, thorough)
}

// connection returns the flags that select the cluster, as they were typed, each after a blank. It leaves out the user
// and its password.
func connection(flags *pflag.FlagSet) string {
	text := ""
	for _, name := range []string{"endpoints", "context", "cacert", "cert", "key", "insecure-skip-tls-verify"} {
		if f := flags.Lookup(name); f != nil && f.Changed {
			text += " --" + name + "=" + telemetry.ShellWord(f.Value.String())
		}
	}
	return text
}

// exitOf returns the exit status for a diagnosis as an error, or nil if the cluster is healthy.
func exitOf(d health.Diagnosis) error {
	switch {
	case len(d.Findings) > 0 && d.Findings[0].Alert == "OkapiNoLeader":
		return exitError{status: statusNoAnswer}
	case !d.Healthy:
		return exitError{status: statusAttention}
	}
	return nil
}

// print prints the overview as text.
func (o *overview) print(s *session, out io.Writer) error {
	colour := yellow
	switch {
	case o.Healthy:
		colour = green
	case o.Findings[0].Severity == api.Critical:
		colour = red
	}
	fmt.Fprintf(out, "%s\n\n", s.paint(colour, strings.ToUpper(o.State[:1])+o.State[1:]))
	members := terminal.NewTable(out, out, "NAME", "ROLE", "STATE", "VERSION", "BEHIND", "DISK FREE", "MEMORY", "UP", "CLIENTS")
	for i := range o.Members {
		members.Row(o.row(&o.Members[i])...)
	}
	if err := members.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out)
	data := terminal.NewPlainTable(out, out, "FACT", "VALUE")
	for _, line := range o.Facts() {
		data.Row(line[:]...)
	}
	if err := data.Flush(); err != nil {
		return err
	}
	if len(o.Findings) > 0 {
		fmt.Fprintf(out, "\nWhat needs attention:\n\n")
	}
	return s.printFindings(out, o.Findings)
}

// printFindings prints each finding with what to do.
func (s *session) printFindings(out io.Writer, found []health.Finding) error {
	colours := map[string]string{api.Critical: red, api.Warning: yellow, api.Note: grey}
	for _, f := range found {
		head := s.paint(colours[f.Severity], fmt.Sprintf("%-8s", f.Severity))
		help := ""
		if f.Do != "" {
			help = "          " + telemetry.Quoted(f.Do) + "\n"
		}
		if _, err := fmt.Fprintf(out, "%s  %s\n%s", head, telemetry.Quoted(f.What), help); err != nil {
			return err
		}
	}
	return nil
}

// row returns the line of a member.
func (o *overview) row(m *health.Member) []string {
	role, behind := m.Role, "-"
	if m.ID == o.Cluster.Leader {
		role = "leader"
	}
	if lacks, known := o.Behind(m); known {
		behind = strconv.FormatUint(lacks, 10)
	}
	cells := []string{telemetry.Line(m.Label()), role, memberState(m), "-", behind, "-", "-", "-", "-"}
	if s := m.Status; s != nil {
		copy(cells[5:], []string{size(s.Disk.Free), size(cmp.Or(s.Memory.Used, -1)), "-", clients(s)})
		if !s.Started.IsZero() {
			cells[7] = span(m.Answer.Status.Time.Sub(s.Started))
		}
		cells[3] = s.Version
	}
	return cells
}

// memberState describes a member in a word or two.
func memberState(m *health.Member) string {
	switch {
	case m.Status != nil && m.Status.WaitsFor != "":
		return "waits"
	case m.Status != nil:
		return "ok"
	case m.Name == "" && (m.Present == nil || !*m.Present):
		return "not started"
	case m.Present == nil:
		return "no answer"
	case *m.Present:
		return "runs" // The leader knows this.
	}
	return "down"
}

func clients(s *api.MemberStatus) string {
	if s.EtcdClients < 0 {
		return "-"
	}
	var kinds []string
	if s.EtcdClients > 0 {
		kinds = append(kinds, fmt.Sprintf("%d etcd", s.EtcdClients))
	}
	if s.ZooKeeperClients > 0 {
		kinds = append(kinds, fmt.Sprintf("%d ZooKeeper", s.ZooKeeperClients))
	}
	return cmp.Or(strings.Join(kinds, ", "), "none")
}
