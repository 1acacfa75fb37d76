package model

import "slices"

// space is one of the two maps, with its history.
type space[T any] struct {
	live map[string]*T
	// past has the versions of each path: one for each command that changed it. A nil value means that it did not
	// exist.
	past map[string][]version[T]
	// before has the old values of everything that the current command has changed.
	before map[string]*T
}

// version is the value at a path from a revision on. If several have the same revision, the last one counts.
type version[T any] struct {
	revision int64
	value    *T
}

func newSpace[T any]() space[T] {
	return space[T]{live: map[string]*T{}, past: map[string][]version[T]{}, before: map[string]*T{}}
}

// set replaces the value at a path. nil deletes it.
func (s *space[T]) set(path string, v *T) {
	if _, changed := s.before[path]; !changed {
		s.before[path] = s.live[path]
	}
	s.put(path, v)
}

func (s *space[T]) put(path string, v *T) {
	if v == nil {
		delete(s.live, path)
		return
	}
	s.live[path] = v
}

// undo undoes the changes of the current command.
func (s *space[T]) undo() {
	for path, v := range s.before {
		s.put(path, v)
	}
	clear(s.before)
}

// commit stores the changes of the current command as versions with this revision.
func (s *space[T]) commit(revision int64) {
	for path := range s.before {
		s.past[path] = append(s.past[path], version[T]{revision, s.live[path]})
	}
	clear(s.before)
}

// at returns the value at a path after the last command with this revision.
func (s *space[T]) at(path string, revision int64) *T {
	versions := s.past[path]
	for i := len(versions) - 1; i >= 0; i-- {
		if versions[i].revision <= revision {
			return versions[i].value
		}
	}
	return nil
}

// paths returns the live paths for which pass returns true, in byte order.
func (s *space[T]) paths(pass func(path string, v *T) bool) []string {
	var out []string
	for path, v := range s.live {
		if pass(path, v) {
			out = append(out, path)
		}
	}
	slices.Sort(out)
	return out
}

// pathsAt does the same for an earlier revision. It does not see the changes of the current command.
func (s *space[T]) pathsAt(revision int64, pass func(path string, v *T) bool) []string {
	var out []string
	for path := range s.past {
		if v := s.at(path, revision); v != nil && pass(path, v) {
			out = append(out, path)
		}
	}
	slices.Sort(out)
	return out
}

// forget drops the versions that no revision from floor on needs. This saves memory and changes no result.
func (s *space[T]) forget(floor int64) {
	for path, versions := range s.past {
		first := 0
		for i, v := range versions {
			if v.revision <= floor {
				first = i
			}
		}
		versions = slices.Clone(versions[first:])
		if len(versions) == 1 && versions[0].value == nil {
			delete(s.past, path)
			continue
		}
		s.past[path] = versions
	}
}
