// Package bench measures okapi and checks its promises: what a command costs in the core, what a million keys cost in
// memory, what a request costs a server with its default settings, and what the same costs etcd and ZooKeeper.
//
// # Idea
//
// The benchmarks in other packages help to find the reason for a cost. The tests here check promises: a test fails if
// its limit is missed. A missed target is only printed. The tests take minutes, so they run only if OKAPI_BENCH is 1,
// which dev/show sets.
//
// Time is processor time, because the machine has other things to do. Code of the core is measured on its own thread.
// The garbage collector works on other threads, so its cost is measured separately and printed beside it. A figure is
// the lowest of the medians of several rounds: other programs can make code slower, never faster, but one lucky round
// is not enough.
//
// Keys are drawn at random from a million, so that neither the caches nor the branch predictor help. The core spends
// most of its time on reads of memory that wait for each other. The time for one such read is printed first.
//
// # Beside etcd and ZooKeeper
//
// TestCompare has a list of rows. Each is for a pair of clusters with three members each: okapi and a peer, okapi and
// an echo server, or okapi twice. Both take turns, row by row and round by round, while all other clusters are paused
// (SIGSTOP). A paused server keeps its memory, and the code that its JVM has compiled, and uses no processor time. The
// figures are medians. The ratios are medians of the ratios of each round, because other load on the machine affects
// both clusters in a round.
//
// internal/cli/load makes the requests, as for okapi bench, so a row can be repeated at any cluster. Only the rows
// about faults, and those that say so, use the clients of most programs.
//
// TestProduction and TestSize have more pairs, under production conditions. clientv3 and go-zookeeper make their
// requests, in one process for each load (package stock). A failed request fails the test.
//
// The comparison is in this module, and not in that of the other tests with peers, because it needs the members and the
// measurement of processor time here. From the other module it needs a build of etcd (test/etcdserver), programs with
// common clients (test/stockclient), and the folder of Java libraries (dev/jars).
package bench
