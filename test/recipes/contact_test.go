package recipes_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/net/dns/dnsmessage"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/test/harness"
)

// The password has a letter that DIGEST-MD5 encodes in ISO 8859-1.
const user, password = "billing", "sésame"

// securedSites are servers that require a login, and accept TLS.
var securedSites = []string{"okapi,Curator", "okapi,etcd", "ZooKeeper,Curator", "etcd"}

// securedSite starts a server of its own.
func securedSite(t *testing.T, name string) (site, *harness.Member, *harness.Security) {
	s, security := site{t: t, scheme: "zk", prefix: "/app"}, harness.NewSecurity(t, user, password)
	var m *harness.Member
	switch name {
	case "ZooKeeper,Curator":
		m = harness.NewZooKeeper(t, harness.RequireJars(t), "-Dzookeeper.sessionRequireClientSASLAuth=true")
	case "etcd":
		harness.RequireEtcd(t, tools)
		m = harness.NewEtcd(t, tools, "--bcrypt-cost", "4")
	default:
		m = harness.NewCluster(t, tools, 1, "--bcrypt-cost", "4", "--zookeeper-enforce-auth-schemes", "sasl").Members[0]
	}
	security.Configure(m)
	if s.address = started(m).ZooKeeper; strings.HasSuffix(name, "etcd") {
		s.scheme, s.address = "etcd", m.Client
		security.EnableEtcdAuth(m)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	s.ctx = ctx
	return s, m, security
}

func TestSecuredServers(t *testing.T) {
	t.Parallel()
	examples := filepath.Join(t.TempDir(), "examples")
	if out, err := exec.Command("go", "-C", "../../recipes", "test", "-c", "-o", examples).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, name := range securedSites {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, _, security := securedSite(t, name)
			login, secure := recipes.WithSASL(user, password), recipes.WithTLS(must(harness.TrustingTLS(security.CA)))
			ok(t, s.client(login, secure).Ready(s.ctx))
			wantError(t, wantRefusal(s, "password", secure, recipes.WithSASL(user, "wrong")), recipes.ErrPermission)
			wantError(t, wantRefusal(s, "WithLogin", secure), recipes.ErrPermission)
			wantText(t, wantRefusal(s, "unknown authority", login, recipes.WithTLS(&tls.Config{RootCAs: x509.NewCertPool()})), "WithTLS")
			otherName := must(harness.TrustingTLS(security.CA))
			otherName.ServerName = "other.test"
			wantText(t, s.client(login, recipes.WithTLS(otherName)).Ready(s.ctx), "not other.test")

			run := exec.CommandContext(s.ctx, examples, "-test.run=Example", "-test.v")
			run.Env = append(os.Environ(), "RECIPES_URL="+s.scheme+"://"+s.address+s.prefix, "RECIPES_PASSWORD="+password)
			if out, err := run.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("PASS: ExampleWithACL")) {
				t.Errorf("the examples: %v\n%s", err, out)
			}
		})
	}
}

// wantRefusal wants each kind of call to name a cause without waiting for its deadline, and the log to name it too.
func wantRefusal(s site, cause string, options ...recipes.Option) error {
	s.t.Helper()
	var logged bytes.Buffer
	c := s.client(append(options, recipes.WithLogger(slog.New(slog.NewTextHandler(&logged, nil))))...)
	errs := []error{
		c.Ready(s.ctx), errorOf(c.Mutex("/lock").Lock(s.ctx)), c.Queue("/jobs").Put(s.ctx, nil),
		errorOf(c.Group("/group").Join(s.ctx, "a", nil)), errorOf(c.Group("/group").Members(s.ctx)),
		firstError(c.Group("/group").Watch(s.ctx)), firstError(recipes.NewConfig[int](c, "/n").Watch(s.ctx)),
	}
	ok(s.t, s.ctx.Err())
	ok(s.t, c.Close())
	for _, err := range append(errs, errors.New(logged.String())) {
		wantText(s.t, err, cause)
	}
	s.t.Log(errs[0])
	return errs[0]
}

func errorOf[T any](_ T, err error) error { return err }

func firstError[T any](watch iter.Seq2[T, error]) error {
	for _, err := range watch {
		return err
	}
	return nil
}

func TestSASLAtAServerWithoutUsers(t *testing.T) {
	t.Parallel()
	wantError(t, wantRefusal(newSite(t, "okapi,Curator"), "JAAS", recipes.WithSASL(user, password)), recipes.ErrPermission)
}

func TestDeadAddressIsNamed(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"zk", "etcd"} {
		c := site{t: t, scheme: scheme, address: harness.FreeAddress(t)}.client(recipes.WithLogin(user, password))
		waittest.Eventually(t, "the error names the cause", func() string {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			err := errors.Join(c.Ready(ctx), recipes.NewConfig[int](c, "/n").OnChange(ctx, func(int) {}))
			if strings.Count(err.Error(), "connection refused") != 2 {
				return err.Error()
			}
			return ""
		})
	}
}

// metric returns the value of a counter of gRPC calls, or 0.
func metric(m *harness.Member, name, method string) int {
	found := regexp.MustCompile(name + `\{grpc_method="` + method + `".*\} (\d+)`).FindStringSubmatch(must(harness.Metrics(m)))
	if found == nil {
		return 0
	}
	return must(strconv.Atoi(found[1]))
}

func TestLeasesShareOneLoginAndOneStream(t *testing.T) {
	t.Parallel()
	const holds = 8
	s, m, _ := securedSite(t, "etcd")
	c := s.client(recipes.WithLogin(user, password))
	for i := range holds {
		must(c.Mutex(fmt.Sprint("/lock", i)).Lock(s.ctx))
	}
	waittest.Eventually(t, "each lease is renewed", func() string {
		if n := metric(m, "grpc_server_msg_sent_total", "LeaseKeepAlive"); n < holds {
			return fmt.Sprint(n, " renewals")
		}
		return ""
	})
	equal(t, metric(m, "grpc_server_started_total", "Authenticate"), 1)
	equal(t, metric(m, "grpc_server_started_total", "LeaseKeepAlive"), 1)
}

// Setting a password ends the user's tokens.
func TestClientOutlivesItsToken(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"okapi,etcd", "etcd"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, _, _ := securedSite(t, name)
			root := must(clientv3.New(clientv3.Config{Endpoints: []string{s.address}, Username: "root", Password: password}))
			defer root.Close()
			c, p := s.proxied(recipes.WithLogin(user, password))
			var watches []func() ([]recipes.Member, error, bool)
			for round := range 3 {
				next, stop := iter.Pull2(c.Group("/group").Watch(s.ctx))
				defer stop()
				watches = append(watches, next)
				_, err, _ := next()
				ok(t, err)
				if must(root.UserChangePassword(s.ctx, user, password)); round == 2 {
					p.heal() // The watches must resume on a new connection.
				}
				must(root.Put(s.ctx, fmt.Sprint(s.prefix, "/group/", round), ""))
				for _, next := range watches {
					members, err, _ := next()
					ok(t, err)
					equal(t, len(members), round+1)
				}
			}

			must(root.UserChangePassword(s.ctx, user, "another"))
			wantError(t, c.Queue("/jobs").Put(s.ctx, nil), recipes.ErrPermission)
			must(root.UserChangePassword(s.ctx, user, password))
			waittest.Eventually(t, "the client logs in again", func() string { return describe(c.Group("/empty").Members(s.ctx)) })
		})
	}
}

func TestACL(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"okapi,Curator", "ZooKeeper,Curator"} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, name)
			acl := recipes.WithACL("auth::cdrwa", "world:anyone:r")
			wantText(t, s.client(acl).Queue("/jobs").Put(s.ctx, nil), "WithACL")
			hold := must(s.client(acl, recipes.WithLogin(user, password)).Mutex("/locks/a").Lock(s.ctx))
			conn := s.zooKeeper()
			defer conn.Close()
			ok(t, conn.AddAuth("digest", []byte(user+":"+password)))
			want := append(zk.DigestACL(zk.PermAll, user, password), zk.WorldACL(zk.PermRead)...)
			for at := hold.Path(); at != "/"; at = path.Dir(at) {
				got, _, err := conn.GetACL(at)
				ok(t, err)
				equal(t, fmt.Sprint(got), fmt.Sprint(want))
			}
			wantText(t, errorOf(s.client(recipes.WithLogin(user, "wrong")).Mutex("/locks/a").Lock(s.ctx)), "password")
		})
	}
	for _, entry := range []string{"", "auth:cdrwa", "world:anyone:", "world:anyone:x", "::r"} {
		wantText(t, errorOf(recipes.Open("zk://"+okapi().ZooKeeper, recipes.WithACL(entry))), "entry 1 of WithACL")
	}
}

// It is not parallel, because it replaces the resolver of the process.
func TestAddressesOfANameTakeTurns(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("skipped: only Linux has 127.0.0.2")
	}
	defer func(before *net.Resolver) { net.DefaultResolver = before }(net.DefaultResolver)
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answerQuery(server, [4]byte{127, 0, 0, 1}, [4]byte{127, 0, 0, 2})
		return client, nil
	}}
	for _, name := range []string{"okapi,Curator", "okapi,etcd"} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, name)
			_, port, _ := net.SplitHostPort(harness.FreeAddress(t))
			proxies := []*proxy{newProxyAt(t, "127.0.0.1:"+port, s.address), newProxyAt(t, "127.0.0.2:"+port, s.address)}
			s.address = "cluster.test:" + port
			c := s.client(recipes.WithTTL(shortTTL))
			for _, hanging := range proxies {
				hanging.cut()
				ok(t, c.Ready(s.ctx))
				hanging.heal()
			}
		})
	}
}

// answerQuery answers one DNS query on a stream.
func answerQuery(conn net.Conn, addresses ...[4]byte) {
	defer conn.Close()
	var message dnsmessage.Message
	frame := make([]byte, 1024)
	if n, err := conn.Read(frame); err != nil || message.Unpack(frame[2:n]) != nil {
		return
	}
	question := message.Questions[0]
	reply := dnsmessage.Message{Header: dnsmessage.Header{ID: message.ID, Response: true, Authoritative: true}, Questions: message.Questions}
	for i := 0; i < len(addresses) && question.Type == dnsmessage.TypeA; i++ {
		reply.Answers = append(reply.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET}, Body: &dnsmessage.AResource{A: addresses[i]},
		})
	}
	packed := must(reply.Pack())
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(packed))), packed...))
}
