package load

import (
	"math/rand/v2"
	"slices"
)

// Data describes the keys and znodes that a load uses.
type Data struct {
	// Prefix is the beginning of all keys. It ends with a slash. The paths of znodes have another slash before it.
	Prefix string
	// Keys is the number of keys, and KeyBytes the minimum length of their names.
	Keys, KeyBytes int
	// ValueBytes is the size of a value.
	ValueBytes int
	// Page is how many keys or children a request reads, if it reads several.
	Page int
	// Parents is the number of znodes that have the others as children.
	Parents int
	// Draw returns the key for request n, if that reads or writes an existing key.
	Draw func(n int64) int
	// Stale allows members to answer reads from their local data.
	Stale bool
	// Lease is the id of the first lease. The other ids follow it.
	Lease int64

	// pool has the values. The value of each key begins at some offset in it.
	pool []byte
}

// poolBytes is the number of different values.
const poolBytes = 4093

// prepare fills the pool of values.
func (d *Data) prepare() {
	if len(d.pool) == poolBytes+d.ValueBytes {
		return
	}
	random := rand.New(rand.NewPCG(1, 2))
	d.pool = make([]byte, poolBytes+d.ValueBytes)
	for i := range d.pool {
		d.pool[i] = byte('a' + random.IntN(26))
	}
}

// value returns the value of a key.
func (d *Data) value(key int) []byte { return d.pool[key%poolBytes:][:d.ValueBytes] }

// addKey appends the name of a key to b. Names sort like their numbers.
func (d *Data) addKey(b []byte, key int) []byte {
	start := len(b)
	b = append(b, d.Prefix...)
	return addNumber(b, key, max(9, d.KeyBytes-(len(b)-start)))
}

// addParent appends the path of a parent znode.
func (d *Data) addParent(b []byte, parent int) []byte {
	return addNumber(append(append(b, '/'), d.Prefix...), parent, 4)
}

// addNode appends the path of a znode.
func (d *Data) addNode(b []byte, key int) []byte {
	start := len(b)
	b = append(d.addParent(b, key%d.Parents), '/')
	return addNumber(b, key, max(9, d.KeyBytes-(len(b)-start)))
}

// addNumber appends a number with this many digits.
func addNumber(b []byte, n, digits int) []byte {
	b = slices.Grow(b, digits)
	b = b[:len(b)+digits]
	for i := range digits {
		b[len(b)-1-i] = byte('0' + n%10)
		n /= 10
	}
	return b
}

// write sets element i of a batch.
func (d *Data) write(r *Request, i, key int, add func([]byte, int) []byte) {
	r.Batch = slices.Grow(r.Batch, 1)[:max(len(r.Batch), i+1)] // reuses the buffers of earlier writes
	w := &r.Batch[i]
	w.Key, w.Value = add(w.Key[:0], key), d.value(key)
}
