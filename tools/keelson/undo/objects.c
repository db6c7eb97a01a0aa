/* The table of resources that an undo treats specially, and the edits of objects; see objects.h. */
#include "common/base.h"
#include "tools/keelson/undo/objects.h"

#include "tools/keelson/settings/settings.h"

#define RANK_WORKLOADS 6
#define RANK_CUSTOM 7 /* after the objects that their operators would otherwise make anew */

static void remove_all(struct json *object, const char *names)
{
    for (struct slice rest = slice_str(names); json_type(object) == JSON_OBJECT && rest.size > 0;)
        (void)json_remove_slice(object, slice_cut(&rest, ' ')); /* it may be absent */
}

/* --- the claims of StatefulSets --- */

/* Such a claim is named TEMPLATE-POD. That of an ephemeral volume is named POD-VOLUME. */
struct slice claim_condemned_with(const struct json *claim)
{
    const struct json *owner = controller_of(claim);
    const struct slice pod = json_string_at(owner, "name"), name = json_string_at(claim, "metadata.name");
    const bool is =
        slice_is(json_string_at(owner, "kind"), "Pod") && slice_has_suffix(name, pod) && !slice_has_prefix(name, pod);
    return is ? pod : SLICE("");
}

bool statefulset_has_ordinal(const struct json *set, int64_t ordinal)
{
    const int64_t start = json_int_at(set, "spec.ordinals.start", 0);
    return ordinal >= start && ordinal - start < json_int_at(set, "spec.replicas", 0);
}

bool statefulset_deletes_claims(const struct json *set, const char *when)
{
    return json_size(json_at(set, "spec.volumeClaimTemplates")) > 0 &&
           slice_is(json_string_at(json_at(set, "spec.persistentVolumeClaimRetentionPolicy"), when), "Delete");
}

bool statefulset_drops_claims(const struct json *from, const struct json *to)
{
    const int64_t first = json_int_at(from, "spec.ordinals.start", 0), count = json_int_at(from, "spec.replicas", 0);
    return count > 0 && statefulset_deletes_claims(to, "whenScaled") &&
           !(statefulset_has_ordinal(to, first) && statefulset_has_ordinal(to, first + count - 1));
}

/* --- fields that a new object must not inherit --- */

static void renew_claim(struct json *claim, const struct json *old)
{
    if (claim_condemned_with(old).size > 0) /* it would be deleted with the next pod of that name */
        remove_all(json_get(claim, "metadata"), "ownerReferences");
    remove_all(json_at(claim, "metadata.annotations"),
               "pv.kubernetes.io/bind-completed pv.kubernetes.io/bound-by-controller");
}

/* It stays reserved for a claim of the same name. */
static void renew_volume(struct json *volume, const struct json *old)
{
    (void)old;
    remove_all(json_at(volume, "spec.claimRef"), "uid resourceVersion");
}

static void renew_job(struct json *job, const struct json *old)
{
    static const char labels[] = "controller-uid batch.kubernetes.io/controller-uid";
    if (json_bool_at(old, "spec.manualSelector", false))
        return;
    remove_all(json_get(job, "spec"), "selector");
    remove_all(json_at(job, "metadata.labels"), labels);
    remove_all(json_at(job, "spec.template.metadata.labels"), labels);
}

/* A binding has no field manager, so a node name that has one was the user's choice. */
static void renew_pod(struct json *pod, const struct json *old)
{
    bool is_pinned = false;
    for (struct json_iterator i = json_iterate(json_at(old, "metadata.managedFields")); json_next(&i);)
        is_pinned |= json_at(i.value, "fieldsV1.f:spec.f:nodeName") != NULL;
    remove_all(json_get(pod, "spec"), is_pinned ? "ephemeralContainers" : "ephemeralContainers nodeName");
}

/* The token names the UID of the deleted ServiceAccount. */
static void renew_secret(struct json *secret, const struct json *old)
{
    if (!slice_is(json_string_at(old, "type"), "kubernetes.io/service-account-token"))
        return;
    remove_all(json_at(secret, "metadata.annotations"), "kubernetes.io/service-account.uid");
    remove_all(json_get(secret, "data"), "token ca.crt namespace");
}

static const struct rule {
    const char *resource;
    int rank;
    bool is_derived; /* every such object */
    bool holds_data; /* it is restored even if a controller made it */
    void (*renew)(struct json *object, const struct json *old);
} rules[] = {
    {CRDS, .rank = 0},
    {NAMESPACES, .rank = 1},
    {"priorityclasses.scheduling.k8s.io", .rank = 2},
    {"runtimeclasses.node.k8s.io", .rank = 2},
    {"storageclasses.storage.k8s.io", .rank = 2},
    {"clusterroles.rbac.authorization.k8s.io", .rank = 2},
    {"roles.rbac.authorization.k8s.io", .rank = 2},
    {"serviceaccounts", .rank = 2},
    {VOLUMES, .rank = 2, .holds_data = true, .renew = renew_volume},
    {CLAIMS, .rank = 3, .holds_data = true, .renew = renew_claim},
    {"secrets", .rank = 3, .renew = renew_secret},
    {"configmaps", .rank = 3},
    {"clusterrolebindings.rbac.authorization.k8s.io", .rank = 4},
    {"rolebindings.rbac.authorization.k8s.io", .rank = 4},
    {"networkpolicies.networking.k8s.io", .rank = 4},
    {"limitranges", .rank = 4},
    {"services", .rank = 5},
    {"jobs.batch", .rank = RANK_WORKLOADS, .renew = renew_job},
    {"pods", .rank = RANK_WORKLOADS, .renew = renew_pod},
    /* Each of these could refuse the writes of the others while its own parts are still starting. */
    {"resourcequotas", .rank = 8},
    {"apiservices.apiregistration.k8s.io", .rank = 8},
    {"mutatingwebhookconfigurations.admissionregistration.k8s.io", .rank = 8},
    {"validatingwebhookconfigurations.admissionregistration.k8s.io", .rank = 8},
    {"certificatesigningrequests.certificates.k8s.io", .is_derived = true},
    {"csinodes.storage.k8s.io", .is_derived = true},
    {"ipaddresses.networking.k8s.io", .is_derived = true},
    {"leases.coordination.k8s.io", .is_derived = true},
    {"resourceslices.resource.k8s.io", .is_derived = true},
    {"volumeattachments.storage.k8s.io", .is_derived = true},
};

static const struct rule *rule_of(const char *resource)
{
    static const struct rule built_in = {.rank = RANK_WORKLOADS}, custom = {.rank = RANK_CUSTOM};
    const char *group = strchr(resource, '.');
    for (size_t i = 0; i < ARRAY_LEN(rules); i++)
        if (strcmp(rules[i].resource, resource) == 0)
            return &rules[i];
    return group != NULL && strchr(group + 1, '.') != NULL && !slice_has_suffix(slice_str(group), SLICE(".k8s.io"))
               ? &custom
               : &built_in;
}

int resource_rank(const char *resource) { return rule_of(resource)->rank; }

/* --- derived objects --- */

const struct json *controller_of(const struct json *object)
{
    for (struct json_iterator i = json_iterate(json_at(object, "metadata.ownerReferences")); json_next(&i);)
        if (json_bool_at(i.value, "controller", false))
            return i.value;
    return NULL;
}

static bool only_components_wrote(const struct json *object)
{
    const struct json *managers = json_at(object, "metadata.managedFields");
    for (struct json_iterator i = json_iterate(managers); json_next(&i);)
        if (!slice_is(json_string_at(i.value, "subresource"), "status") &&
            !list_has("keelson-controllers keelson-scheduler kube-controller-manager kube-scheduler",
                      json_string_at(i.value, "manager")))
            return false;
    return json_size(managers) > 0;
}

/* What an operator made is restored, except for its pods: a password that it made anew would not fit the old data. */
bool object_is_derived(const char *resource, const struct json *object)
{
    const struct rule *rule = rule_of(resource);
    const struct json *owner = controller_of(object);
    const struct slice kind = json_string_at(owner, "kind");
    if (rule->is_derived || rule->holds_data)
        return rule->is_derived || (slice_is(kind, "Pod") && claim_condemned_with(object).size == 0);
    if (strcmp(resource, "serviceaccounts") == 0 && slice_is(json_string_at(object, "metadata.name"), "default"))
        return json_size(json_at(object, "metadata.managedFields")) == 0;
    return only_components_wrote(object) ||
           (owner != NULL &&
            (strcmp(resource, "pods") == 0 || (list_has("v1 apps/v1 batch/v1", json_string_at(owner, "apiVersion")) &&
                                               list_has("ReplicaSet ControllerRevision Job EndpointSlice ResourceClaim",
                                                        json_string_at(object, "kind")))));
}

bool object_has_finished(const char *resource, const struct json *object)
{
    if (strcmp(resource, "pods") == 0)
        return list_has("Succeeded Failed", json_string_at(object, "status.phase"));
    for (struct json_iterator i = json_iterate(json_at(object, "status.conditions"));
         strcmp(resource, "jobs.batch") == 0 && json_next(&i);)
        if (list_has("Complete Failed", json_string_at(i.value, "type")) &&
            slice_is(json_string_at(i.value, "status"), "True"))
            return true;
    return false;
}

/* --- copies --- */

struct json *object_essence(struct json_doc *d, const struct json *object)
{
    struct json *copy = json_copy(d, object);
    remove_all(copy, "status");
    remove_all(json_get(copy, "metadata"), "uid resourceVersion generation creationTimestamp deletionTimestamp "
                                           "deletionGracePeriodSeconds managedFields selfLink");
    return copy;
}

struct json *object_reborn(struct json_doc *d, const char *resource, const struct json *object)
{
    struct json *copy = object_essence(d, object);
    for (struct json_iterator i = json_iterate(json_at(copy, "metadata.finalizers")); json_next(&i);)
        if (list_has("foregroundDeletion orphan customresourcecleanup.apiextensions.k8s.io", json_string(i.value)))
            json_iterator_remove(&i);
    if (rule_of(resource)->renew != NULL)
        rule_of(resource)->renew(copy, object);
    /* Without the subresource, the status of a custom resource is data like any other. */
    if (rule_of(resource)->rank == RANK_CUSTOM && json_get(object, "status") != NULL)
        json_set(d, copy, "status", json_copy(d, json_get(object, "status")));
    return copy;
}

bool service_drop_addresses(struct json *service)
{
    const struct slice address = json_string_at(service, "spec.clusterIP");
    if (address.size == 0 || slice_is(address, "None"))
        return false;
    remove_all(json_get(service, "spec"), "clusterIP clusterIPs");
    return true;
}

bool service_drop_node_ports(struct json *service)
{
    bool had = json_at(service, "spec.healthCheckNodePort") != NULL;
    remove_all(json_get(service, "spec"), "healthCheckNodePort");
    for (struct json_iterator i = json_iterate(json_at(service, "spec.ports")); json_next(&i);) {
        had |= json_get(i.value, "nodePort") != NULL;
        remove_all(i.value, "nodePort");
    }
    return had;
}

/* --- differences --- */

static bool is_object(const struct json *v) { return json_type(v) == JSON_OBJECT; }

/* The depth is bounded by the parser's. A map that the change added loses only the members that came with it. */
void object_revert(struct json_doc *d, struct json *object, const struct json *before, const struct json *after)
{
    for (struct json_iterator i = json_iterate(after); json_next(&i);) {
        struct json *now = json_get_slice(object, i.key);
        if (json_get_slice(before, i.key) != NULL)
            continue;
        if (is_object(now) && is_object(i.value))
            object_revert(d, now, NULL, i.value);
        if (!is_object(now) || json_size(now) == 0)
            (void)json_remove_slice(object, i.key); /* it may be gone already */
    }
    for (struct json_iterator i = json_iterate(before); json_next(&i);) {
        const struct json *changed = json_get_slice(after, i.key);
        struct json *now = json_get_slice(object, i.key);
        if (changed != NULL && json_equal(changed, i.value))
            continue;
        if (is_object(now) && is_object(i.value))
            object_revert(d, now, i.value, is_object(changed) ? changed : NULL);
        else
            json_set_slice(d, object, i.key, json_copy(d, i.value));
    }
}

struct json *object_merge_patch(struct json_doc *d, const struct json *from, const struct json *to)
{
    struct json *patch = json_new_object(d);
    for (struct json_iterator i = json_iterate(from); json_next(&i);)
        if (json_get_slice(to, i.key) == NULL)
            json_set_slice(d, patch, i.key, json_new_null(d));
    for (struct json_iterator i = json_iterate(to); json_next(&i);) {
        const struct json *old = json_get_slice(from, i.key);
        if (old == NULL || !json_equal(old, i.value))
            json_set_slice(d, patch, i.key,
                           is_object(old) && is_object(i.value) ? object_merge_patch(d, old, i.value)
                                                                : json_copy(d, i.value));
    }
    return patch;
}
