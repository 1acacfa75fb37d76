package browse

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Cluster sends requests to the cluster that is shown.
type Cluster interface {
	// Cluster says which cluster it is, such as "the cluster prod".
	Cluster() string
	// Ask sends a request of okapi's API, and calls take with each value of the answer, in JSON. body is nil for a GET.
	// Several calls may run at the same time.
	Ask(ctx context.Context, path string, body any, take func(value json.RawMessage) error) error
}

// ask returns all values of an answer.
func ask[T any](ctx context.Context, c Cluster, path string, body any) (all []T, err error) {
	err = c.Ask(ctx, path, body, func(value json.RawMessage) error {
		var one T
		if err := json.Unmarshal(value, &one); err != nil {
			return fmt.Errorf("read answer: %w", err)
		}
		all = append(all, one)
		return nil
	})
	return all, err
}

// readItem reads an item with its value.
func readItem(ctx context.Context, c Cluster, name api.Name) (*api.Item, error) {
	found, err := ask[api.Item](ctx, c, "item?"+query(name), nil)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("the member has not answered about %s", safe(name.String()))
	}
	return &found[0], nil
}

// pageItems is how many children are read at once.
const pageItems = 500

// readChildren reads up to pageItems children of an item, without their values. after is the last one that is known,
// or no name. more says that there are others behind them.
func readChildren(ctx context.Context, c Cluster, name, after api.Name) (children []api.Item, more bool, err error) {
	last := ""
	if after != (api.Name{}) {
		last = after.String()
	}
	children, err = ask[api.Item](ctx, c, "items?"+query(name, "values", "false", "depth", "1", "limit", strconv.Itoa(pageItems+1), "after", last), nil)
	if len(children) > pageItems {
		return children[:pageItems], true, err
	}
	return children, false, err
}

// query returns the parameters of a request about an item. more are further names and values in turn; empty values are
// left out.
func query(name api.Name, more ...string) string {
	q := url.Values{"name": {name.String()}}
	for i := 0; i < len(more); i += 2 {
		if more[i+1] != "" {
			q.Set(more[i], more[i+1])
		}
	}
	return q.Encode()
}

// historyItems is how many changes of an item are read.
const historyItems = 50

// readLog reads the last changes of an item, or of all at and below it, the newest first and without values. It
// leaves out what only the disk has: each move of the cursor would make the member load old states.
func readLog(ctx context.Context, c Cluster, name api.Name, recursive bool, limit int) ([]api.Change, error) {
	return ask[api.Change](ctx, c,
		"log?"+query(name, "values", "false", "limit", strconv.Itoa(limit), "recursive", strconv.FormatBool(recursive), "search", api.SearchMemory), nil)
}
