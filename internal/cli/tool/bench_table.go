package tool

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/cli/load"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// benchFigures are the results of a workload.
type benchFigures struct {
	Workload string `json:"workload"`
	// Requests is the number of successful requests during the measurement.
	Requests  int64            `json:"requests"`
	Seconds   float64          `json:"seconds,omitempty"`
	Rate      float64          `json:"requests_per_second"`
	MeanMS    float64          `json:"mean_ms"`
	P50MS     float64          `json:"p50_ms"`
	P90MS     float64          `json:"p90_ms"`
	P99MS     float64          `json:"p99_ms"`
	P999MS    float64          `json:"p999_ms"`
	LongestMS float64          `json:"longest_ms"`
	Errors    map[string]int64 `json:"errors,omitempty"`
	// Parts are the results of the workloads in a mix.
	Parts []benchFigures `json:"parts,omitempty"`
}

func figuresOf(name string, r *load.Result, h *load.Histogram) benchFigures {
	ms := func(d time.Duration) float64 { return float64(d.Round(time.Microsecond)) / float64(time.Millisecond) }
	return benchFigures{
		Workload: name, Requests: h.Count(), Rate: r.Rate(h.Count()), MeanMS: ms(h.Mean()),
		P50MS: ms(h.Quantile(0.5)), P90MS: ms(h.Quantile(0.9)), P99MS: ms(h.Quantile(0.99)), P999MS: ms(h.Quantile(0.999)), LongestMS: ms(h.Longest()),
	}
}

// benchRow is the format of a line of the table, which fits 80 columns. The widths are fixed, as rows come one by one.
const benchRow = "%-20s %10s %9s %9s %9s %9s %8s"

// benchNameWidth is the width of the first column.
const benchNameWidth = 20

// beginFigures prints the head of the table.
func (b *benchRun) beginFigures() *list {
	out := b.list()
	if b.format == formatTable {
		out.line([]string{fmt.Sprintf(benchRow, "WORKLOAD", "PER SECOND", "P50", "P99", "P99.9", "LONGEST", "ERRORS")})
		out.note(out.out.Flush())
	}
	return out
}

// show prints the results of a workload, and below them those of the parts of a mix.
func (b *benchRun) show(out *list, m *measurement, r *load.Result) error {
	f := figuresOf(m.name, r, r.All())
	f.Seconds, f.Errors = r.Elapsed.Seconds(), r.Errors
	failed, why := r.Failed()
	text := b.line(&f, fmt.Sprint(failed))
	for i, share := range m.plan.Mix {
		if len(m.plan.Mix) > 1 {
			part := figuresOf(share.Name, r, &r.Times[i])
			f.Parts = append(f.Parts, part)
			part.Workload = "  " + part.Workload
			text += "\n" + b.line(&part, "")
		}
	}
	if b.format != formatTable {
		return out.row(f)
	}
	out.print("%s\n", text)
	if failed > 0 {
		out.print("  %s\n", telemetry.Quoted(why))
	}
	out.note(out.out.Flush())
	return out.err
}

// line returns the line of the table for a workload.
func (b *benchRun) line(f *benchFigures, errors string) string {
	name := f.Workload
	if terminal.Is(b.out) {
		name = terminal.FitMiddle(name, benchNameWidth)
	}
	return fmt.Sprintf(benchRow, name, fmt.Sprintf("%.0f", f.Rate), msText(f.P50MS), msText(f.P99MS), msText(f.P999MS), msText(f.LongestMS), errors)
}

// msText formats a time in ms with about three digits.
func msText(ms float64) string {
	switch {
	case ms < 10:
		return fmt.Sprintf("%.2fms", ms)
	case ms < 100:
		return fmt.Sprintf("%.1fms", ms)
	}
	return fmt.Sprintf("%.0fms", ms)
}

// showTimes draws a histogram of the durations.
func (b *benchRun) showTimes(out *list, h *load.Histogram) {
	if b.format != formatTable || h.Count() == 0 {
		return
	}
	const most = 40 // the number of characters of the longest bar
	out.print("\n%12s %8s\n", "ANSWERED IN", "REQUESTS")
	before := int64(0)
	for i := 0; before < h.Count(); i++ {
		to := time.Duration(math.Pow10(i/3)) * []time.Duration{10, 20, 50}[i%3] * time.Microsecond
		within := h.CountUpTo(to)
		if n := within - before; before > 0 || n > 0 {
			share := float64(n) / float64(h.Count())
			out.print("%12v %7.2f%% %s\n", to, 100*share, bar(share, most))
		}
		before = within
	}
	out.note(out.out.Flush())
}

// bar returns a bar for a share. It has at least one character, unless the share is 0.
func bar(share float64, most int) string {
	if share == 0 {
		return ""
	}
	return strings.Repeat("█", max(1, int(share*float64(most)+0.5)))
}
