package foreign

import (
	"crypto/sha256"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin"
)

// TestEtcdBackup: the backup of an etcd is its snapshot with the checksum at the end, and its size is known before.
func TestEtcdBackup(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a", "b")
	answer := httptest.NewRecorder()
	admin.NewForeign(admin.Foreign{ForeignData: e, Backup: e.backup}).ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/snapshot", nil))
	file := answer.Body.Bytes()
	if answer.Header().Get("Content-Length") != strconv.Itoa(len(file)) || answer.Header().Get("Content-Type") != admin.BackupType || answer.Header().Get(admin.AloneHeader) != "" || len(file) < sha256.Size {
		t.Fatalf("%d bytes with the header %v", len(file), answer.Header())
	}
	data, sum := file[:len(file)-sha256.Size], file[len(file)-sha256.Size:]
	if sha256.Sum256(data) != [sha256.Size]byte(sum) {
		t.Errorf("%d bytes do not end with their checksum", len(file))
	}
}
