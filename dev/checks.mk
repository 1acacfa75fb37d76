# The checks that "dev/show" lists and runs. Each proves a promise, prints its figure, and fails if that falls short.

SHELL := /bin/bash
GO    ?= go
# SEED=7 begins with another seed.
SEED ?=
# How many random operations same-as-etcd and backups make.
OPS ?= 100000
# How many faults "faults" makes.
FAULTS ?= 50
# How many keys a member that is added catches up with.
KEYS ?= 200000
# How often okapi and its peers take turns in a comparison, and a file for the figures.
ROUNDS ?= 5
JSON   ?=
# The most rounds for the rows about a million keys or more; 0 means ROUNDS.
LARGE_ROUNDS ?= 0
# How long robustness goes on, and how long history-undo writes.
MINUTES ?= 10
# How many writes a second the day of history-day has.
RATE ?= 50

.PHONY: first-minute three-members rights locks backups s3-backups upgrade released-states etcd-suites etcd-clients \
	same-as-etcd watches bad-input-etcd kazoo-suite go-zookeeper-suite zookeeper-clients \
	same-as-zookeeper follow-zookeeper follow-size admin-server session-order bad-input-zookeeper robustness faults operators-hour \
	member-changes catching-up cut-off-member failing-disks damaged-files crash-points model refounding \
	bench-production bench-size bench-baseline bench-catalog \
	bench-compare targets speed cores core-speed nobody-waits unread-answers many-watches many-sessions bench-leases \
	tool tool-on-zookeeper peer-settings packages image chart alerts pgo dashboard-picture finished-level list simulation mutants \
	hour-of-faults small-defects gate-protects no-needless-waits history-undo history-day history-cost quiet-month lone-writes recipes contention contention-secure registry-outage registry-storm services embed \
	nacos registries consul bench-registries

list:
	@awk -F ':.*## ' '/^## / { print "\n" substr($$0, 4) } /^[a-z0-9-]+:.*## / { printf "  %-20s %s\n", $$1, $$2 }' dev/checks.mk
	@printf '\nRun one of them: dev/show NAME [VARIABLE=VALUE]...\n'

## Both protocols

first-minute: ## the README's first commands on a clean clone, and both kinds of clients on one server
	dev/clean-clone
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestOneServerBothClients ./conformance

three-members: ## three processes: each write is read through every member and both protocols, also after kills
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestThreeMembersBothDoors ./conformance

rights: ## each request by each kind of caller, beside a real ZooKeeper and a real etcd
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestRightsOfRequests ./zkdifferential
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestRightsOfCalls ./differential

locks: ## okapi lock, Curator, kazoo and clientv3 pass locks on 10,000 times while leaders are killed
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests 'TestLock(sAreShared|EndsInTime)' ./conformance -- -handovers=10000 -killsevery=8s

backups: ## OPS random operations in clusters that begin with backups of okapi, etcd and ZooKeeper
	OKAPI_LONG=1 dev/run-tests TestMachineAndModelAgree ./internal/testkit/model
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestDifferential ./differential -- -ops $(OPS) $(if $(SEED),-seed $(SEED))
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestFromBackup ./zkdifferential -- -zk.moved-ops=$(OPS) $(if $(SEED),-zk.seed=$(SEED))

s3-backups: MOMENTS = 100
s3-backups: ## backups to a real S3 server while it, its link and members fail: MOMENTS (100) are restored exactly; seconds lost
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestS3 ./backups -- -s3.whole -s3.moments=$(MOMENTS) $(if $(SEED),-s3.seed=$(SEED))

upgrade: ## members are replaced under load, from released versions and to one with a new feature level
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests \
		'TestNextLevel|TestReleases' ./upgrade

released-states: ## the state machine gives the same results as those of released commits; SEED=n draws other commands
	dev/run-tests TestReleased ./internal/testkit/model -- -released.commands=20000 $(if $(SEED),-released.seed=$(SEED))

## etcd

etcd-suites: ## etcd's own tests, with okapi in etcd's place; TESTS='^TestCtlV3' for some
	cd test/etcdsuites && ../../dev/run-tests TestSuites . -- $(if $(TESTS),-suites.tests='$(TESTS)') $(if $(MARKDOWN),-suites.markdown=$(abspath $(MARKDOWN))) $(if $(LOGS),-suites.logs=$(abspath $(LOGS)))

etcd-clients: ## etcd's clients, JSON gateway clients and etcdctl get the same from okapi and from etcd
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests 'TestClient3.|TestGateway.*|TestEtcdctl.*|TestSecureEtcdctl|TestLeases|TestMaintenance|TestWatch.*' ./conformance

same-as-etcd: ## OPS random operations get the same replies and events from okapi and from etcd, with kills
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests 'TestDifferential|TestRights' ./differential -- \
		-ops $(OPS) $(if $(SEED),-seed $(SEED))

watches: ## watches get what etcd promises while members are killed
	cd test && ../dev/run-tests TestWatchGuarantees ./robustness

bad-input-etcd: ## bad and too much input on the etcd port: memory is bounded, other clients are unhurt; fuzz tests
	cd test && ../dev/run-tests TestBadInput ./robustness
	dev/fuzz 5s ./internal/etcd ./internal/etcd/rpc

## ZooKeeper

kazoo-suite: ## kazoo's own tests, with okapi in ZooKeeper's place
	cd test && ../dev/run-tests TestKazoo ./zksuites -- $(if $(MARKDOWN),-suites.markdown=$(abspath $(MARKDOWN)))

go-zookeeper-suite: ## go-zookeeper's own tests, with okapi in ZooKeeper's place
	cd test && ../dev/run-tests TestGoZooKeeper ./zksuites -- $(if $(MARKDOWN),-suites.markdown=$(abspath $(MARKDOWN)))

zookeeper-clients: ## go-zookeeper, kazoo, the C client, Curator, ClickHouse and zkCli.sh get the same from both servers
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests 'TestZKClient.*' ./conformance

same-as-zookeeper: OPS = 200000
same-as-zookeeper: ## OPS random requests (200,000) and all known traps get the same from a real ZooKeeper; a million take 3 hours
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests 'TestTrap.*|TestArguments|TestReadOnlyMode|TestLocalSessions' ./zkdifferential
	cd test && OKAPI_REQUIRE_CLIENTS=1 TIMEOUT=12h ../dev/run-tests 'TestRandom.*' ./zkdifferential -- -zk.ops=$(OPS) $(if $(SEED),-zk.seed=$(SEED))

follow-zookeeper: ## okapi follows a ZooKeeper for MINUTES while leaders are killed, and takes over: pauses and sessions
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestFollowZooKeeper ./conformance -- -follow.minutes=$(MINUTES)

follow-size: GIGABYTES = 5
follow-size: ## okapi follows an etcd with GIGABYTES (5) of keys: time, memory, and what a client of the etcd notices
	cd test && ../dev/run-tests TestFollowSize ./conformance -- -follow.gigabytes=$(GIGABYTES)

admin-server: ## all commands of the AdminServer beside the real one's, and snapshots from one to the other
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests 'TestAdminServer.*' ./conformance

session-order: ## a hundred sessions see replies and events in order while members are killed
	cd test && ../dev/run-tests TestOrder ./robustness

bad-input-zookeeper: ## bad and too much input on the ZooKeeper port: memory, and a client beside it
	OKAPI_BENCH=1 dev/run-tests TestBadInputZooKeeper ./bench

## For people who write services

recipes: ## the recipes at okapi, ZooKeeper and etcd, with the race detector; "go get" and the README's program in an empty module
	cd test && OKAPI_REQUIRE_CLIENTS=1 $(GO) test -race -count=1 ./recipes
	cd test && ../dev/run-tests TestReadme ./recipes -- -recipes.get

contention: HANDOVERS = 10000
contention: ## each recipe beside Curator, kazoo or etcd's client, HANDOVERS (10,000) times, while processes and networks fail
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestContention ./contention -- -contention.handovers=$(HANDOVERS) $(if $(SEED),-contention.seed=$(SEED))

contention-secure: HANDOVERS = 1000
contention-secure: ## the same with logins and TLS, HANDOVERS (1,000) times: at okapi, then at ZooKeeper and etcd
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestContention ./contention -- -contention.handovers=$(HANDOVERS) -contention.secure
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestContention ./contention -- -contention.handovers=$(HANDOVERS) -contention.secure -contention.real

registry-outage: ## all servers are gone for MINUTES while HTTP and gRPC calls go on
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestOutage ./registry -- -outage.time=$(MINUTES)m

registry-storm: INSTANCES = 10000
registry-storm: ## INSTANCES (10,000) restart at once, beside Curator's discovery and etcd's naming
	cd test && ../dev/run-tests TestStorm ./registry -- -storm.instances=$(INSTANCES) -storm.curator=1000 -storm.ttl=20s -storm.window=25s

services: ## Dubbo, Spring Cloud and Curator are found by DNS; 10,000 instances register over HTTP
	cd test && OKAPI_REQUIRE_CLIENTS=1 ../dev/run-tests TestProviders ./services -- -jvm
	cd test && ../dev/run-tests TestManyInstances ./services -- -instances 10000

nacos: registries
registries: ## clients of Nacos, Consul and Eureka see each other; answers equal Eureka's; 1,000 Nacos instances outlast faults
	cd test && ../dev/run-tests 'Test.*' ./registries -- -outage 5m -settle

consul: ## answers equal Consul's; locks, Patroni and OpenTofu outlast a killed leader, and 2,000 instances 5 minutes without a quorum
	cd test && ../dev/run-tests 'Test.*' ./consul -- -outage 5m

bench-registries: ## 10,000 instances beside Consul and Eureka: registrations, the time until a change shows, and memory
	cd test && go test ./registries -run '^$$' -bench Registries -benchtime 1x -timeout 15m

bench-catalog: ## the cost of a list and of a change, beside 1,000 and 70,000 instances and 10,000 waiting streams
	cd test && go test ./services -run '^$$' -bench Catalog -benchtime 200x -timeout 30m

embed: ## 100 tests with a member each take under 10 s, a start under 50 ms; etcd's embed API and the examples of docs/testing.md work
	cd test/embed && ../../dev/run-tests TestHundredMembers .
	cd test/embed && ../../dev/run-tests TestServe . -- -embed.languages
	cd test/embed && ../../dev/run-tests TestWithEtcd ./etcdapi -- -embed.etcd

## Faults

robustness: ## faults of real clusters for MINUTES; what all clients saw is checked
	cd test && OKAPI_REQUIRE_NETNS=1 ../dev/run-tests TestCampaign ./robustness -- \
		-campaign.minutes $(MINUTES) $(if $(SEED),-faults.seed $(SEED))

faults: ## FAULTS faults of processes, networks, disks and power under load: nothing lost, nothing stale
	cd test && OKAPI_REQUIRE_NETNS=1 ../dev/run-tests TestFaults ./robustness -- \
		-faults $(FAULTS) $(if $(SEED),-faults.seed $(SEED))

operators-hour: ## MINUTES (60) of restarts, new settings, members that come, go and are lost; no write waits over 3 s
	cd test && ../dev/run-tests TestOperatorsHour ./robustness -- -hour.minutes=$(if $(filter command line,$(origin MINUTES)),$(MINUTES),60) $(if $(SEED),-hour.seed=$(SEED))

no-needless-waits: ## a member that stops, one that repairs its state, and a command beside a hanging ZooKeeper wait for no timeout
	dev/run-tests 'TestHangingServer|TestSessionsBesideHangingServer' ./internal/interop/foreign
	cd test && ../dev/run-tests 'TestLeaderHandsOver|TestIdleClientsAreNotWaitedFor|TestWrongState' ./e2e

member-changes: ## 1 to 3 to 5 to 3 members under load, one of them lost, and an observer: how long a write waits
	cd test && ../dev/run-tests TestMembers ./robustness -- -members.keys $(KEYS)

catching-up: ## a member that lacks a million log entries gets a snapshot while the others serve
	cd test && ../dev/run-tests TestCatchUp ./robustness -- -catchup.entries 1000000 -catchup.clients 8

cut-off-member: ## the clients of a cut-off member learn of it before another client gets their lock
	cd test && OKAPI_REQUIRE_NETNS=1 ../dev/run-tests TestCutOff ./robustness

failing-disks: ## disks that are full, hang and fail: what clients see, and that nothing is lost
	cd test && OKAPI_REQUIRE_NETNS=1 ../dev/run-tests 'TestDisks|TestPlantedDefect' ./robustness
	dev/run-tests 'TestFullDisks|TestHungDisk' ./internal/testkit/sim
	dev/run-tests 'TestFullDisks|TestDiskErrorsStopTheMember' ./internal/replica

damaged-files: ## each region of each kind of file damaged: recovered, or refused with file and offset
	dev/run-tests TestDamagedDirectory ./internal/testkit/sim ./internal/server/boot
	cd test && ../dev/run-tests TestDamagedDirectory ./robustness

crash-points: ## log and snapshots: each failing operation, crash point and flipped bit
	dev/run-tests 'TestEvery.*' ./internal/disk/wal ./internal/disk/snapshot

small-defects: COUNT = 40
small-defects: ## COUNT small defects (40) at places drawn by chance: how many the tests notice; ONLY=internal/zk/ for a package
	$(GO) run ./dev/mutate -count=$(COUNT) $(if $(SEED),-seed=$(SEED)) $(if $(ONLY),-only=$(ONLY))

gate-protects: ## 20 mutants on durability, consensus, permissions and formats: the gate catches 18, the full run all; SEED=n draws others
	OKAPI_DRAW=$(SEED) dev/run-tests TestGateProtects ./internal/testkit/mutants -- -mutants.run

model: ## the model and the state machine agree on 100,000 commands a mix; coverage of the core
	dev/run-tests TestMachineAndModelAgree ./internal/testkit/model
	dev/cover 90

restored-moments: SEEDS = 500
restored-moments: ## SEEDS simulated clusters (500) back up under faults: each restored moment is the state that the cluster had
	dev/run-tests TestBackups ./internal/testkit/sim -- -sim.backups=$(SEEDS) $(if $(SEED),-sim.first=$(SEED))

refounding: SEEDS = 10000
refounding: ## SEEDS clusters (10,000) founded and restored repeatedly while disks are lost: one history a cluster id
	dev/run-tests TestRefounding ./internal/replica/consensus -- -founding.seeds=$(SEEDS)

## Speed and memory

COMPARE = -compare.rounds=$(ROUNDS) -compare.large=$(LARGE_ROUNDS) -compare.rows='$(ROWS)' \
	$(if $(JSON),-compare.json=$(abspath $(JSON))) $(if $(MARKDOWN),-compare.markdown=$(abspath $(MARKDOWN))) $(if $(PLOT),-compare.plot=$(abspath $(PLOT)))

bench-compare: ## the same requests to okapi, etcd and ZooKeeper, ROUNDS times in turn; ROWS='^etcd: put' for some
	OKAPI_BENCH=1 dev/run-tests TestCompare ./bench -- $(COMPARE)

bench-production: ROUNDS = 3
bench-production: LENGTH = 4s
bench-production: ## beside etcd and ZooKeeper: loud clients, mutual TLS, distant members, slow syncs, Kubernetes' load; ROWS='TLS: put' for some
	OKAPI_BENCH=1 dev/run-tests TestProduction ./bench -- $(COMPARE) -production.time=$(LENGTH)

bench-size: ROUNDS = 3
bench-size: GB = 6
bench-size: ## GB (6) of pods with history, beside etcd: memory, restart, a new member, and writers during a snapshot
	OKAPI_BENCH=1 dev/run-tests TestSize ./bench -- $(COMPARE) -size.gigabytes=$(GB)

bench-baseline: ## the request rows of bench-compare beside an earlier okapi, BASELINE=...; the target is at most 3 % worse
	OKAPI_BENCH=1 dev/run-tests TestBaseline ./bench -- $(COMPARE) -baseline.binary=$(abspath $(BASELINE))

targets: ## the rows of bench-compare that have a target, and whether each is met; a missed target is no failure
	OKAPI_BENCH=1 dev/run-tests TestTargets ./bench -- $(COMPARE)

speed: ## rates and server CPU a request beside etcd and ZooKeeper, against their limits
	OKAPI_BENCH=1 dev/run-tests TestSpeedLimits ./bench -- -compare.rounds=$(ROUNDS) $(if $(JSON),-compare.json=$(abspath $(JSON)))

cores: ## processor time a request in each stage that has only one goroutine, with GOMAXPROCS 1, 2 and 16
	OKAPI_BENCH=1 dev/run-tests TestSerialStages ./bench

core-speed: ## benchmarks against their limits, and the memory of a million keys
	$(GO) test -run '^$$' -bench . -benchmem ./internal/core/... ./internal/disk/wal ./internal/zk/jute
	OKAPI_BENCH=1 dev/run-tests TestCoreSpeed ./bench

nobody-waits: ## the longest write of a client beside requests for a million keys
	OKAPI_BENCH=1 dev/run-tests TestNobodyWaits ./bench

unread-answers: ## 2,000 clients read nothing that they ask for: memory, and the latencies of another client
	OKAPI_BENCH=1 dev/run-tests TestUnreadAnswers ./bench

many-watches: ## 10,000 watches on one prefix and on distinct keys, and 100,000 leases: what they cost
	OKAPI_BENCH=1 dev/run-tests 'TestWatches|TestLeases' ./bench

many-sessions: ## 10,000 idle sessions: what one costs; none is lost when the leader is killed
	OKAPI_BENCH=1 dev/run-tests TestManySessions ./bench

bench-leases: ## 100,000 leases granted, kept alive and expiring at once while clients put
	OKAPI_BENCH=1 dev/run-tests TestLeases ./bench

tool: ## the commands that look at a million znodes: their cost, and how long writes beside them wait
	OKAPI_BENCH=1 dev/run-tests TestTool ./bench

tool-on-zookeeper: ## the commands that read a million znodes of a real ZooKeeper: how long a client beside them waits
	OKAPI_BENCH=1 dev/run-tests TestToolBesideZooKeeper ./bench -- -beside.rounds=$(ROUNDS)

history-undo: ## rm -r is undone after 39 s of large writes, and after MINUTES of okapi bench
	OKAPI_BENCH=1 dev/run-tests TestHistoryUndo ./bench -- -history.time=$(MINUTES)m

history-day: ## log, get --at, diff and restore with a million znodes and a day of history on the disk
	OKAPI_BENCH=1 dev/run-tests TestHistoryDay ./bench -- -history.rate=$(RATE)

quiet-month: ## 30 days of two writes a second on small machines, in fast time; needs root, and over an hour
	cd test && ../dev/run-tests TestQuietDays ./backups -- -quiet.days=30

lone-writes: ## how much log a lone write takes, beside etcd and ZooKeeper
	OKAPI_BENCH=1 dev/run-tests TestLoneWriteBytes ./bench

history-cost: ## what writers pay for the history on the disk
	OKAPI_BENCH=1 dev/run-tests TestHistoryCost ./bench -- -history.rounds=$(ROUNDS)

peer-settings: ## which settings make etcd and ZooKeeper faster
	OKAPI_BENCH=1 dev/run-tests TestPeerSettings ./bench -- -compare.rounds=$(ROUNDS) -compare.rows='$(ROWS)'

## Installation

packages: ## install, upgrade and remove the packages on a new Debian with systemd; a release
	cd deploy/packages && OKAPI_REQUIRE_MACHINE=1 ../../dev/run-tests 'Test.*' .

image: ## the image runs public compose files for ZooKeeper and etcd as they are
	cd deploy/image && ../../dev/run-tests 'Test.*' ./...

chart: ## the Helm chart on a real Kubernetes control plane: upgrades with a pod down, scaling, moving and losing disks under load
	cd test/chart && ../../dev/run-tests 'Test.*' .

alerts: ## each trouble that has an alert makes it fire; rules, dashboard and metrics fit
	$(GO) run github.com/prometheus/prometheus/cmd/promtool@v0.316.0 check rules deploy/monitoring/okapi.rules.yaml
	cd test/monitoring && ../../dev/run-tests 'Test(Members|Limits|Calendar|SlowDisk|HungDisk|FullDisks|Following|Dashboard|WrongData|Rules)' .

console: ## the web console in Chromium, with a million znodes: each function by mouse and keyboard, and how long views and clicks take
	dev/console --check
	cd test/console && ../../dev/run-tests 'Test.*' . -- -console.znodes=1000000 -console.measure

## Files that a check writes

idle-cost: ## CPU and memory of an idle cluster with a day's timeline, beside the binary BASELINE=...
	$(GO) -C test/console test -run '^$$' -bench Idle -benchtime 1x . -console.baseline=$(abspath $(BASELINE))

console-pictures: ## save pictures of each view of the console, light and dark, desktop and phone, in the folder TO=...
	dev/console --check
	cd test/console && ../../dev/run-tests 'TestViews|TestOneAddress|TestIncidents|TestTakeOverFromEtcd' . -- -console.pictures=$(abspath $(TO))

pgo: ## measure the profile again that the compiler optimises by (cmd/okapi/cpu.pgo)
	OKAPI_BENCH=1 dev/run-tests TestProfile ./bench -- -profile.file=$(abspath cmd/okapi/cpu.pgo)

finished-level: ## keep what the last commit of a feature level writes: COMMIT=..., LEVEL=n
	cd test && ../dev/run-tests TestKeepDirectory ./upgrade -- -keep.commit=$(COMMIT) -keep.archive=$(abspath internal/replica/testdata/level-$(LEVEL).tar.gz)
	dev/run-tests TestKeepDescription ./internal/replica -- -keep.level=$(LEVEL)

dashboard-picture: ## draw the dashboard's picture again, from a cluster at work
	cd test/monitoring && ../../dev/run-tests TestPicture . -- -picture=$(abspath docs/operating/dashboard.png)

# Other names of the same checks.
simulation:
	$(MAKE) sim SEEDS=10000
	dev/run-tests TestPlantedBugs ./internal/testkit/sim
mutants:
	$(MAKE) mutants
hour-of-faults:
	$(MAKE) -f dev/checks.mk robustness MINUTES=60

.DEFAULT:
	@echo 'There is no check "$@". dev/show lists them.' >&2; exit 2
