package server

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// zooServer is a server of a zoo.cfg that can have the list of all servers or none.
type zooServer struct {
	*seeker
	dir, zooKeeper string
}

// startZoo starts a server with these server lines.
func (s *zooServer) startZoo(t *testing.T, number int, servers string) {
	t.Helper()
	s.run(t, s.configure(t, number, servers))
}

// configure writes the files of a server with these server lines, and returns its configuration.
func (s *zooServer) configure(t *testing.T, number int, servers string) config.Config {
	t.Helper()
	text := fmt.Sprintf("dataDir=%s\nadmin.enableServer=false\nclientPort=%s\nclientPortAddress=127.0.0.1\n%s", s.dir, strings.TrimPrefix(s.zooKeeper, "127.0.0.1:"), servers)
	for name, content := range map[string]string{"zoo.cfg": text, "myid": fmt.Sprint(number)} {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.LoadZooKeeper(filepath.Join(s.dir, "zoo.cfg"), []string{"OKAPI_LISTEN_CLIENT_URLS=http://" + s.client}, os.ReadFile)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// TestServersThatWereAlone: servers of a zoo.cfg were started once without a list. The second one has data. With a
// list, the others join it, and it has its own number. The third one has data too: it keeps them and does not start.
func TestServersThatWereAlone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := &restoredMembers{t: t}
		var all [3]zooServer
		list := ""
		for i := range all {
			all[i] = zooServer{seeker: seek(t, "", "127.0.0.1"), dir: t.TempDir(), zooKeeper: freeAddress(t)}
			r.members[i] = all[i].seeker
			list += fmt.Sprintf("server.%d=%s:1\n", i+1, all[i].peer)
			all[i].startZoo(t, i+1, "")
			r.serve(i + 1)
		}
		r.put(2, "a")
		r.put(3, "b")
		for i := range all {
			if err := all[i].stop(); err != nil {
				t.Fatal(err)
			}
		}
		before := begun(t, filepath.Join(all[1].dir, "okapi"))
		all[1].startZoo(t, 2, list)
		r.serve(2)
		if now := begun(t, filepath.Join(all[1].dir, "okapi")); now.ClusterID != before.ClusterID || now.Directory != before.Directory {
			t.Errorf("its directory was %+v, and is %+v", before, now)
		}
		all[0].startZoo(t, 1, list)
		r.serve(1)
		if !r.has(1, "a") || !r.has(2, "a") {
			t.Error("the ensemble lacks the data of the second server")
		}
		if got := membersAt(t, all[1].client); !strings.Contains(strings.Join(got, " "), "server.2 http://"+all[1].peer) {
			t.Errorf("its members are %q", got)
		}
		all[2].startZoo(t, 3, list)
		if err := await(t, all[2].ended); err == nil || !strings.Contains(err.Error(), "Keep both") {
			t.Errorf("a server with other data: %v", err)
		}
		if m, err := stateIn(filepath.Join(all[2].dir, "okapi")); err != nil || !strings.Contains(boot.Describe(m.View()), "1 keys") {
			t.Errorf("its data cannot be read: %v", err)
		}
	})
}

// TestOtherDataAtTheSameMoment: two servers with different data get a list of both, and start at the same moment. So
// neither can ask the other one before it opens its ports. They do not both serve.
func TestOtherDataAtTheSameMoment(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := &restoredMembers{t: t}
		var all [2]zooServer
		list := ""
		for i := range all {
			all[i] = zooServer{seeker: seek(t, "", "127.0.0.1"), dir: t.TempDir(), zooKeeper: freeAddress(t)}
			r.members[i] = all[i].seeker
			list += fmt.Sprintf("server.%d=%s:1\n", i+1, all[i].peer)
			all[i].startZoo(t, i+1, "")
			r.serve(i + 1)
			r.put(i+1, fmt.Sprint(i))
			if err := all[i].stop(); err != nil {
				t.Fatal(err)
			}
		}
		var members [2]*member
		for i := range all {
			cfg := all[i].configure(t, i+1, list)
			members[i] = built(t, cfg, networkOf(t))
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for i, m := range members {
			ready, ended := make(greeting, 1), make(chan error, 1)
			all[i].ready, all[i].ended, m.out = ready, ended, ready
			go func() { ended <- m.run(ctx) }()
		}
		serving := 0
		for i := range all {
			select {
			case <-all[i].ready:
				serving++
				defer func() { stop(); <-all[i].ended }()
			case err := <-all[i].ended:
				if err == nil || !strings.Contains(err.Error(), "Keep both") {
					t.Errorf("a server with other data: %v", err)
				}
			}
		}
		if serving == len(all) {
			t.Error("both serve, each with its own data")
		}
	})
}

// TestOtherDataWhileMostWereDown: a server with data gets the list while the others are down, so it serves alone. The
// others are an ensemble with other data. When they are back, the server ends, and does not start beside them.
func TestOtherDataWhileMostWereDown(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := &restoredMembers{t: t}
		var all [3]zooServer
		list := ""
		for i := range all {
			all[i] = zooServer{seeker: seek(t, "", "127.0.0.1"), dir: t.TempDir(), zooKeeper: freeAddress(t)}
			r.members[i] = all[i].seeker
			list += fmt.Sprintf("server.%d=%s:1\n", i+1, all[i].peer)
		}
		for _, number := range []int{1, 2} {
			all[number-1].startZoo(t, number, "")
			r.serve(number)
			r.put(number, fmt.Sprint(number))
			if err := all[number-1].stop(); err != nil {
				t.Fatal(err)
			}
		}
		startMost := func() {
			for _, number := range []int{1, 3} {
				all[number-1].startZoo(t, number, list)
			}
			r.serve(1)
			r.serve(3)
		}
		startMost()
		all[0].log.Wait(t, "a member votes now") // server.3, which may not have published its name yet
		for _, number := range []int{1, 3} {
			if err := all[number-1].stop(); err != nil {
				t.Fatal(err)
			}
		}
		all[1].startZoo(t, 2, list)
		r.serve(2)
		startMost()
		for range 2 {
			if err := await(t, all[1].ended); err == nil || !strings.Contains(err.Error(), "Keep both") {
				t.Errorf("the server with other data: %v", err)
			}
			all[1].startZoo(t, 2, list)
		}
		if !r.has(1, "1") || r.has(3, "2") {
			t.Error("the ensemble has not kept its data")
		}
	})
}

// TestImportedServerGetsOthers: a server was alone with the data of a backup. With a list, it has its number there, and
// the others join it.
func TestImportedServerGetsOthers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		for _, number := range []int{1, 2} {
			r := &restoredMembers{t: t}
			var all [2]zooServer
			list := ""
			for i := range all {
				all[i] = zooServer{seeker: seek(t, "", "127.0.0.1"), dir: t.TempDir(), zooKeeper: freeAddress(t)}
				r.members[i] = all[i].seeker
				list += fmt.Sprintf("server.%d=%s:1\n", i+1, all[i].peer)
			}
			first := &all[number-1]
			if err := boot.Restore(first.configure(t, number, ""), config.Backup{Path: snapshotOf(t, "a")}, io.Discard); err != nil {
				t.Fatal(err)
			}
			first.startZoo(t, number, "")
			r.serve(number)
			awaitNewestLevel(t, first.client)
			if err := first.stop(); err != nil {
				t.Fatal(err)
			}
			first.startZoo(t, number, list)
			r.serve(number)
			all[2-number].startZoo(t, 3-number, list)
			r.serve(3 - number)
			if !r.has(3-number, "a") {
				t.Errorf("server %d lacks the data", 3-number)
			}
		}
	})
}

// TestServersLoseTheirPeersFiles: servers of an ensemble stay in it without the file okapi.peers, whether their zoo.cfg
// names the others or not. With a damaged one, they do not start.
func TestServersLoseTheirPeersFiles(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := &restoredMembers{t: t}
		all, lines := ensembleOf(t, r)
		r.put(1, "a")
		must(t, all[0].stop(), all[1].stop(), all[2].stop())
		for i := range all {
			folder := filepath.Join(all[i].dir, "okapi")
			before, file := begun(t, folder), filepath.Join(folder, "okapi.peers")
			must(t, os.WriteFile(file, []byte("x"), 0o600))
			all[i].startZoo(t, i+1, strings.Join(lines[:], ""))
			if err := await(t, all[i].ended); err == nil || !strings.Contains(err.Error(), "okapi.peers is damaged") {
				t.Errorf("server %d, with a damaged file: %v", i+1, err)
			}
			if now := begun(t, folder); now != before {
				t.Errorf("server %d was %+v, and is %+v", i+1, before, now)
			}
			must(t, os.Remove(file))
		}
		all[0].startZoo(t, 1, "")
		all[1].startZoo(t, 2, "")
		all[2].startZoo(t, 3, strings.Join(lines[:], ""))
		for i := range all {
			r.serve(i + 1)
			if members := membersAt(t, all[i].client); len(members) != 3 || !r.has(i+1, "a") {
				t.Errorf("server %d has the members %q, or lacks the data", i+1, members)
			}
		}
	})
}
