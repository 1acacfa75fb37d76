package conformance

import (
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// counted is the znode below which countingClients write.
const counted = "/clients"

// countingClients are programs that count in znodes while their servers are replaced. They check themselves that no
// write is lost or done twice, and that their sessions, locks and watches go on.
type countingClients []*countingClient

type countingClient struct {
	cmd   *exec.Cmd
	input io.Closer
	out   bytes.Buffer
}

// startCounting starts a client of kazoo and one of Curator. They know all the servers, and write below counted.
func startCounting(t *testing.T, servers []string) (all countingClients) {
	t.Helper()
	jars, hosts := harness.RequireJars(t), strings.Join(servers, ",")
	for _, args := range [][]string{
		{harness.KazooPython(t), "clients/follow_load.py", hosts, counted + "/kazoo"},
		{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", filepath.Join(jars, "*"), "clients/FollowLoad.java", hosts, counted + "/curator"},
	} {
		c := &countingClient{cmd: exec.CommandContext(t.Context(), args[0], args[1:]...)}
		c.cmd.Stdout, c.cmd.Stderr, c.cmd.WaitDelay = &c.out, &c.out, time.Second
		input, err := c.cmd.StdinPipe()
		if err == nil {
			err = c.cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		c.input = input
		all = append(all, c)
	}
	return all
}

// waitCounting waits until each client has begun to count.
func (all countingClients) waitCounting(t *testing.T, at *zk.Conn) {
	t.Helper()
	for _, name := range []string{"/kazoo", "/curator"} {
		waittest.Eventually(t, counted+name+" counts", func() string {
			if _, stat, err := at.Get(counted + name + "/count"); err != nil || stat.Version == 0 {
				return fmt.Sprint(stat, err)
			}
			return ""
		})
	}
}

// finish ends the clients and reports what they have found.
func (all countingClients) finish(t *testing.T) {
	t.Helper()
	for _, c := range all {
		_ = c.input.Close() // The program may have ended.
	}
	for _, c := range all {
		kill := time.AfterFunc(3*time.Minute, func() { _ = c.cmd.Process.Kill() })
		err := c.cmd.Wait()
		kill.Stop()
		if err != nil {
			t.Errorf("%s: %v", c.cmd.Args[0], err)
		}
		t.Logf("%s", c.out.String())
	}
}
