#include "tests/test.h"

#include "apiserver/kinds/kinds.h"
#include "common/env/clock.h"
#include "controllers/framework/reduce.h"
#include "controllers/framework/resource.h"
#include "tests/support/fake_view.h"

#define SET_META "\"metadata\":{\"name\":\"web-x\",\"namespace\":\"ns\",\"uid\":\"rs1\",\"resourceVersion\":\"5\",\"generation\":2}"
#define SET_SPEC(n)                                                                                                 \
    "\"spec\":{\"replicas\":" n ",\"selector\":{\"matchLabels\":{\"app\":\"web\"}},"                              \
    "\"template\":{\"metadata\":{\"labels\":{\"app\":\"web\"}},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i:1\"}]}}}"
#define SET(n) "{\"apiVersion\":\"apps/v1\",\"kind\":\"ReplicaSet\"," SET_META "," SET_SPEC(n) "}"

static void add_pod(struct fake_view *v, const char *name, const char *owner, const char *node, bool ready, const char *phase)
{
    fake_view_add(v, "pods",
                  "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":\"u-%s\","
                  "\"resourceVersion\":\"7\",\"labels\":{\"app\":\"web\"},\"ownerReferences\":[{\"apiVersion\":\"apps/v1\","
                  "\"kind\":\"ReplicaSet\",\"name\":\"web-x\",\"uid\":\"%s\",\"controller\":true}]},"
                  "\"spec\":{\"nodeName\":\"%s\"},\"status\":{\"phase\":\"%s\",\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\"}]}}",
                  name, name, owner, node, phase, ready ? "True" : "False");
}

static void replicaset_creates_what_is_missing(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "replicasets.apps", SET("3"));
    add_pod(v, "a", "rs1", "n1", true, "Running");
    add_pod(v, "dead", "rs1", "n1", false, "Failed");
    struct plan *p = fake_view_reconcile(v, &controller_replicaset, "ns/web-x");
    assert_int_equal(fake_plan_count(p, PLAN_CREATE), 2);
    const struct plan_action *a = fake_plan_find(p, PLAN_CREATE, 0);
    assert_string_equal(a->path, "/api/v1/namespaces/ns/pods");
    assert_slice_equal(json_string_at(a->body, "metadata.generateName"), "web-x-");
    assert_slice_equal(json_string_at(a->body, "metadata.labels.app"), "web");
    assert_slice_equal(json_string_at(json_element(json_at(a->body, "metadata.ownerReferences"), 0), "uid"), "rs1");
    const struct plan_action *status = fake_plan_find(p, PLAN_UPDATE, 0);
    assert_string_equal(status->path, "/apis/apps/v1/namespaces/ns/replicasets/web-x/status");
    assert_int_equal(json_int_at(status->body, "status.replicas", -1), 1);
    assert_int_equal(json_int_at(status->body, "status.readyReplicas", -1), 1);
    assert_int_equal(json_int_at(status->body, "status.observedGeneration", -1), 2);
    plan_free(p);
}

static void replicaset_makes_many_in_several_plans(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "replicasets.apps", SET("2500"));
    struct plan *p = fake_view_reconcile(v, &controller_replicaset, "ns/web-x");
    assert_int_equal(fake_plan_count(p, PLAN_CREATE), 1000);
    assert_true(p->cut);
    assert_true(p->count + PLAN_TOLD_MAX + 1 <= PLAN_ACTIONS_MAX);
    plan_free(p);
}

static void events_leave_room_for_writes(void **state)
{
    struct plan *p = plan_new();
    (void)state;
    for (int i = 0; i < 2 * PLAN_ACTIONS_MAX; i++)
        plan_event(p, json_new_object(p->doc), "test", "Normal", "MissingJob", "gone", 0);
    struct object *pod;
    assert_ok(object_new(SLICE("{\"metadata\":{\"namespace\":\"ns\",\"name\":\"a\",\"uid\":\"uid\"}}"), &pod, NULL));
    plan_delete(p, "pods", pod, "");
    object_unref(pod);
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    assert_false(p->cut);
    plan_free(p);
}

static void replicaset_removes_the_cheapest(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "replicasets.apps", SET("1"));
    add_pod(v, "ready", "rs1", "n1", true, "Running");
    add_pod(v, "unready", "rs1", "n1", false, "Running");
    add_pod(v, "unassigned", "rs1", "", false, "Pending");
    struct plan *p = fake_view_reconcile(v, &controller_replicaset, "ns/web-x");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 2);
    assert_string_equal(fake_plan_find(p, PLAN_DELETE, 0)->key, "ns/unassigned");
    assert_string_equal(fake_plan_find(p, PLAN_DELETE, 1)->key, "ns/unready");
    assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_DELETE, 0)->body, "preconditions.uid"), "u-unassigned");
    plan_free(p);
}

static void replicaset_at_rest_does_nothing(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "replicasets.apps", "{\"apiVersion\":\"apps/v1\",\"kind\":\"ReplicaSet\"," SET_META "," SET_SPEC("1")
                  ",\"status\":{\"replicas\":1,\"fullyLabeledReplicas\":1,\"readyReplicas\":1,\"availableReplicas\":1,\"terminatingReplicas\":0,\"observedGeneration\":2}}");
    add_pod(v, "ready", "rs1", "n1", true, "Running");
    struct plan *p = fake_view_reconcile(v, &controller_replicaset, "ns/web-x");
    assert_int_equal(p->count, 0);
    plan_free(p);
    p = fake_view_reconcile(v, &controller_replicaset, "ns/missing");
    assert_int_equal(p->count, 0);
    plan_free(p);
}

static void add_deployment(struct fake_view *v, int replicas, const char *image, const char *extra)
{
    fake_view_add(v, "deployments.apps",
                  "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"web\",\"namespace\":\"ns\",\"uid\":\"d1\","
                  "\"resourceVersion\":\"5\",\"generation\":1,\"annotations\":{\"deployment.kubernetes.io/revision\":\"1\"}},"
                  "\"spec\":{\"replicas\":%d,\"selector\":{\"matchLabels\":{\"app\":\"web\"}},"
                  "\"strategy\":{\"type\":\"RollingUpdate\",\"rollingUpdate\":{\"maxSurge\":\"25%%\",\"maxUnavailable\":\"25%%\"}},"
                  "\"template\":{\"metadata\":{\"labels\":{\"app\":\"web\"}},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"%s\"}]}}%s}}",
                  replicas, image, extra);
}

static void add_sized_set(struct fake_view *v, const char *name, const char *image, int wanted, int available, int revision, int desired)
{
    fake_view_add(v, "replicasets.apps",
                  "{\"apiVersion\":\"apps/v1\",\"kind\":\"ReplicaSet\",\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":\"u-%s\","
                  "\"resourceVersion\":\"9\",\"labels\":{\"app\":\"web\"},"
                  "\"annotations\":{\"deployment.kubernetes.io/revision\":\"%d\",\"deployment.kubernetes.io/desired-replicas\":\"%d\","
                  "\"deployment.kubernetes.io/max-replicas\":\"%d\"},"
                  "\"ownerReferences\":[{\"kind\":\"Deployment\",\"name\":\"web\",\"uid\":\"d1\",\"controller\":true}]},"
                  "\"spec\":{\"replicas\":%d,\"template\":{\"metadata\":{\"labels\":{\"app\":\"web\",\"pod-template-hash\":\"h\"}},"
                  "\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"%s\"}]}}},"
                  "\"status\":{\"replicas\":%d,\"readyReplicas\":%d,\"availableReplicas\":%d}}",
                  name, name, revision, desired, desired + (desired + 3) / 4, wanted, image, wanted, available, available);
}

static void add_set(struct fake_view *v, const char *name, const char *image, int wanted, int available, int revision)
{
    add_sized_set(v, name, image, wanted, available, revision, 4);
}

static void deployment_creates_its_set(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 3, "i:1", "");
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    const struct plan_action *a = fake_plan_find(p, PLAN_CREATE, 0);
    assert_non_null(a);
    assert_true(slice_has_prefix(json_string_at(a->body, "metadata.name"), SLICE("web-")));
    assert_int_equal(json_int_at(a->body, "spec.replicas", -1), 3);
    struct slice hash = json_string_at(a->body, "metadata.labels.pod-template-hash");
    assert_int_equal(hash.size, 10);
    assert_true(slice_equal(hash, json_string_at(a->body, "spec.selector.matchLabels.pod-template-hash")));
    assert_true(slice_equal(hash, json_string_at(a->body, "spec.template.metadata.labels.pod-template-hash")));
    assert_slice_equal(json_string_at(a->body, "spec.selector.matchLabels.app"), "web");
    assert_true(slice_has_prefix(slice_str(a->told->text), SLICE("Scaled up replica set web-")));
    plan_free(p);
}

static int64_t scaled_to(const struct plan *p, const char *key)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->actions[i].kind == PLAN_UPDATE && p->actions[i].key != NULL && strcmp(p->actions[i].key, key) == 0 &&
            strstr(p->actions[i].path, "/replicasets/") != NULL)
            return json_int_at(p->actions[i].body, "spec.replicas", -1);
    return -1;
}

static void deployment_scales(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 5, "i:1", "");
    add_set(v, "web-1", "i:1", 2, 2, 1);
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    assert_int_equal(scaled_to(p, "ns/web-1"), 5);
    assert_int_equal(fake_plan_count(p, PLAN_CREATE), 0);
    plan_free(p);
}

#define WITH_MEMORY(amount) "i:1\",\"resources\":{\"limits\":{\"memory\":\"" amount "\"}},\"workingDir\":\"/"

static void deployment_keeps_the_running_one_of_two_spellings(void **state)
{
    struct fake_view *v = *state;
    add_set(v, "web-1", WITH_MEMORY("1073741824"), 0, 0, 1);
    add_set(v, "web-2", WITH_MEMORY("1Gi"), 4, 4, 2);
    for (int respelled = 0; respelled < 2; respelled++) {
        add_deployment(v, 4, respelled ? WITH_MEMORY("1073741824") : WITH_MEMORY("1Gi"), "");
        struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
        assert_int_equal(fake_plan_count(p, PLAN_CREATE), 0);
        assert_int_equal(scaled_to(p, "ns/web-1"), -1);
        assert_int_equal(scaled_to(p, "ns/web-2"), -1);
        plan_free(p);
    }
}

static void deployment_rolls_within_its_bounds(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 4, "i:2", "");
    add_set(v, "web-1", "i:1", 4, 4, 1);
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    const struct plan_action *a = fake_plan_find(p, PLAN_CREATE, 0);
    assert_int_equal(json_int_at(a->body, "spec.replicas", -1), 1); /* surge of 25 % */
    assert_slice_equal(json_string(json_get(json_at(a->body, "metadata.annotations"), "deployment.kubernetes.io/revision")), "2");
    plan_free(p);
    add_set(v, "web-2", "i:2", 1, 0, 2);
    p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    assert_int_equal(scaled_to(p, "ns/web-1"), 3); /* one may be unavailable */
    plan_free(p);
}

static void deployment_waits_for_the_new_ones(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 4, "i:2", "");
    add_set(v, "web-1", "i:1", 3, 3, 1);
    add_set(v, "web-2", "i:2", 2, 0, 2);
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    assert_int_equal(scaled_to(p, "ns/web-1"), -1);
    assert_int_equal(scaled_to(p, "ns/web-2"), -1);
    plan_free(p);
}

/* The old set's status still counts the pod it is about to give up, and the new set is to grow in the same plan. */
static void deployment_counts_what_it_adds_as_unavailable(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 3, "i:2", ""); /* 25 % of 3: a surge of 1, none unavailable */
    add_sized_set(v, "web-1", "i:1", 2, 3, 1, 3);
    add_sized_set(v, "web-2", "i:2", 1, 1, 2, 3);
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    assert_int_equal(scaled_to(p, "ns/web-2"), 2);
    assert_int_equal(scaled_to(p, "ns/web-1"), -1);
    plan_free(p);
}

static void rollback_does_not_count_leaving_pods(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 4, "i:1", "");
    add_set(v, "web-1", "i:1", 1, 3, 3);
    add_set(v, "web-2", "i:2", 2, 2, 2);
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    assert_int_equal(scaled_to(p, "ns/web-2"), -1);
    plan_free(p);
}

static void namesakes_get_their_own_events(void **state UNUSED)
{
    struct plan *plans[] = {plan_new(), plan_new()};
    for (size_t i = 0; i < ARRAY_LEN(plans); i++) {
        struct json *object = json_new_object(plans[i]->doc), *metadata = json_ensure_object(plans[i]->doc, object, "metadata");
        json_set_str(plans[i]->doc, metadata, "name", "web");
        json_set_str(plans[i]->doc, metadata, "uid", i == 0 ? "job" : "budget");
        plan_event(plans[i], object, "test", "Normal", "Reason", "text", 1000000);
    }
    assert_false(json_same(json_at(plans[0]->actions[0].body, "metadata.name"), json_at(plans[1]->actions[0].body, "metadata.name")));
    plan_free(plans[0]);
    plan_free(plans[1]);
}

static void deployment_that_is_paused_rolls_nothing(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 4, "i:2", ",\"paused\":true");
    add_set(v, "web-1", "i:1", 4, 4, 1);
    add_set(v, "web-2", "i:2", 1, 1, 2);
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    assert_int_equal(scaled_to(p, "ns/web-1"), -1);
    assert_int_equal(scaled_to(p, "ns/web-2"), -1);
    plan_free(p);
}

static const struct plan_action *update_of(const struct plan *p, const char *path)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->actions[i].kind == PLAN_UPDATE && strcmp(p->actions[i].path, path) == 0)
            return &p->actions[i];
    return NULL;
}

static const struct plan_action *patch_of(const struct plan *p, const char *path)
{
    for (size_t i = 0; i < p->count; i++)
        if ((p->actions[i].kind == PLAN_PATCH || p->actions[i].kind == PLAN_PATCH_STATUS) && strcmp(p->actions[i].path, path) == 0)
            return &p->actions[i];
    return NULL;
}

static struct slice annotation(const struct plan_action *a, const char *name)
{
    return json_string(json_get(json_at(a->body, "metadata.annotations"), name));
}

#define SETS "/apis/apps/v1/namespaces/ns/replicasets/"

static void deployment_gives_an_old_template_a_new_revision(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 4, "i:1", "");
    add_set(v, "web-1", "i:1", 0, 0, 1);
    add_set(v, "web-2", "i:2", 4, 4, 2);
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    const struct plan_action *a = update_of(p, SETS "web-1");
    assert_slice_equal(annotation(a, "deployment.kubernetes.io/revision"), "3");
    assert_slice_equal(annotation(a, "deployment.kubernetes.io/revision-history"), "1");
    assert_int_equal(json_int_at(a->body, "spec.replicas", -1), 1);
    const struct plan_action *status = update_of(p, "/apis/apps/v1/namespaces/ns/deployments/web/status");
    assert_slice_equal(annotation(status, "deployment.kubernetes.io/revision"), "3");
    assert_int_equal(fake_plan_count(p, PLAN_PATCH), 0);
    plan_free(p);
}

static void deployment_resizes_in_proportion(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 8, "i:2", "");
    add_set(v, "web-1", "i:1", 3, 3, 1);
    add_set(v, "web-2", "i:2", 2, 0, 2);
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    assert_int_equal(scaled_to(p, "ns/web-1"), 6); /* of 5 pods to 10 */
    assert_int_equal(scaled_to(p, "ns/web-2"), 4);
    assert_slice_equal(annotation(update_of(p, SETS "web-1"), "deployment.kubernetes.io/desired-replicas"), "8");
    assert_slice_equal(annotation(update_of(p, SETS "web-1"), "deployment.kubernetes.io/max-replicas"), "10");
    plan_free(p);
}

static void deployment_forgets_what_is_beyond_its_history(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 1, "i:4", ",\"revisionHistoryLimit\":1");
    add_set(v, "web-3", "i:3", 0, 0, 1);
    add_set(v, "web-1", "i:1", 0, 0, 3);
    add_set(v, "web-2", "i:2", 0, 0, 2);
    add_sized_set(v, "web-4", "i:4", 1, 1, 4, 1);
    struct plan *p = fake_view_reconcile(v, &controller_deployment, "ns/web");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 2);
    assert_string_equal(fake_plan_find(p, PLAN_DELETE, 0)->key, "ns/web-3");
    assert_string_equal(fake_plan_find(p, PLAN_DELETE, 1)->key, "ns/web-2");
    plan_free(p);
}

static struct slice progress_after(struct fake_view *v, struct plan **ret)
{
    *ret = fake_view_reconcile(v, &controller_deployment, "ns/web");
    const struct plan_action *a = update_of(*ret, "/apis/apps/v1/namespaces/ns/deployments/web/status");
    return json_string_at(condition_find(json_get(a->body, "status"), "Progressing"), "reason");
}

static void deployment_tells_when_its_deadline_has_passed(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 4, "i:1", ",\"progressDeadlineSeconds\":60},\"status\":{\"replicas\":4,\"updatedReplicas\":4,\"conditions\":["
                                "{\"type\":\"Progressing\",\"status\":\"True\",\"reason\":\"ReplicaSetUpdated\","
                                "\"lastUpdateTime\":\"2023-11-14T22:12:00Z\"}]");
    add_set(v, "web-1", "i:1", 4, 0, 1);
    struct plan *p;
    assert_slice_equal(progress_after(v, &p), "ProgressDeadlineExceeded"); /* it is 22:13:20 there */
    plan_free(p);
}

static void deployment_gives_an_undo_its_own_time(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 4, "i:1", ",\"progressDeadlineSeconds\":60},\"status\":{\"replicas\":4,\"updatedReplicas\":4,\"conditions\":["
                                "{\"type\":\"Progressing\",\"status\":\"False\",\"reason\":\"ProgressDeadlineExceeded\","
                                "\"message\":\"ReplicaSet \\\"web-9\\\" has timed out progressing.\",\"lastUpdateTime\":\"2023-11-14T22:12:00Z\"}]");
    add_set(v, "web-1", "i:1", 4, 0, 1);
    struct plan *p;
    assert_slice_equal(progress_after(v, &p), "FoundNewReplicaSet");
    plan_free(p);
}

static void deployment_waits_for_its_deadline(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 4, "i:1", ",\"progressDeadlineSeconds\":600");
    add_set(v, "web-1", "i:1", 4, 0, 1);
    struct plan *p;
    assert_slice_equal(progress_after(v, &p), "ReplicaSetUpdated");
    assert_in_range(p->again_ms, 600000, 601000);
    plan_free(p);
}

static void replicaset_adopts_and_releases(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "replicasets.apps", SET("1"));
    fake_view_add(v, "pods", "{\"metadata\":{\"name\":\"orphan\",\"namespace\":\"ns\",\"uid\":\"u1\",\"labels\":{\"app\":\"web\"}}}");
    fake_view_add(v, "pods", "{\"metadata\":{\"name\":\"other\",\"namespace\":\"ns\",\"uid\":\"u2\",\"labels\":{\"app\":\"x\"}}}");
    fake_view_add(v, "pods", "{\"metadata\":{\"name\":\"lost\",\"namespace\":\"ns\",\"uid\":\"u3\",\"labels\":{\"app\":\"x\"},"
                             "\"ownerReferences\":[{\"kind\":\"ReplicaSet\",\"name\":\"web-x\",\"uid\":\"rs1\",\"controller\":true}]}}");
    struct plan *p = fake_view_reconcile(v, &controller_replicaset, "ns/web-x");
    assert_int_equal(p->count, 2);
    assert_int_equal(json_type(json_at(patch_of(p, "/api/v1/namespaces/ns/pods/lost")->body, "metadata.ownerReferences")), JSON_NULL);
    const struct json *adopted = patch_of(p, "/api/v1/namespaces/ns/pods/orphan")->body;
    assert_slice_equal(json_string_at(json_element(json_at(adopted, "metadata.ownerReferences"), 0), "uid"), "rs1");
    plan_free(p);
}

static void namespace_is_emptied_before_it_goes(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "namespaces", "{\"metadata\":{\"name\":\"x\",\"uid\":\"u\",\"deletionTimestamp\":\"2023-11-14T22:13:00Z\"},"
                                   "\"spec\":{\"finalizers\":[\"kubernetes\",\"other\"]}}");
    fake_view_add(v, "namespaces", "{\"metadata\":{\"name\":\"y\",\"uid\":\"u\"},\"spec\":{\"finalizers\":[\"kubernetes\"]}}");
    fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"c\",\"namespace\":\"x\",\"uid\":\"c\"}}");
    struct plan *p = fake_view_reconcile(v, &controller_namespace, "x");
    assert_string_equal(fake_plan_find(p, PLAN_DELETE_COLLECTION, 0)->path, "/api/v1/namespaces/x/configmaps?limit=5000");
    const struct plan_action *last = &p->actions[p->count - 1];
    assert_int_equal(last->kind, PLAN_FINALIZE);
    assert_string_equal(last->path, "/api/v1/namespaces/x/finalize");
    assert_true(last->waits);
    assert_string_equal(last->empty[0], "/api/v1/namespaces/x/configmaps");
    assert_int_equal(json_size(json_at(last->body, "spec.finalizers")), 1);
    plan_free(p);
    p = fake_view_reconcile(v, &controller_namespace, "y");
    assert_int_equal(p->count, 0);
    plan_free(p);
    /* What a server that is away has in it, nobody knows: what is known goes, and the namespace waits. */
    const struct resources silent = {.silent = "\nexample.com/v1\n"};
    fake_view_add(v, "namespaces", "{\"metadata\":{\"name\":\"x\",\"uid\":\"u\",\"deletionTimestamp\":\"2023-11-14T22:13:00Z\"},"
                                   "\"spec\":{\"finalizers\":[\"kubernetes\"]},\"status\":{\"phase\":\"Terminating\"}}");
    v->view.resources = &silent;
    p = fake_view_reconcile(v, &controller_namespace, "x");
    v->view.resources = NULL;
    assert_non_null(fake_plan_find(p, PLAN_DELETE_COLLECTION, 0));
    assert_null(fake_plan_find(p, PLAN_FINALIZE, 0));
    const struct json *told = condition_find(json_get(p->actions[p->count - 1].body, "status"), "NamespaceDeletionDiscoveryFailure");
    assert_true(slice_is(json_string_at(told, "message"),
                         "Discovery failed for some groups, 1 failing: unable to retrieve the complete list of server APIs: "
                         "example.com/v1: stale GroupVersion discovery: example.com/v1"));
    plan_free(p);
}

static void expect_condition(const struct plan *p, const char *type, const char *is, const char *reason, const char *message)
{
    const struct json *told = condition_find(json_get(p->actions[p->count - 1].body, "status"), type);
    assert_non_null(told);
    assert_true(slice_is(json_string_at(told, "status"), is));
    assert_true(slice_is(json_string_at(told, "reason"), reason));
    if (!slice_is(json_string_at(told, "message"), message))
        fail_msg("%s: %.*s", type, SLICE_ARGS(json_string_at(told, "message")));
}

/* All five conditions, in Kubernetes' words. */
static void a_namespace_tells_what_remains(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"c\",\"namespace\":\"x\",\"uid\":\"c\",\"finalizers\":[\"example.com/b\",\"example.com/a\"]}}");
    fake_view_add(v, "deployments.apps", "{\"metadata\":{\"name\":\"d\",\"namespace\":\"x\",\"uid\":\"d\",\"finalizers\":[\"example.com/a\"]}}");
    fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"c\",\"namespace\":\"y\",\"uid\":\"e\",\"finalizers\":[\"example.com/a\"]}}");
    fake_view_add(v, "namespaces", "{\"metadata\":{\"name\":\"x\",\"uid\":\"u\",\"deletionTimestamp\":\"2023-11-14T22:13:00Z\"},"
                                   "\"spec\":{\"finalizers\":[\"kubernetes\"]},\"status\":{\"phase\":\"Terminating\"}}");
    v->view.failures = SLICE("DELETE /api/v1/namespaces/x/configmaps: 403: denied\nPUT /api/v1/namespaces/x/status: 500: no\n");
    struct plan *p = fake_view_reconcile(v, &controller_namespace, "x");
    v->view.failures = SLICE("");
    expect_condition(p, "NamespaceDeletionDiscoveryFailure", "False", "ResourcesDiscovered", "All resources successfully discovered");
    expect_condition(p, "NamespaceDeletionGroupVersionParsingFailure", "False", "ParsedGroupVersions", "All legacy kube types successfully parsed");
    expect_condition(p, "NamespaceDeletionContentFailure", "True", "ContentDeletionFailed",
                     "Failed to delete all resource types, 1 remaining: DELETE /api/v1/namespaces/x/configmaps: 403: denied");
    expect_condition(p, "NamespaceContentRemaining", "True", "SomeResourcesRemain",
                     "Some resources are remaining: configmaps. has 1 resource instances, deployments.apps has 1 resource instances");
    expect_condition(p, "NamespaceFinalizersRemaining", "True", "SomeFinalizersRemain",
                     "Some content in the namespace has finalizers remaining: example.com/a in 2 resource instances, example.com/b in 1 resource instances");
    for (size_t i = 0; i < p->count; i++)
        assert_true(p->actions[i].always); /* one that fails holds up none */
    plan_free(p);
}

static void a_deleted_namespace_leaves_kubectl_time(void **state)
{
    static const char bare[] = "\"labels\":{\"kubernetes.io/metadata.name\":\"x\"}",
                      applied[] = "\"annotations\":{\"kubectl.kubernetes.io/last-applied-configuration\":\"{}\"}";
    static const struct {
        const char *metadata;
        int second; /* of the deletion; it is 22:13:20 */
        uint64_t wait_ms;
    } cases[] = {{bare, 20, 6000}, {applied, 20, 6000}, {bare, 15, 1000}, {bare, 14, 0}};
    struct fake_view *v = *state;
    fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"c\",\"namespace\":\"x\",\"uid\":\"c\"}}");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        fake_view_add(v, "namespaces",
                      "{\"metadata\":{\"name\":\"x\",\"uid\":\"u\",%s,\"deletionTimestamp\":\"2023-11-14T22:13:%dZ\"},"
                      "\"spec\":{\"finalizers\":[\"kubernetes\"]}}",
                      cases[i].metadata, cases[i].second);
        struct plan *p = fake_view_reconcile(v, &controller_namespace, "x");
        if (cases[i].wait_ms == 0) {
            assert_non_null(fake_plan_find(p, PLAN_DELETE_COLLECTION, 0));
        } else {
            assert_int_equal(p->count, 0);
            assert_int_equal(p->again_ms, cases[i].wait_ms);
        }
        plan_free(p);
    }
}

/* One whose content a finalizer holds: nothing is asked for again, and the looks become rare. */
static void a_namespace_that_is_held_is_left_alone(void **state)
{
    static const struct {
        const char *since;
        uint64_t again_ms;
    } cases[] = {{"2023-11-14T22:13:14Z", 500}, {"2023-11-14T22:12:54Z", 5000}, {"2023-11-14T20:00:00Z", 60000}}; /* it is 22:13:20 */
    struct fake_view *v = *state;
    fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"c\",\"namespace\":\"x\",\"uid\":\"c\",\"deletionTimestamp\":\"2023-11-14T20:00:00Z\","
                                   "\"finalizers\":[\"example.com/nobody\"]}}");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        fake_view_add(v, "namespaces", "{\"metadata\":{\"name\":\"x\",\"uid\":\"u\",\"deletionTimestamp\":\"%s\"},"
                                       "\"spec\":{\"finalizers\":[\"kubernetes\"]},\"status\":{\"phase\":\"Terminating\"}}", cases[i].since);
        struct plan *p = fake_view_reconcile(v, &controller_namespace, "x");
        for (size_t k = 0; k < fake_plan_count(p, PLAN_DELETE_COLLECTION); k++)
            assert_string_equal(fake_plan_find(p, PLAN_DELETE_COLLECTION, k)->path, "/api/v1/namespaces/x/events?limit=50000"); /* of which no cache knows */
        assert_int_equal(p->again_ms, cases[i].again_ms);
        plan_free(p);
    }
    struct object *last = object_ref(view_get(&v->view, "configmaps", SLICE("x/c")));
    struct buf keys = {0};
    fake_view_remove(v, "configmaps", "x/c");
    fake_view_keys(v, &controller_namespace, "configmaps", last, &keys);
    assert_string_equal(keys.data, "x ");
    buf_release(&keys);
    object_unref(last);
}

#define SERVICE(spec)                                                                                                 \
    "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"s\",\"namespace\":\"ns\",\"uid\":\"s1\"},"              \
    "\"spec\":{\"selector\":{\"app\":\"web\"}," spec "}}"

static void add_backend(struct fake_view *v, const char *name, const char *ip, const char *meta, const char *ready)
{
    if (view_get(&v->view, "nodes", SLICE("n1")) == NULL)
        fake_view_add(v, "nodes", "{\"metadata\":{\"name\":\"n1\",\"uid\":\"n\"}}");
    fake_view_add(v, "pods",
                  "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":\"u-%s\",\"labels\":{\"app\":\"web\"}%s},"
                  "\"spec\":{\"nodeName\":\"n1\",\"containers\":[{\"name\":\"c\",\"ports\":[{\"name\":\"web\",\"containerPort\":8080}]}]},"
                  "\"status\":{\"phase\":\"Running\",\"podIP\":\"%s\",\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\"}]}}",
                  name, name, meta, ip, ready);
}

static void add_numbered_backend(struct fake_view *v, int i)
{
    char *name = mem_printf("p%03d", i);
    add_backend(v, name, "10.0.0.1", "", "True");
    mem_free(name);
}

#define GOING ",\"deletionTimestamp\":\"2023-11-14T22:13:00Z\""

static void endpoints_resolve_ports_by_name(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "services", SERVICE("\"ports\":[{\"name\":\"http\",\"port\":80,\"targetPort\":\"web\"}]"));
    add_backend(v, "a", "10.0.0.1", "", "True");
    add_backend(v, "b", "10.0.0.2", "", "False");
    add_backend(v, "going", "10.0.0.3", GOING, "True");
    struct plan *p = fake_view_reconcile(v, &controller_endpoints, "ns/s");
    const struct json *subset = json_element(json_at(fake_plan_find(p, PLAN_CREATE, 0)->body, "subsets"), 0);
    assert_int_equal(json_size(json_get(subset, "addresses")), 1);
    assert_slice_equal(json_string_at(json_element(json_get(subset, "addresses"), 0), "targetRef.name"), "a");
    assert_slice_equal(json_string_at(json_element(json_get(subset, "notReadyAddresses"), 0), "ip"), "10.0.0.2");
    assert_int_equal(json_int_at(json_element(json_get(subset, "ports"), 0), "port", 0), 8080);
    assert_slice_equal(json_string_at(json_element(json_get(subset, "ports"), 0), "name"), "http");
    plan_free(p);
}

static void endpointslices_show_who_is_going(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "services", SERVICE("\"ports\":[{\"port\":80}]"));
    add_backend(v, "a", "10.0.0.1", "", "True");
    add_backend(v, "going", "10.0.0.3", GOING, "True");
    struct plan *p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
    const struct json *body = fake_plan_find(p, PLAN_CREATE, 0)->body;
    const struct json *going = json_element(json_get(body, "endpoints"), 1);
    assert_int_equal(fake_plan_count(p, PLAN_CREATE), 1);
    assert_slice_equal(json_string(json_get(json_at(body, "metadata.labels"), "kubernetes.io/service-name")), "s");
    assert_false(json_bool_at(going, "conditions.ready", true));
    assert_true(json_bool_at(going, "conditions.serving", false));
    assert_true(json_bool_at(going, "conditions.terminating", false));
    assert_slice_equal(json_string_at(going, "nodeName"), "n1");
    plan_free(p);
}

/* Zones are their nodes'; hints are there for Services that ask for them. What stands there already is left alone. */
static void endpointslices_show_zones(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "nodes", "{\"metadata\":{\"name\":\"n1\",\"uid\":\"n\",\"labels\":{\"topology.kubernetes.io/zone\":\"z-1\"}}}");
    add_backend(v, "a", "10.0.0.1", "", "True");
    for (int near = 0; near < 2; near++) {
        struct buf text = {0};
        fake_view_add(v, "services", near == 1 ? SERVICE("\"trafficDistribution\":\"PreferClose\",\"ports\":[{\"port\":80}]") : SERVICE("\"ports\":[{\"port\":80}]"));
        struct plan *p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
        assert_int_equal(p->count, 1);
        struct json *body = p->actions[0].body;
        const struct json *endpoint = json_element(json_get(body, "endpoints"), 0);
        assert_slice_equal(json_string_at(endpoint, "zone"), "z-1");
        assert_slice_equal(json_string_at(json_element(json_at(endpoint, "hints.forZones"), 0), "name"), near == 1 ? "z-1" : "");
        json_set_str(p->doc, json_get(body, "metadata"), "name", "s-0");
        json_set_str(p->doc, json_get(body, "metadata"), "uid", "e0");
        json_print(body, &text);
        fake_view_add(v, "endpointslices.discovery.k8s.io", "%s", text.data);
        buf_release(&text);
        plan_free(p);
        p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
        assert_int_equal(p->count, 0);
        plan_free(p);
    }
}

/* The hints of a Service with the annotation, by pod in the order of names: "a b b", or "" and the reason of the event. */
static void assert_shared(struct fake_view *v, const char *hints, const char *reason)
{
    struct plan *p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
    struct buf seen = {0};
    struct json_iterator i = json_iterate(json_get(fake_plan_find(p, PLAN_CREATE, 0)->body, "endpoints"));
    buf_append(&seen, "", 0);
    while (json_next(&i)) {
        const struct slice zone = json_string_at(json_element(json_at(i.value, "hints.forZones"), 0), "name");
        buf_printf(&seen, "%s%.*s", seen.size == 0 || zone.size == 0 ? "" : " ", (int)zone.size, zone.size == 0 ? "" : zone.data);
    }
    assert_string_equal(seen.data, hints);
    assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_EVENT, 0)->body, "reason"), reason);
    buf_release(&seen);
    plan_free(p);
}

static void add_zone_node(struct fake_view *v, const char *name, const char *zone, const char *cpu)
{
    fake_view_add(v, "nodes",
                  "{\"metadata\":{\"name\":\"%s\",\"uid\":\"%s\",\"labels\":{\"topology.kubernetes.io/zone\":\"%s\"}},"
                  "\"status\":{\"allocatable\":{\"cpu\":\"%s\"},\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}]}}",
                  name, name, zone, cpu);
}

static void add_backend_on(struct fake_view *v, const char *name, const char *node)
{
    fake_view_add(v, "pods",
                  "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":\"%s\",\"labels\":{\"app\":\"web\"}},"
                  "\"spec\":{\"nodeName\":\"%s\"},\"status\":{\"phase\":\"Running\",\"podIP\":\"10.0.0.1\","
                  "\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}]}}",
                  name, name, node);
}

/* Zones share endpoints by processors; where that cannot be fair, nobody has a hint. */
static void endpoints_are_shared_by_zones(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "services",
                  "{\"metadata\":{\"name\":\"s\",\"namespace\":\"ns\",\"uid\":\"s1\",\"annotations\":{"
                  "\"service.kubernetes.io/topology-mode\":\"Auto\"}},"
                  "\"spec\":{\"selector\":{\"app\":\"web\"},\"ports\":[{\"port\":80}]}}");
    add_zone_node(v, "n1", "z-1", "4");
    add_backend_on(v, "a", "n1");
    add_backend_on(v, "b", "n1");
    assert_shared(v, "", "TopologyAwareHintsDisabled"); /* one zone */
    add_zone_node(v, "n2", "z-2", "4");
    assert_shared(v, "z-1 z-2", "TopologyAwareHintsEnabled"); /* one of them serves the other zone */
    add_backend_on(v, "c", "n1");
    add_backend_on(v, "d", "n2");
    assert_shared(v, "z-1 z-1 z-2 z-2", "TopologyAwareHintsEnabled");
    add_zone_node(v, "n2", "z-2", "1333m");
    assert_shared(v, "z-1 z-1 z-1 z-2", "TopologyAwareHintsEnabled");
    add_zone_node(v, "n2", "z-2", "0");
    assert_shared(v, "", "TopologyAwareHintsDisabled"); /* nobody knows how large it is */
    add_zone_node(v, "n2", "z-2", "4");
    add_zone_node(v, "n3", "z-3", "4");
    assert_shared(v, "", "TopologyAwareHintsDisabled"); /* 4 endpoints for 3 zones: each needs 2, as 1 would do too much */
}

/* An event stands for what has changed, so that the last one says what holds. */
static void events_tell_when_sharing_changes(void **state)
{
    struct fake_view *v = *state;
    struct buf text = {0};
    fake_view_add(v, "services",
                  "{\"metadata\":{\"name\":\"s\",\"namespace\":\"ns\",\"uid\":\"s1\",\"annotations\":{"
                  "\"service.kubernetes.io/topology-mode\":\"Auto\"}},"
                  "\"spec\":{\"selector\":{\"app\":\"web\"},\"ports\":[{\"port\":80}]}}");
    add_zone_node(v, "n1", "z-1", "4");
    add_zone_node(v, "n2", "z-2", "4");
    add_backend_on(v, "a", "n1");
    add_backend_on(v, "b", "n2");
    struct plan *p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
    struct json *body = fake_plan_find(p, PLAN_CREATE, 0)->body;
    assert_int_equal(fake_plan_count(p, PLAN_EVENT), 1);
    json_set_str(p->doc, json_get(body, "metadata"), "name", "s-0");
    json_set_str(p->doc, json_get(body, "metadata"), "uid", "e0");
    json_print(body, &text);
    fake_view_add(v, "endpointslices.discovery.k8s.io", "%s", text.data);
    buf_release(&text);
    plan_free(p);
    p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
    assert_int_equal(p->count, 0);
    plan_free(p);
    add_zone_node(v, "n2", "z-1", "4");
    p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
    assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_EVENT, 0)->body, "reason"), "TopologyAwareHintsDisabled");
    assert_int_equal(fake_plan_count(p, PLAN_UPDATE), 1); /* the hints go */
    plan_free(p);
}

/* One slice of each family that the Service has; pods without an address of it are not in it. */
static void endpointslices_are_of_one_family(void **state)
{
    struct fake_view *v = *state;
    static const struct {
        const char *families;
        size_t slices;
        const char *first; /* of its endpoints, the first one's address */
        size_t endpoints;
    } rows[] = {{"\"IPv4\"", 1, "10.0.0.1", 2}, {"\"IPv6\"", 1, "fd00::1", 1}, {"\"IPv4\",\"IPv6\"", 2, "10.0.0.1", 2}};
    add_backend(v, "b", "10.0.0.2", "", "True");
    fake_view_add(v, "pods",
                  "{\"metadata\":{\"name\":\"a\",\"namespace\":\"ns\",\"uid\":\"a\",\"labels\":{\"app\":\"web\"}},\"spec\":{},"
                  "\"status\":{\"podIP\":\"10.0.0.1\",\"podIPs\":[{\"ip\":\"10.0.0.1\"},{\"ip\":\"fd00::1\"}],"
                  "\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}]}}");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        fake_view_add(v, "services",
                      "{\"metadata\":{\"name\":\"s\",\"namespace\":\"ns\",\"uid\":\"s1\"},\"spec\":{\"selector\":{\"app\":\"web\"},"
                      "\"ipFamilies\":[%s],\"ports\":[{\"port\":80}]}}",
                      rows[i].families);
        struct plan *p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
        assert_int_equal(fake_plan_count(p, PLAN_CREATE), rows[i].slices);
        const struct json *endpoints = json_get(fake_plan_find(p, PLAN_CREATE, 0)->body, "endpoints");
        assert_int_equal(json_size(endpoints), rows[i].endpoints);
        assert_slice_equal(json_string(json_element(json_get(json_element(endpoints, 0), "addresses"), 0)), rows[i].first);
        plan_free(p);
        p = fake_view_reconcile(v, &controller_endpoints, "ns/s");
        const struct json *subset = json_element(json_get(fake_plan_find(p, PLAN_CREATE, 0)->body, "subsets"), 0);
        assert_int_equal(json_size(json_get(subset, "addresses")), rows[i].endpoints); /* of the first family */
        plan_free(p);
    }
}

static void endpointslices_change_as_little_as_they_can(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "services", SERVICE("\"ports\":[{\"port\":80}]"));
    for (int i = 0; i < 150; i++)
        add_numbered_backend(v, i);
    struct plan *p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
    assert_int_equal(fake_plan_count(p, PLAN_CREATE), 2);
    assert_int_equal(json_size(json_get(fake_plan_find(p, PLAN_CREATE, 0)->body, "endpoints")), 100);
    for (size_t i = 0; i < 2; i++) {
        struct buf text = {0};
        struct json *body = fake_plan_find(p, PLAN_CREATE, i)->body;
        json_set_str(p->doc, json_get(body, "metadata"), "name", i == 0 ? "s-0" : "s-1");
        json_set_str(p->doc, json_get(body, "metadata"), "uid", i == 0 ? "e0" : "e1");
        json_print(body, &text);
        fake_view_add(v, "endpointslices.discovery.k8s.io", "%s", text.data);
        buf_release(&text);
    }
    plan_free(p);
    p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
    assert_int_equal(p->count, 0);
    plan_free(p);
    add_backend(v, "a-first-one", "10.0.1.1", "", "True");
    p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
    assert_int_equal(p->count, 1);
    assert_string_equal(p->actions[0].key, "ns/s-1");
    plan_free(p);
}

static void services_without_a_selector_are_left_alone(void **state)
{
    struct fake_view *v = *state;
    fake_view_add(v, "services", "{\"metadata\":{\"name\":\"s\",\"namespace\":\"ns\",\"uid\":\"s1\"},\"spec\":{}}");
    struct plan *p = fake_view_reconcile(v, &controller_endpointslice, "ns/s");
    assert_int_equal(p->count, 0);
    plan_free(p);
    p = fake_view_reconcile(v, &controller_endpoints, "ns/s");
    assert_int_equal(p->count, 0);
    plan_free(p);
}

static void add_node(struct fake_view *v, const char *ready, const char *spec)
{
    fake_view_add(v, "nodes", "{\"apiVersion\":\"v1\",\"kind\":\"Node\",\"metadata\":{\"name\":\"n1\",\"uid\":\"n1\"},\"spec\":{%s},"
                              "\"status\":{\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\"},{\"type\":\"MemoryPressure\",\"status\":\"%s\"},"
                              "{\"type\":\"DiskPressure\",\"status\":\"%s\"},{\"type\":\"PIDPressure\",\"status\":\"%s\"}]}}",
                  spec, ready, slice_is(slice_str(ready), "True") ? "False" : "Unknown",
                  slice_is(slice_str(ready), "True") ? "False" : "Unknown", slice_is(slice_str(ready), "True") ? "False" : "Unknown");
}

/* Its node was last heard of then, too. */
static void add_lease(struct fake_view *v, int64_t age_s)
{
    fake_view_add(v, "leases.coordination.k8s.io", "{\"metadata\":{\"name\":\"n1\",\"namespace\":\"kube-node-lease\",\"uid\":\"l\"}}");
    int64_t then = v->view.wall_us - age_s * 1000000;
    view_get(&v->view, "leases.coordination.k8s.io", SLICE("kube-node-lease/n1"))->seen_us = then;
    view_get(&v->view, "nodes", SLICE("n1"))->seen_us = then;
}

static void a_silent_node_is_unknown(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "True", "");
    add_lease(v, 51);
    add_pod(v, "a", "rs1", "n1", true, "Running");
    struct plan *p = fake_view_reconcile(v, &controller_node_lifecycle, "n1");
    const struct plan_action *a = update_of(p, "/api/v1/nodes/n1/status");
    assert_slice_equal(json_string_at(condition_find(json_get(a->body, "status"), "Ready"), "status"), "Unknown");
    const struct plan_action *pod = patch_of(p, "/api/v1/namespaces/ns/pods/a/status");
    assert_slice_equal(json_string_at(condition_find(json_get(pod->body, "status"), "Ready"), "status"), "False");
    plan_free(p);
}

static void a_node_that_speaks_is_left_alone(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "True", "");
    add_lease(v, 10);
    struct plan *p = fake_view_reconcile(v, &controller_node_lifecycle, "n1");
    assert_int_equal(p->count, 0);
    assert_in_range(p->again_ms, 39000, 40100);
    plan_free(p);
}

static void a_first_lease_needs_no_wakeup(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "True", "");
    struct object *node = view_get(&v->view, "nodes", SLICE("n1"));
    node->created_us = node->seen_us = v->view.wall_us;

    struct plan *p = fake_view_reconcile(v, &controller_node_lifecycle, "n1");
    assert_in_range(p->again_ms, 49000, 50100);
    plan_free(p);
}

static void conditions_become_taints(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "Unknown", "\"taints\":[{\"key\":\"mine\",\"effect\":\"NoSchedule\"},"
                           "{\"key\":\"node.kubernetes.io/not-ready\",\"effect\":\"NoExecute\"}]");
    add_lease(v, 60);
    fake_view_add(v, "nodes", "{\"metadata\":{\"name\":\"n2\"},\"status\":{\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}]}}");
    struct plan *p = fake_view_reconcile(v, &controller_node_lifecycle, "n1");
    const struct json *taints = json_at(update_of(p, "/api/v1/nodes/n1")->body, "spec.taints");
    assert_int_equal(json_size(taints), 3);
    assert_slice_equal(json_string_at(json_element(taints, 0), "key"), "mine");
    assert_slice_equal(json_string_at(json_element(taints, 1), "key"), "node.kubernetes.io/unreachable");
    plan_free(p);
}

/* When all fall silent at once it is not they who are at fault: their pods stay. */
static void nobody_is_evicted_while_no_node_is_ready(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "Unknown", "");
    add_lease(v, 60);
    struct plan *p = fake_view_reconcile(v, &controller_node_lifecycle, "n1");
    const struct json *taints = json_at(update_of(p, "/api/v1/nodes/n1")->body, "spec.taints");
    assert_int_equal(json_size(taints), 1);
    assert_slice_equal(json_string_at(json_element(taints, 0), "effect"), "NoSchedule");
    assert_true(p->again_ms > 0);
    plan_free(p);
}

#define UNREACHABLE "\"taints\":[{\"key\":\"node.kubernetes.io/unreachable\",\"effect\":\"NoExecute\",\"timeAdded\":\"2023-11-14T22:13:10Z\"}]"

static void add_tolerating(struct fake_view *v, const char *name, const char *tolerations)
{
    fake_view_add(v, "pods", "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":\"u\"},\"spec\":{\"nodeName\":\"n1\",\"tolerations\":[%s]}}",
                  name, tolerations);
}

static void pods_are_evicted_after_their_toleration(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "Unknown", UNREACHABLE); /* since 10 s */
    add_tolerating(v, "brief", "{\"key\":\"node.kubernetes.io/unreachable\",\"operator\":\"Exists\",\"tolerationSeconds\":5}");
    add_tolerating(v, "longer", "{\"key\":\"node.kubernetes.io/unreachable\",\"operator\":\"Exists\",\"tolerationSeconds\":60}");
    add_tolerating(v, "ever", "{\"operator\":\"Exists\"}");
    add_tolerating(v, "mute", "");
    struct plan *p = fake_view_reconcile(v, &controller_taint_eviction, "ns/brief");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    plan_free(p);
    p = fake_view_reconcile(v, &controller_taint_eviction, "ns/longer");
    assert_int_equal(p->count, 0);
    assert_in_range(p->again_ms, 50000, 50100);
    plan_free(p);
    p = fake_view_reconcile(v, &controller_taint_eviction, "ns/ever");
    assert_int_equal(p->count + p->again_ms, 0);
    plan_free(p);
    p = fake_view_reconcile(v, &controller_taint_eviction, "ns/mute");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    plan_free(p);
    add_tolerating(v, "usual", /* the cache has a marker for these */
                   "{\"key\":\"node.kubernetes.io/not-ready\",\"operator\":\"Exists\",\"effect\":\"NoExecute\",\"tolerationSeconds\":300},"
                   "{\"key\":\"node.kubernetes.io/unreachable\",\"operator\":\"Exists\",\"effect\":\"NoExecute\",\"tolerationSeconds\":300}");
    assert_null(strstr(view_get(&v->view, "pods", SLICE("ns/usual"))->json->data, "tolerationSeconds"));
    p = fake_view_reconcile(v, &controller_taint_eviction, "ns/usual");
    assert_in_range(p->again_ms, 290000, 290100);
    plan_free(p);
}

#define TOLERATED "{\"key\":\"k\",\"operator\":\"Exists\",\"tolerationSeconds\":3600}"

/* kubectl taint writes no timeAdded: the time counts from when the taint was seen, whatever else changes on the node. */
static void a_taint_without_a_time_counts_from_when_it_was_seen(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "True", "\"taints\":[{\"key\":\"k\",\"value\":\"v\",\"effect\":\"NoExecute\"}]");
    add_tolerating(v, "patient", TOLERATED);
    add_tolerating(v, "touchy", "");
    struct plan *p = fake_view_reconcile(v, &controller_taint_eviction, "ns/patient");
    assert_int_equal(p->count, 0);
    assert_in_range(p->again_ms, 3600000, 3600100);
    plan_free(p);
    p = fake_view_reconcile(v, &controller_taint_eviction, "ns/touchy");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    plan_free(p);
    v->view.wall_us += 3000 * INT64_C(1000000);
    add_node(v, "True", "\"taints\":[{\"key\":\"other\",\"effect\":\"NoSchedule\"},{\"key\":\"k\",\"value\":\"v\",\"effect\":\"NoExecute\"}]");
    p = fake_view_reconcile(v, &controller_taint_eviction, "ns/patient");
    assert_in_range(p->again_ms, 600000, 600100);
    plan_free(p);
}

static void assert_collection_waits(struct fake_view *v, const char *key, uint64_t ms)
{
    struct plan *p = fake_view_reconcile(v, &controller_pod_gc, key);
    assert_int_equal(p->count, 0);
    assert_int_equal(p->again_ms, ms);
    plan_free(p);
}

static void ignore_key(UNUSED void *arg, UNUSED struct slice key) {}

/* 40 seconds is the quarantineTime of Kubernetes' pkg/controller/podgc. */
static void pods_of_a_node_that_is_gone_are_removed(void **state)
{
    struct fake_view *v = *state;
    add_tolerating(v, "left", "");
    assert_collection_waits(v, "ns/left", 40000);
    v->view.wall_us += 30 * INT64_C(1000000);
    timeline_sweep(&v->timeline);
    assert_collection_waits(v, "ns/left", 10000);

    /* The node has returned, and is deleted again. */
    controller_pod_gc.watches[0].keys(&v->view, &(struct object){.name = SLICE("n1")}, ignore_key, NULL);
    assert_collection_waits(v, "ns/left", 40000);
    v->view.wall_us += 40 * INT64_C(1000000);
    struct plan *p = fake_view_reconcile(v, &controller_pod_gc, "ns/left");
    const struct plan_action *a = fake_plan_find(p, PLAN_DELETE, 0);
    assert_string_equal(a->owners[0].path, "/api/v1/nodes/n1");
    assert_int_equal(json_int_at(a->body, "gracePeriodSeconds", -1), 0);
    plan_free(p);
}

static void new_pods_wait_for_their_node(void **state)
{
    struct fake_view *v = *state;
    char made[TIME_TEXT_MAX];
    (void)view_absent_since_us(&v->view, SLICE("n1"));
    v->view.wall_us += 60 * INT64_C(1000000);
    time_format(v->view.wall_us - 10 * INT64_C(1000000), 0, made);
    fake_view_add(v, "pods", "{\"metadata\":{\"name\":\"early\",\"namespace\":\"ns\",\"uid\":\"u\",\"creationTimestamp\":\"%s\"},"
                             "\"spec\":{\"nodeName\":\"n1\"}}", made);
    struct plan *p = fake_view_reconcile(v, &controller_pod_gc, "ns/early");
    assert_int_equal(p->count, 0);
    assert_in_range(p->again_ms, 29000, 31000);
    plan_free(p);
    v->view.wall_us += 31 * INT64_C(1000000);
    p = fake_view_reconcile(v, &controller_pod_gc, "ns/early");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    plan_free(p);
}

static void pods_of_a_node_out_of_service_are_freed(void **state)
{
    struct fake_view *v = *state;
    static const char taint[] = "\"taints\":[{\"key\":\"node.kubernetes.io/out-of-service\",\"effect\":\"NoExecute\"}]";
    static const char going[] = "{\"metadata\":{\"name\":\"db-0\",\"namespace\":\"ns\",\"uid\":\"u\"%s},\"spec\":{\"nodeName\":\"n1\"}}";
    const struct {
        const char *ready, *taints, *deletion;
        size_t deletes;
    } rows[] = {
        {"Unknown", taint, ",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"", 1},
        {"Unknown", "\"taints\":[]", ",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"", 0}, /* silent, and perhaps running */
        {"Unknown", "", ",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"", 0},
        {"True", taint, ",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"", 0},
        {"Unknown", taint, "", 0},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        add_node(v, rows[i].ready, rows[i].taints);
        fake_view_add(v, "pods", going, rows[i].deletion);
        struct plan *p = fake_view_reconcile(v, &controller_pod_gc, "ns/db-0");
        assert_int_equal(fake_plan_count(p, PLAN_DELETE), rows[i].deletes);
        plan_free(p);
    }
}

static void the_oldest_finished_pods_go(void **state)
{
    struct fake_view *v = *state;
    for (int i = 0; i < 12502; i++)
        fake_view_add(v, "pods",
                      "{\"metadata\":{\"name\":\"p%d\",\"namespace\":\"ns\",\"uid\":\"u%d\",\"creationTimestamp\":"
                      "\"2026-01-01T%02d:%02d:%02dZ\"},\"status\":{\"phase\":\"%s\"}}",
                      i, i, 23 - i / 3600, 59 - i / 60 % 60, 59 - i % 60, i == 12501 ? "Running" : "Succeeded");
    struct plan *p = fake_view_reconcile(v, &controller_terminated_pod_gc, "finished");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    assert_string_equal(fake_plan_find(p, PLAN_DELETE, 0)->key, "ns/p12500");
    plan_free(p);
}

static void every_namespace_has_an_account_and_the_authority(void **state)
{
    struct fake_view *v = *state;
    v->view.root_ca = SLICE("PEM");
    fake_view_add(v, "namespaces", "{\"metadata\":{\"name\":\"ns\",\"uid\":\"u\"}}");
    struct plan *p = fake_view_reconcile(v, &controller_service_account, "ns");
    assert_string_equal(fake_plan_find(p, PLAN_CREATE, 0)->path, "/api/v1/namespaces/ns/serviceaccounts");
    plan_free(p);
    p = fake_view_reconcile(v, &controller_root_ca, "ns");
    const struct json *data = json_get(fake_plan_find(p, PLAN_CREATE, 0)->body, "data");
    assert_slice_equal(json_string(json_get(data, "ca.crt")), "PEM");
    plan_free(p);
    fake_view_add(v, "configmaps", "{\"metadata\":{\"name\":\"kube-root-ca.crt\",\"namespace\":\"ns\",\"annotations\":{\"mine\":\"1\"}},"
                                   "\"data\":{\"ca.crt\":\"OLD\",\"more\":\"x\"}}");
    p = fake_view_reconcile(v, &controller_root_ca, "ns");
    assert_int_equal(p->count, 1);
    data = json_get(patch_of(p, "/api/v1/namespaces/ns/configmaps/kube-root-ca.crt")->body, "data");
    assert_slice_equal(json_string(json_get(data, "ca.crt")), "PEM");
    assert_int_equal(json_type(json_get(data, "more")), JSON_NULL);
    plan_free(p);
}

/* What is kept of a pod leads to the same decisions as all of it. */
static void a_reduction_has_the_facts_of_the_whole(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "{\"kind\":\"Pod\",\"metadata\":{\"name\":\"a\",\"namespace\":\"ns\",\"uid\":\"u\",\"resourceVersion\":\"7\",\"creationTimestamp\":\"1970-01-01T00:00:02Z\","
        "\"deletionTimestamp\":\"1970-01-01T00:00:09Z\",\"finalizers\":[\"orphan\"],\"labels\":{\"app\":\"web\"},"
        "\"annotations\":{\"other\":\"1\",\"controller.kubernetes.io/pod-deletion-cost\":\"12\",\"more\":\"{\\\"a\\\":1}\"},\"managedFields\":[{\"manager\":\"x\"}],"
        "\"ownerReferences\":[{\"kind\":\"ReplicaSet\",\"name\":\"rs\",\"uid\":\"o\",\"controller\":true}]},\"spec\":{\"nodeName\":\"n\",\"hostname\":\"h\",\"subdomain\":\"d\","
        "\"volumes\":[{\"name\":\"x\",\"emptyDir\":{}},{\"name\":\"y\",\"persistentVolumeClaim\":{\"claimName\":\"z\"}},"
        "{\"name\":\"s\",\"ephemeral\":{\"volumeClaimTemplate\":{}}}],"
        "\"containers\":[{\"name\":\"c\",\"image\":\"i\"},{\"name\":\"d\",\"ports\":[{\"name\":\"web\",\"containerPort\":80}]}]},\"status\":{\"phase\":\"Succeeded\",\"podIP\":\"10.0.0.1\","
        "\"conditions\":[{\"type\":\"Initialized\",\"status\":\"True\"},{\"type\":\"Ready\",\"status\":\"False\",\"lastTransitionTime\":\"1970-01-01T00:00:03Z\"}],"
        "\"containerStatuses\":[{\"name\":\"c\",\"restartCount\":3}]}}",
        "{\"metadata\":{\"name\":\"bare\"}}",
        "{\"metadata\":{\"name\":\"odd\",\"annotations\":{}},\"spec\":{\"containers\":[]},\"status\":{\"conditions\":[]}}",
    };
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct object *whole, *part;
        struct buf kept = {0};
        reduce_pod(slice_str(texts[i]), &kept);
        assert_ok(object_new(slice_str(texts[i]), &whole, NULL));
        assert_ok(object_new(buf_slice(&kept), &part, NULL));
        assert_string_equal(part->key, whole->key);
        assert_string_equal(part->resource_version, whole->resource_version);
        assert_true(part->labels_hash == whole->labels_hash && part->created_us == whole->created_us);
        assert_true(part->owner_count == whole->owner_count && part->deleting == whole->deleting && part->orphan == whole->orphan);
        assert_true(part->ended == whole->ended && part->ready == whole->ready && part->ready_since_us == whole->ready_since_us);
        assert_true(part->deletion_cost == whole->deletion_cost && part->restarts == whole->restarts);
        assert_true(part->claim_count == whole->claim_count);
        assert_true(slice_equal(part->node, whole->node) && slice_equal(part->ip, whole->ip) && slice_equal(part->hostname, whole->hostname) &&
                    slice_equal(part->subdomain, whole->subdomain));
        object_unref(whole);
        object_unref(part);
        buf_release(&kept);
    }
}

/* Its text is no JSON from now on: who reads it again ends the test. The facts that were read when it came are there. */
static void spoil(void *arg, struct object *o)
{
    (void)arg;
    ((char *)(uintptr_t)bytes_slice(o->json).data)[0] = '!';
}

static void assert_plan(struct fake_view *v, const struct controller *c, const char *key, enum plan_kind kind)
{
    struct plan *p = fake_view_reconcile(v, c, key);
    if (fake_plan_count(p, kind) != 1)
        fail_msg("%s of %s: %zu actions", c->name, key, p->count);
    plan_free(p);
}

/* What a decision does not change it does not parse: thousands of objects beside it would hold up the loop for seconds. */
static void others_are_not_parsed(void **state)
{
    struct fake_view *v = *state;
    struct buf keys = {0};
    fake_view_add(v, "services", "{\"metadata\":{\"name\":\"other\",\"namespace\":\"ns\",\"uid\":\"o\"},\"spec\":{\"selector\":{\"app\":\"x\"}}}");
    fake_view_add(v, "services", SERVICE("\"ports\":[{\"port\":80}]"));
    fake_view_add(v, "replicasets.apps", SET("3"));
    add_backend(v, "free", "10.0.0.1", "", "True");
    add_pod(v, "a", "rs1", "n1", true, "Running");
    add_pod(v, "b", "rs1", "n1", true, "Running");
    view_each(&v->view, "pods", spoil, NULL);
    view_each(&v->view, "services", spoil, NULL);
    fake_view_keys(v, &controller_endpointslice, "pods", view_get(&v->view, "pods", SLICE("ns/a")), &keys);
    assert_string_equal(keys.data, "ns/s ");
    fake_view_add(v, "services", SERVICE("\"ports\":[{\"port\":80}]"));
    assert_plan(v, &controller_endpointslice, "ns/s", PLAN_CREATE);
    assert_plan(v, &controller_endpoints, "ns/s", PLAN_CREATE);
    fake_view_remove(v, "pods", "ns/free");
    assert_plan(v, &controller_replicaset, "ns/web-x", PLAN_CREATE);
    fake_view_add(v, "replicasets.apps", "{\"metadata\":{\"name\":\"web-x\",\"namespace\":\"ns\",\"uid\":\"rs1\"" GOING
                                         ",\"finalizers\":[\"foregroundDeletion\"]}}");
    v->shows_unreduced = true; /* a compressed copy would stay readable */
    view_each(&v->view, "pods", spoil, NULL);
    view_each(&v->view, "replicasets.apps", spoil, NULL);
    assert_plan(v, &controller_garbage, "pods|ns/a", PLAN_DELETE);
    buf_release(&keys);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, fake_view_setup, fake_view_teardown)

/* What the table lacks, neither garbage collection nor the deletion of its namespace would ever remove. */
static void every_stored_kind_is_known(void **state)
{
    (void)state;
    for (size_t i = 0; i < resource_count(); i++)
        assert_ptr_equal(resource_find(resource_at(i)->name), resource_at(i)); /* they stand in order */
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++) {
        char version[API_VERSION_MAX];
        if ((*k)->never_stored || (*k)->stored_as != NULL || !kinds_has_verb((*k)->verbs, "delete"))
            continue;
        const struct resource *r = resource_of_kind(slice_str(kinds_api_version(*k, version)), slice_str((*k)->name));
        if (r == NULL && (*k)->since != 0)
            continue; /* discovery finds it once all masters serve it */
        if (r == NULL)
            fail_msg("controllers/framework/resource.c lacks %s %s", version, (*k)->name);
        assert_string_equal(r->plural, (*k)->plural);
        assert_int_equal(r->namespaced, (*k)->namespaced);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(every_stored_kind_is_known),
        CASE(replicaset_creates_what_is_missing),
        CASE(replicaset_makes_many_in_several_plans),
        CASE(events_leave_room_for_writes),
        CASE(replicaset_removes_the_cheapest),
        CASE(replicaset_at_rest_does_nothing),
        CASE(deployment_creates_its_set),
        CASE(deployment_keeps_the_running_one_of_two_spellings),
        CASE(deployment_scales),
        CASE(deployment_rolls_within_its_bounds),
        CASE(deployment_waits_for_the_new_ones),
        CASE(deployment_counts_what_it_adds_as_unavailable),
        CASE(deployment_that_is_paused_rolls_nothing),
        CASE(rollback_does_not_count_leaving_pods),
        CASE(namesakes_get_their_own_events),
        CASE(deployment_gives_an_old_template_a_new_revision),
        CASE(deployment_resizes_in_proportion),
        CASE(deployment_forgets_what_is_beyond_its_history),
        CASE(deployment_tells_when_its_deadline_has_passed),
        CASE(deployment_gives_an_undo_its_own_time),
        CASE(deployment_waits_for_its_deadline),
        CASE(replicaset_adopts_and_releases),
        CASE(namespace_is_emptied_before_it_goes),
        CASE(a_namespace_tells_what_remains),
        CASE(a_namespace_that_is_held_is_left_alone),
        CASE(a_deleted_namespace_leaves_kubectl_time),
        CASE(endpoints_resolve_ports_by_name),
        CASE(endpointslices_show_who_is_going),
        CASE(endpointslices_show_zones),
        CASE(endpoints_are_shared_by_zones),
        CASE(events_tell_when_sharing_changes),
        CASE(endpointslices_are_of_one_family),
        CASE(endpointslices_change_as_little_as_they_can),
        CASE(services_without_a_selector_are_left_alone),
        CASE(a_silent_node_is_unknown),
        CASE(a_node_that_speaks_is_left_alone),
        CASE(a_first_lease_needs_no_wakeup),
        CASE(conditions_become_taints),
        CASE(nobody_is_evicted_while_no_node_is_ready),
        CASE(pods_are_evicted_after_their_toleration),
        CASE(a_taint_without_a_time_counts_from_when_it_was_seen),
        CASE(pods_of_a_node_that_is_gone_are_removed),
        CASE(new_pods_wait_for_their_node),
        CASE(pods_of_a_node_out_of_service_are_freed),
        CASE(the_oldest_finished_pods_go),
        CASE(every_namespace_has_an_account_and_the_authority),
        CASE(a_reduction_has_the_facts_of_the_whole),
        CASE(others_are_not_parsed),
    };
    return RUN_TESTS(tests);
}
