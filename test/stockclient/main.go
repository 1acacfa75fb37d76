// Command stockclient writes all the time, like programs that use etcd's own client or the common Go client for
// ZooKeeper. For each acknowledged write it prints a line with the number of the client, and the times when the write
// began and ended, in nanoseconds since 1970.
//
//	stockclient etcd|zookeeper CLIENTS HOST:PORT...
//
// It also makes the loads of the production benchmarks. Package bench/stock describes the job and the output.
//
//	stockclient load JOB
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	// patience is how long to wait for a write before trying again.
	patience = time.Second
	// pause is the time between two writes, so that the clients leave most of the processor time to the servers.
	pause = 5 * time.Millisecond
	// sessionTimeout is three times a ZooKeeper's tick.
	sessionTimeout = 6 * time.Second
)

func main() {
	if len(os.Args) == 3 && os.Args[1] == "load" {
		runLoad(os.Args[2])
		return
	}
	const least = 4
	if len(os.Args) < least {
		log.Fatal("usage: stockclient etcd|zookeeper CLIENTS HOST:PORT..., or stockclient load JOB")
	}
	clients, err := strconv.Atoi(os.Args[2])
	if err != nil {
		log.Fatalf("clients: %v", err)
	}
	connect := connectEtcd
	if os.Args[1] == "zookeeper" {
		connect = connectZooKeeper
	}
	runAll(clients, os.Args[3:], connect)
}

// runAll runs all clients until the program is killed.
func runAll(clients int, servers []string, connect func(client int, servers []string) (func() error, error)) {
	var all sync.WaitGroup
	for i := range clients {
		from := i % len(servers) // each client begins with another server
		write, err := connect(i, slices.Concat(servers[from:], servers[:from]))
		if err != nil {
			log.Fatalf("client %d: %v", i, err)
		}
		all.Go(func() { writeAll(i, write) })
	}
	all.Wait()
}

// writeAll writes again and again.
func writeAll(client int, write func() error) {
	for ; ; time.Sleep(pause) {
		began := time.Now()
		if write() == nil {
			fmt.Println(client, began.UnixNano(), time.Now().UnixNano())
		}
	}
}

func connectEtcd(client int, servers []string) (write func() error, err error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: servers, Logger: zap.NewNop()})
	return func() error {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		_, err := c.Put(ctx, fmt.Sprint("stock/", client), "value")
		return err
	}, err
}

// silent is a logger.
type silent struct{}

func (silent) Printf(string, ...any) {}

func connectZooKeeper(client int, servers []string) (write func() error, err error) {
	c, _, err := zk.Connect(servers, sessionTimeout, zk.WithLogger(silent{}))
	if err != nil {
		return nil, err
	}
	path := fmt.Sprint("/stock-", client)
	if _, err := c.Create(path, nil, 0, zk.WorldACL(zk.PermAll)); err != nil && err != zk.ErrNodeExists {
		return nil, err
	}
	return func() error {
		_, err := c.Set(path, []byte("value"), -1)
		return err
	}, nil
}
