package bench

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/bench/stock"
)

// stockLoad is a process that makes requests with clientv3 or go-zookeeper. Each load has its own, so that it does not
// wait for the goroutines or the garbage collector of another.
type stockLoad struct {
	member // only the process
	name   string
	in     io.WriteCloser
	out    *bufio.Reader
}

// prepare starts a process for the job, and waits until it has connected to these members.
func (who *contestant) prepare(t *testing.T, job stock.Job, at ...*member) *stockLoad {
	t.Helper()
	job.ZooKeeper, job.Objects = who.zooKeeper, "../internal/admin/kubernetes/testdata"
	for i, target := range loadTargets(&contestant{members: at, zooKeeper: who.zooKeeper}) {
		if files := at[i].tls; files != nil {
			target.Address, job.CA, job.Cert, job.Key = at[i].secure, files.ca, files.clientCert, files.clientKey
		}
		job.Servers = append(job.Servers, target.Address)
	}
	text, err := json.Marshal(job)
	must(t, err)
	cmd := exec.Command(who.stockClient, "load", string(text))
	// With a small heap and large messages, the client would spend the servers' processors on garbage collection.
	cmd.Env = append(os.Environ(), "GOGC=400")
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	l := &stockLoad{member: member{t: t, cmd: cmd}, name: job.Prefix + " at " + who.name, in: in, out: bufio.NewReader(out)}
	t.Cleanup(l.stop)
	l.readLine()
	return l
}

// during runs the load for as long as fn runs, or until it has made its total.
func (l *stockLoad) during(fn func()) stock.Report {
	l.t.Helper()
	l.begin()
	fn()
	l.end()
	return l.report()
}

// measure is during, and also returns the cost.
func (l *stockLoad) measure(members []*member, fn func()) (r stock.Report, o outcome) {
	l.t.Helper()
	preparation := l.cpu()
	o = spend(members, func() { r = l.during(fn) })
	o.requests, o.elapsed, o.clients = r.Operations.Count, r.Elapsed, o.clients-preparation
	return r, o
}

func (l *stockLoad) begin() {
	_, err := l.in.Write([]byte{'\n'})
	must(l.t, err)
}

func (l *stockLoad) end() { must(l.t, l.in.Close()) }

// report waits for the end of the process. It fails the test if a request has failed.
func (l *stockLoad) report() (r stock.Report) {
	l.t.Helper()
	must(l.t, json.Unmarshal(l.readLine(), &r))
	must(l.t, l.cmd.Wait())
	if r.Operations.Count == 0 {
		l.t.Fatalf("the load on %s has made no request", l.name)
	}
	return r
}

func (l *stockLoad) readLine() []byte {
	l.t.Helper()
	line, err := l.out.ReadBytes('\n')
	if err != nil {
		l.t.Fatalf("the load on %s has failed with the error above: %v", l.name, l.cmd.Wait())
	}
	return line
}

func milliseconds(d time.Duration) float64 { return 1000 * d.Seconds() }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
