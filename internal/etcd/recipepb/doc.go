// Package recipepb has the messages of etcd's services Lock and Election. etcd's own generated code for them belongs to
// its server, which okapi does not contain. So generate.sh generates them again, with the names and numbers that
// clients know.
package recipepb
