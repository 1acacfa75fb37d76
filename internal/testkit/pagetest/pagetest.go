// Package pagetest lets tests find a code block or a table in a Markdown page by its name, so that the page can be
// reworded and reordered freely. The name is in a mark, an HTML comment on the line directly above:
//
//	<!--block first-start-->
//
// Numbers in pages have marks too. internal/testkit/tidy checks those.
package pagetest

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Block is a code block of a page, or a table with a name.
type Block struct {
	// Name is empty for a code block without a mark.
	Name string
	// Language is the word after the opening fence, or "table".
	Language string
	// Text has the lines between the fences, or the rows of the table.
	Text string
}

const fence = "```"

var (
	blockMark = regexp.MustCompile(`^<!--block ([a-z0-9]+(?:-[a-z0-9]+)*)-->$`)
	anyMark   = regexp.MustCompile(`<!--[a-z]+ .*?-->`)
)

// Named returns the text of the block with this name. The test fails if the page has none.
func Named(t testing.TB, file, name string) string {
	t.Helper()
	for _, b := range Blocks(t, file) {
		if b.Name == name {
			return b.Text
		}
	}
	t.Fatalf("%s has no block with the mark <!--block %s-->", file, name)
	return ""
}

// Blocks returns the blocks of a page, in order. The test fails if the page cannot be read or parsed.
func Blocks(t testing.TB, file string) []Block {
	t.Helper()
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("read page: %v", err)
	}
	blocks, err := Parse(string(page))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return blocks
}

// Parse returns the blocks of a page, in order. A mark that is malformed, repeats a name or is not directly above a
// block is an error.
func Parse(page string) ([]Block, error) {
	var blocks []Block
	lines := slices.Collect(strings.Lines(page))
	for i := 0; i < len(lines); {
		name, line := "", strings.TrimSpace(lines[i])
		if strings.HasPrefix(line, "<!--block") {
			found := blockMark.FindStringSubmatch(line)
			if found == nil {
				return nil, fmt.Errorf("line %d: want <!--block lower-case-name--> on a line of its own", i+1)
			}
			name, i = found[1], i+1
		}
		block, length := blockAt(lines[i:])
		switch {
		case name != "" && length == 0:
			return nil, fmt.Errorf("line %d: no code block or table directly below the mark %s", i, name)
		case name != "" && slices.ContainsFunc(blocks, func(b Block) bool { return b.Name == name }):
			return nil, fmt.Errorf("line %d: a second block is named %s", i, name)
		case name != "" || strings.HasPrefix(line, fence):
			block.Name = name
			blocks = append(blocks, block)
		}
		i += max(length, 1)
	}
	return blocks, nil
}

// blockAt returns the code block or table that begins at the first line, and its number of lines: 0 if there is none.
func blockAt(lines []string) (block Block, length int) {
	begins := func(i int, prefix string) bool {
		return i < len(lines) && strings.HasPrefix(strings.TrimSpace(lines[i]), prefix)
	}
	if begins(0, fence) {
		end := 1
		for end < len(lines) && !begins(end, fence) {
			end++
		}
		language := strings.TrimPrefix(strings.TrimSpace(lines[0]), fence)
		return Block{Language: language, Text: strings.Join(lines[1:end], "")}, end + 1
	}
	for begins(length, "|") {
		length++
	}
	return Block{Language: "table", Text: strings.Join(lines[:length], "")}, length
}

// WithoutMarks returns a text as its readers see it: without the marks of blocks and numbers.
func WithoutMarks(text string) string { return anyMark.ReplaceAllString(text, "") }
