package transport

import (
	"errors"
	"testing"
	"time"
)

// A second process with the id of a connected member is refused for good, and the member stays.
func TestCopyIsExpelled(t *testing.T) {
	a, b := pair(t, nil)
	before, _ := b.statusOf(1)
	asCopy := func(o *Options) { o.Peers = map[uint64][]string{2: {b.address}} }
	copied := start(t, 1, listen(t, "127.0.0.1:0"), asCopy)
	if err := await(t, copied.expelled, "expulsion of the copy"); !errors.Is(err, ErrCopied) {
		t.Errorf("the copy is expelled because of %v", err)
	}
	a.Send(2, []byte("x"))
	await(t, b.frames, "frame of the member")
	if after, _ := b.statusOf(1); after.LinksBroken != before.LinksBroken || len(a.expelled) > 0 {
		t.Errorf("the links of the member: %+v", after)
	}
	copied.end()
	a.end() // Its place is free.
	start(t, 1, listen(t, "127.0.0.1:0"), asCopy).waitLinked(t, 2)
}

// The next process of a member is accepted, whatever the former one has left in the network. Here the former link stays
// open, and its frames continue to arrive. That happens after a power failure, and with a process that was killed on a
// slow network.
func TestRestartIsNoCopy(t *testing.T) {
	t.Parallel()
	for name, reach := range map[string]func(own string) string{
		"at its address":              func(own string) string { return own },
		"where nobody can reach it":   func(string) string { return nowhere(t) },
		"while its address is silent": func(string) string { return silent(t) },
	} {
		t.Run(name, func(t *testing.T) {
			own := listen(t, "127.0.0.1:0")
			b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) {
				o.Peers, o.HandshakeTimeout = map[uint64][]string{1: {reach(own.Addr().String())}}, time.Second
			})
			left, answer := rawDial(t, b, rawHello(1, 2))
			if answer.verdict != accepted {
				t.Fatalf("the former process: %v", answer.verdict)
			}
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				for range time.Tick(time.Millisecond) {
					if _, err := left.Write(encodeFrame([]byte("late"))); err != nil {
						return // The next process has the place.
					}
				}
			}()
			next := start(t, 1, own, func(o *Options) { o.Peers = map[uint64][]string{2: {b.address}} })
			next.waitLinked(t, 2)
			<-ended
			if len(next.expelled) > 0 {
				t.Errorf("expelled: %v", <-next.expelled)
			}
		})
	}
}

// silent returns an address that accepts connections and never answers.
func silent(t *testing.T) string {
	l := listen(t, "127.0.0.1:0")
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}
