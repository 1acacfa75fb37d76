package server

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestRootPassword: with --root-password, no client of any member gets in without a login, from the first one on. The
// user root keeps its first password. When somebody has turned authentication off, it stays off, and the log says so.
func TestRootPassword(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address, ownPeer, otherPeer := freeAddress(t), freeAddress(t), freeAddress(t)
		both := "initial-cluster=n1=http://" + ownPeer + ",n2=http://" + otherPeer
		own := []string{"data-dir=" + t.TempDir(), "name=n1", "listen-zookeeper=", "listen-client-urls=http://" + address, "listen-peer-urls=http://" + ownPeer, both, "bcrypt-cost=4", "root-password=secret"}
		other := load(t, "data-dir="+t.TempDir(), "name=n2", "listen-zookeeper=", "listen-client-urls=http://"+freeAddress(t), "listen-peer-urls=http://"+otherPeer, both, "bcrypt-cost=4", "root-password=secret")
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- RunOn(ctx, networkOf(t), other, slog.New(slog.DiscardHandler), make(greeting, 1)) }()
		put := &pb.PutRequest{Key: []byte("a")}
		loginNeeded := func(conn *grpc.ClientConn) (asRoot context.Context) {
			if _, err := pb.NewKVClient(conn).Put(t.Context(), put); err == nil || !strings.Contains(err.Error(), "user name is empty") {
				t.Errorf("a put without a login: %v", err)
			}
			root, err := pb.NewAuthClient(conn).Authenticate(t.Context(), &pb.AuthenticateRequest{Name: "root", Password: "secret"})
			must(t, err)
			asRoot = metadata.AppendToOutgoingContext(t.Context(), "token", root.Token)
			_, err = pb.NewKVClient(conn).Put(asRoot, put)
			must(t, err)
			return asRoot
		}
		runMember(t, address, own, func(conn *grpc.ClientConn) {
			_, err := pb.NewAuthClient(conn).AuthDisable(loginNeeded(conn), &pb.AuthDisableRequest{})
			must(t, err)
		})
		var log bytes.Buffer
		again := append(own[:len(own)-1:len(own)-1], "root-password=another")
		runMemberLogging(t, &log, address, again, func(conn *grpc.ClientConn) {
			_, err := pb.NewKVClient(conn).Put(t.Context(), put)
			must(t, err)
			_, err = pb.NewAuthClient(conn).AuthEnable(t.Context(), &pb.AuthEnableRequest{})
			must(t, err)
			loginNeeded(conn)
		})
		if !strings.Contains(log.String(), "to turn it on again, run etcdctl auth enable") {
			t.Errorf("with authentication turned off, the log says\n%s", &log)
		}
		stop()
		if err := <-ended; err != nil {
			t.Errorf("told to stop, the other member ended with %v", err)
		}
	})
}

// TestAuthStep: each step is what the state lacks. So a member can go on where it, or another one, has stopped.
func TestAuthStep(t *testing.T) {
	users := &state.Auth{}
	if c, is := nextAuthCommand(users, "hash").(*command.ChangeUser); !is || *c != (command.ChangeUser{Action: command.AddUser, Name: "root", PasswordHash: "hash"}) {
		t.Errorf("without users: %+v", c)
	}
	users.Users = []state.User{{Name: "root"}}
	if c, is := nextAuthCommand(users, "hash").(*command.ChangeUser); !is || *c != (command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"}) {
		t.Errorf("with a user root without its role: %+v", c)
	}
	users.Users[0].Roles = []string{"root"}
	if c, is := nextAuthCommand(users, "hash").(*command.SetAuth); !is || !c.Enabled || c.TokenKey == [command.TokenKeySize]byte{} {
		t.Errorf("with the user root: %+v", c)
	}
}
