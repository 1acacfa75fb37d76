package main

import (
	"context"
	"fmt"
	"log"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcdClients has a client for each connection.
type etcdClients []*clientv3.Client

// connect opens the job's connections. The clients keep their logger, which prints each request that they retry.
func (l *load) connect() (clients etcdClients) {
	for i := range l.Connections {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{l.Servers[i%len(l.Servers)]}, TLS: l.tlsConfig()})
		check("connect", err)
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		_, err = c.Get(ctx, l.Prefix)
		cancel()
		check("connect", err)
		clients = append(clients, c)
	}
	return clients
}

func (c etcdClients) of(caller int) *clientv3.Client { return c[caller%len(c)] }

func (c etcdClients) put(caller int, key, value string) error {
	_, err := c.of(caller).Put(context.Background(), key, value)
	return err
}

// get fails unless it reads this many keys.
func (c etcdClients) get(caller int, key string, want int, options ...clientv3.OpOption) error {
	r, err := c.of(caller).Get(context.Background(), key, options...)
	if err == nil && len(r.Kvs) != want {
		return fmt.Errorf("get %s: %d keys, want %d", key, len(r.Kvs), want)
	}
	return err
}

func (l *load) connectAndFill() (clients etcdClients, value func() string) {
	clients, value = l.connect(), randomValues[string](l.ValueBytes)
	l.maybeFill(func(key int) error { return clients.put(key, l.key(key), value()) })
	return clients, value
}

func (l *load) puts() workload {
	clients, value := l.connectAndFill()
	return workload{operate: func(op operation) error { return clients.put(op.caller, l.key(op.number), value()) }}
}

func (l *load) gets() workload {
	clients, _ := l.connectAndFill()
	return workload{operate: func(op operation) error { return clients.get(op.caller, l.key(op.number), 1) }}
}

func (l *load) ranges() workload {
	clients, _ := l.connectAndFill()
	return workload{operate: func(op operation) error { return clients.get(op.caller, l.Prefix, l.Keys, clientv3.WithPrefix()) }}
}

func (l *load) scans() workload {
	clients, _ := l.connectAndFill()
	return workload{operate: func(op operation) error { return clients.get(op.caller, l.Prefix, 1, clientv3.WithLastRev()...) }}
}

func (l *load) fanOut() workload {
	clients, value := l.connectAndFill()
	var pending sync.WaitGroup
	l.serveWatches(clients, func(*clientv3.Event) { pending.Done() })
	return workload{operate: func(op operation) error {
		pending.Add(l.Watches)
		if err := clients.put(op.caller, l.key(op.number), value()); err != nil {
			return err
		}
		pending.Wait()
		return nil
	}}
}

// watched filters all events at the server, so that the client leaves the CPUs to it.
func (l *load) watched() workload {
	l.serveWatches(l.connect(), func(*clientv3.Event) {}, clientv3.WithFilterPut())
	return l.puts()
}

func (l *load) replays() workload {
	clients, value := l.connectAndFill()
	newest, err := clients[0].Put(context.Background(), l.Prefix, value())
	check("create key", err)
	return workload{operate: func(op operation) error {
		stream := clientv3.NewWatcher(clients.of(op.caller))
		defer stream.Close()
		r := <-stream.Watch(context.Background(), l.Prefix, clientv3.WithRev(newest.Header.Revision-int64(l.Keys)))
		if r.Err() == nil && len(r.Events) != 1 {
			return fmt.Errorf("watch %s: %d events, want 1", l.Prefix, len(r.Events))
		}
		return r.Err()
	}}
}

// serveWatches is serveWatch for all watches of the job.
func (l *load) serveWatches(clients etcdClients, receive func(*clientv3.Event), options ...clientv3.OpOption) {
	streams := make([]clientv3.Watcher, max(l.Streams, len(clients)))
	for i := range streams {
		streams[i] = clientv3.NewWatcher(clients.of(i))
	}
	var created sync.WaitGroup
	for i := range l.Watches {
		created.Go(func() { serveWatch(streams[i%len(streams)], l.Prefix, receive, options...) })
	}
	created.Wait()
}

// serveWatch returns when the server has created a watch of the prefix. It passes on events until the program ends.
func serveWatch(c clientv3.Watcher, prefix string, receive func(*clientv3.Event), options ...clientv3.OpOption) {
	replies := c.Watch(context.Background(), prefix, append(options, clientv3.WithPrefix(), clientv3.WithCreatedNotify())...)
	created := <-replies
	check("create watch", created.Err())
	go func() {
		for r := range replies {
			check("watch", r.Err())
			for _, event := range r.Events {
				receive(event)
			}
		}
		log.Fatalf("the watch of %s has ended", prefix)
	}()
}
