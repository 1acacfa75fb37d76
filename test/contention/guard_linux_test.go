package contention

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/recipes"
)

// beginWrite makes our holder begin a guarded write if its agent is about to be paused. It reports whether it has.
func beginWrite(a *actor, tr *trap) bool {
	if tr == nil || tr.isOver() || tr.poll != pollInPause || a.agent.side != ours || !a.place.exclusive() || !slices.Contains(tr.victims, a.agent) {
		return false
	}
	call, _ := a.call("begin-write")
	return !call.Failed
}

// endStaleWrite sends the write of a holder that was paused until another one had the lock.
func endStaleWrite(a *actor) {
	switch call, result := a.call("end-write"); {
	case result == "refused":
		a.place.refused.Add(1)
	case !call.Failed:
		a.place.violate(fmt.Sprintf("%s: the guarded write of a paused holder was %s", a.name, result))
	}
}

// beginWrite stops a guarded write after the client's own look at the hold. Then only the servers can refuse it.
func (u *ourUser) beginWrite(ctx context.Context) error {
	config := recipes.NewConfig[bool](u.client, fmt.Sprint(u.path, "-writes/", u.hold.Token())).WithDefault(false).Guarded(u.hold)
	begun, resume, result := make(chan struct{}, 1), make(chan struct{}), make(chan error, 1)
	go func() {
		result <- config.Update(ctx, func(bool) (bool, error) {
			begun <- struct{}{}
			<-resume
			return true, nil
		})
	}()
	u.endWrite = func() (string, error) {
		close(resume)
		writeErr := <-result
		stored, err := config.Get(ctx)
		if errors.Is(writeErr, recipes.ErrLost) && !stored {
			return "refused", err
		}
		return fmt.Sprintf("not refused (stored: %v, error: %v)", stored, writeErr), err
	}
	select {
	case <-begun:
		return nil
	case err := <-result:
		return err
	}
}
