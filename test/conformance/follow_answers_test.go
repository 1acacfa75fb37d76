package conformance

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// restartStandalone starts the stopped server on its data, without a quorum port.
func (s oneServer) restartStandalone() {
	harness.Configure(s.server, "standaloneEnabled=true")
	s.old.Start()
}

// The only server of an ensemble restarts standalone. A cutover would lose its writes, also after it has stopped again.
func TestFollowFinishFindsStandaloneServer(t *testing.T) {
	t.Parallel()
	s := followOneServer(t, false)
	s.stopServer()
	s.restartStandalone()
	succeed(t, errorOf(createAt(connectZK(t, s.server.ZooKeeper), "/unseen")))
	s.want("as a standalone server", "follow finish")
	s.stopServer()
	s.want("okapi: okapi was not connected", "follow finish")
}

func TestFollowFindsStandaloneServerAfterCutover(t *testing.T) {
	t.Parallel()
	s := replaceOneServer(t, false)
	s.restartStandalone()
	s.await("The ZooKeeper that this cluster has replaced runs", "status")
}

// One server has left the leader, which does not know it: an idle leader answers a sync alone. A stand-in plays that
// server. The refusal outlasts the servers, and a restart of okapi.
func TestFollowFinishFindsServerOnItsOwn(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ answer, status, refusal string }{
		"leader":     {"Zxid: 0x900000005\nMode: leader", "has a newer leader", "has a newer leader"},
		"standalone": {"Zxid: 0x100000005\nMode: standalone", "may lack writes", "has run standalone"},
	} {
		t.Run(name, func(t *testing.T) {
			ensemble := startEnsemble(t, 3)
			o := startTrial(t, 1, "--follow-zookeeper", ensemble.Members[0].DataDir+".cfg")
			other := someFollower(ensemble)
			other.Kill()
			stop := answerSrvr(t, other.ZooKeeper, c.answer)
			o.want(c.refusal, "follow finish")
			o.want(c.status, "follow status")
			stop()
			o.Terminate()
			o.Start()
			o.await(c.status, "follow status")
			for _, m := range ensemble.Others(other) {
				m.Kill()
			}
			if got := o.run("follow finish"); !got.Failed() || !strings.Contains(got.Messages, c.refusal) {
				t.Errorf("after the servers have stopped: %v", got)
			}
			o.want("compares the source", "follow resume")
			ensemble.Start()
			o.await("equal at", "follow status")
		})
	}
}

// An epoch that okapi has followed is no obstacle after a restart of okapi.
func TestFollowForgetsFollowedEpoch(t *testing.T) {
	t.Parallel()
	ensemble := startEnsemble(t, 3)
	o := startTrial(t, 1, "--follow-zookeeper", ensemble.Members[0].DataDir+".cfg")
	other := someFollower(ensemble)
	other.Kill()
	stop := answerSrvr(t, other.ZooKeeper, "Zxid: 0x200000000\nMode: leader")
	o.await("has a newer leader", "follow status")
	stop()
	ensemble.Kill()
	ensemble.Start()
	succeed(t, errorOf(createAt(connectZK(t, other.ZooKeeper), "/later")))
	o.await("later", "ls / --stale")
	o.Terminate()
	ensemble.Kill()
	o.Start()
	o.await("okapi: okapi was not connected", "follow finish")
}

// someFollower returns a server that does not lead.
func someFollower(ensemble *harness.Cluster) *harness.Member {
	return ensemble.Others(ensemble.Leader())[0]
}

// The ensemble has lost its quorum, and one server runs standalone for a while. The others never get its writes.
func TestFollowRemembersStandaloneServer(t *testing.T) {
	t.Parallel()
	ensemble := startEnsemble(t, 3)
	o := startTrial(t, 1, "--follow-zookeeper", ensemble.Members[0].DataDir+".cfg")
	o.Terminate() // So only the status asks the servers.
	ensemble.Kill()
	stop := answerSrvr(t, ensemble.Members[0].ZooKeeper, "Zxid: 0x100000005\nMode: standalone")
	o.Start()
	o.await("gets nothing new", "follow status")
	stop()
	ensemble.Start()
	o.await("may lack writes", "follow status")
	o.want("has run standalone", "follow finish")
}

// answerSrvr plays a server without clients at an address.
func answerSrvr(t *testing.T, address, lines string) (stop func()) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	succeed(t, err)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = conn.Read(make([]byte, len("srvr")))
			_, _ = fmt.Fprintf(conn, "Zookeeper version: 3.9\nConnections: 1\n%s\n", lines)
			_ = conn.Close()
		}
	}()
	stop = func() { _ = l.Close() }
	t.Cleanup(stop)
	return stop
}

// The AdminServer replaces the data, and leaves the connections of observers open.
func TestFollowFindsRestoreByAdminServer(t *testing.T) {
	t.Parallel()
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 1, "-Dzookeeper.admin.rateLimiterIntervalInMS=0")
	server := ensemble.Members[0]
	url := harness.OpenAdminServer(server, "standaloneEnabled=false")
	ensemble.Start()
	conn := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(createAt(conn, "/early")))
	conn.Close()
	backup := askAdmin(t, http.MethodGet, url+"/snapshot", "").body
	conn = connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(createAt(conn, "/late")))
	conn.Close()
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
	if answer := askAdmin(t, http.MethodPost, url+"/restore", backup); answer.status != http.StatusOK {
		t.Fatalf("the restore gets %d %s", answer.status, answer.body)
	}
	if answer := o.run("follow finish"); !answer.Failed() {
		t.Fatalf("the cutover has succeeded: %v", answer)
	}
	o.await("its AdminServer has restored it", "follow status")
	succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/later")))
	o.await("okapi may have the only copy", "follow status")
	o.want("late", "ls / --stale")
}

// The first snapshot of the automatic backups can be older than the copy. It must not pass for an empty ZooKeeper.
func TestFollowFirstBackupIsNotEmpty(t *testing.T) {
	t.Parallel()
	server, backups := startEnsemble(t, 1).Members[0], t.TempDir()
	conn := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(createAt(conn, "/a")))
	o := startTrial(t, 3, "--follow-zookeeper", server.Peer, "--backup-to", backups)
	var files []string
	waittest.Until(t, "there is a snapshot", func() bool {
		files, _ = filepath.Glob(backups + "/*/snapshots/*.backup")
		return len(files) > 0
	})
	answer := o.run("restore -r / --yes=/ --from " + files[0])
	if exists, _, err := conn.Exists("/a"); !exists {
		t.Errorf("the ZooKeeper has lost /a (%v): %v", err, answer)
	}
}

// okapi has taken the client port of a stopped server. Its own clients are no obstacle.
func TestFollowFinishOnPortOfStoppedServer(t *testing.T) {
	t.Parallel()
	ensemble := startEnsemble(t, 3)
	o := startTrial(t, 1, "--follow-zookeeper", ensemble.Members[0].DataDir+".cfg")
	retired := someFollower(ensemble)
	retired.Kill()
	o.Terminate()
	harness.Set(o.Members[0], "--listen-zookeeper", o.Members[0].ZooKeeper+","+retired.ZooKeeper)
	o.Start()
	o.await("equal at", "follow status")
	succeed(t, errorOf(createAt(connectZK(t, retired.ZooKeeper), "/a")))
	o.want("belong to this cluster now", "follow finish")
}

// A server of the ensemble restarts standalone, and okapi reads its files. The others could have gone on, so the
// operator must confirm that once.
func TestFollowFilesOfFormerEnsemble(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"ensemble", "files"} {
		t.Run(first, func(t *testing.T) {
			ensemble := startEnsemble(t, 3)
			server := ensemble.Members[0]
			conn, source := connectZK(t, server.ZooKeeper), server.DataDir+".cfg"
			succeed(t, errorOf(createAt(conn, "/a")))
			if first == "files" {
				source = server.DataDir + "," + server.ZooKeeper
			}
			o := startTrial(t, 1, "--follow-zookeeper", source)
			o.run("follow resume") // It must not give up the others in advance.
			o.Terminate()
			ensemble.Kill()
			conn.Close()
			if first == "files" { // Nor while the server is only down.
				o.Start()
				o.await("has not seen it run", "follow finish")
				o.want("has seen the ZooKeeper run", "follow finish --dry-run")
				o.want("was one of an ensemble", "follow finish --dry-run")
				o.want("Nothing was cleared", "follow resume")
				o.Terminate()
			}
			_, port, _ := net.SplitHostPort(server.ZooKeeper)
			settings := "tickTime=2000\nadmin.enableServer=false\ndataDir=" + server.DataDir + "\nclientPort=" + port + "\n"
			succeed(t, os.WriteFile(server.DataDir+".cfg", []byte(settings), 0o600))
			server.Start()
			succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/later")))
			o.Start()
			o.await("later", "ls / --stale")
			o.await("has left an ensemble", "follow status")
			o.want("has left an ensemble", "status")
			o.want("was one of an ensemble", "follow finish")
			o.want("Given up: what the other servers", "follow resume")
			if got := o.run("follow finish --dry-run"); got.Failed() || strings.Contains(got.Out, "another directory") {
				t.Errorf("the dry run: %v", got)
			}
			o.await("equal at", "follow status")
			server.Signal(syscall.SIGTERM)
			_ = server.WaitEnd() // Java ends with a status that names the signal.
			o.await("warning: Given up: what the other servers", "follow finish --yes")
			o.await("belong to this cluster now", "follow finish")
		})
	}
}

// A server leaves its ensemble, and writes in another directory. One problem must not hide the other, and each resume
// says which one it has cleared.
func TestFollowFormerPeerInOtherDirectory(t *testing.T) {
	t.Parallel()
	ensemble := startEnsemble(t, 3)
	server, other := ensemble.Members[0], t.TempDir()
	conn := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(createAt(conn, "/a")))
	o := startTrial(t, 1, "--follow-zookeeper", server.DataDir+","+server.ZooKeeper)
	ensemble.Kill()
	conn.Close()
	succeed(t, os.CopyFS(other, os.DirFS(server.DataDir)))
	_, port, _ := net.SplitHostPort(server.ZooKeeper)
	settings := "tickTime=2000\nadmin.enableServer=false\ndataDir=" + other + "\nclientPort=" + port + "\n"
	succeed(t, os.WriteFile(server.DataDir+".cfg", []byte(settings), 0o600))
	server.Start()
	succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/elsewhere")))
	o.await("newer transactions than these files", "follow status")
	o.want("has left an ensemble", "follow status")
	o.want("has left an ensemble", "status")
	o.want("former ensemble", "follow resume")
	o.want("newer transactions than these files", "follow finish --dry-run")
	o.await("to another directory", "follow resume")
	o.Terminate()
	o.Start()
	o.await("Given up: what the other servers", "follow finish --dry-run") // The answer to a resume can get lost.
}
