/* What a node says of itself, and when it says that it cannot start pods. */
#include "tests/test.h"

#include "nodeagent/node/health.h"
#include "nodeagent/node/report.h"
#include "nodeagent/pod/pod_spec.h"

static const struct json *condition(const struct json *status, const char *type)
{
    struct json_iterator at = json_iterate(json_get(status, "conditions"));
    while (json_next(&at))
        if (slice_is(json_string(json_get(at.value, "type")), type))
            return at.value;
    fail_msg("no condition %s", type);
    return NULL;
}

static void several_pods_must_fail(void **state)
{
    (void)state;
    struct health h = {0};
    for (int i = 0; i < 10; i++)
        health_failed(&h, "one", "its own fault", 1000);
    health_failed(&h, "two", "no room", 2000);
    assert_null(health_problem(&h, 2000));
    health_failed(&h, "three", "no room", 3000);
    assert_string_equal(health_problem(&h, 3000), "no room");
    assert_null(health_problem(&h, 3001 + HEALTH_KEEPS_MS));
    health_failed(&h, "one", "no room", 4000 + HEALTH_KEEPS_MS); /* what is so old does not count any more */
    assert_null(health_problem(&h, 4000 + HEALTH_KEEPS_MS));
    health_failed(&h, "two", "no room", 4000 + HEALTH_KEEPS_MS);
    health_failed(&h, "three", "no room", 4000 + HEALTH_KEEPS_MS);
    assert_non_null(health_problem(&h, 4000 + HEALTH_KEEPS_MS));
    health_started(&h);
    assert_null(health_problem(&h, 4000 + HEALTH_KEEPS_MS));
}

static void only_plain_pods_count(UNUSED void **state)
{
    static const struct {
        const char *annotations, *spec, *container;
        bool is_plain;
    } rows[] = {
        {"", "", "", true},
        {"'kubectl.kubernetes.io/restartedAt':''", "", ",'resources':{'requests':{'cpu':'1'}}", true},
        {"'kubernetes.io/ingress-bandwidth':'1'", "", "", false},
        {"", "", ",'resources':{'limits':{'memory':'128m'}}", false},
        {"", "", ",'resources':{'limits':{'cpu':'1m'}}", false},
        {"", ",'resources':{'limits':{'memory':'1'}}", "", false},
        {"", "", ",'ports':[{'containerPort':1,'hostPort':1}]", false},
        {"", ",'securityContext':{'sysctls':[{'name':'net.ipv4.tcp_rmem','value':'x'}]}", "", false},
        {"", ",'runtimeClassName':'other'", "", false},
        {"", ",'hostUsers':false", "", false},
        {"", ",'volumes':[{'name':'v','image':{'reference':'i'}}]", "", false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct pod *p;
        char *text = mem_printf("{'metadata':{'name':'p','uid':'u','annotations':{%s}},"
                                "'spec':{'containers':[{'name':'c'%s}]%s}}",
                                rows[i].annotations, rows[i].container, rows[i].spec);
        for (char *at = text; (at = strchr(at, '\'')) != NULL;)
            *at = '"';
        assert_ok(pod_parse(slice_str(text), &p, NULL));
        assert_int_equal(health_is_plain(p), rows[i].is_plain);
        pod_free(p);
        mem_free(text);
    }
}

static void trouble_is_a_condition(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct report_facts f = {.name = "n",
                             .node_ip = "192.0.2.1",
                             .pod_cidr = "10.0.0.0/24",
                             .runtime_version = "crun://1",
                             .agent_version = "v1"};
    const struct json *ready = condition(report_status(d, &f, 1000, json_new_array(d), NULL), "Ready");
    assert_slice_equal(json_string(json_get(ready, "status")), "True");
    f.trouble = "cgroup.procs: No space left on device";
    ready = condition(report_status(d, &f, 1000, json_new_array(d), NULL), "Ready");
    assert_slice_equal(json_string(json_get(ready, "status")), "False");
    assert_slice_equal(json_string(json_get(ready, "reason")), "KubeletNotReady");
    assert_slice_equal(json_string(json_get(ready, "message")),
                       "pods cannot start on this node: cgroup.procs: No space left on device");
    json_doc_free(d);
}

static void a_lease_belongs_to_its_node(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct json *lease = node_lease_object(d, "n", "u-1", 1000),
                *owner = json_element(json_at(lease, "metadata.ownerReferences"), 0);
    assert_slice_equal(json_string(json_get(owner, "kind")), "Node");
    assert_slice_equal(json_string(json_get(owner, "name")), "n");
    assert_slice_equal(json_string(json_get(owner, "uid")), "u-1");
    assert_null(json_at(node_lease_object(d, "n", "", 1000), "metadata.ownerReferences"));
    json_doc_free(d);
}

static void volumes_have_a_folder(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct report_facts f = {.name = "n", .pod_cidr = "10.0.0.0/24", .volumes_folder = "/v"};
    const struct json *annotations = json_at(report_node(d, &f), "metadata.annotations");
    assert_slice_equal(json_string(json_get(annotations, "keelson.io/volumes-folder")), "/v");
    f.volumes_folder = NULL;
    assert_null(json_at(report_node(d, &f), "metadata.annotations"));
    json_doc_free(d);
}

static void what_is_reserved_is_not_allocatable(void **state)
{
    struct json_doc *d = json_doc_new();
    struct report_facts f = {.name = "n",
                             .node_ip = "10.0.0.1",
                             .host = {.cpu_count = 4, .memory_bytes = 8ull << 30, .disk_bytes = 100ull << 30}};
    struct err err;
    (void)state;
    assert_ok(report_reserve("cpu=500m,memory=1Gi", &f.reserved, &err));
    assert_ok(report_reserve("cpu=1,ephemeral-storage=10Gi", &f.reserved, &err));
    struct eviction thresholds;
    assert_ok(eviction_parse("memory.available<500Mi,nodefs.available<7.5%,imagefs.available<50%",
                             "memory.available<2Gi", "memory.available=1m", &thresholds, &err));
    eviction_reserve(&thresholds, &f.reserved);
    struct json *status = report_status(d, &f, 1, json_new_array(d), NULL);
    assert_true(slice_is(json_string_at(status, "capacity.cpu"), "4"));
    assert_true(slice_is(json_string_at(status, "allocatable.cpu"), "2500m"));
    assert_true(slice_is(json_string_at(status, "allocatable.memory"), "6828032Ki"));
    assert_true(slice_is(json_string_at(status, "allocatable.ephemeral-storage"), "88583700480"));
    json_doc_free(d);
    assert_int_equal(report_reserve("gpu=1", &f.reserved, &err), ERR_BAD_REQUEST);
    assert_string_equal(err.message,
                        "gpu cannot be reserved: only cpu, memory, ephemeral-storage and pid are supported");
    assert_int_equal(report_reserve("cpu", &f.reserved, &err), ERR_BAD_REQUEST);
}

static void a_new_node_has_labels_and_taints(void **state)
{
    struct json_doc *d = json_doc_new();
    struct report_facts f = {.name = "n",
                             .pod_cidr = "10.244.1.0/24",
                             .labels = "disk=ssd,empty=",
                             .taints = "role=db:NoSchedule,slow:PreferNoSchedule"};
    struct buf text = {0};
    struct err err;
    (void)state;
    struct json *node = report_node(d, &f);
    assert_true(slice_is(json_string_at(node, "metadata.labels.disk"), "ssd"));
    assert_true(slice_is(json_string_at(node, "metadata.labels.empty"), ""));
    json_print(json_at(node, "spec.taints"), &text);
    assert_string_equal(text.data, "[{\"key\":\"role\",\"value\":\"db\",\"effect\":\"NoSchedule\"},{\"key\":\"slow\","
                                   "\"effect\":\"PreferNoSchedule\"}]");
    assert_int_equal(report_mark(d, node, "disk", NULL, &err), ERR_BAD_REQUEST);
    assert_string_equal(err.message, "disk is not a valid label: use key=value");
    assert_int_equal(report_mark(d, node, NULL, "slow:Never", &err), ERR_BAD_REQUEST);
    assert_int_equal(report_mark(d, node, NULL, ":NoSchedule", &err), ERR_BAD_REQUEST);
    buf_release(&text);
    json_doc_free(d);
}

static void swap_is_reported_where_there_is_some(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct report_facts f = {.name = "n", .node_ip = "10.0.0.1", .runtime_version = "r", .agent_version = "v"};
    assert_int_equal(json_type(json_at(report_status(d, &f, 0, json_new_array(d), NULL), "nodeInfo.swap")), JSON_NULL);
    f.host.swap_bytes = 4096;
    assert_int_equal(json_int_at(report_status(d, &f, 0, json_new_array(d), NULL), "nodeInfo.swap.capacity", 0), 4096);
    json_doc_free(d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(swap_is_reported_where_there_is_some),
        cmocka_unit_test(several_pods_must_fail),
        cmocka_unit_test(only_plain_pods_count),
        cmocka_unit_test(a_lease_belongs_to_its_node),
        cmocka_unit_test(trouble_is_a_condition),
        cmocka_unit_test(volumes_have_a_folder),
        cmocka_unit_test(what_is_reserved_is_not_allocatable),
        cmocka_unit_test(a_new_node_has_labels_and_taints),
    };
    return RUN_TESTS(tests);
}
