package catalog

import "sync"

// memo keeps other forms of a List or an Overview, by type.
type memo struct{ forms sync.Map }

func (m *memo) stored() *sync.Map { return &m.forms }

// Derive returns another form of a List or an Overview, which is built once for each type.
func Derive[T any](of interface{ stored() *sync.Map }, build func() T) T {
	stored, _ := of.stored().LoadOrStore((*T)(nil), sync.OnceValue(build))
	once, _ := stored.(func() T)
	return once()
}
