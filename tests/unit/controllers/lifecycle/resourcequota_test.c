/* What the quota controller counts, and when it does not count yet. */
#include "tests/test.h"

#include "common/mem.h"
#include "controllers/framework/resource.h"
#include "tests/support/fake_view.h"

#define KEY "ns/q"

static uint64_t seen_until;

static uint64_t version(const struct view *v, const char *resource)
{
    (void)v;
    return strcmp(resource, "pods") == 0 ? seen_until : 1000;
}

static int setup(void **state)
{
    struct fake_view *v = NEW(struct fake_view);
    fake_view_init(v); /* at 2023-11-14T22:13:20Z */
    *state = v;
    return 0;
}

static int teardown(void **state)
{
    fake_view_release(*state);
    mem_free(*state);
    return 0;
}

static void add_quota(struct fake_view *v, const char *spec, const char *status)
{
    fake_view_add(v, "resourcequotas",
                  "{\"apiVersion\":\"v1\",\"kind\":\"ResourceQuota\",\"metadata\":{\"name\":\"q\",\"namespace\":\"ns\","
                  "\"uid\":\"q\",\"resourceVersion\":\"50\"},\"spec\":{%s},\"status\":{%s}}",
                  spec, status);
}

static void add_pod(struct fake_view *v, const char *name, const char *phase, const char *metadata, const char *spec)
{
    fake_view_add(v, "pods",
                  "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":"
                  "\"%s\",\"resourceVersion\":\"7\"%s},\"spec\":{%s},\"status\":{\"phase\":\"%s\"}}",
                  name, name, metadata, spec, phase);
}

#define CONTAINER(resources) "\"containers\":[{\"name\":\"c\",\"resources\":{" resources "}}]"
#define CPU(n) CONTAINER("\"requests\":{\"cpu\":\"" n "\"},\"limits\":{\"memory\":\"1Gi\"}")

/* NULL: nothing is written. */
static void expect_status(struct fake_view *v, const char *status)
{
    struct plan *p = fake_view_reconcile(v, &controller_resourcequota, KEY);
    const struct plan_action *a = fake_plan_find(p, PLAN_UPDATE, 0);
    struct buf text = {0};
    if (status == NULL) {
        assert_null(a);
    } else {
        assert_non_null(a);
        assert_string_equal(a->path, "/api/v1/namespaces/ns/resourcequotas/q/status");
        json_print(json_get(a->body, "status"), &text);
        assert_string_equal(text.data, status);
    }
    buf_release(&text);
    plan_free(p);
}

static void counts_what_is_used(void **state)
{
    struct fake_view *v = *state;
    add_quota(v,
              "\"hard\":{\"count/configmaps\":\"9\",\"count/widgets.example.com\":\"1\",\"limits.memory\":\"8Gi\","
              "\"pods\":\"9\",\"requests.cpu\":\"4\",\"services\":\"2\"}",
              "");
    add_pod(v, "a", "Running", "", CPU("500m"));
    add_pod(v, "b", "Pending", "", CPU("1"));
    add_pod(v, "ended", "Succeeded", "", CPU("1"));
    add_pod(v, "lost", "Running", ",\"deletionTimestamp\":\"2023-11-14T22:00:00Z\",\"deletionGracePeriodSeconds\":30",
            CPU("1"));
    add_pod(v, "first", "Running", "",
            CPU("100m") ",\"initContainers\":[{\"name\":\"i\",\"resources\":{\"requests\":{\"cpu\":\"700m\"}}}],"
                        "\"overhead\":{\"cpu\":\"50m\"}");
    fake_view_add(v, "configmaps",
                  "{\"metadata\":{\"name\":\"m\",\"namespace\":\"ns\",\"uid\":\"m\",\"resourceVersion\":\"7\"}}");
    fake_view_add(v, "configmaps",
                  "{\"metadata\":{\"name\":\"m\",\"namespace\":\"other\",\"uid\":\"n\",\"resourceVersion\":\"7\"}}");
    /* a kind that is not served has a limit but no count */
    expect_status(v,
                  "{\"hard\":{\"count/configmaps\":\"9\",\"count/"
                  "widgets.example.com\":\"1\",\"limits.memory\":\"8Gi\",\"pods\":\"9\",\"requests.cpu\":"
                  "\"4\",\"services\":\"2\"},\"used\":{\"count/configmaps\":\"1\",\"limits.memory\":\"3Gi\",\"pods\":"
                  "\"3\",\"requests.cpu\":\"2250m\",\"services\":\"0\"}}");
}

static void counts_within_its_scope(void **state)
{
    struct fake_view *v = *state;
    add_quota(v, "\"hard\":{\"pods\":\"9\"},\"scopes\":[\"NotBestEffort\"]",
              "\"hard\":{\"pods\":\"9\"},\"used\":{\"pods\":\"1\"}");
    add_pod(v, "a", "Running", "", CPU("1"));
    add_pod(v, "b", "Running", "", CONTAINER(""));
    expect_status(v, NULL); /* it says so already */
}

/* The apiserver charged a pod that the cache has not seen: to count now would be to give its place away. */
static void waits_for_what_was_charged(void **state)
{
    struct fake_view *v = *state;
    v->view.version = version;
    add_quota(v, "\"hard\":{\"pods\":\"9\"}", "\"hard\":{\"pods\":\"9\"},\"used\":{\"pods\":\"1\"}");
    seen_until = 49;
    struct plan *p = fake_view_reconcile(v, &controller_resourcequota, KEY);
    assert_int_equal(p->count, 0);
    assert_true(p->again_ms > 0);
    plan_free(p);
    seen_until = 50;
    expect_status(v, "{\"hard\":{\"pods\":\"9\"},\"used\":{\"pods\":\"0\"}}");
    seen_until = 49;
    v->view.wall_us += 2000000; /* the cache may be quiet, or its watch may be cut */
    p = fake_view_reconcile(v, &controller_resourcequota, KEY);
    assert_int_equal(p->count, 0);
    assert_true(p->again_ms > 0);
    assert_string_equal(p->lagging, "pods");
    assert_int_equal(p->lagging_version, 50);
    plan_free(p);
}

/* Custom resources: what is served beside the table, with a cache of its own that fills later. */
static struct cache widgets;
static uint64_t widgets_seen;
static struct cache *(*cache_of_table)(const struct view *v, const char *resource);

static struct cache *cache_with_widgets(const struct view *v, const char *resource)
{
    return strcmp(resource, "widgets.example.com") == 0 ? &widgets : cache_of_table(v, resource);
}

static uint64_t version_of_widgets(const struct view *v, const char *resource)
{
    (void)v;
    return strcmp(resource, "widgets.example.com") == 0 ? widgets_seen : 1000;
}

static void counts_custom_resources(void **state)
{
    struct fake_view *v = *state;
    static const struct resource_seen metadata = {.metadata_only = true};
    static const struct resource widget = {
        "widgets.example.com", "/apis/example.com/v1", "widgets", "example.com/v1", "Widget", true, &metadata};
    const struct resource *const discovered[] = {&widget};
    static const char *const objects[] = {"{\"metadata\":{\"name\":\"a\",\"namespace\":\"ns\",\"uid\":\"a\"}}",
                                          "{\"metadata\":{\"name\":\"b\",\"namespace\":\"other\",\"uid\":\"b\"}}"};
    widgets = (struct cache){.indexed = true};
    for (size_t i = 0; i < ARRAY_LEN(objects); i++) {
        struct object *o;
        assert_ok(object_new(slice_str(objects[i]), &o, NULL));
        assert_null(cache_put(&widgets, o));
    }
    cache_of_table = v->view.cache;
    v->view.cache = cache_with_widgets;
    v->view.version = version_of_widgets;
    fake_view_discover(v, discovered);
    add_quota(v, "\"hard\":{\"count/widgets.example.com\":\"3\",\"pods\":\"1\"}",
              "\"hard\":{\"count/widgets.example.com\":\"3\"},\"used\":{\"count/widgets.example.com\":\"2\"}");
    widgets_seen = 0; /* what was counted before stays */
    expect_status(v, "{\"hard\":{\"count/widgets.example.com\":\"3\",\"pods\":\"1\"},\"used\":{\"count/"
                     "widgets.example.com\":\"2\",\"pods\":\"0\"}}");
    widgets_seen = 1000;
    expect_status(v, "{\"hard\":{\"count/widgets.example.com\":\"3\",\"pods\":\"1\"},\"used\":{\"count/"
                     "widgets.example.com\":\"1\",\"pods\":\"0\"}}");
    add_quota(v, "\"hard\":{\"count/widgets.example.com\":\"3\",\"pods\":\"1\"}", "");
    widgets_seen = 0; /* without a count, the API server refuses the objects */
    expect_status(v, "{\"hard\":{\"count/widgets.example.com\":\"3\",\"pods\":\"1\"},\"used\":{\"pods\":\"0\"}}");
    cache_release(&widgets);
}

static void every_object_leads_to_the_quotas_of_its_namespace(void **state)
{
    struct fake_view *v = *state;
    struct buf keys = {0};
    add_quota(v, "\"hard\":{\"pods\":\"9\"}", "");
    struct object *o = fake_view_add(
        v, "secrets", "{\"metadata\":{\"name\":\"s\",\"namespace\":\"ns\",\"uid\":\"s\",\"resourceVersion\":\"7\"}}");
    fake_view_keys(v, &controller_resourcequota, "secrets", o, &keys);
    assert_string_equal(keys.data, KEY " ");
    buf_release(&keys);
}

#define REQUEST(cpu) "\"resources\":{\"requests\":{\"cpu\":\"" cpu "\"}}"
#define NAMED(list, rest) "\"" list "\":[{\"name\":\"c\"," rest "}]"
#define PAIR(list, a, b) "\"" list "\":[{\"name\":\"a\"," a "},{\"name\":\"b\"," b "}]"

static void a_resized_pod_counts_with_its_larger_size(void **state)
{
    static const struct {
        const char *spec, *status;
    } rows[] = {
        {NAMED("containers", REQUEST("1")), NAMED("containerStatuses", REQUEST("3"))},
        {NAMED("containers", REQUEST("1")), NAMED("containerStatuses", "\"allocatedResources\":{\"cpu\":\"3\"}")},
        {NAMED("containers", REQUEST("3")), NAMED("containerStatuses", REQUEST("1")) ",\"resize\":\"Infeasible\""},
        {NAMED("initContainers", REQUEST("1") ",\"restartPolicy\":\"Always\""),
         NAMED("initContainerStatuses", REQUEST("3"))},
        {PAIR("containers", REQUEST("2"), REQUEST("1")), PAIR("containerStatuses", REQUEST("1"), REQUEST("2"))},
        {PAIR("containers", REQUEST("1"), REQUEST("1")), PAIR("containerStatuses", REQUEST("500m"), REQUEST("2500m"))},
        {REQUEST("1"), REQUEST("3")},
        {REQUEST("2") ",\"overhead\":{\"cpu\":\"1\"}", REQUEST("3")},
    };
    add_quota(*state, "\"hard\":{\"cpu\":\"9\"}", "");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        fake_view_add(*state, "pods",
                      "{\"metadata\":{\"name\":\"p\",\"namespace\":\"ns\",\"uid\":\"p\",\"generation\":2},"
                      "\"spec\":{%s},\"status\":{%s}}",
                      rows[i].spec, rows[i].status);
        expect_status(*state, "{\"hard\":{\"cpu\":\"9\"},\"used\":{\"cpu\":\"3\"}}");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(counts_what_is_used, setup, teardown),
        cmocka_unit_test_setup_teardown(a_resized_pod_counts_with_its_larger_size, setup, teardown),
        cmocka_unit_test_setup_teardown(counts_within_its_scope, setup, teardown),
        cmocka_unit_test_setup_teardown(waits_for_what_was_charged, setup, teardown),
        cmocka_unit_test_setup_teardown(counts_custom_resources, setup, teardown),
        cmocka_unit_test_setup_teardown(every_object_leads_to_the_quotas_of_its_namespace, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
