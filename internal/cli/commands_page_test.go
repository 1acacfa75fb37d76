package cli

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

const commandsHead = `# Commands

<!-- Made from the help texts in internal/cli by "go generate ./internal/cli". -->

This page has the help of every command. [Using the command line](tool.md) introduces them by task.
`

// helpMarks ties numbers in help texts to their constants. The page gets each mark after its text, where
// internal/testkit/tidy checks it.
var helpMarks = map[string]string{
	"decompressed, up to 4 MiB":     "charset.unpackedBytesMax",
	"found nothing for ten seconds": "admin.searchTime",
	"Members have 1.5 seconds":      "tool.reportTimeout",
	"full within two weeks":         "health.quotaSoon",
	"reads at most 2000":            "admin.kubernetesLeasesMax",
	"deep), up to 10000":            "services.PersistentEntriesMax",
	"into memory, up to 1 GiB":      "transfer.otherFileBytesMax",
}

// TestCommandsPage keeps docs/commands.md equal to the help. "go generate" runs it to write the page.
func TestCommandsPage(t *testing.T) {
	root := Command(Program{}, io.Discard)
	index, body := commandsHead, ""
	for _, group := range append(slices.Clone(root.Groups()), &cobra.Group{Title: "Other commands and topics"}) {
		index += "\n| " + strings.TrimSuffix(group.Title, ":") + " | Purpose |\n|---|---|\n"
		for _, c := range root.Commands() {
			if c.GroupID == group.ID && !c.Hidden {
				index += commandRow(c)
				body += commandSection(c, "##")
			}
		}
	}
	for text, constant := range helpMarks {
		if !strings.Contains(body, text) {
			t.Errorf("no help says %q any more: update helpMarks", text)
		}
		body = strings.ReplaceAll(body, text, text+"<!--const "+constant+"-->")
	}
	goldenfile.Compare(t, "../../docs/commands.md", index+body, "The page is made from the help texts.")
}

// commandTitle returns what a user types to run a command, or to read a topic.
func commandTitle(c *cobra.Command) string {
	if c.IsAdditionalHelpTopicCommand() {
		return "okapi help " + c.Name()
	}
	return c.CommandPath()
}

func commandRow(c *cobra.Command) string {
	return fmt.Sprintf("| [`%s`](#%s) | %s |\n", commandTitle(c), strings.ReplaceAll(commandTitle(c), " ", "-"), asMarkdown(c.Short))
}

// commandSection describes a command and those below it.
func commandSection(c *cobra.Command, heading string) string {
	text := "\n" + heading + " `" + commandTitle(c) + "`\n"
	if c.Runnable() && !c.HasAvailableSubCommands() {
		text += codeBlock(c.UseLine())
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(cmp.Or(c.Long, c.Short+".")), "\n\n") {
		if strings.Contains("\n"+paragraph, "\n ") {
			text += codeBlock(wrapText("-\n" + paragraph)[2:]) // wrapText would trim the first indent.
		} else {
			text += "\n" + asMarkdown(softBreak.ReplaceAllString(paragraph, "$1 $2")) + "\n"
		}
	}
	if len(c.Aliases) > 0 {
		text += "\nAliases: `" + strings.Join(c.Aliases, "`, `") + "`.\n"
	}
	if c.Example != "" {
		text += "\nExamples:\n" + codeBlock(c.Example)
	}
	text += flagTable(c)
	for _, below := range c.Commands() {
		if !below.Hidden {
			text += commandSection(below, heading+"#")
		}
	}
	return text
}

// flagTable lists the flags of a command. For connection flags and a server's settings, it has a link instead.
func flagTable(c *cobra.Command) string {
	shared, rows, link := pflag.NewFlagSet("", pflag.ContinueOnError), "", ""
	switch {
	case c.Runnable() && c.Flag("context") != nil:
		new(client.Client).Add(shared)
		link = "\nIt also takes the [connection flags](#okapi-help-connection).\n"
	case c.Flag("listen-client-urls") != nil:
		defaults := config.Default()
		for _, s := range defaults.Settings() {
			shared.String(s.Flag, "", "")
		}
		link = "\nIt also takes the [server settings](operating/config.md).\n"
	}
	for _, flags := range []*pflag.FlagSet{c.LocalFlags(), c.InheritedFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && shared.Lookup(f.Name) == nil {
				rows += flagRow(f)
			}
		})
	}
	if rows == "" {
		return link
	}
	return "\n| flag | default | meaning |\n|---|---|---|\n" + rows + link
}

func flagRow(f *pflag.Flag) string {
	head, usage := flagHead(f)
	value := ""
	switch {
	case !hasDefault(f):
	case f.Name == "as": // It differs from run to run.
		value = "`HOST:PID`"
	default:
		value = "`" + f.DefValue + "`"
	}
	return fmt.Sprintf("| `%s` | %s | %s |\n", strings.TrimSpace(head), value, asMarkdown(usage))
}

func codeBlock(text string) string {
	return "\n```text\n" + strings.TrimRight(text, "\n") + "\n```\n"
}

var (
	markdownSign = regexp.MustCompile(`[*<|$~\\]|\b_`)
	flagInText   = regexp.MustCompile(`\B--[a-z][a-z0-9-]*(=[\w/]+)?`)
)

// asMarkdown escapes plain text, and sets its flags as code.
func asMarkdown(text string) string {
	return flagInText.ReplaceAllString(markdownSign.ReplaceAllString(text, `\$0`), "`$0`")
}
