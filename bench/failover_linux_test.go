package bench

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// stockClients is how many clients write during a fault. They are spread over the members.
const stockClients = 6

// failovers returns the rows about faults: the time from a fault to the next write that a common client begins and that
// is acknowledged. For the slowest client this may depend more on the client than on the server: go-zookeeper waits for
// 40 s if it connects to a paused member.
func failovers(t *testing.T) []row {
	program := ""
	// fault returns when the fault was complete. Writes that are acknowledged earlier do not count, because not all
	// members were affected yet.
	gap := func(name string, fault func(who *contestant, leader int) time.Time, mend func(m *member)) row {
		return row{name, func(t *testing.T, who *contestant, _ int) sample {
			if program == "" {
				program = buildIn(t, "../test", "./stockclient")
			}
			w := startWriters(t, program, who)
			leader := who.leader()
			var gaps []time.Duration
			o := spend(nil, func() {
				start := time.Now()
				gaps = w.wait(t, start, fault(who, leader))
			})
			w.stop()
			mend(who.members[leader])
			waitReady(who.members)
			return sample{others: o.others, figures: []figure{{firstDone, gaps[0].Seconds()}, {lastDone, gaps[len(gaps)-1].Seconds()}}}
		}}
	}
	return []row{
		gap("leader killed", func(who *contestant, leader int) time.Time {
			who.members[leader].stop()
			return time.Now()
		}, (*member).again),
		gap("leader paused", func(who *contestant, leader int) time.Time {
			pause(who.members[leader : leader+1])
			return time.Now()
		}, func(m *member) { signal([]*member{m}, syscall.SIGCONT) }),
		gap("all killed and started", func(who *contestant, _ int) time.Time {
			for _, m := range who.members {
				m.stop()
			}
			stood := time.Now()
			for _, m := range who.members {
				m.again()
			}
			return stood
		}, func(*member) {}),
	}
}

// leader returns the number of the leading member.
func (who *contestant) leader() int {
	t := who.members[0].t
	for deadline := time.Now().Add(readyTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		for i, m := range who.members {
			if who.zooKeeper && m.mode() == "leader" || !who.zooKeeper && m.leads() {
				return i
			}
		}
	}
	t.Fatalf("no member of %s says that it leads", who.name)
	return 0
}

// leads returns whether the member leads, by etcd's API.
func (m *member) leads() bool {
	c := m.dial()
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	r, err := etcdserverpb.NewMaintenanceClient(c).Status(ctx, &etcdserverpb.StatusRequest{})
	return err == nil && r.Leader == r.Header.MemberId
}

// writers is a running program with common clients.
type writers struct {
	cmd  *exec.Cmd
	acks chan ack
}

// ack is a write that was acknowledged.
type ack struct {
	client       int
	began, ended int64 // ns since 1970
}

// startWriters starts the clients, and waits until each has written.
func startWriters(t *testing.T, program string, who *contestant) *writers {
	t.Helper()
	args := []string{map[bool]string{false: "etcd", true: "zookeeper"}[who.zooKeeper], fmt.Sprint(stockClients)}
	for _, target := range loadTargets(who) {
		args = append(args, target.Address)
	}
	w := &writers{cmd: exec.Command(program, args...), acks: make(chan ack, 100)}
	w.cmd.Stderr = os.Stderr
	w.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := w.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := w.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.stop)
	go func() {
		defer close(w.acks)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var a ack
			if _, err := fmt.Sscan(strings.TrimSpace(lines.Text()), &a.client, &a.began, &a.ended); err == nil {
				w.acks <- a
			}
		}
	}()
	now := time.Now()
	w.wait(t, now, now)
	return w
}

// stop ends the program, if it is still running.
func (w *writers) stop() {
	_ = w.cmd.Process.Kill()
	for range w.acks { // to read the rest of the output
	}
	_ = w.cmd.Wait()
}

// wait returns, for each client, the time from since until the first acknowledged write that it began later, sorted.
// Writes that were acknowledged before stood do not count.
func (w *writers) wait(t *testing.T, since, stood time.Time) []time.Duration {
	t.Helper()
	first := map[int]time.Duration{}
	deadline := time.After(2 * readyTimeout)
	for len(first) < stockClients {
		select {
		case a, more := <-w.acks:
			if !more {
				t.Fatal("the stock clients have ended")
			}
			if _, known := first[a.client]; !known && a.began > since.UnixNano() && a.ended > stood.UnixNano() {
				first[a.client] = time.Duration(a.ended - since.UnixNano())
			}
		case <-deadline:
			t.Fatalf("of %d clients, %d have written again after %v", stockClients, len(first), 2*readyTimeout)
		}
	}
	all := make([]time.Duration, 0, stockClients)
	for _, d := range first {
		all = append(all, d)
	}
	slices.Sort(all)
	return all
}
