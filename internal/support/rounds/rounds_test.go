package rounds

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// TestRounds: a read that arrives during a round belongs to the next one, and Run returns the reads that are left at
// the end.
func TestRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New[int](nil)
		ctx, stop := context.WithCancel(t.Context())
		proved := make(chan error)
		var ended [][]int
		var left []int
		done := make(chan struct{})
		go func() {
			defer close(done)
			left = r.Run(ctx, time.Minute, func(ctx context.Context) error {
				select {
				case err := <-proved:
					return err
				case <-ctx.Done():
					return ctx.Err()
				}
			}, func(reads []int, err error) {
				if err != nil {
					reads = append([]int{-1}, reads...)
				}
				ended = append(ended, slices.Clone(reads))
			})
		}()
		r.Join(1)
		synctest.Wait()
		r.Join(2)
		r.Join(3)
		proved <- nil
		proved <- errors.New("no leader")
		r.Join(4)
		time.Sleep(2 * time.Minute) // its round takes too long
		r.Join(5)
		synctest.Wait()
		r.Join(6)
		stop()
		<-done
		if len(left) > 0 { // else the last read was in time for a round, whose check failed
			ended = append(ended, append([]int{-1}, left...))
		}
		if want := [][]int{{1}, {-1, 2, 3}, {-1, 4}, {-1, 5}, {-1, 6}}; !slices.EqualFunc(ended, want, slices.Equal) {
			t.Errorf("the rounds and the rest were %v, want %v", ended, want)
		}
		if r.Join(7) {
			t.Error("a read joins after the end")
		}
	})
}

// TestSweep: reads that no client waits for do not pile up.
func TestSweep(t *testing.T) {
	r := New(func(n int) bool { return n%2 == 0 })
	for n := range 10 * sweepMin {
		r.Join(2 * n)
	}
	r.Join(1)
	if reads := r.Take(); len(reads) > sweepMin || !slices.Contains(reads, 1) {
		t.Errorf("%d reads wait, want %d at most, and the last one", len(reads), sweepMin)
	}
}

// TestSweepsAreRare: however many reads wait, looking for those that are done costs little for each of them. Without a
// way to tell, all stay.
func TestSweepsAreRare(t *testing.T) {
	const reads = 10 * sweepMin
	looks := 0
	for _, isDone := range []func(int) bool{nil, func(int) bool { looks++; return false }} {
		r := New(isDone)
		for n := range reads {
			r.Join(n)
			if n == sweepMin-2 && looks > 0 {
				t.Errorf("%d reads are looked at before %d wait", looks, sweepMin)
			}
		}
		if waiting := len(r.Take()); waiting != reads {
			t.Errorf("%d reads wait, want %d", waiting, reads)
		}
	}
	if looks < sweepMin || looks > 2*reads {
		t.Errorf("%d reads are looked at %d times", reads, looks)
	}
}

// TestRoundLeavesNothing: the context of a check ends with its round. The memory of a round is used again, and holds no
// read that is over.
func TestRoundLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New[*int](nil)
		var last context.Context
		var memory []*int
		go r.Run(t.Context(), time.Minute, func(ctx context.Context) error {
			if last != nil && last.Err() == nil {
				t.Error("the last check still has a context that has not ended")
			}
			last = ctx
			return nil
		}, func(reads []*int, _ error) { memory = reads })
		for range 3 {
			r.Join(new(int))
			synctest.Wait()
		}
		first := memory
		r.Join(new(int))
		synctest.Wait()
		r.Join(new(int))
		synctest.Wait()
		if &memory[0] != &first[0] {
			t.Error("each round takes new memory")
		}
		r.Join(new(int))
		synctest.Wait()
		if first[0] != nil {
			t.Error("a read that is over is held")
		}
	})
}
