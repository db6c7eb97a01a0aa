/* nodeagent/node/manifest.h: from the text that somebody wrote to the pods that the node runs, and back to the API's. */
#include "tests/test.h"

#include <stdio.h>

#include "common/mem.h"
#include "nodeagent/node/manifest.h"

struct told {
    int count;
    char key[64], uid[64];
    struct buf json;
};

static void note(void *arg, const char *key, const char *uid, struct slice json)
{
    struct told *t = arg;
    t->count++;
    (void)snprintf(t->key, sizeof t->key, "%s", key);
    (void)snprintf(t->uid, sizeof t->uid, "%s", uid);
    buf_reset(&t->json);
    buf_append_slice(&t->json, json);
}

static struct told read_at(const char *text, const char *where, int64_t now_us)
{
    struct told t = {0};
    struct err err;
    const struct manifest_source s = {"node-7", "file", where, now_us};
    if (manifest_read(slice_str(text), &s, note, &t, &err) != 0)
        fail_msg("%s", err.message);
    return t;
}

#define POD(more)                                                                                                      \
    "{apiVersion: v1, kind: Pod, metadata: {name: web" more "}, spec: {containers: [{name: a, image: b}]}}"

#define WITH(more)                                                                                                     \
    "{apiVersion: v1, kind: Pod, metadata: {name: x}, spec: {containers: [{name: a, image: b}], " more "}}"

static void one_pod(void **state)
{
    (void)state;
    struct told t = read_at(POD(", annotations: {mine: x}"), "/m/web.yaml", 1000000);
    struct json_doc *d = json_doc_new();
    struct json *pod;
    assert_int_equal(t.count, 1);
    assert_string_equal(t.key, "default/web-node-7");
    assert_ok(json_parse(d, buf_slice(&t.json), &pod, NULL));
    assert_true(slice_is(json_string_at(pod, "spec.nodeName"), "node-7"));
    assert_true(slice_is(json_string_at(pod, "metadata.uid"), t.uid));
    assert_true(slice_is(json_string_at(pod, "metadata.annotations.mine"), "x"));
    assert_int_equal(json_size(json_at(pod, "spec.tolerations")), 1);

    struct buf mirror = {0};
    manifest_mirror(buf_slice(&t.json), "node-7", SLICE("the-node"), &mirror);
    assert_ok(json_parse(d, buf_slice(&mirror), &pod, NULL));
    const struct json *meta = json_get(pod, "metadata"), *owner = json_element(json_get(meta, "ownerReferences"), 0);
    assert_null(json_get(meta, "uid"));
    assert_true(slice_is(json_string(json_get(json_get(meta, "annotations"), MANIFEST_MIRROR)), t.uid));
    assert_true(slice_is(json_string_at(owner, "uid"), "the-node"));
    buf_release(&mirror);
    buf_release(&t.json);
    json_doc_free(d);
}

static void empty_annotations_get_the_agents(void **)
{
    struct told t = read_at(POD(", annotations: null"), "/m/web.yaml", 1000000);
    assert_non_null(strstr(t.json.data, "\"kubernetes.io/config.source\":\"file\""));
    buf_release(&t.json);
}

/* What makes another pod: another text, another place; not another moment. */
static void identity(void **state)
{
    (void)state;
    struct told first = read_at(POD(""), "/m/web.yaml", 1), again = read_at(POD(""), "/m/web.yaml", 99000000);
    struct told changed = read_at(POD(", labels: {a: b}"), "/m/web.yaml", 1),
                elsewhere = read_at(POD(""), "/m/x.yaml", 1);
    assert_string_equal(first.uid, again.uid);
    assert_string_not_equal(first.uid, changed.uid);
    assert_string_not_equal(first.uid, elsewhere.uid);
    assert_string_equal(first.key, changed.key);
    buf_release(&first.json);
    buf_release(&again.json);
    buf_release(&changed.json);
    buf_release(&elsewhere.json);
}

static void lists_and_refusals(void **state)
{
    static const struct {
        const char *text, *why;
    } rows[] = {
        {"", "the object is not a v1 Pod"},
        {"[]", "the object is not a v1 Pod"},
        {"{kind: Deployment}", "the object is not a v1 Pod"},
        {"{apiVersion: v1, kind: Pod, metadata: {name: x}}", "a pod must have a name and a container"},
        {"{apiVersion: v1, kind: Pod, metadata: {}, spec: {containers: [{name: a}]}}",
         "a pod must have a name and a container"},
        {"{apiVersion: v1, kind: Pod, metadata: {name: x}, spec: {containers: [{image: a}]}}",
         "invalid pod: spec.containers[0].name: Required value"},
        {POD(", labels: {a: 1}"),
         "invalid pod: json: cannot unmarshal number into Go struct field ObjectMeta.metadata.labels of type string"},
        {WITH("restartPolicy: Sometimes"), "invalid pod: spec.restartPolicy: Unsupported value: \"Sometimes\": "
                                           "supported values: \"Always\", \"OnFailure\", \"Never\""},
        {WITH("initContainers: [{name: a, image: b}]"),
         "invalid pod: spec.initContainers[0].name: Duplicate value: \"a\""},
        {WITH("hostNetwork: 'true'"), "invalid pod: json: cannot unmarshal string into Go struct field "
                                      "PodSpec.spec.hostNetwork of type bool"},
        {WITH("volumes: [{name: v, secret: {secretName: s}}]"), "static pods may not reference secrets"},
        {WITH("initContainers: [{name: odd, ports: [1], resources: {requests: 1, limits: {cpu: 1}}}]"),
         "invalid pod: json: cannot unmarshal number into Go struct field Container.spec.initContainers.ports of type "
         "ContainerPort"},
        {WITH("serviceAccount: robot"), "static pods may not reference a service account"},
        {"{items: [" POD("") ", {kind: Service}]}", "the object is not a v1 Pod"},
    };
    (void)state;
    struct told t =
        read_at("{kind: PodList, items: [" POD("") ", {metadata: {name: b, namespace: ns}, spec: {containers: "
                                                   "[{name: a, image: b, unknown: ignored}]}}]}",
                "u", 1);
    assert_int_equal(t.count, 2);
    assert_string_equal(t.key, "ns/b-node-7");
    buf_release(&t.json);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct told none = {0};
        struct err err;
        assert_int_equal(
            manifest_read(slice_str(rows[i].text), &(struct manifest_source){"n", "file", "w", 1}, note, &none, &err),
            ERR_INVALID);
        assert_string_equal(err.message, rows[i].why);
        assert_int_equal(none.count, 0);
    }
}

static void manifests_get_the_defaults_of_the_api(void **state)
{
    (void)state;
    struct told t = read_at("{apiVersion: v1, kind: Pod, metadata: {name: x}, spec: {hostNetwork: true, "
                            "volumes: [{name: v}], containers: [{name: a, image: b, ports: [{containerPort: 81}], "
                            "resources: {requests: {cpu: 1m}, limits: {cpu: 2m, memory: 1Gi}}}]}}",
                            "u", 1);

    assert_non_null(strstr(t.json.data, "\"requests\":{\"cpu\":\"1m\",\"memory\":\"1Gi\"}"));
    assert_non_null(strstr(t.json.data, "\"hostPort\":81"));
    assert_non_null(strstr(t.json.data, "\"emptyDir\":{}"));
    buf_release(&t.json);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_pod), cmocka_unit_test(empty_annotations_get_the_agents),
                                       cmocka_unit_test(identity), cmocka_unit_test(lists_and_refusals),
                                       cmocka_unit_test(manifests_get_the_defaults_of_the_api)};
    return RUN_TESTS(tests);
}
