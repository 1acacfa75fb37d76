package server

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestFirstOfAnEnsemble: with standaloneEnabled=false, other servers can join a single server, which they reach at the
// address in its file. The same works for a server that has begun without this setting.
func TestFirstOfAnEnsemble(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		dir, peer, client := t.TempDir(), freeAddress(t), freeAddress(t)
		for _, grows := range []string{"true", "false"} {
			text := fmt.Sprintf("dataDir=%s\nadmin.enableServer=false\nstandaloneEnabled=%s\nserver.1=%s:1;%s\n", dir, grows, peer, freeAddress(t))
			for name, content := range map[string]string{"/zoo.cfg": text, "/myid": "1"} {
				if err := os.WriteFile(dir+name, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			cfg, err := config.LoadZooKeeper(dir+"/zoo.cfg", []string{"OKAPI_LISTEN_CLIENT_URLS=http://" + client}, os.ReadFile)
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithCancel(t.Context())
			ready, ended := make(greeting, 1), make(chan error, 1)
			go func() { ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.DiscardHandler), ready) }()
			await(t, ready)
			if grows == "false" {
				waitForURL(t, client, "http://"+peer)
			}
			stop()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
	})
}

// waitForURL waits until the cluster has a peer URL for its only member.
func waitForURL(t *testing.T, client, want string) {
	t.Helper()
	conn := dialEtcd(t, client)
	defer conn.Close()
	waittest.Eventually(t, "the member is known at "+want, func() string {
		list, err := pb.NewClusterClient(conn).MemberList(t.Context(), &pb.MemberListRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if urls := list.GetMembers()[0].GetPeerURLs(); !slices.Equal(urls, []string{want}) {
			return fmt.Sprint("it is known at ", urls)
		}
		return ""
	})
}
