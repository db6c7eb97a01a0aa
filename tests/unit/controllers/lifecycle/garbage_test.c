#include "tests/test.h"

#include "controllers/framework/resource.h"
#include "tests/support/fake_view.h"

#define GOING(finalizer) "\"deletionTimestamp\":\"2023-11-14T22:13:00Z\",\"finalizers\":[\"" finalizer "\",\"mine\"],"
#define FOREGROUND GOING("foregroundDeletion")
#define ORPHAN GOING("orphan")

/* An object "ns/NAME" whose uid is its name; `owners` are names of configmaps, each with a letter for what it does: b,
 * it blocks its owner. */
static void add(struct fake_view *v, const char *name, const char *meta, const char *owners)
{
    struct buf references = {0};
    buf_append(&references, "", 0);
    for (size_t i = 0; owners[i] != '\0'; i += 2)
        buf_printf(
            &references,
            "%s{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"name\":\"%c\",\"uid\":\"%c\",\"blockOwnerDeletion\":%s}",
            i == 0 ? "" : ",", owners[i], owners[i], owners[i + 1] == 'b' ? "true" : "false");
    fake_view_add(v, "configmaps",
                  "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":\"%s\",\"resourceVersion\":\"5\",%"
                  "s\"ownerReferences\":[%s]}}",
                  name, name, meta, references.data);
    buf_release(&references);
}

static struct plan *judge(struct fake_view *v, char name)
{
    char key[] = "configmaps|ns/?";
    key[sizeof key - 2] = name;
    return fake_view_reconcile(v, &controller_garbage, key);
}

static const struct json *patched(const struct plan *p, const char *path)
{
    const struct plan_action *a = fake_plan_find(p, PLAN_PATCH, 0);
    assert_non_null(a);
    assert_slice_equal(json_string_at(a->body, "metadata.resourceVersion"), "5");
    return json_at(a->body, path);
}

static void owners_are_looked_for_before_a_deletion(void **state)
{
    struct fake_view *v = *state;
    add(v, "x", "", "a-");
    struct plan *p = judge(v, 'x');
    const struct plan_action *a = fake_plan_find(p, PLAN_DELETE, 0);
    assert_int_equal(p->count, 1);
    assert_int_equal(a->owner_count, 1);
    assert_string_equal(a->owners[0].path, "/api/v1/namespaces/ns/configmaps/a");
    assert_string_equal(a->owners[0].uid, "a");
    plan_free(p);
}

static void owners_are_known_by_uid(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"a\",\"namespace\":\"ns\",\"uid\":\"a\"}}");
    fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"b\",\"namespace\":\"ns\",\"uid\":\"another\"}}");
    add(v, "x", "", "a-");
    add(v, "y", "", "b-");
    struct plan *p = judge(v, 'x');
    assert_int_equal(p->count, 0);
    plan_free(p);
    p = judge(v, 'y');
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    plan_free(p);
}

static void dependents_go_first(void **state)
{
    struct fake_view *v = *state;
    add(v, "a", FOREGROUND, "");
    add(v, "x", "", "ab");
    add(v, "y", "", "a-"); /* names its owner, and holds it not */
    struct plan *p = judge(v, 'a');
    assert_int_equal(p->count, 0);
    plan_free(p);
    for (char name = 'x'; name <= 'y'; name++) {
        p = judge(v, name);
        assert_int_equal(p->count, 1);
        assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_DELETE, 0)->body, "propagationPolicy"), "Background");
        plan_free(p);
    }
    fake_view_remove(v, "configmaps", "ns/x");
    p = judge(v, 'a');
    const struct json *left = patched(p, "metadata.finalizers");
    assert_int_equal(json_size(left), 1);
    assert_slice_equal(json_string(json_element(left, 0)), "mine");
    plan_free(p);
}

static void a_dependent_stays_for_another_owner(void **state)
{
    struct fake_view *v = *state;
    add(v, "a", FOREGROUND, "");
    add(v, "b", "", "");
    add(v, "x", "", "abbbcb"); /* c is gone, says the cache */
    struct plan *p = judge(v, 'x');
    const struct json *left = patched(p, "metadata.ownerReferences");
    assert_int_equal(p->count, 1);
    assert_int_equal(json_size(left), 1);
    assert_slice_equal(json_string_at(json_element(left, 0), "uid"), "b");
    assert_string_equal(fake_plan_find(p, PLAN_PATCH, 0)->owners[0].uid, "c");
    plan_free(p);
}

/* Each of two dependents names each of two owners not at all, without blocking it, or blocking it. */
static void an_owner_waits_only_for_those_that_block_it(void **state)
{
    static const char *const references[] = {"", "a-", "ab", "b-", "bb", "a-b-", "a-bb", "abb-", "bba-", "bbab"};
    struct fake_view *v = *state;
    add(v, "a", FOREGROUND, "");
    add(v, "b", FOREGROUND, "");

    for (size_t x = 0; x < ARRAY_LEN(references); x++)
        for (size_t y = 0; y < ARRAY_LEN(references); y++) {
            add(v, "x", "", references[x]);
            add(v, "y", "", references[y]);
            const bool is_blocked = strstr(references[x], "ab") != NULL || strstr(references[y], "ab") != NULL;
            struct plan *p = judge(v, 'a');
            if (fake_plan_count(p, PLAN_PATCH) != !is_blocked)
                fail_msg("a must%s wait for \"%s\" and \"%s\"", is_blocked ? "" : " not", references[x], references[y]);
            plan_free(p);
        }
}

/* a → b → c → a, and a is to go once its dependents are gone. */
static void owners_in_a_circle_all_go(void **state)
{
    struct fake_view *v = *state;
    add(v, "a", FOREGROUND, "cb");
    add(v, "b", "", "ab");
    add(v, "c", "", "bb");
    struct plan *p = judge(v, 'b');
    assert_int_equal(p->count, 1);
    assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_DELETE, 0)->body, "propagationPolicy"), "Foreground");
    plan_free(p);
    add(v, "b", FOREGROUND, "ab");
    p = judge(v, 'c');
    assert_int_equal(p->count, 2);
    assert_false(json_bool_at(json_element(patched(p, "metadata.ownerReferences"), 0), "blockOwnerDeletion", true));
    assert_true(fake_plan_find(p, PLAN_DELETE, 0)->waits);
    plan_free(p);
    add(v, "c", FOREGROUND, "b-");
    for (char name = 'b'; name != '\0'; name = name == 'b'   ? 'a'
                                               : name == 'a' ? 'c'
                                                             : '\0') { /* the order in which they are free */
        char key[] = "ns/?";
        key[3] = name;
        p = judge(v, name);
        assert_int_equal(json_size(patched(p, "metadata.finalizers")), 1);
        plan_free(p);
        fake_view_remove(v, "configmaps", key);
    }
}

static void orphans_stay(void **state)
{
    struct fake_view *v = *state;
    add(v, "a", ORPHAN, "");
    add(v, "x", "", "ab");
    struct plan *p = judge(v, 'a');
    assert_int_equal(p->count, 1);
    assert_int_equal(json_type(patched(p, "metadata.ownerReferences")), JSON_NULL);
    assert_true(p->cut);
    plan_free(p);
    add(v, "x", "", "");
    p = judge(v, 'a');
    assert_int_equal(json_size(patched(p, "metadata.finalizers")), 1);
    plan_free(p);
}

/* What the reference of a new object `where` leads to: an owner of `kind`, by name and uid. */
static struct plan *collect(struct fake_view *v, const char *resource, const char *where, const char *kind,
                            const char *owner_uid)
{
    fake_view_add(
        v, resource,
        "{\"apiVersion\":\"v1\",\"kind\":\"Any\",\"metadata\":{\"name\":\"held\",%s\"uid\":\"h\",\"ownerReferences\":"
        "[{\"apiVersion\":\"v1\",\"kind\":\"%s\",\"name\":\"owner\",\"uid\":\"%s\"}]}}",
        where, kind, owner_uid);
    char *key = mem_printf("%s|%sheld", resource, where[0] == '\0' ? "" : "ns/");
    struct plan *p = fake_view_reconcile(v, &controller_garbage, key);
    mem_free(key);
    return p;
}

static void assert_told_of_namespace(const struct plan *p)
{
    const struct plan_action *event = fake_plan_find(p, PLAN_EVENT, 0);
    assert_non_null(event);
    assert_slice_equal(json_string_at(event->body, "reason"), "OwnerRefInvalidNamespace");
}

/* Nobody can say which namespace's owner is meant, whether one of that name and uid is there or not. */
static void what_owners_cannot_reach_is_never_collected(void **state)
{
    struct fake_view *v = *state;
    for (int there = 0; there < 2; there++) {
        if (there)
            fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"owner\",\"namespace\":\"ns\",\"uid\":\"o\"}}");
        struct plan *p = collect(v, "clusterroles.rbac.authorization.k8s.io", "", "ConfigMap", "o");
        assert_int_equal(p->count, 1);
        assert_told_of_namespace(p);
        assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_EVENT, 0)->body, "involvedObject.kind"),
                           "ClusterRole");
        plan_free(p);
    }
    fake_view_add(v, "clusterroles.rbac.authorization.k8s.io",
                  "{\"metadata\":{\"name\":\"held\",\"uid\":\"h\",\"ownerReferences\":[{\"uid\":\"a\","
                  "\"blockOwnerDeletion\":true}]}}");
    add(v, "a", FOREGROUND, "");
    struct plan *p = judge(v, 'a');
    assert_int_equal(json_size(patched(p, "metadata.finalizers")), 1); /* nothing holds it */
    plan_free(p);
}

static void an_owner_elsewhere_is_none(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "namespaces", "{\"metadata\":{\"name\":\"ns\",\"uid\":\"n1\"}}");
    fake_view_add(v, "namespaces", "{\"metadata\":{\"name\":\"far\",\"uid\":\"n2\"}}");
    fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"owner\",\"namespace\":\"far\",\"uid\":\"o\"}}");
    struct plan *p = collect(v, "secrets", "\"namespace\":\"ns\",", "ConfigMap", "o");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    assert_told_of_namespace(p);
    plan_free(p);
    p = collect(v, "serviceaccounts", "\"namespace\":\"ns\",", "Secret",
                "o"); /* the uid of something of another kind */
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    assert_int_equal(p->count, 1);
    plan_free(p);
    p = collect(v, "services", "\"namespace\":\"ns\",", "Node", "o"); /* a cluster-scoped owner is within reach */
    assert_string_equal(fake_plan_find(p, PLAN_DELETE, 0)->owners[0].path, "/api/v1/nodes/owner");
    plan_free(p);
    p = collect(v, "endpoints", "\"namespace\":\"ns\",", "Unknown", "o");
    assert_int_equal(p->count, 0);
    plan_free(p);
}

static void assert_keys(struct fake_view *v, struct object *o, const char *wanted)
{
    struct buf keys = {0};
    fake_view_keys(v, &controller_garbage, "configmaps", o, &keys);
    assert_string_equal(keys.data, wanted);
    buf_release(&keys);
}

/* Only what may have to go is looked at: not each object that has an owner. */
static void a_change_tells_whom_it_concerns(void **state)
{
    struct fake_view *v = *state;
    add(v, "a", "", "");
    add(v, "x", "", "ab");
    struct object *a = object_ref(view_get(&v->view, "configmaps", SLICE("ns/a"))),
                  *x = view_get(&v->view, "configmaps", SLICE("ns/x"));
    assert_keys(v, a, "");
    assert_keys(v, x, "");
    fake_view_remove(v, "configmaps", "ns/a");
    assert_keys(v, a, "configmaps|ns/x ");
    assert_keys(v, x, "configmaps|ns/x ");
    object_unref(a);
    add(v, "a", FOREGROUND, "");
    assert_keys(v, view_get(&v->view, "configmaps", SLICE("ns/a")), "configmaps|ns/x configmaps|ns/a ");
    x = object_ref(x);
    fake_view_remove(v, "configmaps", "ns/x");
    assert_keys(v, x, "configmaps|ns/a ");
    object_unref(x);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, fake_view_setup, fake_view_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(owners_are_looked_for_before_a_deletion),
        CASE(owners_are_known_by_uid),
        CASE(dependents_go_first),
        CASE(a_dependent_stays_for_another_owner),
        CASE(an_owner_waits_only_for_those_that_block_it),
        CASE(owners_in_a_circle_all_go),
        CASE(orphans_stay),
        CASE(what_owners_cannot_reach_is_never_collected),
        CASE(an_owner_elsewhere_is_none),
        CASE(a_change_tells_whom_it_concerns),
    };
    return RUN_TESTS(tests);
}
