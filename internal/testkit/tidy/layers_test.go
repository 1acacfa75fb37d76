package tidy

import (
	"fmt"
	"go/ast"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// groups are the layers. A row of the table may name a group or single packages.
var groups = map[string][]string{
	"support": {"internal/support/invariant", "internal/support/clock", "internal/support/vfs", "internal/support/telemetry", "internal/support/keystore", "internal/support/ports", "internal/support/budget", "internal/support/rounds", "internal/support/parallel", "internal/auth/kerberos"},
	"core":    {"internal/core/command", "internal/core/mvcc", "internal/core/state", "internal/core/watch", "internal/core/job"},
	// edge-core is the part of the core that the adapters may use: commands, views and events, but not the store.
	"edge-core": {"internal/core/command", "internal/core/state", "internal/core/watch", "internal/core/job"},
	"disk":      {"internal/disk/wal", "internal/disk/snapshot", "internal/disk/bucket", "internal/interop/etcdfile", "internal/interop/zkfile"},
	"consensus": {"internal/replica/cluster", "internal/replica/transport", "internal/replica/lessor", "internal/replica/consensus", "internal/replica/apply", "internal/replica/archive", "internal/replica/backup", "internal/replica"},
	"edge":      {"internal/auth", "internal/zk", "internal/zk/jute", "internal/etcd", "internal/etcd/rpc", "internal/etcd/recipepb", "internal/admin", "internal/zk/zkadmin"},
	"test":      {"internal/testkit/model", "internal/testkit/sim", "internal/testkit/mutants", "internal/testkit/tidy", "bench"},
}

// layer is a row of the import table: the packages of the project that the non-test files of a package may import.
type layer struct {
	pkg string
	may string
	why string
}

const (
	whySupport   = "support packages stand on the standard library alone"
	whyCore      = "the core sees only the core below it"
	whyDisk      = "logs, snapshots and other files know the core, not who replicates it"
	whyConsensus = "the member stands on core and disk and knows no protocol of clients"
	whyEdge      = "an adapter reaches the member through an interface that it defines itself, and knows no other adapter"
	whyJute      = "a codec knows bytes, not servers"
	whyRPC       = "a protocol knows calls, not what they are about"
	whyAPI       = "members and tools share the words that they say to each other, and nothing else"
	whyTool      = "a tool knows what a member answers, not how it comes to that"
	whyTop       = "composition sees what is below it; nothing sees cli but the command"
	whyTests     = "tests may look at everything but the command"
)

// belowCLI is what the command line may import, and so may the packages that run a member inside another program.
const belowCLI = "support core disk consensus edge internal/config internal/server internal/admin/api internal/cli/client internal/cli/terminal internal/cli/tool internal/server/discovery internal/cli/gateway internal/interop/foreign"

// layers is the import table. A package without a row fails the test: a new package is a decision that needs an ADR.
var layers = []layer{
	{"internal/support/invariant", "", whySupport},
	{"internal/support/clock", "internal/support/invariant", whySupport},
	{"internal/support/vfs", "internal/support/invariant", whySupport},
	{"internal/support/telemetry", "internal/support/invariant internal/support/vfs", "the log may be a file"},
	{"internal/support/keystore", "", whySupport},
	{"internal/support/ports", "", whySupport},
	{"internal/support/budget", "", whySupport},
	{"internal/support/rounds", "", whySupport},
	{"internal/support/parallel", "", whySupport},
	{"internal/auth/kerberos", "", whySupport},
	{"internal/testkit/certtest", "", whySupport},
	{"internal/testkit/effort", "", whySupport},
	{"internal/testkit/terminaltest", "", whySupport},
	{"internal/testkit/waittest", "", whySupport},
	{"internal/testkit/pagetest", "", whySupport},
	{"internal/testkit/memnet", "", whySupport},
	{"internal/testkit/cgrouptest", "", whySupport},
	{"internal/testkit/proptest", "internal/testkit/effort", "a property test gets its seed as every other test does"},
	{"internal/testkit/testcache", "", whySupport},
	{"internal/testkit/goldenfile", "", "a comparison knows texts, not what they are about"},

	{"internal/server/discovery", "", "who looks for members knows other clusters, not this one"},
	{"internal/cli/gateway", "", "a gateway knows addresses, not members"},

	{"internal/core/arena", "internal/support/invariant", whyCore},
	{"internal/core/command", "internal/support/invariant internal/core/arena", whyCore},
	{"internal/core/mvcc", "internal/support/invariant internal/core/command internal/core/arena", whyCore},
	{"internal/core/state", "internal/support/invariant internal/core/command internal/core/mvcc", whyCore},
	{"internal/core/watch", "internal/support/invariant internal/core/command internal/core/mvcc internal/core/state", whyCore},

	{"internal/core/job", "internal/support/invariant internal/core/command internal/core/state", whyCore},

	{"internal/disk/wal", "support core", whyDisk},
	{"internal/disk/snapshot", "support core", whyDisk},
	{"internal/disk/bucket", "internal/support/vfs", "a bucket knows files, not what is in them"},
	{"internal/interop/etcdfile", "support core", whyDisk},
	{"internal/interop/zkfile", "support core internal/zk/jute", whyDisk + "; a codec knows no more than they do"},

	{"internal/replica/cluster", "support core disk", whyConsensus},
	{"internal/replica/transport", "support core disk internal/replica/cluster", whyConsensus},
	{"internal/replica/lessor", "support core disk internal/replica/cluster", whyConsensus},
	{"internal/replica/consensus", "internal/support/invariant internal/core/command internal/core/state internal/replica/lessor", "what decides has no clock, disk or link"},
	{"internal/replica/apply", "support core disk internal/replica/consensus", whyConsensus},
	{"internal/replica/archive", "support core disk internal/replica/consensus internal/replica/apply", whyConsensus},
	{"internal/replica/backup", "support core disk internal/replica/consensus internal/replica/apply internal/replica/archive", whyConsensus},
	{"internal/replica", "support core disk internal/replica/cluster internal/replica/transport internal/replica/lessor internal/replica/consensus internal/replica/apply internal/replica/archive", whyConsensus},

	{"internal/auth", "support edge-core internal/replica/cluster", whyEdge},
	{"internal/zk/jute", "internal/support/invariant", whyJute},
	{"internal/zk/quorum", "internal/zk/jute", whyJute},
	{"internal/interop/etcdclient", "", "a client knows the protocol of a server, not what it is used for"},
	{"internal/interop/remote", "internal/core/command internal/core/state internal/zk/jute", "what plans requests for another server has no connection to it"},
	{"internal/interop/follow", "internal/support/parallel internal/interop/remote internal/interop/etcdclient internal/core/command internal/core/state internal/interop/zkfile internal/interop/etcdfile internal/zk/jute internal/zk/quorum", "what follows another server knows its protocol and its files, and proposes what it hears"},
	{"internal/interop/learners", "internal/core/command internal/core/state internal/interop/zkfile internal/zk/jute internal/zk/quorum", "what leads another server knows its protocol, and reaches the member through an interface that it defines itself"},
	{"internal/zk", "support edge-core internal/replica/cluster internal/auth internal/zk/jute", whyEdge},
	{"internal/etcd/rpc", "internal/support/invariant internal/support/clock internal/support/budget", whyRPC},
	{"internal/etcd/recipepb", "", whyJute},
	{"internal/etcd/v2", "", whyJute},
	{"internal/etcd", "support edge-core internal/replica/cluster internal/auth internal/etcd/rpc internal/etcd/recipepb internal/etcd/v2", whyEdge},
	{"internal/admin/api", "", whyAPI},
	{"internal/admin/health", "internal/admin/api internal/support/telemetry", "a check knows what members answer, not how they are asked"},
	{"internal/admin/services", "internal/admin/api", "a layout knows names and values, not where they are stored"},
	{"internal/admin/dns", "internal/admin/api internal/admin/services internal/support/telemetry", "DNS knows instances, not where they are stored"},
	{"internal/admin/console", "internal/admin/api", "the console knows the API, not who answers it"},
	{"internal/admin", "support internal/admin/plan edge-core internal/replica/cluster internal/auth internal/admin/api internal/admin/health internal/admin/services internal/admin/kubernetes", whyEdge},
	{"internal/interop/foreign", "internal/interop/remote internal/interop/etcdclient internal/support/telemetry internal/admin/api internal/admin internal/core/command internal/core/state internal/zk/jute", "what reads another server speaks its protocol as a client does, and answers in the words of the API"},
	{"internal/zk/zkadmin", "support edge-core internal/auth", whyEdge},

	{"internal/server/audit", "internal/core/command internal/core/state", "a log knows what is asked and how it ends, not who does it"},
	{"internal/config", "support core disk consensus edge", whyTop},
	{"internal/server/host", "internal/support/clock internal/admin/api", "the process and its machine know no cluster"},
	{"internal/server", "support core disk consensus edge internal/server/audit internal/admin/api internal/admin/console internal/config internal/server/discovery internal/admin/dns internal/interop/follow internal/interop/learners internal/server/host", whyTop},
	{"internal/cli/client", "support internal/admin/api internal/config", whyTool},
	{"internal/cli/load", "internal/support/parallel internal/zk/jute", "a load generator knows protocols, not servers"},
	{"internal/cli/terminal", "", "an output knows texts, not what they are about"},
	{"internal/admin/kubernetes", "", "a codec knows bytes, not where they are stored"},
	{"internal/admin/plan", "internal/admin/api internal/core/job internal/core/state", "a plan has no connection: its caller reads the items and sends the edits"},
	{"internal/cli/browse", "internal/admin/plan internal/admin/api internal/cli/client internal/cli/terminal", "a browser knows what a cluster answers, not how its commands do their work"},
	{"internal/cli/tool", "support internal/admin/plan internal/admin/api internal/admin/health internal/admin/console internal/admin/kubernetes internal/cli/terminal internal/cli/browse internal/cli/client internal/config internal/cli/load", whyTool},
	{"internal/cli", belowCLI, whyTop},
	{"embed", belowCLI, whyTop},
	{"embed/etcd/embed", belowCLI, whyTop},
	{"cmd/okapi", "internal/support/clock internal/config internal/server internal/cli", whyTop},

	{"internal/testkit/model", "support core disk consensus edge internal/config internal/server internal/cli test", whyTests},
	{"internal/testkit/sim", "support core disk consensus edge internal/config internal/server internal/cli test", whyTests},
	{"internal/testkit/mutants", "support core disk consensus edge internal/config internal/server internal/cli test", whyTests},
	{"internal/testkit/tidy", "support core disk consensus edge internal/config internal/server internal/cli test", whyTests},
	{"dev/mutate", "", "a tool changes source, and knows nothing of what it does"},
	{"dev/ci", "internal/testkit/effort", "a tool for CI knows the output of go test, not what is tested"},
	{"deploy/licences", "", "a tool knows programs, not what they do"},
	{"bench", "support core disk consensus edge internal/config internal/server internal/cli internal/testkit/cgrouptest test", whyTests},
}

// expand replaces the groups in a row by their packages.
func expand(words string) []string {
	var out []string
	for _, word := range strings.Fields(words) {
		if members, ok := groups[word]; ok {
			out = append(out, members...)
		} else {
			out = append(out, word)
		}
	}
	return out
}

// findLayer returns the row of a package.
func findLayer(pkg string) (layer, bool) {
	i := slices.IndexFunc(layers, func(l layer) bool { return l.pkg == pkg })
	if i < 0 {
		return layer{}, false
	}
	return layers[i], true
}

// checkLayers checks the imports within the project. Tests may import any package; Go itself refuses cycles.
func checkLayers(t *tree) []finding {
	var out []finding
	reported := map[string]bool{}
	for _, f := range t.files {
		if f.nested {
			continue
		}
		row, ok := findLayer(f.dir)
		if !ok {
			if !reported[f.dir] {
				reported[f.dir] = true
				out = append(out, finding{subject: f.dir, text: "package is not in the import table (internal/testkit/tidy/layers_test.go)"})
			}
			continue
		}
		if f.test {
			continue
		}
		for _, imp := range f.syntax.Imports {
			pkg, ours := strings.CutPrefix(importPath(imp), modulePath+"/")
			if !ours || slices.Contains(expand(row.may), pkg) {
				continue
			}
			out = append(out, finding{
				subject: f.dir + "->" + pkg, where: t.at(imp.Pos()),
				text: fmt.Sprintf("%s may not import %s: %s", f.dir, pkg, row.why),
			})
		}
	}
	return out
}

func importPath(imp *ast.ImportSpec) string {
	name, err := strconv.Unquote(imp.Path.Value)
	if err != nil {
		return imp.Path.Value
	}
	return name
}

// dependency says which packages may import a library, or a restricted part of the standard library.
type dependency struct {
	// prefix is the import path. Everything below it is included.
	prefix string
	// in lists packages and groups.
	in string
	// tests permits all tests to import it too.
	tests bool
}

// dependencies are all libraries that the product may import. A new one needs a line here and in
// docs/adr/0003-dependencies.md.
var dependencies = []dependency{
	{"go.etcd.io/raft/v3", "internal/replica internal/replica/consensus internal/replica/apply internal/replica/archive internal/replica/backup internal/disk/wal internal/testkit/sim bench", false},
	{"go.etcd.io/bbolt", "internal/interop/etcdfile", true},
	{"go.etcd.io/etcd/api/v3", "internal/interop/remote internal/etcd internal/etcd/recipepb internal/interop/etcdfile internal/cli/load internal/server/discovery internal/cli/gateway internal/interop/follow internal/interop/foreign internal/interop/etcdclient", true},
	{"google.golang.org/grpc", "internal/etcd internal/etcd/rpc internal/etcd/recipepb internal/cli/load internal/server/discovery internal/cli/gateway internal/interop/follow internal/interop/foreign internal/interop/etcdclient", true},
	{"github.com/grpc-ecosystem/grpc-gateway/v2", "internal/etcd internal/etcd/recipepb", false},
	{"google.golang.org/genproto", "internal/etcd", true},
	{"google.golang.org/protobuf", "internal/admin/kubernetes internal/interop/foreign internal/cli/load internal/interop/follow internal/etcd internal/etcd/rpc internal/etcd/recipepb internal/interop/etcdfile internal/replica/consensus internal/replica/apply internal/replica/archive internal/replica/transport internal/disk/wal internal/testkit/sim", true},
	{"github.com/prometheus/client_golang", "internal/support/telemetry internal/etcd", true},
	{"github.com/klauspost/compress", "internal/disk/snapshot internal/interop/zkfile", true},
	{"gopkg.in/ini.v1", "internal/disk/bucket", false},
	{"github.com/minio/minio-go/v7", "internal/disk/bucket", false},
	{"filippo.io/age", "internal/disk/bucket", false},
	{"github.com/pavlo-v-chernykh/keystore-go/v4", "internal/support/keystore", false},
	{"software.sslmate.com/src/go-pkcs12", "internal/support/keystore", false},
	{"github.com/jcmturner/gokrb5/v8", "internal/auth/kerberos", true},
	{"github.com/spf13/cobra", "internal/cli internal/cli/tool", false},
	{"github.com/spf13/pflag", "internal/cli internal/cli/client internal/cli/tool", false},
	{"sigs.k8s.io/yaml", "internal/admin/kubernetes internal/config internal/cli/client internal/cli/tool", true},
	{"golang.org/x/sync/semaphore", "internal/replica internal/support/budget", true},
	{"golang.org/x/crypto/bcrypt", "internal/auth", true},
	{"github.com/golang-jwt/jwt/v5", "internal/auth", true},
	{"golang.org/x/net", "internal/admin/dns internal/etcd/rpc internal/cli/load", true},
	{"golang.org/x/sys", "internal/support/vfs internal/testkit/terminaltest", true},
	{"golang.org/x/term", "internal/cli/terminal internal/cli/tool", false},
	{"charm.land/bubbletea/v2", "internal/cli/browse", false},
	{"github.com/charmbracelet/x/ansi", "internal/cli/browse internal/cli/terminal", true},
	{"github.com/aymanbagabas/go-udiff", "internal/cli/tool", false},

	{"github.com/google/go-cmp", "test internal/testkit/goldenfile", true},
	{"pgregory.net/rapid", "test internal/testkit/proptest", true},
	{"github.com/anishathalye/porcupine", "test", true},
	{"go.uber.org/goleak", "test", true},

	{"net/http", "internal/disk/bucket internal/support/budget internal/admin/console internal/admin internal/interop/foreign internal/zk/zkadmin internal/cli internal/cli/client internal/cli/gateway internal/cli/tool internal/etcd internal/interop/etcdclient internal/etcd/rpc internal/etcd/recipepb", true},
	{"text/tabwriter", "", false}, // internal/cli/terminal has tables that fit the window.
	{"log", "", false},
	{"expvar", "internal/etcd", false},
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
		if (f.test && d.tests) || slices.Contains(expand(d.in), f.dir) {
			return ""
		}
		if d.in == "" {
			return fmt.Sprintf("%s is not used in this project", name)
		}
		return fmt.Sprintf("%s may not import %s (only: %s)", f.dir, name, d.in)
	}
	if first, _, _ := strings.Cut(name, "/"); strings.Contains(first, ".") {
		return fmt.Sprintf("library %s is in no row of the dependency table (internal/testkit/tidy/layers_test.go) and needs a line in docs/adr/0003-dependencies.md", name)
	}
	return ""
}
