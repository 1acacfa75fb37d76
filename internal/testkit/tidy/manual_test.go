package tidy

import (
	"fmt"
	"io/fs"
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"
)

// The budgets of the manual, in words as wc -w counts them.
const (
	manualWordsMax = 45_000
	// frontWordsMax is for the README and for the changelog.
	frontWordsMax = 899
)

var (
	userPage = regexp.MustCompile(`^(README.*|CHANGELOG|SECURITY|recipes/.*README|docs/(operating/|compat/)?[^/]+)\.md$`)
	// paraphrase matches what nobody searches for: write ACL, CA, CPU, directory, permissions, automatically, again.
	paraphrase = regexp.MustCompile(`(?i)\b(access lists?|authorit(y|ies)|processors?|rights|by (itself|themselves)|anew|mend(s|ed)?)\b`)
	namedTest  = regexp.MustCompile("`((?:Test|Benchmark|Fuzz)[A-Z]\\w*)`")
	namedPath  = regexp.MustCompile("`((?:internal|test|dev|deploy|docs|bench|cmd|embed|recipes|\\.ci)/[a-z\\d_./-]+)`")
	// citedPage matches a page that a message, a chart or an alert rule links to.
	citedPage = regexp.MustCompile(`(?:\bdocs/|Docs ?\+ ?")([\w/-]+\.md(?:#[\w-]+)?)`)
)

// pages returns the names and texts of all Markdown files.
func (t *tree) pages() iter.Seq2[string, string] {
	return func(yield func(name, text string) bool) {
		for _, name := range t.texts {
			if path.Ext(name) != ".md" {
				continue
			}
			if text, err := fs.ReadFile(t.fsys, name); err == nil && !yield(name, string(text)) {
				return
			}
		}
	}
}

// checkManual checks the length and the vocabulary of the user pages. Generated pages have no budget.
func checkManual(t *tree) (out []finding) {
	total := 0
	for name, text := range t.pages() {
		if !userPage.MatchString(name) {
			continue
		}
		words := len(strings.Fields(text))
		if !strings.Contains(text, "\n<!-- Made from ") {
			total += words
		}
		if (name == "README.md" || name == "CHANGELOG.md") && words > frontWordsMax {
			out = append(out, finding{subject: name, where: name, text: fmt.Sprintf("%d words, want at most %d", words, frontWordsMax)})
		}
		if name != "docs/performance.md" && strings.Contains(text, "dev/show") {
			out = append(out, finding{subject: name, where: name, text: "dev/show is for developers"})
		}
		for number, line := range withoutFences(text) {
			if word := paraphrase.FindString(link.ReplaceAllString(line, "")); word != "" {
				out = append(out, finding{subject: name, where: fmt.Sprintf("%s:%d", name, number+1), text: word + ": use the field's term"})
			}
		}
	}
	if total > manualWordsMax {
		out = append(out, finding{subject: "docs", text: fmt.Sprintf("the user pages have %d words, want at most %d", total, manualWordsMax)})
	}
	return out
}

// checkNamedInPages finds the tests and paths that a page names, and that do not exist. A test of another project
// counts if the source that runs it has its name.
func checkNamedInPages(t *tree) (out []finding) {
	for name, text := range t.pages() {
		for _, m := range namedTest.FindAllStringSubmatch(text, -1) {
			if !slices.ContainsFunc(t.files, func(f *file) bool { return f.test && f.contains("func "+m[1]+"(") || f.nested && f.contains(`"`+m[1]) }) {
				out = append(out, finding{subject: name, where: name, text: m[1] + " is not there"})
			}
		}
		for _, m := range namedPath.FindAllStringSubmatch(text, -1) {
			if t.follow(".", m[1]) != "" && t.follow(name, m[1]) != "" {
				out = append(out, finding{subject: name, where: name, text: m[1] + " is not there"})
			}
		}
	}
	return out
}

// checkCitedPages finds dead links to the manual in the program and in what deploys it.
func checkCitedPages(t *tree) (out []finding) {
	look := func(name, text string) {
		for _, m := range citedPage.FindAllStringSubmatch(text, -1) {
			if problem := t.follow(".", "docs/"+m[1]); problem != "" {
				out = append(out, finding{subject: name, where: name, text: m[1] + ": " + problem})
			}
		}
	}
	for _, f := range t.files {
		if !f.test && f.contains(".md") {
			look(f.path, string(f.source))
		}
	}
	for _, name := range t.texts {
		if text, err := fs.ReadFile(t.fsys, name); err == nil && strings.HasPrefix(name, "deploy/") {
			look(name, string(text))
		}
	}
	return out
}
