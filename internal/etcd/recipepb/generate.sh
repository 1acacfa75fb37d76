#!/usr/bin/env bash
# Makes the Go code of the definitions here. It wants protoc (Debian: protobuf-compiler libprotobuf-dev); all else are Go modules.
set -euo pipefail
cd "$(dirname "$0")"

folder() { go mod download -json "$1" | sed -n 's/^\t"Dir": "\(.*\)",$/\1/p'; }

GOBIN=$(mktemp -d)
export GOBIN PATH=$GOBIN:$PATH
trap 'rm -r "$GOBIN"' EXIT
go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
go install github.com/grpc-ecosystem/grpc-gateway/v2/protoc-gen-grpc-gateway@v2.29.0

# The definitions of etcd import those of others, whose Go packages are to be named, though nothing here uses them.
annotations=google.golang.org/genproto/googleapis/api/annotations
options=paths=source_relative,Mgoogle/api/annotations.proto=$annotations,Mgoogle/api/http.proto=$annotations
protoc -I. -I"etcd/api=$(folder go.etcd.io/etcd/api/v3)" \
	-I"$(folder github.com/grpc-ecosystem/grpc-gateway/v2)" -I"$(folder github.com/gogo/googleapis@v1.4.1)" \
	--go_out="$options:." --go-grpc_out="$options:." \
	--grpc-gateway_out="$options,grpc_api_configuration=gateway.yaml:." lock.proto election.proto

# The messages stay out of the global registry: see registry.go.
sed -i 's/protoimpl.TypeBuilder{$/&\nTypeRegistry: unregisteredTypes{},/; s/protoimpl.DescBuilder{$/&\nFileRegistry: Files{},/' lock.pb.go election.pb.go
gofmt -w lock.pb.go election.pb.go
