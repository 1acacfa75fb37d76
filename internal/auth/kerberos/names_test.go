package kerberos

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
)

// TestNames has names from ZooKeeper 3.9.5 (org.apache.zookeeper.server.auth.KerberosName and
// SaslServerCallbackHandler).
func TestNames(t *testing.T) {
	const hdfs = "RULE:[2:$1@$0](nn@HERE)s/.*/hdfs/ RULE:[1:$1](.*-admin)s/(\\w+)-(\\w+)/$2$1_/ DEFAULT"
	short := Naming{WithoutHost: true, WithoutRealm: true}
	for _, c := range []struct {
		rules, principal, whole, short string
	}{
		{"", "ann@HERE", "ann@HERE", "ann"},
		{"", "hbase/host@HERE", "hbase/host@HERE", "hbase"},
		{"", "ann@THERE", "ann@THERE", "ann@THERE"}, // no rule fits
		{hdfs, "nn/host@HERE", "hdfs/host@HERE", "hdfs"},
		{hdfs, "dn/host@HERE", "dn/host@HERE", "dn"},
		{hdfs, "ann-admin@THERE", "adminann_@THERE", "adminann_"},
		// The result is not a short name. The rules behind this one do not count.
		{"RULE:[1:$1@$0] DEFAULT", "ann@HERE", "ann@HERE", "ann@HERE"},
		{"RULE:[1:$1]s/n/m/g", "ann@THERE", "amm@THERE", "amm"},
		{"RULE:[1:$1]s/n/m/", "ann@THERE", "amn@THERE", "amn"},
	} {
		name, realm, _ := strings.Cut(c.principal, "@")
		p := principal{strings.Split(name, "/"), realm}
		for n, want := range map[Naming]string{{}: c.whole, short: c.short} {
			n.Rules = c.rules
			names, err := n.compile("HERE")
			if err != nil {
				t.Fatal(err)
			}
			if got, err := names.nameOf(p); got != want || err != nil {
				t.Errorf("%q makes %q of %s, want %q: %v", c.rules, got, c.principal, want, err)
			}
		}
	}
	short.Rules = "RULE:[1:$1]s/.*//"
	names, err := short.compile("HERE")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := names.nameOf(principal{[]string{"ann"}, "HERE"}); !errors.Is(err, errName) {
		t.Errorf("a rule that leaves nothing makes %q, %v, want %v", got, err, errName)
	}
}

// TestBadRules: the server does not start with an invalid rule, or with one that would give many users the same name.
func TestBadRules(t *testing.T) {
	for rules, want := range map[string]string{
		"DEFAULT nonsense":         `no rule for Kerberos names in " nonsense"`,
		"RULE:[1:$1](.*)s/a/b":     "no rule for Kerberos names",
		"RULE:[0:$0]":              "0 is not a number of parts",
		"RULE:[1:$2]":              "$2 does not stand for a part",
		"RULE:[1:$]":               "$ does not stand for a part",
		"RULE:[1:$1](*)":           "missing argument to repetition operator",
		"RULE:[1:$1]s/[/b/":        "missing closing ]",
		"RULE:[1:$1]s/.*/$1/":      "$1 stands for nothing",
		"RULE:[1:$1]s/(.*)/$1$2/g": "$2 stands for nothing",
	} {
		if _, err := (Naming{Rules: rules}).compile("HERE"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", rules, err, want)
		}
	}
}

// TestOpen: errors in the keytab or the principal are reported before any client logs in.
func TestOpen(t *testing.T) {
	dir := t.TempDir()
	file := func(name, content string) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	nowhere := file("empty.conf", "[realms]\ndefault_realm = WRONG\n")
	here := file("krb5.conf", "# comment\n[libdefaults]\n  default_realm = REALM\n")
	good := writeKeytab(t, etypeID.AES256_CTS_HMAC_SHA1_96, self)
	for _, c := range []struct{ keytab, principal, conf, want string }{
		{good, self, nowhere, ""},
		{good, "zookeeper/host", here, ""},
		{good, "zookeeper/host", nowhere, "has no realm"},
		{good, "zookeeper@REALM", here, "service/host@REALM"},
		{good, self, filepath.Join(dir, "none"), "krb5.conf: open " + dir},
		{filepath.Join(dir, "none"), self, here, "keytab: open " + dir},
		{file("text", "no keytab"), self, here, "is not a keytab"},
		{file("nothing", ""), self, here, "is not a keytab"},
		{file("cut", "\x05\x02\x00\x00\x00\xffsecret"), self, here, "is not a keytab"},
		{file("removed", "\x05\x02\xff\xff\xff\xfc____"), self, here, "has no keys"},
		{good, "zookeeper/other@REALM", here, "has no key for zookeeper/other@REALM, but for zookeeper/host@REALM"},
		{writeKeytab(t, etypeID.AES256_CTS_HMAC_SHA1_96, "z/host@REALM", "b/host@REALM", "z/host@REALM"), self, here, "but for b/host@REALM, z/host@REALM:"},
		{writeKeytab(t, etypeID.RC4_HMAC, self), self, here, "only outdated kinds of keys"},
	} {
		s, err := Open(Options{Keytab: c.keytab, Principal: c.principal, Naming: Naming{ConfFile: c.conf}})
		if (c.want == "") != (err == nil) || err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%s with %s: %v, want %q", c.principal, c.keytab, err, c.want)
		}
		if err == nil && s.names.realm != "REALM" {
			t.Errorf("the default realm is %s", s.names.realm)
		}
	}
}
