package conformance

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/test/harness"
)

// oldEtcd starts Debian's etcd 3.4, which still has the version 2 API.
func oldEtcd(t *testing.T) *harness.Member {
	t.Helper()
	dir := t.TempDir()
	bring := exec.Command("sh", "-c", "apt-get download etcd-server && dpkg -x etcd-server_*.deb .")
	bring.Dir = dir
	if out, err := bring.CombinedOutput(); err != nil {
		missing(t, fmt.Sprintf("no etcd with a version 2 API: the package etcd-server of Debian 12 has one: %v\n%s", err, out))
	}
	old := tools
	old.Etcd = filepath.Join(dir, "usr/bin/etcd")
	m := harness.NewEtcd(t, old, "--enable-v2")
	m.Start()
	m.WaitReady()
	return m
}

func okapiWithV2(t *testing.T) *harness.Member {
	cluster := harness.NewCluster(t, tools, 1, "--enable-v2")
	cluster.Start()
	return cluster.Members[0]
}

// TestV2Clients runs what users of python-etcd and Patroni do, also against an etcd. Then it reads one node through all
// three APIs of okapi.
func TestV2Clients(t *testing.T) {
	packages, okapi := harness.RequirePackages(t, "v2"), okapiWithV2(t)
	both := []string{"etcd=" + oldEtcd(t).Client, "okapi=" + okapi.Client}
	runScenarios(t, "python-etcd and Patroni", both, "env", "PYTHONPATH="+packages, "python3", "clients/v2_scenarios.py")
	runScenarios(t, "three doors", []string{"okapi=" + okapi.Client + "," + okapi.ZooKeeper}, "env", "PYTHONPATH="+packages, "python3", "clients/v2_doors.py")
}

// v2Requests are sent to etcd and okapi one after the other. N is the current index of the node.
const v2Requests = `
PUT /keys/message value=Hello
GET /keys/message
PUT /keys/message value=
PUT /keys/message?prevExist=true value=x&ttl=100
PUT /keys/message?prevExist=true value=y&ttl=
PUT /keys/message refresh=true&ttl=100
GET /keys/message?quorum=true
DELETE /keys/message?prevValue=z
DELETE /keys/message?prevIndex=1
DELETE /keys/message?prevIndex=N
DELETE /keys/message
PUT /keys/foo?prevIndex=7 value=1
PUT /keys/foo?prevExist=false value=1
PUT /keys/foo?prevExist=false value=2
PUT /keys/foo?prevValue=2 value=3
PUT /keys/foo?prevValue=1&prevIndex=N value=3
PUT /keys/foo?prevValue=1&prevIndex=1 value=3
PUT /keys/foo/below value=1
GET /keys/foo/below
DELETE /keys/foo/below
PUT /keys/foo dir=true
PUT /keys/foo dir=true
PUT /keys/foo value=x
PUT /keys/foo?prevExist=true value=x
PUT /keys/foo?prevIndex=N value=x
DELETE /keys/foo
PUT /keys/foo/a/b value=1
PUT /keys/foo/_c value=2
GET /keys/foo?recursive=true&sorted=true
GET /keys/foo/none/b
DELETE /keys/foo?dir=true
DELETE /keys/foo/a?prevIndex=N
DELETE /keys/foo?recursive=true
POST /keys/queue value=1
POST /keys/queue value=2&ttl=100
GET /keys/queue?sorted=true
POST /keys/queue dir=true
PUT /keys/dir dir=true&ttl=100
PUT /keys/dir?prevExist=true dir=true&ttl=100
PUT /keys/dir/file value=1
DELETE /keys/dir?dir=true
PUT /keys/ value=1
DELETE /keys/?recursive=true
GET /keys/foo?wait=maybe
GET /keys/foo?waitIndex=x
PUT /keys/foo?wait=true value=1
PUT /keys/foo prevValue=
PUT /keys/foo ttl=x
PUT /keys/foo value=%zz
PUT /keys/foo refresh=true
PUT /keys/foo refresh=true&ttl=5&value=x
PATCH /keys/foo
GET /members/none
GET /members/leader/
DELETE /members/77
PUT /members
POST /members {}
POST /machines
PUT /stats/self
GET /nothing
`

// TestV2 sends the same requests to the version 2 APIs of etcd and okapi, and compares the answers, except for indexes
// and times. docs/v2.md lists the intended differences.
func TestV2(t *testing.T) {
	etcd, okapi := oldEtcd(t), okapiWithV2(t)
	n := 0
	for line := range strings.Lines(strings.TrimSpace(v2Requests)) {
		request := append(strings.Fields(line), "")
		if diff := cmp.Diff(askV2(t, etcd.Client, request), askV2(t, okapi.Client, request)); diff != "" {
			t.Errorf("%s-etcd +okapi:\n%s", line, diff)
		}
		n++
	}
	t.Logf("%d requests", n)
}

// askV2 sends a request, and returns the answer without values that differ between servers.
func askV2(t *testing.T, server string, request []string) (answer []string) {
	t.Helper()
	path := request[1]
	if strings.Contains(path, "=N") {
		key, _, _ := strings.Cut(path, "?")
		_, body := sendV2(t, "GET", server, key, "")
		path = strings.Replace(path, "=N", "="+regexp.MustCompile(`"modifiedIndex":(\d+)`).FindStringSubmatch(body[strings.LastIndex(body, `"modifiedIndex"`):])[1], 1)
	}
	resp, body := sendV2(t, request[0], server, path, request[2])
	body = regexp.MustCompile(`"(index|modifiedIndex|createdIndex)":\d+`).ReplaceAllString(body, `"$1":0`)
	body = regexp.MustCompile(`"expiration":"[^"]*"`).ReplaceAllString(body, `"expiration":""`)
	body = regexp.MustCompile(`"id":"[^"]*"|\d{20}|\d+ != \d+|http://[^"]*|"name":"[^"]*"`).ReplaceAllString(body, "")
	var fields any
	if json.Unmarshal([]byte(body), &fields) == nil {
		sorted, err := json.Marshal(fields)
		if err != nil {
			t.Fatal(err)
		}
		body = string(sorted)
	}
	return []string{resp.Status, resp.Header.Get("Content-Type"), resp.Header.Get("Allow"), body}
}

func sendV2(t *testing.T, method, server, path, form string) (*http.Response, string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+server+"/v2"+path, strings.NewReader(form))
	if err != nil {
		t.Fatal(err)
	}
	if form != "" {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(body)
}
