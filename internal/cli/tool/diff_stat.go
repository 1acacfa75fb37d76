package tool

import (
	"fmt"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/charset"
)

// diffStat says how much of an item differs.
type diffStat struct {
	Name api.Name `json:"name"`
	What string   `json:"what"`
	// Added and Removed are numbers of lines. They are 0 if one of the values is no text.
	Added   int `json:"added"`
	Removed int `json:"removed"`
	// Size is the new size in bytes, and OldSize the one before.
	Size    int `json:"size"`
	OldSize int `json:"old_size"`
}

func statOf(d *api.Difference) diffStat {
	was, _ := asText(orNothing(d.Was), charset.Guess)
	is, _ := asText(orNothing(d.Is), charset.Guess)
	s := diffStat{Name: d.Name, What: d.What, Size: is.Size, OldSize: was.Size}
	if was.Binary != nil || is.Binary != nil {
		return s
	}
	_, hunks, _ := strings.Cut(unified("", "", textOf(was), textOf(is)), "@@")
	for line := range strings.Lines(hunks) {
		switch line[0] {
		case '+':
			s.Added++
		case '-':
			s.Removed++
		}
	}
	return s
}

// cells returns the columns of a table: the letter of the change, the lines, the bytes, and the name.
func (s *diffStat) cells() []string {
	return []string{changeLetter(s.What), fmt.Sprintf("+%d -%d", s.Added, s.Removed), fmt.Sprintf("%+d", s.Size-s.OldSize), s.Name.String()}
}

// changeLetter returns the letter that git diff --name-status has for a change.
func changeLetter(what string) string {
	switch what {
	case api.Create:
		return "A"
	case api.Delete:
		return "D"
	}
	return "M"
}
