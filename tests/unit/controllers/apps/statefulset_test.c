/* A StatefulSet: who comes, who goes and who waits, for each state of its members. */
#include "tests/test.h"

#include "controllers/apps/statefulset.h"
#include "tests/support/fake_view.h"

#include <stdio.h>

struct fixture {
    struct fake_view v;
    char old[64], new[64]; /* names of revisions */
};

static int setup(void **state)
{
    struct fixture *f = NEW(struct fixture);
    fake_view_init(&f->v);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    fake_view_release(&f->v);
    mem_free(f);
    return 0;
}

static void set_spec(struct fixture *f, const char *image, const char *spec)
{
    fake_view_add(
        &f->v, "statefulsets.apps",
        "{\"apiVersion\":\"apps/"
        "v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"db\",\"namespace\":\"ns\",\"uid\":"
        "\"s1\",\"generation\":1},\"spec\":{\"serviceName\":\"db\",\"selector\":{\"matchLabels\":{\"app\":\"db\"}},%s,"
        "\"template\":{\"metadata\":{\"labels\":{\"app\":\"db\"}},\"spec\":{\"volumes\":[{\"name\":\"data\","
        "\"emptyDir\":{}},"
        "{\"name\":\"tmp\",\"emptyDir\":{}}],\"containers\":[{\"name\":\"c\",\"image\":\"%s\"}]}}},\"status\":{"
        "\"currentRevision\":\"%s\"}}",
        spec, image, f->old);
}

/* Reconciles, after the revision of today's template is there: its name goes into `revision`. */
static struct plan *reconcile(struct fixture *f, char revision[64])
{
    struct plan *p = fake_view_reconcile(&f->v, &controller_statefulset, "ns/db");
    const struct plan_action *a = fake_plan_find(p, PLAN_CREATE, 0);
    if (a == NULL || strcmp(a->resource, "controllerrevisions.apps") != 0)
        return p;
    struct buf text = {0};
    struct slice name = json_string_at(a->body, "metadata.name");
    (void)snprintf(revision, 64, "%.*s", SLICE_ARGS(name));
    json_set_string(p->doc, json_get(a->body, "metadata"), "uid", name);
    json_print(a->body, &text);
    fake_view_add(&f->v, "controllerrevisions.apps", "%.*s", SLICE_ARGS(buf_slice(&text)));
    buf_release(&text);
    plan_free(p);
    return fake_view_reconcile(&f->v, &controller_statefulset, "ns/db");
}

static void add_pod(struct fixture *f, const char *name, const char *revision, const char *phase, bool going)
{
    fake_view_add(
        &f->v, "pods",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":\"u-%s\","
        "%s\"labels\":{\"app\":\"db\",\"controller-revision-hash\":\"%s\"},\"ownerReferences\":[{\"apiVersion\":"
        "\"apps/v1\",\"kind\":\"StatefulSet\",\"name\":\"db\",\"uid\":\"s1\",\"controller\":true}]},\"spec\":{"
        "\"nodeName\":\"n\"},\"status\":{\"phase\":\"%s\",\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\"}]}}",
        name, name, going ? "\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"," : "", revision, phase,
        strcmp(phase, "Running") == 0 ? "True" : "False");
}

/* Names of the pods that a plan makes and removes, "+db-0 -db-1"; and what becomes of claims: "*data-db-0". */
static void assert_plan(struct plan *p, const char *expected)
{
    struct buf text = {0};
    for (size_t i = 0; i < p->count; i++) {
        const struct plan_action *a = &p->actions[i];
        bool pod = a->resource != NULL && strcmp(a->resource, "pods") == 0;
        bool claim = a->resource != NULL && strcmp(a->resource, "persistentvolumeclaims") == 0;
        if (a->kind == PLAN_CREATE && (pod || claim))
            buf_printf(&text, "%s%s%.*s", text.size > 0 ? " " : "", pod ? "+" : "*",
                       SLICE_ARGS(json_string_at(a->body, "metadata.name")));
        else if (a->kind == PLAN_DELETE && pod)
            buf_printf(&text, "%s-%s", text.size > 0 ? " " : "", a->key + strlen("ns/"));
        else if (a->kind == PLAN_PATCH && claim)
            buf_printf(&text, "%s=%s", text.size > 0 ? " " : "", a->key + strlen("ns/"));
    }
    assert_slice_equal(buf_slice(&text), expected);
    buf_release(&text);
    plan_free(p);
}

static void comes_in_order(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":3");
    assert_plan(reconcile(f, f->new), "+db-0");
    add_pod(f, "db-0", f->new, "Pending", false);
    assert_plan(reconcile(f, f->new), "");
    add_pod(f, "db-0", f->new, "Running", false);
    assert_plan(reconcile(f, f->new), "+db-1");
    add_pod(f, "db-1", f->new, "Failed", false);
    assert_plan(reconcile(f, f->new), "-db-1");
    add_pod(f, "db-1", f->new, "Running", true); /* its node is silent: nobody takes its name */
    assert_plan(reconcile(f, f->new), "");
}

static void comes_at_once_where_told(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":3,\"podManagementPolicy\":\"Parallel\",\"ordinals\":{\"start\":5}");
    assert_plan(reconcile(f, f->new), "+db-5 +db-6 +db-7");
    add_pod(f, "db-6", f->new, "Pending", true);
    assert_plan(reconcile(f, f->new), "+db-5 +db-7");
}

static void identity(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":1,\"volumeClaimTemplates\":[{\"metadata\":{\"name\":\"data\"},\"spec\":{}}]");
    struct plan *p = reconcile(f, f->new);
    const struct json *pod = fake_plan_find(p, PLAN_CREATE, 1)->body;
    assert_slice_equal(json_string_at(pod, "spec.hostname"), "db-0");
    assert_slice_equal(json_string_at(pod, "spec.subdomain"), "db");
    assert_slice_equal(json_string(json_get(json_at(pod, "metadata.labels"), "statefulset.kubernetes.io/pod-name")),
                       "db-0");
    assert_slice_equal(json_string(json_get(json_at(pod, "metadata.labels"), "controller-revision-hash")), f->new);
    const struct json *volumes = json_at(pod, "spec.volumes");
    assert_int_equal(json_size(volumes), 2);
    assert_slice_equal(json_string_at(json_element(volumes, 0), "persistentVolumeClaim.claimName"), "data-db-0");
    assert_slice_equal(json_string_at(json_element(volumes, 1), "name"), "tmp");
    assert_plan(p, "*data-db-0 +db-0");
}

static void goes_from_the_top(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":1");
    add_pod(f, "db-0", "x", "Running", false);
    add_pod(f, "db-1", "x", "Running", false);
    add_pod(f, "db-2", "x", "Running", false);
    assert_plan(reconcile(f, f->new), "-db-2");
    add_pod(f, "db-2", "x", "Running", true);
    assert_plan(reconcile(f, f->new), "");
    fake_view_remove(&f->v, "pods", "ns/db-2");
    assert_plan(reconcile(f, f->new), "-db-1");
}

static struct slice created_image(struct plan *p)
{
    const struct json *containers = json_at(fake_plan_find(p, PLAN_CREATE, 0)->body, "spec.containers");
    return json_string_at(json_element(containers, 0), "image");
}

static void updates_from_the_top(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":3");
    plan_free(reconcile(f, f->old));
    add_pod(f, "db-0", f->old, "Running", false);
    add_pod(f, "db-1", f->old, "Running", false);
    add_pod(f, "db-2", f->old, "Running", false);
    set_spec(f, "a:2",
             "\"replicas\":3,\"updateStrategy\":{\"type\":\"RollingUpdate\",\"rollingUpdate\":{\"partition\":1}}");
    assert_plan(reconcile(f, f->new), "-db-2");
    fake_view_remove(&f->v, "pods", "ns/db-2");
    struct plan *p = reconcile(f, f->new);
    assert_slice_equal(created_image(p), "a:2");
    assert_plan(p, "+db-2");
    add_pod(f, "db-2", f->new, "Running", false);
    assert_plan(reconcile(f, f->new), "-db-1");
    add_pod(f, "db-1", f->new, "Running", false);
    assert_plan(reconcile(f, f->new), ""); /* below the partition nobody changes, */
    fake_view_remove(&f->v, "pods", "ns/db-0");
    p = reconcile(f, f->new); /* also who is made anew */
    assert_slice_equal(created_image(p), "a:1");
    assert_plan(p, "+db-0");
}

static void assert_creates_with(struct plan *p, const char *image)
{
    assert_slice_equal(created_image(p), image);
    plan_free(p);
}

/* The API server adds no `rollingUpdate` to a strategy that has a type. */
static void a_stuck_update_does_not_spread(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":3");
    plan_free(reconcile(f, f->old));
    add_pod(f, "db-0", f->old, "Running", false);
    add_pod(f, "db-1", f->old, "Running", false);
    set_spec(f, "a:2", "\"replicas\":3,\"updateStrategy\":{\"type\":\"RollingUpdate\"}");
    assert_creates_with(reconcile(f, f->new), "a:2");

    add_pod(f, "db-2", f->new, "Pending", false);
    fake_view_remove(&f->v, "pods", "ns/db-0");
    assert_creates_with(reconcile(f, f->new), "a:1");
}

static void updates_within_max_unavailable(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:2",
             "\"replicas\":4,\"podManagementPolicy\":\"Parallel\","
             "\"updateStrategy\":{\"rollingUpdate\":{\"maxUnavailable\":\"60%\"}}");
    add_pod(f, "db-0", "x", "Running", false);
    add_pod(f, "db-1", "x", "Running", false);
    add_pod(f, "db-2", "x", "Running", false);
    add_pod(f, "db-3", "x", "Running", false);
    assert_plan(reconcile(f, f->new), "-db-3 -db-2");
    add_pod(f, "db-0", "x", "Pending", false);
    assert_plan(reconcile(f, f->new), "-db-3 -db-0");
    add_pod(f, "db-1", "x", "Pending", false);
    assert_plan(reconcile(f, f->new), "-db-1 -db-0");
}

/* A letter is a member: o is old and n is new, a capital is available, t is terminating and f has failed. */
static void a_parallel_set_replaces_unavailable_old_pods_outside_its_budget(void **)
{
    static const struct {
        const char *members, *rolling, *plan;
    } cases[] = {
        {"oOO", "\"maxUnavailable\":1", "-db-0"},
        {"oOO", "", "-db-0"},
        {"ooO", "\"maxUnavailable\":2", "-db-1 -db-0"},
        {"ooo", "\"maxUnavailable\":1", "-db-2 -db-1 -db-0"},
        {"oOn", "\"maxUnavailable\":1", "-db-0"},
        {"oOOO", "\"maxUnavailable\":3", "-db-3 -db-2 -db-0"},
        {"oOO", "\"maxUnavailable\":1,\"partition\":1", ""},
        {"nOO", "", ""},
        {"OOn", "\"maxUnavailable\":1", ""},
        {"tOO", "\"maxUnavailable\":1", ""},
        {"OOf", "\"maxUnavailable\":1", "-db-2"},
        {"OON", "\"maxUnavailable\":1", "-db-1"},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        SCOPED(arena_clear) struct arena a = {};
        void *state;
        assert_ok(setup(&state));
        struct fixture *f = state;
        set_spec(f, "a:2",
                 arena_printf(&a,
                              "\"replicas\":%zu,\"podManagementPolicy\":\"Parallel\","
                              "\"updateStrategy\":{\"rollingUpdate\":{%s}}",
                              strlen(cases[i].members), cases[i].rolling));
        plan_free(reconcile(f, f->new));

        for (const char *m = cases[i].members; *m != 0; m++) {
            const char *phase = strchr("ONt", *m) != NULL ? "Running" : "Pending";
            add_pod(f, arena_printf(&a, "db-%td", m - cases[i].members), strchr("nN", *m) != NULL ? f->new : "x",
                    *m == 'f' ? "Failed" : phase, *m == 't');
        }
        assert_plan(reconcile(f, f->new), cases[i].plan);
        assert_ok(teardown(&state));
    }
}

/* Claims stay, or go with the pod or the set, as the set says. */
static void claims_have_owners(void **state)
{
    struct fixture *f = *state;
    static const char claims[] = "\"volumeClaimTemplates\":[{\"metadata\":{\"name\":\"data\"}}]";
    char spec[256];
    for (int i = 0; i < 2; i++)
        fake_view_add(&f->v, "persistentvolumeclaims",
                      "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\",\"metadata\":{\"name\":\"data-db-%d\","
                      "\"namespace\":\"ns\",\"uid\":\"c%d\",\"resourceVersion\":\"3\"}}",
                      i, i);
    add_pod(f, "db-0", "x", "Running", false);
    add_pod(f, "db-1", "x", "Running", false);
    (void)snprintf(spec, sizeof spec, "\"replicas\":2,\"updateStrategy\":{\"type\":\"OnDelete\"},%s", claims);
    set_spec(f, "a:1", spec);
    assert_plan(reconcile(f, f->new), "");
    (void)snprintf(spec, sizeof spec,
                   "\"replicas\":1,\"persistentVolumeClaimRetentionPolicy\":{\"whenScaled\":\"Delete\",\"whenDeleted\":"
                   "\"Retain\"},%s",
                   claims);
    set_spec(f, "a:1", spec);
    struct plan *p = reconcile(f, f->new);
    const struct json *owners = json_at(fake_plan_find(p, PLAN_PATCH, 0)->body, "metadata.ownerReferences");
    assert_slice_equal(json_string_at(json_element(owners, 0), "uid"), "u-db-1");
    assert_plan(p, "=data-db-1"); /* the pod goes when its claim knows of it */
}

static void a_member_gets_its_labels_back(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":1,\"ordinals\":{\"start\":7},\"updateStrategy\":{\"type\":\"OnDelete\"}");
    add_pod(f, "db-7", "x", "Running", false);

    struct plan *p = reconcile(f, f->new);
    const struct json *labels = json_at(fake_plan_find(p, PLAN_PATCH, 0)->body, "metadata.labels");
    assert_slice_equal(json_string(json_get(labels, "statefulset.kubernetes.io/pod-name")), "db-7");
    assert_slice_equal(json_string(json_get(labels, "apps.kubernetes.io/pod-index")), "7");
    plan_free(p);
}

static void a_claim_stays_with_the_set_until_it_is_its_pods_turn_to_go(void **state)
{
    struct fixture *f = *state;
    fake_view_add(&f->v, "persistentvolumeclaims",
                  "{\"metadata\":{\"name\":\"data-db-1\",\"namespace\":\"ns\",\"uid\":\"c\",\"ownerReferences\":[{"
                  "\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"name\":\"db\",\"uid\":\"s1\","
                  "\"controller\":true,\"blockOwnerDeletion\":true}]}}");
    set_spec(f, "a:1",
             "\"replicas\":1,\"persistentVolumeClaimRetentionPolicy\":{\"whenScaled\":\"Delete\",\"whenDeleted\":"
             "\"Delete\"},\"volumeClaimTemplates\":[{\"metadata\":{\"name\":\"data\"}}]");
    add_pod(f, "db-0", "x", "Running", true);
    add_pod(f, "db-1", "x", "Running", false);
    assert_plan(reconcile(f, f->new), "");

    add_pod(f, "db-0", "x", "Running", false);
    assert_plan(reconcile(f, f->new), "=data-db-1");
}

static void strangers_stay_strangers(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":0");
    fake_view_add(
        &f->v, "pods",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"db-tool\",\"namespace\":\"ns\",\"uid\":\"t\","
        "\"labels\":{\"app\":\"db\"}}}");
    struct plan *p = reconcile(f, f->new);
    assert_int_equal(fake_plan_count(p, PLAN_PATCH) + fake_plan_count(p, PLAN_DELETE), 0);
    plan_free(p);
}

static void the_partition_counts_from_the_first_ordinal(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":2,\"ordinals\":{\"start\":5}");
    plan_free(reconcile(f, f->old));
    add_pod(f, "db-6", f->old, "Running", false);
    set_spec(f, "a:2",
             "\"replicas\":2,\"ordinals\":{\"start\":5},\"updateStrategy\":{\"type\":\"RollingUpdate\","
             "\"rollingUpdate\":{\"partition\":1}}");
    struct plan *p = reconcile(f, f->new);
    const struct json *containers = json_at(fake_plan_find(p, PLAN_CREATE, 0)->body, "spec.containers");
    assert_slice_equal(json_string_at(json_element(containers, 0), "image"), "a:1");
    assert_plan(p, "+db-5");
}

/* The pods from start + partition on are replaced one by one, the highest first, and no other one is. */
static void roll(struct fixture *f, int start, int replicas, int partition, const char *policy)
{
    SCOPED(arena_clear) struct arena a = {};
    const char *spec =
        arena_printf(&a,
                     "\"replicas\":%d,\"ordinals\":{\"start\":%d},\"podManagementPolicy\":\"%s\","
                     "\"updateStrategy\":{\"type\":\"RollingUpdate\",\"rollingUpdate\":{\"partition\":%d}}",
                     replicas, start, policy, partition);
    set_spec(f, "a:1", spec);
    plan_free(reconcile(f, f->old));
    for (int n = start; n < start + replicas; n++)
        add_pod(f, arena_printf(&a, "db-%d", n), f->old, "Running", false);

    set_spec(f, "a:2", spec);
    for (int n = start + replicas - 1; n >= start; n--) {
        const bool is_updated = n >= start + partition;
        assert_plan(reconcile(f, f->new), is_updated ? arena_printf(&a, "-db-%d", n) : "");
        fake_view_remove(&f->v, "pods", arena_printf(&a, "ns/db-%d", n));
        struct plan *p = reconcile(f, f->new);
        assert_slice_equal(created_image(p), is_updated ? "a:2" : "a:1");
        assert_plan(p, arena_printf(&a, "+db-%d", n));
        add_pod(f, arena_printf(&a, "db-%d", n), is_updated ? f->new : f->old, "Running", false);
    }
    assert_plan(reconcile(f, f->new), "");
}

static void every_small_set_rolls_down_to_its_partition(void **)
{
    for (int n = 0; n < 4 * 3 * 5 * 2; n++) {
        void *f;
        assert_ok(setup(&f));
        roll(f, n % 4, 1 + n / 4 % 3, n / 12 % 5, n < 60 ? "OrderedReady" : "Parallel");
        assert_ok(teardown(&f));
    }
}

static void an_unhealthy_pod_waits_for_unhealthy_ones_below_it(void **state)
{
    struct fixture *f = *state;
    set_spec(f, "a:1", "\"replicas\":1");
    add_pod(f, "db-0", "x", "Running", false);
    add_pod(f, "db-1", "x", "Pending", false);
    add_pod(f, "db-2", "x", "Pending", false);
    assert_plan(reconcile(f, f->new), "");
    add_pod(f, "db-1", "x", "Running", false);
    assert_plan(reconcile(f, f->new), "-db-2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_unhealthy_pod_waits_for_unhealthy_ones_below_it, setup, teardown),
        cmocka_unit_test_setup_teardown(the_partition_counts_from_the_first_ordinal, setup, teardown),
        cmocka_unit_test(a_parallel_set_replaces_unavailable_old_pods_outside_its_budget),
        cmocka_unit_test(every_small_set_rolls_down_to_its_partition),
        cmocka_unit_test_setup_teardown(comes_in_order, setup, teardown),
        cmocka_unit_test_setup_teardown(comes_at_once_where_told, setup, teardown),
        cmocka_unit_test_setup_teardown(identity, setup, teardown),
        cmocka_unit_test_setup_teardown(goes_from_the_top, setup, teardown),
        cmocka_unit_test_setup_teardown(updates_from_the_top, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stuck_update_does_not_spread, setup, teardown),
        cmocka_unit_test_setup_teardown(updates_within_max_unavailable, setup, teardown),
        cmocka_unit_test_setup_teardown(claims_have_owners, setup, teardown),
        cmocka_unit_test_setup_teardown(a_member_gets_its_labels_back, setup, teardown),
        cmocka_unit_test_setup_teardown(a_claim_stays_with_the_set_until_it_is_its_pods_turn_to_go, setup, teardown),
        cmocka_unit_test_setup_teardown(strangers_stay_strangers, setup, teardown),
    };
    return RUN_TESTS(tests);
}
