package main

import (
	_ "embed"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// defect is one small change of the source.
type defect struct {
	Number         int
	Kind           kind
	File, Function string
	Line           int
	// Code is the statement or condition that is changed.
	Code string
}

func (d *defect) String() string {
	return fmt.Sprintf("%s:%d %s: %s: %s", d.File, d.Line, d.Function, d.Kind, d.Code)
}

// kind says what a defect changes.
type kind string

const (
	dropped kind = "left out"
	negated kind = "negated"
	ignored kind = "part of a condition ignored"
	edge    kind = "wrong if both sides are equal"
)

//go:embed switch.go.txt
var switchSource string

const switchPackage = "github.com/okapi-kv/okapi/internal/mutant"

// notProduct has the packages that only tests and generated code use.
var notProduct = []string{"internal/testkit/", "internal/etcd/recipepb/", "internal/support/invariant/"}

// rewriteTree puts the defects into the source below tree.
func rewriteTree(tree string) (all []defect, err error) {
	err = filepath.WalkDir(filepath.Join(tree, "internal"), func(path string, e fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		name, err := filepath.Rel(tree, path)
		if err != nil || slices.ContainsFunc(notProduct, func(p string) bool { return strings.HasPrefix(name, p) }) {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		changed, defects, err := rewrite(name, source, len(all))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		all = append(all, defects...)
		return os.WriteFile(path, changed, 0o644)
	})
	if err != nil {
		return nil, err
	}
	target := filepath.Join(tree, "internal/mutant")
	if err := os.Mkdir(target, 0o755); err != nil {
		return nil, err
	}
	return all, os.WriteFile(filepath.Join(target, "switch.go"), []byte(switchSource), 0o644)
}

// rewriter puts switches into one file.
type rewriter struct {
	source   []byte
	file     *token.File
	name     string
	function string
	first    int
	defects  []defect
	edits    []edit
}

// edit puts text around a piece of the source.
type edit struct {
	from, to      int
	before, after string
}

// rewrite returns the source with switches, and their defects. The first one has the number first.
func rewrite(name string, source []byte, first int) (changed []byte, defects []defect, err error) {
	set := token.NewFileSet()
	parsed, err := parser.ParseFile(set, name, source, parser.ParseComments)
	if err != nil {
		return nil, nil, err
	}
	r := &rewriter{source: source, file: set.File(parsed.FileStart), name: name, first: first}
	for _, d := range parsed.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil {
			r.functionBody(f)
		}
	}
	if len(r.edits) == 0 {
		return source, nil, nil
	}
	r.edits = append(r.edits, edit{
		from:   r.file.Offset(parsed.Name.End()),
		to:     r.file.Offset(parsed.Name.End()),
		before: "; import mutant_ \"" + switchPackage + "\"",
	})
	return r.apply(), r.defects, nil
}

// apply makes the edits. Two edits never overlap in part: one is inside the other, or they are apart. If two have the
// same place, the later one is outside.
func (r *rewriter) apply() []byte {
	before, after := map[int]string{}, map[int]string{}
	slices.SortStableFunc(r.edits, func(a, b edit) int { return (a.to - a.from) - (b.to - b.from) })
	for _, e := range r.edits { // from the inside to the outside
		before[e.from] = e.before + before[e.from]
		after[e.to] += e.after
	}
	var out []byte
	for i := range len(r.source) + 1 {
		out = append(append(out, after[i]...), before[i]...)
		if i < len(r.source) {
			out = append(out, r.source[i])
		}
	}
	return out
}

func (r *rewriter) text(n ast.Node) string {
	return string(r.source[r.file.Offset(n.Pos()):r.file.Offset(n.End())])
}

// add notes a defect, and puts text around n. The text gets the number of the defect.
func (r *rewriter) add(k kind, n ast.Node, before, after string) {
	number := r.first + len(r.defects)
	r.defects = append(r.defects, defect{
		Number: number, Kind: k, File: r.name, Function: r.function, Line: r.file.Line(n.Pos()),
		Code: strings.Join(strings.Fields(r.text(n)), " "),
	})
	r.edits = append(r.edits, edit{r.file.Offset(n.Pos()), r.file.Offset(n.End()), fmt.Sprintf(before, number), after})
}

func (r *rewriter) functionBody(f *ast.FuncDecl) {
	r.function = f.Name.Name
	if f.Recv != nil {
		r.function = strings.TrimPrefix(r.text(f.Recv.List[0].Type), "*") + "." + r.function
	}
	ast.Inspect(f.Body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.IfStmt:
			r.condition(n.Cond)
			r.add(negated, n.Cond, "mutant_.Not(%d, ", ")")
		case *ast.BlockStmt:
			r.statements(n.List)
		case *ast.CaseClause:
			r.statements(n.Body)
		case *ast.CommClause:
			r.statements(n.Body)
		}
		return true
	})
}

// condition adds the defects of the parts of a condition.
func (r *rewriter) condition(e ast.Expr) {
	switch e := e.(type) {
	case *ast.ParenExpr:
		r.condition(e.X)
	case *ast.BinaryExpr:
		switch e.Op {
		case token.LAND:
			r.add(ignored, e.Y, "(!mutant_.Keeps(%d) || ", ")")
		case token.LOR:
			r.add(ignored, e.Y, "(mutant_.Keeps(%d) && (", "))")
		case token.LSS, token.GTR, token.LEQ, token.GEQ:
			if !hasEffect(e) {
				r.add(edge, e, "mutant_.Edge(%d, ", ", ("+r.text(e.X)+") == ("+r.text(e.Y)+"))")
			}
			return
		default:
			return
		}
		r.condition(e.X)
		r.condition(e.Y)
	}
}

// hasEffect reports whether it may matter that the expression is computed twice.
func hasEffect(e ast.Expr) bool {
	found := false
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			name, ok := n.Fun.(*ast.Ident)
			found = found || !ok || !slices.Contains([]string{"len", "cap", "int", "int64", "uint64"}, name.Name)
		case *ast.FuncLit:
			found = true
		case *ast.UnaryExpr:
			found = found || n.Op == token.ARROW
		}
		return !found
	})
	return found
}

// unchecked has calls whose absence ends in a deadlock, or only changes a log line. A test need not notice these.
var unchecked = []string{"Lock", "Unlock", "Done", "Wait", "Close", "close", "Grow", "panic", "Assert", "Debug", "Info", "Warn", "Error"}

// statements adds the defects that leave out a statement.
func (r *rewriter) statements(list []ast.Stmt) {
	for _, s := range list {
		switch s := s.(type) {
		case *ast.ExprStmt:
			call, ok := s.X.(*ast.CallExpr)
			if !ok {
				continue
			}
			name := r.text(call.Fun)
			if slices.Contains(unchecked, name[strings.LastIndexByte(name, '.')+1:]) {
				continue
			}
		case *ast.AssignStmt:
			if s.Tok == token.DEFINE || r.text(s.Lhs[0]) == "_" {
				continue
			}
		case *ast.IncDecStmt, *ast.SendStmt:
		default:
			continue
		}
		r.add(dropped, s, "if mutant_.Keeps(%d) { ", " }")
	}
}
