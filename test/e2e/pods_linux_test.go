package e2e

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// statefulSet is a fake of the Kubernetes API for the pods of a StatefulSet.
type statefulSet struct{ first, replicas, running atomic.Int64 }

// ServeHTTP implements http.Handler.
func (s *statefulSet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/apis/apps/v1/namespaces/store/statefulsets/okapi" {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	fmt.Fprintf(w, `{"spec":{"replicas":%d,"ordinals":{"start":%d}},"status":{"replicas":%d}}`, s.replicas.Load(), s.first.Load(), s.running.Load())
}

func (s *statefulSet) scale(first, replicas, running int64) {
	s.first.Store(first)
	s.replicas.Store(replicas)
	s.running.Store(running)
}

// serve gives the processes of this test what a pod has: the API, a service account, and the names of n pods. It uses
// its own mounts.
func (s *statefulSet) serve(t *testing.T, n int) {
	t.Helper()
	api := httptest.NewTLSServer(s)
	t.Cleanup(api.Close)
	host, port, err := net.SplitHostPort(api.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	names, hosts := "127.0.0.1 localhost\n", filepath.Join(t.TempDir(), "hosts")
	for ordinal := range n {
		names += fmt.Sprintf("127.0.1.%d okapi-%d.peers\n", ordinal+1, ordinal)
	}
	account := "/run/secrets/kubernetes.io/serviceaccount"
	files := map[string]string{
		hosts: names, account + "/token": "secret", account + "/namespace": "store",
		account + "/ca.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})),
	}
	for _, line := range []string{"mount -t tmpfs tmpfs /run", "mkdir -p " + account} {
		if out, err := exec.Command("sh", "-c", line).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v %s", line, err, out)
		}
	}
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command("mount", "--bind", hosts, "/etc/hosts").CombinedOutput(); err != nil {
		t.Fatalf("mount names: %v %s", err, out)
	}
}

// pods makes n members that run as pods, and does not start them.
func pods(t *testing.T, n int) (all []*harness.Member) {
	t.Helper()
	c := harness.NewCluster(t, tools, 0, "--auto-join", "--statefulset", "okapi", "--election-timeout", "500", "--heartbeat-interval", "50")
	port := harness.FreeAddress(t)
	port = port[strings.LastIndex(port, ":"):]
	for ordinal := range n {
		m := c.Add()
		m.Name = fmt.Sprintf("okapi-%d", ordinal)
		harness.Set(m, "--name", m.Name)
		harness.Set(m, "--listen-peer-urls", fmt.Sprintf("http://127.0.1.%d%s", ordinal+1, port))
		harness.Set(m, "--initial-advertise-peer-urls", "http://"+m.Name+".peers"+port)
		all = append(all, m)
	}
	return all
}

// TestPods starts and stops pods as Kubernetes does: one without a signal, and one that has all the data. There must
// always be one cluster, with the data.
func TestPods(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	var set statefulSet
	set.serve(t, 6)
	p := pods(t, 6)
	start := func(pods ...*harness.Member) {
		for _, m := range pods {
			m.Start()
		}
		for _, m := range pods {
			m.WaitReady()
		}
	}
	set.scale(0, 3, 3)
	start(p[:3]...)
	put(t, dialEtcd(t, p[0]), "a", "1")

	set.scale(0, 2, 3)
	p[2].Kill() // together with its machine
	args := p[5].Args()
	// From before TLS was turned off.
	url := strings.Replace(args[slices.Index(args, "--initial-advertise-peer-urls")+1], "http:", "https:", 1)
	if answer := tools.RunOkapi(t, "member", "add", "okapi-5", "--peer-urls", url, "--endpoints", "http://"+p[0].Client); answer.Failed() {
		t.Fatal(answer) // It was accepted, and scaled away before it started.
	}
	waitVoters(t, p[0], "okapi-0", "okapi-1")
	set.scale(0, 3, 2)
	start(p[2]) // with the data that it had
	waitVoters(t, p[0], "okapi-0", "okapi-1", "okapi-2")

	// The only pod that is to stay has lost its volume. The others have the data, and still run for a while.
	set.scale(0, 1, 3)
	p[0].Kill()
	remove(t, p[0].DataDir)
	start(p[0])
	if got := get(t, dialEtcd(t, p[0]), "a"); got != "1" {
		t.Fatalf("the key has %q at the pod that stays", got)
	}
	for _, m := range p[1:3] {
		m.Signal(syscall.SIGTERM)
	}
	for _, m := range p[1:3] {
		m.WaitExit()
	}
	waitVoters(t, p[0], "okapi-0")

	set.scale(3, 3, 4)
	start(p[3:]...)
	waitVoters(t, p[3], "okapi-0", "okapi-3", "okapi-4", "okapi-5")
	p[0].Terminate()
	waitVoters(t, p[3], "okapi-3", "okapi-4", "okapi-5")
	if got := get(t, dialEtcd(t, p[5]), "a"); got != "1" {
		t.Errorf("the key has %q at the last pod", got)
	}
}

// TestVolumeAsDataDirectory uses a volume itself as the data directory, so it cannot be renamed. A member joins again
// after it was removed, and after its volume was rolled back. It keeps the data of the second event.
func TestVolumeAsDataDirectory(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	c := harness.NewCluster(t, tools, 3, "--auto-join")
	last := c.Members[2]
	harness.MountMemory(last, 256<<20)
	c.Start()
	last.Terminate()
	if answer := tools.RunOkapi(t, "member", "remove", "n3", "--endpoints", "http://"+c.Members[0].Client); answer.Failed() {
		t.Fatal(answer)
	}
	last.Start()
	waitVoters(t, c.Members[0], "n1", "n2", "n3")
	last.WaitReady()
	last.Terminate()
	old := t.TempDir()
	run := func(script string) {
		if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script, "sh", last.DataDir, old).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	run(`cp -a "$1/." "$2"`)
	last.Start()
	last.WaitReady()
	last.Terminate()
	run(`rm -r "$1"/*; cp -a "$2/." "$1"`)
	last.Start()
	waittest.Until(t, "the volume has the former data", func() bool {
		_, err := os.Stat(last.DataDir + "/okapi.former/okapi.identity")
		return err == nil
	})
	waitVoters(t, c.Members[0], "n1", "n2", "n3")
}
