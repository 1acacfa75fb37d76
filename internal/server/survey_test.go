package server

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// These tests are the rows of the table in docs/adr/0035-one-rule-for-every-start.md.

const rolledBackText = "another member knows a later data directory"

// rollBackMajority gives b and c copies that lack a start and a write. a runs, and has no leader.
func rollBackMajority(s *site, a, b, c *machine) {
	s.serve(a, b, c)
	s.down(b, c)
	copyB, copyC := b.copyDisk(), c.copyDisk()
	s.serve(b, c)
	a.write()
	b.mount(copyB)
	c.mount(copyC)
	time.Sleep(4 * time.Second)
}

// A rolled-back majority stops. It stays stopped without the witness, until the operator overrules that.
func TestRolledBackMajority(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		rollBackMajority(s, a, b, c)
		for range 2 {
			b.up()
			c.up()
			s.watch(2 * time.Second)
			b.awaitEnd(rolledBackText)
			c.awaitEnd("--force-new-cluster")
			s.down(a)
		}
		b.force()
		b.put("overruled")
	})
}

// The copies have had more starts than they lack, and more writes, when the witness comes back.
func TestLateWitness(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		rollBackMajority(s, a, b, c)
		s.down(a)
		for range 3 {
			s.down(b, c)
			s.serve(b, c)
			for range 10 {
				b.put("other")
			}
		}
		a.up()
		b.awaitEnd(rolledBackText)
		c.awaitEnd(rolledBackText)
		s.down(a)
		a.force()
		a.servesAll()
	})
}

// Snapshots of running machines lack no start. The members elect the one that has all writes, although it is slower.
func TestMajorityFromVolumeSnapshots(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.serve(a, b, c)
		copyB, copyC := b.copyDisk(), c.copyDisk()
		a.write()
		b.mount(copyB)
		c.mount(copyC)
		time.Sleep(4 * time.Second)
		b.up()
		c.up()
		b.servesAll()
		c.servesAll()
		a.servesAll()
	})
}

// The only voter elects itself at once. Its observer has the proof.
func TestOnlyVoterFromVolumeSnapshot(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		b.observer, c.observer = true, true
		s.serve(a, b, c)
		older := a.copyDisk()
		b.write()
		a.mount(older)
		a.up()
		s.watch(2 * time.Second)
		a.awaitEnd("have committed different entries")
	})
}

// The flags of the first member of a grown cluster name only itself.
func TestFirstMemberLosesItsDisk(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, _ *machine) {
		a.alone()
		a.write()
		s.grow()
		awaitNewestLevel(s.t, a.client)
		a.loseDisk()
		a.up()
		s.watch(3 * time.Second)
		if s.command != "zookeeper" { // A server of a zoo.cfg is replaced without a command.
			a.log.Wait(s.t, "okapi member replace n1 n1")
			removeByName(s.t, b.client, "n1")
			s.down(a)
			b.add(a) // The cluster has neither its id nor its name now.
			a.up()
		}
		a.servesAll()
	})
}

// The first member has served an empty store while the others were down, and has data of its own now.
func TestClaimedMemberKeepsItsData(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		a.alone()
		a.write()
		s.grow()
		s.down(b, c)
		a.loseDisk()
		s.serve(a)
		a.put("kept")
		b.up()
		a.awaitEnd("Keep both")
		a.up()
		s.watch(2 * time.Second)
		a.awaitEnd("Keep both")
		s.down(b)
		a.up()
		if keys := a.awaitKeys(); len(keys) != 1 || keys[0] != "kept" {
			s.t.Errorf("it has the keys %q", keys)
		}
	})
}

// A restore is a decision of the operator. It counts against a former cluster unless that has a quorum.
func TestRestoredAlone(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.serve(a, b, c)
		b.write()
		s.down(c)
		a.list = []*machine{a}
		a.restore(snapshotOf(s.t, "kept"))
		s.serve(a)
		c.up()
		a.awaitEnd("Keep both")
		b.servesAll()
	})
}

// The former majority comes back after --force-new-cluster, with and without that flag.
func TestForcedClusterSupersedes(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.serve(a, b, c)
		s.down(a, b, c)
		a.force()
		a.write()
		b.force()
		b.awaitEnd("has made a new cluster with this flag already")
		b.up()
		c.up()
		s.watch(2 * time.Second)
		b.awaitEnd("was replaced by that of")
		c.awaitEnd("was replaced by that of")
		a.servesAll()
	})
}

// The first member of a grown cluster is added again after a lost majority. Its flags still name only itself.
func TestFirstMemberAfterForce(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		a.alone()
		a.write()
		s.grow()
		s.down(a, b, c)
		a.loseDisk()
		c.force()
		c.write()
		c.add(a)
		a.up()
		s.watch(3 * time.Second)
		a.servesAll()
	})
}

// A larger cluster has the address of a server by a typing error. That server goes on.
func TestAddressAloneIsNoClaim(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		a.alone()
		a.put("own")
		b.list, c.list = s.machines[1:], s.machines[1:]
		s.serve(b, c)
		b.put("other")
		b.add(a)
		time.Sleep(5 * time.Second)
		a.put("own")
	})
}

// Two members are back at the data that they had taken over. They do not replace the cluster of the third, whether it
// runs when they start or comes later.
func TestTakenOverTwice(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		backup := snapshotOf(s.t, "old")
		takeOver := func(machines ...*machine) {
			for _, m := range machines {
				m.importInPlace(backup)
				m.up()
			}
		}
		takeOver(a, b, c)
		s.serve(a, b, c)
		a.write()
		takeOver(b, c)
		s.watch(4 * time.Second)
		b.log.Wait(s.t, "the cluster has this")
		s.down(a, b, c)
		s.serve(b, c)
		a.up()
		b.awaitEnd("has gone on without this member")
		c.awaitEnd("has gone on without this member")
	})
}

// A single server has no witness. The note beside the etcd's database shows that okapi's own data are missing.
func TestOwnDataLostAfterTakeover(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address := freeAddress(t)
		dir, flags := ofEtcd(t, address)
		runMember(t, address, flags, func(*grpc.ClientConn) {})
		must(t, os.RemoveAll(filepath.Join(dir, config.FolderInMember)))
		wantRefused(t, "are gone, with all later writes", flags...)
		err := boot.Restore(load(t, flags...), config.Backup{Path: "backup"}, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "move the whole directory") {
			t.Errorf("a restore into the directory: %v", err)
		}
		must(t, os.Remove(filepath.Join(dir, takenMark)))
		runMember(t, address, flags, func(*grpc.ClientConn) {})
	})
}

// bootstrapWithout stops a machine. The others lose their disks, and form an empty cluster.
func (s *site) bootstrapWithout(witness *machine, env ...string) {
	s.down(s.machines...)
	others := slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m == witness })
	for _, m := range others {
		m.loseDisk()
		m.up(env...)
	}
	for _, m := range others {
		m.log.Wait(s.t, "ready to serve client requests")
	}
}

func (s *site) awaitGivingWay(machines ...*machine) {
	s.t.Helper()
	for _, m := range machines {
		m.log.Wait(s.t, "leaves its empty cluster")
	}
	s.watch(4 * time.Second)
}

// A member is forced before the cluster of its imported data is founded. The others found it later.
func TestForceBeforeFounding(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		database := snapshotOf(s.t, "old")
		for _, m := range s.machines {
			m.takeOver(database)
		}
		a.force()
		a.write()
		b.force()
		b.awaitEnd("has made a new cluster with this flag already")
		b.up()
		c.up()
		s.watch(5 * time.Second)
		b.awaitEnd("was replaced by that of")
		a.servesAll()
	})
}

// The others have founded the cluster, and a member that has not is forced.
func TestForceBesideFoundedCluster(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		database := snapshotOf(s.t, "old")
		for _, m := range s.machines {
			m.takeOver(database)
		}
		s.serve(b, c)
		a.force()
		a.awaitEnd("has not lost its majority")
		s.serve(a)
	})
}

// Each command has its own place in a directory. None starts empty beside the data of another.
func TestDataOfOtherCommand(t *testing.T) {
	t.Parallel()
	for _, pair := range [][2]string{{"serve", "zookeeper"}, {"etcd", "zookeeper"}, {"zookeeper", "etcd"}} {
		simulate(t, func(t *testing.T) {
			s := newSite(t, pair[0], 1)
			a := s.machines[0]
			a.alone()
			s.down(a)
			unused := a.copyDisk()
			s.serve(a)
			a.write()
			s.down(a)
			s.command = pair[1]
			(&operatorSearch{site: s}).requireRefusal(a, "another okapi command has data")
			a.mount(unused)
			s.serve(a)
		})
	}
}

// With a dataLogDir, "okapi zookeeper" has its data outside the directory that the commands share.
func TestDataOfOtherCommandWithLogDir(t *testing.T) {
	t.Parallel()
	for _, pair := range [][2]string{{"serve", "zookeeper"}, {"zookeeper", "serve"}, {"zookeeper", "etcd"}} {
		simulate(t, func(t *testing.T) {
			s := newSite(t, pair[0], 1)
			a := s.machines[0]
			a.logDisk = t.TempDir()
			a.alone()
			a.write()
			s.down(a)
			s.command = pair[1]
			(&operatorSearch{site: s}).requireRefusal(a, "another okapi command has data")
		})
	}
}

// The witness has had more elections than the copies, and they have the longer log. It must not take the blame.
func TestWitnessWithLaterTerm(t *testing.T) {
	effort.Slow(t)
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.serve(a, b, c)
		s.down(b, c)
		copyB, copyC := b.copyDisk(), c.copyDisk()
		for range 4 {
			s.serve(a, b, c)
			s.down(a, b, c)
		}
		b.mount(copyB)
		c.mount(copyC)
		s.serve(b, c)
		for range 50 {
			b.put("other")
		}
		a.up()
		b.awaitEnd(rolledBackText)
		if !a.runs() {
			s.t.Errorf("the witness has stopped: %v", a.err)
		}
	})
}

// With --auto-join, rolled-back members wait to join again. They still do after a restart without the witness.
func TestRolledBackPodsRemember(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newSite(t, "serve", 3)
		rollBackMajority(s, s.machines[0], s.machines[1], s.machines[2])
		for range 2 {
			for _, m := range s.machines[1:] {
				m.up("OKAPI_AUTO_JOIN=true")
				m.log.Wait(t, "this member joins again and waits")
			}
			s.watch(2 * time.Second)
			s.down(s.machines...)
		}
	})
}

// One copy and a member that lags elect a second leader for a term. The two intact members must not join their logs.
func TestTwoLeadersOfOneTerm(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.serve(a, b, c)
		time.Sleep(3 * time.Second)
		s.down(a, b, c)
		older := b.copyDisk()
		s.serve(a, b)
		a.write()
		time.Sleep(time.Second)
		a.mount(a.copyDisk()) // as after a crash: a stop may begin another term
		b.mount(older)
		s.serve(b, c)
		c.put("other")
		time.Sleep(time.Second)
		c.mount(c.copyDisk())
		s.down(b)
		a.up()
		c.up()
		s.watch(5 * time.Second)
		if a.runs() && c.runs() {
			s.t.Error("both members still run")
		}
	})
}

// A forced cluster was never used, and the former one has got its quorum back and has later writes.
func TestAbandonedForce(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.serve(a, b, c)
		a.write()
		s.down(a, b, c)
		s.serve(b, c)
		b.write()
		s.down(b, c)
		a.force()
		a.awaitKeys()
		s.serve(b, c)
		time.Sleep(2 * time.Second)
		s.watch(3 * time.Second)
		a.awaitEnd("has gone on without this member")
		b.servesAll()
	})
}

// A higher revision does not help a former majority that runs on older copies.
func TestForcedWitnessOutranksCopies(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		rollBackMajority(s, a, b, c)
		s.down(a)
		a.force()
		a.servesAll()
		s.down(a)
		s.serve(b, c)
		for range 10 {
			b.put("other")
		}
		a.up()
		b.awaitEnd("was replaced by that of")
		a.servesAll()
	})
}

// A snapshot of another cluster with the same flags lies in the directory. The member does not serve it, and has its
// own data when the file is gone.
func TestSnapshotOfOtherCluster(t *testing.T) {
	forEachCommand(t, func(s *site, a, _, _ *machine) {
		s.env = []string{smallSnapshots}
		a.alone()
		awaitNewestLevel(s.t, a.client)
		time.Sleep(3 * time.Second)
		for range 20 {
			a.put("other")
		}
		a.fillLog()
		s.down(a)
		others, _ := filepath.Glob(filepath.Join(a.folder(), cluster.SnapshotFolder, "*.snap"))
		a.restore(a.disk)
		restored, _ := filepath.Glob(filepath.Join(a.folder(), cluster.SnapshotFolder, "*.snap")) // It has no cluster id yet.
		a.loseDisk()
		s.serve(a)
		a.write()
		s.down(a)
		for _, other := range []string{others[len(others)-1], restored[0]} {
			stray := filepath.Join(a.folder(), cluster.SnapshotFolder, filepath.Base(other))
			must(s.t, os.Rename(other, stray))
			a.up()
			a.awaitEnd(stray + ": it belongs to another cluster")
			must(s.t, os.Remove(stray))
		}
		a.up()
		a.servesAll()
	})
}

// The disk of the first member of a grown cluster is in the machine of the second, and the first one starts empty.
func TestDiskOfAnotherMember(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		a.alone()
		a.write()
		s.grow()
		s.down(a, b)
		b.mount(a.disk)
		a.loseDisk()
		b.up()
		b.awaitEnd("belongs to")
		a.up()
		s.watch(3 * time.Second)
	})
}

// The logs of a and b fork while they are cut off from each other, and neither restarts. They must not link again.
func TestForkDuringPartition(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		links := newPartitions(s.t, a.seeker, b.seeker, c.seeker)
		s.serve(a, b, c)
		links.cut(a.seeker, b.seeker)
		links.cut(b.seeker, c.seeker)
		a.put("before")
		older := c.copyDisk()
		a.write()
		links.cut(a.seeker, c.seeker)
		c.mount(older)
		links.heal()
		links.cut(a.seeker, b.seeker)
		links.cut(a.seeker, c.seeker)
		s.serve(c, b)
		b.put("other")
		s.down(c)
		links.heal()
		b.awaitEnd("have committed different entries")
		s.down(a)
		a.force()
		a.servesAll()
	})
}

// All founders are killed between their identity and their first snapshot. The next start continues the bootstrap.
func TestKilledBeforeFirstSnapshot(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.serve(a, b, c)
		s.down(a, b, c)
		for _, m := range s.machines {
			for _, name := range []string{cluster.LogFolder, cluster.SnapshotFolder, cluster.TermsFile, "okapi.starts", "okapi.peers"} {
				must(s.t, os.RemoveAll(filepath.Join(m.folder(), name)))
			}
			writeFile(s.t, filepath.Join(m.folder(), "okapi.founding"), nil)
		}
		s.serve(a, b, c)
	})
}

// After --force-new-cluster, the servers of a zoo.cfg are added in any order, and each gets the number of its line.
func TestAddedServerGetsItsNumber(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newSite(t, "zookeeper", 3)
		a, c := s.machines[0], s.machines[2]
		s.serve(s.machines...)
		a.write()
		s.down(s.machines...)
		a.force()
		a.servesAll()
		a.add(c)
		c.loseDisk()
		s.serve(c)
		s.down(a, c)
		machine, err := stateIn(c.folder())
		must(t, err)
		if self, _ := machine.View().Members().ByID(begun(t, c.folder()).MemberID); self.Number != 3 {
			t.Errorf("server.3 has the number %d", self.Number)
		}
	})
}

// A member that has yet to apply its log reports the terms of all committed entries.
func TestReportWhileReplaying(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		a := newSite(t, "serve", 1).machines[0]
		a.alone()
		a.write()
		a.site.down(a)
		m := built(t, a.config(), a.network)
		var links sync.WaitGroup // The replica does not run, so it applies nothing.
		links.Go(func() { _ = m.transport.Run(t.Context()) })
		t.Cleanup(links.Wait)
		self := []config.Member{{PeerURLs: m.Config.InitialAdvertisePeerURLs}}
		answers := m.AskWithoutJoining(t.Context(), self, cluster.Proposal{Step: cluster.StepReport})
		if r := answers[0].Report(); !r.Replaying || r.Terms[0].Term != 2 {
			t.Errorf("replaying: %t, terms %+v; want term 2", r.Replaying, r.Terms)
		}
	})
}

// forkFromVolumeSnapshots gives b and c copies of their running disks, and starts them without a. before and after
// run on the two sides of the fork.
func (s *site) forkFromVolumeSnapshots(before, after func()) {
	a, b, c := s.machines[0], s.machines[1], s.machines[2]
	s.serve(a, b, c)
	a.lead()
	a.put("first")
	time.Sleep(time.Second)
	copyB, copyC := b.copyDisk(), c.copyDisk()
	before()
	time.Sleep(time.Second)
	a.mount(a.copyDisk()) // as after a crash: a stop may begin another term
	b.mount(copyB)
	c.mount(copyC)
	s.serve(b, c)
	after()
	a.up()
	time.Sleep(8 * time.Second)
}

// requireKept fails the test if a member serves without an acknowledged write, or if the witness has lost one.
func (s *site) requireKept(witness *machine) {
	s.t.Helper()
	s.watch(time.Second)
	s.down(s.machines...)
	witness.force()
	witness.servesAll()
}

// The copies elect a leader for the term that the witness has, and write nothing. So their log is only shorter.
func TestLeaderBehindWitness(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, _ *machine) {
		s.forkFromVolumeSnapshots(func() { b.lead(); a.write() }, func() {})
		s.requireKept(a)
	})
}

// Both sides have begun one term with the same entry. The witness has had many terms since. It stops too, but only
// after the copies have heard it.
func TestForkBehindManyTerms(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.forkFromVolumeSnapshots(func() {
			b.lead()
			a.write()
			for _, m := range []*machine{a, b, a, b, a, b} {
				m.lead()
			}
		}, func() {
			for range 20 {
				b.put("other")
			}
		})
		b.awaitEnd("have committed different entries")
		c.awaitEnd("have committed different entries")
		s.requireKept(a)
	})
}

// The copies have served until a snapshot has replaced the beginning of their term, and have restarted.
func TestForkBehindSnapshots(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.forkFromVolumeSnapshots(func() { a.write(); a.write() }, func() {
			b.put("other")
			b.forget("other")
			s.down(b, c)
			s.serve(b, c)
		})
		b.awaitEnd("have committed different entries")
		s.requireKept(a)
	})
}

// A copy stops because it has lost entries. After its restart, it elects no member that only lags.
func TestLostEntriesAreRemembered(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.serve(a, b, c)
		a.lead()
		older := b.copyDisk()
		s.down(c)
		a.write()
		a.write()
		b.mount(older)
		b.up()
		b.awaitEnd("has lost log entries")
		s.down(a)
		b.up()
		c.up()
		s.watch(10 * time.Second)
		s.serve(a, b, c)
		b.servesAll()
	})
}

// Only the log of a single server comes back from a copy.
func TestLogFromOlderCopy(t *testing.T) {
	forEachCommand(t, func(s *site, a, _, _ *machine) {
		a.alone()
		time.Sleep(2 * time.Second)
		log, older := filepath.Join(a.folder(), cluster.LogFolder), s.t.TempDir()
		must(s.t, os.CopyFS(older, os.DirFS(log)))
		a.write()
		time.Sleep(2 * time.Second)
		s.down(a)
		must(s.t, os.Rename(log, log+".current"), os.Rename(older, log))
		a.up()
		a.awaitEnd("so it is an older copy")
		must(s.t, os.RemoveAll(log), os.Rename(log+".current", log))
		a.up()
		a.servesAll()
	})
}

// An operator puts cold copies back with "mv DIR/*", which leaves the terms of the abandoned history behind.
func TestTermsLeftBehind(t *testing.T) {
	forEachCommand(t, func(s *site, a, b, c *machine) {
		s.serve(a, b, c)
		s.down(a, b, c)
		copies := []string{a.copyDisk(), b.copyDisk(), c.copyDisk()}
		s.serve(a, b, c)
		for _, m := range s.machines {
			m.lead()
			m.put("abandoned")
		}
		s.down(a, b, c)
		for i, m := range s.machines {
			left := filepath.Join(m.folder(), cluster.TermsFile)
			m.mount(copies[i])
			must(s.t, os.Rename(left, filepath.Join(m.folder(), cluster.TermsFile)))
		}
		s.serve(a, b, c)
	})
}

// An empty server that may not found a cluster keeps its own while its list has only a member that waits for it.
func TestUnusedClusterGrows(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newSite(t, "serve", 2)
		a, b := s.machines[0], s.machines[1]
		s.env = []string{"OKAPI_AUTO_JOIN=true"}
		a.alone()
		s.down(a)
		a.list, s.env = s.machines, append(s.env, "OKAPI_INITIAL_CLUSTER_STATE=existing")
		s.serve(b, a)
	})
}
