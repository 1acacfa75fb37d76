package dns

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"math/rand/v2"
	"net/netip"
	"slices"
)

// ring has targets in the order of their hashes, for consistent hashing. If a response has room for only some targets,
// a client gets the same ones each time and from each member. HAProxy uses a truncated SRV response, and drops each
// server that is missing in the next one. Other clients get other targets, which spreads the load.
type ring []target

// newRing sorts targets in place. It keeps one for each host and port: an instance may be registered in two layouts.
func newRing(all []target) ring {
	slices.SortFunc(all, func(a, b target) int { return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(b.weight, a.weight)) })
	return slices.CompactFunc(all, func(a, b target) bool { return a.ip == b.ip && a.host == b.host && a.port == b.port })
}

// from yields all targets, beginning at the position of a client.
func (r ring) from(client netip.Addr) iter.Seq[target] {
	first, _ := slices.BinarySearchFunc(r, hashOf(client, "", 0), func(t target, hash uint64) int { return cmp.Compare(t.hash, hash) })
	return func(yield func(target) bool) {
		for i := range r {
			if !yield(r[(first+i)%len(r)]) {
				return
			}
		}
	}
}

func hashOf(ip netip.Addr, host string, port uint16) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint16(append(ip.AsSlice(), host...), port))
	return binary.BigEndian.Uint64(sum[:])
}

// shuffled yields the elements in random order, without changing or copying the slice. Its cost grows only with the
// elements that are taken.
func shuffled[T any](all []T) iter.Seq[T] {
	return func(yield func(T) bool) {
		moved := map[int]int{} // for each position, the index that a swap has put there
		at := func(position int) int {
			if index, is := moved[position]; is {
				return index
			}
			return position
		}
		for i := range all {
			j := i + rand.IntN(len(all)-i)
			if !yield(all[at(j)]) {
				return
			}
			moved[j] = at(i)
		}
	}
}
