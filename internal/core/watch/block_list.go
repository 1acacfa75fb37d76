package watch

// blockLen is the number of items in a full block.
const blockLen = 1024

// blockList is a list that grows by small allocations, and never copies more than one block. A plain slice of a million
// items can grow by hundreds of megabytes at once. All goroutines that allocate must then assist the garbage collector
// until the collection ends.
type blockList[T any] struct {
	blocks [][]T
	len    int
}

// add appends an item and returns its position.
func (l *blockList[T]) add(item T) int {
	last := l.len / blockLen
	if last == len(l.blocks) {
		l.blocks = append(l.blocks, make([]T, 0, min(l.len, blockLen))) // the first block begins empty, and grows
	}
	l.blocks[last] = append(l.blocks[last], item)
	l.len++
	return l.len - 1
}

func (l *blockList[T]) at(i int) *T { return &l.blocks[i/blockLen][i%blockLen] }

// reset empties the list. A list with only one block keeps that block, but nothing that the items refer to.
func (l *blockList[T]) reset() {
	l.len = 0
	if len(l.blocks) != 1 {
		l.blocks = nil
		return
	}
	clear(l.blocks[0])
	l.blocks[0] = l.blocks[0][:0]
}
