// Package embed runs an okapi member inside a Go test. The member serves ZooKeeper clients, etcd clients and okapi's
// HTTP API on free ports of the loopback interface. It is the code of the real server, with its data in memory.
//
//	func TestLock(t *testing.T) {
//		m := embed.Start(t)
//		conn, _, err := zk.Connect([]string{m.ZooKeeperAddr()}, 10*time.Second)
//		…
//		client, err := clientv3.NewFromURL(m.EtcdAddr())
//		…
//	}
//
// A member starts in milliseconds, so each test can have its own, and tests can run in parallel. It ignores the
// variables OKAPI_… and ETCD_… of the environment, and changes no setting of the process.
//
// [WithRegistries] adds ports for clients of Nacos, Consul and Eureka.
//
// # What the import changes
//
// Go raises shared libraries to okapi's versions, and etcd's client to 3.7. Code that uses the fields of clientv3.Cmp,
// or other types that 3.7 has changed, needs an update. To keep your versions, put the tests into a module of their
// own. etcd's server before 3.7 cannot be in the same program.
//
// Two libraries register on [net/http.DefaultServeMux] in every program that has them. Prometheus' client adds
// /debug/vars, which shows the command line. gRPC adds /debug/requests and /debug/events, unless you build with the tag
// grpcnotrace. If you import this package outside of tests, serve a mux of your own.
//
// # Time
//
// The clock of a member runs like any other. [Member.Advance] moves it forward, so that a test need not wait for the
// end of a session, a lease or a TTL node.
//
// # Faults
//
//   - [Member.Disconnect] closes the connections of clients.
//   - [Member.Partition] makes them hang, until [Member.Heal].
//   - [Member.NewLink] returns other addresses of the member, to do this to some clients only.
//   - [Member.Expire] ends one session or lease.
//   - [Member.Crash] stops the member. [Member.Restart] starts it again, with the same data and addresses.
//   - [Member.FillDisk] makes writes fail, until [Member.FreeDisk].
//
// Programs that use etcd's package embed find its API in [github.com/okapi-kv/okapi/embed/etcd/embed].
package embed
