package state

import (
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// authors has the callers that have written versions, as texts for people.
//
// A version has the number of its author, in space that it would have anyway. The numbers are valid on this machine
// only: a machine that was loaded gives out new ones. When the table is full, further authors have no name.
type authors struct {
	texts   []string // by number; that of 0 is empty
	numbers map[string]uint32
	bytes   int
	text    []byte // that of the last look-up
	last    uint32 // the number that it returned
}

const (
	// authorsBytes limits the table: half a million authors with names and addresses of usual length.
	authorsBytes = 64 << 20
	// authorBytes is about what an author takes in addition to its text.
	authorBytes = 100
	// nameBytes limits the names of an author, and originBytes its address.
	nameBytes   = 150
	originBytes = 50
)

// number returns the number of the caller of a command. Nearly every command needs it, and mostly for the same caller
// as before.
func (a *authors) number(c *command.Caller, kind command.Kind) uint32 {
	var room [256]byte
	text := appendAuthor(room[:0], c, kind)
	if a.last != 0 && string(text) == string(a.text) {
		return a.last
	}
	n, known := a.numbers[string(text)]
	if !known {
		n = a.add(strings.Map(printable, string(text)))
	}
	a.text, a.last = append(a.text[:0], text...), n
	return n
}

// add returns the number of an author, which may be new; 0 if the table is full.
func (a *authors) add(text string) uint32 {
	if n, known := a.numbers[text]; known {
		return n
	}
	if a.numbers == nil {
		a.numbers, a.texts = make(map[string]uint32), []string{""}
	}
	if a.bytes > authorsBytes {
		return 0
	}
	n := uint32(len(a.texts))
	a.texts, a.numbers[text], a.bytes = append(a.texts, text), n, a.bytes+len(text)+authorBytes
	return n
}

// name returns the text of a number.
func (a *authors) name(n uint32) string {
	if int(n) >= len(a.texts) {
		return ""
	}
	return a.texts[n]
}

// printable drops characters that would change a terminal, because clients choose their names. It also makes bytes
// readable that are not UTF-8.
func printable(r rune) rune {
	if r < ' ' || r >= 0x7f && r < 0xa0 {
		return -1
	}
	return r
}

// The authors of okapi's own commands.
const (
	byExpiry            = "a session or lease that ended"
	byFollowedSession   = "ZooKeeper session 0x"
	byFollowedZooKeeper = "copied from the ZooKeeper"
	byFollowedEtcd      = "a client of the followed etcd"
	byOkapi             = "okapi"
)

// IsByClient reports whether a client of this cluster is known to have made the last change.
func (it *Item) IsByClient() bool {
	switch it.By {
	case "", byExpiry, byFollowedZooKeeper, byFollowedEtcd, byOkapi:
		return false
	}
	return !strings.HasPrefix(it.By, byFollowedSession)
}

// appendAuthor appends a text for a caller: its names, and the address from which it calls. Names have their scheme,
// except those of etcd's users. Secrets such as the hash of a password are left out.
func appendAuthor(b []byte, c *command.Caller, kind command.Kind) []byte {
	switch {
	case c.Protocol != command.Internal:
	case kind == command.KindExpire:
		return append(b, byExpiry...)
	case kind == command.KindReplay && c.Session != 0:
		return strconv.AppendUint(append(b, byFollowedSession...), uint64(c.Session), 16)
	case kind == command.KindReplay:
		return append(b, byFollowedZooKeeper...)
	case kind == command.KindReplayKeys:
		return append(b, byFollowedEtcd...)
	default:
		return append(b, byOkapi...)
	}
	begin, origin := len(b), ""
	b = append(b, c.User...)
	for i := range c.Identities {
		id := &c.Identities[i]
		switch id.Scheme {
		case schemeIP:
			origin = id.ID
			continue
		case schemeSuper, command.SchemeAnySASL: // the name that was proven is another identity
			continue
		}
		if len(b) > begin {
			b = append(b, ", "...)
		}
		name := id.ID
		if id.Scheme == schemeDigest {
			name, _, _ = strings.Cut(name, ":")
		}
		b = append(append(append(b, id.Scheme...), ':'), name...)
	}
	b = b[:min(len(b), begin+nameBytes)]
	if origin == "" {
		return b
	}
	if len(b) > begin {
		b = append(b, " from "...)
	}
	return append(b, origin[:min(len(origin), originBytes)]...)
}

// setAuthor stores in a new version who made it, from feature level 6 on.
func setAuthor[R any](m *Machine, v *mvcc.Version[R]) {
	if m.level < command.LevelEdits {
		return
	}
	first := m.seq == m.cmd.startSeq+1
	if first {
		m.cmd.author = m.authors.number(m.cmd.caller, m.cmd.kind)
	}
	v.SetAuthor(m.cmd.author, first)
}
