package admin

import (
	"bytes"
	"net/http"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// grep lists the items at and below a name whose values match a pattern. The answer has the matching lines, and not the
// values.
func (h itemHandlers) grep(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	q, ok := readQuery(w, r, h.itemReader)
	if !ok {
		return
	}
	pattern, err := newMatcher(r.Context(), r.URL.Query().Get("pattern"))
	if err != nil {
		answerBadRequest(w, err)
		return
	}
	q.scope.Self, q.want = true, WantValues
	out, left, lines := newLines(w), q.limit, r.URL.Query().Get("lines") != "false"
	q.stop = out.stop
	refused := h.each(r.Context(), &q, &caller, func(it *state.Item) bool {
		m := matches(pattern, it.Data)
		if m.Count == 0 {
			return true
		}
		if m.Name = nameOf(it); !lines {
			m.Lines = nil
		}
		left--
		return out.send(&m) && left > 0
	})
	if refused != nil {
		out.fail(refused.status, refused.problem)
	}
}

// matches finds a pattern in the lines of a value. If the value is not text, it is searched as a whole.
func matches(pattern *matcher, value []byte) (m api.Match) {
	defer pattern.rest()
	if !isText(value) {
		if pattern.find(value) != nil {
			m.Binary, m.Count = true, 1
		}
		return m
	}
	number := 0
	for line := range bytes.Lines(value) {
		number++
		line = bytes.TrimRight(line, "\r\n")
		if at := pattern.find(line); at != nil {
			m.Count++
			m.Lines = append(m.Lines, api.MatchLine{Number: number, Text: around(line, at[0], at[1])})
		}
	}
	return m
}

// isText reports whether a value has lines that can be shown.
func isText(value []byte) bool { return bytes.IndexByte(value, 0) < 0 && utf8.Valid(value) }

// The part that is shown of a long line, as JSON documents often have: the match, and aroundBytes before and after it.
const (
	aroundBytes = 100
	lineBytes   = 1000
)

// around returns a line. If the line is long, it returns the part around a match.
func around(line []byte, from, to int) string {
	if len(line) <= lineBytes {
		return string(line)
	}
	before, behind := "…", "…"
	if from -= aroundBytes; from <= 0 {
		from, before = 0, ""
	}
	if to = min(to, from+lineBytes) + aroundBytes; to >= len(line) {
		to, behind = len(line), ""
	}
	for from > 0 && !utf8.RuneStart(line[from]) {
		from--
	}
	for to < len(line) && !utf8.RuneStart(line[to]) {
		to++
	}
	return before + string(line[from:to]) + behind
}
