// Package charset reads text that is compressed with gzip or is not UTF-8, and writes it back in the same form.
package charset

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/unicode"
)

// Encoding is the name of a character encoding. It can be the value of a flag.
type Encoding string

// The encodings. Latin1 is Windows-1252, which has all printable characters of ISO 8859-1.
const (
	Guess   Encoding = ""
	UTF8    Encoding = "UTF-8"
	Latin1  Encoding = "Latin-1"
	GBK     Encoding = "GBK"
	utf16LE Encoding = "UTF-16LE"
	utf16BE Encoding = "UTF-16BE"
)

// Set implements pflag.Value.
func (e *Encoding) Set(name string) error {
	switch strings.ReplaceAll(strings.ToLower(name), "-", "") {
	case "utf8":
		*e = UTF8
	case "latin1", "iso88591", "windows1252":
		*e = Latin1
	case "gbk", "gb2312":
		*e = GBK
	default:
		return errors.New("want utf-8, latin-1 or gbk")
	}
	return nil
}

// String implements pflag.Value.
func (e *Encoding) String() string { return string(*e) }

// Type implements pflag.Value.
func (e *Encoding) Type() string { return "string" }

func (e *Encoding) codec() encoding.Encoding {
	switch *e {
	case Latin1:
		return charmap.Windows1252
	case GBK:
		return simplifiedchinese.GBK
	case utf16LE:
		return unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM)
	case utf16BE:
		return unicode.UTF16(unicode.BigEndian, unicode.ExpectBOM)
	}
	return encoding.Nop
}

// Form is how a text is stored. The zero value is plain UTF-8.
type Form struct {
	encoding Encoding
	gzip     *gzip.Header // nil without compression
}

// unpackedBytesMax limits what a compressed value may grow to. gzip can expand a thousand times.
const unpackedBytesMax = 4 << 20

// Decode returns a value as UTF-8. If the value is not text, or unpacks to more than 4 MiB, it returns the value itself
// and false. Encode turns each character back into the bytes that it had, even after a wrong guess.
func Decode(value []byte, e Encoding) (text []byte, form Form, isText bool) {
	raw, header := unpack(value)
	if (e == Guess || e == UTF8) && bytes.IndexByte(raw, 0) < 0 && utf8.Valid(raw) {
		return raw, Form{gzip: header}, true
	}
	candidates := []Encoding{e}
	if e == Guess {
		candidates = guess(raw)
	}
	for _, e := range candidates {
		text, err := e.codec().NewDecoder().Bytes(raw)
		if err != nil || !utf8.Valid(text) || slices.ContainsFunc(text, isControl) {
			continue
		}
		if back, err := e.codec().NewEncoder().Bytes(text); err == nil && bytes.Equal(back, raw) {
			return text, Form{e, header}, true
		}
	}
	return value, Form{}, false
}

// Readings appends the forms of a value that a search has to try, the likeliest first. Plain UTF-8 has one.
func Readings(value []byte, into [][]byte) [][]byte {
	raw, _ := unpack(value)
	text, form, isText := Decode(raw, Guess)
	if into = append(into, text); !isText || form.encoding == Guess {
		return into
	}
	for _, e := range [...]Encoding{GBK, Latin1} {
		if other, _, fits := Decode(raw, e); fits && e != form.encoding {
			into = append(into, other)
		}
	}
	return append(into, raw)
}

// Encode returns a text in this form.
func (f Form) Encode(text []byte) ([]byte, error) {
	raw, err := f.encoding.codec().NewEncoder().Bytes(text)
	if err != nil {
		return nil, fmt.Errorf("the text has a character that %s lacks", f.encoding)
	}
	if f.gzip == nil {
		return raw, nil
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Header = *f.gzip
	_, err = w.Write(raw)
	err = errors.Join(err, w.Close())
	return packed.Bytes(), err
}

// IsPlain reports whether the form is UTF-8 without compression.
func (f Form) IsPlain() bool { return f == Form{} }

// String names the form, such as "GBK with gzip".
func (f Form) String() string {
	name := string(cmp.Or(f.encoding, UTF8))
	if f.gzip != nil {
		name += " with gzip"
	}
	return name
}

// IsGzip reports whether a value begins like gzip.
func IsGzip(value []byte) bool { return bytes.HasPrefix(value, []byte("\x1f\x8b")) }

// unpack returns the content of a value in gzip, or else the value and nil.
func unpack(value []byte) ([]byte, *gzip.Header) {
	if !IsGzip(value) {
		return value, nil
	}
	r, err := gzip.NewReader(bytes.NewReader(value))
	if err != nil {
		return value, nil
	}
	raw, err := io.ReadAll(io.LimitReader(r, unpackedBytesMax+1))
	if err != nil || len(raw) > unpackedBytesMax {
		return value, nil
	}
	return raw, new(r.Header)
}

// guess returns the encodings to try for bytes that are not UTF-8. Many Latin-1 words are valid GBK too. But their
// accented letters touch ASCII letters, and rarely come four in a row.
func guess(raw []byte) (candidates []Encoding) {
	switch {
	case bytes.HasPrefix(raw, []byte("\xff\xfe")) && len(raw) > 2:
		return []Encoding{utf16LE}
	case bytes.HasPrefix(raw, []byte("\xfe\xff")) && len(raw) > 2:
		return []Encoding{utf16BE}
	case slices.ContainsFunc(raw, isControl), slices.Contains(raw, 0xff): // That is ÿ, which is far more often binary.
		return nil
	}
	isLetter := func(i int) bool { return i >= 0 && i < len(raw) && 'a' <= raw[i]|0x20 && raw[i]|0x20 <= 'z' }
	high, run := 0, 0
	for i := range len(raw) + 1 {
		if i < len(raw) && raw[i] >= utf8.RuneSelf {
			high, run = high+1, run+1
			continue
		}
		if candidates == nil && (run >= 4 || run >= 2 && !isLetter(i) && !isLetter(i-run-1)) {
			candidates = []Encoding{GBK}
		}
		run = 0
	}
	if 3*high <= 2*len(raw) {
		candidates = append(candidates, Latin1)
	}
	return candidates
}

func isControl(b byte) bool { return b < '\t' || b > '\r' && b < ' ' }
