//go:build linux

package registries

import (
	"context"
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// suite runs the unchanged tests of a Nacos client. They have fixed addresses of other people's servers, so they run
// in the network namespace of a member, which has no route out.
//
// Only old packages have tests of naming and configuration that need a server, so these cover only the HTTP API. Go's
// v2 uses mocks. Python's later packages, and those for Java and Node, leave such tests out.
type suite struct {
	member *harness.Member
	folder string
}

const suiteAddress = "127.0.0.1:8848"

// suiteFailures has the tests that must fail, each with the reason that its output must have.
var suiteFailures = map[string]string{
	"Test_SearchConfig": "okapi: the admin API is not supported",
}

// TestNacosGoSuite runs the tests that send requests. It leaves out TestHostReactor_GetServiceInfoConcurrent, which
// does not wait for its goroutines.
func TestNacosGoSuite(t *testing.T) {
	s := startSuite(t)
	// TestListenConfigNoChange expects the configuration that an earlier run has left.
	build, err := buildinfo.ReadFile(filepath.Join(s.folder, "config_client.test"))
	must(t, err)
	run(t, s.member, "curl", "-fsS", suiteAddress+"/nacos/v1/cs/configs", "-d", "group=group&content=content&dataId="+build.GoVersion+"ConfigNoChange")
	s.runGo(t, "config_client.test", "Test_GetConfig", "TestGetConfigWithSpecialSymbol", "Test_SearchConfig",
		"Test_PublishConfig", "Test_PublishConfigWithoutDataId", "Test_PublishConfigWithoutGroup", "Test_PublishConfigWithoutContent",
		"Test_DeleteConfig", "Test_DeleteConfigWithoutDataId", "Test_DeleteConfigWithoutGroup", "TestListen", "TestCancelListenConfig")
	s.runGo(t, "naming_client.test", "TestHostReactor_GetServiceInfo", "TestHostReactor_GetServiceInfoErr", "TestNamingClient_GetAllServicesInfo")
}

// TestNacosPythonSuite runs the tests that check a server's answers. Some need the instance of the one before.
func TestNacosPythonSuite(t *testing.T) {
	s := startSuite(t)
	run(t, s.member, "ip", "address", "add", "100.69.207.66/32", "dev", "lo") // The suite's second server refuses connections.
	for _, name := range []string{
		"test_set_get_remove_config", "test_server_failover", "test_long_pulling",
		"test_add_naming_instance", "test_add_naming_instance_with_dict_metadata", "test_get_naming_instance",
		"test_list_naming_instance_offline", "test_list_naming_instance_online",
		"test_modify_naming_instance", "test_modify_naming_instance_with_dict_metadata", "test_remove_naming_instance",
		"test_send_heartbeat", "test_send_heartbeat_with_dict_metadata",
	} {
		t.Run(name, func(t *testing.T) {
			out, err := s.output(t, "python3", "-B", "-m", "unittest", "test.client_test.TestClient."+name)
			judge(t, name, out, err == nil)
		})
	}
}

// startSuite starts a member without authentication, because Go's tests do not log in.
func startSuite(t *testing.T) suite {
	t.Helper()
	_, c := harness.NewNetwork(t, tools, 1, "--listen-nacos", suiteAddress)
	var problem strings.Builder
	cmd := exec.CommandContext(t.Context(), "../../dev/nacos-suites")
	cmd.Stderr = &problem
	folder, err := cmd.Output()
	if err != nil {
		choose(os.Getenv(harness.EnvRequireClients) == "1", t.Fatalf, t.Skipf)("get the tests of Nacos's clients: %v: %s", err, &problem)
	}
	c.Start()
	return suite{c.Members[0], strings.TrimSpace(string(folder))}
}

// missedEvent is what TestListen prints if a listener gets no event. It passes even then.
var missedEvent = regexp.MustCompile(`(?m)^timeout$`)

func (s suite) runGo(t *testing.T, program string, names ...string) {
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			link := filepath.Join(t.TempDir(), program) // The client writes its cache and log beside the program.
			must(t, os.Symlink(filepath.Join(s.folder, program), link))
			// With okapi as the proxy, it gets the requests for the suite's host, and no name is looked up.
			out, err := s.output(t, "env", "HTTP_PROXY=http://"+suiteAddress, link, "-test.v", "-test.run", "^"+name+"$")
			judge(t, name, out, err == nil && strings.Contains(out, "--- PASS: "+name+" ") && !missedEvent.MatchString(out))
		})
	}
}

// output runs a program in a new directory. It kills the program after a deadline, because some tests have none.
func (s suite) output(t *testing.T, program string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
	defer cancel()
	var out strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = t.TempDir(), append(environment(), "PYTHONPATH="+s.folder)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &out, waittest.Deadline
	must(t, harness.StartBeside(s.member, cmd))
	err := cmd.Wait()
	return out.String(), err
}

func judge(t *testing.T, name, output string, passed bool) {
	t.Helper()
	switch reason, isListed := suiteFailures[name]; {
	case passed && isListed:
		t.Error("it passes: remove it from suiteFailures")
	case isListed && !strings.Contains(output, reason):
		t.Errorf("it fails for another reason than %q:\n%s", reason, output)
	case !passed && !isListed:
		t.Errorf("it fails:\n%s", output)
	}
}
