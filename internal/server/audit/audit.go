// Package audit writes a line for each change that clients request: which client, from where, which change, and how it
// ended.
package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// waitingMax limits the bytes of lines that wait for the disk. Lines beyond it are lost, and the log of the member says
// so.
const waitingMax = 64 << 20

// Log is the audit log of a member. The applier reports how changes ended, and must not wait for a disk. So another
// goroutine, Run, writes the lines.
type Log struct {
	to     io.Writer // gets several lines at a time
	asJSON bool      // otherwise the lines have the form of ZooKeeper's audit log
	now    func() time.Time
	log    *slog.Logger // the log of the member, for errors of this one

	mu      sync.Mutex
	waiting bytes.Buffer
	lost    int
	more    chan struct{} // holds a token if there may be lines to write
	refusals
}

// New returns a log that writes to a file, as lines of JSON or in the form of ZooKeeper's audit log. Its own errors go
// to the log of the member.
func New(to io.Writer, asJSON bool, now func() time.Time, log *slog.Logger) *Log {
	return &Log{to: to, asJSON: asJSON, now: now, log: log, more: make(chan struct{}, 1)}
}

// WrapDone returns a done function for a command. It writes how the command ended, and then calls the given done.
func (l *Log) WrapDone(c command.Caller, cmd command.Command, done func(state.Result, error)) func(state.Result, error) {
	if c.Protocol == command.Internal && c.Remote == "" { // a command of okapi itself
		return done
	}
	from := callerOf(&c)
	changes := changesOf(c.Protocol, cmd) // The replica owns the command as soon as it is submitted.
	if len(changes) == 0 {
		return done
	}
	return func(r state.Result, err error) {
		l.write(from, changes, &r, err)
		done(r, err)
	}
}

// Note writes a line for a request that did not become a command: it was refused before, or it changes no data. fields
// are names and values in turn, the operation first. A nil error means that the request was carried out.
func (l *Log) Note(c command.Caller, err error, fields ...string) {
	var one change
	for i := 0; i+1 < len(fields); i += 2 {
		one.fields = append(one.fields, field{fields[i], fields[i+1]})
	}
	l.write(callerOf(&c), []change{one}, new(state.Result), err)
}

// write adds a line for each change.
func (l *Log) write(from []field, changes []change, r *state.Result, err error) {
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sumUpLocked(now, false)
	refused := isRefusal(r, err)
	for i := range changes {
		outcome, there := changes[i].outcome(r, err)
		if !there {
			continue
		}
		fields := append(append(from[:len(from):len(from)], changes[i].fields...), outcome...)
		if !refused || l.hasLineLocked(now, len(from), fields) {
			l.writeLine(now, fields)
		}
	}
	select {
	case l.more <- struct{}{}:
	default:
	}
}

func (l *Log) writeLine(now time.Time, fields []field) {
	switch {
	case l.waiting.Len() > waitingMax:
		l.lost++
	case l.asJSON:
		l.writeJSON(now, fields)
	default:
		l.writeText(now, fields)
	}
}

// writeText writes a line in the form that ZooKeeper's logback.xml defines, for programs that read such logs.
func (l *Log) writeText(now time.Time, fields []field) {
	l.waiting.WriteString(now.Local().Format("2006-01-02 15:04:05,000") + " INFO audit.Slf4jAuditLogger: ")
	for i, f := range fields {
		if i > 0 {
			l.waiting.WriteByte('\t')
		}
		l.waiting.WriteString(f.name + "=" + printable(f.value))
	}
	l.waiting.WriteByte('\n')
}

func (l *Log) writeJSON(now time.Time, fields []field) {
	fmt.Fprintf(&l.waiting, `{"ts":%q`, now.UTC().Format("2006-01-02T15:04:05.000Z"))
	for _, f := range fields {
		value, _ := json.Marshal(f.value) // A string can always be encoded.
		fmt.Fprintf(&l.waiting, ",%q:%s", f.name, value)
	}
	l.waiting.WriteString("}\n")
}

// Run writes lines until ctx ends, and then the remaining ones.
func (l *Log) Run(ctx context.Context) error {
	minute := time.NewTicker(refusalInterval)
	defer minute.Stop()
	for ended := false; !ended; {
		select {
		case <-ctx.Done():
			ended = true
		case <-l.more:
		case <-minute.C:
		}
		l.mu.Lock()
		l.sumUpLocked(l.now(), ended)
		l.mu.Unlock()
		l.flush()
	}
	return nil
}

// flush writes the waiting lines.
func (l *Log) flush() {
	l.mu.Lock()
	lines, lost := bytes.Clone(l.waiting.Bytes()), l.lost
	l.waiting.Reset()
	l.lost = 0
	l.mu.Unlock()
	if lost > 0 {
		l.log.Error("the audit log lacks changes, because its disk is too slow", "changes", lost)
	}
	if _, err := l.to.Write(lines); err != nil {
		l.log.Error("the audit log lacks changes, because its file cannot be written: look at its disk",
			"changes", bytes.Count(lines, []byte("\n")), "error", err)
	}
}
