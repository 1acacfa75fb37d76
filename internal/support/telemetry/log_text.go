package telemetry

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// The parts that are kept of a long text: the beginning and the end. The end of an error often says what is wrong.
const (
	lineHead = 320
	lineTail = 128
	lineGap  = "…"
)

// Line makes a text from a user safe for a line of the log or a terminal. Text that is not printable is quoted as in
// Go, so that it cannot start a new line or control the terminal. Long text is shortened.
func Line(text string) string { return Quoted(Short(text)) }

// Quoted quotes a text as in Go if it would control the terminal or look like several lines.
func Quoted(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return text
	}
	return strconv.Quote(text)
}

// Short shortens a long text to its beginning and end.
func Short(text string) string {
	if len(text) <= lineHead+len(lineGap)+lineTail {
		return text
	}
	head, tail := lineHead, len(text)-lineTail
	for head > lineHead-utf8.UTFMax && !utf8.RuneStart(text[head]) {
		head--
	}
	for tail < len(text)-lineTail+utf8.UTFMax && !utf8.RuneStart(text[tail]) {
		tail++
	}
	return text[:head] + lineGap + text[tail:]
}
