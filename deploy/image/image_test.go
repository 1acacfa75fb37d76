package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/go-zookeeper/zk"
)

// composeFiles are the ZooKeeper and etcd services of public compose files, rewritten. Ports, restarts and the services
// that use them are left out.
var composeFiles = []struct {
	from     string
	services []service
	health   []string // nil for the image's own
	etcd     bool
}{
	{from: "docker-library/docs, zookeeper/compose.yaml", services: three("zoo", service{
		environment: []string{"ZOO_MY_ID=%d", "ZOO_SERVERS=server.1=zoo1:2888:3888;2181 server.2=zoo2:2888:3888;2181 server.3=zoo3:2888:3888;2181"},
	}), health: []string{"CMD", "zkServer.sh", "status"}},
	{from: "bitnami/containers, bitnami/zookeeper/docker-compose-cluster.yml", services: three("zookeeper", service{
		environment: []string{"ZOO_SERVER_ID=%d", "ALLOW_ANONYMOUS_LOGIN=yes", "ZOO_SERVERS=zookeeper1:2888:3888,zookeeper2:2888:3888,zookeeper3:2888:3888"},
		volumes:     []string{"/bitnami"},
	})},
	{from: "confluentinc/cp-all-in-one, cp-all-in-one/docker-compose.yml", services: []service{{
		name: "zookeeper", environment: []string{"ZOOKEEPER_CLIENT_PORT=2181", "ZOOKEEPER_TICK_TIME=2000"},
	}}, health: []string{"CMD-SHELL", "echo srvr | nc localhost 2181 || exit 1"}},
	{from: "patroni/patroni, docker-compose.yml", services: three("etcd", service{
		environment: []string{
			"ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380", "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379", "ETCD_INITIAL_CLUSTER=etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380",
			"ETCD_INITIAL_CLUSTER_STATE=new", "ETCD_INITIAL_CLUSTER_TOKEN=tutorial", "ETCD_UNSUPPORTED_ARCH=arm64",
		},
		command: strings.Fields("etcd --name etcd%d --initial-advertise-peer-urls http://etcd%[1]d:2380"),
	}), etcd: true},
	{from: "milvus-io/milvus, deployments/docker/standalone/docker-compose.yml", services: []service{{
		// The folder of the host belongs to root, so "user: root" is added.
		name: "milvus-etcd", folders: []string{"/etcd"}, user: "0:0",
		environment: []string{"ETCD_AUTO_COMPACTION_MODE=revision", "ETCD_AUTO_COMPACTION_RETENTION=1000", "ETCD_QUOTA_BACKEND_BYTES=4294967296", "ETCD_SNAPSHOT_COUNT=50000"},
		command:     strings.Fields("etcd -advertise-client-urls=http://127.0.0.1:2379 -listen-client-urls http://0.0.0.0:2379 --data-dir /etcd"),
	}}, health: []string{"CMD", "etcdctl", "endpoint", "health"}, etcd: true},
	{from: "apache/apisix-docker, example/docker-compose.yml", services: []service{{
		name: "etcd", volumes: []string{"/bitnami/etcd"},
		environment: []string{"ETCD_ENABLE_V2=true", "ALLOW_NONE_AUTHENTICATION=yes", "ETCD_ADVERTISE_CLIENT_URLS=http://etcd:2379", "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379"},
	}}, etcd: true},
}

// three returns three services like s. Their numbers replace %d.
func three(name string, s service) (all []service) {
	for i := range 3 {
		numbered := s
		numbered.name = fmt.Sprint(name, i+1)
		numbered.environment, numbered.command = number(s.environment, i+1), number(s.command, i+1)
		all = append(all, numbered)
	}
	return all
}

func number(texts []string, n int) (all []string) {
	for _, text := range texts {
		text = strings.ReplaceAll(strings.ReplaceAll(text, "%[1]d", "%d"), "%d", fmt.Sprint(n))
		all = append(all, text)
	}
	return all
}

func TestImage(t *testing.T) {
	e := newEngine(t)
	for _, file := range composeFiles {
		t.Run(file.from, func(t *testing.T) {
			e := e.of(t)
			for _, s := range file.services {
				e.address(s.name)
			}
			var containers []*container
			for _, s := range file.services {
				containers = append(containers, e.start(s))
			}
			for _, c := range containers {
				c.healthy(file.health...)
			}
			first, last := containers[0], containers[len(containers)-1]
			if file.etcd {
				passByEtcd(t, first, last)
			} else {
				passByZooKeeper(t, first, last)
			}
		})
	}
	t.Run("compose.yaml", func(t *testing.T) { testHabits(t, e.of(t)) })
	t.Run("kubeadm", func(t *testing.T) { testKubeadm(t, e.of(t)) })
	t.Run("a folder of root's", func(t *testing.T) { testFolder(t, e.of(t)) })
	t.Run("TLS", func(t *testing.T) {
		e.of(t).start(service{name: "secure", environment: []string{"OKAPI_LISTEN_CLIENT_URLS=https://0.0.0.0:2379", "OKAPI_AUTO_TLS=true", "OKAPI_LISTEN_ZOOKEEPER="}}).healthy()
	})
	t.Run("a script around the server", func(t *testing.T) { testScript(t, e.of(t)) })
	t.Run("the volume of a ZooKeeper", func(t *testing.T) { testTakeOver(t, e.of(t)) })
	t.Run("the volume of an etcd", func(t *testing.T) { testEtcdVolume(t, e.of(t)) })
	t.Run("compose.three.yaml", func(t *testing.T) { testAddress(t, e.of(t)) })
}

// composed reads the services in one of the project's compose files, as Docker does.
func composed(t *testing.T, name string) (all []service) {
	t.Helper()
	options, err := cli.NewProjectOptions([]string{name}, cli.WithName("okapi"))
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range project.ServiceNames() {
		from := project.Services[name]
		s := service{name: name, command: from.Command, entrypoint: from.Entrypoint}
		for variable, value := range from.Environment {
			s.environment = append(s.environment, variable+"="+*value)
		}
		for _, volume := range from.Volumes {
			s.volumes = append(s.volumes, volume.Target)
		}
		all = append(all, s)
	}
	return all
}

// of returns the engine for a part of a test. The containers of that part end with it.
func (e *engine) of(t *testing.T) *engine {
	return &engine{t: t, root: e.root, config: e.config, addresses: e.addresses, running: map[string]*container{}}
}

// passByEtcd writes at one member and reads at the other, with the image's etcdctl.
func passByEtcd(t *testing.T, first, last *container) {
	t.Helper()
	if _, err := first.exec("etcdctl", "put", "greeting", "hello"); err != nil {
		t.Fatal(err)
	}
	if text, err := last.exec("etcdctl", "get", "greeting"); err != nil || text != "greeting\nhello\n" {
		t.Errorf("%q, %v", text, err)
	}
}

// session connects a ZooKeeper client to a container, from outside.
func session(t *testing.T, c *container) *zk.Conn {
	t.Helper()
	conn, _, err := zk.Connect([]string{c.engine.address(c.name) + ":2181"}, 10*time.Second, zk.WithLogInfo(false))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return conn
}

// passByZooKeeper writes at one member and reads at the other.
func passByZooKeeper(t *testing.T, first, last *container) {
	t.Helper()
	writer := session(t, first)
	first.engine.soon("a client writes", func() error { // Some health checks succeed as soon as the port is open.
		_, err := writer.Create("/greeting", []byte("hello"), 0, zk.WorldACL(zk.PermAll))
		return err
	})
	reader := session(t, last)
	if _, err := reader.Sync("/greeting"); err != nil {
		t.Fatal(err)
	}
	if data, _, err := reader.Get("/greeting"); err != nil || string(data) != "hello" {
		t.Errorf("%q, %v", data, err)
	}
}

// testHabits runs common commands in containers of ZooKeeper and etcd, and common health checks.
func testHabits(t *testing.T, e *engine) {
	server := e.start(composed(t, "compose.yaml")[0])
	server.healthy()
	for _, c := range []struct{ command, want string }{
		{"echo ruok | nc localhost 2181 | grep imok", "imok\n"},
		{"echo ruok | nc -w 2 -q 1 localhost 2181", "imok"},
		{"nc -z localhost 2181 || exit 1", ""},
		{"zkServer.sh status 2>&1 | grep -qE 'leader|follower|standalone'", ""},
		{"bash ./bin/zkServer.sh status", "Client port found: 2181. Client address: localhost. Client SSL: false.\nMode: standalone\n"},
		{`[ "$(echo ruok | nc 127.0.0.1 2181)" = imok ] && echo fine`, "fine\n"},
		{"echo srvr > /dev/tcp/localhost/2181", ""},
		{"curl -fsS http://localhost:2379/health", `{"health":"true","reason":""}`},
		{"wget -qO- http://localhost:8080/commands/ruok | grep -o ruok", "ruok\n"},
		{"etcdctl put a b && etcdctl get a --print-value-only", "OK\nb\n"},
		{"echo $((${HOSTNAME##*-}+1)) > /tmp/myid; cat /tmp/myid", "1\n"},
		{"/opt/bitnami/scripts/etcd/healthcheck.sh", "standalone\n"},
		{"zkCli.sh create /top '' && zkCli.sh -server localhost:2181 ls /", "Created /top\n[top, zookeeper]\n"},
		{"echo 'set /top \"two words\"\nget /top' | zkCli.sh | grep -o two.*", "two words\n"},
		{"zkCli.sh getAcl /top && zkCli.sh deleteall /top", "'world,'anyone\n: cdrwa\n"},
		{"ls /data", "okapi\n"},
		{"env | grep ^OKAPI_", "OKAPI_DATA_DIR=/data/okapi\n"},
		{"echo srvr | nc localhost 2181 | tail -n 2 | head -1", "Mode: standalone\n"},
		{"timeout 5 zkServer.sh status | tail -n1; timeout 0.1 sleep 9; echo $?", "Mode: standalone\n124\n"},
	} {
		if text, err := server.exec("/bin/bash", "-c", c.command); err != nil || text != c.want {
			t.Errorf("%s: %q, want %q, %v", c.command, text, c.want, err)
		}
	}
	if _, err := server.exec("sh", "-c", "nc -z localhost 2182"); err == nil {
		t.Error("a port is open where nobody listens")
	}
	passByZooKeeper(t, server, server)
}

// testKubeadm starts a server with the flags of kubeadm's etcd. Its folder and its key are only for root, and the pod
// names no user.
func testKubeadm(t *testing.T, e *engine) {
	key, certificate := filepath.Join(t.TempDir(), "server.key"), filepath.Join(t.TempDir(), "server.crt")
	e.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=n1", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate)
	c := e.start(service{name: "n1", folders: []string{"/var/lib/etcd", "/pki"}, files: map[string][]string{"/pki": {key, certificate}}, command: []string{
		"etcd", "--name=n1", "--data-dir=/var/lib/etcd", "--cert-file=/pki/server.crt", "--key-file=/pki/server.key", "--client-cert-auth=true", "--trusted-ca-file=/pki/server.crt",
		"--listen-client-urls=https://127.0.0.1:2379", "--advertise-client-urls=https://127.0.0.1:2379", "--listen-peer-urls=https://127.0.0.1:2380", "--initial-advertise-peer-urls=https://127.0.0.1:2380",
		"--initial-cluster=n1=https://127.0.0.1:2380", "--peer-cert-file=/pki/server.crt", "--peer-key-file=/pki/server.key", "--peer-client-cert-auth=true", "--peer-trusted-ca-file=/pki/server.crt",
		"--feature-gates=InitialCorruptCheck=true", "--listen-metrics-urls=http://127.0.0.1:2381", "--snapshot-count=10000", "--watch-progress-notify-interval=5s",
	}})
	c.healthy("CMD", "wget", "-qO-", "http://127.0.0.1:2381/readyz")
	if text, err := c.exec("etcdctl", "--endpoints=https://127.0.0.1:2379", "--cacert=/pki/server.crt", "--cert=/pki/server.crt", "--key=/pki/server.key", "put", "a", "b"); err != nil || text != "OK\n" {
		t.Errorf("etcdctl says %q, %v", text, err)
	}
}

// testFolder starts a server with a folder of the host that belongs to root, in a container that gives nobody more
// rights. Its log must say what to do, and that must help.
func testFolder(t *testing.T, e *engine) {
	s := service{name: "folder", folders: []string{"/data"}, unprivileged: true}
	c := e.start(s)
	<-c.ended
	if text := c.log.String(); !strings.Contains(text, "/data: user 1000 cannot write there") || !strings.Contains(text, "user: root") {
		t.Errorf("its log says:\n%s", text)
	}
	c.user = "0:0"
	e.launch(c)
	c.healthy()
	if text, err := c.exec("sh", "-c", "cat /proc/1/status | grep Uid"); err != nil || !strings.HasPrefix(text, "Uid:\t1000\t1000") {
		t.Errorf("the server goes on as %q, %v", text, err)
	}
}

// testScript runs the server in a shell, like manifests for Kubernetes that derive the number of a server from its
// name. A signal to the container must reach the server.
func testScript(t *testing.T, e *engine) {
	c := e.start(service{name: "zk-0", entrypoint: []string{"bash", "-c"}, command: []string{"echo $((${HOSTNAME##*-}+1)) > /data/myid\nexec zkServer.sh start-foreground"}, environment: []string{"ZOO_PORT=2222"}})
	c.healthy()
	if text, err := c.exec("zkServer.sh", "status"); err != nil || !strings.HasPrefix(text, "Client port found: 2222.") {
		t.Errorf("%q, %v", text, err)
	}
	c.stop()
	if !strings.Contains(c.log.String(), "this member has stopped cleanly") {
		t.Errorf("its log says:\n%s", &c.log)
	}
}

// testTakeOver starts servers with the volumes of ZooKeepers, which have the snapshots in one and the log in the other.
// A single server must import them by itself, and three servers when they are told to.
func testTakeOver(t *testing.T, e *engine) {
	s := service{name: "zookeeper", volumes: []string{"/datalog"}, environment: []string{"ZOO_MY_ID=1"}, files: map[string][]string{}}
	for to, pattern := range map[string]string{"/data/version-2": "snapshot.*", "/datalog/version-2": "log.*"} {
		files, err := filepath.Glob("../../internal/interop/zkfile/testdata/version-2/" + pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("no %s, %v", pattern, err)
		}
		s.files[to] = files
	}
	members := []*container{e.start(s)}
	s.command = []string{"--import"}
	for i, one := range composeFiles[0].services {
		s.name, s.environment = one.name, one.environment
		c := e.start(s)
		<-c.ended
		if !strings.Contains(c.log.String(), fmt.Sprintf("member server.%d", i+1)) {
			t.Fatalf("the import says:\n%s", &c.log)
		}
		c.command = nil
		members = append(members, c)
	}
	for _, c := range members[1:] {
		e.launch(c)
	}
	for _, c := range members {
		c.healthy()
		if data, _, err := session(t, c).Get("/1/data"); err != nil || string(data) != "newer" {
			t.Errorf("%s: %q, %v; its log says:\n%s", c.name, data, err, &c.log)
		}
	}
}

// testEtcdVolume starts a server with the volume of a stopped etcd, which ran as root.
func testEtcdVolume(t *testing.T, e *engine) {
	const from = "../../internal/interop/etcdfile/testdata/stopped/member/"
	c := e.start(service{name: "etcd", environment: []string{"ETCD_DATA_DIR=/data"}, files: map[string][]string{
		"/data/member/snap": {from + "snap/db"},
		"/data/member/wal":  {from + "wal/0000000000000000-0000000000000000.wal"},
	}})
	select {
	case <-c.ended:
	case <-time.After(2 * time.Minute):
		t.Fatal("it runs with a directory of root")
	}
	if c.stop(); !strings.Contains(c.log.String(), "chown -R") {
		t.Errorf("its log has no fix:\n%s", &c.log)
	}
	e.run("chown", "-R", "1000:1000", c.root+"/data")
	e.launch(c)
	c.healthy()
	if c.stop(); !strings.Contains(c.log.String(), "has taken over the data of an etcd") {
		t.Errorf("its log says:\n%s", &c.log)
	}
}

// testAddress restarts one of three members with its data at another address. The others must find it by its name.
func testAddress(t *testing.T, e *engine) {
	services := composed(t, "compose.three.yaml")
	for _, s := range services {
		e.address(s.name)
	}
	var members []*container
	for _, s := range services {
		members = append(members, e.start(s))
	}
	for _, c := range members {
		c.healthy()
	}
	moved := members[2]
	moved.stop()
	e.addresses[moved.name] = "10.9.0.200"
	e.launch(moved)
	moved.healthy()
	members[0].stop() // From now on, the other two need each other.
	moved.healthy()
	passByEtcd(t, members[1], moved)
}
