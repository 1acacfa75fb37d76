package transfer

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// exported is an api.Item without the fields that depend on the cluster. So two exports of the same data are equal. The
// first item of a file is the one that was exported, and all others are below it.
type exported struct {
	Name api.Name `json:"name"`
	Kind string   `json:"kind"`
	api.Value
	TTLMS    int64     `json:"ttl_ms,omitempty"`
	ACL      []api.ACL `json:"acl,omitempty"`
	Sequence int32     `json:"sequence,omitempty"`
	// Last says that the export ends here, and that it has everything below its first item.
	Last bool `json:"last,omitempty"`
}

// Writer prints the items of an export. It prints each when the next one comes, because the last one is marked.
type Writer struct {
	Print func(any) error
	next  any // nil before the first item
}

// NewLineWriter returns a Writer for JSON Lines.
func NewLineWriter(out io.Writer) *Writer {
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false) // This is easier to read.
	return &Writer{Print: lines.Encode}
}

// Write takes the next item.
func (w *Writer) Write(it *api.Item) error {
	before := w.next
	if w.next = exportedOf(it); before == nil {
		return nil
	}
	return w.Print(before)
}

// End prints the last item. whole says that none is missing.
func (w *Writer) End(whole bool) error {
	switch last := w.next.(type) {
	case exportedFolder:
		last.Last = whole
		return w.Print(last)
	case exported:
		last.Last = whole
		return w.Print(last)
	}
	return nil // There is no item.
}

// exportedFolder is exported for a folder, which has no value.
type exportedFolder struct {
	Name api.Name `json:"name"`
	Kind string   `json:"kind"`
	Last bool     `json:"last,omitempty"`
}

func exportedOf(it *api.Item) any {
	if it.Kind == api.Folder {
		return exportedFolder{Name: it.Name, Kind: it.Kind}
	}
	return exported{Name: it.Name, Kind: it.Kind, Value: it.Value, TTLMS: it.TTLMS, ACL: it.ACL, Sequence: it.Counter()}
}

// errNotWhole says that something may be missing in an export.
var errNotWhole = errors.New("it may be incomplete, and --delete would remove what it lacks: export again with -r, as somebody who may read everything")

// importedItem is an item of JSON Lines.
type importedItem struct {
	api.Item
	Last bool `json:"last"`
}

// ReadLines returns the items of JSON Lines. It accepts all fields of an api.Item, and ignores those that an export
// does not need. name is the name of the file, for errors. If the file must be whole, the source ends with an error if
// it is not.
func ReadLines(name string, file io.Reader, mustBeWhole bool) Source {
	return func(_ context.Context, fn func(*api.Item) error) error {
		whole := false
		err := eachLine(name, file, func(it *importedItem) error { return checkComplete(&it.Item) }, func(it *importedItem) error {
			whole = it.Last
			return fn(&it.Item)
		})
		if err == nil && mustBeWhole && !whole {
			return fmt.Errorf("%s: %w", name, errNotWhole)
		}
		return err
	}
}

// eachLine calls fn for each value of JSON Lines or a JSON array. Errors of check get the number of the line.
func eachLine[T any](name string, file io.Reader, check, fn func(*T) error) error {
	in := &textReader{in: bufio.NewReaderSize(file, 1<<20)}
	lines := json.NewDecoder(in)
	lines.DisallowUnknownFields()
	array, err := in.beginsArray()
	if err == nil && array {
		_, err = lines.Token()
	}
	line := 1
	for err == nil && lines.More() {
		line = in.lineAt(lines.InputOffset())
		one := new(T)
		if err = lines.Decode(one); err == nil {
			err = check(one)
		}
		if err == nil {
			if err := fn(one); err != nil {
				return err
			}
		}
	}
	if err == nil && array {
		if _, err = lines.Token(); errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
	}
	if err == nil {
		_, err = lines.Token() // More also returns false after an error.
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return fmt.Errorf("%s, line %d: %w", name, cmp.Or(in.badLine, line), unread(err))
}

var errText = errors.New("this is no UTF-8: save the file as UTF-8")

// unread explains why a line cannot be parsed.
func unread(err error) error {
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the file ends in the middle of an item: it is incomplete")
	case errors.As(err, &syntax):
		return fmt.Errorf("want an item as okapi export writes it, in JSON: %v; okapi put NAME --file FILE writes a file as a value", syntax)
	case errors.As(err, &kind):
		return fmt.Errorf("want an item as okapi export writes it: %s is no %v",
			strings.TrimPrefix(strings.TrimPrefix(kind.Field, "Item."), "Value."), kind.Type)
	case err == nil:
		return errors.New("there is something behind the items")
	}
	return errors.New(strings.TrimPrefix(err.Error(), "json: "))
}

// checkComplete returns an error if an item lacks a necessary field. Otherwise a misspelt value would become null.
func checkComplete(it *api.Item) error {
	if it.Name == (api.Name{}) && it.Kind != api.Folder {
		return errors.New("the item has no name")
	}
	if it.Value == (api.Value{}) && it.Size > 0 {
		return fmt.Errorf("%s: the value is missing: okapi export writes it", telemetry.Line(it.Name.String()))
	}
	if _, err := it.Bytes(); err != nil {
		return fmt.Errorf("%s: value_base64 is no Base64", telemetry.Line(it.Name.String()))
	}
	return nil
}

// textReader returns text line by line, and checks that it is UTF-8. It removes the byte order mark that some editors
// add. It remembers where lines end.
type textReader struct {
	in      *bufio.Reader
	line    []byte // the rest of the current line
	read    int64  // the number of bytes that Read has returned
	lines   []int64
	first   int // the number of the first line in lines
	begun   bool
	badLine int // the number of a line that is not UTF-8
}

// Read implements io.Reader.
func (r *textReader) Read(into []byte) (int, error) {
	if r.badLine > 0 {
		return 0, errText
	}
	if len(r.line) == 0 {
		line, err := r.in.ReadBytes('\n')
		if !r.begun {
			r.begun = true
			line = bytes.TrimPrefix(line, []byte("\ufeff"))
		}
		if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
			r.badLine = r.first + len(r.lines) + 1
			return 0, errText
		}
		if r.line = line; len(line) == 0 {
			return 0, err
		}
		r.lines = append(r.lines, r.read+int64(len(line)))
	}
	n := copy(into, r.line)
	r.line, r.read = r.line[n:], r.read+int64(n)
	return n, nil
}

// lineAt returns the number of the line at an offset.
func (r *textReader) lineAt(offset int64) int {
	for len(r.lines) > 0 && r.lines[0] <= offset {
		r.lines = r.lines[1:]
		r.first++
	}
	return r.first + 1
}

// beginsArray reports whether the first character after blanks begins an array.
func (r *textReader) beginsArray() (bool, error) {
	start, err := r.in.Peek(64)
	if len(start) == 0 && !errors.Is(err, io.EOF) {
		return false, err
	}
	return bytes.HasPrefix(bytes.TrimSpace(bytes.TrimPrefix(start, []byte("\ufeff"))), []byte("[")), nil
}
