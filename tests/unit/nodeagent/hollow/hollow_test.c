/* What a hollow node says of a pod, and the addresses it gives. */
#include "tests/test.h"

#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "nodeagent/hollow/parts.h"

static const char pod[] =
    "{\"kind\":\"Pod\",\"apiVersion\":\"v1\",\"metadata\":{\"name\":\"web\",\"namespace\":\"shop\",\"uid\":\"u-1\","
    "\"resourceVersion\":\"7\",\"labels\":{\"a\":\"b\"}},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i:1\"},"
    "{\"name\":\"d\",\"image\":\"i:2\"}],"
    "\"initContainers\":[{\"name\":\"once\"},{\"name\":\"side\",\"restartPolicy\":\"Always\"}],"
    "\"nodeName\":\"hollow-3\"},\"status\":{\"phase\":\"";

static void kept_of(const char *phase, const char *more, struct buf *out)
{
    struct buf text = {0};
    buf_append_str(&text, pod);
    buf_append_str(&text, phase);
    buf_append_str(&text, "\"");
    buf_append_str(&text, more);
    buf_append_str(&text, "}}");
    hollow_reduce(buf_slice(&text), out);
    buf_release(&text);
}

static void a_waiting_pod_keeps_its_containers(void **state)
{
    (void)state;
    struct buf kept = {0};
    struct object *o = NULL;
    kept_of("Pending", "", &kept);
    assert_ok(object_new(buf_slice(&kept), &o, NULL));
    assert_string_equal(o->key, "shop/web");
    assert_string_equal(o->uid, "u-1");
    assert_slice_equal(o->node, "hollow-3");
    assert_false(o->running || o->deleting);
    struct json_doc *d = json_doc_new();
    assert_int_equal(json_size(json_at(object_tree(o, d), "spec.containers")), 2);
    json_doc_free(d);
    object_unref(o);
    buf_release(&kept);
}

static void a_running_pod_keeps_little(void **state)
{
    (void)state;
    struct buf kept = {0};
    struct object *o = NULL;
    kept_of("Running", ",\"podIP\":\"100.64.3.1\"", &kept);
    assert_ok(object_new(buf_slice(&kept), &o, NULL));
    assert_true(o->running);
    assert_slice_equal(o->ip, "100.64.3.1");
    assert_null(strstr(kept.data, "containers"));
    object_unref(o);
    buf_release(&kept);
}

static void every_container_is_ready(void **state)
{
    (void)state;
    struct buf kept = {0}, patch = {0};
    struct json *tree = NULL;
    struct json_doc *d = json_doc_new();
    kept_of("Pending", "", &kept);
    hollow_running(buf_slice(&kept), "100.64.3.9", "198.18.0.4", 0, &patch);
    assert_ok(json_parse(d, buf_slice(&patch), &tree, NULL));
    assert_slice_equal(json_string_at(tree, "metadata.uid"), "u-1"); /* of another pod of that name nothing is said */
    assert_slice_equal(json_string_at(tree, "status.phase"), "Running");
    assert_slice_equal(json_string_at(tree, "status.podIP"), "100.64.3.9");
    const struct json *last = json_element(json_at(tree, "status.containerStatuses"), 1);
    assert_slice_equal(json_string_at(last, "name"), "d");
    assert_true(json_bool_at(last, "ready", false));
    assert_slice_equal(json_string_at(last, "state.running.startedAt"), "1970-01-01T00:00:00Z");
    const struct json *inits = json_at(tree, "status.initContainerStatuses");
    assert_slice_equal(json_string_at(json_element(inits, 0), "state.terminated.reason"), "Completed");
    assert_non_null(json_at(json_element(inits, 1), "state.running"));
    assert_true(json_bool_at(json_element(inits, 1), "ready", false));
    json_doc_free(d);
    buf_release(&kept);
    buf_release(&patch);
}

static void addresses_are_given_once(void **state)
{
    (void)state;
    struct hollow_node n = {.first = 0x64400300u};
    char address[16];
    hollow_address_mark(&n, SLICE("100.64.3.2"), true);
    hollow_address_mark(&n, SLICE("10.0.0.1"), true); /* of another range */
    assert_true(hollow_address_take(&n, address));
    assert_string_equal(address, "100.64.3.1");
    assert_true(hollow_address_take(&n, address));
    assert_string_equal(address, "100.64.3.3");
    hollow_address_mark(&n, SLICE("100.64.3.2"), false);
    assert_true(hollow_address_take(&n, address));
    assert_string_equal(address, "100.64.3.2");
    int more = 0;
    while (hollow_address_take(&n, address))
        more++;
    assert_int_equal(more, HOLLOW_ADDRESSES - 2 - 3);
}

static void a_running_pod_reports_its_new_generation(void **state)
{
    (void)state;
    struct buf kept = {0}, patch = {0};
    hollow_reduce(SLICE("{\"metadata\":{\"uid\":\"u\",\"generation\":2},\"status\":{\"phase\":\"Running\","
                        "\"observedGeneration\":1}}"),
                  &kept);
    hollow_running(buf_slice(&kept), "100.64.3.9", "198.18.0.4", 0, &patch);
    assert_non_null(strstr(
        patch.data, "{\"observedGeneration\":2,\"conditions\":[{\"type\":\"Initialized\",\"observedGeneration\":2}"));
    assert_null(strstr(patch.data, "containerStatuses"));
    buf_release(&kept);
    buf_release(&patch);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_running_pod_reports_its_new_generation),
        cmocka_unit_test(a_waiting_pod_keeps_its_containers),
        cmocka_unit_test(a_running_pod_keeps_little),
        cmocka_unit_test(every_container_is_ready),
        cmocka_unit_test(addresses_are_given_once),
    };
    return RUN_TESTS(tests);
}
