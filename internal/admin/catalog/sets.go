package catalog

import "iter"

// sets has a set of values for each key. It keeps no empty set. The zero value of V is never a member.
type sets[K, V comparable] map[K]set[V]

// set has room for one value beside its map, because most sets have one, and the smallest map takes 150 bytes.
type set[V comparable] struct {
	one    V
	others map[V]struct{}
}

func (s sets[K, V]) add(key K, value V) {
	members := s[key]
	var none V
	switch _, isOther := members.others[value]; {
	case isOther || members.one == value:
	case members.one == none:
		members.one = value
	case members.others == nil:
		members.others = map[V]struct{}{value: {}}
	default:
		members.others[value] = struct{}{}
	}
	s[key] = members
}

func (s sets[K, V]) remove(key K, value V) {
	members := s[key]
	var none V
	if delete(members.others, value); members.one == value {
		members.one = none
	}
	if s[key] = members; members.one == none && len(members.others) == 0 {
		delete(s, key)
	}
}

func (s sets[K, V]) has(key K) bool {
	_, has := s[key]
	return has
}

// of returns the values of a key, in any order.
func (s sets[K, V]) of(key K) iter.Seq[V] {
	return func(yield func(V) bool) {
		members := s[key]
		var none V
		if members.one != none && !yield(members.one) {
			return
		}
		for value := range members.others {
			if !yield(value) {
				return
			}
		}
	}
}
