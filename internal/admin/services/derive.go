package services

import "sync"

// Forms keeps other forms of the value that embeds it, one of each type. That value must never change.
type Forms struct {
	mu  sync.Mutex
	all []any // each is a *form[T]
}

type form[T any] struct {
	built sync.Once
	value T
}

func (f *Forms) forms() *Forms { return f }

// Derive returns another form of a value that embeds Forms. It is built once for each type.
func Derive[T any](of interface{ forms() *Forms }, build func() T) T {
	one := formOf[T](of.forms())
	one.built.Do(func() { one.value = build() })
	return one.value
}

func formOf[T any](f *Forms) *form[T] {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, stored := range f.all {
		if one, is := stored.(*form[T]); is {
			return one
		}
	}
	one := &form[T]{}
	f.all = append(f.all, one)
	return one
}
