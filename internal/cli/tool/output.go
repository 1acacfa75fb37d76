package tool

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"sigs.k8s.io/yaml"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// The output formats. The table is for people, and may change. The other formats are for programs, and only get more
// fields.
const (
	formatTable = "table"
	formatJSON  = "json"
	formatLines = "jsonl"
	formatYAML  = "yaml"
	formats     = "table, json, jsonl or yaml"
)

func checkFormat(format string) error {
	switch format {
	case formatTable, formatJSON, formatLines, formatYAML:
		return nil
	}
	if strings.HasPrefix(format, "/") { // The flag -w of zkCli.sh has no value.
		return fmt.Errorf("--output %q: want %s; okapi watch %[1]s waits for changes", format, formats)
	}
	return fmt.Errorf("--output %q: want %s", format, formats)
}

// one prints a single value. text prints it for the format table.
func (s *session) one(value any, text func(out io.Writer) error) error {
	switch s.format {
	case formatTable:
		return text(s.out)
	case formatLines:
		return json.NewEncoder(s.out).Encode(value)
	case formatYAML:
		b, err := yaml.Marshal(value)
		if err == nil {
			_, err = s.out.Write(b)
		}
		return err
	}
	out := json.NewEncoder(s.out)
	out.SetIndent("", "  ")
	return out.Encode(value)
}

const (
	// tableRows is how many rows are collected before a table is printed. Their widths determine the columns.
	tableRows = 1000
	// sendBytes and sendTime are how much of a list is buffered, and for how long.
	sendBytes = 64 << 10
	sendTime  = 100 * time.Millisecond
)

// list prints values as they arrive.
type list struct {
	session *session
	out     *bufio.Writer
	table   *terminal.Table // nil if there are no columns
	rows    int
	sent    time.Time
	err     error // the first error
}

// list begins a list with the heads of its columns. Without columns, the format table has one text a line.
func (s *session) list(columns ...string) *list {
	l := &list{session: s, out: bufio.NewWriterSize(s.out, sendBytes)}
	s.unended = l
	if len(columns) > 0 {
		l.table = terminal.NewTable(l.out, s.out, columns...)
	}
	return l
}

// finish prints what is still buffered when a command ends with err. A list ends well if it has all that the user may
// read.
func (s *session) finish(err error) error {
	switch l := s.unended; {
	case l == nil:
		return err
	case l.rows > 0 && codeOf(err) == api.CodePermissionDenied:
		return cmp.Or(err, l.end())
	default:
		return cmp.Or(err, l.out.Flush())
	}
}

// row prints a value. cells are its columns in a table. Text that would control the terminal is quoted.
func (l *list) row(value any, cells ...string) error {
	l.rows++
	switch l.session.format {
	case formatTable:
		l.line(cells)
		if l.table != nil && l.rows%tableRows == 0 {
			l.note(l.table.Flush())
		}
	case formatLines:
		l.note(json.NewEncoder(l.out).Encode(value))
	case formatYAML:
		b, err := yaml.Marshal([]any{value})
		l.note(err)
		l.print("%s", b)
	default:
		b, err := json.MarshalIndent(value, "  ", "  ")
		l.note(err)
		before := ",\n"
		if l.rows == 1 {
			before = "[\n"
		}
		l.print("%s  %s", before, b)
	}
	if now := time.Now(); now.Sub(l.sent) > sendTime { // If rows are rare, the user may be waiting for this one.
		l.sent = now
		l.note(l.out.Flush())
	}
	return l.err
}

// end finishes the list.
func (l *list) end() error {
	l.session.unended = nil
	switch {
	case l.session.format == formatTable && l.table != nil:
		l.note(l.table.Flush())
	case l.session.format == formatJSON && l.rows == 0:
		l.print("[]\n")
	case l.session.format == formatJSON:
		l.print("\n]\n")
	case l.session.format == formatYAML && l.rows == 0:
		l.print("[]\n")
	}
	l.note(l.out.Flush())
	return l.err
}

func (l *list) line(cells []string) {
	safe := make([]string, len(cells))
	for i, cell := range cells {
		safe[i] = telemetry.Quoted(cell)
	}
	if l.table != nil {
		l.table.Row(safe...)
		return
	}
	l.print("%s\n", strings.Join(safe, "\t"))
}

func (l *list) print(format string, args ...any) {
	_, err := fmt.Fprintf(l.out, format, args...)
	l.note(err)
}

func (l *list) note(err error) { l.err = cmp.Or(l.err, err) }

// inColumns writes names in columns, each from top to bottom, as ls does at a terminal.
func inColumns(names []string, width int) string {
	widest := 0
	for _, name := range names {
		widest = max(widest, utf8.RuneCountInString(name)+2)
	}
	rows := (len(names)-1)/max(1, width/max(1, widest)) + 1
	var b strings.Builder
	for row := range rows {
		for i := row; i < len(names); i += rows {
			b.WriteString(names[i])
			if i+rows < len(names) {
				b.WriteString(strings.Repeat(" ", widest-utf8.RuneCountInString(names[i])))
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// shown returns a name in a form that is safe for messages. Another user may have chosen it in order to control the
// terminal.
func shown(n api.Name) string { return telemetry.Line(n.String()) }
