package mutants

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestCompiles type checks the packages that mutants change, with their changes. A mutant that does not compile proves
// nothing: each checker "catches" it.
func TestCompiles(t *testing.T) {
	effort.OnlyLong(t)
	all, err := readAll()
	if err != nil {
		t.Fatal(err)
	}
	c, err := newCompiler()
	if err != nil {
		t.Fatal(err)
	}
	for i := range all {
		changed, err := all[i].apply()
		if err != nil {
			continue // TestApply reports it
		}
		for dir := range folders(changed) {
			if err := c.check(dir, changed); err != nil {
				t.Errorf("test/mutants/%s.mutant does not compile: %v", all[i].name, err)
			}
		}
	}
}

// folders returns the folders of the product's module that files are in.
func folders(files map[string]string) map[string]bool {
	dirs := make(map[string]bool)
	for file := range files {
		if strings.HasPrefix(file, "internal/") {
			dirs[path.Dir(file)] = true
		}
	}
	return dirs
}

// compiler type checks single packages. What they import comes from the build cache.
type compiler struct {
	files    *token.FileSet
	imports  types.Importer
	unedited map[string]*ast.File
}

func newCompiler() (*compiler, error) {
	list := exec.Command("go", "list", "-export", "-deps", "-json=ImportPath,Export", "./internal/...")
	list.Dir = root
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	}
	exports := make(map[string]string)
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct{ ImportPath, Export string }
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("read the list of packages: %w", err)
		}
		exports[p.ImportPath] = p.Export
	}
	c := &compiler{files: token.NewFileSet(), unedited: make(map[string]*ast.File)}
	c.imports = importer.ForCompiler(c.files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	return c, nil
}

// check type checks the package in a folder. changed has the new text of changed files.
func (c *compiler) check(dir string, changed map[string]string) error {
	names, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
	if err != nil {
		return fmt.Errorf("list files: %w", err)
	}
	var parsed []*ast.File
	for _, name := range names {
		base := filepath.Base(name)
		if fits, err := build.Default.MatchFile(filepath.Dir(name), base); err != nil || !fits || strings.HasSuffix(base, "_test.go") {
			continue
		}
		f, err := c.parse(name, changed[path.Join(dir, base)])
		if err != nil {
			return err
		}
		parsed = append(parsed, f)
	}
	_, err = (&types.Config{Importer: c.imports}).Check(dir, c.files, parsed, nil)
	return err
}

// parse parses a file, or its new text unless that is empty.
func (c *compiler) parse(name, text string) (*ast.File, error) {
	if text != "" {
		return parser.ParseFile(c.files, name, text, 0)
	}
	f := c.unedited[name]
	if f == nil {
		var err error
		if f, err = parser.ParseFile(c.files, name, nil, 0); err != nil {
			return nil, err
		}
		c.unedited[name] = f
	}
	return f, nil
}
