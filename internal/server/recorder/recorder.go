// Package recorder fills the timeline of a member from its server log, its requests and its commands. It also copies
// the timeline to the other members and to the disk.
package recorder

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/timeline"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/parallel"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

const (
	// The time between two copies is pauseMin while something happens, and up to pauseMax while the member is idle.
	pauseMin = time.Second
	pauseMax = time.Minute
)

// Recorder copies the timeline of one member.
type Recorder struct {
	Timeline *timeline.Timeline
	File     timeline.File
	// Linked returns the members to which this one has a link, with the time since which it is up.
	Linked func() map[api.ID]time.Time
	Send   func(ctx context.Context, to api.ID, records api.Timeline) error
	Log    *slog.Logger
}

// Run copies new records until ctx ends. The file has its own goroutine, so that the others learn of a hung disk.
func (r *Recorder) Run(ctx context.Context) error {
	save := make(chan struct{}, 1)
	var saving sync.WaitGroup
	saving.Go(func() { r.runFile(save) })
	defer saving.Wait()
	defer close(save)
	defer wait.Signal(save)
	for sent := map[link]timeline.Cursor{}; ; {
		r.Timeline.Trim()
		wait.Signal(save)
		sent = r.send(ctx, sent)
		began := time.Now()
		if !wait.SleepOrWake(ctx, clock.Real{}, clock.Aligned(began, pauseMax), r.Timeline.Urgent()) || !wait.Sleep(ctx, pauseMin-time.Since(began)) {
			return nil
		}
	}
}

// link is one link to a member.
type link struct {
	to    api.ID
	since time.Time
}

// send sends each member what it lacks, and returns how far each has got. A new link gets the records of all members,
// because the other side may have been down while a third one died.
func (r *Recorder) send(ctx context.Context, before map[link]timeline.Cursor) map[link]timeline.Cursor {
	var links []link
	for to, since := range r.Linked() {
		links = append(links, link{to, since})
	}
	var mu sync.Mutex
	sent := map[link]timeline.Cursor{}
	parallel.Run(len(links), func(i int) {
		after := before[links[i]]
		records, cursor := r.Timeline.Read(timeline.Filter{After: after, Own: after > 0})
		if len(records.Events)+len(records.Rates) > 0 && r.Send(ctx, links[i].to, records) != nil {
			cursor = after
		}
		mu.Lock()
		defer mu.Unlock()
		sent[links[i]] = cursor
	})
	return sent
}

// runFile saves the timeline for each token.
func (r *Recorder) runFile(save <-chan struct{}) {
	failures := 0
	for range save {
		err := r.File.Save(r.Timeline)
		if failures++; err == nil {
			failures = 0
		} else if failures == 1 {
			r.Log.Warn("the timeline cannot be saved: check the disk; okapi tries again", "error", err)
		}
	}
}
