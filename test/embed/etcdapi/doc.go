// Package etcdapi tests that a program for etcd's package embed works with okapi's after a change of the import path.
// The program is program_test.go. TestWithEtcd runs it with etcd's package too.
package etcdapi
