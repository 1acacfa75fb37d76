package tidy

import (
	"errors"
	"fmt"
	"go/constant"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
)

// A page ties a number to the code with a mark, an HTML comment directly after the number and its unit:
//
//	after 15 s<!--const admin.heartbeatInterval-->     a constant of a package below internal
//	from the 65th<!--const telemetry.versionsMax+1-->  an expression of constants
//	after 10 s<!--const replica.retryMS ms-->          a plain integer in the code, and its unit
//	60<!--flag zookeeper-max-client-cnxns-->           the default of a setting
//	`malformed`<!--const telemetry.Malformed-->        a string
//
// A flag has no leading dashes, because GitHub shows a comment that contains two in a row.
var (
	// pageMark matches a mark. A comment for readers of the source begins with a blank.
	pageMark = regexp.MustCompile(`<!--(\S.*?)-->`)
	// lastNumber matches the number at the end of a text. The groups are the number and its unit.
	lastNumber = regexp.MustCompile(`(?i)(?:^|[^\w.,-])(-?\d+(?:,\d{3})*(?:\.\d+)?|half a|an?|each|one|two|three|four|five|six|seven|eight|nine|ten)\s*([a-z]*)` + "`?$")
	lastCode   = regexp.MustCompile("`([^`]+)`$")
)

// numberWords are the numbers that pages write as words.
var numberWords = map[string]string{
	"half a": "0.5", "a": "1", "an": "1", "each": "1", "one": "1", "two": "2", "three": "3", "four": "4", "five": "5",
	"six": "6", "seven": "7", "eight": "8", "nine": "9", "ten": "10",
}

// pageUnits are the words that may follow a number, also with an s at their end. Times count in nanoseconds.
var pageUnits = map[string]float64{
	"": 1, "th": 1, "byte": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "quarter": 0.25,
	"ms": float64(time.Millisecond), "s": float64(time.Second), "m": float64(time.Minute), "h": float64(time.Hour),
	"second": float64(time.Second), "minute": float64(time.Minute), "hour": float64(time.Hour),
	"day": float64(24 * time.Hour), "week": float64(7 * 24 * time.Hour),
}

// checkFacts checks the marks of all pages: each number is what the code says, and each named block exists.
func checkFacts(t *tree) []finding {
	code := codeValues{constants: findConstants(t), defaults: map[string]string{}}
	standard := config.Default()
	for _, s := range standard.Settings() {
		code.defaults[s.Flag] = s.Default
	}
	var out []finding
	for _, name := range t.texts {
		if path.Ext(name) != ".md" {
			continue
		}
		page, err := fs.ReadFile(t.fsys, name)
		if err != nil {
			continue
		}
		if _, err := pagetest.Parse(string(page)); err != nil {
			out = append(out, finding{subject: name, text: err.Error()})
		}
		for _, f := range factsOf(string(page)) {
			if err := code.compare(f); err != nil {
				out = append(out, finding{
					subject: name, where: fmt.Sprintf("%s:%d", name, f.line), text: fmt.Sprintf("<!--%s-->: %v", f.mark, err),
				})
			}
		}
	}
	return out
}

// fact is the mark of a number, and the text of its line up to the mark.
type fact struct {
	line       int
	text, mark string
}

// factsOf returns the facts of a page. Marks in code are examples, and do not count.
func factsOf(page string) (facts []fact) {
	fenced := false
	for i, line := range strings.Split(page, "\n") {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			fenced = !fenced
		}
		for _, at := range pageMark.FindAllStringSubmatchIndex(line, -1) {
			f := fact{line: i + 1, text: line[:at[0]], mark: line[at[2]:at[3]]}
			inCode := fenced || strings.Count(f.text, "`")%2 == 1
			namesBlock := strings.HasPrefix(f.mark, "block ") && strings.TrimSpace(f.text) == ""
			if !inCode && !namesBlock {
				facts = append(facts, f)
			}
		}
	}
	return facts
}

// codeValues has the constants, and the defaults of the settings by flag.
type codeValues struct {
	constants constants
	defaults  map[string]string
}

// compare returns an error unless the page and the code have the same value.
func (c codeValues) compare(f fact) error {
	words := strings.Fields(f.mark)
	if len(words) < 2 || len(words) > 3 {
		return errors.New("want const or flag, a name without blanks, and perhaps a unit")
	}
	value, err := c.lookUp(words[0], words[1])
	if err != nil {
		return err
	}
	if value.Kind() == constant.String {
		if quoted := lastCode.FindStringSubmatch(f.text); quoted == nil || quoted[1] != constant.StringVal(value) {
			return fmt.Errorf("the code has %v, and the page does not have that in backquotes before the mark", value)
		}
		return nil
	}
	unit, known := pageUnits[strings.Join(words[2:], "")]
	if !known {
		return fmt.Errorf("there is no unit %s", words[2])
	}
	stated, text, found := numberAtEnd(f.text)
	if !found {
		return errors.New("no number stands directly before the mark, on the same line")
	}
	if !constant.Compare(stated, token.EQL, constant.BinaryOp(value, token.MUL, constant.MakeFloat64(unit))) {
		return fmt.Errorf("the page says %s, and the code has %v: correct one of them", text, value)
	}
	return nil
}

// lookUp returns the value that a mark names. A string that spells a number or a duration becomes that number.
func (c codeValues) lookUp(kind, name string) (constant.Value, error) {
	value, err := constant.MakeString(c.defaults[name]), error(nil)
	switch _, isFlag := c.defaults[name]; {
	case kind == "const":
		value, err = c.evaluate(name)
	case kind != "flag":
		err = fmt.Errorf("there is no kind of mark %q for a number, only const and flag", kind)
	case !isFlag:
		err = fmt.Errorf("there is no flag --%s", name)
	}
	if err != nil || value.Kind() != constant.String {
		return value, err
	}
	if duration, err := time.ParseDuration(constant.StringVal(value)); err == nil {
		return constant.MakeInt64(int64(duration)), nil
	}
	if number, text, _ := numberAtEnd(constant.StringVal(value)); text != "" && text == constant.StringVal(value) {
		return number, nil
	}
	return value, nil
}

// evaluate computes an expression in which each constant has the name of its package.
func (c codeValues) evaluate(text string) (constant.Value, error) {
	expr, err := parser.ParseExpr(text)
	if err != nil {
		return nil, fmt.Errorf("parse %s: %w", text, err)
	}
	return c.constants.evaluate(expr, new(file))
}

// numberAtEnd returns the number with which a text ends, multiplied by its unit, and how the text spells both.
func numberAtEnd(text string) (value constant.Value, spelled string, found bool) {
	at := lastNumber.FindStringSubmatchIndex(text)
	if at == nil {
		return nil, "", false
	}
	number, word := strings.ToLower(text[at[2]:at[3]]), text[at[4]:at[5]]
	unit, known := pageUnits[word]
	if !known {
		unit, known = pageUnits[strings.TrimSuffix(word, "s")]
	}
	digits, isWord := numberWords[number]
	if !isWord {
		digits = strings.ReplaceAll(number, ",", "")
	}
	if !known || isWord && word != "" && at[3] == at[4] { // "as" and "am" are not a second and a minute.
		return nil, "", false
	}
	value = constant.BinaryOp(constant.MakeFromLiteral(digits, token.FLOAT, 0), token.MUL, constant.MakeFloat64(unit))
	return value, text[at[2]:at[5]], true
}

// factExample is a page beside two packages with constants.
func factExample(good bool, page string) example {
	return example{good, map[string]string{
		"docs/a.md": page,
		"internal/core/a/a.go": `package a
import "time"
const (
	limit, code, twice = 4 << 10, -8, 1
	pause = limit / 8192.0 * time.Second
	retryMS, one, word = 10_000, 1, "x"
)`,
		"internal/a/a.go": "package a\nconst twice = 1\n",
	}}
}

var factExamples = []example{
	factExample(true, "| 4 KiB<!--const a.limit--> | 4,096 bytes<!--const a.limit--> | the 4097th<!--const a.limit+1--> |"),
	factExample(true, "Half a second<!--const a.pause-->, `500ms`<!--const a.pause--> or 0.5 s<!--const a.pause-->"),
	factExample(true, "ten seconds<!--const a.retryMS ms-->, (-8<!--const a.code-->), `x`<!--const a.word-->"),
	factExample(true, "60<!--flag zookeeper-max-client-cnxns--> and 256 MiB<!--flag disk-reserve-->"),
	factExample(true, "<!-- for writers -->\n`1<!--const a.none-->`\n<!--block b-->\n```\n1<!--const a.none-->\n```\n"),
	// A wrong number, unit or string.
	factExample(false, "5 KiB<!--const a.limit-->"),
	factExample(false, "4 MiB<!--const a.limit-->"),
	factExample(false, "14,096<!--const a.limit-->"),
	factExample(false, "8<!--const a.code-->"),
	factExample(false, "10 s<!--const a.retryMS-->"),
	factExample(false, "twenty-one<!--const a.one-->"),
	factExample(false, "`y`<!--const a.word-->"),
	factExample(false, "61<!--flag zookeeper-max-client-cnxns-->"),
	// An unknown or ambiguous name.
	factExample(false, "1<!--const a.none-->"),
	factExample(false, "1<!--const a.twice-->"),
	factExample(false, "1<!--flag none-->"),
	factExample(false, "1<!--constant a.one-->"),
	factExample(false, "1<!--const a.one miles-->"),
	// A mark without a number or a block.
	factExample(false, "some<!--const a.one-->"),
	factExample(false, "1 member<!--const a.one-->"),
	factExample(false, "1\n<!--const a.one-->"),
	factExample(false, "<!--block b-->\ntext\n"),
}

// TestPagesHaveFacts guards against a change of factsOf, or of the pages, after which nothing is checked.
func TestPagesHaveFacts(t *testing.T) {
	tree, count := project(t), 0
	for _, name := range tree.texts {
		if page, err := fs.ReadFile(tree.fsys, name); err == nil && path.Ext(name) == ".md" {
			count += len(factsOf(string(page)))
		}
	}
	if count < 100 {
		t.Errorf("the pages have %d marked numbers, want at least 100", count)
	}
}
