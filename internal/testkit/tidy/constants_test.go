package tidy

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"path"
	"strconv"
	"strings"
	"time"
)

// constants has the constants of the product, by package and name, such as internal/disk/wal.BatchBytesMax.
type constants map[string]sourceConstant

// sourceConstant is the expression of a constant, and its file.
type sourceConstant struct {
	expr ast.Expr
	file *file
}

// findConstants finds the constants of the product, also those inside functions. If a package has two with the same
// name, lookUp returns an error for them.
func findConstants(t *tree) constants {
	all := constants{}
	for _, f := range t.product() {
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			decl, ok := n.(*ast.GenDecl)
			if !ok || decl.Tok != token.CONST {
				return true
			}
			for _, spec := range decl.Specs {
				values := spec.(*ast.ValueSpec)
				for i, name := range values.Names {
					key := f.dir + "." + name.Name
					if _, twice := all[key]; twice || i >= len(values.Values) {
						all[key] = sourceConstant{}
						continue
					}
					all[key] = sourceConstant{values.Values[i], f}
				}
			}
			return true
		})
	}
	return all
}

// units are the constants of the standard library that the product's constants use.
var units = map[string]int64{
	"time.Nanosecond": int64(time.Nanosecond), "time.Microsecond": int64(time.Microsecond), "time.Millisecond": int64(time.Millisecond),
	"time.Second": int64(time.Second), "time.Minute": int64(time.Minute), "time.Hour": int64(time.Hour),
}

// evaluate computes a constant expression of a file. A file without a folder is for the marks in pages, which need no
// imports.
func (c constants) evaluate(e ast.Expr, in *file) (constant.Value, error) {
	switch e := e.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0), nil
	case *ast.ParenExpr:
		return c.evaluate(e.X, in)
	case *ast.UnaryExpr:
		x, err := c.evaluate(e.X, in)
		if err != nil {
			return nil, err
		}
		return constant.UnaryOp(e.Op, x, 0), nil
	case *ast.CallExpr: // a conversion
		if len(e.Args) == 1 {
			return c.evaluate(e.Args[0], in)
		}
	case *ast.BinaryExpr:
		x, err := c.evaluate(e.X, in)
		if err != nil {
			return nil, err
		}
		y, err := c.evaluate(e.Y, in)
		if err != nil {
			return nil, err
		}
		return applyOperator(x, e.Op, y), nil
	case *ast.Ident:
		return c.lookUp(in.dir + "." + e.Name)
	case *ast.SelectorExpr:
		name := fmt.Sprintf("%s.%s", e.X, e.Sel.Name)
		if unit, is := units[name]; is {
			return constant.MakeInt64(unit), nil
		}
		if in.dir == "" {
			return c.lookUpShort(name)
		}
		for _, i := range in.syntax.Imports {
			imported, err := strconv.Unquote(i.Path.Value)
			if dir, ours := strings.CutPrefix(imported, modulePath+"/"); err == nil && ours && path.Base(dir) == fmt.Sprint(e.X) {
				return c.lookUp(dir + "." + e.Sel.Name)
			}
		}
	}
	return nil, fmt.Errorf("%T cannot be computed here", e)
}

func applyOperator(x constant.Value, op token.Token, y constant.Value) constant.Value {
	switch op {
	case token.SHL, token.SHR:
		n, _ := constant.Uint64Val(y)
		return constant.Shift(x, op, uint(n))
	case token.QUO:
		if x.Kind() == constant.Int && y.Kind() == constant.Int {
			op = token.QUO_ASSIGN // go/constant's sign for a division of integers
		}
	}
	return constant.BinaryOp(x, op, y)
}

// lookUpShort returns the value of a constant below internal that is named as in Go source, such as state.levelsMax.
func (c constants) lookUpShort(short string) (constant.Value, error) {
	var names []string
	suffix := "/" + short
	for name := range c {
		if strings.HasPrefix(name, "internal/") && strings.HasSuffix(name, suffix) {
			names = append(names, name)
		}
	}
	if len(names) != 1 {
		return nil, fmt.Errorf("%d constants below internal are named %s, want one", len(names), short)
	}
	return c.lookUp(names[0])
}

// lookUp returns the value of a constant.
func (c constants) lookUp(name string) (constant.Value, error) {
	found, known := c[name]
	switch {
	case !known:
		return nil, fmt.Errorf("there is no constant %s", name)
	case found.expr == nil:
		return nil, fmt.Errorf("the constant %s is there twice, or has no value of its own", name)
	}
	return c.evaluate(found.expr, found.file)
}
