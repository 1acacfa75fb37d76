package conformance

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// adminAnswer is an answer of an AdminServer.
type adminAnswer struct {
	status int
	kind   string
	header http.Header
	body   string
	// fields are the types of the values in a JSON object, by their paths. Where both servers must have the same value,
	// it is the value itself.
	fields map[string]string
}

// askAdmin sends a request as the superuser.
func askAdmin(t *testing.T, method, url, body string) adminAnswer {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "digest super:secret")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	a := adminAnswer{answer.StatusCode, answer.Header.Get("Content-Type"), answer.Header, string(text), map[string]string{}}
	var value any
	if a.kind == "application/json" {
		if err := json.Unmarshal(text, &value); err != nil {
			t.Errorf("%s: %v: %s", url, err, text)
		}
		a.flatten("", value)
	}
	return a
}

// equalFields are the fields whose values must be equal when both servers have done the same.
var equalFields = regexp.MustCompile(`^\.(command|error|read_only|tracemask|is_leader|leader_ip|num_.*|client_port_listen_backlog|tick_time|.*_session_timeout|max_client_cnxns|synced_observers|voting|zabstate|` +
	`server_stats\.(server_state|num_alive.*|outstanding_requests)|server_state|global_sessions|ephemerals_count|watch_count|current_config.*learner_type)$`)

// flatten records the fields of a value. Ids, addresses and positions in lists are not part of a path.
func (a *adminAnswer) flatten(path string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for name, one := range v {
			if regexp.MustCompile(`^[0-9]{3,}$`).MatchString(name) {
				name = "ID"
			}
			a.flatten(path+"."+name, one)
		}
	case []any:
		a.fields[path] = "list"
		for _, one := range v {
			a.flatten(path+"[]", one)
		}
	default:
		a.fields[path] = fmt.Sprintf("%T", v)
		if equalFields.MatchString(path) {
			a.fields[path] = fmt.Sprint(v)
		}
	}
}

// adminDifferences are the fields that differ, with the reasons. docs/compat/zookeeper.md lists them.
var adminDifferences = []struct{ command, field, why string }{
	{"configuration", `secure_client_port|data_dir_size|data_log_size|peer_type`, "more than ZooKeeper tells here; its word conf has them"},
	{"dump", `expiry_time_to_session_ids.*`, "ZooKeeper's followers do not know it, and its leaders also list times without sessions"},
	{"environment|system_properties", `.*`, "what Java is, and not okapi"},
	{"initial_configuration", `initial_configuration`, "only a ZooKeeper alone knows it"},
	{"monitor", `.*`, "compared below"},
	{"hash", `digests.*`, "there is one after the first transactions, and not only after 128"},
	{"observers", `observers\[\]\..*(packets|requests|last_zxid|bytes).*`, "okapi counts bytes, not packets"},
	{"stats|server_stats", `server_stats\.(fsync_threshold_exceed_count|non_mtls.*)`, "not measured"},
	{"zabstate", `(quorum|election)_address\..*reachable.*`, "okapi does not try it"},
	{"restore", `(created|changed|removed|left|left_examples|undo).*`, "okapi says what was done"},
	{"leader", `is_leader`, "okapi always has it"},
}

// compareAdmin compares two answers to a command.
func compareAdmin(t *testing.T, command string, theirs, ours adminAnswer) {
	t.Helper()
	if theirs.status != ours.status || theirs.kind != ours.kind {
		t.Errorf("%s: ZooKeeper answers with %d %s, okapi with %d %s", command, theirs.status, theirs.kind, ours.status, ours.kind)
	}
	known := func(field string) bool {
		for _, d := range adminDifferences {
			if regexp.MustCompile("^("+d.command+")$").MatchString(command) && regexp.MustCompile(`^\.(`+d.field+`)$`).MatchString(field) {
				return true
			}
		}
		return false
	}
	for field, value := range theirs.fields {
		if ours.fields[field] != value && !known(field) {
			t.Errorf("%s: the field %s is %s at ZooKeeper, and %q at okapi", command, field, value, ours.fields[field])
		}
	}
	for field := range ours.fields {
		if _, there := theirs.fields[field]; !there && !known(field) {
			t.Errorf("%s: only okapi has the field %s", command, field)
		}
	}
}

// visit makes a client do things that commands report: it opens a session, with an ephemeral znode and a watch.
func visit(t *testing.T, server *harness.Member) {
	t.Helper()
	c, _, err := zk.Connect([]string{server.ZooKeeper}, 20*time.Second, zk.WithLogInfo(false))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	open := zk.WorldACL(zk.PermAll)
	for _, node := range []struct {
		path  string
		flags int32
	}{{"/app", 0}, {"/app/a", 0}, {"/app/mine", zk.FlagEphemeral}} {
		if _, err := c.Create(node.path, []byte("1"), node.flags, open); err != nil {
			t.Fatalf("create %s: %v", node.path, err)
		}
	}
	if _, _, _, err := c.GetW("/app/a"); err != nil {
		t.Fatal(err)
	}
}

var link = regexp.MustCompile(`<a href="/commands/([a-z_]+)">([a-z_]+)</a>`)

// compareCommands gets the list of commands from a real ZooKeeper, and compares the answers of both servers to each of
// them.
func compareCommands(t *testing.T, theirs, ours string) {
	list := askAdmin(t, "GET", theirs, "").body
	if other := askAdmin(t, "GET", ours, "").body; other != list {
		t.Errorf("okapi lists\n%s\nand ZooKeeper\n%s", other, list)
	}
	for _, found := range link.FindAllStringSubmatch(list, -1) {
		command := found[1]
		method, arguments := "GET", ""
		switch command {
		case "restore":
			continue // see TestAdminServerSnapshots
		case "snapshot":
			arguments = "?streaming=false"
		case "set_trace_mask":
			arguments = "?traceMask=7"
		}
		compareAdmin(t, command, askAdmin(t, method, theirs+"/"+command+arguments, ""), askAdmin(t, method, ours+"/"+command+arguments, ""))
	}
	for _, wrong := range []string{"nosuch", "ruok/", "set_trace_mask", "set_trace_mask?traceMask=x"} {
		compareAdmin(t, wrong, askAdmin(t, "GET", theirs+"/"+wrong, ""), askAdmin(t, "GET", ours+"/"+wrong, ""))
	}
	for _, short := range []string{"conf", "config", "crst", "cons", "env", "envi", "gtmk", "icfg", "isro", "lsnp", "lead", "mntr", "orst", "obsr", "srvr", "stmk", "snap", "srst", "stat", "sysp", "wchs", "wchc", "wchp"} {
		if a, b := nameOf(t, theirs+"/"+short), nameOf(t, ours+"/"+short); a != b {
			t.Errorf("%s is %s at ZooKeeper, and %s at okapi", short, a, b)
		}
	}
}

// nameOf returns the name of the command that a server runs for a URL. Snapshots are refused if they come too fast.
func nameOf(t *testing.T, url string) (name string) {
	t.Helper()
	waittest.Until(t, url+" is not refused as too fast", func() bool {
		a := askAdmin(t, "GET", url, "")
		name = a.fields[".command"]
		return a.status != http.StatusTooManyRequests
	})
	return name
}

// TestAdminServer compares all commands of the AdminServers of a real ZooKeeper and okapi: for single servers, and for
// the leaders and followers of ensembles.
func TestAdminServer(t *testing.T) {
	jars := harness.RequireJars(t)
	t.Run("alone", func(t *testing.T) {
		real, okapi := harness.NewZooKeeper(t, jars), harness.NewZooKeeper(t, jars)
		theirs, ours := harness.OpenAdminServer(real), harness.OpenAdminServer(okapi)
		harness.ReplaceByOkapi(okapi, tools)
		for _, m := range []*harness.Member{real, okapi} {
			m.Start()
			m.WaitReady()
			visit(t, m)
		}
		compareCommands(t, theirs, ours)
	})
	t.Run("ensemble", func(t *testing.T) {
		var urls [2]map[string]string // by mode
		for i := range urls {
			c := harness.NewEnsemble(t, jars, 3)
			observe(t, c)
			at := make([]string, len(c.Members))
			for j, m := range c.Members {
				if at[j] = harness.OpenAdminServer(m); i == 1 {
					harness.ReplaceByOkapi(m, tools)
				}
			}
			c.Start()
			urls[i] = map[string]string{}
			for j, m := range c.Members {
				urls[i][m.Mode()] = at[j]
			}
			visit(t, c.Leader())
		}
		for _, mode := range []string{"leader", "follower", "observer"} {
			t.Run(mode, func(t *testing.T) { compareCommands(t, urls[0][mode], urls[1][mode]) })
		}
	})
}

// TestAdminServerSnapshots restores a snapshot of each server at the other one.
func TestAdminServerSnapshots(t *testing.T) {
	jars := harness.RequireJars(t)
	members := []*harness.Member{harness.NewZooKeeper(t, jars), harness.NewZooKeeper(t, jars)}
	urls := []string{harness.OpenAdminServer(members[0]), harness.OpenAdminServer(members[1])}
	harness.ReplaceByOkapi(members[1], tools)
	client := func(m *harness.Member) *zk.Conn {
		t.Helper()
		c, _, err := zk.Connect([]string{m.ZooKeeper}, 20*time.Second, zk.WithLogInfo(false))
		if err == nil {
			err = c.AddAuth("digest", []byte("ann:pw"))
		}
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for i, m := range members {
		m.Start()
		m.WaitReady()
		c := client(m)
		for j := range 300 {
			if _, err := c.Create(fmt.Sprintf("/%d-%03d", i, j), []byte{byte(j)}, 0, zk.DigestACL(zk.PermAll, "ann", "pw")); err != nil {
				t.Fatal(err)
			}
		}
		c.Close()
	}
	var snapshots [2]string
	for i := range members {
		taken := askAdmin(t, "GET", urls[i]+"/snapshot", "")
		snapshots[i] = taken.body
		if taken.status != http.StatusOK || taken.kind != "application/octet-stream" || taken.header.Get("Snapshot_size") != fmt.Sprint(len(taken.body)) || !strings.HasPrefix(taken.header.Get("Last_zxid"), "0x") {
			t.Fatalf("server %d answers %d %v", i, taken.status, taken.header)
		}
	}
	for i, taken := range snapshots {
		if given := askAdmin(t, "POST", urls[1-i]+"/restore", taken); given.status != http.StatusOK || given.fields[".last_zxid"] != "float64" {
			t.Fatalf("server %d does not take it: %d %s", 1-i, given.status, given.body)
		}
		c := client(members[1-i]) // A ZooKeeper drops the sessions that it had.
		names, _, err := c.Children("/")
		if slices.Sort(names); err != nil || len(names) != 301 || names[0] != fmt.Sprintf("%d-000", i) {
			t.Errorf("server %d has %d znodes at the root: %.99v, %v", 1-i, len(names), names, err)
		}
		if list, _, err := c.GetACL(fmt.Sprintf("/%d-007", i)); err != nil || list[0].ID != zk.DigestACL(zk.PermAll, "ann", "pw")[0].ID {
			t.Errorf("the access list is %v, %v", list, err)
		}
		c.Close()
	}
	if mismatches := askAdmin(t, "GET", urls[0]+"/monitor", ""); !strings.Contains(mismatches.body, `"digest_mismatches_count" : 0`) {
		t.Error("ZooKeeper finds another digest than okapi says")
	}
}
