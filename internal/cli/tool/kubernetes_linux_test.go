package tool

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/terminaltest"
)

// stored is the folder with objects as Kubernetes stores them.
const stored = "../../admin/kubernetes/testdata/"

// atTerminal runs a command line at a terminal, and returns what the terminal shows.
func atTerminal(t *testing.T, endpoint, line string) string {
	t.Helper()
	person, program := terminaltest.Open(t)
	shown := make(chan string)
	go func() {
		var all strings.Builder
		_, _ = person.WriteTo(&all) // It ends with an error, because the other end is closed.
		shown <- strings.ReplaceAll(all.String(), "\r\n", "\n")
	}()
	err := streams{in: program, out: program, errs: program}.okapi(t.Context(), endpoint, strings.Fields(line)...)
	program.Close()
	text := <-shown
	if err != nil {
		text += "error: " + err.Error()
	}
	return text
}

// contains checks that a text has all parts and no part of none.
func contains(t *testing.T, about, text string, all, none []string) {
	t.Helper()
	for _, part := range all {
		if !strings.Contains(text, part) {
			t.Errorf("%s lacks %q:\n%s", about, part, text)
		}
	}
	for _, part := range none {
		if strings.Contains(text, part) {
			t.Errorf("%s has %q:\n%s", about, part, text)
		}
	}
}

// TestKubernetesObjects: a terminal, diff, log and the editor show what Kubernetes has stored as YAML. A file or pipe
// gets the bytes, unless --decode asks for YAML.
func TestKubernetesObjects(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("NO_COLOR", "1")
	endpoint := serveMember(t)
	const pod = "key:/registry/pods/default/web"
	value, err := os.ReadFile(stored + "pod.value")
	if err != nil {
		t.Fatal(err)
	}
	yaml, err := os.ReadFile(stored + "pod.yaml")
	if err != nil {
		t.Fatal(err)
	}
	managed, rest, _ := strings.Cut(string(yaml), "  managedFields:")
	_, rest, _ = strings.Cut(rest, "\n  name: web")
	short := managed + "  name: web" + rest
	tell(t, endpoint, []story{
		{"put " + pod + " --file " + stored + "pod.value", "created " + pod + "\n"}, {"get " + pod, string(value)},
		{"get --decode " + pod, short}, {"get --decode --show-managed-fields " + pod, string(yaml)},
		{"get --decode --prefix --print-value-only key:/registry/pods/", short + "\n"},
	})
	if got := atTerminal(t, endpoint, "get "+pod); got != short {
		t.Errorf("a terminal shows\n%s\nwant\n%s", got, short)
	}
	editWith(t, `sed -i s/nginx:1.29/nginx:1.30/ "$1"`)
	tell(t, endpoint, []story{{"edit " + pod, "changed " + pod + "\n"}, {"get " + pod, strings.ReplaceAll(string(value), "nginx:1.29", "nginx:1.30")}})
	text, _ := okapi(t, endpoint, "diff", pod, "--from", "2")
	contains(t, "diff", text, []string{"-  - image: nginx:1.29\n+  - image: nginx:1.30\n"}, []string{"no text"})
	text, err = okapi(t, endpoint, "log", pod, "--values", "-n", "1")
	contains(t, "log", text, []string{`{"apiVersion":"v1","kind":"Pod"`}, []string{"no text", "f:labels"})
	editWith(t, `sed -i 's/image:/imag:/' "$1"`)
	_, refused := okapi(t, endpoint, "edit", pod)
	if err != nil || refused == nil || !strings.HasPrefix(refused.Error(), "this would not be an object of Kubernetes: spec: containers: 0: there is no field imag\nyour text is in ") {
		t.Errorf("a mistake in the editor: %v", refused)
	}
}

// TestKubernetesSecrets: what is secret is shown only to a user who asks for it, also where it is stored as JSON.
func TestKubernetesSecrets(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	endpoint, folder := serveMember(t), t.TempDir()
	const secret, encoded = "key:/registry/secrets/default/login", "aHVudGVy" // the beginning of the password
	value, err := os.ReadFile(stored + "secret.value")
	if err != nil {
		t.Fatal(err)
	}
	json := `{"apiVersion":"v1","data":{"password":"aHVudGVyMg=="},"kind":"Secret","metadata":{"name":"login","uid":"1"}}`
	for i, text := range []string{string(value), strings.ReplaceAll(string(value), "hunter2", "hunter3"), json} {
		file := filepath.Join(folder, "value")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := okapi(t, endpoint, "put", secret, "--file", file); err != nil {
			t.Fatal(err)
		}
		output := func(line string) (shown string) {
			if !strings.HasPrefix(line, "watch") {
				shown, _ = okapi(t, endpoint, strings.Fields(line)...)
				return shown
			}
			next := lineReader(t, endpoint, strings.Fields(line)...)
			for range i + 1 { // one line for each change
				shown += next() + "\n"
			}
			return shown
		}
		for _, line := range []string{"get --decode " + secret, "log --values " + secret, "watch --from 1 " + secret} {
			contains(t, line, output(line), []string{"hidden, 7 bytes (--show-secrets)"}, []string{encoded, "hunter"})
			contains(t, line+" --show-secrets", output(line+" --show-secrets"), []string{encoded}, []string{"hidden"})
		}
		if i > 0 { // The last one is JSON, with the first password.
			shown, _ := okapi(t, endpoint, "diff", secret, "--from", strconv.Itoa(i+1))
			contains(t, "diff", shown, []string{"-  password: hidden, 7 bytes before", "+  password: hidden, 7 bytes after"}, []string{encoded})
		}
		tell(t, endpoint, []story{{"edit " + secret, "error: " + secret + " is a secret, and an editor would show its data: to edit it all the same, add --show-secrets"}})
	}
}

// TestKubernetesEncrypted: where the value cannot be decoded, the user reads what it is.
func TestKubernetesEncrypted(t *testing.T) {
	endpoint, file := serveMember(t), filepath.Join(t.TempDir(), "value")
	const secret = "key:/registry/secrets/default/login"
	for _, value := range []string{"k8s:enc:aescbc:v1:key1:\xff", "k8s:enc:aescbc:v1:key1:\xff\xff"} {
		if err := os.WriteFile(file, []byte(value), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := okapi(t, endpoint, "put", secret, "--file", file); err != nil {
			t.Fatal(err)
		}
	}
	const what = `encrypted by Kubernetes (aescbc v1, key "key1"), and only its API server can read it`
	if got, want := atTerminal(t, endpoint, "get "+secret), secret+" is "+what+".\n"; got != want {
		t.Errorf("a terminal shows %q, want %q", got, want)
	}
	tell(t, endpoint, []story{{"edit " + secret, "error: " + secret + " is " + what}, {"get --decode " + secret, "error: " + secret + " is " + what}})
	text, _ := okapi(t, endpoint, "diff", secret, "--from", "2")
	contains(t, "diff", text, []string{secret + " is " + what + ": it had 24 bytes and has 25 bytes\n"}, nil)
}

// TestKubernetesCustomResources: a terminal shows objects that are stored as JSON as YAML. A pipe gets differences of
// the JSON, which patch can apply.
func TestKubernetesCustomResources(t *testing.T) {
	t.Setenv("NO_COLOR", "1")
	endpoint := serveMember(t)
	const disk = "key:/registry/acme.io/disks/a"
	for _, size := range []string{"1", "2"} {
		if _, err := okapi(t, endpoint, "put", disk, `{"apiVersion":"acme.io/v1","kind":"Disk","metadata":{"name":"a","uid":"1"},"size":`+size+`}`); err != nil {
			t.Fatal(err)
		}
	}
	contains(t, "get", atTerminal(t, endpoint, "get "+disk), []string{"kind: Disk\n", "size: 2\n"}, []string{"{"})
	contains(t, "diff at a terminal", atTerminal(t, endpoint, "diff "+disk+" --from 2"), []string{"-size: 1\n+size: 2\n"}, []string{"{"})
	text, _ := okapi(t, endpoint, "diff", disk, "--from", "2")
	contains(t, "diff to a pipe", text, []string{`+{"apiVersion":"acme.io/v1"`}, []string{"size: 2"})
}
