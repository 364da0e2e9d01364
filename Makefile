# What one does in this repository, a word each. All of it needs Go; `make compat` also Python 3.15, Node.js 26 and JDK 25 with
# Maven 3.10. Everything that is fetched or built lands in bin/, in .cache/, or where Go and the clients keep their caches.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c

GO       ?= go
ARGS     ?=
BENCH    ?= .
FUZZTIME ?= 20s

GOLANGCI    := github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.11.0

# Paths are relative, and $$PWD is quoted: make and the shell would split a checkout's path at its spaces.
TOOLS   := .cache/bin
MODULES := $(dir $(wildcard go.mod compat-tests/*/go.mod))

# The race detector needs a C compiler, the release does not: Go says whether it has found one.
RACE = $(if $(filter 1,$(shell $(GO) env CGO_ENABLED)),-race)
# Else each test binary sleeps for a second before it ends.
export GORACE ?= atexit_sleep_ms=0
# Else the detector maps new pages for each large allocation. Whole brokers keep that, since they measure their memory.
test-packages test-long: GORACE += clear_shadow_mmap_threshold=67108864

.PHONY: help build run test test-packages test-program test-long test-encrypted test-32 test-whole nightly sim sim-cluster cluster cluster-test balancer-test upgrade-test directory history check-history power-test torture deadletters moves disk bench-peers bench-disk bench-memory bench-pages bench-operators bench-zones bench-neighbours bench-encryption race vet portable lint lint-page vulncheck page-test page-pictures page-speed bench fuzz compat compat-projects compat-cluster compat-containers compat-reference generate clean

## help: these words, with what they do
help:
	@sed -n 's/^## //p' $(firstword $(MAKEFILE_LIST))

## build: the release binary, static, in bin/warren
build:
	CGO_ENABLED=0 $(GO) build -trimpath -o bin/ ./cmd/warren

## run: a broker on 127.0.0.1:5672; ARGS="--ephemeral" and the like are handed on
run: build
	bin/warren $(ARGS)

# These start no goroutines, as a test in docs checks. The race detector would only make their tests fifteen times slower.
SEQUENTIAL := broker/queue broker/queue/runs broker/pattern broker/shares docs
OTHERS      = $$($(GO) list ./... | grep -v $(patsubst %,-e /%$$,cmd/warren $(SEQUENTIAL)))

## test: what every change has to pass, in minutes. What takes long is in test-long
test: vet
	@$(if $(RACE),,echo "no C compiler found: testing without the race detector")
	@$(MAKE) --no-print-directory -j2 test-program test-packages

# These two leave each other room: the second often waits.
test-packages:
	$(GO) test $(RACE) -short -timeout 30m $(OTHERS)
	$(GO) test -short -timeout 30m $(SEQUENTIAL:%=./%)

test-program:
	$(GO) test $(RACE) -short -timeout 30m ./cmd/warren

# The files with tests that ask for testing.Short, and the names of these between bars. A test in docs sees to it that nothing else asks.
SHORTENING = $(shell grep -rl --include='*_test.go' 'testing\.Short' protocol store cluster broker cmd/warren/internal)
SHORTENED  = $$(awk -F'[ (]' '/^func /{ name = $$2 } /testing\.Short\(/{ print name }' $(SHORTENING) | paste -sd'|' -)

## test-long: those tests of the packages that test shortens or leaves out, in their full length; LONG=-race with the race detector
test-long:
	@echo go test $(LONG) of the tests that ask for testing.Short
	@$(GO) test $(LONG) -timeout 60m -run "^($(SHORTENED))\$$" $(addprefix ./,$(sort $(dir $(SHORTENING))))

# Go's cache of results does not see a variable that is read before the tests begin: it would answer with that of a run without it.
## test-encrypted: the broker's tests in encrypted vhosts
test-encrypted:
	WARREN_TEST_ENCRYPTED=1 $(GO) test $(RACE) -count=1 -timeout 40m ./broker

## test-32: the short tests as programs of 32 bits, which a processor of Intel or AMD runs in place of ARM
test-32:
	GOARCH=386 CGO_ENABLED=0 $(GO) test -short -timeout 20m ./...

# The names of the tests of whole brokers that are skipped with the race detector, between bars.
WITHOUT_RACE = $$(awk -F'[ (]' '/^func /{ name = $$2 } /Short\(\) \|\| len\(buildFlags\)/{ print name }' cmd/warren/*_test.go | paste -sd'|' -)

## test-whole: whole brokers and clusters in their full length, one after another, for over an hour: they share one machine as it is
test-whole:
	$(GO) test $(RACE) -timeout 120m ./cmd/warren
	$(GO) test -run "^($(WITHOUT_RACE))\$$" -timeout 30m ./cmd/warren

## sim: 20,000 crashes of the durable log on a disk that loses what was not synced; SEED=N for others
SEED ?= 1
sim:
	$(GO) test -run 'TestCrashes' -v -count=1 -timeout 60m ./cluster/raftlog -args -crashes 20000 -seed $(SEED)

## sim-cluster: 1,000 seeds of three nodes that crash, hang, are cut off and replaced; SEED=N for others
sim-cluster:
	$(GO) test -run 'TestSimulation' -v -count=1 -timeout 60m ./cluster/raftlog -args -simulations 1000 -simulation $(SEED)

## torture: a broker that is killed 100 times while it is published to and consumed from
torture:
	$(GO) test -run 'TestTorture|TestKillsWhileABacklog|TestKillsAmong' -v -count=1 -timeout 60m ./cmd/warren -args -cycles 100

## deadletters: 4,000,000 dead letters in chains of three queues, of a broker that is killed five times
deadletters:
	$(GO) test -run 'TestDeadLetters' -v -count=1 -timeout 120m ./cmd/warren -args -letters 1000000

## moves: 1,000,000 messages are moved from one queue to another by a broker that is killed five times
moves:
	$(GO) test -run 'TestMovesSurviveKills' -v -count=1 -timeout 60m ./cmd/warren -args -moved 1000000

## cluster: three nodes on loopback, with etcd embedded, in cluster-data
cluster: build
	deploy/cluster

## cluster-test: three nodes that are killed and stopped 50 times, and every fault of a network, 10 s each, while they are published to and consumed from
cluster-test:
	$(GO) test -run 'TestClusterUnderFaults|TestClusterOverANetwork' -v -count=1 -timeout 60m ./cmd/warren -args -faults 50 -rounds 3 -lasting 10s

## balancer-test: HAProxy and keepalived in front of a cluster, which lose their power one after the other under load
balancer-test:
	$(GO) test -run 'TestBalancers$$' -v -count=1 -timeout 10m ./cmd/warren

## nightly: every long test in its long form, one after another, for hours
nightly: portable test-32 test-packages test-encrypted test-whole upgrade-test sim sim-cluster torture deadletters moves disk cluster-test balancer-test bench-memory compat compat-projects compat-cluster
	$(MAKE) test-long LONG=$(RACE)
	$(MAKE) check-history HISTORY="60m 120m"
	$(MAKE) power-test POWER=2m DRIVES="ext4 ext4,data=writeback,nodelalloc xfs btrfs"
	$(GO) test -run 'TestOneLossDuringAChange' -count=1 -timeout 60m ./cluster/raftlog -args -loss-orders 6
	$(MAKE) fuzz FUZZTIME=2m

# The version that users have. Its programs are built from the repository's history.
RELEASED := 71c9585
BEFORE   := .cache/$(RELEASED)
$(BEFORE)/warren: broker/queue/testdata/replay/main.go
	rm -rf $(BEFORE) && mkdir -p $(BEFORE)/tree/cmd/replay
	git archive $(RELEASED) | tar -x -C $(BEFORE)/tree
	cp $< $(BEFORE)/tree/cmd/replay
	cd $(BEFORE)/tree && CGO_ENABLED=0 $(GO) build -trimpath -o ../ ./cmd/warren ./cmd/replay
	rm -rf $(BEFORE)/tree

## upgrade-test: a broker and a cluster of the released version are brought to this one under load, back, and up again; one log is fed to both versions
upgrade-test: $(BEFORE)/warren
	CGO_ENABLED=0 $(GO) build -trimpath -o bin/ ./broker/queue/testdata/replay
	$(GO) test -run TestTheReleased -v -count=1 ./broker/queue -args -replay-before "$$PWD/$(BEFORE)/replay" -replay-now "$$PWD/bin/replay"
	$(GO) test -run 'TestUpgrade' -v -count=1 -timeout 20m ./cmd/warren -args -released "$$PWD/$<"

## directory: the data directory of the released version that tests open for ever; FORMAT=N is its format
directory: $(BEFORE)/warren
	MAKE_DIRECTORY=$(FORMAT) $(GO) test -run TestMakeADirectory -count=1 ./cmd/warren -args -released "$$PWD/$<"

history: build
	cd compat-tests/go && $(GO) vet ./history && $(GO) test ./history && $(GO) build -o ../../bin/ ./history

# How long check-history makes faults, with one node and with three.
HISTORY ?= 40s 80s
## check-history: one node and three under many kinds of load, broken at random; judged by what clients were told. HISTORY="30m 30m", SEED=N, ARGS=-light
check-history: history
	bin/history -warren bin/warren -nodes 3 -for 8s -light -faults etcd-tells-some
	bin/history -warren bin/warren -nodes 1 -for $(firstword $(HISTORY)) $(if $(filter command%,$(origin SEED)),-seed $(SEED)) $(ARGS)
	bin/history -warren bin/warren -nodes 3 -for $(lastword $(HISTORY)) $(if $(filter command%,$(origin SEED)),-seed $(SEED)) $(ARGS)

POWER  ?= 10s
DRIVES ?= ext4
AS_ROOT = $(if $(filter 0,$(shell id -u)),,sudo)
## power-test: the same loads while one node, or all, lose their power and what they have not synced; needs root. POWER=5m, DRIVES="ext4 xfs btrfs", SEED=N
power-test: history
	for drives in $(DRIVES); do for nodes in 1 3; do \
		$(AS_ROOT) bin/history -warren bin/warren -nodes $$nodes -for $(POWER) -drives $$drives -faults power-cut,blackout $(if $(filter command%,$(origin SEED)),-seed $(SEED)) $(ARGS); \
	done; done

## disk: 20 GB through a store that holds 1 GB: what lies on the disk stays near what is alive
disk:
	$(GO) test -run 'TestDiskUse' -v -count=1 -timeout 60m ./cluster/raftlog -args -through 20000000000 -holds 1000000000

## bench-peers: Warren and other brokers that run here get the same loads in turns; PEERS="RabbitMQ=amqp://guest:guest@127.0.0.1:5673=PID", ROUNDS=3
ROUNDS ?= 3
bench-peers: build
	cd compat-tests/go && $(GO) test ./peers && $(GO) build -o ../../bin/ ./peers
	rm -f bin/peers.jsonl
	bin/peers -rounds $(ROUNDS) -table docs/performance.md -details docs/comparison.md -chart docs/pictures/peers.svg $(PEERS)

## bench-disk: how long a confirm takes beside an fdatasync on the same disk, and what a message costs the disk
bench-disk:
	$(GO) test -run 'TestConfirmsAndTheDisk' -v -count=1 -timeout 60m ./cmd/warren -args -confirms 20000

## bench-memory: 10 million messages in 1,000 queues, and 5 million of mixed sizes in one, with a budget of 256 MiB
bench-memory:
	$(GO) test -run 'TestABudgetHolds' -v -count=1 -timeout 60m ./cmd/warren -args -backlog 10000 -spread 1000

## bench-pages: pages of the list of 100,000 queues while messages flow, and what asking for them costs publishers
bench-pages:
	$(GO) test -run 'TestPagesOfManyQueues' -v -count=1 -timeout 60m ./cmd/warren -args -queues 100000 -page-rounds 20 -page-round 5s -page-every 100ms

## bench-operators: what twenty open pages, a search and a move cost publishers on a broker with 100,000 queues, in pairs of rounds; OPERATORS="pages" for one of these
OPERATORS ?= pages,search,move
bench-operators:
	$(GO) test -run 'TestWhatOperatorsCost' -v -count=1 -timeout 60m ./cmd/warren -args -queues 100000 -page-rounds 20 -page-round 5s -searched 200000 -operators $(OPERATORS)

## bench-zones: three zones with a round trip of 20 ms between them: latency, rates, and what clients notice when the leading one is cut off
bench-zones:
	$(GO) test -run 'TestZonesApart' -v -count=1 -timeout 20m ./cmd/warren -args -zone-time 10s

## bench-neighbours: how much longer a quiet tenant's messages take while another floods the broker, in pairs of rounds
bench-neighbours:
	$(GO) test -run 'TestWhatFloodsCostOthers' -v -count=1 -timeout 60m ./cmd/warren -args -flood-rounds 3 -flood-round 20s

## bench-encryption: messages a second, and what each costs, in an encrypted vhost beside a clear one
bench-encryption:
	$(GO) test -run 'TestWhatEncryptionCosts' -v -count=1 -timeout 60m ./cmd/warren -args -cost-rounds 9 -cost-round 2s

## race: the tests anew, with the race detector or not at all
race:
	CGO_ENABLED=1 $(GO) test -race -count=1 ./...

vet:
	@for module in $(MODULES); do echo "go vet in $$module"; (cd $$module && $(GO) vet ./...); done

SYSTEMS ?= darwin/arm64 windows/amd64 linux/arm
## portable: the program builds for other systems; without optimising that takes half the time
portable:
	@set -e; for system in $(SYSTEMS); do \
		echo "building for $$system"; GOOS=$${system%/*} GOARCH=$${system#*/} $(GO) build -gcflags='all=-N -l' -o /dev/null ./cmd/warren; \
	done

## lint: every module by .golangci.yml, superfluous requirements, generated files, known vulnerabilities, and the scripts of the page
lint: $(TOOLS)/golangci-lint vulncheck lint-page
	@set -e; linter="$$PWD/$<"; for module in $(MODULES); do \
		echo "golangci-lint in $$module"; (cd $$module && "$$linter" run && $(GO) mod tidy -diff); \
	done
	@set -e; cp protocol/methods_gen.go .cache/methods_gen.go; $(GO) generate ./...; \
		cmp protocol/methods_gen.go .cache/methods_gen.go || { echo "make generate was forgotten"; exit 1; }

# The database of vulnerabilities is on the network. Where it cannot be had, say so and go on: that is no finding.
vulncheck: $(TOOLS)/govulncheck
	@code=0; output=$$($(TOOLS)/govulncheck ./... 2>&1) || code=$$?; echo "$$output"; \
	case "$$code $$output" in \
		0*) ;; \
		*"fetching vulnerabilities"*) echo "vulncheck: NOT CHECKED, the database cannot be reached from here" ;; \
		*) exit $$code ;; \
	esac

# The page is checked with what npm has, which stays out of it: it is served as it is written.
PAGE       := cmd/warren/internal/page
PAGE_TOOLS := .cache/page
$(PAGE_TOOLS)/node_modules/.bin: $(PAGE)/check/package.json $(PAGE)/check/package-lock.json
	@source compat-tests/lib.sh && require_node
	mkdir -p $(PAGE_TOOLS) && cp $^ $(PAGE_TOOLS)
	cd $(PAGE_TOOLS) && npm ci --silent --no-audit --no-fund
	@touch $@

## lint-page: types and rules of the page's scripts
lint-page: $(PAGE_TOOLS)/node_modules/.bin
	$</tsc -p $(PAGE)/check
	$</eslint --config $(PAGE)/check/eslint.config.js $(PAGE)

page-test page-pictures page-speed: export NODE_PATH = $(CURDIR)/$(PAGE_TOOLS)/node_modules
## page-test: what people do on the page, done in a browser; FILES_HERE=1 takes the page's files from here and not from the last build
page-test: build $(PAGE_TOOLS)/node_modules/.bin
	node --test --test-reporter=spec $(PAGE)/check/*.test.js

## page-pictures: pictures of every page in .cache/pictures, and those of the manual
page-pictures: build $(PAGE_TOOLS)/node_modules/.bin
	node $(PAGE)/check/pictures.js .cache/pictures docs/pictures

## page-speed: how long the page takes from being opened until it shows something useful, and what it waits for meanwhile
page-speed: build $(PAGE_TOOLS)/node_modules/.bin
	node $(PAGE)/check/speed.js

# Built again when the versions above change.
$(TOOLS)/golangci-lint: Makefile
	GOBIN="$$PWD/$(TOOLS)" $(GO) install $(GOLANGCI)
	@touch $@

$(TOOLS)/govulncheck: Makefile
	GOBIN="$$PWD/$(TOOLS)" $(GO) install $(GOVULNCHECK)
	@touch $@

## bench: all benchmarks; BENCH=Publish for some
bench:
	$(GO) test -run '^$$' -bench '$(BENCH)' -benchmem ./...

# Minimising is kept short: by default one new input may take a minute, in which nothing else is tried.
## fuzz: every fuzz target in turn for FUZZTIME; PACKAGES=./protocol for some
PACKAGES ?= ./...
fuzz:
	@$(GO) test -list '^Fuzz' $(PACKAGES) | awk '/^Fuzz/ { targets = targets " " $$1 } \
		/^ok/ { n = split(targets, t, " "); for (i = 1; i <= n; i++) print $$2, t[i]; targets = "" }' | \
	while read -r package target; do \
		echo "$$package $$target"; \
		$(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s "$$package"; \
	done

## compat-containers: the testcontainers modules of Go, Java, Node.js and Python with Warren's image; needs a Docker daemon
compat-containers:
	compat-tests/containers/run

## compat: unchanged RabbitMQ clients against Warren
compat: build
	compat-tests/run

## compat-projects: the tests that clients' own projects have, fetched from PyPI and as Go modules
compat-projects: build
	compat-tests/run --projects

## compat-cluster: the same against a node of a cluster that holds no queues: all it serves is on others
compat-cluster: build
	compat-tests/run --cluster

## compat-reference: the same against a real RabbitMQ, to show that the tests are right
compat-reference:
	compat-tests/reference

## generate: the files that are made from tables
generate:
	$(GO) generate ./...

clean:
	rm -rf bin .cache compat-tests/.clients
