package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// moment is a moment in the past, from an api.Moment. The zero moment is now.
type moment struct {
	rev    int64
	at     int64 // in ms since the epoch
	before uint64
	// past is set if the member does not remember the moment: see handlers.recall.
	past *pastState
	// seq is the last change before the moment, if that is known. For a time it is set with past: the present state
	// knows best which change that was.
	seq uint64
}

// readMoment reads the parameters rev, at and before. A request may have one of them.
func readMoment(values url.Values) (moment, error) {
	m := api.Moment{At: values.Get("at")}
	var err error
	if text := values.Get("rev"); text != "" {
		if m.Revision, err = strconv.ParseInt(text, 10, 64); err != nil || m.Revision < 1 {
			return moment{}, fmt.Errorf("rev %q: want a revision", text)
		}
	}
	if text := values.Get("before"); text != "" {
		if m.Before, err = strconv.ParseUint(text, 10, 64); err != nil || m.Before < 1 {
			return moment{}, fmt.Errorf("before %q: want the number of a change, as the log of changes has it", text)
		}
	}
	return momentOf(m, time.Now())
}

// momentOf converts and checks an api.Moment. A time without a zone is UTC, because members have no zone of their own.
func momentOf(m api.Moment, now time.Time) (moment, error) {
	out := moment{rev: m.Revision, before: m.Before}
	named := 0
	for _, is := range []bool{m.Revision != 0, m.Before != 0, m.At != ""} {
		if is {
			named++
		}
	}
	switch {
	case named > 1:
		return moment{}, fmt.Errorf("want one of rev, at and before")
	case m.Revision < 0:
		return moment{}, fmt.Errorf("rev %d: want a revision", m.Revision)
	case m.At == "":
		return out, nil
	}
	at, err := api.ParseTime(m.At, now.UTC())
	if err == nil && at.After(now.Add(time.Minute)) { // This allows for clocks that differ.
		err = fmt.Errorf("time %q: it has not come yet", m.At)
	}
	out.at = at.UnixMilli()
	return out, err
}

// browse returns a browser that shows the znodes, or the plain keys, at this moment.
func (m moment) browse(b state.Browser, node bool) (state.Browser, state.Code) {
	found, code := m.find(m.of(b), node)
	if code != state.OK {
		return found, code
	}
	b, code = found.Complete(node)
	isOfKeys := m.rev > 0 && !node
	switch {
	case m.at != 0 || m.before != 0: // For these, the state before a copy will do.
	case found.IsIncomplete(node) && (code != state.OK || b.Seq() != found.Seq()), isOfKeys && found.LacksRevision(m.rev):
		return found, state.Incomplete
	case isOfKeys:
		return found, state.OK
	}
	return b, code
}

func (m moment) find(b state.Browser, node bool) (state.Browser, state.Code) {
	switch {
	case b.Seq() < b.CopiedAt(node): // a state from the disk
		return b, state.Compacted
	case m.seq > 0:
		return b.After(m.seq, node)
	case m.rev > 0:
		return b.AtRevision(m.rev, node)
	case m.before > 0:
		return b.Before(m.before, node)
	case m.at != 0:
		return b.AtTime(m.at, node)
	}
	return b, state.OK
}

// forgotten returns the text for a moment that the history cannot show.
func (m moment) forgotten(b state.Browser, n api.Name) string {
	b = m.of(b)
	begins := max(b.LastForgotten(true), b.CopiedAt(true))
	if n.Node() && !b.IsPast() && m.before > begins+1 { // The znodes are known, but not where the command began.
		return fmt.Sprintf("change %d may be part of an edit whose keys were compacted: choose an earlier change, or a time", m.before)
	}
	return historyStart(b, n)
}

// historyStart returns the text for a moment that is too old: how far the history goes back, and what to do.
func historyStart(b state.Browser, n api.Name) string {
	if b.Seq() < b.CopiedAt(n.Node()) {
		return fmt.Sprintf("the history of %v begins when okapi had copied its source: it has never known earlier data", n)
	}
	text := fmt.Sprintf("the history of %v goes back to %s", n, timeText(b.Since(n.Node())))
	if copied := b.CopiedAt(n.Node()); copied > 0 && copied >= b.LastForgotten(n.Node()) {
		const roundUp = 999 // ms, so that the time can be pasted
		return fmt.Sprintf("the history of %v begins at %s, when okapi had copied its source: it has never known earlier data",
			n, timeText(b.Since(n.Node())+roundUp))
	}
	if b.IsPast() {
		return text + ": --history says how long the disk has all changes, and a backup may have what is older"
	}
	if n.Node() {
		return text + ": --tree-history says how long znodes are remembered, and a backup may have what is older"
	}
	if b.LastForgotten(false) == 0 { // No compaction has dropped anything.
		return text + ": choose a later moment"
	}
	return text + ": keys are remembered up to the last compaction, and a backup may have what is older"
}

// timeText writes a time in milliseconds since the epoch for people.
func timeText(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05 UTC") }

// ambiguous returns the error for a time that has occurred twice, with the changes that it may mean.
func (d handlers) ambiguous(moments ...*moment) *problemError {
	text := "this time is ambiguous, because a leader's clock was set back"
	d.data.Read(func(v state.View) {
		for _, m := range moments {
			seqs := state.Browse(v, nil).SeqsAtTime(m.at)
			if m.at == 0 || len(seqs) == 1 {
				continue
			}
			var choices []string
			for _, seq := range seqs[:min(len(seqs), choicesMax)] {
				choices = append(choices, cmp.Or(map[uint64]string{0: "a moment before the history", v.Seq(): "the present"}[seq],
					fmt.Sprint("--before ", seq+1)))
			}
			text += fmt.Sprintf(": for %s, choose %s", timeText(m.at), strings.Join(choices, " or "))
		}
	})
	return &problemError{http.StatusConflict, Problem{Code: "ambiguous-time", Error: text}}
}

// choicesMax is how many meanings of a time an error lists.
const choicesMax = 10
