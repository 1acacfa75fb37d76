package tool

import (
	"context"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// The limits of a completion. A user who has pressed the key waits for it, and does not read a thousand names.
const (
	completionTime  = 2 * time.Second
	completionItems = "200"
)

// completeNames completes the names of znodes and keys, one level at a time.
func (s *session) completeNames(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	const directive = cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	if typed != "key:" && strings.HasPrefix("key:", typed) {
		return []string{"/", "key:"}, directive
	}
	s.errs = io.Discard // Messages would appear in the middle of the command line.
	above, err := api.ParseName(typed[:strings.LastIndexAny(typed, "/:")+1])
	if err != nil || s.connect(cmd) != nil {
		return nil, directive
	}
	defer s.closeAll()
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTime)
	defer cancel()
	var names []string
	query := url.Values{"name": {above.String()}, "depth": {"1"}, "values": {"false"}, "stale": {"true"}, "prefix": {typed}, "limit": {completionItems}}
	// Without an answer, there are no suggestions.
	_ = client.Lines(ctx, &s.Client, "items?"+query.Encode(), nil, func(it *api.Item) error {
		name := it.Name.String()
		if it.Children > 0 {
			name += "/"
		}
		if strings.HasPrefix(name, typed) {
			names = append(names, name)
		}
		return nil
	})
	return names, directive
}
