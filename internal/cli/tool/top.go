package tool

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

func topCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "top",
		Short: "Show request rates, latencies, and the busiest items and clients",
		Long: "top shows, for all members, request rates and latencies by kind, the busiest znodes, keys and clients, and the slowest requests. " +
			"Members count this only while top runs. Watches, other streams and okapi's own commands are not counted. With authentication on, it " +
			"needs the role root or okapi-monitor.",
	}
	interval, looks, rows, byBytes := time.Duration(0), 0, 0, false
	return command(ClusterGroup, c, func(*session) {
		c.Flags().DurationVar(&interval, "interval", 2*time.Second, "Length of each sample; at most 1m.")
		c.Flags().IntVarP(&looks, "number", "n", 0, "Number of samples; 0 is until Ctrl-C.")
		c.Flags().IntVar(&rows, "rows", 10, "How many znodes, keys and clients to show.")
		c.Flags().BoolVar(&byBytes, "bytes", false, "Sort by bytes, and not by requests.")
	}, func(ctx context.Context, s *session, args []string) error {
		if len(args) > 0 {
			return fmt.Errorf("%s takes no arguments, but got %q: see %[1]s --help", c.CommandPath(), args[0])
		}
		for n := 0; n < looks || looks <= 0; n++ {
			var notes strings.Builder
			all, err := lookAtTraffic(ctx, s, interval, &notes)
			if err != nil {
				return err
			}
			if byBytes {
				sortByBytes(all)
			}
			s.beginScreen()
			if err := s.one(all, func(out io.Writer) error { return printTraffic(out, all, rows) }); err != nil {
				return err
			}
			fmt.Fprint(s.errs, &notes)
		}
		return nil
	})
}

// lookAtTraffic records the requests of all members at the same time. notes gets what is not known.
func lookAtTraffic(ctx context.Context, s *session, interval time.Duration, notes io.Writer) (*api.Traffic, error) {
	answers, err := gather(ctx, &s.Client, "traffic", url.Values{"for": {interval.String()}})
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	all := valuesOf[api.Traffic](answers, "requests", notes)
	if len(all) == 0 { // This request returns the error with its code.
		all = make([]api.Traffic, 1)
		if err := s.Get(ctx, "traffic", url.Values{"for": {interval.String()}}, &all[0]); err != nil {
			return nil, err
		}
	}
	if s.IsForeign() {
		if v, err := look(ctx, s, false); err == nil && v.Incomplete() != "" {
			fmt.Fprintln(notes, "\nNot everything is known: "+v.Incomplete())
		}
	}
	return merged(all), nil
}

// sortByBytes puts the groups with the most bytes first.
func sortByBytes(t *api.Traffic) {
	for _, all := range [][]api.Tally{t.Requests, t.Names, t.Clients} {
		slices.SortStableFunc(all, func(a, b api.Tally) int { return cmp.Compare(b.Bytes, a.Bytes) })
	}
}

// merged adds up the requests of several members.
func merged(all []api.Traffic) *api.Traffic {
	sum := &api.Traffic{}
	for _, t := range all {
		sum.Seconds = max(sum.Seconds, t.Seconds)
		sum.Requests, sum.Names, sum.Clients = mergedTallies(sum.Requests, t.Requests), mergedTallies(sum.Names, t.Names), mergedTallies(sum.Clients, t.Clients)
		sum.Slowest = append(sum.Slowest, t.Slowest...)
	}
	slices.SortStableFunc(sum.Slowest, func(a, b api.Request) int { return cmp.Compare(b.TookMS, a.TookMS) })
	return sum
}

func mergedTallies(sum, more []api.Tally) []api.Tally {
	for _, t := range more {
		i := slices.IndexFunc(sum, func(one api.Tally) bool { return one.Protocol == t.Protocol && one.Name == t.Name })
		if i < 0 {
			sum = append(sum, t)
			continue
		}
		sum[i].Count += t.Count
		sum[i].Bytes += t.Bytes
		sum[i].TotalMS += t.TotalMS
		sum[i].LongestMS = max(sum[i].LongestMS, t.LongestMS)
	}
	slices.SortStableFunc(sum, func(a, b api.Tally) int { return cmp.Compare(b.Count, a.Count) })
	return sum
}

// printTraffic prints tables of requests.
func printTraffic(out io.Writer, t *api.Traffic, rows int) error {
	if len(t.Requests) == 0 {
		_, err := fmt.Fprintf(out, "No client has asked for anything in %.0f seconds.\n", t.Seconds)
		return err
	}
	for i, part := range []struct {
		head string
		all  []api.Tally
	}{{"REQUEST", t.Requests}, {"ZNODE OR KEY", t.Names}, {"CLIENT", t.Clients}} {
		if i > 0 {
			part.all = part.all[:min(len(part.all), rows)]
			fmt.Fprintln(out)
		}
		table := terminal.NewTable(out, out, part.head, "PROTOCOL", "PER SECOND", "MEAN", "LONGEST", "BYTES/S")
		for _, one := range part.all {
			table.Row(telemetry.Quoted(one.Name), one.Protocol, fmt.Sprintf("%.1f", float64(one.Count)/t.Seconds),
				took(one.TotalMS/float64(one.Count)), took(one.LongestMS), size(cmp.Or(int64(math.Ceil(float64(one.Bytes)/t.Seconds)), -1)))
		}
		if err := table.Flush(); err != nil {
			return err
		}
	}
	if len(t.Slowest) == 0 {
		return nil
	}
	fmt.Fprintln(out)
	table := terminal.NewTable(out, out, "SLOWEST", "PROTOCOL", "TOOK", "CLIENT", "ZNODE OR KEY")
	for _, r := range t.Slowest[:min(len(t.Slowest), rows)] {
		table.Row(r.Kind, r.Protocol, fmt.Sprintf("%.1fms", r.TookMS), r.Client, telemetry.Quoted(r.Name))
	}
	return table.Flush()
}

// took formats a time in ms. A ZooKeeper and an etcd do not know all times, and no request takes none.
func took(ms float64) string {
	if ms == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1fms", ms)
}
