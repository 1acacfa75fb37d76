package fair

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestSemaphore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, admitted := NewSemaphore(100), make(chan string, 10)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		acquire := func(name string, n int64) {
			go func() {
				if s.Acquire(ctx, Flow{Connection: name}, n) == nil {
					admitted <- name
				}
			}()
			synctest.Wait()
		}
		expect := func(name string) {
			t.Helper()
			if synctest.Wait(); len(admitted) != 1 || <-admitted != name {
				t.Fatalf("want only %s admitted", name)
			}
		}
		for range 4 {
			acquire("loud", 60)
		}
		expect("loud")
		if s.TryAcquire(1) {
			t.Fatal("TryAcquire overtakes those that wait")
		}
		acquire("quiet", 1)
		expect("quiet")
		s.Release(61)
		expect("loud")
		cancel()
		s.Release(60) // races with the waiters that leave
		if synctest.Wait(); len(admitted) > 0 || !s.TryAcquire(100) || s.TryAcquire(1) {
			t.Fatal("want exactly 100 free units after all have left")
		}
	})
}
