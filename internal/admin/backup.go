package admin

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// Backup is a file with all data of a member. "okapi snapshot restore" reads it.
type Backup struct {
	io.ReadCloser
	Size int64
	// Alone says that the member had no leader. The other members may have acknowledged more writes.
	Alone bool
}

// BackupType is the content type of a Backup.
const BackupType = "application/octet-stream"

// AloneHeader is "true" in the answer if the Backup is Alone.
const AloneHeader = "Okapi-Backup-Alone"

// AloneBackup is the request for a backup that a member also answers before it serves clients.
const AloneBackup = "snapshot?alone=true"

// chunkTime is how long a client may take to read one chunk of a backup.
const chunkTime = time.Minute

// chunkBytes is the size of one chunk.
const chunkBytes = 1 << 20

// backup sends a backup. Only one is written at a time, because the member keeps all history in memory while it writes
// one.
func (d handlers) backup(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	select {
	case d.backupTurn <- struct{}{}:
	case <-r.Context().Done():
		return
	}
	backup, err := d.cluster.Save(r.Context(), caller)
	<-d.backupTurn
	control := http.NewResponseController(w)
	// Without a deadline in the connection, there is no limit.
	more := func() { _ = control.SetWriteDeadline(time.Now().Add(chunkTime)) }
	more() // A backup takes longer than other answers may take.
	if errors.Is(err, ErrCopy) {
		answer(w, http.StatusForbidden, Problem{Error: err.Error(), Code: api.CodePermissionDenied})
		return
	}
	if err != nil {
		answer(w, http.StatusServiceUnavailable, Problem{Error: err.Error(), Code: "no-backup"})
		return
	}
	defer backup.Close()
	w.Header().Set("Content-Type", BackupType)
	w.Header().Set("Content-Length", strconv.FormatInt(backup.Size, 10))
	if backup.Alone {
		w.Header().Set(AloneHeader, "true")
	}
	for {
		more()
		if _, err := io.CopyN(w, backup, chunkBytes); err != nil {
			return // The client knows the length, and notices that the end is missing.
		}
	}
}
