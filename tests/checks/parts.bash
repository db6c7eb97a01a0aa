# The parts of `make check-all`, and their groups of steps. Results are recorded by group.
# A group is a function group_NAME, and the scripts in tests/long/NAME. Such a script may have a line "# variables: NAME=VALUE…".
#   step KIND MINUTES NAME COMMAND…     a command with its timeout; steps.bash describes the kinds
#   tested KIND MINUTES NAME COMMAND…   the same, with KEELSON_BIN set to the build with sanitizers and coverage
#   e2e MINUTES TEST VARIABLE=VALUE…    the same for an end-to-end test
#   shown step …                        prints the output also after a pass
#   single step …                       counts as one test, although its last line counts thousands of requests
#   builds ARGUMENT…                    runs make before any step
#   skips PATTERN REASON                allows a skip
#   repeats PATTERN                     later steps that match draw new seeds, like all with "new seeds" in their names:
#                                       they run again when the group is continued

declare -A parts=(
    [administration]="operations lifecycle operators interruptions migration"
    [consistency]="sim store jepsen replicas verdicts"
    [control_plane]="api controllers security"
    [ecosystem]="clients etcd addons"
    [failover]="faults availability"
    [kubernetes_suites]="conformance suite"
    [memory_safety]="sanitizers threads fuzz"
    [networking]="network ingress gateway"
    [platforms]="package image debian arm64 machines debian13 hosts"
    [pods]="node kubelet cgroup2 runtimes"
    [resource_use]="cost soak"
    [test_suite]="test optimized tooling mutants"
)

# A release needs a pass of each of these on its version. All other groups belong to the search.
release_groups=(test optimized sanitizers conformance sim store jepsen api controllers security node kubelet network
    ingress gateway operations migration package machines debian13 runtimes image)

# These groups ignore TEST_CONFIG.
declare -A own_config=([test]=release [optimized]=optimized [sanitizers]=cov [availability]=release)

# With any of these variables set, a pass is not recorded.
shorteners=(KEELSON_BIN SIM_SECONDS FUZZ_SECONDS MUTANT_MINUTES MUTATOR_SEEDS SEED SEEDS RUNS FOCUS SKIP SHARD SHARE ETCD TEST_SHARD TEST_FILTER E2E_RUNTIME E2E_AGENT
    E2E_NEWEST ACTIONS ACTIVITIES CUTS MINUTES ROUNDS FAULTS HOLD LAYOUT)

several_processes=KEELSON_APISERVER_PROCESSES=2 # as on a master with four cores

skips_of_make_test() {
    skips 'unit/(public_tests|cel_public)_test' "their files are not in the repository"
    skips 'unit/netproxy_listing_test.*ipvs|unit/runtime_oci_test.*huge' "they need another kernel, which the group machines has"
    skips 'unit/host_tree_test.*automounts' "a kernel may lack the automount point in debugfs"
}

group_test() {
    skips_of_make_test
    step alone 90 "make test" env -u E2E_KEEP -u TEST_CONFIG tests/run
}

group_optimized() {
    skips_of_make_test
    step alone 90 "the end-to-end tests of make test" env -u E2E_KEEP TEST_CONFIG=optimized tests/run
}

group_sanitizers() {
    skips_of_make_test
    step alone 180 "the tests of make test" env -u E2E_KEEP "$several_processes" TEST_CONFIG=cov \
        "TEST_PROFILES=$(profiles_of sanitizers)" tests/run
}

group_sim() {
    local seconds=${SIM_SECONDS:-300}
    builds build/release/{sim,explore,cluster-sim}
    builds CONFIG=san build/san/sim
    shown step busy $((seconds / 4 + 30)) "new seeds" tests/sim/search "$seconds"
    shown step busy $((seconds / 4 + 60)) "new seeds of clusters" tests/sim/search "$seconds" build/release/cluster-sim
    shown step busy 900 "1000 seeds of an undo" build/release/cluster-sim --undo --seeds 1-1000 --reach
    shown step busy 60 "new seeds under valgrind" tests/sim/search 60 valgrind -q --error-exitcode=1 build/release/sim
    shown step busy 60 "new seeds under the sanitizers" tests/sim/search 30 build/san/sim
    step busy 90 "100 seeds of lost records" build/release/sim --seeds 1-100 --scenario lost_record --members 3
    shown step busy 120 "every state within four deviations" build/release/explore 4
    shown step busy 180 "planted faults are found, and contained" sh -c 'tests/sim/planted && tests/sim/planted critical'
    shown step busy 180 "planted faults of progress and space are found" tests/sim/planted lasting
    shown step busy 180 "planted faults of masters are found" tests/sim/planted cluster
}

group_store() {
    builds build/release/{model,unit/archive_sim_test}
    step busy 60 "10000 seeds of the archive" env SEEDS=10000 build/release/unit/archive_sim_test
    e2e 30 disk_loops ROUNDS=60
    step waits 30 "an acknowledgement before the sync is found" tests/checks/commands early_acknowledgement
    step busy 90 "10 million random requests against the reference" build/release/model --seed 1001 --operations 10000000
}

group_jepsen() {
    shown tested waits 60 "every workload under several faults" "$several_processes" \
        tests/isolated jepsen/campaign selection
}

group_faults() { e2e 45 store_lost KEELSON_APISERVER_PROCESSES=4; }

group_availability() {
    local layout
    for layout in 3-follower 5-leader 5-follower 5-two; do e2e 45 sick_masters "LAYOUT=$layout"; done
    for layout in KEELSON_PROXY_MODE={iptables,userspace} FLAGS=--ipv6; do e2e 10 pod_failover "$layout" MORE=; done
}

group_interruptions() {
    repeats power_cuts
    e2e 45 every_step RELEASE=1.2.0 "SCENARIOS=upgrade apply apply_broken rotate"
}

group_etcd() {
    tested waits 30 "a real kube-apiserver on members that are killed" tests/isolated tests/machines/kube_apiserver.sh
    tested waits 30 "the data of a real kube-apiserver moves here" tests/isolated tests/machines/kubernetes_move.sh
    tested waits 60 "a real cluster is rehearsed, moved in and back" tests/machines/kubernetes_round_trip.sh
    e2e 30 etcd_ctl FULL=1
    tested waits 30 "etcdctl 3.5: watches, TLS, users and roles" tests/checks/commands newer_etcdctl
}

group_cost() {
    builds CONFIG=cost build/cost/cost
    builds "CONFIG=$config" "build/$config/unit/mutator_sim_test"
    step busy 90 "ten times the elements cost at most twenty times the steps" build/cost/cost
    step busy 90 "the same while related objects grow too" build/cost/cost -p
    step busy 90 "the mutator" env SEED=1001 SEEDS="${MUTATOR_SEEDS:-100}" "build/$config/unit/mutator_sim_test"
    shown step alone 25 "the memory and CPU time of idle masters" env IDLE_S=600 tests/bench/idle
}

group_threads() {
    local test
    builds CONFIG=tsan unit build/tsan/bin/apiserver
    builds "CONFIG=$config" unit
    for test in workers api kinds apply admission admitted custom_resources conversion aggregation access bad_input claims explain http2 proxy; do
        step waits 15 "$test under the thread sanitizer" tests/threads/run "$(script_of "$test")"
    done
    step waits 60 "unit tests under the thread sanitizer" tests/checks/commands tsan_units
    step busy 60 "the API server's unit tests with all work in jobs" tests/checks/commands units_with_jobs "$config"
}

group_fuzz() {
    local target seconds=${FUZZ_SECONDS:-45}
    builds CONFIG=fuzz fuzz-build
    repeats .
    for target in $(basename -s .c tests/fuzz/*.c | grep -vx main); do
        shown step waits $((seconds / 60 + 15)) "$target" tests/fuzz/run "$seconds" "$target"
    done
}

group_api() {
    skips guides "it needs clones of other projects in KEELSON_GUIDES"
    tested waits 30 "the same responses as kube-apiserver" tests/isolated tests/differential/run
    tested waits 30 "the same versions of custom resources as kube-apiserver" tests/isolated tests/differential/versions
    step waits 15 "http_edges, with its limits on memory" bash tests/long/api/http_edges.sh
}

group_replicas() {
    tested waits 45 "the same responses while one replica lags" LAGGING=1 tests/isolated tests/differential/run
    single tested waits 45 "the same authorization while one replica lags" LAGGING=1 tests/differential/rights
    # Above, two of three requests reach a current replica. Only the written cases depend on earlier writes.
    tested waits 30 "the written requests while all replicas lag" LAGGING=3 tests/isolated tests/differential/run '^([a-z]+ )?[A-Z_]+ /'
    tested waits 30 "the written authorization cases while all replicas lag" LAGGING=3 tests/differential/rights '^CASE '
    step alone 60 "several API servers behave like one under faults" jepsen/campaign replicas
}

group_controllers() {
    builds build/release/unit/controllers_sim_test
    tested waits 90 "the same objects and events as under Kubernetes' controllers" tests/differential/controllers
    e2e 45 many_objects OBJECTS=100001 STAGES=deletions
    step busy 60 "100 seeds of the controllers" env SEED=1001 SEEDS=100 build/release/unit/controllers_sim_test
}

group_security() {
    local file
    single tested waits 30 "the same authorization as kube-apiserver" tests/differential/rights
    step waits 20 "every guard holds" tests/guards/run
    for file in authentication authorization admission audit encryption flags; do e2e 10 "config_$file" E2E_APISERVER=real; done
}

group_clients() { skips stack "its last checks need programs and charts of other projects in KEELSON_STACK"; }

group_node() {
    local test
    e2e 30 agent_killed PODS=250
    e2e 15 credential_providers E2E_AGENT=kubelet
    for test in pods pod_settings exec volumes csi pull_secrets credential_providers eviction static_pods metrics image_command \
        node_directories disk_pressure start_on_full_disk eviction_order unused_images single_writer node_upgrade host_ports \
        runtime_rules pod_certificates; do
        e2e 15 "$test" E2E_RUNTIME=containerd
    done
}

group_kubelet() {
    local test
    tested waits 60 "the same pods as under a kubelet" tests/differential/node
    tested waits 30 "the same scenarios with a restart of the agent" SIDES=restarted tests/differential/node '^time-'
    for test in runtime_classes pod_features device_plugins dra_drivers huge_pages new_image interrupted_pods; do e2e 15 "$test" E2E_RUNTIME=containerd; done
    for test in device_plugins dra_drivers huge_pages new_image interrupted_pods probe_times pods_api simulated_nodes; do e2e 15 "$test" E2E_AGENT=kubelet; done
    e2e 15 volume_rules E2E_AGENT=kubelet
    e2e 15 volume_rules E2E_RUNTIME=containerd \
        "STEPS=propagation host_mounts_stay covered_sub_path sub_path_options read_only_disk read_only_mount"
    e2e 15 eviction_order E2E_AGENT=kubelet
}

group_runtimes() {
    local test
    for test in runtime_rules pods pod_settings exec volumes device_plugins; do
        e2e 15 "$test" E2E_NEWEST=1
        e2e 15 "$test" E2E_NEWEST=1 E2E_RUNTIME=containerd
    done
}

group_network() {
    repeats ingress_differential
    repeats ingress_churn
    single tested waits 15 "the same DNS responses as CoreDNS" tests/differential/dns
    single tested waits 15 "the same responses as CoreDNS when upstream servers fail" tests/differential/dns_failures
}

group_migration() {
    local test=tests/long/migration/migrate.sh
    step busy 60 "one master, with all stages" env MASTERS=1 bash "$test" refusals trip kills failures confirm power
    step busy 90 "three masters, with kills and failures" bash "$test" kills failures confirm power
    step busy 30 "the way back without a lost master" bash "$test" departed
    shown step alone 45 "the outage with 10000 objects" env OBJECTS=10000 OUTAGE_SECONDS=15 bash "$test" trip
}

group_package() {
    e2e 45 installed_cluster RELEASE=1.2.0
    step waits 45 "a power cut on XFS" env FILE_SYSTEM=xfs bash tests/long/package/power_cut.sh
    step waits 45 "the tutorial on Btrfs, with the kubectl of Debian 12" \
        env FILE_SYSTEM=btrfs KUBECTL_FROM=bookworm bash tests/long/package/tutorial.sh
}

group_operators() {
    local seed
    for seed in {1..3}; do e2e 45 operator_model "SEED=$seed" ACTIONS=15; done
    e2e 45 operator_model SEED=9 "ACTIONS=join down down join" # a former node joins as a master
    e2e 45 operator_model ACTIONS=overflow
    # Further seeds run the same code in other orders, so they do without the cost of the sanitizers.
    for seed in {4..30}; do config=release e2e 45 operator_model "SEED=$seed" ACTIONS=15; done
}

group_tooling() { step busy 5 "the workflows" "$(tools/deps_kube.sh folder)/actionlint-1.7.12" .github/workflows/*.yml; }

group_mutants() {
    local minutes=${MUTANT_MINUTES:-30}
    step alone 120 "each planted fault is found" tests/mutants/run
    shown step alone $((minutes + 10)) "generated faults" tests/mutants/search.py "$minutes"
}

group_conformance() {
    skips KEELSON_SUITE "the suite is not in the repository"
    step waits 120 "on the built-in runtime" tests/checks/commands suite conformance
    step waits 120 "on containerd" env E2E_RUNTIME=containerd tests/checks/commands suite conformance
}

# It is a group of its own, so that no other step's pass is recorded while the suite is skipped.
group_gateway() {
    skips KEELSON_GATEWAY_SUITE "the suite is not in the repository"
    tested waits 60 "the conformance suite of the Gateway API" \
        tests/checks/commands given KEELSON_GATEWAY_SUITE tests/ingress/conformance
}

group_ingress() {
    skips KEELSON_INGRESSES "other projects' Ingresses are not in the repository"
    tested waits 15 "public Ingresses" tests/checks/commands given KEELSON_INGRESSES tests/ingress/public

    local share
    for share in 1 2 3; do
        tested waits 30 "guards with new seeds, $share of 3" env SEEDS=10 bash tests/e2e/network/ingress_guards.sh
    done

    tested waits 15 "namespaces with new seeds" env SEEDS=30 bash tests/e2e/network/ingress_traffic.sh
}

group_suite() {
    local share
    skips KEELSON_SUITE "the suite is not in the repository"
    skips 'outside Conformance' "the suite skips the features that a storage driver lacks, and what needs ssh or a cloud"
    step waits 180 "parallel tests outside Conformance" env SHARE=parallel tests/checks/commands suite others
    # These tests mostly wait, so each share has a cluster of its own.
    for share in {1..4}/4; do
        step waits 120 "serial tests outside Conformance, $share" env "SHARE=$share" PROCESSES=1 tests/checks/commands suite others
    done
    step alone 90 "benchmarks outside Conformance" env SHARE=benchmarks PROCESSES=1 tests/checks/commands suite others
}

group_addons() {
    skips KEELSON_ADDONS "the add-ons are not in the repository"
    step alone 60 "on the built-in runtime" tests/checks/commands addons
    step alone 60 "on containerd" env E2E_RUNTIME=containerd tests/checks/commands addons
}

group_verdicts() {
    skips 'is missing' "the checkers are not in the repository"
    step alone 120 "Porcupine agrees with our checker" jepsen/porcupine "${KEELSON_VERDICTS:-KEELSON_VERDICTS}"
    step alone 120 "etcd's robustness suite" tests/robustness/run "${KEELSON_VERDICTS:-KEELSON_VERDICTS}"
}

group_debian() {
    skips_of_make_test
    step alone 120 "make up and make test on bare Debian 13" tests/machines/bare.sh trixie
    step alone 120 "make up and make test on bare Debian 12" tests/machines/bare.sh bookworm
}

group_image() {
    skips /dev/net/tun "rootless Podman needs that device for a network of its own"
    shown step alone 120 "Docker, Compose, Podman, and make on another system" tests/machines/image.sh
}

group_arm64() {
    builds deps-arm64-machine build/release/sim
    builds ARCH=arm64 build unit build/arm64/sim
    step waits 90 "unit tests" tests/machines/arm64.sh units
    step waits 60 "unit tests that need a kernel" tests/machines/arm64.sh machine
    step busy 60 "the same simulated histories" tests/machines/arm64.sh sim
    step alone 30 "the package and the archive" tests/machines/arm64.sh packages
}

# The remaining groups boot a virtual machine.
group_machines() {
    builds CONFIG=san build/san/unit/netproxy_listing_test
    step alone 30 "an NFS volume" tests/machines/nfs.sh
    step alone 30 "containers with cgroup v2, swap and AppArmor" tests/machines/node.sh
    step alone 30 "a host with systemd and cgroup v2 runs pods" tests/machines/boot.sh
    # Its timeout includes the time in which it yields to the other groups.
    step busy 180 "the tutorial with systemd and cgroup v2" env MACHINE=1 bash tests/long/package/tutorial.sh
    step alone 30 "OOM scores" env MEMORY=2G VIRTUAL_TIME=1 tests/machines/kernel.sh \
        env E2E_PATIENCE=20 bash tests/machines/oom_scores.sh
    step alone 30 "a privileged container with cgroup v2" env MEMORY=2G VIRTUAL_TIME=1 tests/machines/kernel.sh \
        env E2E_PATIENCE=20 bash tests/machines/container_cgroup.sh
    step alone 30 "huge pages" tests/machines/huge_pages.sh
    step alone 30 "the listing of IPVS" tests/machines/kernel.sh env TEST_FILTER=ipvs build/san/unit/netproxy_listing_test
    step alone 60 "Services with IPVS" env MEMORY=5G VIRTUAL_TIME=1 tests/machines/kernel.sh \
        env KEELSON_PROXY_MODE=ipvs E2E_PATIENCE=20 bash tests/e2e/network/services.sh
}

group_debian13() {
    step alone 60 "restricted pods behind the ingress" tests/machines/debian13.sh restricted
    step alone 180 "the node's tests" tests/machines/debian13.sh pods pod_settings exec volumes
    step alone 180 "the ingress's tests" tests/machines/debian13.sh ingress ingress_{router,record,isolation,nginx}
}

group_hosts() { step alone 180 "three machines follow the manual" tests/machines/separate_machines.sh; }

group_cgroup2() {
    local shard
    for shard in 1 2 3 4; do step alone 60 "pods as under a kubelet, $shard of 4" env "SHARD=$shard/4" tests/machines/node.sh pods; done
    step alone 45 "evictions" tests/machines/node.sh pressure
    step alone 45 "the same evictions by a kubelet" env E2E_AGENT=kubelet tests/machines/node.sh pressure
}
