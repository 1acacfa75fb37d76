package etcd

//lint:file-ignore SA1019 older clients ask for reflection by its deprecated name

import (
	"google.golang.org/grpc/reflection"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	reflectionalpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"

	"github.com/okapi-kv/okapi/internal/etcd/recipepb"
)

// registerReflection is like reflection.Register, but also describes the services Lock and Election.
func registerReflection(server reflection.GRPCServer) {
	options := reflection.ServerOptions{Services: server, DescriptorResolver: recipepb.Files{}}
	reflectionalpha.RegisterServerReflectionServer(server, reflection.NewServer(options))
	reflectionpb.RegisterServerReflectionServer(server, reflection.NewServerV1(options))
}
