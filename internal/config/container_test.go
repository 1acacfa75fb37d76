package config

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// inContainer loads the configuration for the environment and files of a container.
func inContainer(t *testing.T, files map[string]string, environment ...string) (Config, error) {
	t.Helper()
	readFile := func(name string) ([]byte, error) {
		if content, is := files[name]; is {
			return []byte(content), nil
		}
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	environment, err := ContainerVariables(environment, readFile)
	if err != nil {
		return Config{}, err
	}
	cfg, _, err := LoadContainer(Container{Environment: environment, Host: "box", Folder: "/none/data", ReadFile: readFile})
	return cfg, err
}

// valuesOf returns some values of a configuration by their flags.
func valuesOf(c Config, flags map[string]string) map[string]string {
	all := map[string]string{}
	for _, s := range c.Settings() {
		all[s.Flag] = s.Value
	}
	maps.DeleteFunc(all, func(flag, _ string) bool { _, wanted := flags[flag]; return !wanted })
	return all
}

func TestContainerWarnsOfIgnoredDataDir(t *testing.T) {
	for own, wantsWarning := range map[string]bool{"/none/own": true, "/none/data/okapi": false, "/none/log/okapi/": false} {
		cfg, err := inContainer(t, nil, "ZOO_DATA_LOG_DIR=/none/log", "OKAPI_DATA_DIR="+own)
		warns := slices.ContainsFunc(cfg.notes, func(n Note) bool {
			return n.Setting == "OKAPI_DATA_DIR" && strings.Contains(n.Reason, "/none/log/okapi")
		})
		if err != nil || warns != wantsWarning {
			t.Errorf("%s: %v and the notes %v, want a warning: %t", own, err, cfg.notes, wantsWarning)
		}
	}
}

func TestContainerVariables(t *testing.T) {
	three := "server.1=http://zoo1:2888,server.2=http://zoo2:2888,server.3=http://zoo3:2888"
	for name, c := range map[string]struct {
		environment []string
		want        map[string]string
	}{
		"nothing": {nil, map[string]string{
			"listen-client-urls": "http://0.0.0.0:2379", "listen-zookeeper": "0.0.0.0:2181", "listen-zookeeper-admin": "0.0.0.0:8080", "data-dir": "/none/data/okapi", "tree-prefix": "/zk", "name": "default",
			"advertise-client-urls": "http://box:2379",
		}},
		"okapi's own": {[]string{"OKAPI_INITIAL_CLUSTER=box=http://box:2380,other=http://other:2380", "OKAPI_LISTEN_ZOOKEEPER="}, map[string]string{
			"name": "box", "initial-advertise-peer-urls": "http://box:2380", "listen-zookeeper": "",
		}},
		"TLS": {[]string{"OKAPI_LISTEN_CLIENT_URLS=https://0.0.0.0:2379", "OKAPI_AUTO_TLS=true", "OKAPI_LISTEN_ZOOKEEPER="}, map[string]string{
			"advertise-client-urls": "https://box:2379",
		}},
		"services around": {[]string{"ZOOKEEPER_SERVICE_HOST=10.0.0.9", "ZOOKEEPER_PORT=tcp://10.0.0.9:2181", "ZOOKEEPER_PORT_2181_TCP_ADDR=10.0.0.9", "ETCD_SERVICE_PORT=2379"}, map[string]string{
			"listen-client-urls": "http://0.0.0.0:2379", "listen-zookeeper": "0.0.0.0:2181",
		}},
		"for clients": {[]string{"ZOOKEEPER_CONNECT=zoo1:2181", "ZOO_HOSTS=zoo1", "ETCD_ENDPOINTS=http://etcd:2379"}, map[string]string{
			"listen-client-urls": "http://0.0.0.0:2379", "listen-zookeeper": "0.0.0.0:2181",
		}},
		"official image, three servers": {[]string{"ZOO_MY_ID=2", "ZOO_SERVERS=server.1=zoo1:2888:3888;2181 server.2=zoo2:2888:3888;2182  server.3=zoo3:2888:3888;2181", "ZOO_STANDALONE_ENABLED=true"}, map[string]string{
			"name": "server.2", "initial-cluster": three, "listen-zookeeper": ":2182", "listen-client-urls": "", "data-dir": "/none/data/okapi", "zookeeper-tick-time": "2000",
		}},
		"ZooKeeper 3.4": {[]string{"ZOO_MY_ID=3", "ZOO_PORT=2183", "ZOO_SERVERS=server.1=zoo1:2888:3888 server.2=zoo2:2888:3888 server.3=0.0.0.0:2888:3888"}, map[string]string{
			"name": "server.3", "listen-zookeeper": ":2183", "listen-peer-urls": "http://0.0.0.0:2888",
		}},
		"official image, limits": {[]string{
			"ZOO_TICK_TIME=3000", "ZOO_INIT_LIMIT=10", "ZOO_SYNC_LIMIT=5", "ZOO_AUTOPURGE_PURGEINTERVAL=1", "ZOO_AUTOPURGE_SNAPRETAINCOUNT=3", "ZOO_MAX_CLIENT_CNXNS=0", "ZOO_ADMINSERVER_ENABLED=false",
			"ZOO_4LW_COMMANDS_WHITELIST=mntr, conf, ruok", "ZOO_CFG_EXTRA=metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider metricsProvider.httpPort=7070", "ZOO_DATA_LOG_DIR=/none/datalog", "JVMFLAGS=-Djute.maxbuffer=4194304 -Xmx1g",
		}, map[string]string{
			"zookeeper-tick-time": "3000", "zookeeper-max-client-cnxns": "0", "listen-zookeeper-admin": "", "zookeeper-4lw-whitelist": "mntr,conf,ruok", "listen-metrics-urls": "http://0.0.0.0:7070",
			"data-dir": "/none/datalog/okapi", "zookeeper-jute-maxbuffer": "4MiB",
		}},
		"Bitnami, ZooKeeper": {[]string{"ZOO_SERVER_ID=3", "ALLOW_ANONYMOUS_LOGIN=yes", "ZOO_SERVERS=zoo1:2888:3888,zoo2:2888:3888,zoo3:2888:3888", "ZOO_PORT_NUMBER=2199", "ZOO_ENABLE_ADMIN_SERVER=no"}, map[string]string{
			"name": "server.3", "initial-cluster": three, "listen-zookeeper": ":2199", "listen-zookeeper-admin": "",
		}},
		"Bitnami, with numbers": {[]string{"ZOO_SERVER_ID=30", "ZOO_SERVERS=zoo1:2888:3888::10 zoo3:2888:3888::30"}, map[string]string{
			"name": "server.30", "initial-cluster": "server.10=http://zoo1:2888,server.30=http://zoo3:2888",
		}},
		"Confluent": {[]string{"ZOOKEEPER_SERVER_ID=1", "ZOOKEEPER_CLIENT_PORT=22181", "ZOOKEEPER_TICK_TIME=2500", "ZOOKEEPER_MAX_SESSION_TIMEOUT=50000", "ZOOKEEPER_SERVERS=zoo1:2888:3888;zoo2:2888:3888;zoo3:2888:3888", "KAFKA_OPTS=-Dzookeeper.4lw.commands.whitelist=ruok"}, map[string]string{
			"name": "server.1", "initial-cluster": three, "listen-zookeeper": ":22181", "zookeeper-tick-time": "2500", "zookeeper-max-session-timeout": "50000", "zookeeper-4lw-whitelist": "ruok",
		}},
		"etcd": {[]string{"ALLOW_NONE_AUTHENTICATION=yes", "ETCD_NAME=n1", "ETCD_ADVERTISE_CLIENT_URLS=http://etcd:2379", "OKAPI_DATA_DIR=/none/data/okapi"}, map[string]string{
			"name": "n1", "listen-client-urls": "http://0.0.0.0:2379", "advertise-client-urls": "http://etcd:2379", "listen-zookeeper": "", "tree-prefix": "", "data-dir": "/none/data/okapi",
		}},
	} {
		cfg, err := inContainer(t, nil, c.environment...)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if diff := cmp.Diff(c.want, valuesOf(cfg, c.want)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// TestContainerNotes: a variable without consequences gets no note, and an unknown one gets a warning. If a variable
// would protect the data and okapi cannot do this, the server does not start.
func TestContainerNotes(t *testing.T) {
	cfg, err := inContainer(t, nil, "ZOO_LOG4J_PROP=INFO,ROLLINGFILE", "ZOO_HEAP_SIZE=512", "ZOO_SERVRES=zoo1:2888:3888", "ZOO_AUTOPURGE_INTERVAL=1", "ZOOKEEPER_SSL_KEYSTORE_TYPE=JKS")
	if err != nil {
		t.Fatal(err)
	}
	if notes := cfg.Notes(); len(notes) != 1 || notes[0].Setting != "ZOO_SERVRES" || !notes[0].Warning {
		t.Errorf("notes: %+v", notes)
	}
	cfg, err = inContainer(t, nil, "ZOO_MY_ID=1", "ETCD_NAME=n1", "ETCD_SERVICE_HOST=10.0.0.9")
	if notes := cfg.Notes(); err != nil || len(notes) != 1 || notes[0].Setting != "ETCD_…" {
		t.Errorf("variables of both: %+v, %v", notes, err)
	}
	cfg, err = inContainer(t, nil, "ZOOKEEPER_CONNECT=zoo1:2181", "ETCD_ENDPOINTS=http://etcd:2379", "ETCD_SERVICE_HOST=10.0.0.9")
	if notes := cfg.Notes(); err != nil || len(notes) != 2 || notes[0].Setting != "ETCD_ENDPOINTS" || notes[1].Setting != "ZOOKEEPER_CONNECT" {
		t.Errorf("variables for clients: %+v, %v", notes, err)
	}
	for variable, want := range map[string]string{
		"ZOO_ENABLE_AUTH=yes": "ZOO_ENABLE_AUTH: needs users who can log in",
		"ZOO_ENABLE_QUORUM_AUTH=yes ZOO_SERVERS=zoo1:2888:3888,zoo2:2888:3888": "quorum.auth.enableSasl in ZOO_ENABLE_QUORUM_AUTH: ",
		"ZOO_SERVERS=server.1=zoo1": `server.1 in ZOO_SERVERS: "zoo1": want host:port:port`,
		"ZOO_PORT=many":             `clientPort in ZOO_PORT: ":many": want an address`,
	} {
		if _, err := inContainer(t, nil, strings.Fields(variable)...); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s…", variable, err, want)
		}
	}
	if _, err := inContainer(t, nil, "ZOO_ENABLE_AUTH=no", "ZOO_MY_ID=4", "ZOO_SERVERS=zoo1:2888:3888,zoo2:2888:3888"); err == nil || !strings.Contains(err.Error(), `ZOO_MY_ID: "4": ZOO_SERVERS has no server with this number`) {
		t.Errorf("a number that no server has: %v", err)
	}
}

// TestContainerFile: if a file is mounted, it counts instead of the variables. The number of the server is in the file
// myid, or otherwise in a variable.
func TestContainerFile(t *testing.T) {
	file := "dataDir=/none/data\nclientPort=2222\nserver.1=a:2888:3888\nserver.2=b:2888:3888\n"
	cfg, err := inContainer(t, map[string]string{"/conf/zoo.cfg": file}, "ZOO_MY_ID=2", "ZOO_PORT=2181")
	if err != nil || cfg.Name != "server.2" || cfg.ListenZooKeeper[0] != ":2222" {
		t.Errorf("%q at %q, %v", cfg.Name, cfg.ListenZooKeeper, err)
	}
	cfg, err = inContainer(t, map[string]string{"/etc/zk/zoo.cfg": file, "/none/data/myid": "1\n"}, "ZOO_MY_ID=2", "ZOO_CONF_DIR=/etc/zk")
	if err != nil || cfg.Name != "server.1" {
		t.Errorf("%q, %v", cfg.Name, err)
	}
}

// TestKeepTogether: a server that has data in one volume does not start empty in the other one.
func TestKeepTogether(t *testing.T) {
	volumes := t.TempDir()
	cfg := Config{DataDir: volumes + "/none/data/okapi"}
	if err := CheckVolumes(cfg); err != nil {
		t.Errorf("a first start: %v", err)
	}
	id := cluster.Identity{ClusterID: 1, MemberID: 2, Directory: 3, MadeBy: "1.2.3"}
	if err := (cluster.Directory{FS: vfs.OS(), Path: volumes + "/none/datalog/okapi"}).Create(id); err != nil {
		t.Fatal(err)
	}
	if err := CheckVolumes(cfg); err == nil || !strings.Contains(err.Error(), "okapi's data are in "+volumes+"/none/datalog/okapi") {
		t.Errorf("with data in the other volume: %v", err)
	}
	if err := CheckVolumes(Config{DataDir: volumes + "/none/datalog/okapi"}); err != nil {
		t.Errorf("with its own data: %v", err)
	}
}

// TestContainerWithOldData: a volume of a ZooKeeper or etcd does not count as empty, until okapi has data there.
func TestContainerWithOldData(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "data")
	logs := filepath.Join(filepath.Dir(folder), "datalog")
	make := func(names ...string) {
		for _, name := range names {
			if err := os.MkdirAll(name, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	load := func(variables ...string) (Backup, error) {
		_, left, err := LoadContainer(Container{Environment: variables, Host: "box", Folder: folder, ReadFile: os.ReadFile})
		return left, err
	}
	make(logs+"/version-2/log.1", folder+"/okapi")
	for _, files := range []string{"a log alone, as ZooKeeper 3.4 leaves it", "a snapshot and a log"} {
		for _, variable := range []string{"", "ZOO_MY_ID=1", "ZOOKEEPER_CLIENT_PORT=2181"} {
			if left, err := load(variable); err != nil || left != (Backup{Path: folder, ZooKeeperLogDir: logs, InPlace: true}) {
				t.Errorf("%s, with %q: %+v, %v", files, variable, left, err)
			}
		}
		make(folder + "/version-2/snapshot.0")
	}
	ports := []string{":2181"}
	for name, c := range map[string]struct {
		cfg  Config
		want Backup
	}{
		"ZooKeeper's port":        {Config{ListenZooKeeper: ports}, Backup{Path: folder, ZooKeeperLogDir: logs, InPlace: true}},
		"ZooKeeper's secure port": {Config{ListenSecureZooKeeper: ports}, Backup{Path: folder, ZooKeeperLogDir: logs, InPlace: true}},
		"etcd's port":             {Config{ListenClientURLs: ports}, Backup{}},
	} {
		c.cfg.DataDir = folder + "/okapi"
		if left, err := UseVolume(folder, &c.cfg); err != nil || left != c.want {
			t.Errorf("with %s alone: %+v, %v, want %+v", name, left, err, c.want)
		}
	}
	make(folder+"/okapi/wal", folder+"/okapi/snap/part", folder+"/own/snap/part")
	if left, err := load("OKAPI_DATA_DIR=" + folder + "/own"); err != nil || left != (Backup{}) {
		t.Errorf("beside okapi's data in another folder: %+v, %v", left, err)
	}
	for _, variable := range []string{"", "ZOO_MY_ID=1"} {
		if left, err := load(variable); err != nil || left != (Backup{}) {
			t.Errorf("with %q, beside okapi's data: %+v, %v", variable, left, err)
		}
	}
	if _, err := load("ZOO_DATA_LOG_DIR=" + logs); err == nil || !strings.Contains(err.Error(), "dataLogDir in ZOO_DATA_LOG_DIR: okapi's data are in "+folder+"/okapi") {
		t.Errorf("with a new dataLogDir: %v", err)
	}
	folder = t.TempDir()
	make(folder + "/member")
	if _, err := load("ETCD_NAME=n1", "OKAPI_DATA_DIR="+folder+"/okapi"); err == nil || !strings.Contains(err.Error(), "set OKAPI_DATA_DIR="+folder+";") {
		t.Errorf("with the data of an etcd: %v", err)
	}
	if _, err := load("ETCD_NAME=n1", "OKAPI_DATA_DIR="+folder); err != nil {
		t.Errorf("told to go on with them: %v", err)
	}
	if _, err := load("ZOO_MY_ID=1", "OKAPI_DATA_DIR="+folder); err == nil || !strings.Contains(err.Error(), "has data of etcd") {
		t.Errorf("with ZooKeeper's settings: %v", err)
	}
	make(folder + "/okapi")
	if _, err := load("ETCD_NAME=n1", "OKAPI_DATA_DIR="+folder+"/okapi"); err != nil {
		t.Error(err)
	}
}

func TestZooFileMustRequireLogin(t *testing.T) {
	for setting, want := range map[string]bool{"": true, "sessionRequireClientSASLAuth=true": false} {
		_, err := inContainer(t, map[string]string{"/conf/zoo.cfg": "dataDir=/d\nclientPort=2181\n" + setting},
			"ZOO_ENABLE_AUTH=yes", "ALLOW_ANONYMOUS_LOGIN=no", "JVMFLAGS=-Djava.security.auth.login.config=testdata/jaas.conf")
		if refused := err != nil; refused != want || refused && !strings.Contains(err.Error(), "clients would need no login") {
			t.Errorf("%q: %v", setting, err)
		}
	}
}
