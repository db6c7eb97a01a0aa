/* Who still needs a claim or a volume that is being deleted. */
#include "tests/test.h"

#include "controllers/storage/volumes.h"
#include "tests/support/fake_view.h"

#define LATER_US 2000000

static void add(struct fake_view *v, const char *resource, const char *namespace, const char *name, const char *meta,
                const char *rest)
{
    fake_view_add(v, resource, "{\"metadata\":{%s\"name\":\"%s\",\"uid\":\"u-%s\",\"resourceVersion\":\"5\"%s}%s}",
                  namespace, name, name, meta, rest);
}

#define NS "\"namespace\":\"ns\","
#define GOING ",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\""
#define HELD(what) ",\"finalizers\":[\"kubernetes.io/" what "-protection\"]"
#define HELD_TWICE ",\"finalizers\":[\"x.y/z\",\"kubernetes.io/pvc-protection\"]"
#define USES(claim)                                                                                                    \
    "\"volumes\":[{\"name\":\"e\",\"emptyDir\":{}},{\"name\":\"a\",\"persistentVolumeClaim\":{\"claimName\":\"" claim  \
    "\"}}]"
#define EPHEMERAL "\"volumes\":[{\"name\":\"c\",\"ephemeral\":{}}]"
#define OWNED(uid)                                                                                                     \
    ",\"ownerReferences\":[{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"name\":\"p\",\"uid\":\"" uid                      \
    "\",\"controller\":true}]"

/* What becomes of the finalizers: NULL: nothing. */
static void assert_finalizers(struct plan *p, const char *expected, size_t i)
{
    struct buf text = {0};
    buf_append(&text, "", 0);
    if (p->count > 0)
        json_print(json_at(p->actions[0].body, "metadata.finalizers"), &text);
    if (strcmp(text.data, expected == NULL ? "" : expected) != 0)
        fail_msg("case %zu: %s", i, text.data);
    buf_release(&text);
    plan_free(p);
}

static void claims_wait_for_pods(void **state)
{
    static const struct {
        const char *meta, *pod, *finalizers; /* the pod's spec */
    } cases[] = {
        {HELD("pvc"), "", NULL},
        {"", "", "[\"kubernetes.io/pvc-protection\"]"},
        {",\"finalizers\":[\"x.y/z\"]", "", "[\"x.y/z\",\"kubernetes.io/pvc-protection\"]"},
        {GOING HELD("pvc"), "", "null"},
        {GOING HELD_TWICE, "", "[\"x.y/z\"]"},
        {GOING, "", NULL},
        {GOING HELD("pvc"), "\"nodeName\":\"n\"," USES("p-c"), NULL},
        {GOING HELD("pvc"), "\"nodeName\":\"n\"," USES("other"), "null"},
        {GOING HELD("pvc"), USES("p-c"), "null"}, /* it has not been placed, and will not start */
        {GOING HELD("pvc") OWNED("u-p"), "\"nodeName\":\"n\"," EPHEMERAL, NULL},
        {GOING HELD("pvc") OWNED("u-p"), "\"nodeName\":\"n\"", "null"}, /* it only owns the claim */
        {GOING HELD("pvc") OWNED("older"), "\"nodeName\":\"n\"," EPHEMERAL, "null"},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        (void)fake_view_teardown(state);
        (void)fake_view_setup(state);
        struct fake_view *v = *state;
        char *spec = mem_printf(",\"spec\":{%s},\"status\":{\"phase\":\"Running\"}", cases[i].pod);
        add(v, "pods", NS, "p", "", spec);
        add(v, CLAIMS, NS, "p-c", cases[i].meta, "");
        v->view.wall_us += LATER_US;
        assert_finalizers(fake_view_reconcile(v, &controller_storage_protection, "ns/p-c"), cases[i].finalizers, i);
        mem_free(spec);
    }
}

/* The pod waits for its claim in a foreground deletion. */
static void ephemeral_claims_do_not_wait_for_a_stopped_pod(void **state)
{
    struct fake_view *v = *state;
    add(v, "pods", NS, "p", GOING ",\"deletionGracePeriodSeconds\":0",
        ",\"spec\":{\"nodeName\":\"n\",\"volumes\":[{\"name\":\"c\",\"ephemeral\":{}},"
        "{\"name\":\"a\",\"persistentVolumeClaim\":{\"claimName\":\"named\"}}]}");
    add(v, CLAIMS, NS, "p-c", GOING HELD("pvc") OWNED("u-p"), "");
    add(v, CLAIMS, NS, "named", GOING HELD("pvc"), "");
    v->view.wall_us += LATER_US;
    assert_finalizers(fake_view_reconcile(v, &controller_storage_protection, "ns/p-c"), "null", 0);
    assert_finalizers(fake_view_reconcile(v, &controller_storage_protection, "ns/named"), NULL, 1);
}

/* The cache of pods may be behind the one of claims for a moment. */
static void claims_stay_for_a_moment(void **state)
{
    struct fake_view *v = *state;
    add(v, CLAIMS, NS, "c", GOING HELD("pvc"), "");
    struct plan *p = fake_view_reconcile(v, &controller_storage_protection, "ns/c");
    assert_int_equal(p->count, 0);
    assert_true(p->again_ms > 0 && p->again_ms <= 1001);
    plan_free(p);
    v->view.wall_us -= 3600 * INT64_C(1000000);    /* a clock that was set back holds up nobody */
    v->timeline.clock.offset_ms -= 3600000 + 1000; /* a second has passed */
    assert_finalizers(fake_view_reconcile(v, &controller_storage_protection, "ns/c"), "null", 0);
}

static uint64_t pods_version;

static uint64_t version_of(UNUSED const struct view *v, UNUSED const char *resource) { return pods_version; }

/* Its watch may have been cut for longer than that moment, and miss the claim's pod. */
static void claims_stay_until_the_pods_cache_has_reached_them(void **state)
{
    struct fake_view *v = *state;
    add(v, CLAIMS, NS, "c", GOING HELD("pvc"), "");
    v->view.wall_us += LATER_US;
    v->view.version = version_of;
    pods_version = 4;
    struct plan *p = fake_view_reconcile(v, &controller_storage_protection, "ns/c");
    assert_int_equal(p->count, 0);
    assert_string_equal(p->lagging, "pods");
    assert_int_equal(p->lagging_version, 5);
    assert_true(p->again_ms > 0);
    plan_free(p);
    pods_version = 5;
    assert_finalizers(fake_view_reconcile(v, &controller_storage_protection, "ns/c"), "null", 0);
}

static void volumes_wait_for_claims(void **state)
{
    static const struct {
        const char *meta, *rest, *finalizers;
    } cases[] = {
        {"", "", "[\"kubernetes.io/pv-protection\"]"},
        {GOING HELD("pv"), ",\"status\":{\"phase\":\"Bound\"}", NULL},
        {GOING HELD("pv"), ",\"status\":{\"phase\":\"Available\"}", "null"},
        {GOING HELD("pv"), ",\"spec\":{\"claimRef\":{\"name\":\"c\"}},\"status\":{\"phase\":\"Available\"}", "null"},
        {GOING HELD("pv"), ",\"spec\":{\"claimRef\":{\"uid\":\"u\"}},\"status\":{\"phase\":\"Available\"}", NULL},
        {GOING HELD("pv"), ",\"spec\":{\"claimRef\":{\"uid\":\"u\"}},\"status\":{\"phase\":\"Released\"}", "null"},
        {GOING HELD("pv"), ",\"spec\":{\"claimRef\":{\"uid\":\"u\"}},\"status\":{\"phase\":\"Failed\"}", "null"},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct fake_view *v = *state;
        add(v, VOLUMES, "", "v", cases[i].meta, cases[i].rest);
        assert_finalizers(fake_view_reconcile(v, &controller_storage_protection, "v"), cases[i].finalizers, i);
    }
}

static void a_pod_that_comes_or_goes_leads_to_its_claims(void **state)
{
    struct fake_view *v = *state;
    struct buf keys = {0};
    add(v, "pods", NS, "p", "", ",\"spec\":{\"nodeName\":\"n\"," USES("c") "}");
    add(v, CLAIMS, NS, "p-scratch", OWNED("u-p"), "");
    struct object *pod = object_ref(view_get(&v->view, "pods", SLICE("ns/p")));
    fake_view_keys(v, &controller_storage_protection, "pods", pod, &keys);
    assert_string_equal(keys.data, "ns/c ns/p-scratch ");
    buf_reset(&keys);
    fake_view_remove(v, "pods", "ns/p");
    fake_view_keys(v, &controller_storage_protection, "pods", pod, &keys);
    assert_string_equal(keys.data, "ns/c ns/p-scratch ");
    object_unref(pod);
    buf_release(&keys);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(claims_wait_for_pods, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(ephemeral_claims_do_not_wait_for_a_stopped_pod, fake_view_setup,
                                        fake_view_teardown),
        cmocka_unit_test_setup_teardown(claims_stay_for_a_moment, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(claims_stay_until_the_pods_cache_has_reached_them, fake_view_setup,
                                        fake_view_teardown),
        cmocka_unit_test_setup_teardown(volumes_wait_for_claims, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(a_pod_that_comes_or_goes_leads_to_its_claims, fake_view_setup,
                                        fake_view_teardown),
    };
    return RUN_TESTS(tests);
}
