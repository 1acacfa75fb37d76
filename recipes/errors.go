package recipes

import (
	"errors"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Calls wrap these errors. Test for them with [errors.Is].
var (
	// ErrLocked means that TryLock has found another holder, or a contender that came first, or that TryAcquire
	// has found no free permit.
	ErrLocked = errors.New("locked by another holder")
	// ErrEmpty means that TryTake has found no item that it can claim now.
	ErrEmpty = errors.New("no item is ready")
	// ErrLost means that a hold has ended without Release. Another client may have the lock or the item now.
	ErrLost = errors.New("the hold is lost")
	// ErrMixedLayouts means that another client uses the name with another [Layout], or for another recipe. It would
	// not see this client, so both could hold the lock.
	ErrMixedLayouts = errors.New("another client uses the name with another layout")
	// ErrUnknownOutcome means that a write was sent, and no answer came. It may have happened, or may still happen.
	ErrUnknownOutcome = store.ErrUnknownOutcome
	// ErrNotFound means that a configuration has no value, or that an election has no leader.
	ErrNotFound = errors.New("not found")
	// ErrPermission means that the servers refuse the login, or that the user lacks a right.
	ErrPermission = store.ErrPermission
	// ErrReleased means that the caller has given up a hold, an item or a membership.
	ErrReleased = errors.New("released")
	// ErrClosed means that the client is closed.
	ErrClosed = errors.New("the client is closed")
)
