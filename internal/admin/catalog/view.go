package catalog

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// IsIncomplete reports whether items within roots are being copied from a followed server. No roots stand for all
// items. Call it before the view yields, because the copy may end meanwhile.
func IsIncomplete(v state.View, roots services.Roots) bool {
	b := state.Browse(v, nil)
	if len(roots) == 0 {
		return b.IsAnyIncomplete()
	}
	return slices.ContainsFunc(roots, func(root api.Name) bool { return b.IsIncomplete(root.Node()) })
}

// browser reads the items of a view.
type browser struct{ state.Browser }

// browseAll returns a browser with all permissions.
func browseAll(v state.View) browser {
	return browser{state.Browse(v, &command.Caller{Protocol: command.Internal})}
}

func (b browser) item(name api.Name) (state.Item, bool) {
	it, code := b.Item(name.Path+name.Key, name.Node())
	return it, code == state.OK
}

func (b browser) mayRead(name api.Name) bool {
	_, found := b.item(name)
	return found
}

func (b browser) hasAddressACL(name api.Name) bool {
	it, _ := b.item(name)
	return slices.ContainsFunc(it.ACL, func(e command.ACL) bool { return e.Scheme == "ip" })
}

// source is the services.Source of a view. What it returns will be parsed, so that counts as work.
type source struct{ *stepper }

// Value implements services.Source.
func (s source) Value(name api.Name) []byte {
	it, _ := browseAll(s.view).item(name)
	s.step(len(it.Data))
	return it.Data
}

// Children implements services.Source.
func (s source) Children(folder api.Name, limit int) (all []api.Name) {
	browseAll(s.view).Items(state.Scope{Node: folder.Node(), Below: folder.Path + folder.Key, Depth: 1}, func(it *state.Item) bool {
		all = append(all, api.NameOf(it.Name, it.Node))
		s.step(len(it.Name))
		return len(all) < limit
	})
	return all
}

// stepper lets the member apply entries during long work in a view.
type stepper struct {
	view  state.View
	bytes int
}

// The cost of work, as bytes of a value to decode.
const (
	stepBytes   = 32 << 10
	lookupBytes = 128
	decodeBytes = 1 << 10
)

func (s *stepper) step(bytes int) {
	if s.bytes += lookupBytes + bytes; s.bytes >= stepBytes && s.view.Yield != nil {
		s.bytes = 0
		s.view.Yield()
	}
}
