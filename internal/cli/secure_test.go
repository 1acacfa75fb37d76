package cli

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// TestMemberOverTLS: the flags for TLS are those of etcdctl, and the printed commands have them too.
func TestMemberOverTLS(t *testing.T) {
	clear := newMember(onLoopback(t), 0xa)
	clear.members.Members = []api.Member{{ID: 0xd, Role: "learner", PeerURLs: []string{"http://h4:1"}}}
	server := httptest.NewUnstartedServer(clear)
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	t.Cleanup(server.Close)
	own := server.TLS.Certificates[0] // The client uses it too.
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	certFile, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	for name, block := range map[string]*pem.Block{certFile: {Type: "CERTIFICATE", Bytes: own.Certificate[0]}, keyFile: {Type: "PRIVATE KEY", Bytes: key}} {
		if err := os.WriteFile(name, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	secure := "--cacert " + certFile + " --cert " + certFile + " --key " + keyFile
	for _, c := range []struct{ flags, want string }{
		{secure, ""},
		{"--insecure-skip-tls-verify --cert " + certFile + " --key " + keyFile, ""},
		{"--cacert " + certFile, "certificate required"},
		{"--cert " + certFile + " --key " + keyFile, "unknown authority"},
		{"--cert " + certFile, "--cert and --key belong together"},
		{"--cacert " + keyFile, "holds no certificate"},
		{"--cacert " + dir + "/none", "name a file that this user can read"},
	} {
		status, _, errs := member(server.URL, append([]string{"list"}, strings.Fields(c.flags)...)...)
		if (status == 0) != (c.want == "") || !strings.Contains(errs, c.want) {
			t.Errorf("%s: status %d, errs %q, want %q", c.flags, status, errs, c.want)
		}
	}
	_, out, _ := member(server.URL, append([]string{"add", "n4", "--peer-urls", "http://h4:1"}, strings.Fields(secure)...)...)
	if want := "--endpoints " + server.URL + " " + secure; !strings.Contains(out, want) {
		t.Errorf("it prints no command with %q:\n%s", want, out)
	}
}
