package tool

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/cli/load"
)

// benchRun is one run of okapi bench.
type benchRun struct {
	*session
	plan      load.Plan // the settings that all workloads share
	zooKeeper string
	mix       string
	draws     string
	client    string
	watches   int
	keep      bool
	given     func(flag string) bool
	id        string // of this run; it is in the names of what it writes
}

func benchCommand() *cobra.Command {
	b := &benchRun{id: strings.ToLower(rand.Text()[:6])}
	c := &cobra.Command{
		Use:               "bench [WORKLOAD...]",
		SuggestFor:        []string{"benchmark", "perf"},
		Short:             "Measure the throughput and latency of a cluster",
		Long:              benchLong(),
		ValidArgsFunction: completeWorkloads,
	}
	return command(ClusterGroup, c, func(s *session) {
		b.session = s
		b.add(c.Flags())
	}, func(ctx context.Context, _ *session, args []string) error {
		if err := b.check(c); err != nil {
			return err
		}
		all, err := b.measurements(args)
		if err != nil {
			return err
		}
		return b.run(ctx, all)
	})
}

// benchLong returns the long help, with all workloads.
func benchLong() string {
	text := strings.Builder{}
	text.WriteString("bench measures the throughput and latency of okapi, etcd or ZooKeeper. Without a workload, it gives a short overview. It " +
		"checks the responses, and fails if there are errors.\n\n" +
		"The load affects all clients, so begin with a low --rate on a cluster in use. Old revisions stay until the next compaction. They can fill " +
		"the quota within minutes, which blocks writes.\n\n" +
		"Without --rate, each caller waits for its response, so a slow server gets fewer requests. To compare latencies, give both servers the same " +
		"--rate.\n\n" +
		"bench writes below okapi-bench, and removes its items at the end, also after Ctrl-C. The leases of an interrupted run expire after ten " +
		"minutes.\n")
	for _, protocol := range []struct {
		head      string
		zooKeeper bool
	}{{"etcd's API, at --endpoints", false}, {"ZooKeeper's protocol, at --zookeeper", true}} {
		fmt.Fprintf(&text, "\nWorkloads of %s:\n", protocol.head)
		for _, w := range load.Workloads() {
			if w.ZooKeeper == protocol.zooKeeper {
				fmt.Fprintf(&text, "  %-12s%s\n", w.Name, w.Does)
			}
		}
	}
	text.WriteString("\nget, delete and watch use ZooKeeper's protocol if you give --zookeeper.")
	return text.String()
}

func completeWorkloads(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	var names []string
	for _, w := range load.Workloads() {
		names = append(names, w.Name+"\t"+w.Does)
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// The values of --draw and --client.
const (
	drawUniform    = "uniform"
	drawZipf       = "zipf"
	drawSequential = "sequential"
	clientLean     = "lean"
	clientStock    = "stock"

	rateMax = 1e7

	// By default, ZooKeeper servers accept 60 connections from one address. A connection still counts for a while after
	// its client has closed it.
	sessionCallers = 20
	watchSessions  = 50
)

// add adds the flags.
func (b *benchRun) add(flags *pflag.FlagSet) {
	l, d := &b.plan.Load, &b.plan.Data
	flags.StringVar(&b.zooKeeper, "zookeeper", "",
		"Addresses for ZooKeeper's protocol, as host:port or tls://host:port, separated by commas. Default: port 2181 of the hosts of --endpoints.")
	flags.StringVar(&b.mix, "mix", "", "Mix several workloads, such as get=90,put=10.")
	flags.IntVar(&l.Callers, "callers", 100, "Number of callers. Each makes one request at a time. The workload sessions has 20 by default.")
	flags.IntVar(&l.Connections, "connections", 10, "How many connections the callers share.")
	flags.Float64Var(&l.Rate, "rate", 0, "Make this many requests a second, however fast they are answered. Latency is then measured from when a "+
		"request was due.")
	flags.DurationVar(&l.Time, "time", 5*time.Second, "How long to measure each workload.")
	flags.DurationVar(&l.WarmUp, "warm-up", time.Second, "How long to make requests before measuring.")
	flags.Int64Var(&l.Requests, "requests", 0, "End a workload after this many requests; 0: when --time is over.")
	flags.IntVar(&d.Keys, "keys", 10_000, "How many keys or znodes there are.")
	flags.StringVar(&b.draws, "draw", drawUniform, "How keys are chosen: uniform, zipf (some much more often than others) or sequential.")
	flags.IntVar(&d.KeyBytes, "key-size", 32, "Minimum length of names, in bytes.")
	flags.IntVar(&d.ValueBytes, "value-size", 256, "Size of the values, in bytes. They compress far better than real data.")
	flags.IntVar(&d.Page, "page", 100, "How many keys range and list read at once, and how many children a znode has.")
	flags.IntVar(&b.watches, "watches", 1000, "Number of watches. With ZooKeeper's protocol, each has its own session, and the default is 50.")
	flags.BoolVar(&d.Stale, "stale", false, "Use serializable etcd reads, which do not ask the leader.")
	flags.StringVar(&b.client, "client", clientLean, "Client for etcd's API: lean takes little CPU time, stock is grpc-go with etcd's messages.")
	flags.BoolVar(&b.keep, "keep", false, "Do not remove what was written.")
}

// check checks the flags.
func (b *benchRun) check(c *cobra.Command) error {
	l, d := &b.plan.Load, &b.plan.Data
	b.given = c.Flags().Changed
	for _, f := range []struct {
		name               string
		value, least, most int
	}{
		{"callers", l.Callers, 1, 1e6},
		{"connections", l.Connections, 1, 1e6},
		{"keys", d.Keys, 1, 1e9},
		{"page", d.Page, 1, 1e9},
		{"watches", b.watches, 1, 1e9},
		{"key-size", d.KeyBytes, 0, 1e8},
		{"value-size", d.ValueBytes, 0, 1e8},
		{"requests", int(l.Requests), 0, math.MaxInt},
	} {
		if f.value < f.least {
			return fmt.Errorf("--%s %d: want at least %d", f.name, f.value, f.least)
		}
		if f.value > f.most {
			return fmt.Errorf("--%s %d: want at most %d", f.name, f.value, f.most)
		}
	}
	if l.Rate < 0 || l.Time < 0 || l.WarmUp < 0 || l.Time == 0 && l.Requests == 0 {
		return errors.New("--rate, --time and --warm-up are not negative, and without --requests there must be a --time")
	}
	if l.Rate > rateMax {
		return fmt.Errorf("--rate %.0f: want at most %.0f", l.Rate, rateMax)
	}
	if l.Requests > 0 && !c.Flags().Changed("time") {
		l.Time = 0
	}
	if l.Requests > 0 && !c.Flags().Changed("warm-up") {
		l.WarmUp = 0
	}
	switch b.draws {
	case drawUniform:
		d.Draw = load.Uniform(d.Keys)
	case drawZipf:
		d.Draw = load.Zipf(d.Keys)
	case drawSequential:
		d.Draw = load.Sequential(d.Keys)
	default:
		return fmt.Errorf("--draw %q: want uniform, zipf or sequential", b.draws)
	}
	if b.client != clientLean && b.client != clientStock {
		return fmt.Errorf("--client %q: want lean or stock", b.client)
	}
	d.Parents = (d.Keys + d.Page - 1) / d.Page
	d.Lease = int64(scramble(b.id)) << 32
	return nil
}

// scramble converts the id of a run to a number of 30 bits, for its leases.
func scramble(id string) (n uint32) {
	for _, c := range id {
		n = n*31 + uint32(c)
	}
	return n >> 2
}

// measurement is a workload or a mix to measure.
type measurement struct {
	name string
	plan load.Plan
}

// measurements returns the workloads in args and --mix. Without any, it returns the overview.
func (b *benchRun) measurements(args []string) (all []measurement, err error) {
	for _, name := range args {
		w, err := workload(name, b.zooKeeper != "")
		if err != nil {
			return nil, err
		}
		all = append(all, b.measure(name, load.Share{Workload: w, Weight: 1}))
	}
	if b.mix != "" {
		shares, err := b.shares()
		if err != nil {
			return nil, err
		}
		all = append(all, b.measure(b.mix, shares...))
	}
	if len(all) == 0 {
		all = b.overview()
	}
	return all, b.checkStock(all)
}

// checkStock returns an error for workloads that --client stock does not support.
func (b *benchRun) checkStock(all []measurement) error {
	for _, m := range all {
		for _, s := range m.plan.Mix {
			if b.client == clientStock && (s.ZooKeeper || s.Name == load.WatchName || s.Name == load.KeepAliveName) {
				return fmt.Errorf("%s: --client stock is for workloads of etcd's API without %s and %s", s.Name, load.WatchName, load.KeepAliveName)
			}
		}
	}
	return nil
}

// shares parses --mix. If only ZooKeeper's protocol has one of the names, all of them are for ZooKeeper.
func (b *benchRun) shares() (shares []load.Share, err error) {
	parts := strings.Split(b.mix, ",")
	zooKeeper := b.zooKeeper != "" || slices.ContainsFunc(parts, func(part string) bool {
		name, _, _ := strings.Cut(part, "=")
		_, found := load.Find(name, false)
		return !found
	})
	for _, part := range parts {
		name, weight, _ := strings.Cut(part, "=")
		w, err := workload(name, zooKeeper)
		if err != nil {
			return nil, fmt.Errorf("--mix: %w", err)
		}
		n, err := strconv.Atoi(weight)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("--mix %q: want workloads with their shares, such as get=90,put=10", b.mix)
		}
		shares = append(shares, load.Share{Workload: w, Weight: n})
	}
	alone := []string{load.WatchName, load.SessionsName, load.DeleteName}
	if slices.ContainsFunc(shares, func(s load.Share) bool { return s.ZooKeeper != shares[0].ZooKeeper || slices.Contains(alone, s.Name) }) {
		return nil, fmt.Errorf("--mix takes workloads of one protocol, and not %s", strings.Join(alone, ", "))
	}
	return shares, nil
}

// workload finds a workload by its name. If both protocols have it, zooKeeper decides.
func workload(name string, zooKeeper bool) (load.Workload, error) {
	w, found := load.Find(name, zooKeeper)
	if !found {
		w, found = load.Find(name, !zooKeeper)
	}
	if !found {
		return w, fmt.Errorf("there is no workload %q: see okapi bench --help", name)
	}
	return w, nil
}

func (b *benchRun) measure(name string, shares ...load.Share) measurement {
	m := measurement{name: name, plan: b.plan}
	m.plan.Mix = shares
	if shares[0].Name == load.SessionsName && !b.given("callers") {
		m.plan.Callers = sessionCallers
	}
	return m
}

// overview returns measurements that show the main figures of a cluster in half a minute.
func (b *benchRun) overview() (all []measurement) {
	add := func(name, workload string, zooKeeper bool, change func(p *load.Plan)) {
		w, _ := load.Find(workload, zooKeeper)
		m := b.measure(name, load.Share{Workload: w, Weight: 1})
		m.plan.Time, m.plan.WarmUp = min(m.plan.Time, 3*time.Second), min(m.plan.WarmUp, 500*time.Millisecond)
		if change != nil {
			change(&m.plan)
		}
		all = append(all, m)
	}
	one := func(p *load.Plan) { p.Callers = 1 }
	if b.zooKeeper == "" || b.given("endpoints") {
		add("put, one caller", "put", false, one)
		add("put", "put", false, nil)
		add("get", "get", false, nil)
		add("get, stale", "get", false, func(p *load.Plan) { p.Stale = true })
		add("txn", "txn", false, nil)
		add("range", "range", false, nil)
	}
	if b.zooKeeper != "" {
		add("create, one caller", "create", true, one)
		for _, name := range []string{"create", "set", "get", "children"} {
			add(name, name, true, nil)
		}
	}
	return all
}

// target sets the servers of a plan.
func (b *benchRun) target(p *load.Plan) error {
	if !p.Mix[0].ZooKeeper {
		for _, endpoint := range b.Addresses() {
			network, address, secure := b.Reach(endpoint)
			p.Targets = append(p.Targets, load.Target{Network: network, Address: address, TLS: secure, User: b.User})
		}
		return nil
	}
	addresses := b.zooKeeper
	for _, endpoint := range b.Addresses() {
		if network, address, _ := b.Reach(endpoint); b.zooKeeper == "" && network == "tcp" {
			host, _, err := net.SplitHostPort(address)
			addresses = strings.TrimPrefix(addresses+","+net.JoinHostPort(cmp.Or(host, address), "2181"), ",")
			if err != nil {
				return fmt.Errorf("say with --zookeeper where ZooKeeper's protocol is spoken: %w", err)
			}
		}
	}
	for one := range strings.SplitSeq(addresses, ",") {
		t := load.Target{Network: "tcp", Address: strings.TrimSpace(one), User: b.ZooKeeperUser}
		address, secure := strings.CutPrefix(t.Address, "tls://")
		if secure {
			_, t.Address, t.TLS = b.Reach("https://" + address)
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			return errors.New("say with --zookeeper host:port where ZooKeeper's protocol is spoken")
		}
		if _, root, found := strings.Cut(address, "/"); found {
			return fmt.Errorf("--zookeeper %s: leave out /%s: what bench writes is below /okapi-bench", one, root)
		}
		p.Targets = append(p.Targets, t)
	}
	return nil
}
