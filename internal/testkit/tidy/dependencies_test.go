package tidy

import (
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// dependency says which packages may import a library, or a restricted part of the standard library.
type dependency struct {
	// prefix is the import path. Everything below it is included.
	prefix string
	// in lists packages, without "internal/".
	in string
	// tests permits all tests to import it too.
	tests bool
}

// dependencies are all libraries that the product may import. A new one needs a line here and in
// docs/adr/0003-dependencies.md.
var dependencies = []dependency{
	{"go.etcd.io/raft/v3", "replica replica/consensus replica/apply replica/archive replica/backup disk/wal testkit/sim bench", false},
	{"go.etcd.io/bbolt", "interop/etcdfile", true},
	{"go.etcd.io/etcd/api/v3", "interop/remote etcd etcd/recipepb interop/etcdfile cli/load server/discovery cli/gateway interop/follow/etcdfollow interop/foreign interop/etcdclient", true},
	{"google.golang.org/grpc", "registry/nacos registry/probe etcd etcd/rpc etcd/recipepb cli/load server/discovery cli/gateway interop/follow/etcdfollow interop/foreign interop/etcdclient", true},
	{"github.com/grpc-ecosystem/grpc-gateway/v2", "etcd etcd/recipepb", false},
	{"google.golang.org/genproto", "etcd", true},
	{"google.golang.org/protobuf", "registry/nacos admin/kubernetes interop/foreign cli/load interop/follow/etcdfollow etcd etcd/rpc etcd/recipepb interop/etcdfile replica/consensus replica/apply replica/archive replica/transport disk/wal testkit/sim", true},
	{"github.com/prometheus/client_golang", "support/telemetry etcd", true},
	{"github.com/google/pprof", "etcd", false},
	{"go.etcd.io/etcd/client/v3", "", true},
	{"github.com/klauspost/compress", "disk/snapshot interop/zkfile", true},
	{"gopkg.in/ini.v1", "disk/bucket", false},
	{"github.com/minio/minio-go/v7", "disk/bucket", false},
	{"filippo.io/age", "disk/bucket", false},
	{"github.com/pavlo-v-chernykh/keystore-go/v4", "support/keystore", false},
	{"software.sslmate.com/src/go-pkcs12", "support/keystore", false},
	{"github.com/jcmturner/gokrb5/v8", "auth/kerberos", true},
	{"github.com/spf13/cobra", "cli cli/tool", false},
	{"github.com/spf13/pflag", "cli cli/client cli/tool", false},
	{"sigs.k8s.io/yaml", "admin/kubernetes config cli/client cli/tool", true},
	{"go.yaml.in/yaml/v3", "admin/services config cli/transfer", false},
	{"golang.org/x/text", "support/charset", false},
	{"golang.org/x/sync/semaphore", "replica support/budget", true},
	{"golang.org/x/sync/errgroup", "registry/nacos server server/boot server/join server/upkeep", true},
	{"golang.org/x/crypto/bcrypt", "auth", true},
	{"github.com/golang-jwt/jwt/v5", "auth", true},
	{"golang.org/x/net", "server/join admin/dns etcd/rpc cli/load", true},
	{"golang.org/x/sys", "support/vfs testkit/terminaltest", true},
	{"golang.org/x/term", "cli/terminal cli/tool", false},
	{"charm.land/bubbletea/v2", "cli/browse", false},
	{"github.com/charmbracelet/x/ansi", "cli/browse cli/terminal", true},
	{"github.com/aymanbagabas/go-udiff", "cli/tool", false},

	{"github.com/google/go-cmp", "testkit/sim testkit/goldenfile", true},
	{"pgregory.net/rapid", "testkit/proptest", true},
	{"github.com/anishathalye/porcupine", "testkit/model testkit/sim", true},
	{"go.uber.org/goleak", "testkit/model testkit/sim", true},

	{"net/http", "registry registry/nacos registry/consul registry/eureka registry/probe server server/join server/pods disk/bucket support/budget admin/console admin interop/foreign zk/zkadmin cli cli/client cli/gateway cli/tool etcd interop/etcdclient etcd/rpc etcd/recipepb", true},
	{"text/tabwriter", "", false}, // cli/terminal has tables that fit the window.
	{"log", "", false},
	{"expvar", "etcd", false},
}

// checkDependencies checks imports from outside the project.
func checkDependencies(t *tree) []finding {
	var out []finding
	for _, f := range t.files {
		if f.nested {
			continue
		}
		for _, imp := range f.syntax.Imports {
			name := importPath(imp)
			if text := judgeImport(f, name); text != "" {
				out = append(out, finding{subject: f.dir + "->" + name, where: t.at(imp.Pos()), text: text})
			}
		}
	}
	return out
}

// requirement matches a direct requirement of go.mod; the first group is the module.
var requirement = regexp.MustCompile(`(?m)^(?:require )?\s*([a-z0-9.]+\.[a-z]+/\S+|[a-z0-9.]+\.[a-z]+) v\S+$`)

const dependencyRecord = "docs/adr/0003-dependencies.md"

// checkDependencyRecord checks that each direct requirement in go.mod has a line in the record of dependencies.
func checkDependencyRecord(t *tree) []finding {
	requirements, err := fs.ReadFile(t.fsys, "go.mod")
	if err != nil {
		return []finding{{subject: "go.mod", text: err.Error()}}
	}
	record, err := fs.ReadFile(t.fsys, dependencyRecord)
	if err != nil {
		return []finding{{subject: dependencyRecord, text: err.Error()}}
	}
	var out []finding
	for _, match := range requirement.FindAllStringSubmatch(string(requirements), -1) {
		if !strings.Contains(string(record), "`"+match[1]+"`") {
			out = append(out, finding{subject: match[1], text: "direct dependency has no line in " + dependencyRecord})
		}
	}
	return out
}

// judgeImport returns what is wrong with an import, or "".
func judgeImport(f *file, name string) string {
	if strings.HasPrefix(name, modulePath+"/") {
		return ""
	}
	for _, d := range dependencies {
		// log/slog is not below package log.
		if name != d.prefix && (d.prefix == "log" || !strings.HasPrefix(name, d.prefix+"/")) {
			continue
		}
		if (f.test && d.tests) || slices.Contains(strings.Fields(d.in), strings.TrimPrefix(f.dir, "internal/")) {
			return ""
		}
		if d.in == "" {
			return fmt.Sprintf("%s is not used in this project", name)
		}
		return fmt.Sprintf("%s may not import %s (only: %s)", f.dir, name, d.in)
	}
	if first, _, _ := strings.Cut(name, "/"); strings.Contains(first, ".") {
		return fmt.Sprintf("library %s is in no row of the dependency table (internal/testkit/tidy/dependencies_test.go) and needs a line in docs/adr/0003-dependencies.md", name)
	}
	return ""
}
