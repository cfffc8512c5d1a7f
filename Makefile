# Each target is a line or two over cmake. `make help` lists those that users need, `make help-all` also those for changes. A target without
# a text behind ## is a part of another one, and can be run alone.
# Everything is built in build/PRESET; the presets are in CMakePresets.json.

.DEFAULT_GOAL := help
FUZZ_SECONDS ?= 20
SEEDS ?= 200
DURATION ?= 10m
FIRST_SEED ?= 1
OUT ?= build/overhead
WORKLOAD ?= read_jobs_counting
SOURCE ?= client/base/counter.c
BASELINE ?= tests/bench/baselines

# The Debian packages that are needed besides those of mockd.
BUILD_PACKAGES = libhiredis-dev libcmocka-dev python3
TEST_PACKAGES = $(BUILD_PACKAGES) g++ valgrind redis-tools iproute2 python3-redis
RELEASE_PACKAGES = python3-pip python3-setuptools python3-wheel
FIXTURE_PACKAGES = $(RELEASE_PACKAGES) python3-pytest python3-pytest-xdist python3-redis redis-tools npm \
	$$(command -v node >/dev/null || echo nodejs) $$(command -v go >/dev/null || echo golang-go)

# Debian's redis-server package starts a service, so it is not installed. The server is the same binary as redis-check-rdb in
# redis-tools, and this directory has a symlink to it for machines without another redis-server.
export PATH := $(PATH):$(CURDIR)/tests/support/bin

.PHONY: help help-all deps deps-build deps-test demo mockd build test test-all wasm playground diagrams test-page test-playground test-fixtures test-npm test-determinism coverage bench bench-update overhead profile bench-client \
	bench-mockd torture fuzz explore guarantees test-why test-mutants static image-files npm release test-release test-dockerfile test-debian test-packages soak format clean

# Install the Debian packages for all tests, including those that are skipped when a language or library is missing.
deps:
	@scripts/deps $(TEST_PACKAGES) $(FIXTURE_PACKAGES) lcov clang libclang-rt-dev clang-format \
		golang-github-gomodule-redigo-dev php-cli php-predis ruby ruby-redis python3-celery

deps-build:
	@scripts/deps $(BUILD_PACKAGES)

deps-test:
	@scripts/deps $(TEST_PACKAGES)

demo: ## build scn and mockd in build/release/bin, run the scenarios, and measure the counter overhead
	@scripts/demo

mockd: ## build only mockd and disque-server, with no library but libevent: build/mockd/bin has them
	@scripts/deps && cmake --preset mockd >/dev/null && scripts/build build/mockd

build: deps-build ## build all but the tests, optimized: build/release/bin has mockd and scn
	@cmake --preset release >/dev/null
	@scripts/build build/release --target client/all mockd/all scenarios/scn/all libraries

# Freed memory that is used again sooner makes the tests a quarter faster.
test: export ASAN_OPTIONS ?= quarantine_size_mb=8
test: deps-test ## build with sanitizers and run the tests that find nearly every mistake, in three minutes
	@cmake --preset dev >/dev/null && scripts/build build/dev && scripts/test --label-exclude slow

test-all: deps-test ## run every test: those too that measure, compile or take long; ARGS='-L slow': only those
	@cmake --preset dev >/dev/null && scripts/build build/dev --target all slow-tests && scripts/test $(ARGS)

# emcc starts Python for each file, and the one of pyenv takes four times as long to start as Debian's.
wasm playground npm: export EMSDK_PYTHON ?= /usr/bin/python3
wasm:
	@scripts/deps emscripten && scripts/debian-files build/wasm/source hiredis
	@emcmake cmake -S . -B build/wasm -G Ninja -DCMAKE_BUILD_TYPE=MinSizeRel -DTESTTUBE_TESTS=OFF \
		-DHIREDIS_SOURCE="$(CURDIR)/build/wasm/source" >build/wasm/log 2>&1 || { cat build/wasm/log; exit 1; }

# Build the playground, build/playground/index.html: write and run scenarios in a browser.
playground: wasm
	@scripts/build build/wasm --target playground

# Build the npm package, build/npm/disque-mockd-VERSION.tgz: mockd where only Node is installed.
npm: wasm
	@command -v npm >/dev/null || scripts/deps npm
	@scripts/build build/wasm --target mockd-js && packaging/npm.sh build/wasm/bin build/npm

diagrams: deps-build ## draw the runs of scenarios that README.md and docs/ show, in docs/images
	@scripts/deps $(BUILD_PACKAGES) chromium && cmake --preset dev >/dev/null && cmake --build --preset dev --target scn
	@python3 tests/browser/pictures.py build/dev/bin/scn $(REPORT)

test-packages: test-fixtures test-page test-playground test-npm ## test the fixtures, the pages and the npm package as people use them

# Use a report, and the page of a running cluster, in a real Chromium, as people do.
test-page: deps-build
	@scripts/deps $(BUILD_PACKAGES) chromium && cmake --preset dev >/dev/null && cmake --build --preset dev --target scn mockd-server
	@python3 tests/browser/test_page.py build/dev/bin/scn
	@python3 tests/browser/test_sweep.py build/dev/bin/scn
	@python3 tests/browser/test_web.py build/dev/bin/mockd

# Test the packages in fixtures/, with the test runners of their languages.
test-fixtures: deps-build mockd
	@scripts/deps $(FIXTURE_PACKAGES)
	@cmake --preset release >/dev/null && cmake --build --preset release --target scn
	@SCN=build/release/bin/scn /usr/bin/python3 tests/fixtures/test_fixtures.py build/mockd/bin/mockd build/fixtures

# Test the npm package, and that scenarios have the same event log in WebAssembly.
test-npm: deps-build mockd npm playground
	@scripts/deps $(FIXTURE_PACKAGES)
	@cmake --preset release >/dev/null && cmake --build --preset release --target scn
	@SCN=build/release/bin/scn /usr/bin/python3 tests/fixtures/test_package.py build/mockd/bin/mockd build/fixtures build/npm/mockd
	@node tests/system/wasm_logs.js build/release/bin/scn build/wasm/bin/scn.js

# Use the playground in a real Chromium, as people do.
test-playground: deps-build playground
	@scripts/deps $(BUILD_PACKAGES) chromium && python3 tests/browser/test_playground.py build/playground/index.html

soak: test-determinism torture fuzz guarantees test-why test-mutants ## look for errors for an hour or two; each of these also runs alone: test-determinism torture fuzz guarantees test-why test-mutants

# The same seed gives the same event log: SEEDS=200 seeds on gcc and clang, -O0 and -O2.
test-determinism:
	@scripts/deps $(BUILD_PACKAGES) clang && cmake -DSOURCE="$(CURDIR)" -DBINARY="$(CURDIR)/build" -DSEEDS=$(SEEDS) \
		"-DBUILDS=gcc -O0;gcc -O2;clang -O0;clang -O2" -P tests/system/seeds.cmake

coverage: ## report which lines, functions and branches the tests reach, in HTML too; fails below coverage/floor
	@scripts/deps $(TEST_PACKAGES) lcov libjson-xs-perl && cmake --preset coverage >/dev/null && scripts/build build/coverage
	@ctest --preset coverage && cmake --build --preset report

bench: deps-test ## verify the counter, measure the client, and compare the results with the baseline
	@cmake --preset release >/dev/null && scripts/build build/release --target lockstep-ours
	@build/release/tests/lockstep-ours 300000 1
	@build/release/tools/bench --compare "$(BASELINE)"

bench-update: deps-test ## record the baseline for `make bench` in BASELINE=tests/bench/baselines
	@cmake --preset release >/dev/null && build/release/tools/bench --update "$(BASELINE)"

overhead: deps-test ## report what counting costs, to the instruction; OUT=docs: for the page there
	@cmake --preset release >/dev/null && build/release/tools/overhead --output-dir $(OUT)

profile: deps-test ## list the hottest functions of WORKLOAD=read_jobs_counting and the hottest lines in SOURCE=client/base/counter.c
	@cmake --preset release >/dev/null && build/release/tools/hotspots --source "$(SOURCE)" $(WORKLOAD)

# What a job costs a client over TCP: hiredis alone, disq, its worker.
bench-client: deps-test
	@cmake --preset release >/dev/null && build/release/tools/peers

# What mockd takes in time and memory, beside the real Disque.
bench-mockd: deps-test
	@cmake --preset release >/dev/null && cmake --build --preset release --target mockd-costs

# Make each reply to a client go wrong, and each allocation fail, one after the other.
torture: deps-build
	@cmake --preset dev >/dev/null && cmake --build --preset dev --target torture-all

# Let each fuzz target look for FUZZ_SECONDS=20; says how many inputs it tried.
fuzz:
	@scripts/deps $(BUILD_PACKAGES) clang libclang-rt-dev && cmake --preset fuzz -DTESTTUBE_FUZZ_SECONDS=$(FUZZ_SECONDS) >/dev/null
	@cmake --build --preset fuzz && ctest --preset fuzz --verbose >build/fuzz/log 2>&1; status=$$?; \
	grep -E 'Done|Passed|Failed|ERROR' build/fuzz/log; exit $$status

explore: deps-build ## run random scenarios for DURATION=10m, from seed FIRST_SEED=1 on; those that fail are made short and written to build/explore
	@cmake --preset release -B build/explore -DCMAKE_C_FLAGS_RELWITHDEBINFO="-O2 -g" >/dev/null
	@scripts/build build/explore --target explore
	@build/explore/tests/explore/explore --seeds $(FIRST_SEED).. --budget $(DURATION) --output-dir build/explore

# Try each fault at each moment, and compare with docs/guarantees.md; ARGS=--write: write its tables anew.
guarantees: deps-build
	@cmake --preset release >/dev/null && cmake --build --preset release --target scn
	@/usr/bin/python3 tests/guarantees.py build/release/bin/scn $(ARGS)

# Try whether the causes that `why` names are causes, in COUNT=10000 random scenarios from number FIRST_SEED=1 on.
test-why: deps-build
	@cmake --preset release >/dev/null && cmake --build --preset release --target scn
	@/usr/bin/python3 tests/system/causes.py build/release/bin/scn build/judge $(FIRST_SEED) $(or $(COUNT),10000)

# Have `make explore` find mutants that are planted in the nodes, one after the other.
test-mutants: deps-build
	@cmake --preset release >/dev/null && cmake --build --preset release --target mutants

ARCHS ?= x86_64 aarch64
# Build mockd and scn for any Linux on x86-64 and arm64, without libraries: build/static/ARCH/bin has them.
static:
	@scripts/deps valgrind $(patsubst %,gcc-%-linux-gnu,$(subst _,-,$(filter-out $(shell uname -m),$(ARCHS))))
	@scripts/debian-files build/static/files $(patsubst %,musl-dev:%,$(subst x86_64,amd64,$(subst aarch64,arm64,$(ARCHS)))) \
		libevent hiredis
	@for processor in $(ARCHS); do \
		cmake --preset $$processor >build/static/log 2>&1 || { cat build/static/log; exit 1; }; \
		scripts/build build/static/$$processor --target mockd-server scn || exit; \
	done

image-files: ARCHS = $(shell uname -m)
# Build what is in the container image; the Dockerfile copies it.
image-files: static
	@/usr/bin/python3 packaging/release.py image

release: static npm playground ## put into build/release-files what a release has: programs, packages for pip and npm, container images, the playground
	@scripts/deps $(RELEASE_PACKAGES) && /usr/bin/python3 packaging/release.py

test-release: ## install what `make release` has built and use it, arm64 too; root also runs the pipelines of docs/ci.md with it
	@scripts/deps $(FIXTURE_PACKAGES) python3-yaml qemu-user-static && /usr/bin/python3 tests/release/test_release.py build/release-files

# Run the steps of the Dockerfile without Docker, in a fresh Debian; TARGET=files: those of the release; needs root.
test-dockerfile:
	@/usr/bin/python3 tests/release/test_dockerfile.py $(TARGET)

# Build and test on another Debian release (RELEASE=trixie), including the WebAssembly and static builds; needs root.
test-debian:
	@tests/debian.sh $(RELEASE)

format: ## lay out all C files as .clang-format says
	@scripts/deps clang-format && git ls-files -co --exclude-standard '*.[ch]' | xargs clang-format -i

clean: ## forget everything that was built
	@rm -rf build

help: listed = demo|mockd|build|test|coverage|bench|overhead|explore|release|help-all
help-all: listed = [a-z-]+
help-all: ## list every target
help help-all:
	@awk -F ':.*## ' '/^($(listed)):.*## / {printf "  make %-15s %s\n", $$1, $$2}' Makefile
