package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/okapi-kv/okapi/internal/cli/client"
)

// TestContextFile: a context has absolute paths, and what a user types into its file stays text.
func TestContextFile(t *testing.T) {
	home, here := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", home)
	t.Chdir(here)
	okapi("context", "set", "prod", "--endpoints=a.sock,unix://b,127.0.0.1:1", "--cacert=ca.pem", "--cert=~/c.pem", "--key=/k.pem")
	t.Chdir(home)
	okapi("context", "set", "prod", "--user=ann", "--password=pw")
	want := client.Settings{
		Endpoints: here + "/a.sock,unix://" + here + "/b,127.0.0.1:1", Authorities: here + "/ca.pem", Cert: home + "/c.pem", Key: "/k.pem", User: "ann:pw",
	}
	if all, err := client.LoadContexts(); err != nil || all.Contexts["prod"] != want {
		t.Errorf("%+v, %v, want %+v", all, err, want)
	}

	folder, _ := os.UserConfigDir()
	writeFile(t, filepath.Join(folder, "okapi", "contexts.yaml"), "current: no\ncontexts:\n  no: {user: 007, insecure-skip-tls-verify: yes}\n")
	want = client.Settings{User: "007", TrustAll: true}
	if all, err := client.LoadContexts(); err != nil || all.Current != "no" || all.Contexts["no"] != want {
		t.Errorf("%+v, %v, want the context no with %+v", all, err, want)
	}
}
