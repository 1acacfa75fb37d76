package transfer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/charset"
)

// File is a file to import: an export of okapi, or the file of another tool.
type File struct {
	// Name is for messages. Its extension helps to find the format.
	Name string
	// Format is one of Formats. Open finds it, and the Encoding, if they are empty.
	Format   string
	Encoding charset.Encoding
	// To is put in front of the names in another tool's file. It may be nil.
	To *api.Name
	// MustBeWhole is as for ReadLines.
	MustBeWhole bool
}

// OwnFormat is the format of okapi export. Formats lists all.
const (
	OwnFormat = "okapi"
	Formats   = "okapi, consul, etcdctl, json, yaml, nacos, properties, zk-shell or zkui"
)

// record is an item of another tool's file. name is the name in the file. The item has a name only if the format says
// whether it is a znode or a key.
type record struct {
	name string
	api.Item
}

// otherFileBytesMax limits the file of another tool, which is read into memory.
const otherFileBytesMax = 1 << 30

// Open returns the items of the file. readAs names the format and the encoding. It is empty for an export of okapi,
// which is streamed, and whose names stay as they are.
func (f File) Open(in io.Reader) (items Source, readAs string, err error) {
	var head bytes.Buffer
	isOwn := f.Format == OwnFormat || f.Format == "" && (extension(f.Name) == ".jsonl" || isExport(io.TeeReader(in, &head)))
	if in = io.MultiReader(&head, in); isOwn {
		return ReadLines(f.Name, in, f.MustBeWhole), "", nil
	}
	text, form, err := f.readText(in)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", f.Name, err)
	}
	format := cmp.Or(f.Format, formatOf(f.Name, text))
	parse := f.parserOf(format)
	switch {
	case format == OwnFormat:
		return ReadLines(f.Name, bytes.NewReader(text), f.MustBeWhole), "", nil
	case parse == nil && f.Format != "":
		return nil, "", fmt.Errorf("--format %q: want %s", f.Format, Formats)
	case parse == nil:
		return nil, "", fmt.Errorf("%s looks like %s: import reads the formats %s (--format). %s", f.Name, format, Formats, putAdvice)
	case f.MustBeWhole:
		return nil, "", fmt.Errorf("%s has the format %s, which does not say whether it is complete: --delete needs an export of okapi", f.Name, format)
	case format == nacosFormat && (f.To == nil || f.To.Path == "/nacos"):
		return nil, "", fmt.Errorf("%s, read as a Nacos export, names no namespace: say where it goes, such as --to /nacos/public", f.Name)
	}
	records, err := parse(text)
	if format == consulFormat {
		f.To = nil // The names have it already.
	}
	if err == nil {
		err = f.name(records)
	}
	if err != nil {
		return nil, "", fmt.Errorf("%s, read as %s: %w", f.Name, format, err)
	}
	return sourceOf(records), fmt.Sprintf("%s in %v", format, form), nil
}

const putAdvice = "okapi put NAME --file FILE writes a file as a value"

// readText returns the file as UTF-8 without a byte order mark. A zip for parseNacos stays as it is.
func (f File) readText(in io.Reader) (text []byte, form charset.Form, err error) {
	content, err := io.ReadAll(io.LimitReader(in, otherFileBytesMax+1))
	switch {
	case err != nil:
		return nil, form, err
	case len(content) > otherFileBytesMax:
		return nil, form, errors.New("it has more than 1 GiB, and is not an export of okapi: split it")
	case f.Format == nacosFormat, f.Format == "" && isZip(content):
		return content, form, nil
	}
	text, form, isText := charset.Decode(content, f.Encoding)
	switch {
	case !isText && f.Encoding != charset.Guess:
		err = fmt.Errorf("it is not text in %s: check --encoding", f.Encoding)
	case !isText:
		err = errors.New("it is binary. okapi restore -r NAME --from FILE reads a backup or a snapshot, and " + putAdvice)
	}
	return bytes.TrimPrefix(text, []byte("\ufeff")), form, err
}

// name gives the items their names in the cluster, and sorts them.
func (f File) name(records []record) (err error) {
	for i := range records {
		e := &records[i]
		if e.Name == (api.Name{}) {
			e.Name, err = api.ParseName(e.name)
		}
		switch {
		case e.name == "":
			return errors.New("a value has no name")
		case f.To != nil:
			e.Name = below(*f.To, cmp.Or(e.Name.Plain(), e.name))
		case err != nil:
			return fmt.Errorf("the name %q is relative: say where it goes, such as --to /app or --to key:app/", e.name)
		case e.Name.Node() != records[0].Name.Node():
			return errors.New("it has both znodes and keys: put them into two files")
		}
		if !e.Name.Node() {
			e.ACL, e.Value = nil, cmp.Or(e.Value, textValue(""))
		}
	}
	slices.SortFunc(records, func(a, b record) int { return cmp.Compare(a.Name.Plain(), b.Name.Plain()) })
	for i := 1; i < len(records); i++ {
		if records[i].Name == records[i-1].Name {
			return fmt.Errorf("%q has two values: remove one", records[i].name)
		}
	}
	return nil
}

// below joins two names with one slash.
func below(top api.Name, name string) api.Name {
	switch {
	case top.Plain() == "":
		return api.Name{Key: name}
	case name == "/":
		return top
	}
	return top.WithPlain(strings.TrimSuffix(top.Plain(), "/") + "/" + strings.TrimPrefix(name, "/"))
}

// sourceOf returns sorted records, after the folder that has them all.
func sourceOf(records []record) Source {
	return func(_ context.Context, fn func(*api.Item) error) error {
		if len(records) == 0 {
			return nil
		}
		top := records[0].Name
		for i := range records {
			for !top.Contains(records[i].Name) {
				text := strings.TrimSuffix(top.Plain(), "/")
				if top = top.WithPlain(text[:strings.LastIndexByte(text, '/')+1]); len(top.Path) > 1 {
					top.Path = strings.TrimSuffix(top.Path, "/")
				}
			}
		}
		err := fn(&api.Item{Name: top, Kind: api.Folder})
		for i := 0; err == nil && i < len(records); i++ {
			err = fn(new(records[i].Item))
		}
		return err
	}
}

func textValue(text string) api.Value { return api.Value{Text: &text} }
