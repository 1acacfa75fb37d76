package tidy

import (
	"go/ast"
	"go/token"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

const troubleshootingPage = "docs/operating/troubleshooting.md"

// etcdErrors are the quoted errors whose text is in etcd's module. One counts only if the product names it.
var etcdErrors = map[string]error{
	"ErrGRPCAuthFailed":       rpctypes.ErrGRPCAuthFailed,
	"ErrGRPCCompacted":        rpctypes.ErrGRPCCompacted,
	"ErrGRPCNoSpace":          rpctypes.ErrGRPCNoSpace,
	"ErrGRPCPermissionDenied": rpctypes.ErrGRPCPermissionDenied,
	"ErrGRPCRequestTooLarge":  rpctypes.ErrGRPCRequestTooLarge,
	"ErrGRPCTimeout":          rpctypes.ErrGRPCTimeout,
	"ErrGRPCUserEmpty":        rpctypes.ErrGRPCUserEmpty,
}

// TestTroubleshootingMessages checks that each third-level heading of the page quotes a message of the product.
// Operators search the page for the text that they see, so a reworded message needs a new heading.
func TestTroubleshootingMessages(t *testing.T) {
	tree := project(t)
	page, err := fs.ReadFile(tree.fsys, troubleshootingPage)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(page), "\n### ") {
		t.Fatalf("%s has no messages", troubleshootingPage)
	}
	for _, heading := range tree.unknownMessages(string(page)) {
		t.Errorf("%s: no string of the product contains %q", troubleshootingPage, heading)
	}
}

func TestUnknownMessages(t *testing.T) {
	tree, err := load(fstest.MapFS{
		"internal/a/a.go":         {Data: []byte("package a\n// in a comment\nvar a, b = \"port %d is \" +\n`in use`, \"no \" + name + \" here\"")},
		"internal/a/a_test.go":    {Data: []byte("package a\nvar c = `in a test`")},
		"internal/testkit/b/b.go": {Data: []byte("package b\nvar d = `in a fake`")},
	})
	if err != nil {
		t.Fatal(err)
	}
	for heading, want := range map[string]bool{
		"port … is in use": true, "no … here": true,
		"port … is taken": false, "in use…port": false, "port … here": false, "in a comment": false, "in a test": false, "in a fake": false,
	} {
		if got := len(tree.unknownMessages("### `"+heading+"`\n")) == 0; got != want {
			t.Errorf("%q is known: %t, want %t", heading, got, want)
		}
	}
}

// unknownMessages returns the third-level headings of a page that no string of the product contains.
func (t *tree) unknownMessages(page string) (unknown []string) {
	for line := range strings.Lines(page) {
		if heading, ok := strings.CutPrefix(line, "### "); ok {
			unknown = append(unknown, strings.Trim(heading, "`\n"))
		}
	}
	for _, f := range t.product() {
		if !strings.HasPrefix(f.path, "internal/") || strings.HasPrefix(f.path, "internal/testkit/") {
			continue
		}
		ast.Inspect(f.syntax, func(node ast.Node) bool {
			if text := literalText(node); text != "" {
				unknown = slices.DeleteFunc(unknown, func(heading string) bool { return containsMessage(text, heading) })
			}
			return true
		})
	}
	return unknown
}

// literalText returns the text of a string literal or an etcd error, or the joined literals of a concatenation.
func literalText(node ast.Node) string {
	switch node := node.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(node.Value); err == nil {
			return text
		}
	case *ast.SelectorExpr:
		if err := etcdErrors[node.Sel.Name]; err != nil {
			return err.Error()
		}
	case *ast.BinaryExpr:
		if node.Op == token.ADD {
			return literalText(node.X) + literalText(node.Y)
		}
	}
	return ""
}

// containsMessage reports whether text contains the heading, in which "…" matches anything.
func containsMessage(text, heading string) (found bool) {
	for part := range strings.SplitSeq(heading, "…") {
		if _, text, found = strings.Cut(text, part); !found {
			return false
		}
	}
	return true
}
