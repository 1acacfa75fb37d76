package contention

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/recipes"
)

// ourUser uses a recipe of package recipes.
type ourUser struct {
	client       *recipes.Client
	recipe, path string

	hold        *recipes.Hold
	endWrite    func() (string, error)
	item        *recipes.Item
	ids         *recipes.IDGenerator
	participant *recipes.Participant
	membership  *recipes.Membership

	// watching starts the one watch that the actor keeps through all faults.
	watching sync.Once
	members  latest[[]recipes.Member]
	config   latest[int64]
}

// ourUsers returns a function that makes actors. The actors of a place share a client. One client for all places would
// be much slower, because a ZooKeeper session serves its requests in order.
func ourUsers(name, zooKeepers, etcds string) func(family, recipe, path string) user {
	clients := map[string]*recipes.Client{}
	return func(family, recipe, path string) user {
		if clients[path] == nil {
			logger := slog.New(slog.NewTextHandler(os.Stderr, nil)).With("place", path)
			url, options := "zk://"+zooKeepers, []recipes.Option{recipes.WithTTL(ttl), recipes.WithIdentity(name), recipes.WithLogger(logger)}
			switch family {
			case kazoo:
				options = append(options, recipes.WithLayout(recipes.Kazoo))
			case etcd:
				url = "etcd://" + etcds
			}
			if config := agentTLS(); config != nil {
				options = append(options, recipes.WithTLS(config), recipes.WithSASL(loginUser, loginPassword))
			}
			client, err := recipes.Open(url, options...)
			if err != nil {
				panic(err) // It does not connect yet, so only the arguments can be wrong.
			}
			clients[path] = client
		}
		return &ourUser{client: clients[path], recipe: recipe, path: path}
	}
}

// call permits only the two errors that a fault may cause. All other faults must be retried.
func (u *ourUser) call(ctx context.Context, operation string, args []string) (any, error) {
	result, err := u.perform(ctx, operation, args)
	if err != nil && ctx.Err() == nil && !errors.Is(err, recipes.ErrLost) && !errors.Is(err, recipes.ErrUnknownOutcome) {
		err = fmt.Errorf("%w: %w", errBroken, err)
	}
	return result, err
}

func (u *ourUser) perform(ctx context.Context, operation string, args []string) (result any, err error) {
	switch operation {
	case "open":
	case "lock":
		u.hold, err = u.lock(ctx)
	case "rlock":
		u.hold, err = u.client.RWMutex(u.path).RLock(ctx)
	case "confirm":
		return u.poll(1, 0, u.errIsNil)
	case "poll-err":
		return u.poll(200, 0, u.errIsNil)
	case "poll-done":
		done := u.hold.Context().Done()
		return u.poll(200, doneLag, func() bool { return isOpen(done) })
	case "begin-write":
		err = u.beginWrite(ctx)
	case "end-write":
		return u.endWrite()
	case "unlock":
		err = u.hold.Release(ctx)
	case "put":
		err = u.put(ctx, args[0], args[1])
	case "take":
		return u.take(ctx)
	case "done":
		if err = u.item.Done(ctx); errors.Is(err, recipes.ErrLost) {
			return "refused", nil
		}
	case "add":
		return u.add(ctx)
	case "get":
		if u.recipe == "config" {
			return recipes.NewConfig[int64](u.client, u.path).Get(ctx)
		}
		return u.client.Counter(u.path).Get(ctx)
	case "watch":
		return u.watchConfig(ctx, args[0])
	case "set":
		err = u.client.Barrier(args[0]).Set(ctx)
	case "remove":
		err = u.client.Barrier(args[0]).Remove(ctx)
	case "wait":
		err = u.client.Barrier(args[0]).Wait(ctx)
	case "enter":
		u.participant, err = u.client.DoubleBarrier(args[0], participants).Enter(ctx)
	case "exit":
		err = u.participant.Leave(ctx)
	case "join":
		u.membership, err = u.client.Group(u.path).Join(ctx, args[0], []byte(args[0]))
	case "leave":
		err = u.membership.Leave(ctx)
	case "sees":
		return u.sees(ctx, args[0], args[1] == "true"), nil
	default:
		err = fmt.Errorf("no operation %s", operation)
	}
	return nil, err
}

func (u *ourUser) close() {}

func (u *ourUser) lock(ctx context.Context) (*recipes.Hold, error) {
	switch u.recipe {
	case "mutex":
		return u.client.Mutex(u.path).Lock(ctx)
	case "election":
		return u.client.Election(u.path).Campaign(ctx, "ours")
	case "rwmutex":
		return u.client.RWMutex(u.path).Lock(ctx)
	}
	return u.client.Semaphore(u.path, semaphoreLimit).Acquire(ctx)
}

// doneLag is the number of polls for which the channel of a context must stay open before it counts as live. On a busy
// machine the timer that closes it can be due at the same moment as the timer of a poll.
const doneLag = 20

// poll looks n times whether the hold is live, a millisecond apart. It returns the token, and the time before the last
// look that found it live, not counting the last lag looks.
func (u *ourUser) poll(n, lag int, live func() bool) (string, error) {
	var times []time.Duration
	for before := now(); live(); before = now() {
		if times = append(times, before); len(times) == n {
			break
		}
		time.Sleep(time.Millisecond)
	}
	if len(times) <= lag {
		return "", recipes.ErrLost
	}
	return fmt.Sprint(u.hold.Token(), int64(times[len(times)-1-lag])), nil
}

func (u *ourUser) errIsNil() bool { return u.hold.Context().Err() == nil }

func (u *ourUser) put(ctx context.Context, value, priority string) error {
	if u.recipe == "queue" {
		return u.client.Queue(u.path).Put(ctx, []byte(value))
	}
	n, _ := strconv.Atoi(priority)
	return u.client.PriorityQueue(u.path).Put(ctx, []byte(value), n)
}

func (u *ourUser) take(ctx context.Context) (value string, err error) {
	if u.recipe == "queue" {
		u.item, err = u.client.Queue(u.path).Take(ctx)
	} else {
		u.item, err = u.client.PriorityQueue(u.path).Take(ctx)
	}
	if err != nil {
		return "", err
	}
	return string(u.item.Value), nil
}

func (u *ourUser) add(ctx context.Context) (int64, error) {
	switch u.recipe {
	case "counter":
		return u.client.Counter(u.path).Add(ctx, 1)
	case "config":
		var next int64
		err := recipes.NewConfig[int64](u.client, u.path).Update(ctx, func(n int64) (int64, error) {
			next = n + 1
			return next, nil
		})
		return next, err
	}
	if u.ids == nil {
		u.ids = u.client.IDGenerator(u.path, 3)
	}
	return u.ids.Next(ctx)
}

func (u *ourUser) watchConfig(ctx context.Context, least string) (int64, error) {
	u.watching.Do(func() { go u.config.follow(recipes.NewConfig[int64](u.client, u.path).Watch(ctx)) })
	n, _ := strconv.ParseInt(least, 10, 64)
	return u.config.await(ctx, func(value int64) bool { return value >= n }), ctx.Err()
}

func (u *ourUser) sees(ctx context.Context, value string, wanted bool) bool {
	u.watching.Do(func() { go u.members.follow(u.client.Group(u.path).Watch(ctx)) })
	has := func(members []recipes.Member) bool {
		return slices.ContainsFunc(members, func(m recipes.Member) bool { return string(m.Value) == value })
	}
	moment, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	return has(u.members.await(moment, func(members []recipes.Member) bool { return has(members) == wanted }))
}

// latest is the last value of a watch.
type latest[T any] struct {
	mu      sync.Mutex
	value   T
	changed chan struct{} // nil if nobody waits
}

// follow skips errors, because a watch goes on by itself.
func (l *latest[T]) follow(watch func(yield func(T, error) bool)) {
	for value, err := range watch {
		if err != nil {
			continue
		}
		l.mu.Lock()
		if l.value = value; l.changed != nil {
			close(l.changed)
			l.changed = nil
		}
		l.mu.Unlock()
	}
}

// await returns the value when it is as wanted, or when ctx ends. One goroutine may call it at a time.
func (l *latest[T]) await(ctx context.Context, wanted func(T) bool) T {
	for {
		changed := make(chan struct{})
		l.mu.Lock()
		value := l.value
		l.changed = changed
		l.mu.Unlock()
		if wanted(value) {
			return value
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return value
		}
	}
}
