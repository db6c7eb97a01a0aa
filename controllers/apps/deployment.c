/* deployment: a ReplicaSet per template, and the pace at which pods move from the old ones to the new one. */
#include "common/base.h"

#include "common/saturate.h"
#include "controllers/framework/claim.h"
#include "controllers/apps/deployment.h"
#include "controllers/apps/replicas.h"

static void set_keys(const struct view *v, struct object *set, void (*add)(void *arg, struct slice key), void *arg)
{
    if (set->controller_uid != NULL)
        controller_owner_key(set, "Deployment", add, arg);
    else if (!set->deleting)
        claim_keys(v, "deployments.apps", set, add, arg);
}

struct through {
    const struct view *view;
    void (*add)(void *arg, struct slice key);
    void *arg;
};

static void add_deployment_of(void *arg, struct slice set_key)
{
    struct through *t = arg;
    struct object *set = view_get(t->view, "replicasets.apps", set_key);
    if (set != NULL)
        controller_owner_key(set, "Deployment", t->add, t->arg);
}

/* Only a pod that has terminated or is gone matters: strategy Recreate waits for it. */
static void pod_keys(const struct view *v, struct object *pod, void (*add)(void *arg, struct slice key), void *arg)
{
    struct through t = {v, add, arg};
    if (pod->ended || view_get(v, "pods", slice_str(pod->key)) != pod)
        controller_owner_key(pod, "ReplicaSet", add_deployment_of, &t);
}

static bool has_ended(const struct object *old, const struct object *new) { return old->ended != new->ended; }

static const struct controller_watch deployment_watches[] = {
    {.resource = "deployments.apps"},
    {.resource = "replicasets.apps", .keys = set_keys},
    {.resource = "pods", .keys = pod_keys, .matters = has_ended},
    {.resource = UPGRADE_MARK, .keys = controller_no_keys},
    {0},
};

/* The sum is unknown while a set has a status without the field. */
static void set_terminating(struct rollout *r)
{
    int64_t sum = 0;
    bool known = status_takes(r->view, r->status, TERMINATING_REPLICAS);
    for (size_t i = 0; i < r->count; i++) {
        const struct json *status = json_get(r->sets[i].tree, "status"), *count = json_get(status, TERMINATING_REPLICAS);
        known = known && (count != NULL || json_int_at(status, "observedGeneration", 0) == 0);
        sum += json_int_or(count, 0);
    }
    if (known)
        json_set_int(r->plan->doc, r->status, TERMINATING_REPLICAS, saturate_int32(sum));
    else
        json_remove(r->status, TERMINATING_REPLICAS);
}

static void set_counts(struct rollout *r)
{
    struct json_doc *d = r->plan->doc;
    int64_t replicas = rollout_sum(r, set_replicas), available = rollout_sum(r, set_available);
    json_set_int(d, r->status, "observedGeneration", json_int_at(r->deployment, "metadata.generation", 0));
    set_count(d, r->status, "replicas", replicas);
    set_count(d, r->status, "updatedReplicas", r->current == NULL ? 0 : r->current->replicas);
    set_count(d, r->status, "readyReplicas", rollout_sum(r, set_ready));
    set_count(d, r->status, "availableReplicas", available);
    set_count(d, r->status, "unavailableReplicas", MAX(rollout_sum(r, set_wanted) - available, (int64_t)0));
    set_terminating(r);
}

/* In a crowd, a new Deployment's first status waits for that of its first set, which brings the key back. */
static bool status_can_wait(const struct rollout *r)
{
    if (!r->plan->is_terse || json_size(json_get(r->deployment, "status")) > 0 || r->view->failures.size > 0)
        return false;
    return r->current == NULL ? r->count == 0 && r->plan->count > 0
                              : json_int_at(r->current->tree, "status.observedGeneration", 0) == 0;
}

/* The Deployment shows the revision of its current set. As in Kubernetes, that annotation goes with the status. */
static void write_status(struct rollout *r)
{
    struct json_doc *d = r->plan->doc;
    const bool revises = r->current != NULL && r->current->revision != 0 && revision_of(r->deployment) != r->current->revision;
    if (!revises) {
        plan_status(r->plan, "deployments.apps", r->deployment, r->status);
        return;
    }
    const bool is_alone = json_equal(json_get(r->deployment, "status"), r->status);
    struct json *body = is_alone ? json_new_object(d) : json_copy(d, r->deployment);
    json_set_str(d, json_ensure_object(d, body, "metadata.annotations"), DEPLOYMENT_REVISION,
                 arena_printf(&r->plan->arena, "%lld", (long long)r->current->revision));
    if (is_alone)
        plan_patch(r->plan, "deployments.apps", r->object->namespace, r->object->name, body);
    else
        plan_status(r->plan, "deployments.apps", body, r->status);
}

static void act(struct rollout *r)
{
    if (r->paused || rollout_is_resized(r)) {
        rollout_resize(r);
    } else if (r->current == NULL) {
        bool waits = r->recreate && rollout_old_pods_run(r);
        for (size_t i = 0; waits && i < r->count; i++)
            r->sets[i].scale_to = 0;
        if (!waits)
            rollout_create_set(r);
    } else {
        rollout_move(r);
    }
    rollout_write_sets(r);
    if (r->paused || rollout_complete(r))
        rollout_clean_up(r);
}

static void deployment_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, "deployments.apps", key);
    if (o == NULL)
        return;
    struct rollout r = {.plan = plan, .view = v, .object = o, .deployment = object_tree(o, plan->doc)};
    rollout_read_strategy(&r);
    r.status = json_copy(plan->doc, json_get(r.deployment, "status"));
    if (r.status == NULL)
        r.status = json_new_object(plan->doc);
    if (rollout_collect(&r)) {
        set_counts(&r);
        if (!o->deleting)
            act(&r);
        rollout_conditions(&r);
        if (!status_can_wait(&r))
            write_status(&r);
    }
    mem_free(r.sets);
}

const struct controller controller_deployment = {
    .name = "deployment",
    .watches = deployment_watches,
    .reconcile = deployment_reconcile,
};
