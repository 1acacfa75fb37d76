package server

import (
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// answering opens a port where each connection gets an answer after its first four bytes, and is closed.
func answering(t *testing.T, answer string) (port string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() }) // Nobody waits for it.
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			if answer != "" {
				_, _ = io.ReadFull(conn, make([]byte, len("srvr"))) // The test sees whether the answer counts.
				_, _ = io.WriteString(conn, answer)
			}
			_ = conn.Close()
		}
	}()
	_, port, _ = net.SplitHostPort(l.Addr().String())
	return port
}

// TestImportWhileOthersRun: an import is refused while another server of the ensemble is a ZooKeeper that runs, at its
// port for clients or for elections. Servers that do not run or are okapi do not count.
func TestImportWhileOthersRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("../interop/zkfile/testdata")))
	must(t, os.WriteFile(dir+"/myid", []byte("1"), 0o600))
	silent, err := net.Listen("tcp", "127.0.0.1:0") // The kernel accepts connections, and nobody reads or answers.
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	_, elections, _ := net.SplitHostPort(silent.Addr().String())
	_, own, _ := net.SplitHostPort(freeAddress(t))
	_, free, _ := net.SplitHostPort(freeAddress(t))
	clients := answering(t, "Zookeeper version: 3.8.0-5a02a05eddb59aee6ac762f7ea82e92a68eb9c0f, built on 2022-02-25\nMode: leader\n")
	servers := []string{
		fmt.Sprintf("server.1=127.0.0.1:1:%s;%s", free, own),
		fmt.Sprintf("server.2=127.0.0.1:2:%s;%s", free, clients),
		fmt.Sprintf("server.3=127.0.0.1:3:%s;%s", elections, free),
		fmt.Sprintf("server.4=127.0.0.1:4:%s;%s", free, answering(t, "Zookeeper version: "+zooKeeperVersion+"1.0.0, built on 2026-01-02\nMode: leader\n")),
		fmt.Sprintf("server.5=127.0.0.1:5:%s;%s", answering(t, ""), free), // a proxy with nothing behind it
	}
	load := func(servers ...string) (config.Config, config.Backup) {
		t.Helper()
		must(t, os.WriteFile(dir+"/zoo.cfg", []byte("admin.enableServer=false\ndataDir="+dir+"\n"+strings.Join(servers, "\n")), 0o600))
		cfg, from, err := config.ImportZooKeeper(dir+"/zoo.cfg", "dataDir", nil, os.ReadFile)
		must(t, err)
		return cfg, from
	}
	cfg, from := load(servers...)
	err = boot.Restore(cfg, from, io.Discard)
	for _, want := range []string{"127.0.0.1:" + clients + " (server.2)", "127.0.0.1:" + elections + " (server.3)", "stop all servers of the ensemble first"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("while two ZooKeepers run: %v, want %q", err, want)
		}
	}
	if err != nil && (strings.Contains(err.Error(), "server.4") || strings.Contains(err.Error(), "server.5")) {
		t.Errorf("okapi, or nothing, is taken for a ZooKeeper: %v", err)
	}
	cfg, from = load(slices.Delete(servers, 1, 3)...)
	must(t, boot.Restore(cfg, from, io.Discard))
}
