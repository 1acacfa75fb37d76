package tool

import (
	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/support/charset"
)

// asText returns an item with its value in UTF-8, if that is text in another form. Otherwise it returns the item.
func asText(it *api.Item, e charset.Encoding) (*api.Item, charset.Form) {
	value, _ := it.Bytes() // A malformed value stays binary.
	text, form, _ := charset.Decode(value, e)
	if _, what := objectOf(it); form.IsPlain() || what != "" {
		return it, charset.Form{}
	}
	decoded := *it
	decoded.Value = api.Value{Text: new(string(text))}
	return &decoded, form
}

// addEncoding adds the flag that replaces the guess of an encoding.
func addEncoding(c *cobra.Command, e *charset.Encoding) {
	c.Flags().Var(e, "encoding", "Encoding of the text: utf-8, latin-1 or gbk. Without it, okapi guesses.")
}

// addNameDecoding adds the flag --decode to a command that lists names. The result returns a name as it is shown.
func addNameDecoding(c *cobra.Command) func(name string) string {
	decode := c.Flags().Bool("decode", false, "Show escaped URLs in names, such as Dubbo's, as plain text. It is on at a terminal.")
	return func(name string) string {
		if plain := api.Unescape(name); plain != name && (*decode || !c.Flags().Changed("decode") && terminal.Is(c.OutOrStdout())) {
			return plain
		}
		return name
	}
}
