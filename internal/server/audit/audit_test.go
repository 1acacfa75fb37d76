package audit

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// told returns the lines of the log after some commands have ended, without the times.
func told(t *testing.T, asJSON bool, c command.Caller, ended ...ending) (lines []string) {
	t.Helper()
	var out strings.Builder
	l := New(&out, asJSON, func() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 6_000_000, time.Local) }, slog.New(slog.DiscardHandler))
	for _, e := range ended {
		calls := 0
		l.WrapDone(c, e.cmd, func(state.Result, error) { calls++ })(e.result, e.err)
		if calls != 1 {
			t.Errorf("the caller of %v was told %d times", e.cmd.Kind(), calls)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.Run(ctx); err != nil {
		t.Error(err)
	}
	for line := range strings.Lines(out.String()) {
		_, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), map[bool]string{true: "Z\",", false: "2026-01-02 03:04:05,006 INFO audit.Slf4jAuditLogger: "}[asJSON])
		lines = append(lines, strings.ReplaceAll(rest, "\t", " "))
	}
	return lines
}

type ending struct {
	cmd    command.Command
	result state.Result
	err    error
}

func TestChangesOfZooKeeperClients(t *testing.T) {
	ann := command.Caller{Protocol: command.ZooKeeper, Session: 0x10, Identities: []command.Identity{{Scheme: "ip", ID: "10.0.0.1"}, {Scheme: "digest", ID: "ann:secret="}}}
	multi := &command.Multi{Ops: []command.Command{&command.Create{Path: "/b", Flags: command.FlagEphemeral}, &command.Check{Path: "/c"}, &command.Delete{Path: "/d"}}}
	got := told(t, false, ann,
		ending{cmd: &command.Create{Path: "/a"}},
		ending{cmd: &command.SetData{Path: "/a"}, result: state.Result{Code: state.NoAuth}},
		ending{cmd: &command.SetACL{Path: "/a", ACL: []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "ann:secret="}, {Perms: command.PermRead, Scheme: "world", ID: "anyone"}}}},
		ending{cmd: multi, result: state.Result{Body: &state.MultiResult{Codes: make([]state.Code, 3)}}},
		ending{cmd: multi, result: state.Result{Code: state.NoNode, Body: &state.MultiResult{Codes: []state.Code{state.OK, state.OK, state.NoNode}}}},
		ending{cmd: &command.DeleteTree{Path: "/t", Max: 9}},
		ending{cmd: &command.Delete{Path: "/stays", IfPossible: true}, result: state.Result{Body: &state.Unchanged{}}},
		ending{cmd: multi, result: state.Result{Body: &state.MultiResult{Codes: make([]state.Code, 3), Bodies: []any{&state.Unchanged{}, nil, nil}}}},
		ending{cmd: &command.OpenSession{}},
		ending{cmd: &command.Delete{Path: "/a"}, err: command.TimedOut},
		ending{cmd: &command.Create{Path: "/c", Flags: command.FlagContainer}},
		ending{cmd: &command.Create{Path: "/c", Flags: 99}},
		ending{cmd: &command.CloseSession{}},
	)
	const who = "session=0x10 user=10.0.0.1,ann ip=10.0.0.1 "
	want := []string{
		who + "operation=create znode=/a znode_type=persistent result=success",
		who + "operation=setData znode=/a result=failure reason=no auth",
		who + "operation=setAcl znode=/a acl=digest:ann:cdrwa,world:anyone:r result=success",
		who + "operation=create znode=/b znode_type=ephemeral result=success",
		who + "operation=delete znode=/d result=success",
		who + "operation=create znode=/b znode_type=ephemeral result=failure reason=no node",
		who + "operation=delete znode=/d result=failure reason=no node",
		who + "operation=deleteTree znode=/t result=success",
		who + "operation=delete znode=/d result=success",
		who + "operation=delete znode=/a result=failure reason=" + command.TimedOut.Error(),
		who + "operation=create znode=/c znode_type=container result=success",
		who + "operation=create znode=/c znode_type=99 result=success",
		who + "operation=closeSession result=success",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestLineOfJSON has a whole line, with its time in UTC.
func TestLineOfJSON(t *testing.T) {
	var out strings.Builder
	l := New(&out, true, func() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 6_000_000, time.FixedZone("", 3600)) }, slog.New(slog.DiscardHandler))
	l.Note(command.Caller{Protocol: command.Etcd, User: "ann", Remote: "10.0.0.1"}, nil, "operation", "moveLeader", "member", "a")
	l.flush()
	const want = `{"ts":"2026-01-02T02:04:05.006Z","user":"ann","ip":"10.0.0.1","operation":"moveLeader","member":"a","result":"success"}` + "\n"
	if out.String() != want {
		t.Errorf("the line is\n%s, want\n%s", &out, want)
	}
}

func TestChangesOfEtcdClients(t *testing.T) {
	bob := command.Caller{Protocol: command.Etcd, User: "bob", Identities: []command.Identity{{Scheme: "ip", ID: "10.0.0.2"}}}
	inner := &command.Txn{Success: []command.Command{&command.DeleteRange{Key: "c", End: "d"}}}
	txn := &command.Txn{Success: []command.Command{&command.Put{Key: "a"}, &command.Range{Key: "a"}, inner}, Failure: []command.Command{&command.Put{Key: "b"}}}
	got := told(t, true, bob,
		ending{cmd: &command.Put{Key: "x\ny"}},
		ending{cmd: txn, result: state.Result{Body: &state.TxnResult{Succeeded: true, Responses: []any{
			&state.PutResult{}, &state.RangeResult{}, &state.TxnResult{Succeeded: true, Responses: []any{&state.DeleteRangeResult{}}},
		}}}},
		ending{cmd: txn, result: state.Result{Body: &state.TxnResult{Responses: []any{&state.PutResult{}}}}},
		ending{cmd: txn, result: state.Result{Body: &state.TxnResult{Succeeded: true}}}, // which has no results
		ending{cmd: txn, result: state.Result{Code: state.PermissionDenied}},
		ending{cmd: &command.ChangeUser{Action: command.GrantRole, Name: "ann", Role: "root", PasswordHash: "secret"}},
		ending{cmd: &command.ChangeMembers{Changes: []command.MemberChange{{Action: command.AddMember, ID: 10, PeerURLs: []string{"http://a:1"}}}}},
		ending{cmd: &command.Edit{Items: []command.EditItem{{Node: true, Name: "/n", KeepData: true}, {Name: "k", Data: []byte{}}, {Node: true, Name: "/m", Remove: true}}}},
		ending{cmd: &command.Edit{Items: []command.EditItem{
			{Name: "l", KeepData: true, DropLease: true}, {Node: true, Name: "/t", KeepData: true, TTL: 5},
		}}},
		ending{cmd: &command.Forget{Name: "k"}}, ending{cmd: &command.Forget{Node: true, Name: "/n", Deep: true}},
	)
	const who, done = `"user":"bob","ip":"10.0.0.2","operation":`, `,"result":"success"}`
	want := []string{
		who + `"put","key":"x\ny"` + done,
		who + `"put","key":"a"` + done,
		who + `"delete","key":"c","range_end":"d"` + done,
		who + `"put","key":"b"` + done,
		who + `"put","key":"a","result":"failure","reason":"` + state.PermissionDenied.String() + `"}`,
		who + `"delete","key":"c","range_end":"d","result":"failure","reason":"` + state.PermissionDenied.String() + `"}`,
		who + `"put","key":"b","result":"failure","reason":"` + state.PermissionDenied.String() + `"}`,
		who + `"grantRole","name":"ann","role":"root"` + done,
		who + `"addMember","member":"a","peer_urls":"http://a:1"` + done,
		who + `"set","key":"k"` + done,
		who + `"delete","znode":"/m"` + done,
		who + `"set","key":"l"` + done,
		who + `"set","znode":"/t"` + done,
		who + `"forget","key":"k"` + done,
		who + `"forgetTree","znode":"/n"` + done,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for want, c := range map[string]command.Caller{
		"user=root from=unix-socket operation=put key=a result=success": {Identities: []command.Identity{{Scheme: "local", ID: "root"}}, Remote: "unix-socket"},
		// This is so while older members do not support identities.
		"user=10.0.0.2 ip=10.0.0.2 operation=put key=a result=success": {Protocol: command.Etcd, Remote: "10.0.0.2"},
		"user=super,ann ip=10.0.0.2 operation=put key=a result=success": {
			Protocol: command.ZooKeeper, Identities: []command.Identity{{Scheme: "super", ID: "hash"}, {Scheme: command.SchemeAnySASL, ID: "all"}, {Scheme: "sasl", ID: "ann"}}, Remote: "10.0.0.2",
		},
		"from=unix-socket operation=put key=a result=success": {Protocol: command.Etcd, Remote: "unix-socket"},
	} {
		if lines := told(t, false, c, ending{cmd: &command.Put{Key: "a"}}); !slices.Equal(lines, []string{want}) {
			t.Errorf("%q, want %s", lines, want)
		}
	}
	if lines := told(t, false, command.Caller{}, ending{cmd: &command.Put{Key: "a"}}); len(lines) > 0 {
		t.Errorf("okapi's own command is in the log: %q", lines)
	}
}

// full is a disk without space.
type full struct{}

func (full) Write([]byte) (int, error) { return 0, errors.New("no space") }

// TestLostLines: if the audit log lacks changes, the log of the member says so.
func TestLostLines(t *testing.T) {
	var log strings.Builder
	l := New(full{}, false, time.Now, slog.New(slog.NewTextHandler(&log, nil)))
	put := func() {
		l.WrapDone(command.Caller{Protocol: command.Etcd}, &command.Put{Key: "a"}, func(state.Result, error) {})(state.Result{}, nil)
	}
	put()
	put()
	l.flush()
	l.waiting.Write(make([]byte, waitingMax+1))
	put()
	l.flush()
	for _, want := range []string{`cannot be written: look at its disk" changes=2 error="no space"`, `its disk is too slow" changes=1`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, &log)
		}
	}
}
