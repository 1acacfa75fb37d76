package auth

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/auth/kerberos"
)

// jaasFile has all forms that Java's reader accepts. Java 17 found the same users in it.
const jaasFile = `/* for
   others */ Client { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="C:\temp\1" ; };
// a comment
Server {
  org.apache.zookeeper.server.auth.DigestLoginModule REQUIRED debug=true
    user_ann="se\"cr\\et"
    "user_bob m"="\101\t\a\q\477" / a lone slash
    user_eve = word-of_$*.x user_ann="twice" user_jür="pässword"
    user_none="";
  org.apache.zookeeper.server.auth.DigestLoginModule optional user_second="a;b}c//d";
};
Empty { };
`

func TestReadAccounts(t *testing.T) {
	name := filepath.Join(t.TempDir(), "jaas.conf")
	if _, err := (JAAS{File: name, Section: "Server"}).Read(); err == nil || !strings.Contains(err.Error(), name) {
		t.Errorf("no file: %v", err)
	}
	if err := os.WriteFile(name, []byte(jaasFile), 0o600); err != nil {
		t.Fatal(err)
	}
	a, err := (JAAS{File: name, Section: "Server"}).Read()
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"ann": "twice", "bob m": "A\t\aq'7", "eve": "word-of_$*.x", "jür": "pässword", "none": "", "second": "a;b}c//d"}
	if diff := cmp.Diff(want, a.passwords); diff != "" {
		t.Errorf("users (-want +got):\n%s", diff)
	}
	if !a.Has("none") || a.Has("nobody") {
		t.Error("Has does not know the users")
	}
	for _, flag := range []string{"required", "requisite", "sufficient", "optional"} {
		// As an editor on Windows saves it.
		a, err := (JAAS{Section: "Server"}).accountsOf("\ufeffServer { " + jaasModule + " " + flag + " user_a=b; };")
		if err != nil || !a.Has("a") {
			t.Errorf("%s: %v, %v", flag, a, err)
		}
	}
	if !(&Accounts{kerberos: &kerberos.Service{}}).Has("anybody") {
		t.Error("with Kerberos, the users are known")
	}
	if other, err := (JAAS{File: name, Section: "Empty"}).Read(); err != nil || other == nil || len(other.passwords) != 0 {
		t.Errorf("a section without users: %v, %v", other, err)
	}
	if none, err := (JAAS{File: name, Section: "Nowhere"}).Read(); err != nil || none != nil {
		t.Errorf("no section: %v, %v", none, err)
	}
}

// TestBadAccounts: an error names the line, and does not show the password that may be there.
func TestBadAccounts(t *testing.T) {
	const module = "Server { " + jaasModule + " required "
	for content, want := range map[string]string{
		module + `user_="s3cret"; };`:               "has no name",
		module + `user_a="s3cret${x}"; };`:          "write the password itself",
		module + "user_a=\n\"s3cret; };":            "line 2: want a closing quote",
		module + `user_a="s3cret\`:                  "line 1: want a closing quote",
		module + "\nuser_a \"s3cret\"; };":          "line 2: want =",
		module + "\nuser_a=\"\" \"s3cret\" };":      "line 2: want =",
		module + "user_a=; };":                      "line 1: want the value of user_a",
		module + `user_a="s3cret" };`:               "want an option, or a semicolon",
		module + `user_a="s3cret"; }`:               "want ;",
		module + `user_a="s3cret";`:                 "want the class",
		"Server { x maybe; };":                      `want "required"`,
		module + "user_a=b;\nuser_c=\"s3cret\"; };": "line 2: want no semicolon before the option user_c",
		"Server required;":                          "want {",
		"Server":                                    "want {",
		"{ };":                                      "want the name of a section",
		"/* Server":                                 "want */",
		"A { }; A { };":                             "only one section A",
		"\xff":                                      "UTF-8",
		"Server { com.sun.security.auth.module.JndiLoginModule required; };":                                     "okapi supports only ",
		"Server { " + kerberosModule + ` required keyTab="/none" principal="zookeeper/h@R"; };`:                  "needs useKeyTab=true",
		"Server { " + kerberosModule + ` required useKeyTab=true keyTab="/none"; };`:                             "needs useKeyTab=true",
		"Server { " + kerberosModule + ` required useKeyTab=true keyTab="${user.home}/k" principal="zk/h@R"; };`: "write the value itself",
		"Server { " + kerberosModule + ` required useKeyTab=true keyTab="FILE:/none" principal="zk/h@R"; };`:     "section Server: keytab: open /none:",
		"Server { " + kerberosModule + ` required useKeyTab=true keyTab="/none" principal="zookeeper@R"; };`:     "service/host@REALM",
	} {
		a, err := (JAAS{Section: "Server"}).accountsOf(content)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v, %v, want %q", content, a, err, want)
		}
	}
}

// FuzzAccounts: whatever the file is, reading it ends.
func FuzzAccounts(f *testing.F) {
	f.Add(jaasFile)
	f.Fuzz(func(t *testing.T, content string) {
		if a, err := (JAAS{Section: "Server"}).accountsOf(content); a != nil && err != nil {
			t.Errorf("%v, %v", a, err)
		}
	})
}
