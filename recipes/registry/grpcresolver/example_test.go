package grpcresolver_test

import (
	"log"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/recipes/registry"
	"github.com/okapi-kv/okapi/recipes/registry/grpcresolver"
)

func Example() {
	grpcresolver.RegisterBalancer() // Once, at the start of the program.

	client, err := recipes.Open("etcd://localhost:2379")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	services := registry.New(client, nil)
	defer services.Close()

	builder := grpcresolver.NewBalancingBuilder(services, &registry.BalancerOptions{Policy: registry.LeastLoaded, Zone: "eu-1"})
	conn, err := grpc.NewClient("registry:///payments", grpc.WithResolvers(builder), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
}
