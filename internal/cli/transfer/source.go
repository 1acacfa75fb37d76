// Package transfer has the formats of export and import: JSON Lines, and a folder with a file for each item.
package transfer

import (
	"context"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Source calls fn for each item of a backup, a file, a folder or another cluster, in the order of their names. It
// ends with the first error of fn.
type Source func(ctx context.Context, fn func(*api.Item) error) error
