package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// JavaClasses is a directory of compiled classes.
type JavaClasses string

// CompileJava runs javac with args, and with the libraries of a file in test/java. Without these, it skips or fails the
// test, as RequireClients does.
func CompileJava(t testing.TB, libraries string, args ...string) JavaClasses {
	t.Helper()
	c := JavaClasses(t.TempDir())
	options := []string{"-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none", "-d", string(c), "-cp", c.classPath(t, libraries)}
	if out, err := exec.Command("javac", append(options, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("javac: %v: %s", err, out)
	}
	return c
}

// Command returns the command for a JVM with its own home directory. args are its options, the class and its arguments.
func (c JavaClasses) Command(t testing.TB, libraries string, args ...string) *exec.Cmd {
	t.Helper()
	home := t.TempDir()
	options := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.home=" + home, "-Djava.io.tmpdir=" + home, "-cp", c.classPath(t, libraries)}
	return exec.Command("java", append(options, args...)...)
}

func (c JavaClasses) classPath(t testing.TB, libraries string) string {
	t.Helper()
	jars, err := Jars(libraries)
	if err != nil {
		skipFor(t, EnvRequireClients, err.Error())
	}
	return string(c) + string(os.PathListSeparator) + filepath.Join(jars, "*")
}
