package recipes_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/recipes"
)

// TestMain runs the examples that have an output at a server, if there is one. They need a prefix that is not in use:
//
//	RECIPES_URL=zk://127.0.0.1:2181/examples go test -run Example
//
// Those with a login need the user billing, whose password is in RECIPES_PASSWORD.
func TestMain(m *testing.M) {
	url := os.Getenv("RECIPES_URL")
	if url == "" {
		skip("^Example")
		m.Run()
		return
	}
	var options []recipes.Option
	if password := os.Getenv("RECIPES_PASSWORD"); password != "" {
		options = append(options, recipes.WithSASL("billing", password))
	} else {
		skip("^ExampleWith")
	}
	var err error
	client, err = recipes.Open(url, options...)
	check(err)
	m.Run()
	check(client.Close())
}

// skip adds a pattern to the flag -skip.
func skip(pattern string) {
	flag.Parse()
	check(flag.Set("test.skip", strings.TrimSuffix(pattern+"|"+flag.Lookup("test.skip").Value.String(), "|")))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleClient_Ready() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := client.Ready(ctx); err != nil {
		log.Fatal(err) // It names the cause, such as a wrong password, an unknown CA or a refused connection.
	}
	fmt.Println("connected")
	// Output: connected
}

func ExampleWithSASL() {
	client, err := recipes.Open(os.Getenv("RECIPES_URL"), recipes.WithSASL("billing", os.Getenv("RECIPES_PASSWORD")))
	check(err)
	defer client.Close()
	check(client.Ready(ctx))
	fmt.Println("logged in")
	// Output: logged in
}

func ExampleWithACL() {
	url := os.Getenv("RECIPES_URL")
	owner, err := recipes.Open(url, recipes.WithSASL("billing", os.Getenv("RECIPES_PASSWORD")), recipes.WithACL("auth::cdrwa"))
	check(err)
	defer owner.Close()
	check(recipes.NewConfig[string](owner, "/secrets/api-key").Set(ctx, "k-123"))

	stranger, err := recipes.Open(url)
	check(err)
	defer stranger.Close()
	_, err = recipes.NewConfig[string](stranger, "/secrets/api-key").Get(ctx)
	fmt.Println(errors.Is(err, recipes.ErrPermission))
	// Output: true
}

func ExampleHold_Path() {
	hold, err := client.Mutex("/locks/report").Lock(ctx)
	check(err)
	defer hold.Release(ctx)
	fmt.Println("the entry is below", path.Base(path.Dir(hold.Path())))
	// Output: the entry is below report
}

func ExampleConfig_Guarded() {
	hold, err := client.Mutex("/locks/import").Lock(ctx)
	check(err)
	position := recipes.NewConfig[int](client, "/import/position").Guarded(hold)
	check(position.Set(ctx, 100))

	check(hold.Release(ctx))
	fmt.Println(position.Set(ctx, 200))
	// Output: recipes: set /import/position: released
}

func ExampleCounter_Guarded() {
	hold, err := client.Mutex("/locks/invoices").Lock(ctx)
	check(err)
	defer hold.Release(ctx)
	number, err := client.Counter("/invoices/last").Guarded(hold).Add(ctx, 1)
	check(err)
	fmt.Println("invoice", number)
	// Output: invoice 1
}

func ExampleQueue_Guarded() {
	hold, err := client.Mutex("/locks/planner").Lock(ctx)
	check(err)
	defer hold.Release(ctx)
	check(client.Queue("/plans").Guarded(hold).Put(ctx, []byte("Monday")))
	fmt.Println("put while the lock was held")
	// Output: put while the lock was held
}

func ExampleConfig_WithDefault() {
	timeout, err := recipes.NewConfig[time.Duration](client, "/config/timeout").WithDefault(time.Minute).Get(ctx)
	check(err)
	fmt.Println(timeout)
	// Output: 1m0s
}

func ExampleElection_Run() {
	check(client.Election("/scheduler").Run(ctx, "10.0.0.5:8080", func(ctx context.Context, hold *recipes.Hold) error {
		fmt.Println("leading") // A service would work here until ctx ends.
		return client.Queue("/tasks").Guarded(hold).Put(ctx, []byte("backup"))
	}))
	// Output: leading
}

func ExampleSemaphore_TryAcquire() {
	exports := client.Semaphore("/exports", 1)
	hold, err := exports.TryAcquire(ctx)
	check(err)
	defer hold.Release(ctx)
	_, err = exports.TryAcquire(ctx)
	fmt.Println("busy:", errors.Is(err, recipes.ErrLocked))
	// Output: busy: true
}

func ExampleQueue_PutOnce() {
	orders := client.Queue("/orders")
	check(orders.PutOnce(ctx, "order-17", []byte("3 chairs")))
	check(orders.PutOnce(ctx, "order-17", []byte("3 chairs"))) // a retry
	fmt.Println(orders.Len(ctx))
	// Output: 1 <nil>
}

func ExampleQueue_Len() {
	uploads := client.Queue("/uploads")
	check(uploads.Put(ctx, []byte("a.png")))
	fmt.Println(uploads.Len(ctx))
	// Output: 1 <nil>
}

func ExampleQueue_TryTake() {
	if _, err := client.Queue("/refunds").TryTake(ctx); errors.Is(err, recipes.ErrEmpty) {
		fmt.Println("nothing to do")
	}
	// Output: nothing to do
}

func ExampleItem_ID() {
	payments := client.Queue("/payments")
	check(payments.Put(ctx, []byte("5 EUR")))
	seen := map[string]bool{}
	for range 2 {
		item, err := payments.Take(ctx)
		check(err)
		fmt.Println("seen before:", seen[item.ID()])
		seen[item.ID()] = true
		check(item.Release(ctx))
	}
	// Output:
	// seen before: false
	// seen before: true
}

func ExampleItem_ReleaseAfter() {
	mails := client.Queue("/mails")
	check(mails.Put(ctx, []byte("to Ann")))
	check(mails.Put(ctx, []byte("to Bob")))
	item, err := mails.Take(ctx)
	check(err)
	check(item.ReleaseAfter(ctx, time.Hour)) // Ann's mail server is down.

	item, err = mails.Take(ctx)
	check(err)
	fmt.Println(string(item.Value))
	check(item.Done(ctx))
	// Output: to Bob
}
