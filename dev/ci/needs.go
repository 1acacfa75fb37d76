package main

// What steps need on the machine. A variable OKAPI_REQUIRE_… makes a test fail where it would otherwise be skipped.
var (
	// programs are built once for all process tests, with the same flags as the tests themselves.
	programs = need{
		name:      "okapi",
		build:     `go build -o "$PROGRAMS/okapi" ./cmd/okapi`,
		variables: []string{"OKAPI_BINARY=$PROGRAMS/okapi", "OKAPI_REQUIRE_CLIENTS=1"},
	}
	etcd = need{
		name: "etcd, etcdctl and etcdutl",
		download: `go -C test list -deps go.etcd.io/etcd/etcdctl/v3
			go -C test/etcdserver list -deps . go.etcd.io/etcd/etcdutl/v3`,
		build: `go -C test build -ldflags=-w -o "$PROGRAMS/etcdctl" go.etcd.io/etcd/etcdctl/v3
			go -C test/etcdserver build -ldflags=-w -o "$PROGRAMS/etcd" .
			go -C test/etcdserver build -ldflags=-w -o "$PROGRAMS/etcdutl" go.etcd.io/etcd/etcdutl/v3`,
		variables: []string{"OKAPI_ETCD=$PROGRAMS/etcd", "OKAPI_ETCDCTL=$PROGRAMS/etcdctl", "OKAPI_ETCDUTL=$PROGRAMS/etcdutl"},
	}
	zooKeeper = need{
		name: "ZooKeeper",
		packages: map[string]string{
			"zookeeper":            `command -v "${OKAPI_ZKCLI:-zkCli.sh}" || test -x /usr/share/zookeeper/bin/zkCli.sh`,
			"maven":                "command -v mvn",
			"default-jdk-headless": "command -v javac",
		},
		download: "dev/jars",
	}
	// namespaces let a test have its own network, mounts and processes, and make them fail.
	namespaces = need{
		name: "root, for namespaces",
		packages: map[string]string{
			"iproute2": "command -v ip", "nftables": "command -v nft", "strace": "command -v strace", "e2fsprogs": "command -v mkfs.ext4",
		},
		possible:  "unshare --net --mount --pid --fork true",
		variables: []string{"OKAPI_REQUIRE_NETNS=1"},
	}
	clients = need{
		name: "clients",
		packages: map[string]string{
			"python3-pure-sasl":   "/usr/bin/python3 -c 'import puresasl, kerberos'",
			"python3-pip":         "python3 -m pip --version",
			"krb5-kdc":            "test -x /usr/sbin/krb5kdc",
			"krb5-admin-server":   "test -x /usr/sbin/kadmin.local",
			"krb5-user":           "command -v kinit",
			"libzookeeper-mt-dev": "test -e /usr/include/zookeeper/zookeeper.h",
			"clickhouse-server":   "command -v clickhouse-server",
			"haproxy":             "command -v haproxy",
			"nginx-light":         "command -v nginx",
			"npm":                 "command -v npm",
			"fish":                "command -v fish",
			"zsh":                 "command -v zsh",
			"tmux":                "command -v tmux",
			"bash-completion":     "test -e /usr/share/bash-completion/bash_completion",
		},
		download: "dev/jars jetcd; dev/jars hadoop; dev/jars applications; dev/jars zookeeper-3.4; dev/jars zookeeper-3.5; go -C test run ./install",
	}
	nacosClients = need{
		name:      "Nacos clients",
		packages:  map[string]string{"python3-pip": "python3 -m pip --version", "curl": "command -v curl"},
		download:  "dev/jars nacos-1; dev/jars nacos-2; dev/jars nacos-3; dev/jars nacos-dubbo; go -C test run ./install nacos; dev/nacos-suites",
		build:     `go -C test/registries/godriver build -o "$PROGRAMS/nacos-driver" .`,
		variables: []string{"OKAPI_NACOS_DRIVER=$PROGRAMS/nacos-driver"},
	}
	registryClients = need{
		name: "Eureka, Spring Cloud, Prometheus and Traefik", possible: "command -v micromamba",
		download: `dev/jars eureka-server; dev/jars spring-eureka; dev/jars spring-consul; dev/jars dubbo
			dev/conda-program prometheus 2.34.0 prometheus; dev/conda-program traefik 3.7.1 traefik`,
	}
	consul = need{
		name: "Consul, OpenTofu and Patroni", possible: "command -v micromamba", packages: map[string]string{"python3-pip": "python3 -m pip --version"},
		download: "dev/conda-program consul 1.7.3 consul; dev/conda-program opentofu 1.11.5 tofu; go -C test run ./install patroni-consul",
	}
	resolvers = need{
		name:     "HAProxy, dnsmasq and dig",
		packages: map[string]string{"haproxy": "command -v haproxy", "dnsmasq-base": "command -v dnsmasq", "bind9-dnsutils": "command -v dig"},
	}
	compiler = need{
		name:      "a C compiler",
		packages:  map[string]string{"gcc": "command -v gcc", "libc6-dev": "echo '#include <stdlib.h>' | gcc -E -"},
		variables: []string{"CGO_ENABLED=1"},
	}
	kazoo    = need{name: "kazoo", packages: map[string]string{"python3-kazoo": "/usr/bin/python3 -c 'import kazoo'"}}
	npm      = need{name: "npm", packages: map[string]string{"npm": "command -v npm"}, download: "dev/console --install"}
	onCall   = need{name: "nginx and strace", packages: map[string]string{"nginx-light": "command -v nginx", "strace": "command -v strace"}}
	chromium = need{name: "Chromium", packages: map[string]string{"chromium": "command -v chromium"}}
	// debian is a new machine with systemd, in a container.
	debian = need{
		name:      "a new Debian",
		packages:  map[string]string{"debootstrap": "command -v debootstrap", "systemd-container": "command -v systemd-nspawn"},
		variables: []string{"OKAPI_REQUIRE_MACHINE=1"},
	}
	s3 = need{
		name: "an S3 server", possible: `test -n "${OKAPI_WEED:-}" || command -v micromamba`, download: "dev/seaweedfs",
	}
	oldEtcd    = need{name: "etcd 3.4", possible: "command -v micromamba", download: "dev/conda-program etcd 3.4.16 etcd"}
	kubernetes = need{
		name: "Kubernetes", possible: `test -n "${OKAPI_KUBERNETES:-}" || command -v micromamba`, download: "dev/kubernetes",
	}
)
