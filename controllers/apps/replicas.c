/* As many pods of a template as asked for: what ReplicaSet and ReplicationController do alike. */
#include "common/base.h"

#include "controllers/framework/claim.h"
#include "controllers/framework/pods.h"
#include "controllers/apps/replicas.h"
#include "controllers/framework/shared.h"
#include "controllers/framework/template.h"

#define REPLICAS_BURST 1000 /* pods made or removed in one plan, so that it has room for what is told of them */

void replicas_pod_keys(const struct replicas_kind *k, const struct view *v, struct object *pod,
                       void (*add)(void *arg, struct slice key), void *arg)
{
    if (pod->controller_uid != NULL)
        controller_owner_key(pod, k->kind, add, arg);
    else if (!pod->deleting)
        claim_keys(v, k->resource, pod, add, arg);
}

static struct json *new_pod(struct plan *plan, const struct json *set)
{
    struct json *pod = pod_of_template(plan->doc, set, json_at(set, "spec.template"));
    char *prefix = arena_printf(&plan->arena, "%.*s-", SLICE_ARGS(json_string_at(set, "metadata.name")));
    json_set_str(plan->doc, json_get(pod, "metadata"), "generateName", prefix);
    return pod;
}

static void create_pods(const struct replicas_kind *k, struct plan *plan, const struct json *set, size_t n)
{
    const struct plan_told told = {
        set, k->component, "SuccessfulCreate", "Created pod: ", true, "FailedCreate", "Error creating: ",
    };
    struct json *pod = new_pod(plan, set); /* all are alike until the server names them */
    for (size_t i = 0; i < MIN(n, (size_t)REPLICAS_BURST); i++) {
        plan_create(plan, "pods", json_string_at(set, "metadata.namespace"), pod);
        plan_told(plan, &told);
    }
    plan->cut = plan->cut || n > REPLICAS_BURST;
}

struct crowding {
    const struct view *view;
    struct map per_node; /* node name → the number of active pods there */
};

static void count_on_node(void *per_node, struct object *pod)
{
    if (!pod->ended && !pod->deleting && pod->node.size > 0)
        (void)map_put(per_node, pod->node, (void *)((uintptr_t)map_get(per_node, pod->node) + 1)); /* the number itself is the value */
}

static void count_pods_of(void *arg, struct object *set)
{
    struct crowding *c = arg;
    claim_each_controlled(c->view, "pods", set, count_on_node, &c->per_node);
}

/* Pods that share a node with others of their Deployment go first, so that the rest stays spread. */
static void sort_for_deletion(const struct replicas_kind *k, const struct view *v, const struct object *set, struct pod_list *pods)
{
    struct crowding c = {.view = v};
    if (set->controller_uid != NULL)
        view_owned(v, k->resource, slice_str(set->controller_uid), count_pods_of, &c);
    pod_list_sort_by_crowding(pods, &c.per_node);
    map_release(&c.per_node);
}

static void delete_pods(const struct replicas_kind *k, struct plan *plan, const struct json *set, struct pod_list *pods, size_t n)
{
    for (size_t i = 0; i < MIN(n, (size_t)REPLICAS_BURST); i++) {
        const struct object *o = pods->pods[i];
        plan_delete_member(plan, "pods", o, "", set);
        char *message = arena_printf(&plan->arena, "Deleted pod: %.*s", SLICE_ARGS(o->name));
        plan_told(plan, &(struct plan_told){set, k->component, "SuccessfulDelete", message, false, "FailedDelete", "Error deleting: "});
    }
    plan->cut = plan->cut || n > REPLICAS_BURST;
}

/* The condition keeps its first message, because each refusal names another pod. It stays while the same request is needed. */
static void report_failure(const struct view *v, struct plan *plan, struct json *status, int64_t missing)
{
    const char *reason = missing > 0 ? "FailedCreate" : "FailedDelete";
    const struct slice why = last_failure(v, missing > 0 ? "POST" : "DELETE");
    if (missing != 0 && slice_is(json_string_at(condition_find(status, REPLICA_FAILURE), "reason"), reason))
        return;
    remove_condition(status, REPLICA_FAILURE);
    if (missing != 0 && why.size > 0)
        condition_set(plan->doc, status, REPLICA_FAILURE, "True", reason, arena_strdup(&plan->arena, why), v->wall_us);
}

struct terminating {
    const struct object *set;
    int64_t count;
};

static void count_terminating(void *arg, struct object *pod)
{
    struct terminating *t = arg;
    t->count += pod->deleting && !pod->ended && object_matches(pod, cache_selector(t->set));
}

/* Counts over the active pods, as the status shows them. */
static void write_status(const struct replicas_kind *k, const struct view *v, struct plan *plan, const struct object *o,
                         const struct json *set, const struct pod_list *pods, int64_t missing)
{
    struct json_doc *d = plan->doc;
    int64_t min_ready_s = json_int_at(set, "spec.minReadySeconds", 0), ready = 0, available = 0, labeled = 0;
    for (size_t i = 0; i < pods->count; i++) {
        ready += pods->pods[i]->ready == OBJECT_READY;
        available += pod_available(v, pods->pods[i], min_ready_s, &plan->again_ms);
        labeled += pod_has_labels(pods->pods[i], json_at(set, "spec.template.metadata.labels"));
    }
    struct json *status = json_copy(d, json_get(set, "status"));
    if (status == NULL)
        status = json_new_object(d);
    json_set_int(d, status, "replicas", (int64_t)pods->count);
    set_count(d, status, "fullyLabeledReplicas", labeled);
    set_count(d, status, "readyReplicas", ready);
    set_count(d, status, "availableReplicas", available);
    json_set_int(d, status, "observedGeneration", json_int_at(set, "metadata.generation", 0));
    if (k->counts_terminating && status_takes(v, status, TERMINATING_REPLICAS)) {
        struct terminating t = {.set = o};
        claim_each_controlled(v, "pods", o, count_terminating, &t);
        json_set_int(d, status, TERMINATING_REPLICAS, t.count);
    }
    report_failure(v, plan, status, missing);
    plan_status(plan, k->resource, set, status);
}

void replicas_reconcile(const struct replicas_kind *k, const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, k->resource, key);
    if (o == NULL)
        return;
    const struct selector *selector = cache_selector(o);
    if (selector == NULL || selector->count == 0)
        return; /* it would select everything there is, or nothing; validation refuses both */
    struct json *set = object_tree(o, plan->doc);
    struct pod_list pods = {0};
    size_t claims = claim_active_pods(v, plan, set, selector, pod_list_add, &pods);
    if (claims > 0) {
        pod_list_release(&pods);
        return;
    }
    const int64_t missing = o->deleting ? 0 : json_int_at(set, "spec.replicas", 1) - (int64_t)pods.count;
    /* In a crowd, a new set's first status waits for its pods, whose arrival or failure brings the key back. */
    const bool is_starting = missing > 0 && pods.count == 0 && json_int_at(set, "status.observedGeneration", 0) == 0;
    if (!plan->is_terse || !is_starting || v->failures.size > 0)
        write_status(k, v, plan, o, set, &pods, missing);
    if (missing > 0) {
        create_pods(k, plan, set, (size_t)missing);
    } else if (missing < 0) {
        sort_for_deletion(k, v, o, &pods);
        delete_pods(k, plan, set, &pods, (size_t)-missing);
    }
    pod_list_release(&pods);
}
