package tool

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

func doctorCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "doctor [-- COMMAND]",
		Short: "Look for what is wrong with a cluster, or could be",
		Long: "doctor asks all members how they are, and looks deeper than status: " +
			"at clocks, networks, disks, versions, settings, addresses and protection. It tells what it finds, the worst\n" +
			"first, with the reason and with what helps, and changes nothing. The exit status is that of okapi status; notes do not count.\n\n" +
			"With the command that is to start a server behind --, it looks whether that could start: " +
			"at flags, files, ports, disk, certificates, names and the other members. Nothing is started\n" +
			"or written. okapi serve --check does the same.\n\n" +
			"  okapi doctor -- serve --name n1 --data-dir /var/lib/okapi\n" +
			"  okapi doctor -- etcd --config-file etcd.yaml\n" +
			"  okapi doctor -- zookeeper zoo.cfg",
	}
	return command(ClusterGroup, c, nil, func(ctx context.Context, s *session, args []string) error {
		switch dash := c.ArgsLenAtDash(); {
		case len(args) > 0 && dash != 0:
			return fmt.Errorf("%s got %q: put -- before the command that is to start a server; see %[1]s --help", c.CommandPath(), args[0])
		case len(args) > 0:
			found, well, err := ProgramOf(c).Check(args)
			if err != nil {
				return err
			}
			return s.printCheck(found, well)
		}
		v, err := look(ctx, s, true)
		if err != nil {
			return err
		}
		v.Flags = connection(c.Flags())
		d := v.CheckThoroughly(client.IsLocal)
		if err := s.one(d, func(out io.Writer) error { return s.printDiagnosis(out, d) }); err != nil {
			return err
		}
		return exitOf(d)
	})
}

// printDiagnosis prints a diagnosis as text.
func (s *session) printDiagnosis(out io.Writer, d health.Diagnosis) error {
	if err := s.printFindings(out, d.Findings); err != nil {
		return err
	}
	if len(d.Findings) > 0 {
		fmt.Fprintln(out)
	}
	for _, text := range d.Well {
		if _, err := fmt.Fprintf(out, "%s  %s\n", s.paint(green, fmt.Sprintf("%-8s", "ok")), text); err != nil {
			return err
		}
	}
	return nil
}

// PrintCheck prints the result of a check before the start of a server, as text. The error has the exit status.
func PrintCheck(out io.Writer, found []api.Finding, well []string) error {
	return (&session{out: out, format: formatTable}).printCheck(found, well)
}

// printCheck prints the result of a check before the start of a server. The error has the exit status: 1 if the server
// would not start, and 7 if something needs attention.
func (s *session) printCheck(found []api.Finding, well []string) error {
	d := health.Diagnosis{Healthy: true, State: "can start", Well: well}
	status := 0
	for _, f := range found {
		d.Findings = append(d.Findings, health.Finding{Severity: f.Severity, What: f.What, Do: f.Do})
		switch {
		case f.Severity == api.Critical:
			d.Healthy, d.State, status = false, "cannot start", 1
		case f.Severity == api.Warning && status == 0:
			d.Healthy, status = false, statusAttention
		}
	}
	if err := s.one(d, func(out io.Writer) error { return s.printDiagnosis(out, d) }); err != nil || status == 0 {
		return err
	}
	return exitError{status: status}
}
