package tidy

import (
	"go/ast"
	"slices"
)

// checkPropertySeeds finds property tests that let rapid pick a random seed.
func checkPropertySeeds(t *tree) []finding {
	var out []finding
	for _, f := range t.files {
		at := slices.IndexFunc(f.syntax.Imports, func(i *ast.ImportSpec) bool { return importPath(i) == "pgregory.net/rapid" })
		if at < 0 || f.dir == "internal/testkit/proptest" {
			continue
		}
		name := "rapid"
		if alias := f.syntax.Imports[at].Name; alias != nil {
			name = alias.Name
		}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && calls(call, name, "Check", "MakeCheck") {
				out = append(out, finding{subject: f.path, where: t.at(n.Pos()), text: "rapid picks a random seed: call proptest.Check"})
			}
			return true
		})
	}
	return out
}

// drawLiteral is the name of the variable in Go source, with its quotes.
const drawLiteral = `"OKAPI_DRAW"`

// drawReaders are the packages that may read OKAPI_DRAW.
var drawReaders = []string{"internal/testkit/effort", "dev/ci"}

// checkDrawReaders finds Go code that names OKAPI_DRAW in order to read it. Any test may set it.
func checkDrawReaders(t *tree) []finding {
	var out []finding
	for _, f := range t.files {
		if slices.Contains(drawReaders, f.dir) || !f.contains(drawLiteral) {
			continue
		}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				method, ok := n.Fun.(*ast.SelectorExpr)
				return !ok || method.Sel.Name != "Setenv"
			case *ast.BasicLit:
				if n.Value == drawLiteral {
					out = append(out, finding{subject: f.path, where: t.at(n.Pos()), text: "reads OKAPI_DRAW: ask internal/testkit/effort"})
				}
			}
			return true
		})
	}
	return out
}
