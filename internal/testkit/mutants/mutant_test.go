package mutants

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// root is the root of the project.
const root = "../../.."

// mutant is a planted defect, as its file describes it.
type mutant struct {
	name string
	// breaks says what the defect is, and promise which promise it breaks.
	breaks, promise string
	// area is the kind of promise: one of areas.
	area string
	// pkg is the package whose tests must notice it, and tests the pattern of their names. For the simulator, pkg is
	// empty.
	pkg, tests string
	changes    []change
}

// areas are the kinds of promises. "formats" stands for released formats, feature levels and compatibility with
// released commits.
var areas = []string{"durability", "consensus", "permissions", "formats", "other"}

// change replaces one text in a file by another. Both are whole lines.
type change struct{ file, before, after string }

// simulator is the name of the simulator's seeds as a checker.
const simulator = "sim"

// checker returns the name of the checker that must notice the mutant.
func (m *mutant) checker() string {
	if m.pkg == "" {
		return simulator
	}
	return m.pkg + " " + m.tests
}

var errForm = errors.New("not the form of a mutant: see CONTRIBUTING.md")

// The lines that begin a change, and that separate the old text from the new one.
const (
	beginMark  = "--- "
	divideMark = "+++"
)

// parse reads a mutant: four lines with a key each, and then the changes.
func parse(name, text string) (*mutant, error) {
	m := &mutant{name: name}
	head, rest, found := strings.Cut(text, "\n"+beginMark)
	if !found {
		return nil, fmt.Errorf("find the first change of %s: %w", name, errForm)
	}
	var checker string
	lines := strings.Split(strings.TrimSpace(head), "\n")
	for i, field := range []struct {
		key string
		to  *string
	}{{"breaks: ", &m.breaks}, {"promise: ", &m.promise}, {"area: ", &m.area}, {"caught by: ", &checker}} {
		value, ok := "", false
		if i < len(lines) {
			value, ok = strings.CutPrefix(lines[i], field.key)
		}
		if *field.to = value; !ok || value == "" || len(lines) != 4 {
			return nil, fmt.Errorf("read %q of %s: %w", field.key, name, errForm)
		}
	}
	if !slices.Contains(areas, m.area) {
		return nil, fmt.Errorf("read the area of %s, one of %v: %w", name, areas, errForm)
	}
	if checker != simulator {
		var ok bool
		if m.pkg, m.tests, ok = strings.Cut(checker, " "); !ok || !strings.HasPrefix(m.pkg, "./") {
			return nil, fmt.Errorf("read who catches %s: %w", name, errForm)
		}
	}
	for part := range strings.SplitSeq(rest, "\n"+beginMark) {
		file, body, ok := strings.Cut(part, "\n")
		before, after, divided := strings.Cut("\n"+body, "\n"+divideMark+"\n")
		if !ok || !divided {
			return nil, fmt.Errorf("read the change of %s in %s: %w", file, name, errForm)
		}
		before, after = strings.TrimPrefix(before, "\n")+"\n", strings.TrimRight(after, "\n")+"\n"
		if after == "\n" {
			after = ""
		}
		m.changes = append(m.changes, change{file, before, after})
	}
	return m, nil
}

// readAll reads all mutants, by name.
func readAll() ([]*mutant, error) {
	files, err := filepath.Glob(filepath.Join(root, "test/mutants/*.mutant"))
	if err != nil {
		return nil, fmt.Errorf("list mutants: %w", err)
	}
	slices.Sort(files)
	var all []*mutant
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("read mutant: %w", err)
		}
		m, err := parse(strings.TrimSuffix(filepath.Base(file), ".mutant"), string(text))
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// apply returns the changed files with their new text.
func (m *mutant) apply() (map[string]string, error) {
	files := make(map[string]string)
	for _, c := range m.changes {
		text, changed := files[c.file]
		if !changed {
			b, err := os.ReadFile(filepath.Join(root, c.file))
			if err != nil {
				return nil, fmt.Errorf("read source: %w", err)
			}
			text = string(b)
		}
		next, err := c.apply(text)
		if err != nil {
			return nil, fmt.Errorf("change %s: %w", c.file, err)
		}
		files[c.file] = next
	}
	return files, nil
}

// apply applies the change to the text of a file.
func (c *change) apply(text string) (string, error) {
	// With the line break, the text is found only at the beginning of a line.
	text, before := "\n"+text, "\n"+c.before
	n := 0
	for i := range text { // strings.Count would miss one of two that share a line break
		if strings.HasPrefix(text[i:], before) {
			n++
		}
	}
	switch {
	case c.before == c.after:
		return "", errors.New("the new text is the old one")
	case n != 1:
		return "", fmt.Errorf("the old text is there %d times, not once:\n%s", n, c.before)
	}
	return strings.Replace(text, before, "\n"+c.after, 1)[1:], nil
}
