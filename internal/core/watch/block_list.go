package watch

// blockLen is the number of items in a full block.
const blockLen = 1024

// blockList is a list that grows by small allocations, and never copies more than one block. A slice of a million
// items grows by hundreds of megabytes at once. The garbage collector then makes all goroutines help it, for as long as
// a whole collection takes.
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

// reset empties the list. It keeps the memory of a single block, but nothing that the items refer to.
func (l *blockList[T]) reset() {
	l.len = 0
	if len(l.blocks) != 1 {
		l.blocks = nil
		return
	}
	clear(l.blocks[0])
	l.blocks[0] = l.blocks[0][:0]
}
