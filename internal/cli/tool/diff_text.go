package tool

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	udiff "github.com/aymanbagabas/go-udiff"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

// print prints a difference. Users can read it, and patch can apply it.
func (d *diffRun) print(out io.Writer, one *api.Difference) error {
	before, after, what := d.objects.pair(one.Was, one.Is)
	was, oldForm := asText(orNothing(before), d.encoding)
	is, form := asText(orNothing(after), d.encoding)
	name, text := shown(one.Name), ""
	switch {
	case was.Denied || is.Denied:
		text = name + " cannot be compared: you may not read it\n"
	case one.What == api.Counter:
		text = fmt.Sprintf("%s has the sequence counter %d instead of %d\n", name, is.Counter(), was.Counter())
	case one.Was == nil:
		text = fmt.Sprintf("%s was created (%s)\n", name, is.Kind)
	case one.Is == nil:
		text = fmt.Sprintf("%s was removed (%s)\n", name, was.Kind)
	case was.Kind != is.Kind && was.Name.Node() == is.Name.Node():
		text = fmt.Sprintf("%s was %s and is %s\n", name, was.Kind, is.Kind)
	}
	switch {
	case was.Binary == nil && is.Binary == nil:
		if one.Was != nil && one.Is != nil && oldForm.String() != form.String() {
			text += fmt.Sprintf("%s was %v and is %v\n", name, oldForm, form)
		} else if stored := cmp.Or(form, oldForm); !stored.IsPlain() {
			text += fmt.Sprintf("%s is read as %v\n", name, stored)
		}
		text += d.session.paintDiff(unified(sideOf(d.places[0], one.Was), sideOf(d.places[1], one.Is), textOf(was), textOf(is)))
	case was.Binary == nil || is.Binary == nil || *was.Binary != *is.Binary:
		text += fmt.Sprintf("%s is %s: it had %s and has %s\n", name, cmp.Or(what, "no text"), count(was.Size, "byte"), count(is.Size, "byte"))
	}
	if one.Was != nil && one.Is != nil {
		text += d.session.paintDiff(unified(name+" (ACL)", name+" (ACL)", aclText(was.ACL), aclText(is.ACL)))
	}
	if text == "" {
		text = name + " has changed in something that is no text: see -o json\n"
	}
	_, err := io.WriteString(out, text)
	return err
}

func orNothing(it *api.Item) *api.Item { return cmp.Or(it, new(api.Item)) }

// sideOf returns the head of one side of a difference: the name of the item, with that of its cluster in place, and the
// time of its last change.
func sideOf(place string, it *api.Item) string {
	if it == nil {
		return "/dev/null" // This is the name for a missing file in diff and patch.
	}
	return strings.TrimSuffix(place+shown(it.Name)+"\t"+moment(it.ChangedAt), "\t")
}

// paintDiff adds colours to a unified difference at a terminal.
func (s *session) paintDiff(text string) string {
	if !terminal.Is(s.out) {
		return text
	}
	var out strings.Builder
	colours := map[byte]string{'-': red, '+': green, '@': grey}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if colour := colours[line[0]]; colour != "" {
			line = s.paint(colour, line)
		}
		out.WriteString(line + "\n")
	}
	return out.String()
}

// unified returns the difference between two texts in the form of diff -u. It is empty if they are equal.
func unified(from, to, was, is string) string { return udiff.Unified(from, to, was, is) }
