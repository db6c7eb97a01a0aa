/* What the node agent's flags set: the search path of CNI plugins, limits, and the cgroup of all pods. */
#include "tests/test.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/text_file.h"
#include "common/uv/uv_env.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/cgroup_node.h"
#include "nodeagent/host/host.h"
#include "nodeagent/options.h"
#include "tests/support/permissions.h"

static char *no_variable(const char *name)
{
    (void)name;
    return NULL;
}

/* The required flags, and up to two more. */
static int parse(const char *first, const char *second, struct options *ret, struct err *reterr)
{
    const char *argv[] = {"nodeagent",
                          "--name=n",
                          "--node-ip=10.0.0.1",
                          "--ca=c",
                          "--cert=c",
                          "--key=k",
                          "--server-cert=c",
                          "--server-key=k",
                          "--apiservers=https://10.0.0.2:6443",
                          "--root=/r",
                          "--pod-cidr=10.244.1.0/24",
                          first,
                          second};
    const int argc = (int)ARRAY_LEN(argv) - (first == NULL) - (second == NULL);
    return agent_options_parse(argc, (char **)argv, no_variable, ret, reterr);
}

static void a_chosen_network_finds_its_own_plugins_first(void **state)
{
    (void)state;
    static const char *const rows[][3] = {
        {NULL, NULL, "/usr/lib/cni:/opt/cni/bin:/usr/local/lib/keelson/carried/cni"},
        {"--cni-conf-dir=/etc/cni/net.d", NULL, "/opt/cni/bin:/usr/lib/cni:/usr/local/lib/keelson/carried/cni"},
        {"--cni-conf-dir=/etc/cni/net.d", "--cni-plugins=/mine", "/mine"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct options o;
        assert_ok(parse(rows[i][0], rows[i][1], &o, NULL));
        assert_string_equal(agent_options_component(&o, NULL, "self").cni_plugins, rows[i][2]);
        agent_options_release(&o);
    }
}

static void containers_are_confined_by_default(UNUSED void **state)
{
    for (int declines = 0; declines < 2; declines++) {
        struct options o;
        assert_ok(parse(declines ? "--apparmor-default=false" : NULL, NULL, &o, NULL));
        assert_int_equal(o.apparmor_default, !declines);
        agent_options_release(&o);
    }
}

static void invalid_values_are_refused(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"--default-runtime-handler=nvidia",
         "--default-runtime-handler nvidia must be crun, runc or a handler of --runtime-handlers"},
        {"--pod-max-pids=-2", "--pod-max-pids -2: -1 (unlimited) to 4194304"},
        {"--pod-max-pids=4194305", "--pod-max-pids 4194305: -1 (unlimited) to 4194304"},
        {"--runtime-handlers=a=x,a=y", "--runtime-handlers: a is given twice"},
        {"--runtime-handlers=a=bin/x",
         "--runtime-handlers: 'a=bin/x' must be NAME=PROGRAM, with a DNS label and a program's name or absolute path"},
        {"--resolv-conf=resolv.conf", "--resolv-conf resolv.conf must be an absolute path"},
        {"--allowed-unsafe-sysctls=net.*,kernel.*",
         "--allowed-unsafe-sysctls: the sysctls \"kernel.\" are not known to be namespaced"},
        {"--swap-behavior=UnlimitedSwap", "--swap-behavior UnlimitedSwap must be NoSwap or LimitedSwap"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct options o;
        struct err err;
        assert_int_equal(parse(rows[i][0], NULL, &o, &err), ERR_BAD_REQUEST);
        assert_string_equal(err.message, rows[i][1]);
        agent_options_release(&o);
    }
}

static void a_kubelets_flag_changes_its_part_of_an_address(void **state)
{
    (void)state;
    static const char *const rows[][4] = {
        {"--address=::", "--healthz-port=9", "[::]:10250", "127.0.0.1:9"},
        {"--healthz-port=0", "--healthz-bind-address=::1", "0.0.0.0:10250", ""},
        {"--port=7", "--healthz-bind-address=::1", "0.0.0.0:7", "[::1]:10248"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct options o;
        assert_ok(parse(rows[i][0], rows[i][1], &o, NULL));
        assert_string_equal(o.listen, rows[i][2]);
        assert_string_equal(o.listen_http, rows[i][3]);
        agent_options_release(&o);
    }
}

static long long cgroup_value(const char *controller, const char *path, const char *v1_file, const char *v2_file)
{
    struct buf text = {0};
    assert_ok(host_cgroup_read(controller, path, host_cgroup_version() == 2 ? v2_file : v1_file, &text, NULL));
    const long long value = strtoll(text.data, NULL, 10);
    buf_release(&text);
    return value;
}

/* A kubelet's enforceNodeAllocatableCgroups sets capacity minus both reservations, without the eviction threshold. */
static void reservations_limit_all_pods_together(void **state)
{
    (void)state;
    const char *cgroups = host_cgroup_version() == 2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory";
    skip_unless_permitted(access(cgroups, W_OK) == 0, "cgroups");

    struct options o;
    assert_ok(parse("--system-reserved=cpu=1,memory=1Gi", "--kube-reserved=memory=2Gi,pid=100", &o, NULL));
    struct uv_env *uv = uv_env_new("test", LOG_WARN);
    struct nodeagent agent = {.env = uv_env_env(uv)};
    agent.report_options.facts = (struct report_facts){.host = {.cpu_count = 4, .memory_bytes = 8ULL << 30},
                                                       .reserved = agent_options_component(&o, NULL, "self").reserved};
    char *root = mem_printf("keelson-options-%d", (int)getpid()), *pods = mem_printf("%s/kubepods", root);
    agent.cgroup_root = root;
    cgroup_node_free(cgroup_node_new(&agent));
    const long long memory_bytes = cgroup_value("memory", pods, "memory.limit_in_bytes", "memory.max");
    const long long weight = cgroup_value("cpu", pods, "cpu.shares", "cpu.weight");
    const long long pids = cgroup_value("pids", pods, "pids.max", "pids.max");
    host_cgroup_remove(root);
    struct host_usage usage;
    assert_ok(host_usage("/", &usage, NULL));
    assert_int_equal(pids, usage.pids_total - 100);
    assert_int_equal(memory_bytes, 5LL << 30);
    assert_int_equal(weight, host_cgroup_version() == 2 ? 118 : 3072);
    mem_free(root);
    mem_free(pods);
    uv_env_free(uv);
    agent_options_release(&o);
}

static int parse_config(const char *settings, const char *flag, struct options *ret, struct err *reterr)
{
    char path[TEXT_FILE_PATH_MAX];
    char *text = mem_printf("apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n%s", settings);
    assert_ok(text_file_of(slice_str(text), path, NULL));
    char *config = mem_printf("--config=%s", path);
    const int rv = parse(config, flag, ret, reterr);
    mem_free(text);
    mem_free(config);
    return rv;
}

static void a_shared_disk_changes_only_the_default_threshold(void **state)
{
    (void)state;
    static const struct {
        const char *settings, *flag;
        uint64_t percent;
    } rows[] = {
        {"", NULL, 10},
        {"", "--shared-disk", 3},
        {"evictionHard: {nodefs.available: 10%}\n", "--shared-disk", 10},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct options o;
        assert_ok(parse_config(rows[i].settings, rows[i].flag, &o, NULL));
        assert_int_equal(node_margin_of(o.reserved.disk_margin, 100), rows[i].percent);
        agent_options_release(&o);
    }
}

/* The first part is what kubeadm writes. */
static void a_kubelet_configuration_takes_effect(void **state)
{
    (void)state;
    struct options o;
    assert_ok(parse_config(
        "authentication: {anonymous: {enabled: false}, webhook: {cacheTTL: 0s, enabled: true}, x509: {clientCAFile: "
        "/etc/kubernetes/pki/ca.crt}}\n"
        "authorization: {mode: Webhook, webhook: {cacheAuthorizedTTL: 0s}}\ncgroupDriver: systemd\nclusterDNS: "
        "[169.254.20.10, 10.96.0.10]\n"
        "containerRuntimeEndpoint: ''\ncpuManagerReconcilePeriod: 0s\ncrashLoopBackOff: {}\nfileCheckFrequency: 0s\n"
        "healthzBindAddress: 127.0.0.1\nhealthzPort: 10248\nlogging: {flushFrequency: 0, options: {json: "
        "{infoBufferSize: '0'}}}\n"
        "rotateCertificates: true\nstaticPodPath: /etc/kubernetes/manifests\n"
        "maxPods: 20\npodPidsLimit: 99\nport: 1234\ncpuManagerPolicy: none\nmemorySwap: {swapBehavior: "
        "LimitedSwap}\nfailSwapOn: true\n"
        "evictionHard: {memory.available: 1Gi, nodefs.available: 0%}\nsystemReserved: {cpu: 1, memory: "
        "1Gi}\nfeatureGates: {A: false}\n"
        "containerLogMaxSize: 50Mi\ncontainerLogMaxFiles: 3\n"
        "seccompDefault: true\nnodeStatusUpdateFrequency: 4s\nnodeStatusReportFrequency: 5m0s\n"
        "registerWithTaints: [{key: k, effect: NoSchedule}]\nallowedUnsafeSysctls: [net.*, kernel.sem]\n"
        "shutdownGracePeriodByPodPriority: [{priority: 7, shutdownGracePeriodSeconds: 9}]\n",
        "--max-pods=30", &o, NULL));
    const struct nodeagent_options a = agent_options_component(&o, NULL, "self");
    assert_string_equal(o.ignored, "cgroupDriver, featureGates.A");
    assert_int_equal(a.pods_max, 30);
    assert_int_equal(a.status_every_ms, 4000);
    assert_true(a.seccomp_default);
    assert_int_equal(a.policy.log_bytes_max, 50 << 20);
    assert_int_equal(a.policy.log_files, 3);
    assert_int_equal(a.pod_pids_max, 99);
    assert_int_equal(a.manifests_every_ms, 20000);
    assert_int_equal(a.reserved.cpu_milli, 1000);
    assert_string_equal(a.manifests, "/etc/kubernetes/manifests");
    assert_string_equal(a.cluster_dns, "169.254.20.10,10.96.0.10");
    assert_string_equal(o.listen, "0.0.0.0:1234");
    assert_string_equal(o.listen_http, "127.0.0.1:10248");
    assert_true(a.policy.limited_swap && a.fails_with_swap);
    static const char *const printed[] = {"\"port\":1234",
                                          "\"evictionHard\":{\"memory.available\":\"1Gi\"}",
                                          "\"allowedUnsafeSysctls\":[\"net.*\",\"kernel.sem\"]",
                                          "\"registerWithTaints\":[{\"key\":\"k\",\"effect\":\"NoSchedule\"}]",
                                          "\"memorySwap\":{\"swapBehavior\":\"LimitedSwap\"}",
                                          "[{\"priority\":7,\"shutdownGracePeriodSeconds\":9}]"};
    for (size_t i = 0; i < ARRAY_LEN(printed); i++)
        if (strstr(a.configz, printed[i]) == NULL)
            fail_msg("%s is not in %s", printed[i], a.configz);
    agent_options_release(&o);

    static const char *const refused[][2] = {
        {"cpuManagerPolicy: static", "the CPU manager is not supported"},
        {"memoryManagerPolicy: Static", "the memory manager is not supported"},
        {"topologyManagerPolicy: restricted", "the topology manager is not supported"},
        {"tracing: {samplingRatePerMillion: 1}", "tracing is not supported"},
        {"allowedUnsafeSysctls: net.*", "allowedUnsafeSysctls has the wrong type"},
        {"systemReserved: {cpu: '1,memory=1Gi'}", "systemReserved has the wrong type or an invalid character"},
    };
    for (size_t i = 0; i < ARRAY_LEN(refused); i++) {
        struct err err;
        assert_int_equal(parse_config(refused[i][0], NULL, &o, &err), ERR_BAD_REQUEST);
        assert_non_null(strstr(err.message, refused[i][1]));
        agent_options_release(&o);
    }
    assert_ok(parse_config("memoryReservationPolicy: None\neventRecordQPS: 0", NULL, &o, NULL));
    agent_options_release(&o);
    assert_ok(parse_config("memoryThrottlingFactor: 0.8\nmemoryReservationPolicy: TieredReservation", NULL, &o, NULL));
    assert_string_equal(o.ignored, "memoryThrottlingFactor, memoryReservationPolicy");
    agent_options_release(&o);
    assert_ok(parse("--config=/r/older-manifests", NULL, &o, NULL));
    assert_string_equal(agent_options_component(&o, NULL, "self").manifests, "/r/older-manifests");
    agent_options_release(&o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shared_disk_changes_only_the_default_threshold),
        cmocka_unit_test(a_kubelet_configuration_takes_effect),
        cmocka_unit_test(a_chosen_network_finds_its_own_plugins_first),
        cmocka_unit_test(a_kubelets_flag_changes_its_part_of_an_address),
        cmocka_unit_test(containers_are_confined_by_default),
        cmocka_unit_test(invalid_values_are_refused),
        cmocka_unit_test(reservations_limit_all_pods_together),
    };
    return RUN_TESTS(tests);
}
