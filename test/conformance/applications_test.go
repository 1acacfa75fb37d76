package conformance

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

// bringBackEachWay removes a tree and brings it back, in each way. Before and after, work starts the application, lets
// it write on, checks its data and stops it.
func bringBackEachWay(t *testing.T, at *harness.Member, top string, work func()) {
	t.Helper()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	p, file := commandPlace{endpoint: at.Client}, t.TempDir()+"/saved"
	(&commandPlace{endpoint: startEnsemble(t, 1).Members[0].ZooKeeper}).must(t, "context set real")
	work()
	for _, way := range []struct{ save, back string }{
		{back: "UNDO"},
		{back: "restore -r " + top + " --at TIME"},
		{"snapshot save " + file, "restore -r " + top + " --from " + file},
		{"cp -r " + top + " real:" + top, "cp -r real:" + top + " " + top},
		{"export -r " + top + " --to " + file, "import " + file},
	} {
		if t.Log(way.back); way.save != "" {
			p.must(t, way.save)
		}
		time.Sleep(2 * time.Second) // The history knows times to the second.
		now := time.Now().Format(time.RFC3339)
		undo := undoIn(p.must(t, "rm -r --yes "+top))
		p.must(t, strings.NewReplacer("UNDO", undo, "TIME", now).Replace(way.back)+" --yes")
		work()
	}
}

func TestApplicationsKafkaAndCurator(t *testing.T) {
	jars, err := harness.Jars("applications")
	if err != nil {
		missing(t, err.Error())
	}
	cluster := harness.NewCluster(t, tools, 1)
	cluster.Start()
	java := exec.CommandContext(t.Context(), "java", "-XX:TieredStopAtLevel=1", "-cp", jars+"/*", "clients/Survivors.java", cluster.Members[0].ZooKeeper, t.TempDir(), harness.FreeAddress(t))
	java.Stderr = t.Output()
	in, inErr := java.StdinPipe()
	out, outErr := java.StdoutPipe()
	succeed(t, inErr, outErr, java.Start())
	t.Cleanup(func() { _ = java.Wait() }) // The end of the test kills it.
	lines := bufio.NewReader(out)
	bringBackEachWay(t, cluster.Members[0], "/apps", func() {
		succeed(t, errorOf(io.WriteString(in, "\n")))
		for line := ""; line != "ok\n"; succeed(t, err) {
			line, err = lines.ReadString('\n')
		}
	})
}

// A detached table uses no znodes, and ClickHouse starts it as after a restart.
func TestApplicationsClickHouse(t *testing.T) {
	cluster := harness.NewCluster(t, tools, 1)
	cluster.Start()
	both, rows := startClickHouses(t, cluster.Members), 0
	onBoth := func(query, want string) {
		t.Helper()
		both[0].want(query, want)
		both[1].want(query, want)
	}
	onBoth("create table t (k UInt32) engine=ReplicatedMergeTree('/clickhouse/tables/t','{replica}') order by k", "")
	onBoth("detach table t", "")
	bringBackEachWay(t, cluster.Members[0], "/clickhouse/tables", func() {
		onBoth("attach table t", "")
		for i := range 10 {
			rows++
			both[i%2].want(fmt.Sprintf("insert into t values (%d)", rows), "")
		}
		onBoth("select count(), uniqExact(k) from t", fmt.Sprintf("%d\t%[1]d", rows))
		both[0].want("optimize table t final", "")
		onBoth("detach table t", "")
	})
}
