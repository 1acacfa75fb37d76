package zkadmin

import (
	"bufio"
	"encoding/json"
	"io"
	"iter"
	"strings"
)

// object is a JSON object whose fields are made while it is written, because there may be a million watches. list is an
// array of the same kind.
type (
	object iter.Seq2[string, any]
	list   iter.Seq[any]
)

// field is one field of an object.
type field struct {
	name  string
	value any
}

// fields is an object that is already complete. It keeps the order of its fields.
type fields []field

func (f fields) object() object {
	return func(yield func(string, any) bool) {
		for _, one := range f {
			if !yield(one.name, one.value) {
				return
			}
		}
	}
}

// printer writes JSON like the library that ZooKeeper uses (Jackson, with its indentation). People read it, and scripts
// search for text such as `"is_leader" : true`.
type printer struct {
	out   *bufio.Writer
	depth int
}

// printJSON writes a value. It returns the error of out.
func printJSON(out io.Writer, value any) error {
	p := printer{out: bufio.NewWriterSize(out, 32<<10)}
	p.value(value)
	return p.out.Flush()
}

func (p *printer) text(s string) { _, _ = p.out.WriteString(s) } // Flush returns the error.

func (p *printer) value(v any) {
	switch v := v.(type) {
	case fields:
		p.object(v.object())
	case object:
		p.object(v)
	case list:
		p.list(v)
	case []string:
		p.list(func(yield func(any) bool) {
			for _, one := range v {
				if !yield(one) {
					return
				}
			}
		})
	default:
		var text strings.Builder
		e := json.NewEncoder(&text)
		e.SetEscapeHTML(false)
		_ = e.Encode(v) // v is always a string, a number, a boolean or nil
		p.text(strings.TrimSuffix(text.String(), "\n"))
	}
}

func (p *printer) object(o object) {
	p.text("{")
	p.depth++
	empty := true
	for name, value := range o {
		if !empty {
			p.text(",")
		}
		empty = false
		p.line()
		p.value(name)
		p.text(" : ")
		p.value(value)
	}
	if p.depth--; empty {
		p.text(" }")
		return
	}
	p.line()
	p.text("}")
}

func (p *printer) list(l list) {
	separator := "[ "
	for one := range l {
		p.text(separator)
		p.value(one)
		separator = ", "
	}
	if separator == "[ " {
		p.text(separator)
		separator = ""
	} else {
		separator = " "
	}
	p.text(separator + "]")
}

func (p *printer) line() { p.text("\n" + strings.Repeat("  ", p.depth)) }
