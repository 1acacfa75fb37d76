package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// recipe is what all recipes have: a client and a name.
type recipe struct {
	client *Client
	name   string // as the user gave it
	path   string // with the client's prefix
	// invalid is the error of each call if an argument of the constructor is wrong.
	invalid error
	// guard is the hold on which writes depend, or nil.
	guard *Hold
}

func (c *Client) recipe(name string) recipe {
	r := recipe{client: c, name: name, path: c.prefix + name}
	if anyKey := !c.layout.isZooKeeper && c.prefix == ""; !anyKey || name == "" {
		r.invalid = checkPath(name)
	}
	return r
}

// checkPath returns an error if ZooKeeper would not accept a path.
func checkPath(path string) error {
	rest, absolute := strings.CutPrefix(path, "/")
	if !absolute {
		return fmt.Errorf("the name %q does not begin with a slash", path)
	}
	for part := range strings.SplitSeq(rest, "/") {
		if !isPathPart(part) {
			return fmt.Errorf("the name %q has the invalid part %q", path, part)
		}
	}
	return nil
}

// isPathPart reports whether a text may stand between two slashes of a path. The rule is that of ZooKeeper's PathUtils.
func isPathPart(text string) bool {
	return text != "" && text != "." && text != ".." && utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool {
		return r == '/' || unicode.IsControl(r) || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0
	})
}

// do wraps each public call. It ends the context of f at Close, and adds the verb and the name to an error.
func (r recipe) do(ctx context.Context, verb string, f func(context.Context) error) error {
	if r.invalid != nil {
		return fmt.Errorf("recipes: %s: %w", verb, r.invalid)
	}
	if !r.client.begin() {
		return r.wrap(verb, ErrClosed)
	}
	defer r.client.active.Done()
	merged, cancel := store.MergeCancel(ctx, r.client.ctx)
	defer cancel()
	err := f(merged)
	// The cause may be ErrClosed, or ErrLost if the call was made under a hold.
	if cause := context.Cause(merged); errors.Is(err, context.Canceled) && cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", err, cause)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		if reason := r.client.store.ContactError(); reason != nil {
			err = fmt.Errorf("%w: %v", err, reason)
		}
	}
	return r.wrap(verb, err)
}

func (r recipe) wrap(verb string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("recipes: %s %s: %w", verb, r.name, err)
}

// update replaces the value of the recipe's entry with the result of change. It calls change again if another client
// writes in the meantime. The entry may be missing.
func (r recipe) update(ctx context.Context, change func(store.Entry) ([]byte, error)) error {
	for backoff := r.client.backoff(); ; {
		was, _, err := r.client.store.Get(ctx, r.path)
		if err != nil {
			return err
		}
		op := store.Op{Kind: store.Create, Path: r.path, Was: was}
		if was.Exists() {
			op.Kind = store.Update
		}
		if op.Value, err = change(was); err != nil {
			return err
		}
		if err := r.keepFolder(ctx, was); err != nil {
			return err
		}
		if err := r.commitOnce(ctx, op); !errors.Is(err, store.ErrConflict) {
			return err
		}
		if err := backoff.Wait(ctx); err != nil {
			return err
		}
	}
}

// keepFolder protects the first value of a znode that was made as the parent of another recipe. It may be a container,
// which no client can see or change. A folder in which this client may not create znodes is an operator's.
func (r recipe) keepFolder(ctx context.Context, entry store.Entry) error {
	if !entry.IsFolder || entry.Version > 0 || len(entry.Value) > 0 {
		return nil
	}
	if err := r.client.ensure(ctx, r.path+"/"+store.KeepName); !errors.Is(err, ErrPermission) {
		return err
	}
	return nil
}

// commitOnce commits an operation that makes its own condition false. So it is safe to send it again when an answer is
// lost. If the condition is false then, the cause may be the first attempt, and the outcome stays unknown.
func (r recipe) commitOnce(ctx context.Context, op store.Op) error {
	first := r.commit(ctx, op)
	if !errors.Is(first, ErrUnknownOutcome) {
		return first
	}
	if r.commit(ctx, op) == nil {
		return nil
	}
	if ended := r.guardErr(); ended != nil {
		return fmt.Errorf("%w: %w", first, ended)
	}
	return first
}

// ensure creates an entry unless it exists. It does not try again after a lost answer, because another client may have
// deleted the entry since.
func (c *Client) ensure(ctx context.Context, path string) error {
	err := c.store.Commit(ctx, store.Op{Kind: store.Create, Path: path, Container: c.layout.containers})
	if errors.Is(err, ErrUnknownOutcome) {
		if entry, _, _ := c.store.Get(ctx, path); entry.Exists() { // After an error it does not.
			return nil
		}
	}
	if errors.Is(err, store.ErrConflict) {
		return nil
	}
	return err
}

// remove deletes the entry that exists now, if any. It leaves a later one of the same name alone.
func (c *Client) remove(ctx context.Context, path string) error {
	var created int64
	for backoff := c.backoff(); ; {
		was, _, err := c.store.Get(ctx, path)
		if created = cmp.Or(created, was.Created); err != nil || !was.Exists() || was.Created != created {
			return err
		}
		err = c.store.Commit(ctx, store.Op{Kind: store.Delete, Path: path, Was: was})
		if !isAny(err, store.ErrConflict, ErrUnknownOutcome) || backoff.Wait(ctx) != nil {
			return err
		}
	}
}

// awaitEntry waits until an entry meets a condition. The entry may be missing.
func (c *Client) awaitEntry(ctx context.Context, path string, condition func(store.Entry) bool) error {
	for {
		entry, wait, err := c.store.Get(ctx, path)
		if err != nil || condition(entry) {
			return err
		}
		if err := wait(ctx); err != nil {
			return err
		}
	}
}

// awaitDeletion waits until an entry is deleted, even if another one of the same name follows at once. created is the
// entry's Created. With 0, the entry is the one that exists now.
func (c *Client) awaitDeletion(ctx context.Context, path string, created int64) error {
	return c.awaitEntry(ctx, path, func(now store.Entry) bool {
		created = cmp.Or(created, now.Created)
		return !now.Exists() || now.Created != created
	})
}
