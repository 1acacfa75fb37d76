// Package sim runs a whole cluster in one goroutine: production code over a simulated network, disk and clock. Only
// tests import it.
//
// One seed is one run. Sizes, timings, faults and the clients' requests are drawn from the seed, and nothing else
// decides anything, so a seed that fails will fail again. Raft takes its election jitter from crypto/rand, and the
// tests replace that source by the seed. There is one such source in a process, so a process runs one seed after the
// other.
//
// First come the faults. Members crash and lose what they had not synced; disks stall, fill up or fail; frames are
// lost, repeated, delayed and reordered; links break in one or both directions; clocks drift and jump; members are
// upgraded, downgraded, damaged and replaced. Then everything heals, and the cluster must agree and serve. Some
// clusters start from a backup of another cluster, and some follow a ZooKeeper or an etcd and then take over. In the
// runs of TestBackups, members also keep archives and write backups.
//
// The files have six prefixes. check_… proves one promise; the checkers keep their own records and do not trust the
// members. fault_… does harm, client_… uses the cluster, node_… is a member, follow_… is a server that the cluster
// follows, and backup_… makes automatic backups.
package sim
