package budget

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/support/fair"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// TestMemoryIsBounded: clients request answers of any size and read some of them. They never use more than the memory
// and one answer. The counters agree, and in the end nothing is used.
func TestMemoryIsBounded(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		const most = MemoryBytesMin
		m := New(Options{MemoryBytes: most}).Memory
		accounts := make([]Account, rapid.IntRange(1, 100).Draw(t, "clients"))
		for i := range accounts {
			accounts[i] = m.Account()
		}
		largest := int64(0)
		for range rapid.IntRange(1, 300).Draw(t, "steps") {
			a := &accounts[rapid.IntRange(0, len(accounts)-1).Draw(t, "client")]
			if a.Used() > 0 && rapid.Bool().Draw(t, "reads") {
				a.HasRead()
				a.Add(-rapid.Int64Range(1, a.Used()).Draw(t, "read"))
			} else if n := rapid.Int64Range(1, most).Draw(t, "bytes"); a.Fits(n) {
				a.Add(n)
				largest = max(largest, n)
			}
			sum := int64(0)
			for i := range accounts {
				sum += accounts[i].Used()
			}
			slack := int64(len(accounts)) * 2 * SmallBytes
			if sum > most+largest+slack || m.Used() > sum+slack || m.Used() < sum-slack {
				t.Fatalf("clients have %d bytes, counted as %d, want %d at most and an answer of %d", sum, m.Used(), most, largest)
			}
		}
		for i := range accounts {
			accounts[i].Add(-accounts[i].Used())
		}
		if m.Used() != 0 {
			t.Fatalf("%d bytes are used when all was given back", m.Used())
		}
	})
}

// TestReadersHaveMemory: thousands of clients request as much as they can and read nothing. Some memory remains for
// others, and half of it for a client that has read before.
func TestReadersHaveMemory(t *testing.T) {
	m := New(Options{}).Memory
	for range 5000 {
		a := m.Account()
		for _, n := range []int64{4 << 20, 1 << 20, SmallBytes} {
			for a.Fits(n) && a.Used() < 64<<20 {
				a.Add(n)
			}
		}
	}
	first, reader := m.Account(), m.Account()
	reader.HasRead()
	if !first.Fits(SmallBytes) {
		t.Error("a small answer does not fit")
	}
	if !reader.Fits(m.max / 4) {
		t.Errorf("a client that reads gets nothing beside %d bytes that others leave unread", m.Used())
	}
}

// TestLargeAnswersTakeTurns: half of the processors make large answers at a time. The next one begins when one ends.
func TestLargeAnswersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, turns, begun := New(Options{}).Memory, max(1, int64(runtime.GOMAXPROCS(0))/2), atomic.Int64{}
		for range 3 * turns {
			go func() {
				m.BeginLarge(fair.Flow{})
				begun.Add(1)
			}()
		}
		for ended := range 3 * turns {
			synctest.Wait()
			if want := min(ended+turns, 3*turns); begun.Load() != want {
				t.Errorf("%d answers have begun when %d have ended, want %d", begun.Load(), ended, want)
			}
			m.EndLarge()
		}
	})
}

// TestFits has the limits of a client's share: the largest answer that it may get while others use some of the memory.
func TestFits(t *testing.T) {
	const mb = 1 << 20
	for _, c := range []struct {
		name        string
		memory      int64
		others, own int64
		hasRead     bool
		largest     int64 // -1 for any
	}{
		{"a new client, alone", 32 * mb, 0, 0, false, -1},
		{"another answer beside a small one", 32 * mb, 0, SmallBytes, false, -1},
		{"a new client, while half of its part is free", 32 * mb, 8 * mb, 0, false, -1},
		{"a new client, while less is free", 32 * mb, 9 * mb, 0, false, 7 * mb / 2},
		{"one that has read, beside the same", 32 * mb, 9 * mb, 0, true, -1},
		{"one that has read, while less is free", 32 * mb, 17 * mb, 0, true, 15 * mb / 2},
		{"a small answer, while nothing is free", 32 * mb, 32 * mb, 0, false, SmallBytes},
		{"another answer", 32 * mb, 0, mb, false, 15*mb/8 - mb},
		{"another answer for one that has read", 32 * mb, 0, mb, true, 31*mb/8 - mb},
		{"another answer, with much memory", 256 * mb, 0, mb, true, 3 * mb},
	} {
		m := New(Options{MemoryBytes: c.memory}).Memory
		others, own := m.Account(), m.Account()
		others.Add(c.others)
		own.Add(c.own)
		if c.hasRead {
			own.HasRead()
		}
		if c.largest < 0 {
			if !own.Fits(10 * c.memory) {
				t.Errorf("%s: a large answer does not fit", c.name)
			}
		} else if !own.Fits(c.largest) || own.Fits(c.largest+1) {
			t.Errorf("%s: %d bytes fit: %v, and one more: %v", c.name, c.largest, own.Fits(c.largest), own.Fits(c.largest+1))
		}
	}
	if unlimited := (Account{}); !unlimited.Fits(1<<40) || !unlimited.FitsShare(1<<40) {
		t.Error("an account without a memory has a limit")
	}
}

// Open calls, such as thousands of watch streams, must not keep a large answer waiting for as long as they are open.
func TestLargeAnswerBesideOpenCalls(t *testing.T) {
	const most = 256 << 20
	m := newMemory(most)
	calls, first, second := m.CallAccount(), m.Account(), m.Account()
	calls.Add(most / 2)
	if !first.Fits(most) {
		t.Fatal("a large answer waits for open calls")
	}
	if first.Add(most); second.Fits(most / 8) {
		t.Error("two large answers are accepted at once")
	}
	if first.Add(-most); !second.Fits(most) {
		t.Error("the next large answer waits although the first one has been read")
	}
	if calls.Add(-most / 2); m.calls.Load() != 0 {
		t.Errorf("%d bytes are counted for calls that have ended", m.calls.Load())
	}
}

// One answer may exceed the memory. Meanwhile others still get calls and events, but their sum has a bound.
func TestCallsBesideHugeAnswer(t *testing.T) {
	const most = 256 << 20
	m := newMemory(most)
	huge := m.Account()
	huge.Add(2 * most)
	for range 1000 {
		if calls := m.CallAccount(); calls.FitsShare(1 << 20) {
			calls.Add(1 << 20)
		}
	}
	if calls := m.calls.Load(); calls < most/4 || calls > most/2 {
		t.Errorf("calls have got %d bytes, want almost half of %d", calls, most)
	}
}

func TestExcerptsWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := context.WithValue(t.Context(), answerKey{}, &answer{memory: newMemory(100 * excerptsPart)})
		release, _ := HoldExcerpt(ctx, 60)
		time.AfterFunc(time.Second, release)
		if _, ok := HoldExcerpt(ctx, 60); !ok {
			t.Error("an excerpt did not wait for the one before it")
		}
		if _, ok := HoldExcerpt(ctx, 60); ok {
			t.Error("the excerpts take more than their part")
		}
	})
}
