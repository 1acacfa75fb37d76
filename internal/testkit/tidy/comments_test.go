package tidy

import (
	"fmt"
	"go/ast"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"unicode/utf8"
)

// commentColumnsMax is where a line of a comment ends. A tab takes four columns.
const commentColumnsMax = 120

// phrases are the commonest ones that make a reader read twice, with what to write in their place.
var phrases = []struct {
	// part is in each comment that text matches, in lower case. It spares most comments the slow regular expression.
	part    string
	text    *regexp.Regexp
	instead string
}{
	{"who", regexp.MustCompile(`(^|[.;:] )Who(ever)? [a-z' ]+[^?]*$`), "begin with the noun: a client that …"},
	{"whoever", regexp.MustCompile(`(?i)\bwhoever\b`), "the noun: the caller, the member"},
	{" he", regexp.MustCompile(`(?i)\bhe\b`), "it, the client, the user"},
	{" hi", regexp.MustCompile(`(?i)\b(him|his)\b`), "it, the client, the user"},
	{"anew", regexp.MustCompile(`(?i)\banew\b`), "again"},
	{"so many", regexp.MustCompile(`(?i)\bso many\b`), "a number: n bytes"},
	{"but for", regexp.MustCompile(`(?i)\bbut for\b`), "except"},
	{"as of which", regexp.MustCompile(`(?i)\bas of which\b`), "since"},
	{"body who", regexp.MustCompile(`(?i)\b(nobody|somebody) whom?\b`), "no client that, a client that"},
	{"office", regexp.MustCompile(`(?i)\boffice\b`), "leadership"},
	{"door", regexp.MustCompile(`(?i)\bdoors?\b`), "protocol server"},
}

// checkComments finds lines of comments that are too long, and the phrases, in the code of the product.
func checkComments(t *tree) []finding {
	var out []finding
	for _, f := range t.product() {
		for number, line := range strings.Split(string(f.source), "\n") {
			columns := utf8.RuneCountInString(line) + 3*strings.Count(line, "\t")
			if text := strings.TrimSpace(line); strings.HasPrefix(text, "// ") && columns > commentColumnsMax {
				out = append(out, finding{
					subject: f.path, where: fmt.Sprintf("%s:%d", f.path, number+1), value: columns,
					text: fmt.Sprintf("a comment of %d columns, at most %d", columns, commentColumnsMax),
				})
			}
		}
		for _, group := range f.syntax.Comments {
			for _, c := range group.List {
				text, lower := strings.TrimPrefix(c.Text, "// "), strings.ToLower(c.Text)
				for _, p := range phrases {
					if !strings.Contains(lower, p.part) {
						continue
					}
					if found := p.text.FindString(text); found != "" {
						out = append(out, finding{subject: f.path, where: t.at(c.Pos()), text: fmt.Sprintf("%q in a comment; write %s", found, p.instead)})
					}
				}
			}
		}
	}
	return out
}

var (
	// namedFile is a Go file that a text names, perhaps with folders before it.
	namedFile = regexp.MustCompile(`(?:^|[^\w/.*-])((?:[a-z][\w-]*/)*[a-z][a-z0-9_]*\.go)\b`)
	// namedDeclaration is an exported name of a package in backquotes. One letter is a placeholder: server.N.
	namedDeclaration = regexp.MustCompile("`([a-z][a-z0-9]*)\\.([A-Z]\\w+)(?:\\.(\\w+))?(?:\\(\\))?`")
)

// checkNames finds files and exported names of this project that a page or a package doc mentions, and that are not
// there. The pages of docs/compat name files and classes of etcd and ZooKeeper.
func checkNames(t *tree) []finding {
	files, folders, packages, declared := map[string]bool{}, map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, f := range t.files {
		for name := f.path; ; {
			files[name] = true
			folder, rest, below := strings.Cut(name, "/")
			if !below {
				break
			}
			folders[folder] = true
			name = rest
		}
		packages[f.syntax.Name.Name] = true
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok && id.IsExported() {
				declared[f.syntax.Name.Name+"."+id.Name] = true
			}
			return true
		})
	}
	var out []finding
	look := func(subject, where, text string) {
		if !containsAny(text, ".go", "`") {
			return
		}
		for _, m := range namedFile.FindAllStringSubmatch(text, -1) {
			folder, _, below := strings.Cut(m[1], "/")
			if !files[m[1]] && (!below || folders[folder]) {
				out = append(out, finding{subject: subject, where: where, text: m[1] + " is not there"})
			}
		}
		for _, m := range namedDeclaration.FindAllStringSubmatch(text, -1) {
			if packages[m[1]] && !declared[m[1]+"."+m[2]] {
				out = append(out, finding{subject: subject, where: where, text: m[1] + "." + m[2] + " is not there"})
			}
		}
	}
	for _, f := range t.files {
		if f.syntax.Doc != nil {
			look(f.path, t.at(f.syntax.Doc.Pos()), f.syntax.Doc.Text())
		}
	}
	for _, name := range t.texts {
		if path.Ext(name) != ".md" || name == "CHANGELOG.md" || path.Dir(name) == "docs/compat" {
			continue
		}
		text, err := fs.ReadFile(t.fsys, name)
		if err != nil {
			continue
		}
		for number, line := range strings.Split(string(text), "\n") {
			look(name, fmt.Sprintf("%s:%d", name, number+1), line)
		}
	}
	return out
}
