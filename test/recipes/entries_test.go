package recipes_test

import (
	"errors"
	"fmt"
	"io"
	"log"
	"strings"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// These functions look at the servers with other clients than those of package recipes.

func (s site) etcd() *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: []string{s.address}}))
}

func (s site) zooKeeper() *zk.Conn {
	conn, _, err := zk.Connect([]string{s.address}, patience, zk.WithLogger(log.New(io.Discard, "", 0)))
	ok(s.t, err)
	return conn
}

// entries returns the paths of the entries below a folder, which ends with a slash.
func (s site) entries(folder string) (paths []string) {
	if s.scheme == "etcd" {
		c := s.etcd()
		defer c.Close()
		for _, kv := range must(c.Get(s.ctx, s.prefix+folder, clientv3.WithPrefix())).Kvs {
			if kv.Lease != 0 {
				paths = append(paths, string(kv.Key))
			}
		}
		return paths
	}
	conn := s.zooKeeper()
	defer conn.Close()
	names, _, err := conn.Children(s.prefix + strings.TrimSuffix(folder, "/"))
	if !errors.Is(err, zk.ErrNoNode) {
		ok(s.t, err)
	}
	for _, name := range names {
		paths = append(paths, s.prefix+folder+name)
	}
	return paths
}

// wantEntries returns a complaint, or "" if a folder has n entries.
func (s site) wantEntries(folder string, n int) string {
	if got := s.entries(folder); len(got) != n {
		return fmt.Sprintf("%s has %q, want %d entries", folder, got, n)
	}
	return ""
}

func (s site) deleteEntries(folder string) {
	for _, path := range s.entries(folder) {
		if s.scheme == "etcd" {
			c := s.etcd()
			must(c.Delete(s.ctx, path))
			c.Close()
			continue
		}
		conn := s.zooKeeper()
		ok(s.t, conn.Delete(path, -1))
		conn.Close()
	}
}
