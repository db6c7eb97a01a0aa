/* VolumeBinding places a pod where its claims can get their volumes. A WaitForFirstConsumer claim gets the smallest
 * existing volume that fits, or a new one for the chosen node. The scheduler writes the volume's claimRef, or the
 * node into an annotation of the claim, and the volume controllers do the rest. The pod is bound after its claims.
 * If the pod is not bound, those writes stay, and later decisions of any scheduler respect them. By default, the score
 * prefers the node whose storage the claims would fill least. */
#include "common/base.h"

#include "common/kube/node_selector.h"
#include "common/kube/path.h"
#include "common/kube/selector.h"
#include "common/mem.h"
#include "scheduler/cycle/framework.h"

#include <stdlib.h>

#define SELECTED_NODE "volume.kubernetes.io/selected-node"

static const char conflict[] = "node(s) didn't match PersistentVolume's node affinity";
static const char no_volume[] = "node(s) didn't find available persistent volumes to bind";

/* --- PreFilter: the state of each claim --- */

static const struct json *affinity_of(const struct object *volume, struct json_doc *d)
{
    return json_at(object_tree(volume, d), "spec.nodeAffinity.required");
}

static const char *say(struct pod_info *pod, char *text)
{
    mem_free(pod->obstacle);
    pod->obstacle = text;
    return text;
}

static const char *claim_name(const struct pod_claim *c) { return strchr(c->key, '/') + 1; }

/* Returns why the claim is unusable on every node, or NULL. */
static const char *why_not(struct pod_info *pod, const struct pod_claim *c, const struct json *tree)
{
    if (c->object == NULL)
        return say(pod, mem_printf(c->ephemeral ? "waiting for ephemeral volume controller to create the "
                                                  "persistentvolumeclaim \"%s\""
                                                : "persistentvolumeclaim \"%s\" not found",
                                   claim_name(c)));
    if (slice_is(json_string_at(tree, "status.phase"), "Lost"))
        return say(pod, mem_printf("persistentvolumeclaim \"%s\" bound to non-existent persistentvolume \"%.*s\"",
                                   claim_name(c), SLICE_ARGS(json_string_at(tree, "spec.volumeName"))));
    if (c->object->deleting)
        return say(pod, mem_printf("persistentvolumeclaim \"%s\" is being deleted", claim_name(c)));
    if (c->ephemeral && (c->object->controller_uid == NULL || strcmp(c->object->controller_uid, pod->uid) != 0))
        return say(pod, mem_printf("PVC %s was not created for pod %s (pod is not owner)", c->key, pod->key));
    return NULL;
}

static int by_size(const void *a, const void *b)
{
    const struct free_volume *x = *(const struct free_volume *const *)a, *y = *(const struct free_volume *const *)b;
    return x->facts.bytes != y->facts.bytes ? (x->facts.bytes > y->facts.bytes ? 1 : -1)
                                            : slice_compare(x->object->name, y->object->name);
}

static void find_free(const struct storage *s, struct pod_claim *c, const struct json *claim,
                      struct work_budget *budget)
{
    struct selector labels = {0};
    const struct json *selector = json_at(claim, "spec.selector");
    struct map_entry *e;
    if (selector != NULL && selector_from_json(selector, &labels, NULL) != 0)
        return;
    for (size_t at = 0;
         (e = map_next(&s->free, &at)) != NULL && work_budget_spend(budget, pod_selector_work(&labels), 0);) {
        const struct free_volume *v = e->value;
        if (!slice_equal(v->facts.class, c->facts.class) || !storage_satisfies(&v->facts, &c->facts) ||
            !object_matches(v->object, &labels) || storage_is_given(s, v->object))
            continue;
        if (c->fits == NULL)
            c->fits = mem_alloc((s->free.size) * sizeof(const struct free_volume *));
        c->fits[c->fit_count++] = v;
    }
    if (c->fit_count > 1)
        qsort(c->fits, c->fit_count, sizeof(const struct free_volume *), by_size);
    selector_release(&labels);
}

/* The volume that was promised to the claim for another pod, or whose claimRef names it. */
static const struct object *kept_for(const struct storage *s, const struct pod_claim *c, struct json_doc *d)
{
    const struct promise *p = storage_promise(s, c->object->uid);
    const struct kept_volume *at = NULL;
    const struct object *v;
    if (p != NULL && p->volume != NULL)
        return storage_volume(s, slice_str(p->volume));
    while ((v = storage_kept(s, c->key, &at)) != NULL) {
        const struct json *tree = object_tree(v, d);
        struct slice uid = json_string_at(tree, "spec.claimRef.uid");
        struct storage_facts facts;
        storage_facts_of_volume(tree, &facts);
        if (!v->deleting && (uid.size == 0 || slice_is(uid, c->object->uid)) && storage_satisfies(&facts, &c->facts))
            return v;
    }
    return NULL;
}

static void look_for_volume(const struct storage *s, struct pod_claim *c, const struct json *claim,
                            struct pod_info *pod)
{
    struct json_doc *d = pod->doc;
    const struct promise *p = storage_promise(s, c->object->uid);
    c->kept = kept_for(s, c, d);
    c->only_node = json_string(json_get(json_at(claim, "metadata.annotations"), SELECTED_NODE));
    if (c->kept != NULL) {
        struct storage_facts facts;
        const struct json *volume = object_tree(c->kept, d);
        storage_facts_of_volume(volume, &facts);
        c->affinity = json_at(volume, "spec.nodeAffinity.required");
        c->offered_bytes = facts.bytes;
    } else if (p != NULL) {
        c->only_node = slice_str(p->node);
    } else if (c->only_node.size == 0) {
        find_free(s, c, claim, &pod->budget);
    }
}

static int by_need(const void *a, const void *b)
{
    const struct pod_claim *x = a, *y = b;
    return x->facts.bytes != y->facts.bytes ? (x->facts.bytes > y->facts.bytes ? 1 : -1) : strcmp(x->key, y->key);
}

/* False if the claim has no volume and the scheduler cannot choose one. */
static bool learn(const struct storage *s, struct pod_claim *c, const struct json *claim, struct pod_info *pod)
{
    struct json_doc *d = pod->doc;
    storage_facts_of_claim(claim, &c->facts);
    c->volume_name = json_string_at(claim, "spec.volumeName");
    c->bound = c->volume_name.size > 0 && slice_is(json_string_at(claim, "status.phase"), "Bound");
    if (c->bound) {
        c->kept = storage_volume(s, c->volume_name);
        c->affinity = c->kept == NULL ? NULL : affinity_of(c->kept, d);
        return true;
    }
    const struct object *class = storage_class(s, c->facts.class);
    c->class = class == NULL ? NULL : object_tree(class, d);
    if (c->volume_name.size > 0 || !slice_is(json_string_at(c->class, "volumeBindingMode"), "WaitForFirstConsumer"))
        return false;
    c->reporting = drivers_track_capacity(&s->drivers, json_string_at(c->class, "provisioner")) ? &s->drivers : NULL;
    look_for_volume(s, c, claim, pod);
    return true;
}

static const char *look_up(const struct snapshot *s, struct pod_info *pod)
{
    bool all = true;
    pod->doc = pod->doc != NULL ? pod->doc : json_doc_new();
    for (size_t i = 0; i < pod->claim_count; i++) {
        struct pod_claim *c = &pod->claims[i];
        c->object = storage_claim(&s->storage, c->key);
        if (!cycle_spend_on_tree(pod, c->object))
            return NULL; /* the cycle reports it */
        const struct json *claim = c->object == NULL ? NULL : object_tree(c->object, pod->doc);
        const char *reason = why_not(pod, c, claim);
        if (reason != NULL)
            return reason;
        all = learn(&s->storage, c, claim, pod) && all;
    }
    /* Small claims choose first, which leaves the large volumes to the claims that need them. */
    qsort(pod->claims, pod->claim_count, sizeof pod->claims[0], by_need);
    return all ? NULL : "pod has unbound immediate PersistentVolumeClaims";
}

static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    if (c->pod->claim_count == 0)
        return PRE_FILTER_SKIP;
    *ret_why = look_up(c->snapshot, c->pod);
    for (struct pod_claim *one = c->pod->claims; one < c->pod->claims + c->pod->claim_count; one++)
        if (!one->bound && (one->kept != NULL || one->fit_count > 0 || one->reporting != NULL))
            *ret_state = one; /* any pointer: nodes can differ in their scores */
    return *ret_why == NULL ? PRE_FILTER_LOOK : PRE_FILTER_NEVER;
}

/* --- Filter --- */

static bool reaches(const struct node_info *node, const struct json *affinity)
{
    return node_selector_matches(affinity, node->labels, slice_str(node->name));
}

static bool listed(const struct json *values, struct slice value)
{
    struct json_iterator i = json_iterate(values);
    while (json_next(&i))
        if (value.data != NULL && slice_equal(json_string(i.value), value))
            return true;
    return false;
}

static bool term_holds(const struct json *term, const struct json *labels)
{
    struct json_iterator i = json_iterate(json_get(term, "matchLabelExpressions"));
    while (json_next(&i))
        if (!listed(json_get(i.value, "values"), json_string(json_get_slice(labels, json_string_at(i.value, "key")))))
            return false;
    return true;
}

/* True if the class can provision a volume for the node. */
static bool can_make(const struct json *class, const struct node_info *node)
{
    struct slice provisioner = json_string_at(class, "provisioner");
    const struct json *terms = json_get(class, "allowedTopologies");
    struct json_iterator i = json_iterate(terms);
    if (provisioner.size == 0 || slice_is(provisioner, "kubernetes.io/no-provisioner"))
        return false;
    while (json_next(&i))
        if (term_holds(i.value, node->labels))
            return true;
    return json_size(terms) == 0;
}

static bool is_chosen(const struct pod_info *pod, size_t before, const struct object *volume)
{
    for (size_t i = 0; i < before; i++)
        if (pod->claims[i].chosen == volume)
            return true;
    return false;
}

/* Chooses the volume of the n-th claim on this node. False if there is none. */
static bool choose(const struct pod_info *pod, size_t n, const struct node_info *node)
{
    struct pod_claim *c = &pod->claims[n];
    c->chosen = c->kept;
    if (c->kept != NULL)
        return reaches(node, c->affinity);
    for (size_t i = 0; i < c->fit_count && c->chosen == NULL; i++)
        if (reaches(node, c->fits[i]->affinity) && !is_chosen(pod, n, c->fits[i]->object)) {
            c->chosen = c->fits[i]->object;
            c->offered_bytes = c->fits[i]->facts.bytes;
        }
    return c->chosen != NULL ||
           ((c->only_node.size == 0 || slice_is(c->only_node, node->name)) && can_make(c->class, node));
}

static const char *obstacle(const struct pod_info *pod, const struct node_info *node)
{
    for (size_t i = 0; i < pod->claim_count; i++) {
        const struct pod_claim *c = &pod->claims[i];
        if (c->bound && c->kept == NULL)
            return "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)";
        if (c->bound && !reaches(node, c->affinity))
            return conflict;
    }
    for (size_t i = 0; i < pod->claim_count; i++)
        if (!pod->claims[i].bound && !choose(pod, i, node))
            return no_volume;
    for (size_t i = 0; i < pod->claim_count; i++) {
        struct pod_claim *c = &pod->claims[i];
        if (c->bound || c->chosen != NULL)
            continue;
        c->offered_bytes =
            c->reporting == NULL ? -1 : drivers_room(c->reporting, c->facts.class, node->labels, c->facts.bytes);
        if (c->reporting != NULL && c->offered_bytes < 0)
            return "node(s) did not have enough free storage";
    }
    return NULL;
}

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    return obstacle(c->pod, node) == NULL;
}

static size_t why(struct cycle *c, void *state, const struct node_info *node, const char *ret[WHY_MAX])
{
    (void)state;
    ret[0] = obstacle(c->pod, node);
    return 1;
}

/* --- Score --- */

static bool has_rates(const void *state) { return state != NULL; }

/* `existing`: only the claims that get an existing volume count, and else only the others. */
static bool is_rated(const struct pod_claim *c, bool existing)
{
    return !c->bound && (c->chosen != NULL) == existing && c->offered_bytes >= 0;
}

/* The percentage of its storage that the class of the n-th claim would use; -1 if an earlier claim has that class. New
 * volumes share one capacity. */
static int utilization(const struct pod_info *pod, size_t n, bool existing)
{
    __int128 requested = 0, offered = 0;
    for (size_t i = 0; i < pod->claim_count; i++) {
        const struct pod_claim *c = &pod->claims[i];
        if (!is_rated(c, existing) || !slice_equal(c->facts.class, pod->claims[n].facts.class))
            continue;
        if (i < n)
            return -1;
        requested += MAX(c->facts.bytes, (int64_t)0);
        offered = (existing ? offered : 0) + c->offered_bytes;
    }
    return requested >= offered ? 100 : (int)(requested * 100 / offered);
}

/* The mean of the classes' scores. */
static int32_t rate(struct cycle *c, void *, const struct node_info *node)
{
    const struct pod_info *pod = c->pod;
    if (obstacle(pod, node) != NULL)
        return 0; /* a profile has disabled the filter */

    bool existing = false;
    for (size_t i = 0; i < pod->claim_count; i++)
        existing |= is_rated(&pod->claims[i], true);

    int32_t sum = 0, classes = 0;
    for (size_t i = 0; i < pod->claim_count; i++) {
        const int used = is_rated(&pod->claims[i], existing) ? utilization(pod, i, existing) : -1;
        if (used < 0)
            continue;
        sum += pod->profile != NULL ? pod->profile->storage_scores[used] : 100 - used;
        classes++;
    }
    return classes == 0 ? 0 : (2 * sum + classes) / (2 * classes);
}

/* --- Reserve --- */

static const char *reserve(struct snapshot *s, struct pod_info *pod, const struct node_info *node)
{
    if (pod->claim_count > 0 && obstacle(pod, node) != NULL)
        return no_volume; /* unreachable: nothing has changed since the cycle */
    for (size_t i = 0; i < pod->claim_count; i++) {
        struct pod_claim *c = &pod->claims[i];
        if (!c->bound)
            c->promise = storage_give(&s->storage, c->object->uid, c->chosen, node->name);
    }
    return NULL;
}

static void unreserve(struct snapshot *s, struct pod_info *pod)
{
    for (size_t i = 0; i < pod->claim_count; i++) {
        if (pod->claims[i].promise != NULL)
            storage_take_back(&s->storage, pod->claims[i].promise);
        pod->claims[i].promise = NULL;
    }
}

/* --- PreBind --- */

/* One claim's part of PreBind. */
struct step {
    const struct storage *storage;
    const struct pod_claim *c;
    const struct object *claim;
    struct json_doc *doc;
    struct api_writes *writes;
    struct err *reterr;
};

static enum pre_bind fail(struct step *t, const char *what)
{
    (void)err_set(t->reterr, ERR_CONFLICT, "binding volumes: %s \"%s\"", what, claim_name(t->c));
    return PRE_BIND_FAILED;
}

static uint64_t version_of(const struct object *o) { return hash_bytes(slice_str(o->resource_version)); }

/* A patch that is conditional on the cached version of `o`. Any other cached version then includes this write or a
 * later one. */
static struct json *patch_of(struct step *t, const struct object *o)
{
    struct json *patch = json_new_object(t->doc);
    json_set_str(t->doc, json_ensure_object(t->doc, patch, "metadata"), "resourceVersion", o->resource_version);
    t->c->promise->based_on = version_of(o);
    return patch;
}

static enum pre_bind give_volume(struct step *t)
{
    struct promise *p = t->c->promise;
    const struct object *volume = storage_volume(t->storage, slice_str(p->volume));
    if (volume == NULL || volume->deleting)
        return fail(t, "the selected volume was deleted for claim");
    const struct json *tree = object_tree(volume, t->doc), *ref = json_at(tree, "spec.claimRef");
    struct slice uid = json_string_at(ref, "uid");
    char *holder = storage_claim_of(volume);
    const bool others = holder != NULL && strcmp(holder, t->c->key) != 0;
    mem_free(holder);
    if (slice_is(uid, t->claim->uid) || p->based_on == version_of(volume))
        return PRE_BIND_WAITS;
    if (others || uid.size > 0 || p->based_on != 0)
        return fail(t, "another claim was bound to the volume selected for claim");
    struct json *patch = patch_of(t, volume), *now = json_ensure_object(t->doc, patch, "spec.claimRef");
    json_set_str(t->doc, now, "apiVersion", "v1");
    json_set_str(t->doc, now, "kind", "PersistentVolumeClaim");
    json_set_string(t->doc, now, "namespace", t->claim->namespace);
    json_set_string(t->doc, now, "name", t->claim->name);
    json_set_str(t->doc, now, "uid", t->claim->uid);
    json_set_str(t->doc, now, "resourceVersion", t->claim->resource_version);
    if (ref == NULL) /* releasing the volume later removes the whole reference */
        json_set_str(t->doc, json_ensure_object(t->doc, patch, "metadata.annotations"),
                     "pv.kubernetes.io/bound-by-controller", "yes");
    api_writes_add(t->writes, kube_path("/api/v1/persistentvolumes/%s", p->volume), patch);
    return PRE_BIND_WAITS;
}

static enum pre_bind select_node(struct step *t, const struct json *claim)
{
    struct promise *p = t->c->promise;
    struct slice node = json_string(json_get(json_at(claim, "metadata.annotations"), SELECTED_NODE));
    if (slice_is(node, p->node) || p->based_on == version_of(t->claim))
        return PRE_BIND_WAITS;
    if (node.size > 0 || p->based_on != 0)
        return fail(t, "cannot provision a volume on the selected node for claim");
    struct json *patch = patch_of(t, t->claim);
    json_set_str(t->doc, json_ensure_object(t->doc, patch, "metadata.annotations"), SELECTED_NODE, p->node);
    api_writes_add(t->writes,
                   kube_path("/api/v1/namespaces/%.*s/persistentvolumeclaims/%.*s", SLICE_ARGS(t->claim->namespace),
                             SLICE_ARGS(t->claim->name)),
                   patch);
    return PRE_BIND_WAITS;
}

/* The claim may have been bound to a different volume than the chosen one. */
static enum pre_bind check_volume(struct step *t, struct slice name, const struct node_info *node)
{
    const struct object *volume = storage_volume(t->storage, name);
    if (volume == NULL)
        return PRE_BIND_WAITS; /* the cache of volumes lags behind that of claims */
    return reaches(node, affinity_of(volume, t->doc)) ? PRE_BIND_DONE
                                                      : fail(t, "the node cannot access the volume of claim");
}

static enum pre_bind bind_claim(struct step *t, const struct node_info *node)
{
    if (t->claim == NULL || t->claim->deleting || strcmp(t->claim->uid, t->c->promise->uid) != 0)
        return fail(t, "detected the deletion of claim");
    if (node == NULL || !node->known)
        return fail(t, "the selected node was deleted for claim");
    const struct json *claim = object_tree(t->claim, t->doc);
    struct slice name = json_string_at(claim, "spec.volumeName");
    if (name.size > 0)
        return slice_is(json_string_at(claim, "status.phase"), "Bound") ? check_volume(t, name, node) : PRE_BIND_WAITS;
    return t->c->promise->volume != NULL ? give_volume(t) : select_node(t, claim);
}

static enum pre_bind pre_bind(struct snapshot *s, struct pod_info *pod, const char *node, struct api_writes *writes,
                              struct err *reterr)
{
    enum pre_bind all = PRE_BIND_DONE;
    for (size_t i = 0; i < pod->claim_count && all != PRE_BIND_FAILED; i++) {
        const struct pod_claim *c = &pod->claims[i];
        if (c->promise == NULL)
            continue; /* it was bound before */
        struct step t = {&s->storage, c, storage_claim(&s->storage, c->key), json_doc_new(), writes, reterr};
        enum pre_bind one = bind_claim(&t, map_get(&s->nodes, slice_str(node)));
        json_doc_free(t.doc);
        all = MAX(all, one);
    }
    return all;
}

const struct plugin plugin_volume_binding = {
    .name = "VolumeBinding",
    .pre_filter = pre_filter,
    .fits = fits,
    .why = why,
    .has_rates = has_rates,
    .rate = rate,
    .weight = 1,
    .reserve = reserve,
    .unreserve = unreserve,
    .pre_bind = pre_bind,
    .post_bind = unreserve, /* the caches show what was promised */
    .storage_helps = true,
};
