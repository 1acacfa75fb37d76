package admin

import (
	"context"
	"net/http"
	"sync"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// runningJobs lets a client stop its job, and still read what was done. Only that client knows the id.
type runningJobs struct {
	cancels sync.Map // by id
}

// add returns a context that ends when the job is to stop. Call done after the job.
func (j *runningJobs) add(ctx context.Context, id string) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(ctx)
	if id != "" {
		j.cancels.Store(id, cancel)
	}
	return ctx, func() {
		j.cancels.Delete(id)
		cancel()
	}
}

// stop serves api.Stop. The job may have ended already.
func (j *runningJobs) stop(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	var asked api.Stop
	if !decode(w, r, &asked) {
		return
	}
	found, _ := j.cancels.Load(asked.ID)
	if cancel, is := found.(context.CancelFunc); is {
		cancel()
	}
	answer(w, http.StatusOK, asked)
}
