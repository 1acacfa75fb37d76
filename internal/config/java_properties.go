package config

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// property is one setting of a file in the form of java.util.Properties.
type property struct {
	key, value string
	line       int // the first line of the setting, from 1
}

// Properties returns the values of a file in the form of java.util.Properties. The last value of a key counts.
func Properties(content []byte) map[string]string {
	values := map[string]string{}
	for _, p := range scanProperties(content) {
		values[p.key] = p.value
	}
	return values
}

// parseProperties returns the settings of a file without blanks around their values, as ZooKeeper reads them.
func parseProperties(content []byte) []property {
	all := scanProperties(content)
	for i := range all {
		all[i].value = strings.TrimSpace(all[i].value)
	}
	return all
}

// scanProperties reads the format of java.util.Properties.load:
//
//   - Each line has a key, then "=", ":" or blanks, and a value.
//   - Lines that begin with "#" or "!" are comments.
//   - A backslash at the end of a line that is not a comment joins it with the next line.
//
// A byte order mark at the beginning is ignored, because Windows may have written the file. There are two differences
// from Java: the text is UTF-8, and \u without four hexadecimal digits stands for a u.
func scanProperties(content []byte) (all []property) {
	text := string(bytes.TrimPrefix(content, []byte("\ufeff")))
	for number := 1; text != ""; {
		first := number
		line := ""
		for more := true; more; {
			var part string
			part, text = cutLine(text)
			number++
			part = strings.TrimLeft(part, propertyBlanks)
			if line == "" && (part == "" || part[0] == '#' || part[0] == '!') {
				break
			}
			if more = endsInBackslash(part) && text != ""; endsInBackslash(part) {
				part = part[:len(part)-1]
			}
			line += part
		}
		if line == "" {
			continue
		}
		key, value := cutProperty(line)
		all = append(all, property{unescape(key), unescape(value), first})
	}
	return all
}

// propertyBlanks are the blanks of java.util.Properties.
const propertyBlanks = " \t\f"

// cutLine returns the first line of a text and the rest. Lines may end as in Unix, Windows or old Macs.
func cutLine(text string) (line, rest string) {
	i := strings.IndexAny(text, "\r\n")
	switch {
	case i < 0:
		return text, ""
	case strings.HasPrefix(text[i:], "\r\n"):
		return text[:i], text[i+2:]
	}
	return text[:i], text[i+1:]
}

// endsInBackslash reports whether a line ends with an odd number of backslashes, so that the last one is not escaped.
func endsInBackslash(line string) bool {
	return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
}

// cutProperty finds the end of the key and the beginning of the value.
func cutProperty(line string) (key, value string) {
	end := 0
	for end < len(line) && !strings.ContainsRune("=:"+propertyBlanks, rune(line[end])) {
		if line[end] == '\\' {
			end++
		}
		end++
	}
	end = min(end, len(line))
	value = strings.TrimLeft(line[end:], propertyBlanks)
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimLeft(value[1:], propertyBlanks)
	}
	return line[:end], value
}

// unescape replaces escape sequences by their characters.
func unescape(text string) string {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, `\`)
		out.WriteString(before)
		if !found || after == "" {
			return out.String()
		}
		meant, size := utf8.DecodeRuneInString(after)
		if i := strings.IndexByte("tnrf", after[0]); i >= 0 {
			meant = rune("\t\n\r\f"[i])
		} else if after[0] == 'u' && len(after) >= 5 {
			if n, err := strconv.ParseUint(after[1:5], 16, 16); err == nil {
				meant, size = rune(n), 5
			}
		}
		if low, is := strings.CutPrefix(after[size:], `\u`); is && utf16.IsSurrogate(meant) && len(low) >= 4 {
			n, _ := strconv.ParseUint(low[:4], 16, 16)
			if both := utf16.DecodeRune(meant, rune(n)); both != utf8.RuneError {
				meant, size = both, size+6
			}
		}
		out.WriteRune(meant)
		text = after[size:]
	}
}

// javaNumber writes a number in decimal digits. Java's Integer.decode and Integer.getInteger also accept hexadecimal
// (0x, 0X, #) and octal (0). A text that is not a number stays the same.
func javaNumber(value string) string {
	digits := strings.TrimLeft(value, "+-")
	base := 10
	switch {
	case len(value)-len(digits) > 1:
		return value
	case strings.HasPrefix(strings.ToLower(digits), "0x"):
		digits, base = digits[2:], 16
	case strings.HasPrefix(digits, "#"):
		digits, base = digits[1:], 16
	case strings.HasPrefix(digits, "0") && len(digits) > 1:
		digits, base = digits[1:], 8
	}
	n, err := strconv.ParseInt(digits, base, 64)
	if err != nil {
		return value
	}
	if value[0] == '-' {
		n = -n
	}
	return strconv.FormatInt(n, 10)
}
