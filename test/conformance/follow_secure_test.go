package conformance

import (
	"crypto/x509/pkix"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// quorumJAAS is the JAAS file with which the servers of a ZooKeeper log in to each other.
const quorumJAAS = `
QuorumServer { org.apache.zookeeper.server.auth.DigestLoginModule required user_learner="se\"cret"; };
QuorumLearner { org.apache.zookeeper.server.auth.DigestLoginModule required username="learner" password="se\"cret"; };
`

// startSecureEnsemble starts servers that use TLS and SASL among themselves, and returns the flags that okapi needs.
func startSecureEnsemble(t *testing.T, servers int) (ensemble *harness.Cluster, flags []string) {
	authority, jaas := harness.NewAuthority(t), filepath.Join(t.TempDir(), "jaas.conf")
	succeed(t, os.WriteFile(jaas, []byte(quorumJAAS), 0o600))
	ensemble = harness.NewEnsemble(t, harness.RequireJars(t), servers, "-Djava.security.auth.login.config="+jaas, "-Dzookeeper.fips-mode=false") // That mode forbids DIGEST-MD5.
	for _, m := range ensemble.Members {
		harness.Configure(m, "standaloneEnabled=false", "sslQuorum=true", "ssl.quorum.keyStore.location="+keyStore(t, authority.Issue(pkix.Name{CommonName: m.Name})),
			"ssl.quorum.trustStore.location="+authority.Cert, "quorum.auth.enableSasl=true", "quorum.auth.serverRequireSasl=true", "quorum.auth.learnerRequireSasl=true")
	}
	ensemble.Start()
	return ensemble, []string{
		"--follow-zookeeper-ssl-keystore-location", keyStore(t, authority.Issue(pkix.Name{CommonName: "okapi"})), "--follow-zookeeper-ssl-truststore-location", authority.Cert,
		"--follow-zookeeper-jaas-file", jaas,
	}
}

// TestFollowSecure follows a real ZooKeeper whose servers use TLS and SASL among themselves. okapi follow check says
// what is missing. Clients write through okapi, which then takes over.
func TestFollowSecure(t *testing.T) {
	harness.RequireClients(t, tools)
	ensemble, flags := startSecureEnsemble(t, 1)
	source := ensemble.Members[0]
	for given, want := range map[int]string{
		0: "The servers use TLS among themselves: ", 4: "The servers log in to each other by SASL: ", 6: " leads, and lets okapi follow\n",
	} {
		answer := tools.RunOkapi(t, append([]string{"follow", "check", source.Peer}, flags[:given]...)...)
		if !strings.Contains(answer.Out, want) || answer.Failed() != (given < len(flags)) {
			t.Errorf("okapi follow check with %d flags: %v, want %q", given/2, answer, want)
		}
	}
	to := harness.NewCluster(t, tools, 1, append(append(flags, "--follow-zookeeper", source.Peer), harness.LikeZooKeeper...)...)
	to.Start()
	copied := to.Members[0]
	waittest.Eventually(t, "okapi follows", func() string {
		if now := followStatus(t, copied); now.Phase != "following" || now.Server == "" || now.Differs != "" {
			return fmt.Sprintf("%+v", now)
		}
		return ""
	})
	here := connectZK(t, copied.ZooKeeper)
	if _, err := here.Create("/through", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff(describeZnodes(t, connectZK(t, source.ZooKeeper)), describeZnodes(t, here)); diff != "" {
		t.Error(diff)
	}
	source.Signal(syscall.SIGTERM)
	_ = source.WaitEnd() // Java ends with a status that names the signal.
	waittest.Eventually(t, "okapi takes over", func() string {
		if answer := tools.RunOkapi(t, "follow", "finish", "--endpoints", copied.Client); answer.Failed() {
			return answer.String()
		}
		return ""
	})
	waittest.Eventually(t, "the client writes again", func() string {
		_, err := here.Set("/through", []byte("2"), -1)
		return message(err)
	})
}

// All servers share one certificate, which names no host. The flag skips only the check of that name.
func TestFollowWithoutHostnameVerification(t *testing.T) {
	t.Parallel()
	const skip = "--follow-zookeeper-ssl-skip-hostname-verification"
	ca := harness.NewAuthority(t)
	shared := keyStore(t, ca.IssueWithoutHost(pkix.Name{CommonName: "zookeeper"}))
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	server := ensemble.Members[0]
	harness.Configure(server, "standaloneEnabled=false", "sslQuorum=true", "ssl.quorum.hostnameVerification=false",
		"ssl.quorum.keyStore.location="+shared, "ssl.quorum.trustStore.location="+ca.Cert)
	ensemble.Start()
	trusting := func(ca *harness.Authority, more ...string) []string {
		return append(more, "--follow-zookeeper-ssl-keystore-location", shared, "--follow-zookeeper-ssl-truststore-location", ca.Cert)
	}
	for want, flags := range map[string][]string{skip: trusting(ca), "unknown authority": trusting(harness.NewAuthority(t), skip)} {
		answer := tools.RunOkapi(t, append([]string{"follow", "check", server.Peer}, flags...)...)
		if !answer.Failed() || !strings.Contains(answer.Out, want) || !strings.Contains(answer.String(), "fix the errors above") {
			t.Errorf("got %v, want a failure with %q", answer, want)
		}
	}
	startTrial(t, 1, trusting(ca, skip, "--follow-zookeeper", server.Peer)...).awaitSuccess("put /forwarded 1")
}

// After the cutover, okapi restarts without the login for the quorum port. It cannot observe the ZooKeeper then.
func TestFollowReportsReplacedWithoutLogin(t *testing.T) {
	t.Parallel()
	ensemble, flags := startSecureEnsemble(t, 1)
	server := ensemble.Members[0]
	o := startTrial(t, 1, append(flags, "--follow-zookeeper", server.Peer)...)
	o.awaitSuccess("follow finish")
	o.Terminate()
	succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/unseen")))
	harness.Set(o.Members[0], "--follow-zookeeper-jaas-file", "")
	o.Start()
	o.await("write to old data", "status") // With the login, status would name the write instead.
}
