package mvcc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

type testIndex struct {
	index
	numbers map[string]keyNumber
	names   []string
	dead    map[string]bool
}

func newTestIndex() *testIndex {
	x := &testIndex{numbers: map[string]keyNumber{}, dead: map[string]bool{}}
	x.keys = func(n keyNumber) string { return x.names[n] }
	return x
}

func (x *testIndex) toggle(key string) {
	if n, ok := x.numbers[key]; ok {
		x.remove(key, n, !x.dead[key])
		delete(x.numbers, key)
		return
	}
	n := keyNumber(len(x.names))
	x.names = append(x.names, key)
	x.numbers[key] = n
	x.dead[key] = n%5 == 0
	x.set(key, n, !x.dead[key])
}

// turn changes whether a key is live.
func (x *testIndex) turn(key string) {
	x.dead[key] = !x.dead[key]
	x.index.setLive(key, !x.dead[key])
}

type fataler interface {
	Fatalf(string, ...any)
}

// check checks the invariants of the index, and that it has exactly the expected keys. It returns its keys in order.
func (x *testIndex) check(t fataler) (got []string) {
	all := bounds{top: true}
	c := checker{t: t, x: x, depth: -1}
	switch {
	case x.root != nil:
		if len(x.root.seps) == 0 {
			t.Fatalf("the root has an only child")
		}
		c.inner(x.root, all, 0)
	case x.leaf != nil:
		c.leaf(x.leaf, all)
	}
	if len(c.got) != len(x.numbers) {
		t.Fatalf("index holds %d keys, want %d", len(c.got), len(x.numbers))
	}
	live := 0
	for i, key := range c.got {
		if i > 0 && c.got[i-1] >= key {
			t.Fatalf("key %d is %q, behind %q", i, key, c.got[i-1])
		}
		if below := x.below(key); below != live {
			t.Fatalf("%d live keys are below %q, want %d", below, key, live)
		}
		live += count(!x.dead[key])
	}
	if below := x.below("\xff\xff\xff"); below != live {
		t.Fatalf("%d live keys, want %d", below, live)
	}
	if third := len(c.got) / 3; third > 0 {
		if got := x.from(c.got[third], third); !slices.Equal(got, c.got[third:2*third]) {
			t.Fatalf("%d keys from %q on, want %d others", len(got), c.got[third], third)
		}
	}
	return c.got
}

// checker walks an index.
type checker struct {
	t     fataler
	x     *testIndex
	depth int // depth of the leaves; -1 before the first leaf
	got   []string
	live  int // number of live keys in got
}

func (c *checker) inner(n *inner, b bounds, level int) {
	t := c.t
	if len(n.seps) != len(n.fragments) || len(n.leaves)+len(n.inners) != len(n.seps)+1 || len(n.seps) >= fanout || len(n.seps) == 0 {
		t.Fatalf("%d separators, %d fragments, %d leaves, %d inner nodes", len(n.seps), len(n.fragments), len(n.leaves), len(n.inners))
	}
	if !strings.HasPrefix(n.seps[0], n.prefix) || !strings.HasPrefix(n.seps[len(n.seps)-1], n.prefix) {
		t.Fatalf("inner node with prefix %q has separators %q", n.prefix, n.seps)
	}
	for i, s := range n.seps {
		if s < b.low || !b.top && s >= b.high || i > 0 && n.seps[i-1] >= s || n.fragments[i] != fragment(s, len(n.prefix)) {
			t.Fatalf("separator %q in %v, fragment %x", s, b, n.fragments[i])
		}
	}
	for i := range len(n.seps) + 1 {
		before := c.live
		if n.leaves == nil {
			c.inner(n.inners[i], b.child(n.seps, i), level+1)
			c.sum(n, i, before)
			continue
		}
		if c.depth >= 0 && c.depth != level || n.leaves[i].n == 0 {
			t.Fatalf("leaf at level %d and %d, %d keys", level, c.depth, n.leaves[i].n)
		}
		c.depth = level
		c.leaf(n.leaves[i], b.child(n.seps, i))
		c.sum(n, i, before)
	}
}

// sum checks the sum that a node has for child i. before is the number of live keys before that child.
func (c *checker) sum(n *inner, i, before int) {
	if n.sums[i] != c.live-before || len(n.sums) != len(n.seps)+1 {
		c.t.Fatalf("%d sums, that of child %d is %d, want %d", len(n.sums), i, n.sums[i], c.live-before)
	}
}

func (c *checker) leaf(l *leaf, b bounds) {
	if int(l.skip) > b.common() {
		c.t.Fatalf("leaf skips %d bytes in %v", l.skip, b)
	}
	for i, n := range l.numbers[:l.n] {
		key := c.x.names[n]
		if key < b.low || !b.top && key >= b.high || l.fragments[i] != fragment(key, int(l.skip)) || c.x.numbers[key] != n {
			c.t.Fatalf("key %q, number %d, in %v, fragment %x", key, n, b, l.fragments[i])
		}
		if live := l.live>>i&1 != 0; live == c.x.dead[key] {
			c.t.Fatalf("key %q lives: %v", key, live)
		}
		c.got = append(c.got, key)
		c.live += count(!c.x.dead[key])
	}
	if l.live>>l.n != 0 {
		c.t.Fatalf("live is %x with %d keys", l.live, l.n)
	}
}

// from returns up to n keys, beginning at key.
func (x *testIndex) from(key string, n int) (out []string) {
	x.ascend(key, func(number keyNumber) bool {
		out = append(out, x.names[number])
		return len(out) < n
	})
	return out
}

// keyShapes make keys that are difficult for fragments: long common prefixes, short keys, zero bytes.
var keyShapes = map[string]func(i int) string{
	"digits":    func(i int) string { return fmt.Sprintf("key-%06d", i) },
	"paths":     func(i int) string { return fmt.Sprintf("/registry/pods/ns-%d/%s", i%7, fmt.Sprint(i*i)) },
	"deep":      func(i int) string { return fmt.Sprintf("/%0*d/leaf", 3+i%40, i/40) },
	"zeros":     func(i int) string { return string(make([]byte, i%300)) + string(byte(i/300)) },
	"two bytes": func(i int) string { return string([]byte{byte(i >> 8), byte(i)}) },
	"nested":    func(i int) string { return fmt.Sprint("aaaa", string(make([]byte, i%9)), "bbbb", i/9) },
}

// TestIndexGrowsAndShrinks fills and empties an index in several orders, with each shape of keys, and checks it on the
// way.
func TestIndexGrowsAndShrinks(t *testing.T) {
	effort.Slow(t)
	const n = 5000
	up := func(i, n int) int { return i }
	down := func(i, n int) int { return n - 1 - i }
	orders := map[string]func(i, n int) int{"up": up, "down": down, "scattered": func(i, n int) int { return i * 7919 % n }}
	for shape, key := range keyShapes {
		distinct := map[string]bool{}
		for i := range n {
			distinct[key(i)] = true
		}
		keys := make([]string, 0, n)
		for k := range distinct {
			keys = append(keys, k)
		}
		slices.Sort(keys)
		for in, first := range orders {
			for out, second := range orders {
				if in != out && !effort.Long() {
					continue
				}
				t.Run(fmt.Sprint(shape, " ", in, " ", out), func(t *testing.T) {
					x := newTestIndex()
					for i := range keys {
						x.toggle(keys[first(i, len(keys))])
						if i%997 == 0 {
							x.check(t)
						}
					}
					x.check(t)
					for i := range keys {
						x.toggle(keys[second(i, len(keys))])
						if i%997 == 0 {
							x.check(t)
						}
					}
					x.check(t)
				})
			}
		}
	}
}

// TestInnerNodesOfInnerNodesSplit splits a node whose children are not leaves. An index has one from a quarter of a
// million keys on.
func TestInnerNodesOfInnerNodesSplit(t *testing.T) {
	x, n := newTestIndex(), &inner{}
	leafOf := func(key string) *leaf {
		number := keyNumber(len(x.names))
		x.names, x.numbers[key] = append(x.names, key), number
		l := &leaf{}
		l.insert(0, keyMove{x.keys, key, number, true})
		return l
	}
	for i := range fanout + 1 {
		a, b := fmt.Sprintf("%03da", i), fmt.Sprintf("%03db", i)
		child := &inner{seps: []string{b}, leaves: []*leaf{leafOf(a), leafOf(b)}, sums: []int{1, 1}}
		child.fragment()
		if n.inners, n.sums = append(n.inners, child), append(n.sums, 2); i > 0 {
			n.seps = append(n.seps, a)
		}
	}
	sep, right := n.halve(fanout / 2)
	x.root = &inner{seps: []string{sep}, inners: []*inner{n, right}, sums: []int{n.sum(), right.sum()}}
	x.root.fragment()
	x.check(t)
	if left := n.inners[len(n.inners):cap(n.inners)]; slices.ContainsFunc(left, func(c *inner) bool { return c != nil }) {
		t.Error("the node keeps children that have moved")
	}
}

// TestIndexFill checks how full the leaves are. Keys that arrive in order must leave full leaves, wherever they are
// inserted.
func TestIndexFill(t *testing.T) {
	x := newTestIndex()
	for i := range 500 {
		x.toggle(fmt.Sprintf("a%04d", i*7919%500))
		x.toggle(fmt.Sprintf("z%04d", i*7919%500))
	}
	for i := range 20000 {
		x.toggle(fmt.Sprintf("m%06d", i))
	}
	leaves := 0
	var walk func(n *inner)
	walk = func(n *inner) {
		leaves += len(n.leaves)
		for _, c := range n.inners {
			walk(c)
		}
	}
	walk(x.root)
	if most := 21000 / fanout * 11 / 10; leaves > most {
		t.Errorf("%d leaves for 21000 keys, want at most %d", leaves, most)
	}
}

// TestIndexModel adds and removes runs and single keys, and compares ranges with a sorted list.
func TestIndexModel(t *testing.T) {
	proptest.Slice(t, 20)
	proptest.Check(t, func(t *rapid.T) {
		x := newTestIndex()
		shape := keyShapes[rapid.SampledFrom([]string{"digits", "paths", "deep", "zeros", "two bytes", "nested"}).Draw(t, "shape")]
		number := rapid.IntRange(0, 4000)
		t.Repeat(map[string]func(*rapid.T){
			"one": func(t *rapid.T) { x.toggle(shape(number.Draw(t, "n"))) },
			"run": func(t *rapid.T) {
				from, step := number.Draw(t, "from"), rapid.SampledFrom([]int{1, -1, 3}).Draw(t, "step")
				add := rapid.Bool().Draw(t, "add")
				for range rapid.IntRange(1, 500).Draw(t, "length") {
					key := shape(from & 0xfff)
					if _, there := x.numbers[key]; there != add {
						x.toggle(key)
					}
					from += step
				}
			},
			"turn": func(t *rapid.T) {
				sorted, step := x.check(t), rapid.IntRange(1, 100).Draw(t, "step")
				for i := 0; i < len(sorted); i += step {
					x.turn(sorted[i])
				}
			},
			"scattered": func(t *rapid.T) {
				rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
				for range 250 {
					x.toggle(shape(rng.IntN(4000)))
				}
			},
			"": func(t *rapid.T) {
				sorted := x.check(t)
				from := shape(number.Draw(t, "from")) + rapid.SampledFrom([]string{"", "\x00", "/", "\xff"}).Draw(t, "behind")
				want, _ := slices.BinarySearch(sorted, from)
				if got := x.from(from, 100); !slices.Equal(got, sorted[want:min(want+100, len(sorted))]) {
					t.Fatalf("from %q: %q", from, got)
				}
			},
		})
	})
}
