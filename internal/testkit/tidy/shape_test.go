package tidy

import (
	"bytes"
	"fmt"
	"go/ast"
	"slices"
	"strings"
	"unicode/utf8"
)

// The limits.
const (
	maxFunctionLines    = 70
	maxColumns          = 160
	maxStringColumns    = 80
	maxFileLines        = 800
	maxParameters       = 5
	maxInterface        = 5
	maxInterfaceWithWhy = 8
)

// checkFunctionLength counts the lines from "func" to the closing brace. A switch whose cases all are one call, return
// or assignment is a table, and counts as one line. So does a composite literal without a function of several lines.
func checkFunctionLength(t *tree) []finding {
	var out []finding
	funcs(t.code(), func(f *file, fn *ast.FuncDecl) {
		length := t.lines(fn.Pos(), fn.End())
		if length <= maxFunctionLines {
			return
		}
		ast.Inspect(fn, func(n ast.Node) bool {
			if !isTable(n) && !t.isPlainLiteral(n) {
				return true
			}
			length -= t.lines(n.Pos(), n.End()) - 1
			return false
		})
		if length > maxFunctionLines {
			out = append(out, finding{
				subject: funcName(f, fn), where: t.at(fn.Pos()), value: length,
				text: fmt.Sprintf("%s has %d lines, more than %d", fn.Name.Name, length, maxFunctionLines),
			})
		}
	})
	return out
}

func (t *tree) isPlainLiteral(n ast.Node) bool {
	if _, is := n.(*ast.CompositeLit); !is {
		return false
	}
	for inner := range ast.Preorder(n) {
		if _, is := inner.(*ast.FuncLit); is && t.lines(inner.Pos(), inner.End()) > 1 {
			return false
		}
	}
	return true
}

// checkLineWidth counts a tab as four columns. A string counts for at most maxStringColumns of a line, so that a
// message can stay whole for those who search for it.
func checkLineWidth(t *tree) []finding {
	var out []finding
	for _, f := range t.code() {
		if f.nested {
			continue
		}
		excused := map[int]int{}
		for n := range ast.Preorder(f.syntax) {
			if text, is := n.(*ast.BasicLit); is && len(text.Value) > maxStringColumns {
				for i, part := range strings.Split(text.Value, "\n") {
					excused[t.fset.Position(text.Pos()).Line+i] += max(0, len(part)-maxStringColumns)
				}
			}
		}
		for i, line := range strings.Split(string(f.source), "\n") {
			if width := utf8.RuneCountInString(line) + 3*strings.Count(line, "\t"); width-excused[i+1] > maxColumns {
				out = append(out, finding{
					subject: f.path, where: fmt.Sprintf("%s:%d", f.path, i+1), text: fmt.Sprintf("%d columns, more than %d", width, maxColumns),
				})
			}
		}
	}
	return out
}

// isTable returns whether n is such a switch.
func isTable(n ast.Node) bool {
	var body *ast.BlockStmt
	switch n := n.(type) {
	case *ast.SwitchStmt:
		body = n.Body
	case *ast.TypeSwitchStmt:
		body = n.Body
	default:
		return false
	}
	for _, clause := range body.List {
		statements := clause.(*ast.CaseClause).Body
		if len(statements) > 1 || (len(statements) == 1 && !isSimple(statements[0])) {
			return false
		}
	}
	return true
}

func isSimple(s ast.Stmt) bool {
	switch s.(type) {
	case *ast.ExprStmt, *ast.ReturnStmt, *ast.AssignStmt:
		return true
	}
	return false
}

func checkFileLength(t *tree) []finding {
	var out []finding
	for _, f := range t.files {
		if lines := bytes.Count(f.source, []byte("\n")); !f.generated && lines > maxFileLines {
			out = append(out, finding{subject: f.path, value: lines, text: fmt.Sprintf("%d lines, more than %d", lines, maxFileLines)})
		}
	}
	return out
}

// checkParameters counts the parameters of functions and of the methods of interfaces.
func checkParameters(t *tree) []finding {
	var out []finding
	judge := func(f *file, name string, typ *ast.FuncType) {
		if n := typ.Params.NumFields(); n > maxParameters {
			out = append(out, finding{
				subject: name, where: t.at(typ.Pos()), value: n,
				text: fmt.Sprintf("%s has %d parameters, more than %d", name, n, maxParameters),
			})
		}
	}
	funcs(t.code(), func(f *file, fn *ast.FuncDecl) { judge(f, funcName(f, fn), fn.Type) })
	types(t.code(), func(f *file, spec *ast.TypeSpec, _ *ast.CommentGroup) {
		iface, ok := spec.Type.(*ast.InterfaceType)
		if !ok {
			return
		}
		for _, m := range iface.Methods.List {
			if typ, ok := m.Type.(*ast.FuncType); ok && len(m.Names) > 0 {
				judge(f, f.dir+"."+spec.Name.Name+"."+m.Names[0].Name, typ)
			}
		}
	})
	return out
}

// checkInterfaceSize counts methods. An embedded interface of the same package counts with all its methods, one of
// another package as one. A larger interface needs a line "tidy: …" with the reason in its doc.
func checkInterfaceSize(t *tree) []finding {
	var out []finding
	known := map[string]*ast.InterfaceType{}
	types(t.code(), func(f *file, spec *ast.TypeSpec, _ *ast.CommentGroup) {
		if iface, ok := spec.Type.(*ast.InterfaceType); ok {
			known[f.dir+"."+spec.Name.Name] = iface
		}
	})
	types(t.code(), func(f *file, spec *ast.TypeSpec, doc *ast.CommentGroup) {
		iface, ok := spec.Type.(*ast.InterfaceType)
		if !ok {
			return
		}
		limit := maxInterface
		if hasReason(doc) {
			limit = maxInterfaceWithWhy
		}
		if n := methodCount(f.dir, iface, known); n > limit {
			out = append(out, finding{
				subject: f.dir + "." + spec.Name.Name, where: t.at(spec.Pos()), value: n,
				text: fmt.Sprintf("interface %s has %d methods, more than %d (up to %d with a line \"tidy: why\" in its doc)",
					spec.Name.Name, n, limit, maxInterfaceWithWhy),
			})
		}
	})
	return out
}

func methodCount(dir string, iface *ast.InterfaceType, known map[string]*ast.InterfaceType) int {
	n := 0
	for _, m := range iface.Methods.List {
		switch typ := m.Type.(type) {
		case *ast.FuncType:
			n += len(m.Names)
		case *ast.Ident:
			if embedded, ok := known[dir+"."+typ.Name]; ok && embedded != iface {
				n += methodCount(dir, embedded, known)
			}
		case *ast.SelectorExpr:
			n++
		}
	}
	return n
}

func hasReason(doc *ast.CommentGroup) bool {
	if doc == nil {
		return false
	}
	return slices.ContainsFunc(doc.List, func(c *ast.Comment) bool {
		why, ok := strings.CutPrefix(c.Text, "// tidy: ")
		return ok && strings.TrimSpace(why) != ""
	})
}
