package health

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// chineseFile has the console's translations of what Examine returns.
const chineseFile = "../console/web/src/texts/findings.zh.json"

var (
	placeholder = regexp.MustCompile(`\{\d+\}`)
	// englishJoint is a word that joins values. A template that leaves it inside a value shows English in the console.
	englishJoint = regexp.MustCompile(`\b(and|at|has|have|none)\b`)
	// literal is a flag or a page of the documentation.
	literal = regexp.MustCompile(`--[a-z][a-z-]+|docs/[\w/-]+\.md(#[\w-]+)?`)
)

// template is an English text with placeholders, and its translation.
type template struct {
	english, chinese string
	pattern          *regexp.Regexp
	used             bool
}

// TestChineseTemplates: a translation is Chinese, and has the placeholders, flags and pages of its English text.
func TestChineseTemplates(t *testing.T) {
	for _, one := range readTemplates(t) {
		if !strings.ContainsFunc(one.chinese, func(r rune) bool { return unicode.Is(unicode.Han, r) }) {
			t.Errorf("%q is not translated", one.english)
		}
		for _, part := range []*regexp.Regexp{placeholder, literal} {
			want, got := slices.Sorted(slices.Values(part.FindAllString(one.english, -1))), slices.Sorted(slices.Values(part.FindAllString(one.chinese, -1)))
			if !slices.Equal(got, want) {
				t.Errorf("the translation of %q has %q, want %q", one.english, got, want)
			}
		}
	}
}

// TestEveryFindingInChinese: each text of okapi status fits a template, and its commands stay as they are. Each
// template is the first that fits some text.
func TestEveryFindingInChinese(t *testing.T) {
	templates := readTemplates(t)
	for _, ill := range slices.Concat(ills, wordings(), backupPlaceWordings()) {
		for _, foreign := range []bool{false, true} {
			r := wellReport()
			r.Foreign = foreign
			ill.wrong(r)
			d := r.Check()
			translate(t, templates, d.State)
			for _, f := range d.Findings {
				translate(t, templates, f.What)
				do := translate(t, templates, f.Do)
				for _, command := range f.Commands {
					if !strings.Contains(do, command) {
						t.Errorf("%s: the translation %q lacks the command %q", ill.name, do, command)
					}
				}
			}
		}
	}
	for _, one := range templates {
		if !one.used {
			t.Errorf("no text is translated by %q: remove it, move it up, or add a scenario", one.english)
		}
	}
}

// readTemplates returns the templates in the order of the file.
func readTemplates(t *testing.T) (all []*template) {
	t.Helper()
	file, err := os.ReadFile(chineseFile)
	if err != nil {
		t.Fatal(err)
	}
	var chinese map[string]string
	if err := json.Unmarshal(file, &chinese); err != nil {
		t.Fatal(err)
	}
	var texts []string // keys and values in turn
	tokens := json.NewDecoder(bytes.NewReader(file))
	for token, err := tokens.Token(); err == nil; token, err = tokens.Token() {
		if text, is := token.(string); is {
			texts = append(texts, text)
		}
	}
	for pair := range slices.Chunk(texts, 2) {
		parts := placeholder.Split(pair[0], -1)
		for i := range parts {
			parts[i] = regexp.QuoteMeta(parts[i])
		}
		all = append(all, &template{english: pair[0], chinese: pair[1], pattern: regexp.MustCompile("^" + strings.Join(parts, "(.+?)") + "$")})
	}
	return all
}

// translate translates a text as the console does: with the first template that fits.
func translate(t *testing.T, templates []*template, text string) string {
	t.Helper()
	if text == "" { // Some findings about foreign servers have no advice.
		return ""
	}
	for _, one := range templates {
		match := one.pattern.FindStringSubmatch(text)
		if match == nil {
			continue
		}
		one.used = true
		var pairs []string
		for i, name := range placeholder.FindAllString(one.english, -1) {
			pairs = append(pairs, name, match[i+1])
			if englishJoint.MatchString(match[i+1]) {
				t.Errorf("%q leaves %q in English: put a more specific template before it", one.english, match[i+1])
			}
		}
		return strings.NewReplacer(pairs...).Replace(one.chinese)
	}
	t.Errorf("%s has no template for %q", chineseFile, text)
	return text
}

// wordings returns scenarios with the usual reasons why a member does not answer or serves no clients.
func wordings() (all []scenario) {
	for _, why := range []string{"no answer in time", "no answer", errNotAsked.Error(), errOther.Error(), "connection refused"} {
		all = append(all, scenario{why, func(r *Report) { hide(r, why) }}, scenario{why, func(r *Report) { silence(r, 2, true); r.Members[2].Error = why }})
	}
	for _, why := range []string{
		"this member is catching up with the leader: wait",
		"the data of this member differ from those of the majority, and it waits for a correct copy: see its log",
		"there is no leader: start the other members; a majority of the voters must run and reach each other",
		"it has no connection to a majority of the servers, and serves reads only",
		cutOff,
	} {
		all = append(all, scenario{why, func(r *Report) { r.Members[1].Status.WaitsFor = why }})
	}
	return all
}

// backupPlaceWordings returns scenarios with groups of members that differ in --backup-to. A letter is the place of one
// member, and a dash stands for none. The first member leads.
func backupPlaceWordings() (all []scenario) {
	for _, places := range strings.Fields("-a -aa --a --aa -ab a- aa- a-- aa-- a-b ab aab abb aabb abc") {
		all = append(all, scenario{"--backup-to " + places, func(r *Report) {
			grow(r, len(places))
			r.Members = r.Members[:len(places)]
			for i, place := range places {
				if place != '-' {
					r.Members[i].Status.Backup = &api.BackupStatus{To: fmt.Sprintf("/mnt/%c", place)}
				}
			}
		}})
	}
	return all
}
