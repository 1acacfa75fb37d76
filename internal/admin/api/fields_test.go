package api

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// TestFieldsStay: programs that use the HTTP API or -o json depend on the names of the fields and on some values.
// testdata/fields.txt has all of them. Lines may be added to it, but none may change.
func TestFieldsStay(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.TypeSpec:
				if s, is := n.Type.(*ast.StructType); is {
					for _, field := range s.Fields.List {
						for _, name := range field.Names {
							if field.Tag != nil {
								all = append(all, n.Name.Name+"."+name.Name+" "+field.Tag.Value)
							}
						}
					}
				}
			case *ast.ValueSpec:
				for i, name := range n.Names {
					if i < len(n.Values) {
						if text, is := n.Values[i].(*ast.BasicLit); is && text.Kind == token.STRING {
							all = append(all, name.Name+" = "+text.Value)
						}
					}
				}
			}
			return true
		})
	}
	slices.Sort(all)
	goldenfile.Compare(t, "testdata/fields.txt", strings.Join(all, "\n")+"\n", "Accept new names only: renaming or removing one breaks programs that use the API.")
}
