package transfer

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// The files of an exported folder that are not items. Names of items cannot conflict with them, because a percent sign
// in a name is escaped.
const (
	// valueFile has the value of the item that is the folder itself.
	valueFile = "%value"
	// NotesFile has data about the items in the folder that files cannot have: see fileNote.
	NotesFile = "%notes.jsonl"
	// UnfinishedFile exists while the folder is being written.
	UnfinishedFile = "%unfinished"
	// partialFile exists if the folder does not have everything below its top item.
	partialFile = "%partial"
	// emptyFile stands for an empty part of a name, as in key:/a//b.
	emptyFile = "%empty"
	// aliasMark is near the end of names of files that cannot have the names of their items. A number follows it.
	aliasMark = "%~"
)

// fileName returns the file name for a part of an item's name. All file systems accept it, unless it is too long.
//
// Characters that must be escaped are written as a percent sign and two hexadecimal digits for each byte. A dot at the
// beginning is escaped too, because hidden files, such as .git, are not items.
func fileName(part string) string {
	if part == "" {
		return emptyFile
	}
	var out strings.Builder
	for i, r := range part {
		size := utf8.RuneLen(r)
		if r == utf8.RuneError && !strings.HasPrefix(part[i:], "\ufffd") {
			size = 1 // It is a single invalid byte.
		}
		atEnd := i == 0 && r == '.' || i+size == len(part) && strings.ContainsRune(". ", r)
		if strconv.IsPrint(r) && r != utf8.RuneError && !strings.ContainsRune(`%/\<>:"|?*`, r) && !atEnd {
			out.WriteRune(r)
			continue
		}
		for _, b := range []byte(part[i : i+size]) {
			fmt.Fprintf(&out, "%%%02X", b)
		}
	}
	text := out.String()
	if isDevice(text) {
		return fmt.Sprintf("%%%02X%s", text[0], text[1:])
	}
	return text
}

// isDevice reports whether the name is a device in Windows, whatever its extension is.
func isDevice(name string) bool {
	name, _, _ = strings.Cut(strings.ToUpper(name), ".")
	name = strings.TrimRight(name, " ")
	if slices.Contains([]string{"CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"}, name) {
		return true
	}
	number, is := strings.CutPrefix(name, "COM")
	if !is {
		number, is = strings.CutPrefix(name, "LPT")
	}
	return is && slices.Contains([]string{"0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "¹", "²", "³"}, number)
}

// partOf returns the part of an item's name for a file. Users create files too, so characters that need no escape may
// be escaped or not.
func partOf(file string) (string, error) {
	if file == emptyFile {
		return "", nil
	}
	var out strings.Builder
	for rest := file; rest != ""; {
		before, after, escaped := strings.Cut(rest, "%")
		out.WriteString(before)
		if rest = after; !escaped {
			break
		}
		code, err := strconv.ParseUint(after[:min(2, len(after))], 16, 8)
		if err != nil || len(after) < 2 {
			return "", fmt.Errorf("%s: write %%25 for a percent sign in a name", telemetry.Quoted(file))
		}
		out.WriteByte(byte(code))
		rest = after[2:]
	}
	return out.String(), nil
}
