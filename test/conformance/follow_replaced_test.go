package conformance

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// oneServer is a ZooKeeper of one server with the znode /a, and an okapi that has replaced it.
type oneServer struct {
	trial
	old    *harness.Cluster
	server *harness.Member
	// creator is the client that has made /a.
	creator *zk.Conn
}

func replaceOneServer(t *testing.T, byFiles bool) oneServer {
	s := followOneServer(t, byFiles)
	s.replace()
	return s
}

func followOneServer(t *testing.T, byFiles bool) oneServer {
	old := harness.NewEnsemble(t, harness.RequireJars(t), 1, "-Dzookeeper.snapshotSizeFactor=-1")
	s := oneServer{old: old, server: old.Members[0]}
	harness.Configure(s.server, fmt.Sprint("standaloneEnabled=", byFiles), "syncEnabled=false")
	old.Start()
	s.creator = connectZK(t, s.server.ZooKeeper)
	succeed(t, errorOf(createAt(s.creator, "/a")))
	s.trial = startTrial(t, 1, "--follow-zookeeper", s.server.DataDir+".cfg", "--listen-zookeeper-observers", observerPorts(t))
	return s
}

func (s oneServer) replace() {
	s.want("Remove syncEnabled=false", "follow finish --dry-run")
	s.stopServer()
	s.await("belong to this cluster now", "follow finish")
}

func (s oneServer) stopServer() {
	s.server.Signal(syscall.SIGTERM)
	_ = s.server.WaitEnd() // Java ends with a status that names the signal.
}

// observe starts the old server as okapi follow back says, with more lines. It returns its former file.
func (s oneServer) observe(servers, more string) map[string]string {
	name := s.server.DataDir + ".cfg"
	text, err := os.ReadFile(name)
	succeed(s.t, err)
	files := map[string]string{name: string(text)}
	observeOkapi(s.t, files, servers, "")
	harness.Configure(s.server, s.run("follow back").Out, more)
	s.server.Start()
	return files
}

// A write at a replaced ZooKeeper is found in its log, its snapshot or its files, and is remembered. okapi does not
// replace the data of that server until the operator says so.
func TestFollowFindsWritesAtReplaced(t *testing.T) {
	for way, writes := range map[string]int{"log": 1, "snapshot": 600, "files": 1} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			s := replaceOneServer(t, way == "files")
			s.Terminate()
			s.old.Start()
			conn := connectZK(t, s.server.ZooKeeper)
			for range writes {
				succeed(t, errorOf(conn.Set("/a", []byte("late"), -1)))
			}
			s.Start()
			const verdict = "since the cutover, such as to /a."
			s.await(verdict, "follow status")
			s.want(verdict, "status")
			s.stopServer()
			s.Terminate()
			s.Start()
			for _, line := range []string{"status", "follow status", "follow undo", "follow finish", "follow forget"} {
				s.want(verdict, line)
			}
			s.observe(serverLines(t, s.old), "")
			s.await("wants to follow and cannot", "follow status")
			if epoch, _ := os.ReadFile(s.server.DataDir + "/version-2/acceptedEpoch"); len(epoch) > 1 {
				t.Errorf("the server has okapi's epoch %s, so it would accept okapi's clients", epoch)
			}
			s.want("compares the source", "follow resume")
			s.await("server.1 has everything", "follow status")
		})
	}
}

// After a rollback, okapi follows the files again, also if a client was turned away meanwhile. If the server has not
// written the changes to its disk, okapi keeps them.
func TestWayBackToOneServer(t *testing.T) {
	for more, want := range map[string]string{"": "equal at", "syncEnabled=false": "okapi may have the only copy"} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			s := replaceOneServer(t, more == "")
			files := s.observe(serverLines(t, s.old), more)
			s.await("server.1 has everything", "follow status")
			succeed(t, errorOf(createAt(connectZK(t, s.Members[0].ZooKeeper), "/a/precious")))
			s.want("have everything", "follow undo")
			if more != "" { // Files can be followed at once.
				s.want("restart the old servers", "status")
			}
			conn, events, err := zk.Connect([]string{s.server.ZooKeeper}, 4*time.Second, zk.WithLogger(quiet{}))
			succeed(t, err)
			for e := <-events; e.State != zk.StateDisconnected && e.State != zk.StateExpired; {
				e = <-events
			}
			conn.Close()
			s.stopServer()
			restoreFiles(t, files)
			s.old.Start()
			succeed(t, errorOf(createAt(connectZK(t, s.server.ZooKeeper), "/later")))
			s.await(want, "follow status")
			if s.want("precious", "ls /a"); more == "" {
				s.await("later", "ls /")
			}
		})
	}
}

// okapi restarts after a rollback, and no longer accepts the observer. The status still names the missing step.
func TestWayBackRemindsAfterRestart(t *testing.T) {
	t.Parallel()
	s := replaceOneServer(t, false)
	s.observe(serverLines(t, s.old), "")
	s.await("have everything", "follow undo")
	s.Terminate()
	s.Start()
	s.await("restart the old servers", "status")
}

// An old server connects from another address than that of its server line.
func TestWayBackNamesUnreachableServer(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs the address 127.0.0.2")
	}
	s := replaceOneServer(t, false)
	s.observe(strings.Replace(serverLines(t, s.old), "127.0.0.1", "127.0.0.2", 1), "")
	s.await("quorumListenOnAllIPs", "follow status")
}

// A single server runs alone between two times as an observer. Its own zxids must not hide okapi's writes from it.
func TestWayBackAfterRunningAlone(t *testing.T) {
	s := replaceOneServer(t, true)
	files := s.observe(serverLines(t, s.old), "")
	s.await("server.1 has everything", "follow status")
	s.run("put /a logged")
	s.await("server.1 has everything", "follow status")
	runAlone := func() *zk.Conn {
		s.stopServer()
		restoreFiles(t, files)
		s.old.Start()
		return connectZK(t, s.server.ZooKeeper)
	}
	stray := runAlone()
	succeed(t, errorOf(stray.Set("/a", []byte("given up"), -1)))
	stray.Close()
	s.await("has run alone", "follow status")
	s.stopServer()
	s.want("compares the source", "follow resume")
	want := []string{"1", "2", "3", "4", "5"}
	for _, name := range want {
		s.run("put /a/" + name + " x")
	}
	s.observe(serverLines(t, s.old), "")
	s.await("have everything", "follow undo")
	s.await("nobody can write", "follow status")
	s.Kill()
	restoreFiles(t, files) // okapi reads this zoo.cfg too.
	s.Start()
	s.await("nobody can write", "follow status")
	conn := runAlone()
	requireNames(t, "the ZooKeeper", want, func() ([]string, error) { names, _, err := conn.Children("/a"); return names, err })
	succeed(t, errorOf(createAt(conn, "/later"))) // Its log has a gap where it got the snapshot.
	s.await("later", "ls /")
}

func TestWayBackFailsAndServerRunsAlone(t *testing.T) {
	s := replaceOneServer(t, true)
	files := s.observe(serverLines(t, s.old), "")
	s.await("server.1 has everything", "follow status")
	s.server.Signal(syscall.SIGSTOP)
	s.run("put /a unsent")
	s.want("nothing has changed", "follow undo")
	s.server.Kill()
	restoreFiles(t, files)
	s.old.Start()
	s.await("has run alone", "follow status")
}

// okapi and the ZooKeeper both go on in the next epoch.
func TestWayBackSkippedDuringOutage(t *testing.T) {
	s := replaceOneServer(t, false)
	files := s.observe(serverLines(t, s.old), "")
	s.await("server.1 has everything", "follow status")
	s.Kill()
	s.stopServer()
	restoreFiles(t, files)
	s.old.Start()
	succeed(t, errorOf(createAt(connectZK(t, s.server.ZooKeeper), "/only-there")))
	s.Start()
	s.await("has run alone", "follow status")
}

// okapi never sees the ZooKeeper run alone. It has higher zxids when the server returns.
func TestWayBackAfterUnseenWrites(t *testing.T) {
	s := returnWithUnseenWrites(t, false)
	s.want("compares the source", "follow resume")
	s.await("server.1 has everything", "follow status")
}

// A single server goes on in okapi's last epoch.
func TestWayBackAfterUnseenWritesAtOneServer(t *testing.T) {
	returnWithUnseenWrites(t, true).want("has run alone", "follow undo")
}

func returnWithUnseenWrites(t *testing.T, byFiles bool) oneServer {
	s := replaceOneServer(t, byFiles)
	files := s.observe(serverLines(t, s.old), "")
	s.await("server.1 has everything", "follow status")
	s.Kill()
	s.stopServer()
	restoreFiles(t, files)
	s.writeDuringOutage()
	s.await("has run alone", "follow status")
	return s
}

// writeDuringOutage runs the old server alone. Then okapi starts and takes more writes, and the server returns.
func (s oneServer) writeDuringOutage() {
	s.old.Start()
	succeed(s.t, errorOf(createAt(connectZK(s.t, s.server.ZooKeeper), "/only-there")))
	s.stopServer()
	s.Start()
	for range 10 {
		s.run("put /a later")
	}
	s.observe(serverLines(s.t, s.old), "")
}

func TestWayBackNeedsAKnownZxid(t *testing.T) {
	// follow lets the server follow okapi, and stops it.
	follow := func(s oneServer) {
		files := s.observe(serverLines(s.t, s.old), "")
		s.await("server.1 has everything", "follow status")
		s.stopServer()
		restoreFiles(s.t, files)
	}
	for name, prepare := range map[string]func(oneServer){
		"never followed": func(s oneServer) { s.Kill() },
		"restored":       oneServer.restoreOkapi,
		"forgotten":      func(s oneServer) { follow(s); s.run("follow forget"); s.Kill() },
		"behind": func(s oneServer) {
			follow(s)
			for range 20 {
				s.run("put /a missed")
			}
			s.Kill()
		},
	} {
		for _, byFiles := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", byFiles), func(t *testing.T) {
				t.Parallel()
				s := replaceOneServer(t, byFiles)
				prepare(s)
				s.writeDuringOutage()
				s.await("wants to follow and cannot", "follow status")
			})
		}
	}
}

func TestWayBackAfterARestore(t *testing.T) {
	s := replaceOneServer(t, false)
	s.observe(serverLines(t, s.old), "")
	s.await("server.1 has everything", "follow status")
	s.restoreOkapi()
	s.Start()
	s.await("before a restore", "follow status")
}

// restoreOkapi stops okapi, and replaces its data with a backup.
func (s oneServer) restoreOkapi() {
	t, backup := s.t, s.t.TempDir()+"/backup"
	s.run("snapshot save " + backup)
	s.Kill()
	m := s.Members[0]
	succeed(t, os.RemoveAll(m.DataDir))
	if got := tools.RunOkapi(t, "snapshot", "restore", backup, "--data-dir", m.DataDir); got.Failed() {
		t.Fatal(got)
	}
}

func TestWayBackToANewCluster(t *testing.T) {
	s := replaceOneServer(t, true)
	s.Kill()
	fresh := harness.NewCluster(t, tools, 1)
	harness.Set(fresh.Members[0], "--listen-zookeeper-observers", observerPorts(t))
	s.Cluster = fresh
	s.Start()
	s.observe(serverLines(t, s.old), "")
	s.await("wants to follow and cannot", "follow status")
}

// The ZooKeeper is so far ahead that it sends a snapshot, which does not show the deletion.
func TestWayBackAfterAnUnseenDeletion(t *testing.T) {
	s := replaceOneServer(t, false)
	s.Terminate()
	s.old.Start()
	conn := connectZK(t, s.server.ZooKeeper)
	for range 600 {
		succeed(t, errorOf(conn.Set("/a", nil, -1)))
	}
	succeed(t, conn.Delete("/a", -1))
	s.Start()
	counter := func(name string) (n int) {
		text, _ := s.server.FourLetters("mntr") // A failure counts as 0.
		_, after, _ := strings.Cut(text, "\n"+name+"\t")
		_, _ = fmt.Sscan(after, &n)
		return n
	}
	waittest.Until(t, "okapi gets a snapshot", func() bool { return counter("zk_snap_count") > 0 })
	diffs := counter("zk_diff_count")
	waittest.Until(t, "okapi connects again, and has that snapshot", func() bool { return counter("zk_diff_count") > diffs })
	s.stopServer()
	s.observe(serverLines(t, s.old), "")
	s.await("wants to follow and cannot", "follow status")
}

// A server without its list goes on in the epoch of the stopped ensemble.
func TestWayBackAfterAVoterRanStandalone(t *testing.T) {
	old := startEnsemble(t, 3)
	server := old.Leader()
	succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/a")))
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer, "--listen-zookeeper-observers", observerPorts(t))
	files, servers := stopServers(t, old), serverLines(t, old)
	o.await("belong to this cluster now", "follow finish")
	o.Kill()
	_, port, _ := strings.Cut(server.ZooKeeper, ":")
	restoreFiles(t, map[string]string{server.DataDir + ".cfg": "dataDir=" + server.DataDir + "\n"})
	harness.Configure(server, "clientPort="+port, "clientPortAddress=127.0.0.1", "admin.enableServer=false", "4lw.commands.whitelist=*")
	server.Start()
	server.WaitReady()
	conn := connectZK(t, server.ZooKeeper)
	for range 200 {
		succeed(t, errorOf(conn.Set("/a", []byte("only there"), -1)))
	}
	server.Kill()
	o.Start()
	observeOkapi(t, files, servers, o.run("follow back").Out)
	server.Start()
	o.await("wants to follow and cannot", "follow status")
}
