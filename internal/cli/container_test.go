package cli

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
)

func TestArguments(t *testing.T) {
	for line, want := range map[string]string{
		"/usr/bin/okapi serve --name n1":                     "serve --name n1",
		"/usr/local/bin/etcd --name n1":                      "etcd --name n1",
		"/usr/local/bin/etcd gateway start":                  "gateway start",
		"etcd grpc-proxy start --debug":                      "grpc-proxy start --debug",
		"/docker-entrypoint.sh zkServer.sh start-foreground": "container zkServer.sh start-foreground",
		"zkServer.sh start-foreground":                       "container zkServer.sh start-foreground",
		"zkServer.sh status":                                 "zkServer.sh status",
		"/opt/bitnami/scripts/etcd/healthcheck.sh":           "health",
		"okapi": "",
	} {
		if got := strings.Join(Arguments(strings.Fields(line)), " "); got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

// TestContainerCommand: a command that has the name of a server, or only its flags, runs a server with the variables.
// Other commands run unchanged.
func TestContainerCommand(t *testing.T) {
	for _, c := range []struct {
		variable, args  string
		name, zooKeeper string
		etcd            int
	}{
		{"", "", "default", "0.0.0.0:2181", 1},
		{"ZOO_MY_ID=1", "", "default", ":2181", 0},
		{"ZOO_PORT=2182", "zkServer.sh start-foreground", "default", ":2182", 0},
		{"ETCD_NAME=n1", "", "n1", "", 1},
		{"ETCD_NAME=n1", "etcd", "n1", "", 1},
		{"", "/usr/local/bin/etcd -name n2 --listen-client-urls http://0.0.0.0:2379", "n2", "", 1},
		{"", "--name=n2", "n2", "", 1},
	} {
		got, _, err := containerConfig(strings.Fields(c.args), []string{c.variable})
		if err != nil || got.Name != c.name || strings.Join(got.ListenZooKeeper, " ") != c.zooKeeper || len(got.ListenClientURLs) != c.etcd || got.DataDir != "/data/okapi" {
			t.Errorf("%s %s: %v, name %q, ZooKeeper %q, etcd %q, data in %s", c.variable, c.args, err, got.Name, got.ListenZooKeeper, got.ListenClientURLs, got.DataDir)
		}
	}
	folder := t.TempDir()
	if err := os.WriteFile(folder+"/zoo.cfg", []byte("dataDir=/data\nclientPort=2183\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range []string{"zkServer.sh start-foreground " + folder + "/zoo.cfg", "zkServer.sh --config " + folder + " start-foreground"} {
		if got, _, err := containerConfig(strings.Fields(args), nil); err != nil || !strings.HasSuffix(strings.Join(got.ListenZooKeeper, " "), ":2183") || got.DataDir != "/data/okapi" {
			t.Errorf("%s: %v, ZooKeeper %q, data in %s", args, err, got.ListenZooKeeper, got.DataDir)
		}
	}
	for args, want := range map[string]string{"--version": "etcd Version: 3.7", "etcd --version": "etcd Version: 3.7", "etcd -h": "Flags", "version": "okapi 1.2.3", "member --help": "member", "--help": "entrypoint"} {
		if status, out, errs := call(never, append([]string{"container"}, strings.Fields(args)...)...); status != 0 || !strings.Contains(out, want) {
			t.Errorf("container %s: status %d, %s%s", args, status, out, errs)
		}
	}
	if status, _, errs := call(never, "container", "no-such-program"); status == 0 || !strings.Contains(errs, "the image has no such program") {
		t.Errorf("an unknown command: status %d, %s", status, errs)
	}
}

// TestTakeOver: a server that is alone imports the data of the ZooKeeper before it. In an ensemble, it does so only
// with --import.
func TestTakeOver(t *testing.T) {
	empty, dir := t.TempDir(), t.TempDir()
	if err := os.MkdirAll(dir+"/version-2/log.1", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		servers int
		left    config.Backup
		want    string
	}{
		{3, config.Backup{}, "<nil>"},
		{1, config.Backup{Path: dir}, "<nil>"},
		{3, config.Backup{Path: dir}, "to import it, stop all servers"},
		{1, config.Backup{Path: empty, ZooKeeperLogDir: dir}, "Mount its disk"},
	} {
		if err := requireImport(config.Config{InitialCluster: make([]config.Member, c.servers)}, c.left); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%d servers, left %+v: %v, want %q", c.servers, c.left, err, c.want)
		}
	}
}

func TestParseImport(t *testing.T) {
	for args, want := range map[string]string{
		"": " false <nil>", "--name=a": " false <nil>", "--import": " true <nil>", "--import=a=b": "a=b true <nil>",
		"--import b": "write --import=b", "--import=": "the only argument", "--import --name=a": "the only argument",
	} {
		if got := fmt.Sprintln(parseImport(strings.Fields(args))); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", args, got, want)
		}
	}
}

// TestDataFolder: the data are on the volume that was mounted for the image before this one.
func TestDataFolder(t *testing.T) {
	for mounts, want := range map[string]string{
		"":                                       "/data",
		"/data /datalog /proc":                   "/data",
		"/data /bitnami":                         "/bitnami/zookeeper/data",
		"/data /bitnami/etcd":                    "/bitnami/etcd/data",
		"/data /var/lib/zookeeper/data":          "/var/lib/zookeeper/data",
		"/data /default.etcd":                    "/default.etcd",
		"/data /etcd-data":                       "/etcd-data",
		"/data /etc":                             "/data",
		"/data /bitnami used:/bitnami/etcd/data": "/bitnami/etcd/data",
		"/data /etcd-data used:/data":            "/data",
		"/data /etcd used:/etcd /data/okapi":     "/data",
	} {
		mounts, used, _ := strings.Cut(mounts, " used:")
		if got := dataFolder(strings.Fields(mounts), func(folder string) bool { return slices.Contains(strings.Fields(used), folder) }); got != want {
			t.Errorf("with %q mounted: %s, want %s", mounts, got, want)
		}
	}
}

func TestFolderThatCannotBeWritten(t *testing.T) {
	if err := writable(filepath.Join(t.TempDir(), "a", "b")); err != nil {
		t.Errorf("a folder that can be made: %v", err)
	}
	if err := writable("container.go/okapi"); err == nil || !strings.Contains(err.Error(), "cannot write there") || !strings.Contains(err.Error(), "chown -R") {
		t.Errorf("a folder that cannot be made, even by root: %v", err)
	}
}

// TestHealth: a server is healthy if its answer has a mode, whatever else it says.
func TestHealth(t *testing.T) {
	answers := make(chan string, 1)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			word := make([]byte, 4)
			if _, err := io.ReadFull(conn, word); err == nil && string(word) == "srvr" {
				_, _ = io.WriteString(conn, <-answers)
			}
			_ = conn.Close()
		}
	}()
	cfg := config.Default()
	cfg.ListenZooKeeper = []string{strings.Replace(l.Addr().String(), "127.0.0.1", "0.0.0.0", 1)}
	answers <- "Zookeeper version: 3.9.4\nMode: follower\nNode count: 5\n"
	if mode, err := health(cfg); mode != "follower" || err != nil {
		t.Errorf("%q, %v", mode, err)
	}
	answers <- "This ZooKeeper instance is not currently serving requests\n"
	if mode, err := health(cfg); err == nil || !strings.Contains(err.Error(), "not currently serving") {
		t.Errorf("a server that does not serve: %q, %v", mode, err)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	<-served
	if mode, err := health(cfg); err == nil {
		t.Errorf("nobody listens: %q", mode)
	}
}

// TestLikeEtcd: with etcd's flags, a server does not start empty next to the data of an etcd. It imports those of a
// ZooKeeper for ZooKeeper clients.
func TestLikeEtcd(t *testing.T) {
	folder := t.TempDir()
	environ := []string{"OKAPI_DATA_DIR=" + filepath.Join(folder, "okapi")}
	if err := os.MkdirAll(filepath.Join(folder, "version-2", "snapshot.0"), 0o700); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{"--name=n1": "", "--listen-zookeeper=0.0.0.0:2181": folder} {
		if _, left, err := etcdConfig(folder, []string{flag}, environ); err != nil || left.Path != want {
			t.Errorf("%s: left %+v, %v", flag, left, err)
		}
	}
	if err := os.Mkdir(filepath.Join(folder, "member"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, _, err := etcdConfig(folder, nil, environ); err == nil || !strings.Contains(err.Error(), "has data of etcd") {
		t.Errorf("beside the data of an etcd: %v", err)
	}
}

// TestHealthBehindTLS: if all clients of a server need certificates, the port of the AdminServer is asked.
func TestHealthBehindTLS(t *testing.T) {
	answer := `{"command":"srvr","server_stats":{"server_state":"leader"},"error":null}`
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/zk/srvr" {
			t.Errorf("asked for %s", r.URL.Path)
		}
		_, _ = io.WriteString(w, answer) // The client notices an error.
	}))
	defer admin.Close()
	cfg := config.Config{ListenSecureZooKeeper: []string{"0.0.0.0:2281"}, ListenZooKeeperAdmin: admin.Listener.Addr().String(), AdminServer: config.AdminServer{Path: "/zk"}}
	if mode, err := health(cfg); mode != "leader" || err != nil {
		t.Errorf("%q, %v", mode, err)
	}
	answer = `{"command":"srvr","error":"This ZooKeeper instance is not currently serving requests"}`
	if mode, err := health(cfg); err == nil || !strings.Contains(err.Error(), "not currently serving") {
		t.Errorf("a server that does not serve: %q, %v", mode, err)
	}
}

// TestKeepOthers: data of another program keep their owner.
func TestKeepOthers(t *testing.T) {
	for inside, refused := range map[string]bool{"member/snap": true, "version-2/log.1": true, "wal/part": false, "lost+found": false} {
		folder := t.TempDir()
		if err := os.MkdirAll(filepath.Join(folder, inside), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := refuseForeignData(folder, 0); (err != nil) != refused {
			t.Errorf("with %s in it: %v", inside, err)
		}
		if err := refuseForeignData(folder, containerUser); (err != nil) != (inside == "version-2/log.1") {
			t.Errorf("with %s in it, and without root: %v", inside, err)
		}
	}
}

// TestGiveAway: the user of a new data directory can enter the folders above it, and owns the files in it.
func TestGiveAway(t *testing.T) {
	above := t.TempDir() + "/etcd"
	if err := chownToImageUser(above + "/default.etcd"); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(above); err != nil || info.Mode().Perm()&0o011 != 0o011 {
		t.Errorf("the folder above has the mode %v (%v)", info.Mode(), err)
	}
	if os.Lchown(above, containerUser, containerUser) != nil {
		return // This process may not change owners.
	}
	file := above + "/default.etcd/file"
	if err := errors.Join(os.WriteFile(file, nil, 0o600), chownToImageUser(above+"/default.etcd")); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	if owner := info.Sys().(*syscall.Stat_t).Uid; owner != containerUser {
		t.Errorf("a file in it belongs to user %d, want %d", owner, containerUser)
	}
}

func TestContainerFlagWithPath(t *testing.T) {
	dir := t.TempDir()
	if cfg, _, err := containerConfig([]string{"--data-dir=" + dir}, nil); err != nil || cfg.DataDir != dir {
		t.Errorf("the data directory is %q (%v), want %q", cfg.DataDir, err, dir)
	}
}

// TestContainerIgnoredPassword: only a password that the server uses satisfies ALLOW_NONE_AUTHENTICATION=no.
func TestContainerIgnoredPassword(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/zoo.cfg", []byte("dataDir="+dir+"\nclientPort=2183\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const listen = " OKAPI_LISTEN_CLIENT_URLS=http://127.0.0.1:1"
	for _, args := range []string{"", "zkServer.sh start-foreground " + dir + "/zoo.cfg", "zkServer.sh --config " + dir + " start-foreground"} {
		for variables, refused := range map[string]bool{
			"ALLOW_NONE_AUTHENTICATION=no" + listen:                       true,
			"ALLOW_NONE_AUTHENTICATION=no OKAPI_ROOT_PASSWORD=b" + listen: false,
			"ALLOW_NONE_AUTHENTICATION=yes" + listen:                      false,
			"ALLOW_NONE_AUTHENTICATION=no":                                false,
		} {
			_, _, err := containerConfig(strings.Fields(args), strings.Fields("ZOO_MY_ID=1 ETCD_ROOT_PASSWORD=a "+variables))
			if (err != nil) != refused || refused && !strings.Contains(err.Error(), "set OKAPI_ROOT_PASSWORD") {
				t.Errorf("%s %s: error %v, want a refusal: %v", variables, args, err, refused)
			}
		}
	}
}

// TestContainerNeverOpens: with each command and source of settings, a setting that forbids anonymous clients takes
// effect, or the server does not start.
func TestContainerNeverOpens(t *testing.T) {
	open, closed, scripts := t.TempDir(), t.TempDir(), t.TempDir()
	const require = "sessionRequireClientSASLAuth=true"
	for name, text := range map[string]string{
		open + "/zoo.cfg":     "dataDir=" + open + "\nclientPort=2181\n",
		closed + "/zoo.cfg":   "dataDir=" + closed + "\nclientPort=2181\n" + require,
		scripts + "/java.env": "JVMFLAGS=-Dzookeeper." + require,
		open + "/jaas":        `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_a="b"; };`,
		open + "/etcd.yaml":   "client-transport-security: {client-cert-auth: true}",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	load := func(args, variables string) (config.Config, error) {
		cfg, _, err := containerConfig(strings.Fields(args), strings.Fields("OKAPI_ZOOKEEPER_JAAS_FILE="+open+"/jaas "+variables))
		return cfg, err
	}
	const zooKeeper, etcd = " OKAPI_LISTEN_ZOOKEEPER=:2181 ", " OKAPI_LISTEN_CLIENT_URLS=http://127.0.0.1:1 "
	named := "zkServer.sh start-foreground " + open + "/zoo.cfg"
	for _, c := range []struct{ args, variables string }{
		{"", ""}, {"", "ZOO_MY_ID=1"}, {"", "ETCD_NAME=a"}, {"", "ZOO_CONF_DIR=" + open}, {"etcd", ""}, {"--name=a", ""},
		{"zkServer.sh start-foreground", ""}, {"zkServer.sh --config " + open + " start-foreground", ""}, {named, ""},
	} {
		settings := []string{
			"ZOO_ENABLE_AUTH=yes", "ZOO_ENABLE_AUTH=yes ALLOW_ANONYMOUS_LOGIN=no", "ZOO_CFG_EXTRA=" + require,
			"ZOOKEEPER_ENFORCE_AUTH_ENABLED=true ZOOKEEPER_ENFORCE_AUTH_SCHEMES=sasl",
			"JVMFLAGS=-Dzookeeper." + require, "SERVER_JVMFLAGS=-Dzookeeper." + require, "KAFKA_OPTS=-Dzookeeper." + require,
		}
		if !strings.Contains(c.args+c.variables, open) {
			settings = append(settings, "ZOOCFGDIR="+closed, "ZOOCFGDIR="+scripts)
		}
		for _, setting := range settings {
			variables := c.variables + zooKeeper + setting
			if cfg, err := load(c.args, variables); len(cfg.ZooKeeperRequiredSchemes) == 0 && !strings.Contains(fmt.Sprint(err), "would need no login") {
				t.Errorf("%s %s: %v, want a login or a refusal", variables, c.args, err)
			}
			if _, err := load(c.args, variables+" OKAPI_ZOOKEEPER_ENFORCE_AUTH_SCHEMES=sasl"); err != nil {
				t.Errorf("%s %s, with okapi's own setting: %v", variables, c.args, err)
			}
		}
		if _, err := load(c.args, c.variables+zooKeeper+"ZOO_ENABLE_AUTH=yes ALLOW_ANONYMOUS_LOGIN=yes"); err != nil {
			t.Errorf("%s %s, with an optional login: %v", c.variables, c.args, err)
		}
		if cfg, err := load(c.args, c.variables+etcd+"ETCD_ROOT_PASSWORD=a"); cfg.RootPassword == "" && !strings.Contains(fmt.Sprint(err), "would need no password") {
			t.Errorf("%s %s: %v, want a password or a refusal", c.variables, c.args, err)
		}
	}
	for _, c := range []struct{ args, variables, want string }{
		{"etcd", "ZOO_ENABLE_AUTH=yes ALLOW_ANONYMOUS_LOGIN=no", "<nil>"},
		{"etcd --root-password=", "ETCD_ROOT_PASSWORD=a", "would need no password"},
		{"", "ZOO_MY_ID=1 ETCD_CLIENT_CERT_AUTH=true" + etcd, "would need no certificate"},
		{named, "ETCD_CONFIG_FILE=" + open + "/etcd.yaml" + etcd, "would need no certificate"},
		{"", "JVMFLAGS=-Dzookeeper.4lw.commands.whitelist=cons", "JVMFLAGS has no effect"},
		{named, "KAFKA_OPTS=-Dzookeeper.4lw.commands.whitelist=cons", "KAFKA_OPTS has no effect"},
	} {
		if cfg, err := load(c.args, c.variables); !strings.Contains(fmt.Sprint(err, cfg.Notes()), c.want) {
			t.Errorf("%s %s: %v, notes %v, want %q", c.variables, c.args, err, cfg.Notes(), c.want)
		}
	}
}

// TestNamedZooFile: the variables count for a file that the command names, as for a mounted one.
func TestNamedZooFile(t *testing.T) {
	dir := t.TempDir()
	args := []string{"zkServer.sh", "start-foreground", dir + "/my.cfg"}
	text := "dataDir=" + dir + "\nclientPort=2181\ninitLimit=5\nsyncLimit=2\nserver.1=127.0.0.1:2888:3888\nserver.2=127.0.0.1:2889:3889\n"
	if err := os.WriteFile(args[2], []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if cfg, _, err := containerConfig(args, []string{"ZOO_MY_ID=2"}); err != nil || cfg.Name != "server.2" {
		t.Errorf("name %q, %v, want server.2", cfg.Name, err)
	}
	if _, _, err := containerConfig(args, nil); err == nil || !strings.Contains(err.Error(), "myid is missing") {
		t.Errorf("%v, want a refusal without a number", err)
	}
	_, _, err := containerConfig(args, []string{"ZOO_MY_ID=2", "ALLOW_ANONYMOUS_LOGIN=no", "ZOO_ENABLE_AUTH=yes"})
	if err == nil || !strings.Contains(err.Error(), "would need no login") {
		t.Errorf("%v, want a refusal of anonymous clients", err)
	}
}

func TestContainerImportsOnce(t *testing.T) {
	for _, variable := range []string{"", "ZOO_MY_ID=1"} {
		dir := t.TempDir()
		made := os.MkdirAll(dir+"/version-2/log.1", 0o700)
		cfg, left, err := config.LoadContainer(config.Container{Environment: []string{variable}, Host: "a", Folder: dir, ReadFile: os.ReadFile})
		if err := errors.Join(made, err, requireImport(cfg, left), config.NoteStart(&cfg, 1)); err != nil {
			t.Fatal(err)
		}
		if err := requireImport(cfg, left); err == nil || !strings.Contains(err.Error(), "--import=BACKUP") {
			t.Errorf("with %q: %v, want a refusal", variable, err)
		}
	}
}

func TestChownNoteDir(t *testing.T) {
	for _, c := range []struct {
		owner int
		below string
		want  uint32
	}{{0, "", containerUser}, {0, "/missing", containerUser}, {1001, "", 1001}} {
		dir, want := t.TempDir(), c.want
		if os.Getuid() != 0 || os.Chown(dir, containerUser, -1) != nil || os.Chown(dir, c.owner, -1) != nil {
			t.Skip("only root can change owners")
		}
		dir += c.below
		chownNoteDir(dir)
		var got syscall.Stat_t
		if err := syscall.Stat(dir, &got); err != nil || got.Uid != want {
			t.Errorf("owner %d, %v, want %d", got.Uid, err, want)
		}
	}
}
