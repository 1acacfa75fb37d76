package admin

import (
	"context"
	"io"
	"net/http"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// ForeignBackup writes a backup of a Foreign, in the server's own format. Before it writes, it calls begin with the
// size. alone says that the server has no leader, and may lack the latest writes.
type ForeignBackup func(ctx context.Context, to io.Writer, begin func(bytes int64, alone bool)) error

// backup answers with a backup.
func (h foreignHandlers) backup(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	if h.Backup == nil {
		answer(w, http.StatusNotImplemented, Problem{
			Code:  api.CodeNotOkapi,
			Error: "a ZooKeeper sends no backup: copy the dataDir of a server, or save the znodes with okapi export / -r --to FILE",
		})
		return
	}
	begun := false
	err := h.Backup(r.Context(), w, func(bytes int64, alone bool) {
		begun = true
		w.Header().Set("Content-Type", BackupType)
		w.Header().Set("Content-Length", strconv.FormatInt(bytes, 10))
		if alone {
			w.Header().Set(AloneHeader, "true")
		}
	})
	if refused := foreignProblem(err); refused != nil && !begun { // Otherwise, the reader misses the rest.
		answer(w, refused.status, refused.problem)
	}
}
