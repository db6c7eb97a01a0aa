# keelson: one Makefile. CONFIG=release|optimized|san|tsan|cov picks the compiler flags and build/<config>/; `make help` lists the targets.

# On other systems than Debian 12 and 13, these targets use a container. macOS has make 3.81, which must skip the rest.
IN_CONTAINER := up down images test
SYSTEM := $(shell [ ! -e /etc/os-release ] || . /etc/os-release; echo "$$ID-$$VERSION_ID")
# On Debian, they do so only if one of the goals is for a cluster that is already in a container.
OF_CLUSTER := $(if $(wildcard $(or $(CLUSTER_DIR),.cluster)/container),up down images)
ifneq ($(filter $(if $(filter debian-12 debian-13,$(SYSTEM)),$(OF_CLUSTER),$(IN_CONTAINER)),$(MAKECMDGOALS)),)
.PHONY: $(IN_CONTAINER)
.NOTPARALLEL:
$(IN_CONTAINER):
	@tools/container/make.sh $@
else

CONFIG ?= release
# GCC 16 builds the product. Clang has the coverage and the fuzzer, and Debian has no GCC 16 for cross builds.
CLANG := clang-22
ifneq ($(filter cov fuzz,$(CONFIG)),)
CC := $(CLANG)
else ifeq ($(origin CC),default)
CC := gcc
endif
# ARCH=arm64 on the command line builds for that architecture, into build/arm64. The scripts learn it from tools/target.bash.
ARCH :=
export KEELSON_CROSS := $(if $(ARCH),$(filter-out $(shell dpkg --print-architecture),$(ARCH)))
ifeq ($(KEELSON_CROSS),arm64)
CC := $(or $(shell KEELSON_CROSS=arm64 bash -c '. tools/target.bash && echo "$${compiler[*]}"'),$(error ARCH=arm64 needs its sysroot))
SYSROOT := --sysroot=$(shell tools/deps_sysroot.sh arm64)
$(if $(filter optimized,$(CONFIG)),$(error CONFIG=optimized cannot be used with ARCH=arm64: the training must run on that architecture))
$(foreach goal,$(filter-out all build unit deb dist build/%,$(MAKECMDGOALS)),$(error make $(goal) cannot be used with ARCH=arm64))
else ifneq ($(KEELSON_CROSS),)
$(error ARCH=$(ARCH): the only other architecture that can be built here is arm64)
endif
# The C++ files, which wrap C++ libraries, are built by the same family of compilers.
CC_NAME = $(notdir $(firstword $(CC)))
CXX_OF_CC = $(patsubst %$(CC_NAME),%$(subst clang,clang++,$(subst gcc,g++,$(CC_NAME))),$(CC))
# Objects of another clone or branch are taken from its cache, where it is installed. That they name the folder of their first build is nothing to us.
CCACHE := $(if $(findstring ccache,$(CC))$(filter training optimized,$(CONFIG)),,$(shell command -v ccache))
export CCACHE_NOHASHDIR = 1
T ?=
SEED ?= 1
PREFIX ?= /usr/local
VERSION ?= $(file <VERSION)

B := build/$(or $(KEELSON_CROSS),$(CONFIG))
WARN := -Wall -Wextra -Wconversion -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla
# A newer compiler's warnings must not stop a user's build. Tests set WERROR=1, and sanitized builds are only for tests.
WERROR ?= $(filter-out release training optimized,$(CONFIG))
WARN += $(if $(WERROR),-Werror)
# Hardening of release builds (docs/internals/guards.md). Control-flow protection has a flag for each architecture.
if_accepted = $(shell $(CC) -Werror $(1) -S -o - -x c /dev/null >/dev/null 2>&1 && echo $(1))
HARDEN := -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3 -fstack-protector-strong -fstack-clash-protection -fwrapv \
    -ftrivial-auto-var-init=zero $(foreach flag,-fcf-protection -mbranch-protection=standard,$(call if_accepted,$(flag)))
# `make up` keeps only line numbers, which gives the same code sooner.
DEBUG_FLAGS := -g
CFLAGS_release := -O2 $(DEBUG_FLAGS) -fPIE $(HARDEN)
# What a release ships: the same flags, link-time optimization, and a profile of the build `training` (tools/train.sh).
# Code that the training has not reached is optimized as usual. Both builds inline differently, so gcc warns of impossible paths.
CFLAGS_training := $(CFLAGS_release) -g0 -fprofile-generate -Wno-error
CFLAGS_optimized := $(CFLAGS_release) -flto=auto -fprofile-use -fprofile-partial-training \
    -Wno-missing-profile -Wno-maybe-uninitialized -Wno-error
# gcc identifies a static function in a profile by this name, so it must be equal in both builds.
PROFILE_NAME = $(if $(filter training optimized,$(CONFIG)),-dumpbase build/profile/$<)
PROFILED := $(if $(filter optimized,$(CONFIG)),build/profile/complete)
# Lines are enough for what a sanitizer says, and compile faster than variables; EXTRA_CFLAGS=-g for a debugger.
CFLAGS_san := -O1 -g1 -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer -DKEELSON_SLOW_CHECKS
CFLAGS_tsan := -O1 -g -fsanitize=thread -fno-omit-frame-pointer
# The sanitizers and branch coverage, for the long checks. Clang's counters live in a mapped file, so a killed process loses none.
COVERAGE := -fprofile-instr-generate=/dev/null -fcoverage-mapping -mllvm -runtime-counter-relocation -fcoverage-compilation-dir=. -Qunused-arguments
CFLAGS_cov := $(CFLAGS_san) $(COVERAGE)
# Counts basic blocks, for tests/cost.
CFLAGS_cost := -O1 -g1 -fsanitize-coverage=trace-pc
CFLAGS_fuzz := $(CFLAGS_san) $(COVERAGE) -fsanitize=fuzzer-no-link -DFUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION
# For {0}, gcc zeroes only a union's first member. Clang zeroes all of it, and the padding.
ZEROING := $(call if_accepted,-fzero-init-padding-bits=all)
COMPILER_FITS := $(shell echo '__clang_major__ __GNUC__' | $(CC) -E -P -x c - 2>/dev/null | awk '$$1 + 0 >= 22 || $$2 >= 16')
# Only a recipe expands it, so targets that compile nothing work with any compiler.
CHECK_COMPILER = $(if $(COMPILER_FITS),,$(error keelson needs GCC 16 or clang 22, but $(CC) is older or missing: see docs/install.md))
CFLAGS := -std=gnu23 $(ZEROING) -D_GNU_SOURCE -I. $(WARN) $(CFLAGS_$(CONFIG)) $(SYSROOT) $(EXTRA_CFLAGS)
# Without what only C knows. Nothing throws, and sanitizers need no types at run time.
CXXFLAGS := -std=c++23 -D_GNU_SOURCE -I. -fno-exceptions -fno-rtti $(filter-out -Wstrict-prototypes -Wmissing-prototypes,$(WARN)) $(CFLAGS_$(CONFIG)) $(SYSROOT) $(EXTRA_CFLAGS)
MSGPACK := $(shell pkg-config --exists msgpack-c 2>/dev/null && echo msgpack-c || echo msgpackc)
LDLIBS := -Wl,--as-needed -luv -lssl -lcrypto -llz4 -lxxhash -l$(MSGPACK) -lllhttp -lyyjson -lyaml -lz -lisal -lraft -lnftnl -lmnl -lldns -lnghttp2 -lre2 -lpcre2-8 -lcrypt \
    -lmicrohttpd -larchive -lsystemd -lsodium -lnetfilter_conntrack -lstdc++ -lpthread -lm

COMPONENTS := raftstore apiserver controllers scheduler nodeagent netproxy ingress
FOLDERS := common $(COMPONENTS)
# The ingress controller is a program and a library of its own inside netproxy's directory.
directory = $(if $(filter ingress,$(1)),netproxy/ingress,$(1))
find = $(sort $(shell find $(1) $(foreach skipped,$(3),-path $(skipped) -prune -o) -name '$(2)' -print))
sources = $(filter-out %/main.c,$(foreach suffix,c cc,$(call find,$(call directory,$(1)),*.$(suffix),$(if $(filter netproxy,$(1)),netproxy/ingress))))
objects = $(patsubst %.cc,$(B)/%.o,$(patsubst %.c,$(B)/%.o,$(1)))
LIBS := $(FOLDERS:%=$(B)/lib%.a)
SUPPORT := $(call objects,$(wildcard tests/support/*.c))
SIM_OBJECTS := $(call objects,$(wildcard tests/sim/*.c))
# What is installed finds the libraries that it carries beside itself (tools/deb.sh).
RPATH := -Wl,-rpath,'$$ORIGIN'
# Each unit's program is linked anew; gold takes half of the time, where there is one.
LINKER_san := $(if $(shell command -v ld.gold),-fuse-ld=gold)
# A PIE, a build ID and RUNPATH are defaults of Debian's GCC, but not of other builds.
LINKER_release := -pie -Wl,--build-id,--enable-new-dtags,-z,relro,-z,now
LINKER_optimized := $(LINKER_release)
LINK = $(CC) $(CFLAGS) $(LINKER_$(CONFIG)) -rdynamic $(RPATH) -o $@ $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(LDLIBS)

BINARIES := $(addprefix $(B)/bin/,$(COMPONENTS))
SHIM := $(B)/bin/nodeagent-shim
PULLER := $(B)/bin/nodeagent-pull
TOOLS := $(addprefix $(B)/bin/,rsctl keelson bench)
MANUAL := $(B)/man/man1/keelson.1 $(B)/man/man1/rsctl.1 $(patsubst %,$(B)/man/man8/keelson-%.8,$(COMPONENTS))
ENVTEST := $(addprefix build/envtest/,etcd kube-apiserver kubectl)
FAULTS := $(addprefix $(B)/faults/,disk.so clock.so cuts.so powercut packets)
# jepsen: checkers and load (the library), and their programs.
JEPSEN_MAINS := $(wildcard jepsen/*_main.c)
JEPSEN_LIB := $(B)/libjepsen.a
JEPSEN := $(patsubst jepsen/%_main.c,$(B)/bin/jepsen-%,$(JEPSEN_MAINS))
# Debian 12's own HAProxy is too old. The package and the tarball always carry one.
CARRIED_HAPROXY := $(B)/bin/haproxy/debian/doc/CARRIED
HAPROXY := $(B)/bin/haproxy/haproxy $(if $(filter debian-12,$(SYSTEM)),$(CARRIED_HAPROXY))
RUNNABLE := $(BINARIES) $(SHIM) $(PULLER) $(HAPROXY) $(B)/bin/rsctl $(B)/bin/keelson $(JEPSEN) $(FAULTS)
UNIT_SOURCES := $(if $(wildcard tests/unit),$(call find,tests/unit,*_test.c))
UNITS := $(addprefix $(B)/unit/,$(basename $(notdir $(UNIT_SOURCES))))

.PHONY: help deps deps-run deps-arm64 deps-arm64-machine all build envtest test unit sim up down bench bench-api bench-scale bench-scheduler bench-store lint fmt check-all coverage clean images demo-images install deb dist release jepsen jepsen-full fuzz fuzz-build
.PHONY: manual runnable busybox-images
.DEFAULT_GOAL := all
# A search of the built-in rules for each header is most of the time of a build that has nothing to do.
MAKEFLAGS += --no-builtin-rules
.SECONDARY:
.DELETE_ON_ERROR:

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:[^#]*## /\t/' | expand -t 12

deps: ## install what build, product and tests need (Debian 12 or 13)
	@tools/deps.sh

deps-run: # what `make up` needs: no tests, nothing from npm
	@tools/deps.sh run

deps-arm64: # what `make ARCH=arm64` needs
	@tools/deps.sh arm64

deps-arm64-machine: deps-arm64 # what its tests need
	@tools/deps.sh arm64-machine

all: ## build everything into build/bin
	@$(MAKE) --no-print-directory build
	@$(if $(KEELSON_CROSS)$(filter optimized,$(CONFIG)),,ln -sfn release/bin build/bin)

build: $(RUNNABLE) $(TOOLS) $(MANUAL) $(ENVTEST) $(B)/run_cases $(B)/csi-driver $(B)/device-driver $(B)/bench_nodes

runnable: busybox-images $(RUNNABLE) ## build only what a local cluster, rsctl and keelson chaos run
	@ln -sfn release/bin build/bin

manual: $(MANUAL)

test: ## install what is missing; lint, unit tests, simulation, end-to-end tests; T=name runs the cases that match
	@tools/deps.sh packages
	@tests/run $(if $(T),"$(T)")

unit: $(UNITS)

sim: ## SEED=n: one simulated cluster history; prints its trace hash
	@$(MAKE) --no-print-directory CONFIG=san build/san/sim
	@build/san/sim --seed $(SEED)

up: deps-run ## MASTERS=3 NODES=2 INGRESS=1 STATIC=1: start a cluster under .cluster and wait until it is Ready
	@tools/progress.sh $(MAKE) --no-print-directory $(if $(filter -j%,$(MAKEFLAGS)),,-j$(shell nproc)) DEBUG_FLAGS=-g1 runnable
	@$(if $(STATIC),tools/images_master.sh $(B)/bin build/images)
	@$(B)/bin/keelson up $(if $(STATIC),--static-masters) --masters $(or $(MASTERS),3) --nodes $(or $(NODES),2) $(if $(INGRESS),--ingress --gateway-api --load-balancer) --dir $(or $(CLUSTER_DIR),.cluster)

down: ## delete that cluster
	@[ -x build/bin/keelson ] || [ ! -e $(or $(CLUSTER_DIR),.cluster) ] || $(MAKE) --no-print-directory runnable
	@[ ! -x build/bin/keelson ] || build/bin/keelson down --dir $(or $(CLUSTER_DIR),.cluster)

demo-images: all busybox-images

busybox-images: # what a cluster needs without a registry
	@tools/images.sh build/images

envtest: $(ENVTEST) $(BINARIES) $(B)/bin/keelson ## build/envtest, for KUBEBUILDER_ASSETS: docs/envtest.md

# What test suites start by these names (tools/keelson/cmd/envtest.c).
build/envtest/%: tools/envtest/%
	@install -D $< $@
build/envtest/kube-apiserver: tools/envtest/etcd
	@install -D $< $@

images: busybox-images ## make the demo images, and PostgreSQL's from Debian's package
	@tools/images_postgres.sh build/images

bench: all ## pods, Services and restarts on real nodes
	@tests/bench/run

bench-api: all ## the apiserver under load; SECTIONS="writes reads lists watches start plain contention reconnect"
	@tests/bench/api $(SECTIONS)

bench-scale: all ## a large control plane; NODES=5000 PODS=50000 MINUTES=30
	@tests/bench/scale

bench-scheduler: all $(B)/bench_cycle ## scheduling decisions by cluster size and type of pod, and through the API
	@for nodes in 100 1000 5000 20000; do $(B)/bench_cycle $$nodes 10000 || exit; done
	@$(B)/bench_cycle 5000 150000 memory
	@tests/bench/scheduler

bench-store: all ## raftstore beside etcd in one run; SECTIONS="speed watch size failover gigabyte"
	@tools/deps.sh bench
	@tests/bench/store $(SECTIONS)

install: all demo-images ## PREFIX=/usr/local DESTDIR=: programs, images, systemd units, manual pages
	@tools/install.sh $(B)/bin build/images $(PREFIX) $(DESTDIR)

deb: all $(CARRIED_HAPROXY) ## ARCH=arm64 or CONFIG=optimized: a package for Debian 12 and 13, in build
	@tools/images.sh $(B)/packaged-images >/dev/null
	@tools/deb.sh $(B)/bin $(B)/packaged-images $(VERSION) build

dist: all $(CARRIED_HAPROXY) ## ARCH=arm64 or CONFIG=optimized: a tarball for any Linux with systemd and glibc, in build
	@tools/images.sh $(B)/packaged-images >/dev/null
	@tools/dist.sh $(B)/bin $(B)/packaged-images $(VERSION) build

release: ## packages and tarballs for both architectures, and the image, once the release tier has passed
	@tools/release.sh

jepsen: all ## a selection of campaigns with checked histories, 20 minutes; SEED=n
	@SEED=$(SEED) tests/isolated jepsen/campaign selection

jepsen-full: all ## every workload under every nemesis, hours; SEED=n HOURS=n
	@SEED=$(SEED) HOURS=$(or $(HOURS),0) tests/isolated jepsen/campaign full

lint: all ## the order of directories, banned functions, formatters and linters
	@tools/lint.sh

fmt: ## format the sources that lint checks
	@tools/format.sh

check-all: ## PART=change, release or search runs that tier; also status, list, or the names of parts
	@tests/check-all $(PART)

coverage: ## branch coverage of each directory, from `make test`'s tests and the parts that have run here; PART=names runs those first
	@tests/check-all $(or $(PART),sanitizers)
	@tests/checks/coverage.py report

clean: ## remove build/
	rm -rf build

# What only calls the code under test is compiled in half of the time so. The compiler then knows too little of what a text takes.
$(B)/tests/unit/%.o: CFLAGS += $(if $(findstring san,$(CONFIG)),-O0 -Wno-format-truncation)
$(B)/tests/unit/%.o: CFLAGS += $(if $(filter cov,$(CONFIG)),-O0) $(if $(findstring clang,$(CC)),-Wno-string-concatenation -Wno-string-plus-int)

# The Makefile holds the flags: an object from before a change of them would lack the hardening.
# ccache does not notice that an embedded file has changed.
$(B)/%.o: %.c Makefile $(PROFILED)
	@mkdir -p $(@D)$(CHECK_COMPILER)
	$(if $(V),,@echo "  CC $<";) $(if $(findstring embed ",$(file <$<)),,$(CCACHE)) $(CC) $(CFLAGS) $(PROFILE_NAME) -MMD -MP -c -o $@ $<

$(B)/%.o: %.cc Makefile $(PROFILED)
	@mkdir -p $(@D)
	$(if $(V),,@echo "  CXX $<";) $(CCACHE) $(CXX_OF_CC) $(CXXFLAGS) $(PROFILE_NAME) -MMD -MP -c -o $@ $<

# PROFILE=FILE takes a release's profile instead, to reproduce its programs.
PROFILE :=
.PHONY: new-profile
ifeq ($(CONFIG),training)
build/profile/complete: tools/train.sh $(B)/cluster-sim $(B)/sim $(B)/unit/encodings_test
	@rm -rf $(@D) && tools/train.sh $(B) && touch $@
else ifneq ($(PROFILE),)
build/profile/complete: $(PROFILE) new-profile
	@rm -rf $(@D) && mkdir -p $(@D) && tar -C $(@D) -xzf $< && touch $@
else
build/profile/complete: new-profile
	@$(MAKE) --no-print-directory CONFIG=training $@
endif

$(B)/common/process/version.o: VERSION
$(B)/common/process/version.o: CFLAGS += -DKEELSON_VERSION='"$(file <VERSION)"'
# The file's name changes with the commit, and its object's name does not. Under .SECONDARY, its absence alone causes no build.
COMMIT := $(shell tools/commit.sh)
$(B)/commit-$(COMMIT).c:
	@mkdir -p $(@D) && rm -f $(B)/commit-*.c && echo 'const char keelson_commit[] = "$(COMMIT)";' >$@
.PHONY: new-commit
$(B)/commit.o: $(B)/commit-$(COMMIT).c $(if $(wildcard $(B)/commit-$(COMMIT).c),,new-commit)
	@$(CHECK_COMPILER)$(CC) $(CFLAGS) -fno-lto -c -o $@ $<

define library
$(B)/lib$(1).a: $(call objects,$(call sources,$(1)))
	@rm -f $$@ && ar rcs $$@ $$^
endef
$(foreach f,$(FOLDERS),$(eval $(call library,$(f))))

$(B)/bin/raftstore: $(B)/raftstore/main.o $(B)/libraftstore.a $(B)/libcommon.a
$(B)/bin/apiserver: $(B)/apiserver/main.o $(B)/libapiserver.a $(B)/libraftstore.a $(B)/libcommon.a
$(B)/bin/controllers: $(B)/controllers/main.o $(B)/libcontrollers.a $(B)/libcommon.a
$(B)/bin/scheduler: $(B)/scheduler/main.o $(B)/libscheduler.a $(B)/libcommon.a
$(B)/bin/nodeagent: $(B)/nodeagent/main.o $(B)/libnodeagent.a $(B)/libapiserver.a $(B)/libcommon.a
$(B)/bin/netproxy: $(B)/netproxy/main.o $(B)/libnetproxy.a $(B)/libcommon.a
$(B)/bin/ingress: $(B)/netproxy/ingress/main.o $(B)/libingress.a $(B)/libcommon.a
$(B)/bin/rsctl: $(call objects,$(wildcard tools/rsctl/*.c)) $(B)/libapiserver.a $(B)/libraftstore.a $(B)/libcommon.a
$(B)/bin/keelson: $(call objects,$(call find,tools/keelson,*.c)) $(JEPSEN_LIB) $(B)/libingress.a $(B)/libraftstore.a $(B)/libcommon.a
$(B)/bin/bench: $(call objects,$(wildcard tools/bench/*.c)) $(B)/libraftstore.a $(B)/libcommon.a
# Requests come and go between objects that stay, which costs libc's allocator a seventh of a write. Sanitizers bring their own.
$(B)/bin/apiserver: private LDLIBS += $(if $(filter release optimized,$(CONFIG)),-ljemalloc)
$(BINARIES) $(TOOLS): $(B)/commit.o
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LD $@";) $(LINK)

# Every container has a shim, so a further library must fail the link.
$(SHIM): private LDLIBS := -lyyjson -lxxhash
# The agent's link fails if it calls libcurl, whose libraries would stay in its memory.
$(PULLER) $(B)/unit/image_test $(B)/unit/transfer_test $(B)/tests/unit/nodeagent/linked: private LDLIBS += -lcurl
$(SHIM) $(PULLER): $(B)/bin/nodeagent-%: $(B)/nodeagent/%/main.o $(B)/libnodeagent.a $(B)/libcommon.a
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LD $@";) $(LINK)
$(B)/bin/nodeagent: | $(SHIM) $(PULLER)

$(B)/bin/haproxy/haproxy: tools/haproxy_launcher.sh
	@install -D $< $@
$(CARRIED_HAPROXY): tools/haproxy_carry.sh /etc/debian_version
	@$< $(B)/bin/haproxy/debian
$(B)/bin/ingress: | $(HAPROXY)

# Manual pages say what the programs say of themselves.
$(B)/man/man1/%.1: $(B)/bin/% tools/man.sh
	@mkdir -p $(@D) && tools/man.sh $< $* 1 >$@
$(B)/man/man8/keelson-%.8: $(B)/bin/% tools/man.sh
	@mkdir -p $(@D) && tools/man.sh $< keelson-$* 8 >$@

# A store of a release to come, which reads one generation of formats more (raftstore/api/formats.h): for stories about going back.
LATER := $(addprefix $(B)/later/raftstore/,main.o raftstore.o server/server.o consensus/driver.o)
$(LATER): $(B)/later/%.o: %.c
	@mkdir -p $(@D)
	$(if $(V),,@echo "  CC $<, later";) $(CCACHE) $(CC) $(CFLAGS) -DFORMATS_READ=4u -MMD -MP -c -o $@ $<
$(B)/later/raftstore/raftstore: $(LATER) $(B)/libraftstore.a $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

$(JEPSEN_LIB): $(call objects,$(filter-out $(JEPSEN_MAINS),$(call find,jepsen,*.c,jepsen/faults)))
	@rm -f $@ && ar rcs $@ $^
$(JEPSEN): $(B)/bin/jepsen-%: $(B)/jepsen/%_main.o $(JEPSEN_LIB) $(B)/libraftstore.a $(B)/libcommon.a
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LD $@";) $(LINK)

# An archive, so that a unit gets of the simulation only what it uses.
$(B)/libsim.a: $(filter-out $(B)/tests/sim/main.o,$(SIM_OBJECTS))
	@rm -f $@ && ar rcs $@ $^

$(B)/libsamples.a: $(call objects,$(wildcard tests/samples/*.c))
	@rm -f $@ && ar rcs $@ $^

# Needs CONFIG=cost.
$(B)/tests/cost/steps.o $(B)/tests/cost/heap.o $(B)/tests/cost/libraries.o: CFLAGS += -O2 -fno-sanitize-coverage=trace-pc
$(B)/cost: $(call objects,$(wildcard tests/cost/*.c)) $(B)/libsamples.a $(LIBS)
	$(if $(V),,@echo "  LD $@";) $(LINK) -lcmocka -Wl,--wrap=memcpy,--wrap=memmove,--wrap=memcmp,--wrap=memchr,--wrap=memmem,--wrap=strlen,--wrap=regex_new,--wrap=regex_find,--wrap=regex_matches

$(B)/budgets: $(B)/tests/budgets/requests.o $(B)/tests/cost/heap.o $(SUPPORT) $(B)/libsim.a $(LIBS)
	$(if $(V),,@echo "  LD $@";) $(LINK) -lcmocka

$(B)/unit/mutator_sim_test $(B)/unit/reductions_test $(B)/unit/apiserver_list_limits_test: $(B)/libsamples.a
$(foreach source,$(UNIT_SOURCES),$(eval $(B)/unit/$(basename $(notdir $(source))): $(call objects,$(source))))
$(UNITS): $(SUPPORT) $(B)/libsim.a $(JEPSEN_LIB) $(LIBS)
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LD $@";) $(LINK) -lcmocka

# For a whole `make test`: the tests of a component share programs.
linked_with = $(B)/tests/unit/$(word 3,$(subst /, ,$(1)))/linked
LINKED_UNITS := $(sort $(foreach source,$(UNIT_SOURCES),$(call linked_with,$(source))))
$(foreach source,$(UNIT_SOURCES),$(eval $(call linked_with,$(source)): $(call objects,$(source))))
$(LINKED_UNITS): tests/checks/link_units.py $(SUPPORT) $(B)/libsim.a $(JEPSEN_LIB) $(LIBS) $(B)/libsamples.a
	$(if $(V),,@echo "  LD $(@D)";) tests/checks/link_units.py $(@D) $(LINK) -lcmocka && touch $@

$(B)/tests/unit/components/awkward_text_test.o: private CFLAGS += -DHAPROXY_PROGRAM='"$(B)/bin/haproxy/haproxy"'
$(B)/tests/unit/components/awkward_text_test.o: | $(HAPROXY)

# A client whose TLS is another's.
$(B)/unit/http_records_test $(B)/tests/unit/common/linked: LDLIBS += -lgnutls

$(B)/sim: $(SIM_OBJECTS) $(B)/libraftstore.a $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

# Without the node agent's system calls, so that one which tests/sim/cluster/node_host.c lacks cannot reach this machine.
$(B)/libhosted.a: $(call objects,$(filter-out nodeagent/host/host_linux%,$(call sources,nodeagent)) $(call sources,$(addprefix tools/keelson/,api balancer caller cluster manifests membership model process settings state store undo)))
	@rm -f $@ && ar rcs $@ $^

$(B)/cluster-sim: $(call objects,$(wildcard tests/sim/cluster/*.c) tests/support/placement.c) $(B)/libsim.a $(B)/libhosted.a $(filter-out %/libnodeagent.a,$(LIBS))
	$(if $(V),,@echo "  LD $@";) $(LINK) -lcmocka -Wl,--wrap=apply_new,--wrap=fsync

$(B)/explore: $(call objects,$(wildcard tests/explore/*.c)) $(B)/libraftstore.a $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

# The scheduler's cycle without an API: tests/bench/cycle.c.
$(B)/bench_cycle: $(B)/tests/bench/cycle.o $(LIBS)
	$(if $(V),,@echo "  LD $@";) $(LINK) -lcmocka

# An answer of the cluster's DNS: tests/bench/dns.c.
$(B)/bench_dns: $(B)/tests/bench/dns.o $(B)/libnetproxy.a $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

# Processor time of the request core without sockets, and of the way to it: tests/bench/core.c, front.c.
$(B)/bench_core $(B)/bench_front: $(B)/bench_%: $(B)/tests/bench/%.o $(SUPPORT) $(B)/libsim.a $(LIBS)
	$(if $(V),,@echo "  LD $@";) $(LINK) -lcmocka

# Objects for the controllers: tests/bench/controllers.
$(B)/bench_objects: $(B)/tests/bench/objects.o $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

$(B)/bench_scale $(B)/bench_placed: $(B)/bench_%: $(B)/tests/bench/%.o $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

$(B)/bench_nodes: $(call objects,$(wildcard tests/bench/nodes/*.c)) $(B)/libnodeagent.a $(B)/libapiserver.a $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

# What controllers decide, at size: tests/bench/reconcile.c.
$(B)/bench_reconcile: $(B)/tests/bench/reconcile.o $(SUPPORT) $(B)/libsim.a $(LIBS)
	$(if $(V),,@echo "  LD $@";) $(LINK) -lcmocka

# Random requests against a reference: tests/model.
$(B)/model: $(call objects,$(wildcard tests/model/*.c)) $(B)/libraftstore.a $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

# Bad inputs and their answers against a running apiserver: tests/e2e/api/bad_input.sh.
$(B)/run_cases: $(call objects,$(wildcard tests/cases/*.c)) $(B)/libcommon.a
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LD $@";) $(LINK)

# A storage driver: tests/e2e/node/csi.sh.
$(B)/csi-driver: $(B)/tests/csi/driver.o $(B)/tests/support/grpc_server.o $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

# A device plugin and DRA driver: tests/e2e/lib/devices.bash.
$(B)/device-driver: $(B)/tests/devices/driver.o $(B)/libcommon.a
	$(if $(V),,@echo "  LD $@";) $(LINK)

# What the fault scripts put under a store (jepsen/README.md). Optimised, without sanitizers: they run inside release programs.
$(B)/faults/%.so: jepsen/faults/%.c common/base.h
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LD $@";) $(CC) -std=gnu23 $(ZEROING) -D_GNU_SOURCE -I. $(WARN) -O2 -g $(filter -fdebug-%,$(EXTRA_CFLAGS)) -fPIC -shared -o $@ $<
$(B)/faults/%: jepsen/faults/%.c common/base.h
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LD $@";) $(CC) -std=gnu23 $(ZEROING) -D_GNU_SOURCE -I. $(WARN) -O2 -g $(filter -fdebug-%,$(EXTRA_CFLAGS)) -o $@ $<

# Under CONFIG=fuzz (clang) a fuzzer, else a program that replays seeds and what was found.
FUZZERS := $(patsubst tests/fuzz/%.c,$(B)/fuzz/%,$(filter-out %/main.c,$(wildcard tests/fuzz/*.c)))
$(B)/fuzz/%: $(B)/tests/fuzz/%.o $(B)/tests/fuzz/main.o $(B)/tests/support/memory_disk.o $(LIBS)
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LD $@";) $(LINK) $(if $(filter fuzz,$(CONFIG)),-fsanitize=fuzzer)

# A whole store, on the simulation.
$(B)/fuzz/fronts $(B)/fuzz/conversation: $(B)/libsim.a

fuzz-build: $(FUZZERS)

fuzz: ## SECONDS=20: libFuzzer on every parser
	@tests/fuzz/run $(or $(SECONDS),20)

-include $(shell find $(B) -name '*.d' 2>/dev/null)
endif # not in a container
