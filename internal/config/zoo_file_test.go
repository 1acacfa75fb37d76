package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// loadZooKeeper loads zoo.cfg from a map of files. Directories are below /none, because loading reads them.
func loadZooKeeper(files map[string]string, environment ...string) (Config, error) {
	file := "zoo.cfg"
	if _, inside := files["testdata/zoo.cfg"]; inside {
		file = "testdata/zoo.cfg"
	}
	return LoadZooKeeper(file, environment, func(name string) ([]byte, error) {
		if text, ok := files[name]; ok {
			return []byte(text), nil
		}
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	})
}

// settingsOf returns the settings that differ from their defaults, without the texts of lists.
func settingsOf(cfg Config) map[string]string {
	out := map[string]string{}
	for _, s := range cfg.Settings() {
		if s.Source != FromDefault {
			out[s.Flag] = s.Value
		}
	}
	return out
}

func TestZooKeeperFiles(t *testing.T) {
	for name, c := range map[string]struct {
		files       map[string]string
		environment string
		want        map[string]string
	}{
		"the sample": {
			map[string]string{"zoo.cfg": "# The number of milliseconds of each tick\ntickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=/none/zookeeper\nclientPort=2181\n"},
			"OKAPI_LISTEN_CLIENT_URLS=http://127.0.0.1:2379",
			map[string]string{"zookeeper-tick-time": "2000", "data-dir": "/none/zookeeper/okapi", "listen-zookeeper": ":2181", "listen-client-urls": "http://127.0.0.1:2379"},
		},
		"one server, as containers have it": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\ndataLogDir=/none/datalog\nmaxClientCnxns=60\nminSessionTimeout=-1\nsslQuorum=true\nssl.quorum.keyStore.location=none\nssl.quorum.keyStore.passwordPath=none\nserver.1=localhost:2888:3888;2181\n", "/none/data/myid": "1\n"}, "",
			map[string]string{"data-dir": "/none/datalog/okapi", "zookeeper-max-client-cnxns": "60", "listen-zookeeper": ":2181"},
		},
		"what a template leaves empty": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\ndataLogDir=\nclientPort=1\nclientPortAddress=\nsecureClientPort=\nminSessionTimeout=\nsslQuorum=\nadmin.serverPort\n4lw.commands.whitelist=\n"}, "",
			map[string]string{"data-dir": "/none/data/okapi", "listen-zookeeper": "127.0.0.1:1"},
		},
		"one server with two ports": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=2182\nsecureClientPort=2281\nserver.1=localhost:2888:3888;2181;127.0.0.1:2281\n"}, "OKAPI_CERT_FILE=zoo_file_test.go OKAPI_KEY_FILE=zoo_file_test.go OKAPI_TRUSTED_CA_FILE=zoo_file_test.go",
			map[string]string{
				"data-dir": "/none/data/okapi", "listen-zookeeper": ":2182", "listen-zookeeper-secure": "127.0.0.1:2281",
				"cert-file": "zoo_file_test.go", "key-file": "zoo_file_test.go", "trusted-ca-file": "zoo_file_test.go",
			},
		},
		"one port with and without TLS": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=2182\nssl.keyStore.location=zoo_file_test.go\nssl.clientAuth=none\n"}, "JVMFLAGS=-Dzookeeper.client.portUnification=true",
			map[string]string{
				"data-dir": "/none/data/okapi", "listen-zookeeper": ":2182", "listen-zookeeper-secure": ":2182", "zookeeper-ssl-keystore-location": "zoo_file_test.go", "zookeeper-ssl-client-auth": "none",
			},
		},
		"an ensemble with a file of its own": {
			map[string]string{
				"zoo.cfg":         "dataDir = /none/data\n4lw.commands.whitelist: mntr, \\\n  ruok\ndynamicConfigFile=/conf/dynamic\nmetricsProvider.httpPort 7000",
				"/none/data/myid": "2",
				"/conf/dynamic":   "server.1=zoo1:2888:3888:participant;0.0.0.0:2181\r\nserver.2=10.0.0.2\\:2888:3888:PARTICIPANT;10.0.0.2:2182;2281\nserver.7=zoo7:2888:3888:Observer\nversion=0",
				"not/read/at/all": "",
			}, "OKAPI_CERT_FILE=zoo_file_test.go OKAPI_KEY_FILE=zoo_file_test.go OKAPI_TRUSTED_CA_FILE=zoo_file_test.go",
			map[string]string{
				"name": "server.2", "data-dir": "/none/data/okapi", "listen-zookeeper": "10.0.0.2:2182", "listen-zookeeper-secure": ":2281", "advertise-zookeeper": "10.0.0.2:2182",
				"listen-peer-urls": "http://10.0.0.2:2888", "initial-advertise-peer-urls": "http://10.0.0.2:2888",
				"initial-cluster": "server.1=http://zoo1:2888,server.2=http://10.0.0.2:2888,server.7=http://zoo7:2888", "initial-observers": "server.7", "zookeeper-4lw-whitelist": "mntr,ruok",
				"listen-metrics-urls": "http://0.0.0.0:7000", "cert-file": "zoo_file_test.go", "key-file": "zoo_file_test.go", "trusted-ca-file": "zoo_file_test.go",
			},
		},
		"who has to log in": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=1\nsessionRequireClientSASLAuth=true\nsuperUser=ann\nallowSaslFailedClients=true\n" +
				"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n"},
			"OKAPI_ZOOKEEPER_JAAS_FILE=testdata/jaas.conf",
			map[string]string{
				"data-dir": "/none/data/okapi", "listen-zookeeper": ":1", "zookeeper-jaas-file": "testdata/jaas.conf", "zookeeper-super-user": "ann",
				"zookeeper-enforce-auth-schemes": "sasl", "zookeeper-allow-sasl-failed-clients": "true",
			},
		},
		"what the JVM would be told": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=1\ntickTime=2000\n"},
			"SERVER_JVMFLAGS=-Dzookeeper.superUser=bob JVMFLAGS=-Xmx1g\t-Dzookeeper.superUser=ann\t-Dzookeeper.tickTime=9\t-Djute.maxbuffer=4194304\t-Djava.security.auth.login.config=testdata/jaas.conf\t-Dother",
			map[string]string{
				"data-dir": "/none/data/okapi", "listen-zookeeper": ":1", "zookeeper-tick-time": "2000", "zookeeper-super-user": "ann", "zookeeper-jute-maxbuffer": "4MiB",
				"zookeeper-jaas-file": "testdata/jaas.conf",
			},
		},
		"scripts beside the file": {
			map[string]string{
				"testdata/zoo.cfg":          "dataDir=/none/data\nclientPort=1\n",
				"testdata/zookeeper-env.sh": "#!/bin/sh\n#JVMFLAGS=-Dzookeeper.maxCnxns=9\nexport JVMFLAGS='-Dzookeeper.skipACL=yes'\n",
				"testdata/java.env":         "export SERVER_JVMFLAGS=\"$SERVER_JVMFLAGS -Xmx1g \\\n -Djute.maxbuffer=$BUFFER\"\r\nJVMFLAGS=-Djava.security.auth.login.config=\"$ZOOCFGDIR/jaas.conf\"\n",
			}, "SERVER_JVMFLAGS=-Dzookeeper.maxCnxns=7 BUFFER=0x200000",
			map[string]string{
				"data-dir": "/none/data/okapi", "listen-zookeeper": ":1", "zookeeper-skip-acl": "true", "zookeeper-jute-maxbuffer": "2MiB", "zookeeper-max-cnxns": "7",
				"zookeeper-jaas-file": "testdata/jaas.conf",
			},
		},
		"variables in scripts, and flags for zkCli.sh": {
			map[string]string{
				"zoo.cfg":     "dataDir=/none/data\nclientPort=1\naudit.enable=true",
				"environment": "NAME=zookeeper\nZOO_LOG_DIR=/var/log/$NAME\n",
				"zookeeper-env.sh": "export MOST=0x200000\nexport SERVER_JVMFLAGS=\"$SERVER_JVMFLAGS -Djute.maxbuffer=$MOST -Dzookeeper.maxCnxns=${CONNECTIONS:-7}\"\n" +
					"export CLIENT_JVMFLAGS=\"$CLIENT_JVMFLAGS -Djute.maxbuffer=1 -Djava.security.auth.login.config=/none\"\n",
			}, "MOST=1",
			map[string]string{
				"data-dir": "/none/data/okapi", "listen-zookeeper": ":1", "audit-log": "/var/log/zookeeper/zookeeper_audit.log", "enable-log-rotation": "true",
				"zookeeper-jute-maxbuffer": "2MiB", "zookeeper-max-cnxns": "7",
			},
		},
		"a size in hexadecimal": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=1\n"}, "JVMFLAGS=-Djute.maxbuffer=0x4000000",
			map[string]string{"data-dir": "/none/data/okapi", "listen-zookeeper": ":1", "zookeeper-jute-maxbuffer": "64MiB"},
		},
		"an audit log beside the log": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=1\naudit.enable=true\n"}, "ZOO_LOG_DIR=/logs",
			map[string]string{"data-dir": "/none/data/okapi", "listen-zookeeper": ":1", "audit-log": "/logs/zookeeper_audit.log", "enable-log-rotation": "true"},
		},
		"flags for a Kafka on the same machine": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=1\n"}, "KAFKA_OPTS=-Djava.security.auth.login.config=/none/kafka.conf",
			map[string]string{"data-dir": "/none/data/okapi", "listen-zookeeper": ":1"},
		},
		"TLS between members, known by name": {
			map[string]string{
				"zoo.cfg": "dataDir=/none/data\nsslQuorum=true\nssl.quorum.keyStore.location=zoo_file_test.go\nssl.quorum.keyStore.type=JKS\nssl.quorum.keyStore.passwordPath=/secret\n" +
					"ssl.quorum.trustStore.location=zoo_file_test.go\nclientPort=2181\nserver.1=zoo1:2888:3888\nserver.2=zoo2:2888:3888\n",
				"/none/data/myid": "1", "/secret": "open sesame\n",
			}, "",
			map[string]string{
				"name": "server.1", "data-dir": "/none/data/okapi", "listen-zookeeper": ":2181", "advertise-zookeeper": "zoo1:2181", "listen-peer-urls": "https://0.0.0.0:2888",
				"initial-advertise-peer-urls": "https://zoo1:2888", "initial-cluster": "server.1=https://zoo1:2888,server.2=https://zoo2:2888",
				"peer-cert-file": "zoo_file_test.go", "peer-key-file": "zoo_file_test.go", "peer-trusted-ca-file": "zoo_file_test.go",
				"peer-key-password": "(hidden)",
			},
		},
		"sessions of one server": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=1\nlocalSessionsEnabled=true\nserver.1=zoo1:2888:3888\nserver.2=zoo2:2888:3888\n", "/none/data/myid": "1"}, "",
			map[string]string{
				"name": "server.1", "data-dir": "/none/data/okapi", "listen-zookeeper": ":1", "advertise-zookeeper": "zoo1:1", "listen-peer-urls": "http://0.0.0.0:2888", "initial-advertise-peer-urls": "http://zoo1:2888",
				"initial-cluster": "server.1=http://zoo1:2888,server.2=http://zoo2:2888", "zookeeper-local-sessions": "true",
			},
		},
		"sessions of a server that stands alone": {
			map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=1\nlocalSessionsEnabled=true\n"}, "", map[string]string{"data-dir": "/none/data/okapi", "listen-zookeeper": ":1"},
		},
	} {
		cfg, err := loadZooKeeper(c.files, strings.Split(c.environment, " ")...)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got := settingsOf(cfg)
		for flag, value := range got {
			if value == "" {
				delete(got, flag)
			}
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// TestZooKeeperDefaults: settings that the file leaves out have ZooKeeper's defaults.
func TestZooKeeperDefaults(t *testing.T) {
	cfg, err := loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=/d\nclientPort=1\n"})
	if shortest, longest := cfg.SessionTimeoutsMS(); err != nil || shortest != 6000 || longest != 60_000 || cfg.ReapInterval != time.Minute || cfg.ListenZooKeeperAdmin != "0.0.0.0:8080" {
		t.Errorf("%v: sessions last %d to %d ms, containers are looked for each %v, and the AdminServer is at %s", err, shortest, longest, cfg.ReapInterval, cfg.ListenZooKeeperAdmin)
	}
}

func TestZooKeeperProblems(t *testing.T) {
	ensemble := "server.1=a:1:2\nserver.2=b:1:2\n"
	for text, want := range map[string]string{
		"clientPort=2181": "dataDir in zoo.cfg: is missing",
		"dataDir=/d\nclientPort=1\ndynamicConfigFile=gone": "dynamicConfigFile in zoo.cfg, line 3: open gone: file does not exist: name",
		"dataDir=/d": "clientPort in zoo.cfg: no client could connect: set this or OKAPI_LISTEN_CLIENT_URLS",
		"dataDir=/d\nclientPort=1\ndynamicConfigFile=dynamic\n" + ensemble: `server.2 in zoo.cfg, line 5: "b:1:2" differs from the dynamicConfigFile dynamic, which has all servers`,
		"dataDir=/d\nclientPort=x":                            "clientPort in zoo.cfg, line 2: ",
		"dataDir=/d\nclientPort=1\n" + ensemble:               `dataDir in zoo.cfg, line 1: its file myid is missing or empty`,
		"dataDir=/d\nserver.1=a:1:2;3\nserver.2=b:1:2;3":      `dataDir in zoo.cfg, line 1: its file myid is missing or empty`,
		"dataDir=/d\nclientPort=1\nserver.3=c:1:2|d":          `server.3 in zoo.cfg, line 3: "c:1:2|d": want host:port:port`,
		"dataDir=/d\nclientPort=1\nenforce.auth.enabled=true": "enforce.auth.enabled in zoo.cfg, line 3: needs enforce.auth.schemes",
		"dataDir=/d\nsecureClientPort=1\nssl.clientAuth=none\nssl.keyStore.location=zoo_file_test.go\nssl.keyStore.passwordPath=no": "ssl.keyStore.passwordPath in zoo.cfg, line 5: open no: file does not exist: name",
	} {
		_, err := loadZooKeeper(map[string]string{"zoo.cfg": text, "dynamic": "server.1=a:1:2\r\n"})
		if problems := (Problems{}); !errors.As(err, &problems) || len(problems) != 1 || !strings.HasPrefix(problems[0], want) {
			t.Errorf("%s\n%v, want %q", text, err, want)
		}
	}
	_, err := loadZooKeeper(map[string]string{
		"zoo.cfg": "dataDir=/d\nclientPort=1\nsslQuorum=true\nssl.quorum.keyStore.location=zoo_file_test.go\n" + ensemble, "/d/myid": "1",
	})
	if err == nil || !strings.Contains(err.Error(), "sslQuorum in zoo.cfg, line 3: needs ssl.quorum.trustStore.location") {
		t.Errorf("members with TLS and no authority: %v", err)
	}
	if _, err := loadZooKeeper(nil); err == nil || !strings.Contains(err.Error(), "open zoo.cfg") {
		t.Errorf("no file: %v", err)
	}
}

// TestImportZooKeeper: the backup is the one that the operator names, or the data in the dataDir. If there is nothing
// to import, the error says so. All problems of a file are listed.
func TestImportZooKeeper(t *testing.T) {
	dir := t.TempDir()
	load := func(from, more string) (Backup, error) {
		_, left, err := ImportZooKeeper("zoo.cfg", from, nil, func(name string) ([]byte, error) {
			if name != "zoo.cfg" {
				return nil, fs.ErrNotExist
			}
			return []byte("dataDir=" + dir + "\nclientPort=1\n" + more), nil
		})
		return left, err
	}
	if _, err := load("dataDir", ""); err == nil || err.Error() != "zoo.cfg: there is nothing to import: dataDir has no data of ZooKeeper (version-2)" {
		t.Errorf("an empty folder: %v", err)
	}
	if err := os.Mkdir(filepath.Join(dir, "version-2"), 0o700); err != nil {
		t.Fatal(err)
	}
	if left, err := load("dataDir", ""); err == nil || !strings.Contains(err.Error(), "there is nothing to import") {
		t.Errorf("a folder without files: %+v, %v", left, err)
	}
	if err := os.Mkdir(filepath.Join(dir, "version-2", "snapshot.0"), 0o700); err != nil {
		t.Fatal(err)
	}
	if left, err := load("dataDir", "dataLogDir=/logs"); err != nil || left != (Backup{Path: dir, ZooKeeperLogDir: "/logs", InPlace: true}) {
		t.Errorf("the data there: %+v, %v", left, err)
	}
	if left, err := load("/backup", "snapshot.trust.empty=true"); err != nil || left != (Backup{Path: "/backup", TrustZooKeeperLogs: true}) {
		t.Errorf("a backup: %+v, %v", left, err)
	}
	oldData := (*OldDataError)(nil)
	cfg, err := loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=" + dir + "\nclientPort=7\n"})
	if !errors.As(err, &oldData) || !strings.HasPrefix(oldData.Reason, dir+" has data of ZooKeeper (version-2)") || len(cfg.ListenZooKeeper) != 1 {
		t.Errorf("data of a ZooKeeper, and all is well otherwise: %v, %q", err, cfg.ListenZooKeeper)
	}
	_, err = loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=" + dir + "\nclientPort=x\n"})
	if problems := (Problems{}); !errors.As(err, &problems) || len(problems) != 2 || !strings.HasPrefix(problems[0], dir+" has data of ZooKeeper") || !strings.HasPrefix(problems[1], "clientPort in zoo.cfg, line 2: ") {
		t.Errorf("data of a ZooKeeper, and another problem: %v", err)
	}
}

// TestUnreadableScript: a script beside the file that cannot be read gets a warning. One that does not exist gets none.
func TestUnreadableScript(t *testing.T) {
	cfg, err := LoadZooKeeper("conf/zoo.cfg", nil, func(name string) ([]byte, error) {
		switch name {
		case "conf/zoo.cfg":
			return []byte("dataDir=/d\nclientPort=1\n"), nil
		case "conf/java.env":
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
		}
		return nil, fs.ErrNotExist
	})
	want := []Note{{Setting: "conf/java.env", Reason: "open conf/java.env: permission denied: settings in this file are ignored", Warning: true}}
	if diff := cmp.Diff(want, cfg.Notes()); diff != "" || err != nil {
		t.Errorf("%v, notes (-want +got):\n%s", err, diff)
	}
}

// TestWordsWithPlaces: in a message, a path or an address is separate from the place where its setting was written.
func TestWordsWithPlaces(t *testing.T) {
	cfg, err := loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=/d\nclientPort=1\n"})
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"--listen-zookeeper 10.0.0.1:1 is taken":   "clientPort in zoo.cfg, line 2: 10.0.0.1:1 is taken",
		"--listen-zookeeper: 10.0.0.1:1 is taken":  "clientPort in zoo.cfg, line 2: 10.0.0.1:1 is taken",
		"raise --disk-reserve":                     "raise OKAPI_DISK_RESERVE",
		"set --listen-zookeeper again":             "set clientPort in zoo.cfg, line 2 again",
		"--zookeeper-ssl-keystore-location /a bad": "ssl.keyStore.location /a bad",
		"okapi member list --listen-zookeeper 1":   "okapi member list --listen-zookeeper 1",
	} {
		if got := cfg.RenameFlags(text); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

// TestZooKeeperSlips: a probable mistake gets a note. If there is a problem that it may have caused, it is listed there
// too.
func TestZooKeeperSlips(t *testing.T) {
	for text, want := range map[string][]string{
		"dataDir=/d\nclientPort=1\ntickTime=2000\ntickTime=3000": {"tickTime in zoo.cfg, line 4: is also in zoo.cfg, line 3, with another value: only the last one counts"},
		"dataDir=/d\nclientPort=1\ntickTime=2000\ntickTime=2000": nil,
		"dataDir=/d\nclientPort=1\nmaxclientcnxns=1":             {"maxclientcnxns in zoo.cfg, line 3: is not a known setting of ZooKeeper: write maxClientCnxns"},
		"dataDir=/d\nclientPort=1\ninitLimit=5 # five":           {"initLimit in zoo.cfg, line 3: what begins with # is part of the value: give a comment a line of its own"},
		"dataDir=/d\nclientPort=1\nauthProvider.1=" + saslProvider: {
			"authProvider.1 in zoo.cfg, line 3: no client can log in by SASL: name the server's JAAS file with -Djava.security.auth.login.config in JVMFLAGS",
		},
		"dataDir=/d\nclientport=1": {
			"clientPort in zoo.cfg: no client could connect: set this or OKAPI_LISTEN_CLIENT_URLS",
			"clientport in zoo.cfg, line 2: is not a known setting of ZooKeeper: write clientPort",
		},
		"dataDir=/d\nclientPort=1\ntickTime=2000 # ms": {
			`tickTime in zoo.cfg, line 3: "2000 # ms": want a whole number of milliseconds`,
			"tickTime in zoo.cfg, line 3: what begins with # is part of the value: give a comment a line of its own",
		},
	} {
		cfg, err := loadZooKeeper(map[string]string{"zoo.cfg": text})
		var got []string
		for _, n := range cfg.Notes() {
			got = append(got, n.Setting+": "+n.Reason)
		}
		if problems := (Problems{}); errors.As(err, &problems) {
			got = problems
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}
}

func TestZooKeeperNotes(t *testing.T) {
	local, err := loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=/d\nclientPort=3\nlocalSessionsEnabled=true\nserver.1=a:1:2\nserver.2=b:1:2\n", "/d/myid": "1"})
	if notes := local.Notes(); err != nil || len(notes) != 1 || notes[0].Setting != "localSessionsEnabled in zoo.cfg, line 3" || !strings.HasSuffix(notes[0].Reason, "set localSessionsUpgradingEnabled=true") {
		t.Errorf("%v, notes %v", err, notes)
	}
	cfg, err := loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=/d\nclientPort=1\nadmin.serverPort=8080\nautopurge.purgeInterval=1\nskipACL=no\nmy.own=1\n"})
	var about []string
	for _, n := range cfg.Notes() {
		about = append(about, n.Setting)
	}
	if diff := cmp.Diff([]string{"my.own in zoo.cfg, line 6"}, about); diff != "" || err != nil {
		t.Errorf("%v, notes (-want +got):\n%s", err, diff)
	}
}

// TestZooKeeperStartsAnyway: settings that an earlier release of okapi did not read do not prevent the start. There is
// a note about them.
func TestZooKeeperStartsAnyway(t *testing.T) {
	for line, about := range map[string]string{
		"admin.commandURL=commands": "admin.commandURL in zoo.cfg, line 3", "admin.commandURL=/": "admin.commandURL in zoo.cfg, line 3",
		"standaloneEnabled=false\nserver.1=a:1:2": "dataDir in zoo.cfg, line 1",
		"standaloneEnabled=false\nserver.7=a:1:2": "server.7 in zoo.cfg", "standaloneEnabled=false\nserver.7=a:2:3:observer": "server.7 in zoo.cfg",
	} {
		cfg, err := loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=/d\nclientPort=1\n" + line, "/d/myid": "7"})
		if notes := cfg.Notes(); err != nil || len(notes) != 1 || notes[0].Setting != about || cfg.AdminServer.Path != "/commands" {
			t.Errorf("%s: %v, notes %v, path %s", line, err, notes, cfg.AdminServer.Path)
		}
	}
}

// TestDoorsOfAnEnsemble: clients get the addresses of the servers whose lines have a client port. They never get an
// address of their own machine.
func TestDoorsOfAnEnsemble(t *testing.T) {
	for _, c := range []struct {
		lines, own string
		doors      map[uint64]string
	}{
		{"server.1=zoo1:1:2;2181\nserver.2=zoo2:1:2;0.0.0.0:2182\nserver.3=zoo3:1:2:observer;10.0.0.3:2183", "zoo1:2181", map[uint64]string{1: "zoo1:2181", 2: "zoo2:2182", 3: "10.0.0.3:2183"}},
		{"clientPort=2181\nserver.1=zoo1:1:2\nserver.2=zoo2:1:2", "zoo1:2181", map[uint64]string{}},
		{"clientPort=2181\nclientPortAddress=10.1.0.1\nserver.1=zoo1:1:2\nserver.2=zoo2:1:2", "10.1.0.1:2181", map[uint64]string{}},
		{"clientPort=2181\nclientPortAddress=127.0.0.1\nserver.1=zoo1:1:2\nserver.2=zoo2:1:2;localhost:2181", "", map[uint64]string{}},
		{"server.1=0.0.0.0:1:2;2181\nserver.2=zoo2:1:2;2181", "", map[uint64]string{2: "zoo2:2181"}},
		{"server.1=localhost:1:2;2181\nserver.2=localhost:3:4;2182", "localhost:2181", map[uint64]string{1: "localhost:2181", 2: "localhost:2182"}},
	} {
		cfg, err := LoadZooKeeper("zoo.cfg", nil, func(name string) ([]byte, error) {
			if name != "zoo.cfg" {
				return []byte("1"), nil
			}
			return []byte("dataDir=/d\n" + c.lines), nil
		})
		if diff := cmp.Diff(c.doors, ZooKeeperClientAddresses(&cfg)); diff != "" || err != nil || cfg.AdvertiseZooKeeper != c.own {
			t.Errorf("%s\nthis one is at %q, want %q; %v, others (-want +got):\n%s", c.lines, cfg.AdvertiseZooKeeper, c.own, err, diff)
		}
	}
}
