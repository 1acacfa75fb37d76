package contention

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// etcdUser uses a recipe of etcd's client. It has its own client, because only closing that ends some of the calls.
type etcdUser struct {
	recipe, path string
	client       *clientv3.Client
	session      atomic.Pointer[concurrency.Session]
	release      func() error
	barrier      *recipe.DoubleBarrier
}

func newEtcdUser(endpoints, name, path string) user {
	config := clientv3.Config{Endpoints: strings.Split(endpoints, ","), TLS: agentTLS(), Logger: zap.NewNop()}
	if config.TLS != nil {
		config.Username, config.Password, config.DialTimeout = loginUser, loginPassword, ttl
		config.DialOptions = []grpc.DialOption{grpc.WithAuthority(config.TLS.ServerName)}
	}
	client, err := clientv3.New(config)
	for ; err != nil; client, err = clientv3.New(config) { // A login fails during a fault.
		log.Print(err)
		time.Sleep(short)
	}
	return &etcdUser{recipe: name, path: path, client: client}
}

func (u *etcdUser) call(ctx context.Context, operation string, args []string) (any, error) {
	switch operation {
	case "open":
		session, err := concurrency.NewSession(u.client, concurrency.WithTTL(int(ttl.Seconds())))
		u.session.Store(session)
		return nil, err
	case "lock":
		return nil, u.lock(ctx)
	case "rlock":
		lock := recipe.NewRWMutex(u.session.Load(), u.path)
		u.release = lock.RUnlock
		return nil, lock.RLock()
	case "confirm":
		return u.token(ctx)
	case "unlock":
		return nil, u.release()
	case "put":
		if u.recipe == "queue" {
			return nil, recipe.NewQueue(u.client, u.path).Enqueue(args[0])
		}
		priority, _ := strconv.Atoi(args[1])
		return nil, recipe.NewPriorityQueue(u.client, u.path).Enqueue(args[0], uint16(priority))
	case "set":
		return nil, recipe.NewBarrier(u.client, args[0]).Hold()
	case "remove":
		return nil, recipe.NewBarrier(u.client, args[0]).Release()
	case "wait":
		return nil, recipe.NewBarrier(u.client, args[0]).Wait()
	case "enter":
		u.barrier = recipe.NewDoubleBarrier(u.session.Load(), args[0], participants)
		return nil, u.barrier.Enter()
	case "exit":
		if err := u.barrier.Leave(); err != nil {
			return nil, err
		}
		// Leave does not notice that the lease has ended.
		_, err := u.client.KeepAliveOnce(ctx, u.session.Load().Lease())
		return nil, err
	}
	return nil, fmt.Errorf("%w: no operation %s", errBroken, operation)
}

func (u *etcdUser) lock(ctx context.Context) error {
	switch session := u.session.Load(); u.recipe {
	case "mutex":
		lock := concurrency.NewMutex(session, u.path)
		u.release = func() error { return lock.Unlock(ctx) }
		return lock.Lock(ctx)
	case "election":
		election := concurrency.NewElection(session, u.path)
		u.release = func() error { return election.Resign(ctx) }
		return election.Campaign(ctx, "foreign")
	default:
		lock := recipe.NewRWMutex(session, u.path)
		u.release = lock.Unlock
		return lock.Lock()
	}
}

// token returns the create revision of the key that has the session's lease.
func (u *etcdUser) token(ctx context.Context) (int64, error) {
	response, err := u.client.Get(ctx, u.path+"/", clientv3.WithPrefix())
	if err != nil {
		return 0, err
	}
	for _, kv := range response.Kvs {
		if kv.Lease == int64(u.session.Load().Lease()) {
			return kv.CreateRevision, nil
		}
	}
	return 0, errors.New("the key is gone")
}

func (u *etcdUser) close() {
	if session := u.session.Load(); session != nil {
		_ = session.Close() // If it fails, the lease expires.
	}
	_ = u.client.Close()
}
