package harness

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// KerberosRealm is the realm of a KDC.
const KerberosRealm = "OKAPI.TEST"

// KDC is an MIT Kerberos server on the loopback interface, with its own files. It does not need root.
type KDC struct {
	// Conf is the krb5.conf for its clients.
	Conf string

	t   testing.TB
	dir string
}

// krb5Conf and kdcConf get the address of the server, and kdcConf also its folder.
const (
	krb5Conf = `[libdefaults]
default_realm = ` + KerberosRealm + `
dns_lookup_kdc = false
dns_lookup_realm = false
rdns = false
udp_preference_limit = 1
[realms]
` + KerberosRealm + ` = {
	kdc = %s
}
`
	kdcConf = `[kdcdefaults]
kdc_listen = ""
kdc_tcp_listen = %[1]s
[realms]
` + KerberosRealm + ` = {
	database_name = %[2]s/principal
	key_stash_file = %[2]s/stash
	acl_file = %[2]s/acl
	supported_enctypes = aes256-cts-hmac-sha1-96:normal aes128-cts-hmac-sha1-96:normal aes256-cts-hmac-sha384-192:normal aes128-cts-hmac-sha256-128:normal
}
[logging]
kdc = FILE:%[2]s/log
`
)

// NewKDC starts a Kerberos server, which ends with the test. If its programs are missing, the test is skipped, or fails
// with EnvRequireClients.
func NewKDC(t testing.TB) *KDC {
	t.Helper()
	dir := t.TempDir()
	k := &KDC{t: t, dir: dir, Conf: filepath.Join(dir, "krb5.conf")}
	server, err := exec.LookPath(sbin("krb5kdc"))
	if err != nil {
		skipFor(t, EnvRequireClients, "no Kerberos server: apt-get install krb5-kdc krb5-admin-server krb5-user")
	}
	address := freePorts(t, 1)[0]
	writeFile(t, k.Conf, fmt.Sprintf(krb5Conf, address))
	writeFile(t, filepath.Join(dir, "kdc.conf"), fmt.Sprintf(kdcConf, address, dir))
	k.run("kdb5_util", "-r", KerberosRealm, "-P", "a master password", "create", "-s")

	var messages bytes.Buffer
	cmd := exec.Command(server, "-n")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), k.Env()...), &messages, &messages
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // An error means that it has already ended.
		_ = cmd.Wait()
		if log, err := os.ReadFile(filepath.Join(dir, "log")); err == nil && t.Failed() {
			t.Logf("the Kerberos server says:\n%s%s", messages.String(), log)
		}
	})
	waittest.Eventually(t, "the Kerberos server listens", func() string {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err.Error()
		}
		conn.Close()
		return ""
	})
	return k
}

// Keytab makes new principals, named without their realm, and returns a file with their keys. kinds are the kinds of
// the keys, such as aes256-cts:normal; "" for all.
func (k *KDC) Keytab(kinds string, principals ...string) string {
	k.t.Helper()
	file := filepath.Join(k.dir, strings.ReplaceAll(principals[0], "/", "-")+".keytab")
	if kinds != "" {
		kinds = "-e " + kinds
	}
	for _, p := range principals {
		k.run("kadmin.local", "-r", KerberosRealm, "-q", "addprinc -randkey "+p)
		k.run("kadmin.local", "-r", KerberosRealm, "-q", strings.Join([]string{"ktadd", "-k", file, kinds, p}, " "))
	}
	if _, err := os.Stat(file); err != nil {
		k.t.Fatalf("no keytab: %v", err)
	}
	return file
}

// Login gets the first ticket of a principal, for programs that run with Env.
func (k *KDC) Login(keytab, principal string) {
	k.t.Helper()
	k.run("kinit", "-k", "-t", keytab, principal)
}

// Env returns the environment variables for programs that use the Kerberos server, as NAME=VALUE.
func (k *KDC) Env() []string {
	return []string{"KRB5_CONFIG=" + k.Conf, "KRB5_KDC_PROFILE=" + filepath.Join(k.dir, "kdc.conf"), "KRB5CCNAME=FILE:" + filepath.Join(k.dir, "tickets")}
}

// run runs one of the server's programs.
func (k *KDC) run(program string, args ...string) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Deadline)
	defer cancel()
	cmd := exec.CommandContext(ctx, sbin(program), args...)
	cmd.Env = append(os.Environ(), k.Env()...)
	if out, err := cmd.CombinedOutput(); err != nil {
		k.t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
}

// sbin finds a program that may be outside of a user's PATH.
func sbin(name string) string {
	if full := filepath.Join("/usr/sbin", name); exists(full) {
		return full
	}
	return name
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
