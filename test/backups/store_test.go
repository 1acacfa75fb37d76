package backups

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// The only credentials that the store accepts.
const accessKey, secretKey = "okapi", "only/for+tests"

// store is a SeaweedFS on the loopback interface, with the bucket "backups". It checks signatures.
type store struct {
	t            *testing.T
	program, dir string
	args         []string
	addresses    map[string]string // by the name of the part
	cmd          *exec.Cmd
}

// findWeed returns SeaweedFS's program. Without one, it skips the test.
func findWeed(t *testing.T) string {
	root, err := harness.ProjectRoot()
	must(t, err)
	var messages strings.Builder
	cmd := exec.Command(filepath.Join(root, "dev", "seaweedfs"))
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		t.Skipf("skipped: there is no S3 server: %s", &messages)
	}
	return strings.TrimSpace(string(out))
}

// newStore makes a store, and does not start it.
func newStore(t *testing.T, program string) *store {
	s := &store{t: t, program: program, dir: t.TempDir(), addresses: map[string]string{}}
	users := fmt.Sprintf(`{"identities": [{"name": "okapi", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Read", "Write", "List"]}]}`, accessKey, secretKey)
	must(t, os.WriteFile(filepath.Join(s.dir, "users.json"), []byte(users), 0o600))
	s.args = []string{
		"-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-volume.max=100", "-volume.minFreeSpace=0",
		"-master.volumeSizeLimitMB=1024", "-master.electionTimeout=1s", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=users.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock",
	}
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		s.addresses[part] = harness.FreeAddress(t)
		_, port, _ := net.SplitHostPort(s.addresses[part])
		_, grpc, _ := net.SplitHostPort(harness.FreeAddress(t))
		s.args = append(s.args, "-"+part+".port="+port, "-"+part+".port.grpc="+grpc)
		t.Cleanup(func() { _ = os.Remove("/tmp/seaweedfs-" + part + "-grpc-" + grpc + ".sock") }) // No flag moves it.
	}
	t.Cleanup(func() {
		s.kill()
		if log, err := os.ReadFile(filepath.Join(s.dir, "log")); err == nil && t.Failed() {
			t.Logf("end of the log of the store:\n%s", log[max(0, len(log)-4000):])
		}
	})
	return s
}

// start starts the process, and does not wait for it.
func (s *store) start() {
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(s.t, err)
	defer log.Close()
	cmd := exec.Command(s.program, s.args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	cmd.Env = []string{"HOME=" + s.dir, "AWS_EC2_METADATA_DISABLED=true", "AWS_ENDPOINT_URL=http://" + s.addresses["s3"]}
	must(s.t, cmd.Start())
	s.cmd = cmd
}

// waitReady waits until the store takes files. The first one makes the bucket.
func (s *store) waitReady() {
	client := http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	ask := func(method, url string, want int) string {
		request, err := http.NewRequest(method, url, strings.NewReader("a file of somebody else"))
		must(s.t, err)
		answer, err := client.Do(request)
		if err != nil {
			return err.Error()
		}
		defer answer.Body.Close()
		if answer.StatusCode != want {
			return answer.Status
		}
		return ""
	}
	waittest.Eventually(s.t, "the store takes a file", func() string {
		return ask(http.MethodPut, "http://"+s.addresses["filer"]+"/buckets/backups/other", http.StatusCreated)
	})
	waittest.Eventually(s.t, "the store refuses a request without a signature", func() string {
		return ask(http.MethodPut, "http://"+s.addresses["s3"]+"/backups/other", http.StatusForbidden)
	})
}

func (s *store) kill() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill() // It may have ended already.
		_ = s.cmd.Wait()
		s.cmd = nil
	}
}

// useOnly makes all later processes of the test use one S3 server, and no settings of this machine.
func useOnly(t *testing.T, url string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			t.Setenv(name, "") // It is set again at the end of the test.
			must(t, os.Unsetenv(name))
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ACCESS_KEY_ID", accessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secretKey)
}
