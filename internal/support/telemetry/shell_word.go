package telemetry

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// ShellWord quotes a text, if necessary, so that it is one word in bash, zsh and fish.
//
// fish reads backslashes within single quotes, so they stand outside. A terminal does not show all characters as they
// are, so printf makes those.
func ShellWord(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:,=+@%"
	if text != "" && strings.Trim(text, plain) == "" && text[0] != '=' && text[0] != '%' {
		return text
	}
	word := []byte{'\''}
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == '\'' || r == '\\':
			word = fmt.Appendf(word, `'\%c'`, r)
		case r == '\n', r != utf8.RuneError && strconv.IsPrint(r): // A shell drops a newline that printf makes.
			word = utf8.AppendRune(word, r)
		default:
			word = append(word, `'"$(printf '`...)
			for i := range size {
				word = fmt.Appendf(word, `\%03o`, text[i])
			}
			word = append(word, `')"'`...)
		}
		text = text[size:]
	}
	return string(word) + "'"
}
