package tool

import (
	"fmt"
	"io"
	"time"

	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

const (
	// progressAfter is how long a command runs before it shows its progress. progressEvery is the time between two
	// updates.
	progressAfter = 500 * time.Millisecond
	progressEvery = 100 * time.Millisecond
)

// progress shows the progress of a long command in one line of a terminal. If there is no terminal, it shows nothing.
type progress struct {
	out         io.Writer // nil if there is no terminal
	verb        string    // in the past tense
	began, next time.Time
	shown       bool
}

// newProgress starts the clock. errs is the output for messages.
func newProgress(errs io.Writer, verb string) *progress {
	p := &progress{verb: verb, began: time.Now()}
	if p.next = p.began.Add(progressAfter); terminal.Is(errs) {
		p.out = errs
	}
	return p
}

// at shows how much is done. total is 0 if it is not known.
func (p *progress) at(done, total int) {
	p.say(func(took time.Duration) string { return p.text(done, total, took) })
}

// items shows how many items are done; 0 removes the line.
func (p *progress) items(done int64) {
	if done == 0 {
		p.end()
		return
	}
	p.at(int(done), 0)
}

// say shows a text. It calls text only if an update is due.
func (p *progress) say(text func(took time.Duration) string) {
	now := time.Now()
	if p.out == nil || now.Before(p.next) {
		return
	}
	p.next, p.shown = now.Add(progressEvery), true
	fmt.Fprint(p.out, terminal.Code(p.out, "\r"), text(now.Sub(p.began)), terminal.Code(p.out, "\x1b[K"))
}

func (p *progress) text(done, total int, took time.Duration) string {
	if total <= 0 || done <= 0 || done > total {
		return fmt.Sprintf("%s %d", p.verb, done)
	}
	left := time.Duration(float64(took) / float64(done) * float64(total-done))
	return fmt.Sprintf("%s %d of %d (%d %%), %v left", p.verb, done, total, 100*done/total, left.Round(time.Second))
}

// end removes the line.
func (p *progress) end() {
	if p.shown {
		fmt.Fprint(p.out, terminal.Code(p.out, "\r\x1b[K"))
	}
	p.shown = false
}
