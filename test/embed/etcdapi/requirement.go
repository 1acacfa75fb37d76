//go:build requirement

package etcdapi

import "go.etcd.io/etcd/server/v3/embed"

// This file is never built. It keeps etcd's server in go.mod, for TestWithEtcd.
var _ = embed.StartEtcd
