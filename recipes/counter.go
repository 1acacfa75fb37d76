package recipes

import (
	"context"
	"errors"
	"fmt"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Counter is a number that clients change atomically. It starts at 0.
//
// Its counterparts are Curator's DistributedAtomicLong and kazoo's Counter. On etcd the value is a decimal number.
type Counter struct{ recipe recipe }

// Counter returns the counter with a name. It does no I/O.
func (c *Client) Counter(name string) *Counter { return &Counter{c.recipe(name)} }

// Guarded returns the same counter, with writes that succeed only while a hold of the same client lasts. See the
// package's section on guarded writes.
func (c *Counter) Guarded(hold *Hold) *Counter { return &Counter{c.recipe.guarded(hold)} }

// Get returns the current value.
func (c *Counter) Get(ctx context.Context) (value int64, _ error) {
	err := c.recipe.do(ctx, "get", func(ctx context.Context) error {
		entry, _, err := c.recipe.client.store.Get(ctx, c.recipe.path)
		if err == nil {
			value, err = c.parse(entry)
		}
		return err
	})
	return value, err
}

// Add adds delta, which may be negative, and returns the new value. After [ErrUnknownOutcome], delta may have been
// added.
func (c *Counter) Add(ctx context.Context, delta int64) (sum int64, _ error) {
	err := c.recipe.write(ctx, "add to", func(ctx context.Context) error {
		return c.recipe.update(ctx, func(entry store.Entry) ([]byte, error) {
			old, err := c.parse(entry)
			if err != nil {
				return nil, err
			}
			if sum = old + delta; (sum > old) != (delta > 0) {
				return nil, fmt.Errorf("the sum of %d and %d overflows", old, delta)
			}
			return c.recipe.client.layout.formatCounter(sum), nil
		})
	})
	if err != nil {
		return 0, err
	}
	return sum, nil
}

func (c *Counter) parse(entry store.Entry) (int64, error) {
	if len(entry.Value) == 0 {
		return 0, nil
	}
	return c.recipe.client.layout.parseCounter(entry.Value)
}

// IDGenerator returns numbers that no other generator of the same name returns. It reserves them in blocks from a
// [Counter] of that name. The rest of a block is lost when the process ends, so there are gaps.
type IDGenerator struct {
	counter   Counter
	blockSize int64
	// block has the numbers that are left. A caller takes it out of the channel while it uses it.
	block chan idBlock
}

// idBlock is a range of numbers that ends with last.
type idBlock struct{ last, left int64 }

// IDGenerator returns a generator that reserves blockSize numbers with each write. It does no I/O. Keep the generator,
// because each one reserves a block of its own.
func (c *Client) IDGenerator(name string, blockSize int) *IDGenerator {
	g := &IDGenerator{Counter{c.recipe(name)}, int64(blockSize), make(chan idBlock, 1)}
	if blockSize < 1 {
		g.counter.recipe.invalid = fmt.Errorf("the block size of the id generator %s is %d: it must be at least 1", name, blockSize)
	}
	g.block <- idBlock{}
	return g
}

// Next returns a new number. The first is 1. The numbers of one generator grow.
func (g *IDGenerator) Next(ctx context.Context) (int64, error) {
	var block idBlock
	select {
	case block = <-g.block:
	case <-ctx.Done():
		return 0, g.counter.recipe.wrap("get an id from", ctx.Err())
	}
	defer func() { g.block <- block }()
	for block.left == 0 {
		last, err := g.counter.Add(ctx, g.blockSize)
		switch {
		case err == nil:
			block = idBlock{last, g.blockSize}
		case !errors.Is(err, ErrUnknownOutcome): // A block that may be reserved is only a gap.
			return 0, err
		}
	}
	block.left--
	return block.last - block.left, nil
}
