package console

import (
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// onCall is a cluster with TLS and authentication whose client URLs cannot be reached. The user ann has the role
// okapi-monitor.
type onCall struct {
	*cluster
	ca *harness.Authority
}

func startOnCall(t *testing.T, flags ...string) *onCall {
	t.Helper()
	require(t, browser != nil, "no Chromium: apt-get install chromium")
	ca := harness.NewAuthority(t)
	ca.Lifetime = 30 * 24 * time.Hour // Otherwise the status warns.
	own := ca.Issue(pkix.Name{CommonName: "member"})
	flags = append(flags, "--console", "--bcrypt-cost=4", "--log-level=error", "--cert-file", own.Cert, "--key-file", own.Key)
	c := &cluster{Cluster: harness.NewCluster(t, tools, 3, flags...), t: t}
	c.SecurePeers(own.Cert, own.Key, ca.Cert)
	for _, m := range c.Members {
		harness.Set(m, "--listen-client-urls", "http://"+m.Client+",https://"+m.Client)
		harness.Set(m, "--advertise-client-urls", "https://"+harness.FreeAddress(t))
	}
	c.Start()
	c.via = c.Others(c.Leader())[0]
	c.enableAuthentication()
	c.okapi("role add okapi-monitor")
	c.okapi("user grant-role ann okapi-monitor")
	return &onCall{c, ca}
}

// startTunnel passes TCP connections on to one member, and returns its URL.
func (c *onCall) startTunnel() string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { listener.Close() })
	pass := func(to, from net.Conn) {
		defer to.Close()
		_, _ = io.Copy(to, from) // Either side may hang up.
	}
	go func() {
		for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
			out, err := net.Dial("tcp", c.via.Client)
			if err != nil {
				in.Close()
				continue
			}
			go pass(in, out)
			go pass(out, in)
		}
	}()
	return "https://" + listener.Addr().String()
}

// startNginx starts a round-robin proxy at a sub-path, and returns its URL.
func (c *onCall) startNginx() string {
	_, err := exec.LookPath("nginx")
	require(c.t, err == nil, "no nginx: apt-get install nginx-light")
	dir, address, own := c.t.TempDir(), harness.FreeAddress(c.t), c.ca.Issue(pkix.Name{CommonName: "proxy"})
	text := fmt.Sprintf(`daemon off; master_process off; pid pid; events {}
http {
  access_log off; client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
  upstream okapi { server %s; server %s; server %s; }
  server { listen %s ssl; ssl_certificate %s; ssl_certificate_key %s; location /prod/ { proxy_pass https://okapi/; } }
}`, c.Members[0].Client, c.Members[1].Client, c.Members[2].Client, address, own.Cert, own.Key)
	cmd := exec.CommandContext(c.t.Context(), "nginx", "-p", dir, "-c", "nginx.conf", "-e", "errors")
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(text), 0o600), cmd.Start()); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = cmd.Wait() }) // It was killed.
	return "https://" + address + "/prod"
}

// await runs a command until its output matches all patterns, and returns that. The user is ann unless it names one.
func (c *onCall) await(endpoint, words string, patterns ...string) (out string) {
	c.t.Helper()
	if !strings.Contains(words, "--user") {
		words += " --user ann:secret"
	}
	waittest.Eventually(c.t, "okapi "+words, func() string {
		answer := tools.RunOkapi(c.t, append(strings.Fields(words), "--endpoints", endpoint, "--cacert", c.ca.Cert)...)
		out = answer.Out + "\n" + answer.Messages
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(out) {
				return "no " + pattern + " in\n" + out
			}
		}
		return ""
	})
	return out
}

func (c *onCall) logIn(endpoint, user string) *page {
	p := openPage(c.t, mouse, endpoint+"/console")
	p.logIn(user, "secret")
	return p
}

// TestOneAddress: each state of the cluster reads as what it is, in the page and in the commands.
func TestOneAddress(t *testing.T) {
	for name, start := range map[string]func(*onCall) string{"tunnel": (*onCall).startTunnel, "nginx": (*onCall).startNginx} {
		t.Run(name, func(t *testing.T) {
			c := startOnCall(t, "--backup-to", t.TempDir())
			at, leader := start(c), c.Leader()
			third := slices.DeleteFunc(c.Others(leader), func(m *harness.Member) bool { return m == c.via })[0]
			startClients(t, third)
			c.await(at, "status", "^Healthy", `(?s)(\sok\s.*){3}`, `Last backup\s+\d`)
			c.await(at, "doctor", "ok +All members answer", "note +The client URLs")
			c.await(at, "compact latest --yes --user root:secret", "forgot the history")
			c.await(at, "sessions", third.Name)
			c.await(at, "member move-leader "+third.Name, "only a user with the role root")
			c.await(at, "member move-leader --user root:secret "+third.Name, third.Name+".*lead")
			leader, third = third, leader
			c.await(at, "member list", `(?s)(has everything.*){2}`)
			p := c.logIn(at, "ann")
			p.see("All is well.")
			p.savePictures(name + "-healthy")

			wantDown := func(m *harness.Member, picture string) {
				m.Kill()
				c.await(at, "status", "one more failure would stop it", m.Name+`\s+voter\s+down`)
				p.see("One more failure stops the cluster", m.Name+" is down")
				p.savePictures(name + picture)
			}
			wantDown(third, "-dead-follower")
			c.await(at, "top -n 1 --interval 100ms", "the requests of "+third.Name+" are not known")
			third.Start()
			c.await(at, "events --warnings", third.Name+" .*no record of a clean stop")
			p.see("All is well.")
			wantDown(leader, "-dead-leader")

			third.Kill()
			c.await(at, "status", "^No leader", "2 of 3 voters are needed")
			p = c.logIn(at, "ann")
			p.see("There is no leader: 2 of 3 voters are needed", "quorum is lost")
			p.savePictures(name + "-no-quorum")
		})
	}
}

// TestIncidents stages five incidents at the leader, and kills it. After a restart of the others, one command and the
// first page name each cause, to a user who is not root.
func TestIncidents(t *testing.T) {
	require(t, harness.TrySlowSyncs() == nil, "strace cannot be used")
	c := startOnCall(t, "--quota-backend-bytes=3000000")
	at, leader := c.startTunnel(), c.Leader()
	put := func(key string, bytes int) error {
		cmd := exec.Command(tools.Etcdctl, "--endpoints", leader.Client, "--user", "root:secret", "put", key)
		cmd.Stdin = strings.NewReader(strings.Repeat("x", bytes))
		return cmd.Run()
	}
	end := harness.SlowSyncs(leader, 400*time.Millisecond)
	if err := put("shop/slow", 1); err != nil {
		t.Fatal(err)
	}
	c.await(at, "events", "the disk is slow")
	end()
	startProgram(t, harness.KazooPython(t), "testdata/sessions.py", leader.ZooKeeper)
	waittest.Until(t, "the quota is full", func() bool { return put("vault/large", 900<<10) != nil })
	// The file shows that the leader has sent this by itself. A request for the events would fetch it.
	waittest.Until(t, "another member has stored the alarm", func() bool {
		text, err := os.ReadFile(filepath.Join(c.via.DataDir, ".okapi.timeline"))
		return err == nil && strings.Contains(string(text), "an alarm is active")
	})
	leader.Kill()
	c.await(at, "events", "former="+leader.Name, "not connected to a member +member="+leader.Name)
	c.Terminate()
	c.via.Start()

	out := c.await(at, "events",
		leader.Name+" .*the disk is slow",
		`large requests .*client=127.0.0.1 +item=\(hidden\).*size=900.*user=root`,
		`a client opened many sessions or leases \(6\d times\) +client=127.0.0.1`,
		"the quota is full.*user=root", "an alarm is active +alarm=NOSPACE",
		"former="+leader.Name, "the cluster: grantRole", "the latest events of .* may be missing")
	if t.Log(out); strings.Contains(out, "vault") || strings.Contains(out, "clean stop") {
		t.Error("ann sees the name of a key without the permission, or a clean stop is taken for a crash")
	}
	c.await(at, "events --user root:secret --at 1m --warnings", "item=key:vault/large")
	p := c.logIn(at, "ann")
	p.use("Each member")
	p.see("━ " + leader.Name)
	p.savePictures("incidents-plots")
	p.use("Warnings")
	p.seeIn(".events", "the disk is slow", "large requests", "opened many sessions", "the quota is full", "not connected to a member")
	p.savePictures("incidents")
}
