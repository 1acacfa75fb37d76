package admin

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net/http"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// searchProgressInterval is the time between two lines that say how far a search is.
const searchProgressInterval = 200 * time.Millisecond

// search lists the items at and below a name that have a text in their names or values, in upper or lower case. Each
// line is sent at once.
func (h itemHandlers) search(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	q, ok := readQuery(w, r, h.itemReader)
	if !ok {
		return
	}
	text := r.URL.Query().Get("text")
	if text == "" || len(text) > patternBytesMax {
		answerBadRequest(w, fmt.Errorf("text: want 1 to %d bytes", patternBytesMax))
		return
	}
	s := searchRun{ctx: r.Context(), out: newLines(w), text: []byte(text), values: q.values, left: q.limit, reported: time.Now()}
	foldCase(s.text)
	// The limit counts hits. The walk would use it as its page size.
	q.scope.Self, q.limit, q.stop, q.want = true, noLimit, s.out.stop, WantStats
	if q.values {
		q.want = WantValues
	}
	if refused := h.each(r.Context(), &q, &caller, s.visit); refused != nil {
		s.out.fail(refused.status, refused.problem)
		return
	}
	s.progress.Done = s.left > 0 && r.Context().Err() == nil
	s.send(api.SearchLine{Progress: &s.progress})
}

// searchRun is one request for a search. It allocates nothing for a plain item without the text.
type searchRun struct {
	ctx    context.Context
	out    *lines
	text   []byte // after foldCase
	values bool
	left   int // how many more hits are wanted

	folded   []byte // the name or value that is being searched
	readings [][]byte
	progress api.SearchProgress
	reported time.Time // when progress was last sent
}

// visit searches one item. It returns false if the search ends.
func (s *searchRun) visit(it *state.Item) bool {
	s.progress.Items++
	if it.Denied {
		s.progress.Denied++
	}
	if hit := s.find(it); hit != nil {
		if s.left--; !s.send(api.SearchLine{Hit: hit}) || s.left == 0 {
			return false
		}
	}
	if time.Since(s.reported) < searchProgressInterval {
		return true
	}
	s.reported = time.Now()
	return s.send(api.SearchLine{Progress: &s.progress})
}

// find returns the hit of an item, or nil.
func (s *searchRun) find(it *state.Item) *api.SearchHit {
	s.folded = append(s.folded[:0], it.Name...)
	if plain := api.Unescape(it.Name); plain != it.Name {
		s.folded = append(append(s.folded, 0), plain...)
	}
	if foldCase(s.folded); bytes.Contains(s.folded, s.text) {
		return &api.SearchHit{Name: nameOf(it), Kind: kindOf(it), InName: true}
	}
	if !s.values || it.Denied {
		return nil
	}
	s.readings = appendReadings(s.ctx, s.readings[:0], it.Data)
	for _, value := range s.readings {
		s.folded = append(s.folded[:0], value...)
		foldCase(s.folded)
		if at := bytes.Index(s.folded, s.text); at >= 0 {
			return &api.SearchHit{Name: nameOf(it), Kind: kindOf(it), Line: lineAt(value, at, len(s.text))}
		}
	}
	return nil
}

func (s *searchRun) send(line api.SearchLine) bool {
	sent := s.out.send(line)
	s.out.flush()
	return sent
}

// lineAt returns the line of a value in which a match begins, or nil if the value is not text.
func lineAt(value []byte, at, length int) *api.MatchLine {
	if !isText(value) {
		return nil
	}
	first := bytes.LastIndexByte(value[:at], '\n') + 1
	line, _, _ := bytes.Cut(value[first:], []byte("\n"))
	line = bytes.TrimRight(line, "\r")
	from := min(at-first, len(line))
	return &api.MatchLine{Number: 1 + bytes.Count(value[:first], []byte("\n")), Text: around(line, from, min(from+length, len(line)))}
}

// foldCase turns the letters of a text into lower case, in place. Positions do not change: the few letters whose lower
// case has another length in UTF-8 stay as they are. So do bytes that are not UTF-8.
func foldCase(text []byte) {
	const ones, high = 0x0101010101010101, 0x8080808080808080
	for len(text) > 0 {
		if len(text) >= 8 {
			// Eight bytes of ASCII at once.
			// The first sum sets the high bit of bytes from A on, the second of those after Z.
			if w := binary.LittleEndian.Uint64(text); w&high == 0 {
				upper := (w + (0x80-'A')*ones) &^ (w + (0x7f-'Z')*ones) & high
				binary.LittleEndian.PutUint64(text, w|upper>>2)
				text = text[8:]
				continue
			}
		}
		if b := text[0]; b < utf8.RuneSelf {
			if 'A' <= b && b <= 'Z' {
				text[0] += 'a' - 'A'
			}
			text = text[1:]
			continue
		}
		r, size := utf8.DecodeRune(text)
		if size > 1 {
			if lower := unicode.ToLower(unicode.ToUpper(r)); utf8.RuneLen(lower) == size {
				utf8.EncodeRune(text, lower)
			}
		}
		text = text[size:]
	}
}
