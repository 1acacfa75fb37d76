package zksuites

import (
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// TestKazoo runs kazoo's own tests. They start ensembles of ZooKeepers with "java", a zoo.cfg and -D flags.
func TestKazoo(t *testing.T) {
	packages := harness.RequirePackages(t, "kazoo-suite")
	plugins, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	judge(t, "kazoo's own tests", "kazoo-suite", []string{
		"test_client.py::TestReconfig", "test_connection.py::TestReadOnlyMode", "test_sasl.py", "test_lock.py::KazooLockTests::test_lock",
	}, func(t *testing.T, s server, tests ...string) results {
		report := filepath.Join(t.TempDir(), "report.xml")
		path := os.Getenv("PATH")
		if s.okapi != "" {
			path = script(t, "java", `for last; do
	case $last in -D*) SERVER_JVMFLAGS="$SERVER_JVMFLAGS $last" ;; esac
done
export SERVER_JVMFLAGS
exec '`+s.okapi+`' zookeeper "$last" >"$last.log" 2>&1`) + ":" + path
		}
		args := append(alone(), "python3", "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "-p", "sasl_order", "--junitxml", report)
		for _, test := range tests {
			args = append(args, "kazoo/tests/"+test)
		}
		if len(tests) == 0 {
			args = append(args, "kazoo/tests")
		}
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = packages
		cmd.Env = append(os.Environ(), "CI=true", "PATH="+path, "PYTHONPATH="+packages+":"+plugins, "ZOOKEEPER_VERSION="+s.version, "ZOOKEEPER_CLASSPATH="+filepath.Join(s.jars, "*"))
		out, err := cmd.CombinedOutput()
		all, unread := readJUnit(report)
		if unread != nil {
			t.Fatalf("kazoo's tests: %v, %v\n%s", err, unread, out)
		}
		if len(all.failed()) > 0 {
			t.Logf("%s", out)
		}
		return all
	})
}

// readJUnit reads the results that pytest has written.
func readJUnit(file string) (results, error) {
	var report struct {
		Cases []struct {
			Class   string    `xml:"classname,attr"`
			Name    string    `xml:"name,attr"`
			Failure *struct{} `xml:"failure"`
			Error   *struct{} `xml:"error"`
			Skipped *struct{} `xml:"skipped"`
		} `xml:"testsuite>testcase"`
	}
	text, err := os.ReadFile(file)
	if err == nil {
		err = xml.Unmarshal(text, &report)
	}
	all := results{}
	for _, c := range report.Cases {
		file, class, grouped := strings.Cut(strings.TrimPrefix(c.Class, "kazoo.tests."), ".")
		name := file + ".py::" + c.Name
		if grouped {
			name = file + ".py::" + class + "::" + c.Name
		}
		switch {
		case c.Failure != nil || c.Error != nil:
			all[name] = failed
		case c.Skipped != nil:
			all[name] = skipped
		default:
			all[name] = passed
		}
	}
	return all, err
}
