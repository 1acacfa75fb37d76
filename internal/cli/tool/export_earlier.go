package tool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/transfer"
)

// passwordHash matches an ACL entry in an export that has its hash. A hidden one is "x".
var passwordHash = regexp.MustCompile(`"scheme":\s*"digest",\s*"id":\s*"[^"]*:[^":]{2,}"`)

// keepsHashes returns an error if this export lacks password hashes, and would replace a file that has some.
func (x *exportRun) keepsHashes(earlier string) error {
	if x.hidden == 0 {
		return nil
	}
	refusal := fmt.Errorf("the earlier export stays, because you may not see the whole ACL of %s: log in, or export to another place", count(x.hidden, "znode"))
	return refuseIf(earlier, refusal, func(text io.Reader) bool { return passwordHash.MatchReader(bufio.NewReader(text)) })
}

var errEmptyExport = errors.New("the earlier export stays, because this one is empty: check the name, or export to another place")

// keepsItems returns an error if this export is empty, and would replace a file that is not, or that is no export.
func (x *exportRun) keepsItems(ctx context.Context, earlier string) error {
	if x.hasItems {
		return nil
	}
	return refuseIf(earlier, errEmptyExport, func(text io.Reader) bool {
		return transfer.ReadLines(earlier, text, false)(ctx, func(it *api.Item) error {
			if isContent(it) {
				return errEmptyExport
			}
			return nil
		}) != nil
	})
}

// isContent reports whether an item is more than a folder or the empty root.
func isContent(it *api.Item) bool {
	if it.Name.Path == "/" {
		value, err := it.Bytes()
		return len(value) > 0 || err != nil
	}
	return it.Kind != api.Folder && it.Kind != api.Implicit
}

// refuseIf returns refusal if a file exists and has something.
func refuseIf(name string, refusal error, has func(text io.Reader) bool) error {
	file, err := os.Open(name)
	if os.IsNotExist(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	text, err := unpack(name, file)
	if err == nil && has(text) {
		return refusal
	}
	return err
}
