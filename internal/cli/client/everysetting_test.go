package client

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// TestEverySetting: each setting has its own flag, variables and line of a context, and each of these sets it.
func TestEverySetting(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	values := map[string]string{skipVerifySetting: "true"}
	flags := func() *pflag.FlagSet {
		all := pflag.NewFlagSet("", pflag.ContinueOnError)
		AddSettings(all)
		return all
	}
	flags().VisitAll(func(f *pflag.Flag) {
		if f.Name != skipVerifySetting && f.Name != passwordSetting { // The password becomes a part of the user.
			values[f.Name] = "the " + f.Name
		}
	})
	want := Settings{
		Endpoints: "the endpoints", Authorities: "the cacert", Cert: "the cert", Key: "the key", TrustAll: true, User: "the user",
		ZooKeeperUser: "the zookeeper-user",
	}
	typed := flags()
	for name, value := range values {
		if err := typed.Set(name, value); err != nil {
			t.Fatal(err)
		}
	}
	if err := (Contexts{Contexts: map[string]Settings{"saved": want}}).Save(); err != nil {
		t.Fatal(err)
	}
	all, err := LoadContexts()
	if err != nil {
		t.Fatal(err)
	}
	saved, err := all.Named("saved")
	if err != nil {
		t.Fatal(err)
	}
	for from, source := range map[string]source{"flags": flagSource(typed), "a context": saved.source()} {
		if got, err := settingsOf(source); err != nil || got != want {
			t.Errorf("from %s: %s (%v)", from, cmp.Diff(want, got), err)
		}
	}
	for _, prefix := range []string{"ETCDCTL_", "OKAPI_"} { // the second one comes first
		want := Settings{}
		for name, value := range values {
			if value != "true" {
				value = prefix + value
			}
			t.Setenv(prefix+strings.ToUpper(strings.ReplaceAll(name, "-", "_")), value)
		}
		for _, to := range []struct {
			field *string
			name  string
		}{
			{&want.Endpoints, "endpoints"}, {&want.Authorities, "cacert"}, {&want.Cert, "cert"}, {&want.Key, "key"}, {&want.User, "user"},
			{&want.ZooKeeperUser, "zookeeper-user"},
		} {
			*to.field = prefix + "the " + to.name
		}
		want.TrustAll = true
		if got, err := settingsOf(environment); err != nil || got != want {
			t.Errorf("from variables %s…: %s (%v)", prefix, cmp.Diff(want, got), err)
		}
	}
	t.Setenv("OKAPI_INSECURE_SKIP_TLS_VERIFY", "yes please")
	if _, err := settingsOf(environment); err == nil || !strings.Contains(err.Error(), `OKAPI_INSECURE_SKIP_TLS_VERIFY "yes please": want true or false`) {
		t.Errorf("a variable that is neither true nor false: %v", err)
	}
	if got, want := want.Flags(), " --cacert 'the cacert' --cert 'the cert' --key 'the key' --insecure-skip-tls-verify"; got != want {
		t.Errorf("as it is typed: %s, want %s", got, want)
	}
	if got := (&Settings{User: "ann:pw", Endpoints: "a:1"}).Flags(); got != "" {
		t.Errorf("without TLS: %q; a password is in no command that is printed", got)
	}
}

// TestContextsFile: only its owner may read the file of the contexts, and an error in it is reported with the file's
// name.
func TestContextsFile(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	if all, err := LoadContexts(); err != nil || len(all.Contexts) > 0 {
		t.Errorf("without a file: %v, %v", all, err)
	}
	if _, err := (Contexts{}).Named("prod"); err == nil || !strings.Contains(err.Error(), "make it with okapi context set prod --endpoints URL") {
		t.Errorf("the first context: %v", err)
	}
	if err := (Contexts{Contexts: map[string]Settings{"prod": {User: "ann:pw"}}}).Save(); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(home, "okapi", "contexts.yaml")
	for path, want := range map[string]os.FileMode{name: 0o600, filepath.Dir(name): 0o700} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v, want mode %v", path, info.Mode(), err, want)
		}
	}
	if err := os.WriteFile(name, []byte("contexts: {prod: {endpoint: a}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadContexts(); err == nil || !strings.Contains(err.Error(), `unknown field "endpoint"`) || !strings.HasPrefix(err.Error(), name) {
		t.Errorf("a mistake in the file: %v", err)
	}
}

// TestTrust: the client accepts a member if a given authority has signed its certificate, or if the settings turn the
// check off. A certificate needs its key.
func TestTrust(t *testing.T) {
	asked := 0
	member := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { asked++; _, _ = w.Write([]byte("{}")) }))
	member.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	dir := t.TempDir()
	own := certtest.Sign(t, &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true}, nil)
	secret, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	cert, key, nothing := filepath.Join(dir, "cert"), filepath.Join(dir, "key"), filepath.Join(dir, "nothing")
	for name, text := range map[string][]byte{
		cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own.Certificate[0]}),
		key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), nothing: []byte("no certificate"),
	} {
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	member.TLS = &tls.Config{Certificates: []tls.Certificate{own}}
	member.StartTLS()
	defer member.Close()
	for name, c := range map[string]struct {
		settings Settings
		want     string
	}{
		"no authority":          {Settings{}, "unknown authority): name the CA of the member's certificate with --cacert"},
		"another name":          {Settings{Authorities: cert, Endpoints: strings.Replace(member.URL, "127.0.0.1", "localhost", 1)}, "in --endpoints, use a name or an address that the member's certificate has"},
		"its authority":         {Settings{Authorities: cert}, ""},
		"nobody is checked":     {Settings{TrustAll: true}, ""},
		"no file":               {Settings{Authorities: dir + "/none"}, "--cacert: open " + dir + "/none"},
		"no certificate":        {Settings{Authorities: nothing}, "holds no certificate in PEM form"},
		"a key alone":           {Settings{Key: key}, "belong together"},
		"a certificate alone":   {Settings{Cert: cert}, "belong together"},
		"a key that is no key":  {Settings{Cert: cert, Key: nothing}, "--key " + nothing + " cannot be used"},
		"a certificate and key": {Settings{TrustAll: true, Cert: cert, Key: key}, ""},
	} {
		asked = 0
		if c.settings.Endpoints == "" {
			c.settings.Endpoints = member.URL
		}
		var client Client
		err := client.use(c.settings)
		if err == nil {
			err = client.Get(t.Context(), "item", nil, new(struct{}))
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) || (asked > 0) != (c.want == "") {
			t.Errorf("%s: %v, want %q; the member was asked %d times", name, err, c.want, asked)
		}
	}
}
