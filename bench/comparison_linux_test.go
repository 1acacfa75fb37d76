package bench

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// figure is one number of a sample.
type figure struct {
	kind
	value float64
}

// kind is the kind of a figure. For most kinds, less is better.
type kind struct {
	name string
	more bool // is better
}

// The kinds of figures.
var (
	perSecond   = kind{"a second", true}
	median      = kind{"p50, ms", false}
	p99         = kind{"p99, ms", false}
	loneMedian  = kind{"lone write, p50, ms", false}
	tail        = kind{"p99.9, ms", false}
	serverCPU   = kind{"server us each", false}        // processor time of all members together
	systemCalls = kind{"reads and writes each", false} // system calls of all members together
	switches    = kind{"context switches each", false}
	idleCPU     = kind{"idle, server ms a second", false}
	memory      = kind{"memory under load, MB", false}
	memoryIdle  = kind{"memory at rest, MB", false}
	memoryOwn   = kind{"of that not from files, MB", false} // The system can take back the pages of files, such as the program.
	memoryOld   = kind{"memory before a restart, MB", false}
	memoryNew   = kind{"memory after a restart, MB", false}
	seconds     = kind{"seconds", false}
	firstDone   = kind{"seconds until a client writes", false}
	lastDone    = kind{"seconds until all do", false}
)

// sample has the figures of one measurement of a row.
type sample struct {
	figures []figure
	client  float64 // share of the processors that the clients used, if they limited the rate
	others  float64 // share of the processors that other programs used
}

// comparison has all measurements.
type comparison struct {
	t       *testing.T
	machine string
	peers   []string // names and settings of the peers
	rows    []*result
	others  []float64
}

// result is one figure of a row, with the values of both contestants in each round.
type result struct {
	Row    string       `json:"row"`
	Figure string       `json:"figure"`
	Names  [2]string    `json:"servers"`
	Median [2]float64   `json:"medians"`
	Better float64      `json:"better"` // how many times as good the first one is; the median of the rounds
	Client [2]float64   `json:"client_share,omitzero"`
	Rounds [][2]float64 `json:"rounds"`
	kind   kind
}

// add adds the samples of a round.
func (c *comparison) add(row string, who [2]*contestant, samples [2]sample) {
	text := ""
	for i, f := range samples[0].figures {
		at := slices.IndexFunc(c.rows, func(r *result) bool { return r.Row == row && r.kind == f.kind })
		if at < 0 {
			at = len(c.rows)
			c.rows = append(c.rows, &result{Row: row, Figure: f.name, Names: [2]string{who[0].name, who[1].name}, kind: f.kind})
		}
		r, values := c.rows[at], [2]float64{f.value, samples[1].figures[i].value}
		r.Rounds = append(r.Rounds, values)
		text += fmt.Sprintf("; %s: %s and %s", f.name, digits(values[0]), digits(values[1]))
		if f.kind == perSecond {
			for side := range samples {
				r.Client[side] = max(r.Client[side], samples[side].client)
			}
		}
	}
	c.others = append(c.others, samples[0].others, samples[1].others)
	c.t.Logf("compare: %s, %s and %s%s; others use %.0f %%", row, who[0].name, who[1].name, text, 100*max(samples[0].others, samples[1].others))
}

// middle is the median.
func middle(all []float64) float64 {
	all = slices.Sorted(slices.Values(all))
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}

// sum computes the medians of the values, and of the ratios of all rounds. In one round, both contestants had the same
// conditions.
func (r *result) sum() {
	var values [2][]float64
	var ratios []float64
	for _, v := range r.Rounds {
		values[0], values[1] = append(values[0], v[0]), append(values[1], v[1])
		ratio := v[0] / v[1]
		if !r.kind.more {
			ratio = v[1] / v[0]
		}
		ratios = append(ratios, ratio)
	}
	r.Median, r.Better = [2]float64{middle(values[0]), middle(values[1])}, middle(ratios)
}

// digits formats a number with at least three digits.
func digits(v float64) string {
	switch {
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

// show prints the table, and writes the requested files.
func (c *comparison) show() {
	c.t.Helper()
	if len(c.rows) == 0 {
		c.t.Fatal("there is no figure: does -compare.rows fit a row?")
	}
	var table, lines bytes.Buffer
	table.WriteString("| row | figure | okapi | | | times better | limit |\n|---|---|---|---|---|---|---|\n")
	worst := c.rows[0]
	for _, r := range c.rows {
		r.sum()
		if r.Better < worst.Better {
			worst = r
		}
		var limits []string
		for side, share := range r.Client {
			if share > 0 {
				limits = append(limits, fmt.Sprintf("for %s the client, with %.0f %% of the processors", r.Names[side], 100*share))
			}
		}
		fmt.Fprintf(&table, "| %s | %s | %s | %s | %s | %.2f | %s |\n", r.Row, r.Figure, digits(r.Median[0]), r.Names[1], digits(r.Median[1]), r.Better, strings.Join(limits, "; "))
		line, err := json.Marshal(r)
		if err != nil {
			c.t.Fatal(err)
		}
		lines.Write(append(line, '\n'))
	}
	fmt.Fprintf(&table, "\nMedians of %d rounds, %d members each, on %s. Other programs used %.0f %% of the %d processors in the median, and at most %.0f %%.\n",
		*compareRounds, compareMembers, c.machine, 100*middle(c.others), runtime.NumCPU(), 100*slices.Max(c.others))
	if largeRounds() < *compareRounds {
		fmt.Fprintf(&table, "Rounds of the rows about a million keys or more: %d.\n", largeRounds())
	}
	for _, s := range c.peers {
		fmt.Fprintln(&table, "\n"+s)
	}
	table.WriteString(targetTable(targets(), bounds(), c.rows))
	c.t.Logf("compare: the least is %s, %s: %.2f times as good\n%s", worst.Row, worst.Figure, worst.Better, &table)
	for name, text := range map[string][]byte{*compareJSON: lines.Bytes(), *compareMarkdown: table.Bytes(), *comparePlot: plot(c.rows)} {
		if name == "" {
			continue
		}
		if err := os.WriteFile(name, text, 0o644); err != nil {
			c.t.Fatal(err)
		}
	}
}

// limit is a promise: okapi is at least this many times as good as its peer, for one figure of a row.
type limit struct {
	row  string
	kind kind
	best float64
}

// find returns the figure of a row.
func (c *comparison) find(row string, of kind) *result {
	i := slices.IndexFunc(c.rows, func(r *result) bool { return r.Row == row && r.kind == of })
	if i < 0 {
		c.t.Fatalf("there is no figure %q of %q", of.name, row)
	}
	return c.rows[i]
}

// hold prints the ratio with its limit, and fails the test if it is too low.
func (l limit) hold(c *comparison) {
	c.t.Helper()
	got := c.find(l.row, l.kind).Better
	line := fmt.Sprintf("speed: %s, %s: %.2f times as good (limit: %.2f)", l.row, l.kind.name, got, l.best)
	if got < l.best {
		c.t.Error(line + ": falls short")
		return
	}
	c.t.Log(line)
}

// TestSums checks that more is better where it should be, and that the ratio is the median of the rounds' ratios.
func TestSums(t *testing.T) {
	c := &comparison{t: t}
	both := [2]*contestant{{name: "okapi"}, {name: "etcd"}}
	for _, round := range [][4]float64{{300, 10, 100, 40}, {200, 10, 200, 20}, {900, 90, 450, 100}} {
		c.add("put", both, [2]sample{
			{figures: []figure{{perSecond, round[0]}, {serverCPU, round[1]}}},
			{figures: []figure{{perSecond, round[2]}, {serverCPU, round[3]}}},
		})
	}
	for _, want := range []struct {
		kind   kind
		better float64 // 3, 1 and 2; 4, 2 and 1.1
		median [2]float64
	}{{perSecond, 2, [2]float64{300, 200}}, {serverCPU, 2, [2]float64{10, 40}}} {
		r := c.find("put", want.kind)
		r.sum()
		if r.Better != want.better || r.Median != want.median {
			t.Errorf("%s: %v times as good, medians %v; want %v, %v", want.kind.name, r.Better, r.Median, want.better, want.median)
		}
	}
	if even := middle([]float64{1, 4, 2, 9}); even != 3 {
		t.Errorf("the median of 1, 4, 2 and 9 is %v, want 3", even)
	}
	if strings.Contains(digits(123.4), ".") {
		t.Errorf("123.4 is written as %s", digits(123.4))
	}
}
