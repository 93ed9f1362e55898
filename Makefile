# Kalda: every command a developer needs. `make check` is what CI runs.
GO   ?= go
LINT := $(GO) tool -modfile=tools/go.mod golangci-lint
RACE := ./raft ./embed ./recipes ./internal/peer ./internal/quorum ./internal/node/... ./internal/zookeeper/... ./internal/transport/... ./internal/testing/clustertest ./internal/kafka/... ./internal/disk/...
T    ?= 60s
SEED ?=
RUNS ?= 200

.DEFAULT_GOAL := help
.PHONY: help build run test race lint fmt fmt-check tidy fuzz cover sim sim-zab compat compat-smoke compat-mixed chaos compat-zk compat-zab faults linear raftkv bench-raft cluster-short bench dist check clean

help: ## this list
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  \1\t\2/p' $(MAKEFILE_LIST) | expand -t 16

build: ## one static binary: bin/kalda
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o bin/kalda ./cmd/kalda

run: ## a node on 9092, its data in ./data
	$(GO) run ./cmd/kalda

test: ## unit, scenario and golden tests, and the repository's own rules
	$(GO) test ./...

# In Go 1.26, the timers of a synctest bubble share one context of the race detector, which can crash if two
# threads use it at once (go.dev/issue/78156). So whole clusters on the virtual clock get one processor.
RACE_CLUSTERS := ./internal/testing/clustertest ./internal/kafka/zkmode/zkbroker ./internal/kafka/zkmode/zkcontroller

# These repeat one sequential case for every byte or file operation, which takes minutes under the race detector.
RACE_SKIP := TestAnyOperationFailsOnce|TestCrashAfterEveryOperation|TestDamagedMiddle|TestFlippedBitCostsOneBatch|TestOneByteFlipped

# These copy megabytes to a full disk for minutes of virtual time. Other FullDisk tests run the same code.
RACE_CLUSTERS_SKIP := TestFullDisk_(AllFull|CatchUpSays|FollowerDoesNotJoin|FollowerStaysOut|LeaderRestart|NoHandOver)

.PHONY: race-clusters race-others
race: ## the packages with goroutines, under the race detector
	$(MAKE) -j2 race-clusters race-others

race-clusters:
	CGO_ENABLED=1 $(GO) test -race -timeout 40m -cpu 1 -skip '^$(RACE_CLUSTERS_SKIP)' $(RACE_CLUSTERS)

race-others:
	CGO_ENABLED=1 $(GO) test -race -timeout 20m -skip '^($(RACE_SKIP))$$' \
		$$($(GO) list $(RACE) | grep -vxF "$$($(GO) list $(RACE_CLUSTERS))")

.PHONY: stress
stress: ## the tests in random order, with more threads than cores: ROUNDS=5 (ten minutes)
	for round in $$(seq $(or $(ROUNDS),5)); do GOMAXPROCS=$$((round * 8)) $(GO) test -p 6 -count=1 -shuffle=on ./... || exit; done

lint: ## golangci-lint, pinned in tools/go.mod (the first run builds it); shellcheck and javac for scripts and Java
	$(LINT) run
	lint=$$($(GO) tool -modfile=tools/go.mod -n golangci-lint) && cd test/compat/rdkafka && CGO_ENABLED=1 "$$lint" run
	lint=$$($(GO) tool -modfile=tools/go.mod -n golangci-lint) && for m in examples/raftkv bench/raft; do (cd $$m && "$$lint" run) || exit; done
	tools/lint-scripts.sh

fmt: ## format everything
	$(LINT) fmt

fmt-check:
	$(LINT) fmt --diff

tidy: ## the repository's own rules alone
	$(GO) test ./internal/testing/tidy

fuzz: ## every fuzz target, T=60s each; some of them: PART=2/6, or PART=today as CI does
	tools/fuzz.sh $(T) $(PART)

cover: ## what tests reach of cores and disk, no less than tools/coverage.txt; RAISE=raise writes down more
	tools/cover.sh $(RAISE)

sim: ## the seeded metadata quorum: RUNS=200 seeds, or one: SEED=7
	$(GO) test -count=1 -timeout 0 ./internal/testing/sim -sim.seeds=$(RUNS) $(if $(SEED),-run TestKRaft -sim.seed=$(SEED))

.PHONY: explore
explore: ## random faults on whole nodes: T=60s of fresh seeds, or from SEED=1 on; CANARIES=1: find each planted bug
ifdef CANARIES
	tools/canaries.sh $(ONLY)
else
	$(GO) test -count=1 -timeout 0 -v -run TestExplore ./internal/testing/explorer -explore.time=$(T) -explore.seed=$(or $(SEED),0)
endif

.PHONY: explore-zk
explore-zk: ## the same on whole ZooKeeper servers, with the same T, SEED and CANARIES
ifdef CANARIES
	EXPLORER=internal/testing/explorer/zookeeper tools/canaries.sh $(ONLY)
else
	$(GO) test -count=1 -timeout 0 -v -run TestExplore ./internal/testing/explorer/zookeeper -explore.time=$(T) -explore.seed=$(or $(SEED),0)
endif

sim-zab: ## the seeded ZooKeeper ensemble: RUNS=200 seeds, or one with a trace: SEED=7
	$(GO) test -count=1 ./internal/testing/sim/zabsim -sim.seeds=$(RUNS) $(if $(SEED),-v -run TestZab -sim.seed=$(SEED))

compat: ## every client, Apache's tools, and the disk both ways (needs java, mvn, python3, node, npm)
	test/compat/run

compat-smoke: ## Apache's own tools alone, under three minutes (needs java and mvn)
	test/compat/run smoke

.PHONY: compat-acl
compat-acl: ## every API with no, partial and full rights, on Apache 4.4 and on Kalda (needs java and mvn)
	test/compat/run -v acl

.PHONY: differential
differential: ## the same random requests to Apache 4.4 and to Kalda: REQUESTS=103000 from SEED=1 on (needs java and mvn); SHORT=1: 3,000
	test/compat/run -v -seed $(or $(SEED),1) -requests $(or $(REQUESTS),$(if $(SHORT),3000,103000)) differential

compat-mixed: ## three nodes of Apache 4.4 and of 3.9 become Kalda and back, under load (needs a JDK, mvn, gcc); SHORT=1
	test/compat/run -v $(if $(SHORT),-short mixed-44,mixed-44 mixed-39)

.PHONY: compat-streams-groups
compat-streams-groups: ## a streams group (KIP-1071) whose coordinator moves between Apache 4.4 and Kalda (needs a JDK and mvn)
	test/compat/run -v $(if $(SEED),-seed $(SEED)) streams-groups

.PHONY: compat-tiered
compat-tiered: ## tiered storage in a folder, on SeaweedFS, and beside Apache with Aiven's plug-in (needs a JDK, mvn, weed or micromamba); SHORT=1: the folder
	test/compat/run -v tiered-file $(if $(SHORT),,tiered-s3 tiered-mixed)

.PHONY: compat-versions
compat-versions: ## the short form of compat-mixed with Apache 4.0, 4.1, 4.2 and 4.3
	test/compat/run -v -short mixed-40 mixed-41 mixed-42 mixed-43

.PHONY: compat-secure compat-secure-kafka
compat-secure: compat-acl compat-secure-kafka compat-secure-zk ## TLS, SASL and ACLs with others' clients and servers; SHORT=1

compat-secure-kafka: build ## its logins and mixed Kafka cluster (needs a JDK, mvn, gcc, kcat, krb5-kdc, Cyrus GSSAPI); NODE=apache
	$(GO) test -count=1 -timeout 20m -v -tags processes ./test/compat -run Logins $(if $(NODE),-node $(NODE))
	$(GO) test -count=1 -tags processes ./test/compat -run Stores $(if $(SHORT),-short)
	test/compat/run -v $(if $(SHORT),-short) readings mixed-secure

ZKMODE_SHORT_FAULTS := restart,power-loss,zk-kill-leader,zk-outage,session-expiry,pause-controller,force-election

ZKMODE_SUITES := zkmode-dist zkmode-tools zkmode-on-zk zkmode-28 zkmode-39 migrate-28 migrate-kalda migrate-online

.PHONY: compat-zkmode
compat-zkmode: ## ZooKeeper mode beside Apache 2.8.2 and 3.9.2, and kalda migrate (needs a JDK, mvn, gcc); SHORT=1; one suite: PART=migrate-28
	test/compat/run -v $(if $(SHORT),-short) $(or $(PART),$(if $(SHORT),zkmode-dist zkmode-28,$(ZKMODE_SUITES)))

.PHONY: chaos-zkmode
chaos: chaos-zkmode ## three nodes under faults in ZooKeeper mode, then ROUNDS=200 in KRaft mode, and a planted bug (needs root, a JDK, mvn, gcc, ip, nft); SHORT=1: each fault once
	test/compat/run -v -rounds $(or $(ROUNDS),$(if $(SHORT),23,200)) $(if $(SEED),-seed $(SEED)) chaos chaos-canary

.PHONY: chaos-clock
chaos-clock: ## three nodes under load whose wall clocks jump; the machine's clock stays (needs a JDK, mvn, gcc)
	test/compat/run -v clock-jumps

chaos-zkmode: ## the same in ZooKeeper mode, with faults of ZooKeeper too: ROUNDS=100; SHORT=1: seven faults once
	test/compat/run -v -rounds $(or $(ROUNDS),$(if $(SHORT),7,100)) $(if $(SEED),-seed $(SEED)) \
		$(if $(SHORT),-faults $(ZKMODE_SHORT_FAULTS)) chaos-zkmode

compat-zk: ## other people's ZooKeeper clients and Apache's words (needs java, mvn, python3, node, npm, gcc); NODE=apache: on Apache's server
	test/compat/run $(if $(NODE),-node $(NODE)) zk

faults: build ## crashes after every file operation, damage everywhere; a node under its memory limit (five minutes)
	KALDA_FAULTS=12 $(GO) test -count=1 -timeout 5m -run Faults ./internal/node
	$(GO) run ./test/faults/memory -kalda bin/kalda

ZAB := $(GO) test -count=1 -timeout 60m -v -tags processes ./test/zab

linear: build ## 1, 3 and 5 ZooKeeper servers under faults, their clients' history checked: ROUNDS=200 (ten minutes; 20 take one)
	KALDA_LINEAR=$(or $(ROUNDS),200) $(GO) test -count=1 -timeout 30m -v -run Linearizable_Kill ./internal/zookeeper/ensemble
	$(ZAB) -run Linearizable -rounds $(or $(ROUNDS),200) $(if $(SEED),-seed $(SEED))

compat-zab: build ## ensembles mixed with Apache ZooKeeper 3.9.5, and Kafka 3.9.2 on ours (needs java and mvn); SHORT=1: a minute
	$(ZAB) -run '$(if $(SHORT),Mixed_Rolling,Mixed|Kafka)'

.PHONY: compat-curator compat-recipes embed-leaks
CURATOR_SHORT := Create|TransactionsNew|LockACLs
compat-curator: build ## Curator's own tests on Kalda's processes (needs a JDK and mvn); SHORT=1: three classes; CLASSES=regexp; NODE=apache, STANDALONE=1
	$(ZAB) -parallel 8 -run 'Curator/^($(or $(CLASSES),$(if $(SHORT),$(CURATOR_SHORT),.*)))$$' \
		$(if $(filter apache,$(NODE)),-apache-only) $(if $(STANDALONE),-standalone)

compat-recipes: build ## package recipes on Kalda's ensemble and Apache's, and beside Curator (needs a JDK and mvn); SHORT=1: Apache's
	$(ZAB) -run 'Recipes$(if $(SHORT),/apache)'

embed-leaks: ## 500 starts and stops of each embedded server leave no goroutine, descriptor or file
	$(GO) test -count=1 -timeout 30m -run NoLeaks ./embed -starts 500

raftkv: ## three raftkv processes under ROUNDS=100 kills and pauses, their clients' history checked; SHORT=1: ten
	$(GO) -C examples/raftkv test -count=1 -timeout 30m -v -rounds $(or $(ROUNDS),$(if $(SHORT),10,100)) $(if $(SEED),-seed $(SEED))

bench-raft: ## package raft beside hashicorp/raft with raft-wal (three minutes)
	$(GO) -C bench/raft run .

.PHONY: compat-secure-zk
compat-secure-zk: build ## ZooKeeper over TLS and SASL (needs java, mvn, krb5-kdc, python3-kazoo, -pure-sasl, -kerberos); SHORT=1: a minute
	$(ZAB) -run Secure $(if $(SHORT),-short)

.PHONY: console bench-console
console: build ## the web console in a browser, the alert rules and the dashboard's queries (needs chromium, chromedriver, prometheus, promtool); SHOTS=DIR: screenshots
	$(GO) test -count=1 -tags processes ./test/console $(if $(SHOTS),-shots $(abspath $(SHOTS)))

bench-console: build ## each page and a scrape with 10,000 partitions and 1,000 groups; a search; an unused console's memory
	$(GO) test -tags processes -run '^$$' -bench . -benchtime 7x ./test/console

bench: ## microbenchmarks, in benchstat's format; beside Apache: see bench/README.md
	$(GO) test -run '^$$' -bench . -benchtime 1s ./...

dist: build ## a folder laid out like Apache's: dist/kalda-VERSION, and a link dist/kalda
	packaging/dist.sh

.PHONY: release cross
cross: ## the binary and the public packages compile for Windows and macOS
	GOOS=windows GOARCH=amd64 $(GO) build ./cmd/... ./embed ./raft ./recipes
	GOOS=darwin GOARCH=arm64 $(GO) build ./cmd/... ./embed ./raft ./recipes

release: build ## archives and checksums in dist/release-VERSION; VERSION=1.2.3, PLATFORMS="linux/arm64" (needs GNU tar and zip)
	packaging/release.sh $(PLATFORMS)

cluster-short: ## a short run of each check on real processes
	$(MAKE) raftkv chaos chaos-clock compat-mixed compat-tiered compat-zkmode compat-zab compat-secure compat-recipes compat-curator console differential SHORT=1
	$(MAKE) linear ROUNDS=10

check: ## what CI runs: format, lint, tests, simulation, race, coverage, fuzzing, Apache's tools, cluster-short
	.ci/run

clean: ## what the other targets made
	rm -rf bin dist cover.out
