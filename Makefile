# "make" lists the targets. "dev/show" lists the checks that prove one promise each, and runs them.

SHELL := /bin/bash
GO    ?= go
# make sim SEEDS=500 runs seeds 1 to 500; make sim SEED=42 runs one, to replay it.
SEEDS ?= 200
SEED  ?=
# make mutants ONLY=lease-reads runs one; SEEDS=1000 lets the simulator take more seeds for each, REPEAT=1 looks for each once.
ONLY   ?=
REPEAT ?= 3
# make packages PLATFORMS=all, or PLATFORMS=linux/arm64; make image ARCH=amd64,arm64. The default is this machine.
PLATFORMS ?=
ARCH      ?=
# make fuzz FUZZTIME=10m: how long each fuzz test runs.
FUZZTIME ?= 30s

.PHONY: help build packages image chart test long race lint tidy sim mutants fuzz conformance bench cover generate cluster ci ci-full clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  %-25s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build the server into bin/okapi, with profile-guided optimization
	$(GO) build -pgo=cmd/okapi/cpu.pgo -o bin/okapi ./cmd/okapi

packages: ## build what a release has into dist/: archives, .deb, .rpm, checksums, lists of contents
	cd deploy/packages && $(GO) run . $(if $(PLATFORMS),-platforms=$(PLATFORMS))

image: ## build the container image into dist/, in OCI layout and for docker load
	cd deploy/image && $(GO) run . $(if $(ARCH),-arch=$(ARCH))

chart: ## package the Helm chart into dist/
	cd test/chart && $(GO) tool helm package ../../deploy/chart/okapi --destination ../../dist

test: ## run the tests, as the README does
	$(GO) test ./...

long: ## run the tests at full length: all that "make test" skips or takes a slice of
	OKAPI_LONG=1 $(GO) test -timeout 30m ./...

race: ## run the tests of the concurrent packages under the race detector
	$(GO) run ./dev/ci run race race-of-members race-of-recipes

lint: ## run gofmt, vet and staticcheck on what has changed since the last full run
	dev/lint

tidy: ## check the project's rules: imports, purity, lengths, docs, links
	$(GO) test ./internal/testkit/tidy -count=1

sim: ## simulate whole clusters: SEEDS=n many runs, or SEED=n one of them again
	dev/run-tests TestSeeds ./internal/testkit/sim -- $(if $(SEED),-sim.seed=$(SEED),-sim.seeds=$(SEEDS) -sim.processes=0)

mutants: ## break the product on purpose, in test/mutants and in the simulator, and see each caught: ONLY=name for one
	OKAPI_LONG=1 dev/run-tests TestMutants ./internal/testkit/mutants -- -mutants.run -mutants.only='$(ONLY)' -mutants.repeat=$(REPEAT) \
		$(if $(filter command line,$(origin SEEDS)),-mutants.seeds=$(SEEDS))

fuzz: ## run every fuzz test for FUZZTIME each
	dev/fuzz $(FUZZTIME)

conformance: ## run all process tests of the module test; those that lack a program are skipped
	cd test && $(GO) test -count=1 -timeout 60m ./...

bench: ## run the benchmarks beside the code
	$(GO) test -run '^$$' -bench . -benchmem ./internal/...

cover: ## show the coverage of the core, at least 90 %
	dev/cover 90

generate: ## write generated files anew: golden bytes stay, docs change
	$(GO) generate ./...

cluster: ## run three members on this machine until Ctrl-C
	dev/cluster

ci: ## run the gate, as CI does for each commit
	.ci/run

ci-full: ## run every test with new seeds, or resume that; STEPS='e2e chart' for a part
	$(GO) run ./dev/ci full $(if $(SEED),-seed=$(SEED)) $(STEPS)

clean: ## remove what the targets leave behind
	rm -rf bin okapi okapi.data cluster.data coverage.*

# Checks of dev/show, by their old names.
show-%:
	@dev/show $*
bench-compare bench-leases dashboard-picture etcd-suites go-zookeeper-suite kazoo-suite peer-settings pgo robustness:
	@dev/show $@
