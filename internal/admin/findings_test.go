package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// oneOfTwo has the status of a member without a leader, with a field of a newer release. The other member is down.
const oneOfTwo = `{"flags": " --context=prod", "answers": [{"url": "http://n2", "error": "refused"}, {"url": "http://n1", "status": {
	"of_a_newer_release": 1, "member": {"id": "1", "name": "n1"}, "cluster": {"members": [
		{"id": "1", "name": "n1", "role": "voter", "client_urls": ["http://n1"]},
		{"id": "2", "name": "n2", "role": "voter", "client_urls": ["http://n2"]}]}}}]}`

func TestFindings(t *testing.T) {
	status, body := newStore(t).send(t, "POST", "findings", oneOfTwo)
	if got := decoded[api.Health](t, body)[0]; status != http.StatusOK || got.Healthy || len(got.Findings) == 0 || got.Findings[0].Severity != "critical" || !strings.Contains(body, "n2") {
		t.Errorf("status %d, %s, want a critical finding about n2", status, body)
	}
	w := httptest.NewRecorder()
	NewForeign(Foreign{}).ServeHTTP(w, httptest.NewRequest("POST", "/okapi/v1/findings", strings.NewReader(oneOfTwo)))
	if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"severity":"critical"`) {
		t.Errorf("for another server: status %d, %s", w.Code, w.Body)
	}
}

func TestFindingsRefusesBadAnswers(t *testing.T) {
	s := newStore(t)
	for request, want := range map[string]string{
		`{`:                                   "cannot be read",
		`{"answers": 1}`:                      "cannot be read",
		`{}`:                                  "no answer has a status",
		`{"answers": [{"url": "http://n1"}]}`: "no answer has a status",
		`{"answers": [{}` + strings.Repeat(",{}", 64) + `]}`: "at most 64",
	} {
		if status, body := s.send(t, "POST", "findings", request); status != http.StatusBadRequest || !strings.Contains(body, want) {
			t.Errorf("%.40s: status %d, %s, want 400 and %q", request, status, body, want)
		}
	}
}
