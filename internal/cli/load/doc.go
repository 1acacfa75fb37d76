// Package load sends requests to servers with etcd's API or ZooKeeper's protocol, and measures how long the answers
// take. It is the load generator of "okapi bench" and of the project's own measurements.
//
// # Idea
//
// Clients and servers often share a machine, and a normal gRPC client needs more processor time for a call than the
// server. So the clients here implement the protocols themselves. One goroutine serves a connection with all its
// callers: it reads what has arrived, checks each answer, and collects the next requests in one buffer, which it sends
// in one write. A call takes a few microseconds.
//
// The number of a request decides its key and value. So any answer can be checked, and nothing has to be remembered.
package load
