package main

import "slices"

// allSteps returns the steps in the order in which they start. Of those that run side by side, the longest come first.
func allSteps() []step {
	return slices.Concat(sourceSteps, gateSteps, processSteps, raceSteps, deploySteps)
}

// everyPackage is each package of a module.
var everyPackage = []string{"./..."}

// sourceSteps need no server processes, and keep all CPUs busy. The first one fills the build cache for the others.
var sourceSteps = []step{
	{name: "tests", seconds: 600, always: true, packages: everyPackage},
	{
		name: "simulation", seconds: 110, seedsJoinGate: true, background: true,
		packages: []string{"./internal/testkit/sim"}, tests: []string{"TestSeeds"}, flags: []string{"-sim.processes=0", "-sim.seeds=400"},
	},
	{
		name: "long-core", seconds: 700, seedsJoinGate: true, background: true, long: true,
		packages: []string{"./internal/core/...", "./internal/testkit/..."},
	},
	{name: "lint", seconds: 560, background: true, script: []string{"dev/lint", "--all"}},
	{
		name: "long-tests", seconds: 500, seedsJoinGate: true, long: true,
		packages: []string{
			"./internal/server/...", "./internal/replica/...", "./internal/disk/...", "./internal/zk/...", "./internal/etcd/...",
			"./internal/admin/...", "./internal/cli/...", "./internal/interop/...", "./internal/registry/...", "./internal/auth/...",
			"./internal/config/...", "./internal/support/...", "./embed/...", "./bench/...", "./deploy/licences", "./dev/...",
		},
	},
	// synctest controls the time, but not the order of goroutines. These packages use it, and are fast.
	{
		name: "repeats", seconds: 90, flags: []string{"-count=25"},
		packages: []string{
			"./internal/interop/follow/...", "./internal/interop/learners", "./internal/server/join", "./internal/server/listen",
			"./internal/cli/client", "./internal/support/budget", "./internal/support/fair", "./internal/support/rounds",
		},
	},
	{name: "ci-runner", seconds: 15, gateOnly: true, long: true, packages: []string{"./dev/ci"}, paths: []string{"dev/ci/"}},
	{
		name: "mutants", seconds: 110, long: true, indirect: everyPackage,
		packages: []string{"./internal/testkit/mutants"}, tests: []string{"TestMutants"}, flags: []string{"-mutants.run", "-mutants.draw=3"},
	},
}

// What process tests need.
var (
	withEtcd    = []need{programs, etcd}
	withPeers   = []need{programs, etcd, zooKeeper}
	withFaults  = []need{programs, etcd, namespaces}
	withClients = []need{programs, etcd, zooKeeper, namespaces, kazoo, clients, compiler}
)

// process completes a step that tests a package of the module test.
func process(pkg string, s step) step {
	s.module, s.packages, s.shares = "test", []string{pkg}, true
	return s
}

// gateSteps are the other steps of each gate: the linters, and the tests that protect data, permissions and
// compatibility. They run side by side, so those that compute use the time in which the process tests wait.
var gateSteps = []step{
	process("./upgrade", step{
		name: "last-upgrade", seconds: 190, always: true, gateOnly: true, needs: withEtcd, tests: []string{"TestReleases"},
	}),
	process("./conformance", step{
		name: "both-protocols", seconds: 175, always: true, gateOnly: true, needs: withPeers,
		tests: []string{"TestThreeMembersBothDoors", "TestOneServerBothClients"},
	}),
	{name: "lint-changes", seconds: 150, always: true, gateOnly: true, shares: true, script: []string{"dev/lint"}},
	{
		name: "released-states", seconds: 100, always: true, seedsJoinGate: true, shares: true, long: true,
		packages: []string{"./internal/testkit/model"}, tests: []string{"TestReleased"}, flags: []string{"-released.commands=500"},
	},
	process("./zkdifferential", step{
		name: "same-as-zookeeper", seconds: 90, always: true, gateOnly: true, needs: withPeers,
		tests: []string{"TestTrap.*", "TestRightsOfRequests"},
	}),
	process("./robustness", step{
		name: "faults", seconds: 60, always: true, gateOnly: true, needs: withFaults, tests: []string{"TestSyncs", "TestFaults"},
	}),
	process("./differential", step{
		name: "same-as-etcd", seconds: 60, always: true, gateOnly: true, needs: withEtcd,
		tests: []string{"TestDifferential", "TestRights", "TestRightsOfCalls"},
	}),
	{
		name: "fixed-seeds", seconds: 55, always: true, gateOnly: true, shares: true, long: true,
		packages: []string{"./internal/testkit/sim"}, tests: []string{"TestSeeds", "TestCorpus"}, flags: []string{"-sim.processes=0"},
	},
	{name: "recipes-module", seconds: 45, always: true, shares: true, module: "recipes", packages: everyPackage},
	{name: "console-types", seconds: 25, always: true, shares: true, needs: []need{npm}, script: []string{"dev/console", "--check"}},
	process("./robustness", step{
		name: "power-cut", seconds: 20, always: true, needs: withFaults,
		tests: []string{"TestFaults"}, flags: []string{"-faults=1", "-faults.kind=all without power"},
	}),
	process("./e2e", step{
		name: "killed-under-load", seconds: 20, always: true, gateOnly: true, needs: withEtcd, tests: []string{"TestKilledUnderLoad"},
	}),
}

// The parts of test/conformance. It would take too long as one step.
var (
	oldEtcdTests     = []string{"TestMoveFromOldEtcd.*"}
	commandTests     = []string{"TestCommands.*"}
	applicationTests = []string{"TestApplications.*"}
	followingTests   = []string{"TestFollow.*", "TestWayBack.*", "TestNoKeysBeforeCopy", "TestReplaceRunningZooKeeper"}
	cutoverTests     = []string{"TestCutoverSweep"}
	zkClientTests    = []string{"TestZKClient.*", "TestHadoopKerberos", "TestAdminServer.*"}
)

var followingPaths = []string{"internal/interop/follow/", "internal/interop/learners/", "internal/interop/remote/"}

// processSteps run okapi as processes, with real clients and beside the real etcd and ZooKeeper.
var processSteps = []step{
	process("./conformance", step{
		name: "following", seconds: 2600, needs: withClients, tests: followingTests, paths: followingPaths,
	}),
	process("./conformance", step{
		name:     "conformance",
		seconds:  840,
		needs:    withClients,
		except:   slices.Concat(followingTests, oldEtcdTests, cutoverTests, zkClientTests, commandTests, applicationTests),
		flags:    []string{"-three.whole"},
		indirect: []string{"./scenarios"},
		paths:    []string{"test/conformance/", "test/scenarios/", "test/java/"},
	}),
	process("./upgrade", step{
		name: "upgrade", seconds: 900, needs: withEtcd, flags: []string{"-releases.all"}, paths: []string{"test/upgrade/"},
	}),
	process("./backups", step{
		name: "backups", seconds: 1100, needs: []need{programs, etcd, zooKeeper, s3},
		paths: []string{"internal/disk/bucket/", "internal/replica/archive/", "internal/replica/backup/", "test/backups/"},
	}),
	process("./registries", step{
		name: "registries", seconds: 610, needs: []need{programs, zooKeeper, namespaces, nacosClients, registryClients},
	}),
	process("./robustness", step{
		name: "robustness", seconds: 460, seedsJoinGate: true, needs: withFaults, paths: []string{"test/robustness/"},
	}),
	process("./e2e", step{
		name: "e2e", seconds: 490, needs: []need{programs, etcd, zooKeeper, namespaces, kazoo},
		paths: []string{"test/e2e/", "internal/replica/cluster/"},
	}),
	process("./zkdifferential", step{
		name: "zkdifferential", seconds: 260, seedsJoinGate: true, needs: withPeers, paths: []string{"test/zkdifferential/"},
	}),
	process("./conformance", step{
		name: "trial-and-cutover", seconds: 70, gateOnly: true, needs: withPeers, paths: followingPaths,
		tests: []string{
			"TestFollowReadOnly", "TestFollowBeforeFirstCopy", "TestNoKeysBeforeCopy", "TestFollowRestoredZooKeeper",
			"TestFollowEtcdAuthEnable", "TestFollowBoth", "TestWayBackToEtcd",
			"TestFollowEtcdKeepsPermissions", "TestFollowKeepsACLs",
		},
	}),
	process("./conformance", step{
		name:    "old-etcd",
		seconds: 80,
		needs:   []need{programs, etcd, oldEtcd},
		tests:   oldEtcdTests,
		paths:   []string{"internal/interop/follow/etcdfollow/fence_users.go"},
	}),
	process("./conformance", step{
		name:          "commands",
		seconds:       470,
		seedsJoinGate: true,
		needs:         withClients,
		tests:         commandTests,
		paths:         []string{"internal/admin/plan/", "internal/core/job/"},
	}),
	process("./conformance", step{
		name: "applications", seconds: 60, needs: withClients, tests: applicationTests,
	}),
	process("./conformance", step{
		name: "cutover", seconds: 200, needs: withClients, tests: cutoverTests, paths: []string{"internal/interop/follow/cutover.go"},
	}),
	process("./conformance", step{
		name: "zookeeper-clients", seconds: 260, needs: withClients, tests: zkClientTests,
		paths: []string{"internal/zk/zkadmin/", "internal/auth/kerberos/"},
	}),
	process("./robustness", step{
		name: "operators", seconds: 190, needs: withFaults, tests: []string{"TestOperatorsHour"}, flags: []string{"-hour.minutes=3"},
	}),
	process("./pages", step{
		name: "pages", seconds: 420, needs: []need{programs, etcd, zooKeeper, namespaces, resolvers},
		paths: []string{"README.md", "docs/", "test/pages/"},
	}),
	process("./differential", step{
		name: "differential", seconds: 100, seedsJoinGate: true, needs: withEtcd, flags: []string{"-ops=5000"},
		paths: []string{"test/differential/"},
	}),
	process("./accidents", step{
		name: "accidents", seconds: 90, needs: withPeers, paths: []string{"test/accidents/"},
	}),
	process("./registry", step{
		name: "registry", seconds: 85, needs: withPeers,
		paths: []string{"recipes/registry/", "test/registry/"},
	}),
	process("./contention/...", step{
		name: "contention", seconds: 60, needs: withClients, paths: []string{"test/contention/"},
	}),
	process("./contention", step{name: "contention-secure", seconds: 60, needs: withClients, flags: []string{"-contention.secure"}}),
	process("./recipes", step{
		name: "recipes", seconds: 30, needs: withPeers,
		paths: []string{"recipes/", "test/recipes/"},
	}),
	process("./services", step{
		name: "services", seconds: 35, needs: []need{programs, etcd, zooKeeper, namespaces, resolvers},
		paths: []string{"internal/admin/catalog/", "internal/admin/dns/", "internal/admin/services/", "test/services/"},
	}),
	process("./consul", step{name: "consul", seconds: 320, needs: []need{programs, consul}}),
	{
		name: "harness", seconds: 5, shares: true, module: "test", packages: []string{"./harness", "./robustness/check", "./stockclient"},
		paths: []string{"test/harness/", "test/robustness/check/"},
	},
	{
		name: "embed", seconds: 90, shares: true, needs: withEtcd, module: "test/embed", packages: everyPackage,
		paths: []string{"embed/", "test/embed/"},
	},
	// The suites of other projects have short timeouts, so they run alone, and never in the gate.
	{
		name: "zksuites", seconds: 60, needs: withClients, module: "test", packages: []string{"./zksuites"},
	},
	{
		name: "etcd-suites", seconds: 100, lintSeconds: 30, needs: withEtcd, module: "test/etcdsuites", packages: everyPackage,
	},
	{
		name: "console", seconds: 240, needs: []need{programs, etcd, zooKeeper, kazoo, npm, chromium}, module: "test/console", packages: everyPackage,
		except: onCallTests, paths: []string{"internal/admin/console/", "test/console/"},
	},
	{
		name: "on-call", seconds: 110, needs: []need{programs, etcd, kazoo, npm, chromium, onCall}, module: "test/console", packages: everyPackage,
		tests: onCallTests, paths: []string{"internal/admin/forward.go", "internal/admin/timeline", "internal/server/recorder/"},
	},
}

var onCallTests = []string{"TestOneAddress", "TestIncidents"}

// raceFlags are the flags of the race detector, which compiles all libraries again. Other steps have run vet, and the
// detector's reports need no DWARF.
var raceFlags = []string{"-race", "-vet=off", "-gcflags=all=-dwarf=false"}

// raceSteps run the packages that use several goroutines under the race detector.
var raceSteps = []step{
	{
		name: "race-of-requests", seconds: 210, gateOnly: true, needs: []need{compiler}, flags: raceFlags,
		except:   []string{matrices, "TestSpaceUnderEvents"}, // It would take a third of the time.
		packages: []string{"./internal/replica", "./internal/replica/transport", "./internal/etcd", "./internal/zk"},
		paths:    []string{"internal/replica/", "internal/replica/transport/", "internal/etcd/", "internal/zk/"},
	},
	{
		name: "race", seconds: 800, needs: []need{compiler}, flags: raceFlags,
		except: []string{matrices, "TestUseFiles"}, // It cannot run in a program with cgo.
		packages: []string{
			"./embed/...", "./internal/support/clock", "./internal/support/vfs", "./internal/disk/snapshot", "./internal/disk/wal",
			"./internal/replica/...", "./internal/zk/...", "./internal/etcd/...", "./internal/admin", "./internal/admin/dns",
			"./internal/admin/catalog", "./internal/registry/probe", "./internal/cli", "./internal/testkit/memnet",
		},
	},
	// The timers of a synctest bubble share one race context. If two CPUs run them at once, the detector can crash
	// (go.dev/issue/78156). Whole members have the most timers.
	{
		name: "race-of-members", seconds: 550, needs: []need{compiler}, flags: append([]string{"-cpu=1"}, raceFlags...),
		except: []string{matrices}, packages: []string{"./internal/server/..."},
	},
	{name: "race-of-recipes", seconds: 35, needs: []need{compiler}, module: "recipes", packages: everyPackage, flags: raceFlags},
}

// matrices are the tests that try every bit and every operation, in one goroutine.
const matrices = "TestEvery.*"

// deploySteps test what installs okapi. Their modules compile large libraries of their own.
var deploySteps = []step{
	{
		name: "packages", seconds: 500, lintSeconds: 30, needs: []need{namespaces, debian}, module: "deploy/packages", packages: everyPackage,
		paths: []string{"deploy/packages/", "deploy/licences/", "dev/release"},
	},
	{
		name: "image", seconds: 200, lintSeconds: 50, needs: []need{namespaces, zooKeeper}, module: "deploy/image", packages: everyPackage,
		paths: []string{"deploy/image/"},
	},
	{
		name: "kubernetes-objects", seconds: 60, lintSeconds: 40, module: "test/kubernetes", packages: everyPackage,
		paths: []string{"internal/admin/kubernetes/", "test/kubernetes/"},
	},
	{
		name: "monitoring", seconds: 200, lintSeconds: 80, needs: []need{programs, etcd, zooKeeper, namespaces},
		module: "test/monitoring", packages: everyPackage,
		paths: []string{"deploy/monitoring/", "internal/support/telemetry/", "test/monitoring/"},
	},
	{
		name: "chart", seconds: 440, lintSeconds: 150, long: true, needs: []need{programs, etcd, namespaces, kubernetes},
		module: "test/chart", packages: everyPackage,
		paths: []string{"deploy/chart/", "test/chart/"},
	},
}
