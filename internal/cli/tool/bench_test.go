package tool

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/cli/load"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
)

// TestBench measures every workload with a few requests. All of them must succeed, and no data may be left.
func TestBench(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	zooKeeper := porttest.FreeAddress(t)
	endpoint := serveMember(t, "listen-zookeeper="+zooKeeper)
	for _, z := range []bool{false, true} {
		args := []string{"bench", "-o", "json", "--requests", "120", "--callers", "7", "--connections", "3", "--keys", "100", "--page", "30", "--watches", "20"}
		names, want := []string{}, map[string]int64{"delete": 100, load.WatchName: 120 * 20}
		if z {
			args = append(args, "--zookeeper", zooKeeper)
		}
		for _, w := range load.Workloads() {
			if w.ZooKeeper == z {
				names = append(names, w.Name)
			}
		}
		for _, more := range [][]string{names, {"--mix", map[bool]string{false: "get=70,kube=10,list=20", true: "get=70,create=10,children=20"}[z]}, {"--draw", "zipf", "--rate", "10000", "get"}, {"--draw", "sequential", "--value-size", "70000", "get"}} {
			checkFigures(t, endpoint, append(args, more...), want)
		}
	}
	checkFigures(t, endpoint, []string{"bench", "-o", "json", "--requests", "120", "--client", "stock", "put", "get", "txn", "kube", "range", "list", "delete", "lease"}, nil)
	// Without --keep, the command says that it removes what it writes.
	for _, c := range []struct{ flag, says string }{{"--keep=false", "This writes below okapi-bench/"}, {"--keep", ""}} {
		var out, errs strings.Builder
		err := streams{out: &out, errs: &errs}.okapi(t.Context(), endpoint, "bench", "put", "--requests", "1", "--keys", "1", c.flag)
		kept, _ := okapi(t, endpoint, "ls", "key:", "-r")
		if err != nil || !strings.HasPrefix(errs.String(), c.says) || (errs.Len() == 0) != (c.says == "") || strings.HasPrefix(kept, "okapi-bench/") != (c.says == "") || !strings.Contains(out.String(), "ANSWERED IN REQUESTS") {
			t.Errorf("bench %s: %v, it says %q, %q, and there is %q", c.flag, err, &out, &errs, kept)
		}
	}
	if out, err := okapi(t, endpoint, "rm", "-r", "key:okapi-bench/", "--yes"); err != nil {
		t.Errorf("%s, %v", out, err)
	}
	// Requests that fail are counted, and the command fails.
	var failed strings.Builder
	if err := (streams{out: &failed}).okapi(t.Context(), endpoint, "bench", "put", "--requests", "3", "--value-size", "2000000"); err == nil || err.Error() != "3 requests went wrong" || !strings.Contains(failed.String(), "  3\n  ") {
		t.Errorf("values that are too large: %v\n%s", err, &failed)
	}
	// One of the endpoints does not answer.
	checkFigures(t, porttest.FreeAddress(t)+","+endpoint, []string{"bench", "-o", "json", "--requests", "120", "put", "get"}, nil)
	checkFigures(t, endpoint, []string{"bench", "-o", "json", "--requests", "120", "sessions", "--zookeeper", zooKeeper}, nil)
	for _, command := range []string{"ls key:", "ls /okapi-bench", "leases"} {
		if out, err := okapi(t, endpoint, append(strings.Fields(command), "-o", "json")...); strings.Contains(out, "okapi-bench") || command == "leases" && out != "[]\n" {
			t.Errorf("%s shows what is left: %s (%v)", command, out, err)
		}
	}
}

// checkFigures checks that the right number of requests of each workload has succeeded: 120, or the number in want.
func checkFigures(t *testing.T, endpoint string, args []string, want map[string]int64) {
	t.Helper()
	out, err := okapi(t, endpoint, args...)
	var all []benchFigures
	if wrong := json.Unmarshal([]byte(out), &all); err != nil || wrong != nil || len(all) == 0 {
		t.Fatalf("%q: %v, %v, %s", args, err, wrong, out)
	}
	for _, f := range all {
		n, given := want[f.Workload]
		if !given {
			n = 120
		}
		if f.Requests != n || f.Rate <= 0 || f.P50MS > f.P99MS || f.P99MS > f.LongestMS || f.LongestMS <= 0 {
			t.Errorf("%q: %+v, want %d requests", args, f, n)
		}
	}
}

// TestBenchRefuses: a workload or a server that does not exist is an error.
func TestBenchRefuses(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			conn.Close()
		}
	}()
	for line, want := range map[string]string{
		"puts":                   `there is no workload "puts"`,
		"--mix put=90,create=10": "workloads of one protocol",
		"--mix get=x":            "such as get=90,put=10",
		"--callers 0":            "--callers 0: want at least 1",
		"--key-size -1":          "want at least 0",
		"--rate 1e12":            "--rate 1000000000000: want at most 10000000",
		"--callers 1000000000":   "--callers 1000000000: want at most 1000000",
		"--draw some":            "want uniform, zipf or sequential",
		"--client other":         "want lean or stock",
		"watch --client stock":   "watch: --client stock is for",
		"--time 0s":              "there must be a --time",
		"get --zookeeper tls://": "host:port",
		"get --zookeeper a:1/b":  "leave out /b",
		"put":                    "connect to " + l.Addr().String(),
		"create --zookeeper " + l.Addr().String(): "connect to " + l.Addr().String() + ": the server has closed the connection",
	} {
		if _, err := okapi(t, l.Addr().String(), append([]string{"bench"}, strings.Fields(line)...)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("bench %s: %v, want %q", line, err, want)
		}
	}
}

// TestBenchLosesServer: if the server goes away, the command prints the results up to then, and says what is left on
// the server.
func TestBenchLosesServer(t *testing.T) {
	t.Parallel()
	member := strings.TrimPrefix(serveMember(t), "unix://")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		// The first connection only checks whether the server answers. The second one ends during the first requests of
		// the five callers, which take 1,700 bytes. So some requests are open then, however slow the machine is.
		for _, most := range []int64{math.MaxInt64, 1_200} {
			client, err := l.Accept()
			if err != nil {
				return
			}
			defer client.Close()
			server, err := net.Dial("unix", member)
			if err != nil {
				return
			}
			defer server.Close()
			go func() { _, _ = io.Copy(client, server) }() // until one side closes the connection
			_, _ = io.CopyN(server, client, most)
		}
		l.Close() // It is closed before the connection ends, so that there is no other one.
	}()
	out, err := okapi(t, l.Addr().String(), "bench", "put", "-o", "json", "--connections", "1", "--callers", "5", "--warm-up", "0s", "--time", "2s")
	if err == nil || !strings.Contains(err.Error(), "okapi rm -r key:okapi-bench/") || !strings.Contains(out, `"the connection broke`) || !json.Valid([]byte(out)) {
		t.Errorf("%s, %v: want to know how many requests went wrong, and what is left", out, err)
	}
}

// TestBenchMix: if only one protocol has a workload of the mix, the whole mix is for that protocol.
func TestBenchMix(t *testing.T) {
	for mix, zooKeeper := range map[string]bool{"get=90,put=10": false, "get=90,set=10": true} {
		shares, err := (&benchRun{mix: mix}).shares()
		if err != nil || len(shares) != 2 || shares[0].ZooKeeper != zooKeeper || shares[1].ZooKeeper != zooKeeper {
			t.Errorf("--mix %s: %v, %v", mix, shares, err)
		}
	}
}

// TestBenchPlans compares with testdata/bench.txt what the flags of bench lead to: which workloads, how many requests,
// which keys and which servers. It also has the histogram of a single workload.
func TestBenchPlans(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir()) // for systems without XDG
	var out strings.Builder
	for _, line := range []string{
		"", "--time 1s --warm-up 100ms", "--endpoints http://a:1 --zookeeper z:2181", "--zookeeper z:2181", "--requests 7 get", "--requests 7 --time 2s --warm-up 3s get", "--requests 0 --time 0s get", "--warm-up -1s get", "--rate -1 get",
		"--rate 1e7 --callers 1 --connections 1 --keys 1 --page 1 --key-size 0 get", "--keys 101 --page 10 --draw zipf --stale get", "--keys 3 --draw sequential get", "sessions", "sessions --callers 7", "create get", "get --zookeeper z:2181,tls://y:1",
		"--mix get=7,put=3 txn", "--mix get=0", "--mix watch=1", "--client stock watch", "--client stock keep-alive", "--client stock --zookeeper z:1 get",
		"--client stock get",
		"create --endpoints http://a:1,https://[::1],unix:///run/okapi.sock", "create --endpoints unix:///run/okapi.sock", "create --zookeeper z",
	} {
		fmt.Fprintf(&out, "$ okapi bench %s\n", line)
		b, c := &benchRun{session: &session{}, id: "abc123"}, &cobra.Command{}
		b.add(c.Flags())
		b.session.Add(c.Flags())
		if err := c.ParseFlags(append([]string{"--user=ann:pw", "--zookeeper-user=bob:x"}, strings.Fields(line)...)); err != nil {
			t.Fatal(err)
		}
		err := errors.Join(b.Open(), b.check(c))
		var all []measurement
		if err == nil {
			all, err = b.measurements(c.Flags().Args())
		}
		for _, m := range all {
			p := &m.plan
			fmt.Fprintf(&out, "  %s:", m.name)
			for _, s := range p.Mix {
				fmt.Fprintf(&out, " %s %d (ZooKeeper %v)", s.Name, s.Weight, s.ZooKeeper)
			}
			fmt.Fprintf(&out, ", %d callers, %v after %v, %d requests, stale %v\n", p.Callers, p.Time, p.WarmUp, p.Requests, p.Stale)
		}
		if err == nil {
			p := &all[0].plan
			fmt.Fprintf(&out, "  %d keys below %d parents, leases from %x, first", p.Keys, p.Parents, p.Lease)
			for n := range int64(5) {
				fmt.Fprint(&out, " ", p.Draw(n))
			}
			if err = b.target(p); err == nil {
				out.WriteString("\n  at")
			}
			for _, one := range p.Targets {
				fmt.Fprintf(&out, " %s %s TLS %v by %s", one.Network, one.Address, one.TLS != nil, one.User)
			}
			out.WriteString("\n")
		}
		if err != nil {
			fmt.Fprintln(&out, " ", err)
		}
	}
	for _, format := range []string{formatTable, formatJSON} {
		times := new(load.Histogram)
		b := benchRun{session: &session{format: format, out: &out}}
		for _, n := range []int{0, 100} {
			for i := range n {
				times.Add(time.Duration(15+i*i) * time.Microsecond)
			}
			fmt.Fprintf(&out, "%d requests, as %s:\n", n, format)
			shown := b.list()
			b.showTimes(shown, times)
			if err := shown.end(); err != nil {
				t.Error(err)
			}
		}
	}
	goldenfile.Compare(t, "testdata/bench.txt", out.String(), "Accept it if the flags should mean this.")
	names, _ := completeWorkloads(nil, nil, "")
	if all := load.Workloads(); len(names) != len(all) || names[0] != all[0].Name+"\t"+all[0].Does {
		t.Errorf("the names of workloads are completed to %q", names)
	}
}
