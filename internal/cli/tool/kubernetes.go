package tool

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/kubernetes"
	"github.com/okapi-kv/okapi/internal/support/charset"
)

// objectView says how objects of Kubernetes are shown. They are YAML, because that is what their users know.
type objectView struct {
	secrets bool // with the data of secrets
	managed bool // with metadata.managedFields, which are long, and about fields and not about data
	// json says that differences of objects that are stored as JSON are YAML too. patch could not apply them.
	json bool
}

const secretsFlag = "show-secrets"

func (v *objectView) add(flags *pflag.FlagSet) {
	flags.BoolVar(&v.secrets, secretsFlag, false, "Show the data of Kubernetes' secrets.")
}

// objectOf decodes the value of an item. See kubernetes.Decode.
func objectOf(it *api.Item) (o *kubernetes.Object, what string) {
	if it == nil {
		return nil, ""
	}
	value, _ := it.Bytes() // A malformed value is no object.
	return kubernetes.Decode(value)
}

// prepare hides what the user has not asked for. was and is are an object at two moments, and each may be nil.
func (v *objectView) prepare(was, is *kubernetes.Object) {
	if !v.secrets {
		kubernetes.Hide(was, is, "--"+secretsFlag)
	}
	if !v.managed {
		was.DropManagedFields()
		is.DropManagedFields()
	}
}

// text returns the value of an item as it is shown at a terminal. For other values than those of Kubernetes, it is what
// is stored.
func (v *objectView) text(it *api.Item) ([]byte, error) {
	o, what := objectOf(it)
	if o == nil && what == "" {
		return it.Bytes()
	}
	if o == nil {
		return fmt.Appendf(nil, "%s is %s.\n", shown(it.Name), what), nil
	}
	v.prepare(nil, o)
	return []byte(o.YAML()), nil
}

// pair returns an item at two moments with values that can be compared line by line. what says what a value is that
// cannot be decoded.
func (v *objectView) pair(was, is *api.Item) (before, after *api.Item, what string) {
	old, whatOld := objectOf(was)
	now, whatNow := objectOf(is)
	v.prepare(old, now)
	decoded := func(it *api.Item, o *kubernetes.Object) *api.Item {
		if o == nil || o.IsJSON() && !v.json && (v.secrets || !o.IsSecret()) {
			return it
		}
		copied := *it
		copied.Value = api.ValueOf([]byte(o.YAML()))
		return &copied
	}
	if whatNow == "" {
		whatNow = whatOld
	}
	return decoded(was, old), decoded(is, now), whatNow
}

// line returns the value of an item for a column of a table.
func (v *objectView) line(it *api.Item) string {
	it, _ = asText(it, charset.Guess)
	o, what := objectOf(it)
	switch {
	case what != "":
		return "(" + what + ")"
	case it.Binary != nil && o == nil:
		return "(no text)"
	case o == nil, o.IsJSON() && !o.IsSecret():
		return textOf(it)
	}
	v.prepare(nil, o)
	return o.Line()
}

// editable returns the object of Kubernetes that the user edits, or nil if the value is another one. It returns an
// error if an edit would lose something, or would show what is hidden.
func (e *editRun) editable() (*kubernetes.Object, error) {
	o, _ := objectOf(e.item)
	if o == nil {
		return nil, nil
	}
	if o.IsSecret() && !e.objects.secrets {
		return nil, fmt.Errorf("%s is a secret, and an editor would show its data: to edit it all the same, add --%s", shown(e.item.Name), secretsFlag)
	}
	if o.IsJSON() {
		return nil, nil
	}
	if err := o.CheckEdit(); err != nil {
		return nil, fmt.Errorf("%s cannot be edited: %w. Change it with kubectl", shown(e.item.Name), err)
	}
	return o, nil
}
