package server

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/admin/timeline"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// A change is in the audit log when the member has stopped. It has the address of the client as soon as all members can
// forward that. A log that cannot be written does not keep the member from serving.
func TestAuditLog(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "audit.log")
		for _, name := range []string{file, filepath.Join(t.TempDir(), "none", "audit.log")} {
			address := freeAddress(t)
			flags := []string{"data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t), "audit-log=" + name}
			runMember(t, address, flags, func(conn *grpc.ClientConn) {
				waittest.Until(t, "the audit log has the address of the client", func() bool {
					if _, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("a")}); err != nil {
						t.Fatal(err)
					}
					text, _ := os.ReadFile(file)
					return name != file || strings.Contains(string(text), "ip=")
				})
				if _, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("last")}); err != nil {
					t.Error(err)
				}
			})
		}
		if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), "user=127.0.0.1\tip=127.0.0.1\toperation=put\tkey=last\tresult=success\n") {
			t.Errorf("the audit log is %q, %v", text, err)
		}
	})
}

// TestAuditIsWhole: notes and commands that were refused are in the audit log when the function that ends it returns.
// Without an audit log, nothing happens.
func TestAuditIsWhole(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit.log")
	m := &member{Member: &boot.Member{Config: load(t), Log: slog.New(slog.DiscardHandler), Clock: clock.NewManual(time.Unix(1_700_000_000, 0))}}
	m.clientEvents.Timeline = timeline.New("n1", m.Clock.Now)
	who := command.Caller{Protocol: command.ZooKeeper, Remote: "10.0.0.1", Session: 5, Identities: []command.Identity{{Scheme: "digest", ID: "ann"}}}
	for _, m.Config.AuditLog = range []string{"", file} {
		var o replica.Options
		m.openAudit(&o)
		if (o.OnSubmit != nil) != (m.Config.AuditLog != "") {
			t.Errorf("with the audit log %q, commands are reported: %v", m.Config.AuditLog, o.OnSubmit != nil)
		}
		end := m.runAudit()
		m.noteAudit(who, nil, "operation", "moveLeader", "member", "n2")
		m.noteRefused(who, &command.Delete{Path: "/a"}, errors.New("no space"))
		end()
	}
	const begin = "2023-11-14 22:13:20,000 INFO audit.Slf4jAuditLogger: session=0x5\tuser=ann\tip=10.0.0.1\toperation="
	want := begin + "moveLeader\tmember=n2\tresult=success\n" + begin + "delete\tznode=/a\tresult=failure\treason=no space\n"
	if text, err := os.ReadFile(file); err != nil || string(text) != want {
		t.Errorf("the audit log is\n%q, %v; want\n%q", text, err, want)
	}
}

// TestAuditOfRefusals: the audit log also has changes that are refused before they become commands, and changes of the
// leader, with the client, the operation and the reason.
func TestAuditOfRefusals(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		file, address := filepath.Join(t.TempDir(), "audit.log"), freeAddress(t)
		flags := []string{"data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t), "audit-log=" + file, "bcrypt-cost=4"}
		runMember(t, address, flags, func(conn *grpc.ClientConn) {
			ctx, users, upkeep := t.Context(), pb.NewAuthClient(conn), pb.NewMaintenanceClient(conn)
			status, err := upkeep.Status(ctx, &pb.StatusRequest{})
			if err != nil {
				t.Fatal(err)
			}
			_, moved := upkeep.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: status.Leader})
			_, large := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("large"), Value: make([]byte, 7<<18)})
			_, err = users.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "secret"})
			if err == nil {
				_, err = users.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "root"})
			}
			if err == nil {
				_, err = users.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
			}
			if err == nil {
				_, err = users.AuthEnable(ctx, &pb.AuthEnableRequest{})
			}
			_, refused := users.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "eve", Password: "secret"})
			if err != nil || moved != nil || large == nil || refused == nil {
				t.Errorf("users: %v, the leader: %v, a large value: %v, a caller without rights: %v", err, moved, large, refused)
			}
			if text := post(t, address, `{"items":[{"name":"a","value":"b"}]}`); !strings.Contains(text, "unauthenticated") {
				t.Errorf("an edit without rights: %s", text)
			}
		})
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{
			"ip=127.0.0.1\toperation=moveLeader\tmember=", "\tresult=success\n",
			"ip=127.0.0.1\toperation=put\tkey=large\tresult=failure\treason=request is too large\n",
			"ip=127.0.0.1\toperation=addUser\tname=eve\tresult=failure\treason=user name is empty\n",
			"ip=127.0.0.1\toperation=edit\tresult=failure\treason=authentication is on\n",
		} {
			if !strings.Contains(string(text), want) {
				t.Errorf("the audit log lacks %q:\n%s", want, text)
			}
		}
	})
}
