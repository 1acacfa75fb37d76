package registry_test

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"time"

	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/recipes/registry"
)

// A process registers a database beside it, which has no client of its own.
func ExampleRegistry_Register() {
	client, err := recipes.Open("zk://localhost:2181")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	services := registry.New(client, nil)
	defer services.Close()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	database := registry.Instance{Address: "localhost:5432", Zone: "eu-1"}
	registration, err := services.Register(ctx, "postgres", database, &registry.RegisterOptions{Check: registry.TCPCheck(database.Address)})
	if err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()

	if err := registration.Leave(); err != nil {
		log.Print(err)
	}
}

func ExampleRegistry_Watch() {
	client, err := recipes.Open("zk://localhost:2181")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	services := registry.New(client, nil)
	defer services.Close()

	for list, err := range services.Watch(context.Background(), "web") {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%d instances from %s, %v old\n", len(list.Instances), list.Source, list.Age)
	}
}

func ExampleBalancer_Pick() {
	client, err := recipes.Open("zk://localhost:2181")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	services := registry.New(client, nil)
	defer services.Close()
	caches := services.Balancer("cache", &registry.BalancerOptions{Policy: registry.ConsistentHash})

	instance, done, err := caches.Pick(registry.WithHashKey(context.Background(), "user-42"))
	if err != nil {
		log.Fatal(err)
	}
	conn, err := net.Dial("tcp", instance.Address)
	if err == nil {
		defer conn.Close()
		_, err = fmt.Fprint(conn, "delete user-42\r\n")
	}
	done(err)
}

func ExampleBalancer_Transport() {
	client, err := recipes.Open("zk://localhost:2181")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	services := registry.New(client, &registry.Options{CacheDir: "/var/cache/shop"})
	defer services.Close()

	web := &http.Client{Transport: services.Balancer("web", nil).Transport(nil), Timeout: 10 * time.Second}
	resp, err := web.Get("http://web/orders")
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status)
}

func ExampleHTTPCheck() {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()

	check := registry.HTTPCheck(server.URL + "/healthz")
	fmt.Println(check(context.Background()))
	// Output: <nil>
}
