// Package terminal writes what okapi's commands print to a terminal: names, values and errors that others have chosen
// cannot control it, and tables fit its width. Files and pipes get the same text unchanged.
package terminal

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// Writer writes to a terminal. It replaces characters that would control the terminal, such as escape codes, and bytes
// that are no text, by what Go has for them in quotes, such as \x1b. See Code for okapi's own codes.
//
// It is safe for concurrent use.
type Writer struct {
	file  *os.File // nil in tests
	out   io.Writer
	width int // if file is nil
	// mark stands before and after a code of okapi. It has a random part, so a value cannot contain it.
	mark string

	mu sync.Mutex
	// rest is the end of what was written, if only the next bytes tell what it is.
	rest   []byte
	inCode bool // the next bytes are a code of okapi
}

// New returns a Writer if out is a terminal, and otherwise out.
func New(out io.Writer) io.Writer {
	if f, is := out.(*os.File); is && Is(f) {
		return &Writer{file: f, out: f, mark: newMark()}
	}
	return out
}

// NewFixed returns a Writer for a terminal of this width that is no file.
func NewFixed(out io.Writer, width int) *Writer {
	return &Writer{out: out, width: width, mark: newMark()}
}

func newMark() string { return "\x1b" + rand.Text() + "\x1b" }

// Is reports whether a stream is a terminal.
func Is(stream any) bool {
	switch s := stream.(type) {
	case *Writer:
		return true
	case *os.File:
		return term.IsTerminal(int(s.Fd()))
	}
	return false
}

// Width returns the width of a terminal in characters, or 0 if the stream is none.
func Width(stream any) int {
	f, _ := stream.(*os.File)
	if w, is := stream.(*Writer); is {
		if f = w.file; f == nil {
			return w.width
		}
	}
	if f == nil || !Is(f) {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil || width < 1 {
		return 80
	}
	return width
}

// Raw returns the stream itself, for programs that have the terminal to themselves, such as an editor.
func Raw(stream io.Writer) io.Writer {
	if w, is := stream.(*Writer); is {
		return w.out
	}
	return stream
}

// Code returns a text that makes the terminal do something when it is written to out, such as "\r". It is empty if out
// is no terminal.
func Code(out io.Writer, code string) string {
	if w, is := out.(*Writer); is {
		return w.mark + code + w.mark
	}
	return ""
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := append(w.rest, p...)
	var out bytes.Buffer
	for {
		before, after, found := bytes.Cut(text, []byte(w.mark))
		if !found {
			break
		}
		w.add(&out, before)
		w.inCode, text = !w.inCode, after
	}
	end := len(text) - w.undecided(text)
	w.add(&out, text[:end])
	w.rest = bytes.Clone(text[end:])
	if _, err := w.out.Write(out.Bytes()); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Flush writes what Write has kept back, which can only be the beginning of a character.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, err := io.WriteString(w.out, Safe(string(w.rest)))
	w.rest = nil
	return err
}

func (w *Writer) add(out *bytes.Buffer, text []byte) {
	if w.inCode {
		out.Write(text)
		return
	}
	for line := range strings.Lines(string(text)) {
		line, ends := strings.CutSuffix(line, "\n")
		if ends { // Texts of Windows have a carriage return there, which changes nothing.
			line = strings.TrimSuffix(line, "\r")
		}
		for i, part := range strings.Split(line, "\t") {
			if i > 0 {
				out.WriteByte('\t')
			}
			out.WriteString(Safe(part))
		}
		if ends {
			out.WriteByte('\n')
		}
	}
}

// undecided returns how many bytes at the end of a text may be the beginning of a character, a mark or a line end.
func (w *Writer) undecided(text []byte) int {
	if i := bytes.LastIndexByte(text, w.mark[0]); i >= 0 {
		for ; i >= 0 && len(text)-i < len(w.mark); i = bytes.LastIndexByte(text[:i], w.mark[0]) {
			if strings.HasPrefix(w.mark, string(text[i:])) {
				return len(text) - i
			}
		}
	}
	if bytes.HasSuffix(text, []byte("\r")) {
		return 1
	}
	for n := 1; n < utf8.UTFMax && n <= len(text); n++ {
		if last := text[len(text)-n:]; utf8.RuneStart(last[0]) {
			if !utf8.FullRune(last) {
				return n
			}
			break
		}
	}
	return 0
}

// Safe returns a text that cannot control a terminal. Characters that are not printed are written as in Go, such as
// \x1b or \n.
func Safe(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r == utf8.RuneError || !unicode.IsGraphic(r) }) {
		return text
	}
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1:
			out.WriteString(`\x` + strconv.FormatUint(uint64(text[0])|0x100, 16)[1:])
		case unicode.IsGraphic(r):
			out.WriteRune(r)
		default:
			out.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
		text = text[size:]
	}
	return out.String()
}
