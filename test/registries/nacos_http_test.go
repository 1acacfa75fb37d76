//go:build linux

package registries

import (
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// request logs in, and sends a request below /nacos/v1/. The path must have a query.
func request(t *testing.T, m *harness.Member, method, path string, wantStatus int) []byte {
	t.Helper()
	var login struct{ AccessToken string }
	must(t, json.Unmarshal(send(t, m, "POST", "auth/login?username="+user+"&password="+password, http.StatusOK), &login))
	return send(t, m, method, path+"&accessToken="+login.AccessToken, wantStatus)
}

func send(t *testing.T, m *harness.Member, method, path string, wantStatus int) []byte {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: m.Dial, DisableKeepAlives: true}, Timeout: waittest.Deadline}
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+nacosAddress(m)+"/nacos/v1/"+path, nil)
	must(t, err)
	response, err := client.Do(r)
	must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != wantStatus {
		t.Fatalf("%s %s: %s: %.500s (%v), want status %d", method, r.URL, response.Status, body, err, wantStatus)
	}
	return body
}

// listAt returns the addresses that a member lists for a service.
func listAt(t *testing.T, m *harness.Member, service string) (addresses []string) {
	t.Helper()
	var list struct{ Hosts []struct{ IP string } }
	must(t, json.Unmarshal(request(t, m, "GET", "ns/instance/list?serviceName="+service, http.StatusOK), &list))
	for _, host := range list.Hosts {
		addresses = append(addresses, host.IP)
	}
	return addresses
}
