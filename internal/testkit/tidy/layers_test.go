package tidy

import (
	"fmt"
	"go/ast"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// layer says what the code in a folder may import. Paths are below internal, and include the folders below them.
type layer struct{ folder, may string }

// views is the core without its store.
const views = "core/command core/state core/watch core/job"

// belowServer is all that a member is made of.
const belowServer = "support core disk replica auth zk etcd admin registry interop config"

// layers has a row for each entry of internal. It may import itself, and some of the rows above it.
var layers = []layer{
	{"support", ""},
	{"core", "support/invariant"},
	{"disk", "support core"},
	{"replica", "support core disk"},
	{"auth", "support " + views},
	{"zk", "support auth " + views},
	{"etcd", "support auth " + views},
	{"admin", "support auth " + views},
	{"registry", "support auth etcd/rpc admin " + views},
	{"interop", "support zk/jute zk/quorum admin " + views},
	{"config", "support disk replica auth zk"},
	{"server", belowServer},
	{"cli", belowServer + " server"},
	{"testkit", belowServer + " server cli"},
}

// stricter has the packages that may import less than their layer.
var stricter = []layer{
	{"replica/consensus", "support/invariant support/fair core/command core/state replica/lessor"}, // no clock, disk or network
	{"zk/jute", "support/invariant"},
	{"etcd/rpc", "support"},
	{"admin/api", ""},
}

// outside has the folders beside internal.
var outside = []layer{
	{"cmd", "support config server cli"},
	{"embed", belowServer + " server"},
	{"bench", belowServer + " server cli testkit"},
	{"dev", "testkit/effort"},
	{"deploy", ""},
}

// isWithin reports whether a package is in or below one of the folders.
func isWithin(pkg, folders string) bool {
	pkg = strings.TrimPrefix(pkg, "internal/") + "/"
	return slices.ContainsFunc(strings.Fields(folders), func(folder string) bool { return strings.HasPrefix(pkg, folder+"/") })
}

// findLayer returns the row of a package.
func findLayer(pkg string) (layer, bool) {
	for _, row := range slices.Concat(stricter, layers, outside) {
		if isWithin(pkg, row.folder) {
			return row, true
		}
	}
	return layer{}, false
}

func TestLayersImportOnlyThoseAbove(t *testing.T) {
	above := ""
	for _, row := range layers {
		for pkg := range strings.FieldsSeq(row.may) {
			if !isWithin(pkg, above) {
				t.Errorf("%s may import %s, which is not above it", row.folder, pkg)
			}
		}
		above += " " + row.folder
	}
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
			if !ours || isWithin(pkg, row.folder+" "+row.may) {
				continue
			}
			out = append(out, finding{
				subject: f.dir + "->" + pkg, where: t.at(imp.Pos()),
				text: fmt.Sprintf("%s may not import %s (only: %s)", f.dir, pkg, row.may),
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
