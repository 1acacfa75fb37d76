package console

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var znodes = flag.Int("console.znodes", 3000, "the children of /jobs/queue; there are a tenth as many keys below jobs/")

// cluster is a running cluster with the name prod-eu. Tests write to it through the HTTP API of one member.
type cluster struct {
	*harness.Cluster
	t   *testing.T
	via *harness.Member
}

func startCluster(t *testing.T, members int, flags ...string) *cluster {
	t.Helper()
	require(t, browser != nil, "no Chromium: apt-get install chromium")
	c := &cluster{Cluster: harness.NewCluster(t, tools, members, append(flags, "--console-name=prod-eu", "--log-level=info")...), t: t}
	c.Start()
	c.via = c.Members[members-1]
	// Before that, there are no edits and no authors.
	waittest.Eventually(t, "the cluster has its newest feature level", func() string {
		if c.via.Logged("feature level raised") == "" && c.Members[0].Logged("feature level raised") == "" && c.Leader().Logged("feature level raised") == "" {
			return "it has not"
		}
		return ""
	})
	return c
}

// in returns the cluster for a subtest.
func (c cluster) in(t *testing.T) *cluster {
	c.t = t
	return &c
}

func addressOf(m *harness.Member, hash string) string {
	return "http://" + m.Client + "/console/" + hash
}

// request sends a request as a ZooKeeper user, who may be nobody. A body makes it a POST.
func (c *cluster) request(user, path string, body any) (status int, answer []byte) {
	c.t.Helper()
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body) // These are maps of texts and numbers.
	}
	r, err := http.NewRequest(method, "http://"+c.via.Client+path, bytes.NewReader(text))
	if err != nil {
		c.t.Fatal(err)
	}
	if user != "" {
		r.Header.Set("Okapi-Zookeeper-Auth", "digest "+user+":secret")
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	if answer, err = io.ReadAll(response.Body); err != nil {
		c.t.Fatal(err)
	}
	return response.StatusCode, answer
}

func (c *cluster) post(user, path string, body any) {
	c.t.Helper()
	if status, answer := c.request(user, path, body); status != http.StatusOK {
		c.t.Fatalf("%s: %d %s", path, status, answer)
	}
}

type object = map[string]any

func (c *cluster) edit(user string, items ...object) {
	c.t.Helper()
	c.post(user, "/okapi/v1/edit", object{"parents": "persistent", "items": items})
}

func (c *cluster) put(user, name, value string) {
	c.t.Helper()
	c.edit(user, object{"name": name, "value_base64": []byte(value)})
}

// revisionOf returns the revision of an item's last change.
func (c *cluster) revisionOf(name string) int {
	c.t.Helper()
	var item struct{ Revision int }
	if _, answer := c.request("", "/okapi/v1/item?name="+url.QueryEscape(name), nil); json.Unmarshal(answer, &item) != nil || item.Revision == 0 {
		c.t.Fatalf("%s has no revision: %s", name, answer)
	}
	return item.Revision
}

// absent stands for the value of an item that does not exist.
const absent = "(absent)"

// want checks the value of an item.
func (c *cluster) want(name, value string) {
	c.t.Helper()
	var item struct {
		Value  string
		Binary []byte `json:"value_base64"`
	}
	status, answer := c.request("", "/okapi/v1/item?name="+url.QueryEscape(name), nil)
	if err := json.Unmarshal(answer, &item); err != nil || status == http.StatusNotFound {
		item.Value = absent
	}
	if got := item.Value + string(item.Binary); got != value {
		c.t.Fatalf("%s has %.200q, want %.200q", name, got, value)
	}
}

const config = `# Orders service. Read at start and after every change.
listen: 0.0.0.0:8080
workers: 4

database:
  host: pg-main.internal
  port: 5432
  pool: 20
  timeout: 5s

settings:
  source: zookeeper
  refresh: 30s

checkout:
  new_flow: false
  max_items: 100
`

// configWith returns config with some texts replaced: old, new, old, new.
func configWith(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(config) }

// The later versions of config.
var (
	bobsConfig = configWith("timeout: 5s", "timeout: 3s")
	annsConfig = configWith("timeout: 5s", "timeout: 3s", "refresh: 30s", "refresh: 1s")
)

// addApp writes the items of an application below a znode. ann was the last to change its config.
func (c *cluster) addApp(top string) {
	c.t.Helper()
	var packed bytes.Buffer
	out := gzip.NewWriter(&packed)
	_, _ = io.WriteString(out, "level: debug\n") // A buffer takes everything.
	_ = out.Close()
	c.put("ci-deploy", top+"/config", config)
	c.put("ci-deploy", top+"/flags", `{"checkout":{"on":true,"id":12345678901234567890},"empty":[]}`)
	c.put("ci-deploy", top+"/packed", packed.String())
	c.put("ci-deploy", top+"/keystore.p12", "\x30\x82\x0b\x4a\xff")
	c.put("bob", top+"/gateway/routes/api", "path: /api\n")
	c.put("bob", top+"/config", bobsConfig)
	c.put("ann", top+"/config", annsConfig)
}

// addMany writes many znodes and keys, an object of Kubernetes, and a key with a lease.
func (c *cluster) addMany() {
	c.t.Helper()
	for prefix, count := range map[string]int{"/jobs/queue/job-": *znodes, "key:jobs/done/job-": *znodes / 10} {
		for from := 0; from < count; from += 1000 {
			var items []object
			for i := from; i < min(count, from+1000); i++ {
				items = append(items, object{"name": fmt.Sprintf("%s%07d", prefix, i), "value": fmt.Sprintf(`{"state":"waiting","order":%d}`, i)})
			}
			c.edit("worker", items...)
		}
	}
	field := func(number int, text string) string {
		return string([]byte{byte(number<<3 | 2), byte(len(text))}) + text
	}
	configMap := field(1, field(1, "web")) + field(2, field(1, "colour")+field(2, "violet"))
	c.put("", "key:/registry/configmaps/shop/web", "k8s\x00"+field(1, field(1, "v1")+field(2, "ConfigMap"))+field(2, configMap))
	c.post("", "/v3/lease/grant", object{"ID": 0x7587c9d1, "TTL": 3600})
	c.post("", "/v3/kv/put", object{"key": base64.StdEncoding.EncodeToString([]byte("/service/pg/leader")), "value": []byte("pg-main-1"), "lease": 0x7587c9d1})
}

// startClients starts clients of kazoo, which hold and wait for /locks/migration until the test ends.
func startClients(t *testing.T, members ...*harness.Member) {
	t.Helper()
	var servers []string
	for _, m := range members {
		servers = append(servers, m.ZooKeeper)
	}
	if line := startProgram(t, harness.KazooPython(t), "testdata/clients.py", strings.Join(servers, ",")); line != "ready" {
		t.Fatalf("the clients have printed %q", line)
	}
}

// startProgram runs a program until the test ends, and returns its first line.
func startProgram(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd, messages := exec.Command(program, args...), new(bytes.Buffer)
	cmd.Stderr = messages
	_, err := cmd.StdinPipe() // It stays open.
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	end := func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	t.Cleanup(end)
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		end()
		t.Fatalf("%s: %v\n%s", program, err, messages)
	}
	return strings.TrimSpace(line)
}
