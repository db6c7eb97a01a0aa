/* The writes of DynamicResources. PreBind looks at the cached claim, asks for the next write, and is called again when
 * the cache has changed:
 *
 *   create the claim (extended resources) ──┐
 *   add the finalizer ──────────────────────┴─▶ allocate and reserve ──┬─▶ binding conditions ──▶ done
 *   reserve a claim that is already allocated ─────────────────────────┘
 *
 * PostFilter rolls back for a pod that fits nowhere. It needs no memory of the binding, so a new leader does it, too. */
#include "common/base.h"

#include "scheduler/cycle/plugins/dynamic_resources.h"

#include "common/kube/client/deletion.h"
#include "common/kube/fields.h"
#include "common/kube/node_selector.h"
#include "common/kube/path.h"
#include "common/kube/resource_claim.h"

#include <stdlib.h>

/* One claim's part of PreBind or PostFilter. */
struct step {
    struct snapshot *snapshot;
    struct pod_info *pod;
    struct device_claim *claim;
    const struct object *object; /* in the cache; NULL: none */
    struct json_doc *doc;
    struct api_writes *writes;
    struct err *reterr;
};

static struct slice pod_name(const struct pod_info *pod) { return json_string_at(pod->tree, "metadata.name"); }

static char *path_of(const struct step *t, bool status)
{
    const struct slice namespace = t->pod->namespace;
    return status ? kube_path(RESOURCE_API "/namespaces/%.*s/resourceclaims/%s/status", SLICE_ARGS(namespace),
                              t->claim->name)
                  : kube_path(RESOURCE_API "/namespaces/%.*s/resourceclaims/%s", SLICE_ARGS(namespace), t->claim->name);
}

static struct json *typed(struct json_doc *d, struct json *claim)
{
    json_set_str(d, claim, "apiVersion", "resource.k8s.io/v1");
    json_set_str(d, claim, "kind", "ResourceClaim");
    return claim;
}

/* The tree has the cached version, on which the write is conditional. */
static void update(struct step *t, struct json *tree, bool status)
{
    t->claim->based_on = strtoull(t->object->resource_version, NULL, 10);
    api_writes_add_as(t->writes, WRITE_UPDATE, path_of(t, status), typed(t->doc, tree));
}

static struct json *finalizers_of(struct step *t, struct json *tree)
{
    return json_ensure_array(t->doc, json_ensure_object(t->doc, tree, "metadata"), "finalizers");
}

/* --- PreBind --- */

static enum pre_bind fail(struct step *t, const char *what)
{
    (void)err_set(t->reterr, ERR_CONFLICT, "claim %s %s", t->claim->key, what);
    return PRE_BIND_FAILED;
}

static enum pre_bind create(struct step *t)
{
    if (t->claim->created)
        return PRE_BIND_WRITES;
    struct json_doc *d = t->doc;
    struct json *claim = typed(d, json_new_object(d)), *metadata = json_ensure_object(d, claim, "metadata");
    json_set_str(d, metadata, "name", t->claim->name);
    json_set_str(d, json_ensure_object(d, metadata, "annotations"), "resource.kubernetes.io/extended-resource-claim",
                 "true");
    json_set(d, metadata, "ownerReferences", resource_claim_owners(d, pod_name(t->pod), t->pod->uid));
    json_append(finalizers_of(t, claim), json_new_str(d, RESOURCE_CLAIM_FINALIZER));
    json_set(d, claim, "spec", json_copy(d, t->pod->devices->spec));
    api_writes_add_as(t->writes, WRITE_CREATE,
                      kube_path(RESOURCE_API "/namespaces/%.*s/resourceclaims", SLICE_ARGS(t->pod->namespace)), claim);
    t->claim->created = true;
    return PRE_BIND_WRITES;
}

static enum pre_bind allocate(struct step *t, struct json *tree)
{
    struct device_holding *promised = devices_promised(&t->snapshot->devices, t->claim->key, t->claim->promise);
    if (promised == NULL) /* its devices may be another claim's by now */
        return fail(t, "got deallocated elsewhere in the meantime");
    if (!json_has(finalizers_of(t, tree), RESOURCE_CLAIM_FINALIZER)) {
        json_append(finalizers_of(t, tree), json_new_str(t->doc, RESOURCE_CLAIM_FINALIZER));
        update(t, tree, false);
        return PRE_BIND_WRITES;
    }
    struct json *status = json_ensure_object(t->doc, tree, "status"),
                *allocation = json_copy(t->doc, promised->allocation);
    json_set_time(t->doc, allocation, "allocationTimestamp", t->snapshot->wall_us);
    json_set(t->doc, status, "allocation", allocation);
    resource_claim_reserve(t->doc, status, pod_name(t->pod), t->pod->uid);
    update(t, tree, true);
    promised->sent_on = t->claim->based_on;
    return PRE_BIND_WRITES;
}

/* A patch without a version, so that the pods that share a claim do not conflict. The API server refuses it if the
 * claim is not allocated, and the caller checks the allocation again when the cache shows the reservation. */
static enum pre_bind reserve(struct step *t)
{
    if (t->claim->reserving)
        return PRE_BIND_WRITES;
    struct json *patch = json_new_object(t->doc);
    json_set_str(t->doc, json_ensure_object(t->doc, patch, "metadata"), "uid", t->object->uid);
    resource_claim_reserve(t->doc, json_ensure_object(t->doc, patch, "status"), pod_name(t->pod), t->pod->uid);
    api_writes_add_as(t->writes, WRITE_STRATEGIC, path_of(t, true), patch);
    t->claim->reserving = true;
    return PRE_BIND_WRITES;
}

static enum pre_bind await_conditions(struct step *t, const struct json *tree)
{
    int64_t left_us = 0;
    const int code =
        allocation_check(tree, t->snapshot->wall_us, dynamic_resources_timeout_us(t->pod), &left_us, t->reterr);
    if (code != ERR_BUSY)
        return code == 0 ? PRE_BIND_DONE : PRE_BIND_FAILED;
    const uint64_t left_ms = (uint64_t)left_us / 1000 + 1;
    t->writes->conditions_ms = t->writes->conditions_ms == 0 ? left_ms : MIN(t->writes->conditions_ms, left_ms);
    return PRE_BIND_WAITS;
}

static enum pre_bind bind_claim(struct step *t, const struct node_info *node)
{
    struct device_claim *c = t->claim;
    const struct object *o = t->object;
    if (c->uid == NULL && o == NULL && devices_promised(&t->snapshot->devices, c->key, c->promise) != NULL)
        return create(t);
    if (c->uid == NULL && c->created && o != NULL)
        c->uid = arena_strdup(&t->pod->devices->memory, slice_str(o->uid));
    if (o == NULL || o->deleting || c->uid == NULL || strcmp(o->uid, c->uid) != 0)
        return fail(t, "got deleted in the meantime");
    if (node == NULL || !node->known)
        return fail(t, "was allocated for a node that got deleted in the meantime");
    if (c->based_on == strtoull(o->resource_version, NULL, 10))
        return PRE_BIND_WRITES;
    struct json *tree = object_tree(o, t->doc);
    const struct json *allocation = json_at(tree, "status.allocation");
    if (allocation == NULL)
        return allocate(t, tree);
    if (!node_selector_matches(json_get(allocation, "nodeSelector"), node->labels, slice_str(node->name)))
        return fail(t, "got allocated elsewhere in the meantime");
    if (!resource_claim_is_reserved_for(tree, t->pod->uid))
        return reserve(t);
    c->reserving = false;
    return await_conditions(t, tree);
}

/* Tells the node which requests belong to which container. Also removes what an earlier attempt has written. */
static void name_extended_claim(struct pod_info *pod, struct api_writes *writes)
{
    struct pod_devices *p = pod->devices;
    if (p->named || (p->spec == NULL && resource_claim_extended(pod->tree).size == 0))
        return;
    struct json *patch = json_new_object(p->doc),
                *value = p->spec == NULL ? json_new_null(p->doc) : json_new_object(p->doc);
    json_set_str(p->doc, json_ensure_object(p->doc, patch, "metadata"), "uid", pod->uid);
    if (p->spec != NULL) {
        json_set(p->doc, value, "requestMappings", p->mappings);
        json_set_str(p->doc, value, "resourceClaimName", p->claims[p->count - 1].name);
    }
    json_set(p->doc, json_ensure_object(p->doc, patch, "status"), "extendedResourceClaimStatus", value);
    api_writes_add(
        writes,
        kube_path("/api/v1/namespaces/%.*s/pods/%.*s/status", SLICE_ARGS(pod->namespace), SLICE_ARGS(pod_name(pod))),
        patch);
    p->named = true;
}

enum pre_bind dynamic_resources_pre_bind(struct snapshot *s, struct pod_info *pod, const char *node,
                                         struct api_writes *writes, struct err *reterr)
{
    enum pre_bind all = PRE_BIND_DONE;
    if (pod->devices == NULL)
        return all;
    const size_t before = writes->count;
    for (size_t i = 0; i < pod->devices->count && all != PRE_BIND_FAILED; i++) {
        struct device_claim *c = &pod->devices->claims[i];
        struct step t = {s, pod, c, devices_claim(&s->devices, c->key), json_doc_new(), writes, reterr};
        all = MAX(all, bind_claim(&t, map_get(&s->nodes, slice_str(node))));
        json_doc_free(t.doc);
    }
    if (all == PRE_BIND_DONE)
        name_extended_claim(pod, writes);
    return all == PRE_BIND_DONE && writes->count > before ? PRE_BIND_WRITES : all;
}

/* --- PostFilter --- */

/* The allocation goes with the last reservation, or if it keeps the pod from a node and no other pod has it. */
static bool release(struct step *t, struct json *tree)
{
    struct json *status = json_get(tree, "status"), *consumers = json_get(status, "reservedFor");
    const bool reserved = json_remove_all(consumers, "uid", slice_str(t->pod->uid));
    const bool ours = json_has(json_at(tree, "metadata.finalizers"), RESOURCE_CLAIM_FINALIZER);
    const bool deallocates = json_size(consumers) == 0 && (t->claim->blocks || (reserved && ours));
    if (deallocates) {
        json_remove(status, "allocation");
        json_remove(status, "reservedFor");
        json_remove(status, "devices");
    }
    if (reserved || deallocates)
        update(t, tree, true);
    return reserved || deallocates;
}

static void roll_back(struct step *t)
{
    struct json *tree = object_tree(t->object, t->doc);
    const struct device_holding *h = map_get(&t->snapshot->devices.holdings, slice_str(t->claim->key));
    if (h != NULL && h->abandoned) {
        /* Any new version settles whether the unanswered allocation was written. */
        (void)json_remove_all(finalizers_of(t, tree), NULL, SLICE(RESOURCE_CLAIM_FINALIZER));
        update(t, tree, false);
    } else if ((t->claim->allocation == NULL || !release(t, tree)) && t->claim->extended && t->claim->owned &&
               !t->object->deleting) {
        const struct kube_deletion deletion = {.uid = t->object->uid, .version = t->object->resource_version};
        api_writes_add_as(t->writes, WRITE_DELETE, path_of(t, false), kube_deletion_options(t->doc, &deletion));
    }
}

void dynamic_resources_post_filter(struct snapshot *s, struct pod_info *pod, struct api_writes *writes)
{
    for (size_t i = 0; pod->devices != NULL && i < pod->devices->count; i++) {
        struct device_claim *c = &pod->devices->claims[i];
        struct step t = {s, pod, c, devices_claim(&s->devices, c->key), json_doc_new(), writes, NULL};
        if (t.object != NULL)
            roll_back(&t);
        json_doc_free(t.doc);
    }
}
