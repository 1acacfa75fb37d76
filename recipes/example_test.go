package recipes_test

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"time"

	"github.com/okapi-kv/okapi/recipes"
)

// These stand for what a program has at hand.
var (
	ctx    = context.Background()
	client *recipes.Client
)

func work(context.Context, ...any) error { return nil }

func ExampleOpen() {
	client, err := recipes.Open("zk://a:2181,b:2181,c:2181/myapp", recipes.WithLogger(slog.Default()))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
}

func ExampleMutex() {
	hold, err := client.Mutex("/locks/billing").Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer hold.Release(ctx)

	// The work stops if the lock is lost. The token lets a database refuse the writes of an earlier holder.
	if err := work(hold.Context(), hold.Token()); err != nil {
		log.Print(err)
	}
}

func ExampleMutex_TryLock() {
	hold, err := client.Mutex("/locks/backup").TryLock(ctx)
	if errors.Is(err, recipes.ErrLocked) {
		return // Another process makes the backup.
	}
	if err != nil {
		log.Fatal(err)
	}
	defer hold.Release(ctx)
}

func ExampleElection() {
	election := client.Election("/scheduler")
	for {
		hold, err := election.Campaign(ctx, "10.0.0.5:8080")
		if err != nil {
			return // ctx has ended.
		}
		err = work(hold.Context())
		log.Print("no longer the leader: ", errors.Join(err, hold.Release(ctx)))
	}
}

func ExampleQueue() {
	queue := client.Queue("/mails")
	for {
		item, err := queue.Take(ctx)
		if err != nil {
			return // ctx has ended.
		}
		if err = work(item.Context(), item.Value); err != nil {
			// A released item is the first one again. One that always fails would block the queue, so it is set aside.
			err = client.Queue("/mails-failed").Put(item.Context(), item.Value)
		}
		if err == nil {
			err = item.Done(ctx)
		}
		if err != nil {
			log.Print(errors.Join(err, item.Release(ctx))) // Another consumer gets the item.
		}
	}
}

func ExampleGroup() {
	group := client.Group("/workers")
	membership, err := group.Join(ctx, "worker-1", []byte("10.0.0.5:8080"))
	if err != nil {
		log.Fatal(err)
	}
	defer membership.Leave(ctx)

	for members, err := range group.Watch(ctx) {
		if err != nil {
			log.Print("going on with the last list: ", err)
			continue
		}
		log.Print(len(members), " workers")
	}
}

func ExampleConfig_OnChange() {
	timeout := recipes.NewConfig[time.Duration](client, "/config/timeout")
	if err := timeout.OnChange(ctx, func(d time.Duration) { log.Print("the timeout is ", d) }); err != nil {
		log.Fatal(err)
	}
}
