package bench

import (
	"slices"
	"strings"
	"testing"
)

// etcdBest and zooKeeperBest return settings that are faster than the defaults, according to TestPeerSettings. So far
// there are none.
func etcdBest() []string { return nil }

func zooKeeperBest() []string { return nil }

// patientZooKeeper makes followers wait long for a silent leader, because all members are paused now and then, and
// other programs may use the machine. It has no other effect.
const patientZooKeeper = "syncLimit=1000"

// patientEtcd does the same for etcd.
func patientEtcd() []string { return []string{"--heartbeat-interval=500", "--election-timeout=10000"} }

// pairs returns all pairs that TestCompare measures.
func pairs(t *testing.T) []pair {
	return []pair{
		{name: "etcd", start: besideEtcd(patientEtcd()...), rows: etcdRows()},
		{name: "ZooKeeper", start: besideZooKeeper(patientZooKeeper, "-Xms1g", "-Xmx1g"), rows: zooKeeperRows()},
		besideEcho(),
		{name: "etcd with few keys", start: besideEtcd(), awake: true, rows: []row{lightUse()}},
		{name: "etcd with a million keys", start: besideEtcd(), awake: true, large: true, rows: []row{restarts()}},
		// The row creates its own million keys.
		{name: "etcd with a million keys", start: besideEtcd(), awake: true, large: true, rows: []row{pages()}},
		{name: "ZooKeeper with a million znodes", start: besideZooKeeper("syncLimit=5", "-Xms2g", "-Xmx2g"), awake: true, large: true, rows: []row{restarts()}},
		{name: "etcd in trouble", start: besideEtcd(), awake: true, rows: failovers(t)},
		{name: "ZooKeeper in trouble", start: besideZooKeeper("syncLimit=5", "-Xms1g", "-Xmx1g"), awake: true, rows: failovers(t)},
		besideItself(million, "1 M"),
		besideItself(3*million, "3 M"),
		connected(1, "1 connection"),
		connected(5000, "5,000 connections"),
	}
}

func startOkapi(t *testing.T, binary string, zooKeeper bool) *contestant {
	t.Helper()
	return &contestant{name: "okapi", zooKeeper: zooKeeper, members: startCluster(t, binary, compareMembers, append(manyConnections, "--log-level", "error")...)}
}

func besideEtcd(settings ...string) func(t *testing.T) [2]*contestant {
	return func(t *testing.T) [2]*contestant {
		return [2]*contestant{startOkapi(t, build(t), false), startPeer(t, buildEtcd(t), slices.Concat(etcdBest(), settings)...)}
	}
}

func startPeer(t *testing.T, server string, settings ...string) *contestant {
	t.Helper()
	return &contestant{
		name: "etcd", members: startEtcd(t, server, compareMembers, settings...),
		about: aboutEtcd(t, server, settings),
	}
}

func besideZooKeeper(settings ...string) func(t *testing.T) [2]*contestant {
	return func(t *testing.T) [2]*contestant {
		return [2]*contestant{startOkapi(t, build(t), true), startEnsemble(t, slices.Concat(zooKeeperBest(), settings)...)}
	}
}

func startEnsemble(t *testing.T, settings ...string) *contestant {
	t.Helper()
	jars := zooKeeperJars(t)
	return &contestant{
		name: "ZooKeeper", zooKeeper: true, members: startZooKeeper(t, jars, compareMembers, settings...),
		about: aboutZooKeeper(t, jars, settings),
	}
}

func aboutEtcd(t *testing.T, server string, settings []string) string {
	return "etcd " + moduleVersion(t, server, "go.etcd.io/etcd/server/v3") + " has " + listed(settings)
}

func aboutZooKeeper(t *testing.T, jars string, settings []string) string {
	return "ZooKeeper " + zooKeeperVersion(t, jars) + " has " + listed(settings)
}

// listed lists settings.
func listed(settings []string) string {
	if len(settings) == 0 {
		return "its defaults."
	}
	return "`" + strings.Join(settings, " ") + "`."
}

// TestPeerSettings compares the peers with themselves, with settings that might make them faster. The results decide
// about etcdBest and zooKeeperBest.
func TestPeerSettings(t *testing.T) {
	wanted(t)
	var all []pair
	// Folders are named after it, and env takes a name with an equals sign for a variable.
	plain := strings.NewReplacer("=", " ")
	for _, setting := range []string{httpApart, "GOGC=400", "--backend-batch-interval=1s", "--snapshot-count=100000"} {
		all = append(all, pair{name: "etcd " + plain.Replace(setting), rows: settingRows("put", "get"), start: func(t *testing.T) [2]*contestant {
			server := buildEtcd(t)
			return [2]*contestant{startPeer(t, server, append(patientEtcd(), setting)...), startPeer(t, server, patientEtcd()...)}
		}})
	}
	for _, setting := range []string{
		"-XX:+UseParallelGC", "-XX:+UseZGC", "-Dzookeeper.serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory", "-Dzookeeper.commitProcessor.numWorkerThreads=0",
		"-Dzookeeper.snapCount=10000000",
	} {
		all = append(all, pair{name: "ZooKeeper " + plain.Replace(setting), rows: settingRows("create", "get"), start: func(t *testing.T) [2]*contestant {
			with := startEnsemble(t, patientZooKeeper, "-Xms1g", "-Xmx1g", setting)
			return [2]*contestant{with, startEnsemble(t, patientZooKeeper, "-Xms1g", "-Xmx1g")}
		}})
	}
	compare(t, all, chosenRows(t))
}

func settingRows(workloads ...string) (rows []row) {
	for _, w := range workloads {
		q := requests{name: w, mix: w, total: 40_000, show: saturated}
		rows = append(rows, q.row())
	}
	return rows
}
