package conformance

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/test/harness"
)

// okapi follows the oldest versions that the guide names, and takes over when their servers have stopped.
func TestFollowOldZooKeeper(t *testing.T) {
	for _, version := range []string{"3.4", "3.5"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			ensemble, peers := startOldEnsemble(t, version)
			conn := connectZK(t, ensemble.Leader().ZooKeeper)
			succeed(t, errorOf(createAt(conn, "/copied")), errorOf(conn.Create("/closed", nil, 0, zk.AuthACL(zk.PermAll))))
			if answer := tools.RunOkapi(t, "follow", "check", peers); answer.Failed() || !strings.Contains(answer.Out, "lets okapi follow") {
				t.Errorf("okapi follow check: %v", answer)
			}
			checkWatchOfOldServer(t, ensemble.Leader(), conn)
			o := startTrial(t, 1, "--follow-zookeeper", peers)
			owner := connectZK(t, o.Members[0].ZooKeeper)
			session := owner.SessionID()
			succeed(t, errorOf(createAt(conn, "/followed")), errorOf(owner.Create("/mine", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))))
			if version == "3.4" { // Its leader would end the connection that all clients of the member share.
				_, err := owner.CreateContainer("/container", nil, zk.FlagContainer, zk.WorldACL(zk.PermAll))
				if !strings.Contains(message(err), fmt.Sprint(int(jute.CodeUnimplemented))) {
					t.Errorf("a container: got %v, want Unimplemented", err)
				}
				_, err = owner.Multi(&zk.CreateRequest{Path: "/container", Acl: zk.WorldACL(zk.PermAll), Flags: zk.FlagContainer})
				if err == nil || errors.Is(err, zk.ErrConnectionClosed) {
					t.Errorf("a container in a multi: got %v, want a refusal", err)
				}
				container := &jute.CreateRequest{Path: "/container", Flags: zk.FlagContainer}
				checkRefusalInPipeline(t, o.Members[0].ZooKeeper, juteRequest{jute.OpCreateContainer, container.Append(nil)})
			}
			o.awaitSuccess("put /copied forwarded")
			succeed(t, errorOf(conn.Sync("/")))
			want := describeZnodes(t, conn)
			conn.Close()
			o.await("equal at", "follow status")

			stopServers(t, ensemble)
			o.await("belong to this cluster now", "follow finish")
			// okapi has /zookeeper/config, and 3.4 does not. That shows in the Stat of the parent.
			withoutParent := cmpopts.IgnoreSliceElements(func(line string) bool { return version == "3.4" && strings.HasPrefix(line, "/zookeeper ") })
			if diff := cmp.Diff(want, describeZnodes(t, connectZK(t, o.Members[0].ZooKeeper)), withoutParent); diff != "" {
				t.Errorf("the znodes differ (-ZooKeeper +okapi):\n%s", diff)
			}
			waittest.Eventually(t, "the client writes again", func() string { return message(errorOf(owner.Set("/mine", nil, -1))) })
			if owner.SessionID() != session {
				t.Errorf("the client has the session %#x, want %#x", owner.SessionID(), session)
			}
		})
	}
}

// checkWatchOfOldServer: okapi watch works without addWatch, also after its first event.
func checkWatchOfOldServer(t *testing.T, server *harness.Member, conn *zk.Conn) {
	t.Helper()
	watch := harness.StartProcess(t, server, exec.CommandContext(t.Context(), tools.Okapi, "watch", "/copied", "--endpoints", server.ZooKeeper))
	for _, value := range []string{"first value", "second value"} {
		watch.Await(t, func() string {
			if _, err := conn.Set("/copied", []byte(value), -1); err != nil || !strings.Contains(watch.Output(), value) {
				return fmt.Sprintf("okapi watch has not shown %q: %v", value, err)
			}
			return ""
		})
	}
	succeed(t, watch.Kill())
}

// startOldEnsemble starts three servers with the libraries in test/java/zookeeper-VERSION.xml. It also returns their
// quorum addresses.
func startOldEnsemble(t *testing.T, version string) (_ *harness.Cluster, peers string) {
	t.Helper()
	harness.RequireJars(t) // for Java and Maven
	jars, err := harness.Jars("zookeeper-" + version)
	succeed(t, err)
	ensemble := harness.NewEnsemble(t, jars, 3)
	var addresses []string
	for _, m := range ensemble.Members {
		addresses = append(addresses, m.Peer)
		if version == "3.4" {
			useStaticConfig(m, serverLines(t, ensemble))
		}
	}
	ensemble.Start()
	if answer, err := ensemble.Members[0].FourLetters("srvr"); !strings.Contains(answer, "version: "+version+".") {
		t.Fatalf("srvr says %q, %v; want version %s", answer, err, version)
	}
	return ensemble, strings.Join(addresses, ",")
}

// useStaticConfig adds what ZooKeeper 3.4 needs.
// It ignores dynamicConfigFile, and its server lines have no client port.
func useStaticConfig(m *harness.Member, servers string) {
	host, port, _ := strings.Cut(m.ZooKeeper, ":")
	harness.Configure(m, "clientPortAddress="+host, "clientPort="+port)
	for line := range strings.Lines(servers) {
		server, _, _ := strings.Cut(line, ";")
		harness.Configure(m, server)
	}
}
