package tidy

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
)

// No text may tell an operator to delete or replace data that may be the last copy. "A new --data-dir" keeps the old
// one.
var (
	dangerous = regexp.MustCompile("(?i)(?:empty `?--data-dir|empty data director|rm -rf|\\b(?:delete|remove|empty) (?:(?:it|them|the|this|its|their|all) )(?:former |old )?(?:data|volumes?|folder|directory|copy|file)\\b|delete (?:it|them)\\b|restart this member to bootstrap)")
	// dangerousWords has a word of each alternative of dangerous.
	dangerousWords = []string{"empty ", "rm -rf", "delete ", "remove ", "restart "}
	// keeps matches the advice to keep data, and not the word ZooKeeper.
	keeps = regexp.MustCompile(`\b[Kk]eep (?:the|its|this)\b|\bAdviceKeepDirectory\b`)
	// lineJoin removes the places where a string constant continues, as gofmt writes them.
	lineJoin = strings.NewReplacer(`" + "`, "", `"+ "`, "", `"+"`, "", "` + \"", "", "`+ \"", "", "`+\"", "", "\" + `", "", "\"+ `", "", "\"+`", "")
)

// allowed has the texts that may say so: a part of each text, and the reason.
var allowed = map[string]string{
	"Now start the member with an empty --data-dir": "a new member, which a cluster with data has just added",
	"delete them if nothing is missing":             "it names the check",
	"If nothing is missing, delete":                 "it names the check",
	"rejoins [may delete its data instead]":         "it warns of what okapi does",
	"only an empty directory can get a TTL":         "a directory of etcd's version 2 API",
}

// withoutCommentLines returns Go source without the lines that are only a comment.
func withoutCommentLines(source string) string {
	var kept strings.Builder
	for line := range strings.Lines(source) {
		if !strings.HasPrefix(strings.TrimSpace(line), "//") {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

// inOneLine joins string constants and sentences that continue on the next line.
func inOneLine(text string) string {
	return lineJoin.Replace(strings.Join(strings.Fields(text), " "))
}

// dangerousAdvice returns the sentences of a text that advise to delete data, except for those in allowed.
func dangerousAdvice(text string) (found []string) {
	sentences := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(".;:|", r) })
	for _, one := range sentences {
		if !containsAny(strings.ToLower(one), dangerousWords...) || !dangerous.MatchString(one) {
			continue
		}
		known := false
		for part := range allowed { // The order does not matter.
			known = known || strings.Contains(one, part)
		}
		if !known {
			found = append(found, strings.TrimSpace(one))
		}
	}
	return found
}

// forgetsOldDirectory reports whether a text advises a new data directory, and no nearby words say to keep the old one.
func forgetsOldDirectory(text string) bool {
	const near = 250
	parts := strings.Split(text, "with a new data directory")
	for i := 1; i < len(parts); i++ {
		around := parts[i-1][max(0, len(parts[i-1])-near):] + parts[i][:min(near, len(parts[i]))]
		if !keeps.MatchString(around) {
			return true
		}
	}
	return false
}

// TestAdviceKeepsData checks all texts of okapi and its documentation that operators read.
func TestAdviceKeepsData(t *testing.T) {
	root, used := os.DirFS("../../.."), map[string]bool{}
	for _, folder := range []string{"internal", "deploy", "docs", "README.md"} {
		err := fs.WalkDir(root, folder, func(name string, entry fs.DirEntry, err error) error {
			if err == nil && slices.Contains([]string{"node_modules", "adr", "internals"}, entry.Name()) {
				return fs.SkipDir
			}
			texts := []string{".go", ".md", ".yaml", ".txt", ".tpl", ".service"}
			if err != nil || entry.IsDir() || strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/") || !slices.ContainsFunc(texts, func(end string) bool { return strings.HasSuffix(name, end) }) {
				return err
			}
			content, err := fs.ReadFile(root, name)
			text := string(content)
			if strings.HasSuffix(name, ".go") {
				text = withoutCommentLines(text)
			} else {
				text = pagetest.WithoutMarks(text)
			}
			text = inOneLine(text)
			for part := range allowed { // The order does not matter.
				used[part] = used[part] || strings.Contains(text, part)
			}
			if forgetsOldDirectory(text) {
				t.Errorf("%s advises a new data directory: say to keep the old one", name)
			}
			for _, one := range dangerousAdvice(text) {
				t.Errorf("%s: %q: the data may be the last copy: say how to keep them (a new --data-dir), or give the reason in advice_test.go", name, one)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for part := range allowed { // The order does not matter.
		if !used[part] {
			t.Errorf("nothing says %q any more: remove it from advice_test.go", part)
		}
	}
	if dangerousAdvice(inOneLine("to join the others, start it with an empty \" +\n\t\"--data-dir")) == nil || dangerousAdvice("start it with a new --data-dir") != nil {
		t.Error("dangerous advice is not told from harmless advice")
	}
}
