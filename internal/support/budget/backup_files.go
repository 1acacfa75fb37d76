package budget

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// Files limits the temporary files from which clients are sent backups. Each file is as large as all data, and stays on
// the disk until its client has read it.
type Files struct{ places chan struct{} }

const (
	// filesMax is the number of files at a time.
	filesMax = 4
	// filesWait is how long a client waits for a place.
	filesWait = time.Minute
)

func newFiles() *Files { return &Files{make(chan struct{}, filesMax)} }

// Take takes a place for a file before it is written. It waits for up to a minute. release gives the place back when
// the file is closed, and does nothing when it is called again. Without Files there is no limit.
func (f *Files) Take(ctx context.Context) (release func(), err error) {
	if f == nil {
		return func() {}, nil
	}
	timer := time.NewTimer(filesWait)
	defer timer.Stop()
	select {
	case f.places <- struct{}{}:
		return sync.OnceFunc(func() { <-f.places }), nil
	case <-timer.C:
		return nil, fmt.Errorf("this member is sending %d backups already: try again later, or ask another member", filesMax)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
