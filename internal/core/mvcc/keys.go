package mvcc

// keyset finds the newest version of a key, by the key or in the order of keys. table, heads and index always have the
// same keys. skipLists leads to old versions.
type keyset[R any] struct {
	table     table[R]
	heads     *heads[R]
	index     index
	skipLists skips[R]
	// unsettled has tombstones that table and heads still lack; nil if there are none.
	unsettled *Tombstones[R]
}

func newKeyset[R any](seed uint64) keyset[R] {
	h := &heads[R]{}
	return keyset[R]{table: newTable[R](seed), heads: h, index: index{keys: h.key}, skipLists: skips[R]{}}
}

// get returns the newest version of a key, or nil if there is none.
func (k *keyset[R]) get(key string) *Version[R] {
	v := k.table.get(key)
	if k.unsettled != nil {
		return k.unsettled.newest(v)
	}
	return v
}

// settle makes sure that table and heads have the newest version of v's key.
func (k *keyset[R]) settle(v *Version[R]) {
	if k.unsettled != nil {
		k.unsettled.settle(k.unsettled.unsettledOf(v.number))
	}
}

// add adds a key that is not there yet, with its first version.
func (k *keyset[R]) add(v *Version[R]) {
	k.heads.add(v)
	k.table.add(v)
	k.index.set(v.key, v.number, !v.Deleted())
}

// replace replaces old by v as the newest version of a key. One of the two must be the predecessor of the other.
func (k *keyset[R]) replace(old, v *Version[R]) {
	k.settle(old)
	k.table.replace(old, v)
	k.heads.set(v)
	if v.Deleted() != old.Deleted() {
		k.index.setLive(v.key, !v.Deleted())
	}
	if v.prev == old {
		k.skipLists.add(v)
	} else {
		k.skipLists.undo(old)
	}
}

// remove removes a key whose newest version is v. v must be settled.
func (k *keyset[R]) remove(v *Version[R]) {
	k.table.remove(v)
	k.index.remove(v.key, v.number, !v.Deleted())
	k.heads.release(v.number)
	delete(k.skipLists, v.number)
}

// newest returns whether v is the newest version of its key. The key must exist, and be settled.
func (k *keyset[R]) newest(v *Version[R]) bool { return k.heads.at(v.number) == v }

// scanBatch is how many keys a scan reads at once. Each read waits for memory, but many reads can wait at the same
// time.
const scanBatch = 16

// ascend calls fn with the newest version of each key, beginning at from, until fn returns false.
func (k *keyset[R]) ascend(from string, fn func(*Version[R]) bool) {
	var batch [scanBatch]*Version[R]
	n, more := 0, true
	pass := func() bool {
		sum := 0
		for _, v := range batch[:n] {
			if v.key != "" {
				sum += int(v.key[len(v.key)-1])
			}
		}
		if sum < 0 {
			return false // sum is never negative, but without this use the compiler would remove the reads.
		}
		for _, v := range batch[:n] {
			if more = fn(v); !more {
				break
			}
		}
		n = 0
		return more
	}
	k.index.ascend(from, func(number keyNumber) bool {
		if batch[n] = k.heads.at(number); k.unsettled != nil {
			batch[n] = k.unsettled.newest(batch[n])
		}
		n++
		return n < scanBatch || pass()
	})
	if more {
		pass()
	}
}
