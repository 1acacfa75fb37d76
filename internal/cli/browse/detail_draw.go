package browse

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// draw draws what is known of the item: its name, its properties, its value and its history.
func (d *detail) draw(width, height int) []string {
	var lines []string
	add := func(more ...string) {
		for _, line := range more {
			lines = append(lines, fit(line, width))
		}
	}
	for _, line := range wrapped([]string{safe(d.name.String())}, width, 4) {
		add(bold.paint(line))
	}
	switch {
	case d.item != nil:
		for _, line := range statLines(d.item) {
			add(inWords(line, width)...)
		}
	case d.slow:
		add(faint.paint("waiting for the cluster …"))
	case d.isFolder:
		add(faint.paint("the keys whose names begin like this"))
	}
	if d.itemErr != nil {
		for _, line := range inWords(safe(d.itemErr.Error()), width) {
			add(red.paint(line))
		}
	}
	add("")
	history := d.drawHistory(width, height)
	if d.item != nil {
		add(wrapped(d.valueLines(), width, height-len(lines)-len(history))...)
	}
	for len(lines) < height-len(history) {
		add("")
	}
	add(history...)
	return lines[:height]
}

// statLines says what is known of an item except its value, in short.
func statLines(it *api.Item) []string {
	now, writes := time.Now(), it.Version
	if it.Name.Node() {
		writes++ // ZooKeeper counts from 0.
	}
	lines := []string{fmt.Sprintf("%s, %s, written %s", safe(it.Kind), count(it.Size, "byte"), times(writes))}
	if it.Children > 0 {
		lines[0] = fmt.Sprintf("%s, %s, %s below", safe(it.Kind), count(it.Size, "byte"), grouped(it.Children))
	}
	add := func(what, value string) {
		if value != "" {
			lines = append(lines, faint.paint(fit(what, 8))+value)
		}
	}
	changed := moment(it.ChangedAt, now)
	if it.By != "" {
		changed += " by " + safe(it.By)
	}
	if it.CreatedAt != it.ChangedAt {
		add("created", moment(it.CreatedAt, now))
	}
	add("changed", changed)
	switch {
	case it.Owner != "" && it.Name.Node():
		add("ends", "with session 0x"+safe(it.Owner))
	case it.Owner != "":
		add("ends", "with lease "+safe(it.Owner))
	case it.TTLMS > 0:
		add("ends", span(it.TTLMS)+" after its last change")
	}
	for _, one := range it.ACL {
		if one.Scheme != "world" || one.Perms != "cdrwa" {
			add("access", safe(one.Scheme+":"+one.ID+":"+one.Perms))
		}
	}
	return lines
}

// drawHistory draws the last changes, with a title.
func (d *detail) drawHistory(width, height int) []string {
	n := min(len(d.log), max(2, height/4))
	if d.focused {
		n = min(len(d.log), height/2)
	}
	switch {
	case d.logErr != nil:
		return append([]string{"", bold.paint("History")}, inWords(safe(d.logErr.Error()), width)...)
	case n == 0:
		return nil
	}
	first := max(0, d.cursor-n+1)
	rows := make([]tableRow, n)
	for i := range rows {
		rows[i].cells = changeCells(&d.log[first+i])
	}
	lines, widths := []string{"", bold.paint("History")}, columnWidths(make([]string, len(rows[0].cells)), rows, width)
	for i, r := range rows {
		line := inColumns(r.cells, widths)
		if d.focused && first+i == d.cursor {
			line = reversed.paint(fit(line, width))
		}
		lines = append(lines, line)
	}
	return lines
}

// changeCells describes a change in the history of an item: when, what, the size after it, and by whom.
func changeCells(c *api.Change) []string {
	size := ""
	if c.Item != nil && c.What != api.Access {
		size = grouped(c.Item.Size)
	}
	return []string{moment(c.Time, time.Now()), safe(c.What), size, safe(c.By)}
}

// valueMax is how much of a value is shown.
const valueMax = 256 << 10

// valueLines returns the lines of a value. They are safe, and of any length.
func (d *detail) valueLines() []string {
	switch {
	case d.item.Denied:
		return []string{faint.paint("you may not read it")}
	case d.itemErr != nil:
		return nil
	case len(d.value) == 0:
		return []string{faint.paint("no value")}
	}
	value := indented(d.value)
	rest := len(value) - valueMax
	if rest > 0 {
		value = value[:valueMax]
	}
	var lines []string
	for line := range strings.Lines(string(value)) {
		lines = append(lines, safe(strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", tab)))
	}
	if rest > 0 {
		lines = append(lines, faint.paint(fmt.Sprintf("… and %s more: okapi get prints all", count(rest, "byte"))))
	}
	return lines
}

// indented makes JSON readable that stands in one line. It returns other values as they are.
func indented(value []byte) []byte {
	var out bytes.Buffer
	if len(value) > valueMax || value[0] != '{' && value[0] != '[' ||
		bytes.ContainsRune(bytes.TrimSpace(value), '\n') || json.Indent(&out, value, "", "  ") != nil {
		return value
	}
	return out.Bytes()
}

// wrapped returns the first n lines of a text without colours after long lines were cut into several.
func wrapped(lines []string, width, n int) (out []string) {
	for _, line := range lines {
		if len(out) >= n {
			break
		}
		out = append(out, strings.Split(ansi.Hardwrap(line, width, true), "\n")...)
	}
	return out[:min(n, len(out))]
}

// inWords returns the lines of an error or another sentence.
func inWords(text string, width int) []string {
	return strings.Split(ansi.Wrap(text, width, ""), "\n")
}
