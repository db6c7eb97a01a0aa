/* What the node agent's flags set: the search path of CNI plugins, limits, and the cgroup of all pods. Needs root. */
#include "tests/test.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/cgroup_node.h"
#include "nodeagent/host/host.h"
#include "nodeagent/options.h"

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

static void invalid_values_are_refused(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"--pod-max-pids=-2", "--pod-max-pids -2: -1 (unlimited) to 4194304"},
        {"--pod-max-pids=4194305", "--pod-max-pids 4194305: -1 (unlimited) to 4194304"},
        {"--runtime-handlers=a=x,a=y", "--runtime-handlers: a is given twice"},
        {"--runtime-handlers=a=bin/x",
         "--runtime-handlers: 'a=bin/x' must be NAME=PROGRAM, with a DNS label and a program's name or absolute path"},
        {"--resolv-conf=resolv.conf", "--resolv-conf resolv.conf must be an absolute path"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct options o;
        struct err err;
        assert_int_equal(parse(rows[i][0], NULL, &o, &err), ERR_BAD_REQUEST);
        assert_string_equal(err.message, rows[i][1]);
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
    struct options o;
    assert_ok(parse("--system-reserved=cpu=1,memory=1Gi", "--kube-reserved=memory=2Gi", &o, NULL));
    struct uv_env *uv = uv_env_new("test", LOG_WARN);
    struct nodeagent agent = {.env = uv_env_env(uv)};
    agent.report_options.facts = (struct report_facts){.host = {.cpu_count = 4, .memory_bytes = 8ULL << 30},
                                                       .reserved = agent_options_component(&o, NULL, "self").reserved};
    char *root = mem_printf("keelson-options-%d", (int)getpid()), *pods = mem_printf("%s/kubepods", root);
    cgroup_node_free(cgroup_node_new(&agent, root));
    const long long memory_bytes = cgroup_value("memory", pods, "memory.limit_in_bytes", "memory.max");
    const long long weight = cgroup_value("cpu", pods, "cpu.shares", "cpu.weight");
    host_cgroup_remove(root);
    assert_int_equal(memory_bytes, 5LL << 30);
    assert_int_equal(weight, host_cgroup_version() == 2 ? 118 : 3072);
    mem_free(root);
    mem_free(pods);
    uv_env_free(uv);
    agent_options_release(&o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_chosen_network_finds_its_own_plugins_first),
        cmocka_unit_test(invalid_values_are_refused),
        cmocka_unit_test(reservations_limit_all_pods_together),
    };
    return RUN_TESTS(tests);
}
