package etcdapi

// A program can contain both okapi and these packages of etcd's server. If both registered their messages, this test
// program would panic at its start.
import (
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)
