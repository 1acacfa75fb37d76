package conformance

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

func startEtcdWith(t *testing.T, lines ...string) *harness.Member {
	t.Helper()
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	etcd := harness.NewEtcd(t, tools, "--bcrypt-cost", "4")
	etcd.Start()
	etcd.WaitReady()
	runEtcdctl(t, etcd, lines...)
	return etcd
}

// awaitEtcdctl runs etcdctl until it prints a text.
func awaitEtcdctl(t *testing.T, at *harness.Member, text, line string) {
	t.Helper()
	waittest.Eventually(t, line+" prints "+text, func() string {
		if answer := tools.RunEtcdctl(t, at, "", strings.Fields(line)...).String(); !strings.Contains(answer, text) {
			return answer
		}
		return ""
	})
}

// The etcd stores the prefix twice. That must not pass for the change that has moved the revision of its users.
func TestFollowEtcdDuplicatePermission(t *testing.T) {
	etcd := startEtcdWith(t, "role add r", "role grant-permission r read /app", "role grant-permission r read /app --prefix",
		"role grant-permission r write /app --prefix", "user add app:old", "user grant-role app r")
	at := followWithLogins(t, 1, etcd).Members[0]
	runEtcdctl(t, at, "--user app:old put /app/x 1", "--user app:old get /app/x")
	tools.RunEtcdctl(t, etcd, "new\n", strings.Fields(asRoot+"user passwd app --interactive=false")...)
	awaitEtcdctl(t, at, "authentication failed", "--user app:old get /app/x")
	runEtcdctl(t, at, "--user app:new put /app/x 2", "--user app:new get /app/x")
}

// okapi's user may read all keys, but no users. So the copy stays open, and must get no key from after auth enable.
func TestFollowEtcdStopsWithoutUsers(t *testing.T) {
	etcd := startEtcdWith(t, "user add root:secret", "user grant-role root root", "user add okapi:pw", "role add all", "user grant-role okapi all")
	succeed(t, errorOf(etcdClient(t, etcd).RoleGrantPermission(t.Context(), "all", "\x00", "\x00", 0)))
	o := startTrial(t, 1, "--follow-etcd", "http://"+etcd.Client, "--follow-etcd-user", "okapi:pw")
	runEtcdctl(t, etcd, "auth enable")
	o.await("okapi cannot copy its users", "follow status")
	runEtcdctl(t, etcd, asRoot+"put later closed")
	checks := callsAt(t, etcd, "AuthStatus")
	waittest.Until(t, "okapi has looked again", func() bool { return callsAt(t, etcd, "AuthStatus") > checks+2 })
	if answer := tools.RunEtcdctl(t, o.Members[0], "", "get", "later", "--consistency", "s"); answer.Failed() || answer.Out != "" {
		t.Fatalf("a stranger reads: %v", answer)
	}
	runEtcdctl(t, etcd, asRoot+"user grant-role okapi root")
	awaitEtcdctl(t, o.Members[0], "closed", asRoot+"get later")
}

// The Raft log has grown back, and a compaction hides the lost key. Only the users show the restore.
func TestFollowEtcdRestoredWithOlderUsers(t *testing.T) {
	backup := t.TempDir() + "/backup.db"
	etcd := startEtcdWith(t, "snapshot save "+backup)
	o := followWithLogins(t, 1, etcd)
	o.Terminate()
	restoreEtcd(t, etcd, backup)
	write := putAt(t, etcdClient(t, etcd))
	for range 300 {
		succeed(t, write("other"))
	}
	runEtcdctl(t, etcd, "compact --physical 100")
	o.Members[0].Start()
	o.await("restored from a backup", "follow status")
	o.want("1", "get key:a --stale")
	awaitEtcdctl(t, o.Members[0], "user name is empty", "get a --consistency s")
}

// The snapshot of a first copy is from before a change of the users, and the etcd is idle afterwards.
func TestFollowEtcdUsersChangeDuringCopy(t *testing.T) {
	etcd := startEtcdWith(t, "put a 1")
	taken, release := make(chan struct{}), make(chan struct{})
	hold := sync.OnceFunc(func() {
		close(taken)
		select {
		case <-release:
		case <-t.Context().Done():
		}
	})
	address := etcdProxy{onAnswer: func(method string) {
		if method == pb.Maintenance_Snapshot_FullMethodName {
			hold()
		}
	}}.start(t, etcdClient(t, etcd).ActiveConnection())
	o := trial{Cluster: harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+address), t: t}
	o.Members[0].Start()
	waittest.Until(t, "the etcd has taken a snapshot", func() bool { return wait.IsClosed(taken) })
	runEtcdctl(t, etcd, "role add late")
	checks := callsAt(t, etcd, "AuthStatus")
	waittest.Until(t, "okapi has seen the change", func() bool { return callsAt(t, etcd, "AuthStatus") > checks+1 })
	close(release)
	awaitEtcdctl(t, o.Members[0], "late", "role list")
}

// The etcd has never added the role root, and okapi cannot delete it while authentication is on.
func TestWayBackWithAddedRootRole(t *testing.T) {
	o := followWithLogins(t, 1, startEtcdWith(t))
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], asRoot+"role add root", asRoot+"user add here:pw")
	o.await("The etcd has all keys", "follow undo")
	awaitEtcdctl(t, o.Members[0], "user name not found", asRoot+"user get here")
	awaitEtcdctl(t, o.Members[0], "OK", asRoot+"put a 2")
}

// A key with the tree prefix stops the copy. auth enable must not wait for the next attempt.
func TestFollowEtcdUsersAtTreeKey(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	runEtcdctl(t, etcd, "put /zk/a 1")
	o.await("gets nothing new", "follow status")
	watches := callsAt(t, etcd, "Watch")
	runEtcdctl(t, etcd, "user add root:secret", "user grant-role root root", "auth enable")
	awaitEtcdctl(t, o.Members[0], "user name is empty", "get a --consistency s")
	if now := callsAt(t, etcd, "Watch"); now != watches {
		t.Errorf("the users have come with watch %d, want none after %d", now, watches)
	}
}

// The etcd has a user, and authentication off. okapi copies that, and then gets --root-password. Logins stay on.
func TestFollowEtcdKeepsLateRootPassword(t *testing.T) {
	etcd := startEtcdWith(t, "put a 1", "user add app:pw")
	o := startTrial(t, 1, "--follow-etcd", etcd.Client)
	o.restartWith("--root-password", "own")
	o.login = "--user root:own"
	o.await("equal at", "follow status")
	if o.Members[0].Logged("keep their passwords") == "" {
		t.Error("the log does not warn of the copied users")
	}
	runEtcdctl(t, etcd, "user add other:pw", "put b copied")
	o.restartWith() // Each connection begins with the users.
	runEtcdctl(t, etcd, "put c copied")
	awaitEtcdctl(t, o.Members[0], "copied", "--user root:own get c")
	if answer := tools.RunEtcdctl(t, o.Members[0], "", "get", "a"); !answer.Failed() {
		t.Errorf("a client without a login: %v", answer)
	}
	runEtcdctl(t, etcd, "user add root:theirs", "user grant-role root root", "auth enable")
	o.restartWith("--follow-etcd-user", "root:theirs")
	awaitEtcdctl(t, o.Members[0], "copied", "--user root:theirs get c")
}

// With --root-password, auth disable at the etcd lets no stranger in.
func TestFollowEtcdKeepsLoginsAfterDisable(t *testing.T) {
	etcd := startEtcdWith(t)
	cluster := harness.NewCluster(t, tools, 1, "--follow-etcd", etcd.Client, "--follow-etcd-user", "root:secret", "--root-password", "secret")
	o, at := trial{Cluster: cluster, t: t, login: asRoot}, cluster.Members[0]
	o.Start()
	o.await("equal at", "follow status")
	runEtcdctl(t, at, asRoot+"put a 2")
	runEtcdctl(t, etcd, "user add root:secret", "user grant-role root root", "user add copied:pw", "auth enable")
	awaitEtcdctl(t, at, "copied", asRoot+"user list")
	runEtcdctl(t, at, asRoot+"put a 3")
	runEtcdctl(t, etcd, asRoot+"auth disable")
	o.Terminate()
	o.Start() // Each connection begins with the users.
	runEtcdctl(t, etcd, "put a later")
	awaitEtcdctl(t, at, "later", asRoot+"get a")
	if answer := tools.RunEtcdctl(t, at, "", "get", "a"); !answer.Failed() {
		t.Errorf("a client without a login: %v", answer)
	}
}

// The flag on one member is enough, whichever leads.
func TestFollowEtcdKeepsLoginsOfAnotherMember(t *testing.T) {
	etcd := startEtcdWith(t)
	runEtcdctl(t, etcd, "user add root:secret", "user grant-role root root", "auth enable")
	o := trial{Cluster: harness.NewCluster(t, tools, 3, "--follow-etcd", etcd.Client, "--follow-etcd-user", "root:secret"), t: t, login: asRoot}
	strict, others := o.Members[2], o.Members[:2]
	harness.Set(strict, "--root-password", "secret")
	o.Start()
	o.await("equal at", "follow status")
	o.run("member move-leader " + strict.Name) // It stores its flags before it follows.
	awaitEtcdctl(t, strict, "OK", asRoot+"put a 2")
	o.Terminate()
	runEtcdctl(t, etcd, asRoot+"auth disable", "put a later")
	o.Members = others
	o.Start()
	awaitEtcdctl(t, others[0], "later", asRoot+"get a")
	if answer := tools.RunEtcdctl(t, others[0], "", "get", "a"); !answer.Failed() {
		t.Errorf("a client without a login: %v", answer)
	}
}

// The etcd does not get the headers of an HTTP client. It would prefer that client's token, which it does not know.
func TestFollowEtcdDropsClientHeaders(t *testing.T) {
	at := followWithLogins(t, 1, startEtcdWith(t)).Members[0]
	_, answer := sendURL(t, http.MethodPost, "http://"+at.Client+"/v3/auth/authenticate", `{"name":"root","password":"secret"}`)
	var login struct{ Token string }
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+at.Client+"/v3/kv/put", strings.NewReader(`{"key":"YQ=="}`))
	succeed(t, err, json.Unmarshal([]byte(answer), &login))
	request.Header.Set("Grpc-Metadata-Token", login.Token)
	response, err := http.DefaultClient.Do(request)
	succeed(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("the put returns %s", response.Status)
	}
}

// The socket may do everything, but okapi would undo its change of a copied user. After the cutover, it can make one.
func TestFollowEtcdRefusesUserChangesAtSocket(t *testing.T) {
	t.Parallel()
	o := followWithLogins(t, 1, startEtcdWith(t, "user add bob:pw", "role add app"))
	atSocket := func(line string) harness.Answer {
		return tools.RunOkapi(t, append(strings.Fields(line), "--endpoints", o.Members[0].DataDir+"/okapi.sock")...)
	}
	changes := []string{"user delete bob --yes", "role delete app --yes", "auth disable --yes"}
	for _, line := range changes {
		if answer := atSocket(line); !answer.Failed() || !strings.Contains(answer.Messages, "change them there") {
			t.Errorf("okapi %s: %v\nwant a refusal", line, answer)
		}
	}
	o.await("belong to this cluster now", "follow finish")
	for _, line := range changes {
		if answer := atSocket(line); answer.Failed() {
			t.Errorf("okapi %s after the cutover: %v", line, answer)
		}
	}
}

// The replaced etcd runs, and refuses okapi's password. okapi cannot see writes there, so it is not Healthy.
func TestFollowEtcdReportsRefusedLoginAtReplaced(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t)
	o := followWithLogins(t, 1, etcd)
	o.await("belong to this cluster now", "follow finish")
	succeed(t, errorOf((&sweep{trial: o, secure: true}).etcdClient([]*harness.Member{etcd}).UserChangePassword(t.Context(), "root", "new")))
	o.await("okapi cannot check it for writes", "status")
	o.want("--follow-etcd-password", "follow status")

	o.Terminate() // Without flags for it, another etcd may have its address.
	m := o.Members[0]
	harness.Set(m, "--follow-etcd", "")
	harness.Set(m, "--follow-etcd-user", "")
	before := callsAt(t, etcd, "Range")
	m.Start()
	waittest.Until(t, "okapi has tried in three rounds", func() bool { return callsAt(t, etcd, "Range") > before+3 })
	o.await("Healthy", "status")
}

// okapi requires logins whenever the etcd does, also after a time without them in which no user has changed.
func TestFollowEtcdAuthEnableAfterDisable(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t)
	o := followWithLogins(t, 1, etcd)
	at := o.Members[0]
	okapi := console{t, at, new(int)}
	runEtcdctl(t, etcd, asRoot+"auth disable")
	awaitEtcdctl(t, at, "OK", "put a open")
	runEtcdctl(t, etcd, "auth enable")
	okapi.etcdFails("", "put", "a", "stranger")
	awaitEtcdctl(t, at, "user name is empty", "get a --consistency s")
	console{t, etcd, new(int)}.wantEtcd("a\nopen", strings.Fields(asRoot+"get a")...)
	o.await("belong to this cluster now", "follow finish")
	okapi.etcdFails("user name is empty", "get", "a")
}

// The etcd has no copy of okapi's own users and roles. okapi copies nothing until none of them would be lost.
func TestFollowEtcdKeepsOwnUsers(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1", "user add root:secret", "user grant-role root root", "auth enable")
	o := trial{Cluster: harness.NewCluster(t, tools, 1, "--root-password", "secret"), t: t, login: asRoot}
	o.Start()
	at := o.Members[0]
	runEtcdctl(t, at, asRoot+"user add own:pw", asRoot+"role add ops")
	o.restartWith("--follow-etcd", etcd.Client, "--follow-etcd-user", "root:secret", "--follow-read-only")
	o.await(`the etcd lacks: user "own", role "ops". Create`, "follow status")
	awaitEtcdctl(t, at, "Error", asRoot+"get a")
	if line := at.Logged("restored from a backup"); line != "" {
		t.Errorf("there is no copy yet, and the log says: %s", line)
	}
	runEtcdctl(t, etcd, asRoot+"role add ops", asRoot+"user add own:pw")
	o.await("equal at", "follow status")
	runEtcdctl(t, etcd, asRoot+"user delete own") // It is a copy now.
	awaitEtcdctl(t, at, "user name not found", asRoot+"user get own")
}

// A first copy could not replace this user root. It must not begin, because a partial copy prevents backups.
func TestFollowEtcdRefusesRootWithoutPassword(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1", "put a 2", "put a 3",
		"user add root --no-password", "user grant-role root root", "user add admin:pw", "user grant-role admin root", "auth enable")
	o := trial{Cluster: harness.NewCluster(t, tools, 1, "--root-password", "secret"), t: t, login: asRoot}
	o.Start()
	runEtcdctl(t, o.Members[0], asRoot+"put /zk/app own", asRoot+"role add ops")
	o.restartWith("--follow-etcd", etcd.Client, "--follow-etcd-user", "admin:pw")
	o.await(`the etcd lacks: role "ops"`, "follow status")
	runEtcdctl(t, etcd, "--user admin:pw role add ops")
	o.await("--no-password on one side only", "follow status")
	o.await("Do this at the etcd. To do it here, first restart okapi", "follow status")
	o.Terminate()
	if answer := tools.RunOkapi(t, "snapshot", "status", o.Members[0].DataDir); !answer.Failed() || !strings.Contains(answer.Messages, "Last Raft entry: term") {
		t.Errorf("okapi snapshot status: %v\nwant a failure that ranks the directory", answer)
	}
	o.Members[0].Join(harness.Identity(o.Members[0])...)
	o.Start()
	awaitEtcdctl(t, o.Members[0], "own", asRoot+"get /zk/app")
}

// A role that a stranger has added at okapi must not keep the copy open after auth enable.
func TestFollowEtcdReplacesLaterOwnUsers(t *testing.T) {
	t.Parallel()
	o, etcd := startEtcdTrial(t)
	at := o.Members[0]
	runEtcdctl(t, at, "role add stray")
	runEtcdctl(t, etcd, "user add root:secret", "user grant-role root root", "auth enable")
	awaitEtcdctl(t, at, "user name is empty", "get a --consistency s")
	if line := at.Logged("okapi deletes its users and roles"); !strings.Contains(line, "roles=[stray]") {
		t.Errorf("the log does not name the role: %q", line)
	}
}

// A rollback does not wait for the users that only okapi has. It warns of them.
func TestWayBackWithOwnUsersToOpenEtcd(t *testing.T) {
	t.Parallel()
	o := startTrial(t, 1, "--follow-etcd", startEtcdWith(t, "put a 1", "user add theirs:pw").Client)
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], "user add own:pw")
	o.await("they replace okapi's", "follow undo")
	awaitEtcdctl(t, o.Members[0], "user name not found", "user get own")
	awaitEtcdctl(t, o.Members[0], "OK", "put a 2")
}
