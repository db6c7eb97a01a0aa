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

/* The deployment shows the revision of its current set. False when it does already. */
static bool plan_revision(struct rollout *r)
{
    if (r->current == NULL || r->current->revision == 0 || revision_of(r->deployment) == r->current->revision)
        return false;
    struct json_doc *d = r->plan->doc;
    struct json *patch = json_new_object(d);
    char *text = arena_printf(&r->plan->arena, "%lld", (long long)r->current->revision);
    json_set_str(d, json_ensure_object(d, patch, "metadata.annotations"), DEPLOYMENT_REVISION, text);
    plan_patch(r->plan, "deployments.apps", json_string_at(r->deployment, "metadata.namespace"),
               json_string_at(r->deployment, "metadata.name"), patch);
    return true;
}

static void act(struct rollout *r)
{
    if (r->paused || rollout_is_resized(r)) {
        rollout_resize(r);
    } else if (r->current == NULL) {
        bool waits = r->recreate && (rollout_sum(r, set_wanted) > 0 || rollout_old_pods_run(r));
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
        if (!plan_revision(&r)) /* both write the deployment: the status follows when the cache shows the patch */
            plan_status(plan, "deployments.apps", r.deployment, r.status);
    }
    mem_free(r.sets);
}

const struct controller controller_deployment = {
    .name = "deployment",
    .watches = deployment_watches,
    .reconcile = deployment_reconcile,
};
