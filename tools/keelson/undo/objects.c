/* The tables of resources that an undo treats specially, and the edits of objects; see objects.h. */
#include "common/base.h"
#include "tools/keelson/undo/objects.h"

#include "common/kube/automanaged.h"
#include "common/decimal.h"
#include "common/env/clock.h"
#include "common/kube/archive_api.h"
#include "common/kube/fields.h"
#include "common/kube/ingress_names.h"
#include "tools/keelson/health/report.h"
#include "tools/keelson/settings/settings.h"

#define RANK_WORKLOADS 7
#define RANK_CUSTOM 8 /* after the objects that their operators would otherwise create again */
#define ACCOUNT_UID "kubernetes.io/service-account.uid"
#define BALANCER_FINALIZER "service.kubernetes.io/load-balancer-cleanup"
#define SERVED_BY_NODES "keelson.io/NodeAddresses" /* a Service's condition */

void object_remove(struct json *object, const char *names)
{
    for (struct slice rest = slice_str(names); json_type(object) == JSON_OBJECT && rest.size > 0;)
        (void)json_remove_slice(object, slice_cut(&rest, ' ')); /* it may be absent */
}

/* --- roles --- */

static bool is_generated(const struct json *map)
{
    const struct slice name = json_string_at(map, "metadata.name");
    return slice_is(name, "kube-root-ca.crt") ||
           (slice_is(name, INGRESS_CLAIMS_NAME) && slice_is(json_string_at(map, "metadata.namespace"), "kube-system"));
}

static bool is_plain_default(const struct json *account)
{
    return slice_is(json_string_at(account, "metadata.name"), "default") &&
           json_get(account, "imagePullSecrets") == NULL && json_get(account, "secrets") == NULL &&
           json_get(account, "automountServiceAccountToken") == NULL && json_at(account, "metadata.labels") == NULL &&
           json_at(account, "metadata.annotations") == NULL;
}

static bool follows_selector(const struct json *endpoints)
{
    return json_get(json_at(endpoints, "metadata.labels"), "endpoints.kubernetes.io/managed-by") != NULL;
}

/* Its controller replaces it, even if it has lost its owner. */
static bool is_managed_slice(const struct json *slice)
{
    return list_has("endpointslice-controller.k8s.io endpointslicemirroring-controller.k8s.io",
                    json_string(json_get(json_at(slice, "metadata.labels"), "endpointslice.kubernetes.io/managed-by")));
}

static bool is_serving_bundle(const struct json *bundle)
{
    return slice_is(json_string_at(bundle, "spec.signerName"), "kubernetes.io/kube-apiserver-serving");
}

static bool has_a_controller(const struct json *pod) { return controller_of(pod) != NULL; }
static bool is_ephemeral(const struct json *claim) { return !claim_is_condemned(claim); }

/* Everything else is restored, also what an operator made: a new password would not fit the old data. */
static const struct role_row {
    const char *resource;
    enum object_role role;
    const char *controllers;                  /* built-in kinds, of which one must control it; NULL: none need */
    bool (*holds)(const struct json *object); /* NULL: always */
} roles[] = {
    {"replicasets.apps", ROLE_REVISION, "Deployment", NULL},
    {"controllerrevisions.apps", ROLE_REVISION, "StatefulSet DaemonSet", NULL},
    {"pods", ROLE_MEMBER, "StatefulSet DaemonSet", NULL},
    {"pods", ROLE_REBUILT, NULL, has_a_controller},
    {"jobs.batch", ROLE_REBUILT, "CronJob", NULL},
    {CLAIMS, ROLE_REBUILT, "Pod", is_ephemeral},
    {"resourceclaims.resource.k8s.io", ROLE_REBUILT, "Pod", NULL},
    {"endpointslices.discovery.k8s.io", ROLE_REBUILT, "Service Endpoints", NULL},
    {"endpointslices.discovery.k8s.io", ROLE_REBUILT, NULL, is_managed_slice},
    {"endpoints", ROLE_REBUILT, NULL, follows_selector},
    {"apiservices.apiregistration.k8s.io", ROLE_REBUILT, NULL, api_service_is_automanaged},
    {"configmaps", ROLE_REBUILT, NULL, is_generated},
    {"serviceaccounts", ROLE_REBUILT, NULL, is_plain_default},
    {"certificatesigningrequests.certificates.k8s.io", ROLE_REBUILT, NULL, NULL},
    {"clustertrustbundles.certificates.k8s.io", ROLE_REBUILT, NULL, is_serving_bundle},
    {"podcertificaterequests.certificates.k8s.io", ROLE_REBUILT, NULL, NULL},
    {"csinodes.storage.k8s.io", ROLE_REBUILT, NULL, NULL},
    {"ipaddresses.networking.k8s.io", ROLE_REBUILT, NULL, NULL},
    {"leases.coordination.k8s.io", ROLE_REBUILT, NULL, NULL},
    {"resourceslices.resource.k8s.io", ROLE_REBUILT, NULL, NULL},
    {"volumeattachments.storage.k8s.io", ROLE_REBUILT, NULL, NULL},
};

static bool is_controlled_by(const struct json *object, const char *kinds)
{
    const struct json *owner = controller_of(object);
    return list_has("v1 apps/v1 batch/v1", json_string_at(owner, "apiVersion")) &&
           list_has(kinds, json_string_at(owner, "kind"));
}

enum object_role object_role(const char *resource, const struct json *object)
{
    for (const struct role_row *row = roles; row < roles + ARRAY_LEN(roles); row++) {
        if (strcmp(row->resource, resource) != 0 || (row->holds != NULL && !row->holds(object)))
            continue;
        if (row->controllers == NULL || is_controlled_by(object, row->controllers))
            return row->role;
    }
    return ROLE_ORDINARY;
}

/* --- fields that a new object must not inherit --- */

static void renew_claim(struct json *claim, const struct json *old)
{
    if (claim_is_condemned(old)) /* it would be deleted with the next pod of that name */
        object_remove(json_get(claim, "metadata"), "ownerReferences");
    object_remove(json_at(claim, "metadata.annotations"),
                  "pv.kubernetes.io/bind-completed pv.kubernetes.io/bound-by-controller");
}

/* It stays reserved for a claim of the same name. */
static void renew_volume(struct json *volume, UNUSED const struct json *old)
{
    object_remove(json_at(volume, "spec.claimRef"), "uid resourceVersion");
}

static void renew_job(struct json *job, const struct json *old)
{
    static const char labels[] = "controller-uid batch.kubernetes.io/controller-uid";
    if (json_bool_at(old, "spec.manualSelector", false))
        return;
    object_remove(json_get(job, "spec"), "selector");
    object_remove(json_at(job, "metadata.labels"), labels);
    object_remove(json_at(job, "spec.template.metadata.labels"), labels);
}

/* A binding has no field manager, so a node name that has one was the user's choice. */
static void renew_pod(struct json *pod, const struct json *old)
{
    bool is_pinned = false;
    for (struct json_iterator i = json_iterate(json_at(old, "metadata.managedFields")); json_next(&i);)
        is_pinned |= json_at(i.value, "fieldsV1.f:spec.f:nodeName") != NULL;
    object_remove(json_get(pod, "spec"), is_pinned ? "ephemeralContainers" : "ephemeralContainers nodeName");
}

/* --- the order --- */

static const struct rule {
    const char *resource;
    int rank;
    bool admits;
    void (*renew)(struct json *object, const struct json *old);
    const char *finalizer; /* admission adds it, but the last version of a deleted object may lack it */
} rules[] = {
    {CRDS, .rank = 0, .admits = true},
    {NAMESPACES, .rank = 1, .admits = true},
    {"priorityclasses.scheduling.k8s.io", .rank = 2, .admits = true},
    {"runtimeclasses.node.k8s.io", .rank = 2, .admits = true},
    {"storageclasses.storage.k8s.io", .rank = 2, .admits = true},
    {"clusterroles.rbac.authorization.k8s.io", .rank = 2, .admits = true},
    {"roles.rbac.authorization.k8s.io", .rank = 2, .admits = true},
    {"serviceaccounts", .rank = 2, .admits = true},
    {VOLUMES, .rank = 2, .renew = renew_volume, .finalizer = "kubernetes.io/pv-protection"},
    {"secrets", .rank = 3},
    {"configmaps", .rank = 3},
    {"clusterrolebindings.rbac.authorization.k8s.io", .rank = 4, .admits = true},
    {"rolebindings.rbac.authorization.k8s.io", .rank = 4, .admits = true},
    {"networkpolicies.networking.k8s.io", .rank = 4},
    {"services", .rank = 4},
    {CLAIMS, .rank = 5, .renew = renew_claim, .finalizer = "kubernetes.io/pvc-protection"},
    {"limitranges", .rank = 6, .admits = true},
    /* A workload adopts these. Without them, it would start its newest template. */
    {"controllerrevisions.apps", .rank = 6},
    {"replicasets.apps", .rank = 6},
    {"pods", .rank = 6, .renew = renew_pod},
    {"jobs.batch", .rank = RANK_WORKLOADS, .renew = renew_job},
    /* It holds no data, and a webhook may refuse its owner beside an autoscaler that does not name that owner. */
    {"horizontalpodautoscalers.autoscaling", .rank = RANK_CUSTOM + 1},
    /* Each of these could refuse the writes of the others while its own parts are still starting. */
    {"resourcequotas", .rank = RANK_LAST, .admits = true},
    {"apiservices.apiregistration.k8s.io", .rank = RANK_LAST, .admits = true},
    {"mutatingwebhookconfigurations.admissionregistration.k8s.io", .rank = RANK_LAST, .admits = true},
    {"validatingwebhookconfigurations.admissionregistration.k8s.io", .rank = RANK_LAST, .admits = true},
    {"validatingadmissionpolicies.admissionregistration.k8s.io", .rank = RANK_LAST, .admits = true},
    {"validatingadmissionpolicybindings.admissionregistration.k8s.io", .rank = RANK_LAST, .admits = true},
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
bool resource_admits(const char *resource) { return rule_of(resource)->admits; }
bool resource_is_custom(const char *resource) { return resource_rank(resource) == RANK_CUSTOM; }

/* The garbage collector and the namespace controller need both verbs too. */
bool resource_is_collected(const struct json *resource)
{
    return json_has(json_get(resource, "verbs"), "list") && json_has(json_get(resource, "verbs"), "delete") &&
           !list_has("events events.events.k8s.io", json_string_at(resource, "fullName"));
}

/* --- fields --- */

const struct json *controller_of(const struct json *object)
{
    for (struct json_iterator i = json_iterate(json_at(object, "metadata.ownerReferences")); json_next(&i);)
        if (json_bool_at(i.value, "controller", false))
            return i.value;
    return NULL;
}

bool object_is_same(const struct json *a, const struct json *b)
{
    return a != NULL && b != NULL && slice_equal(object_uid(a), object_uid(b));
}

int64_t object_revision(const struct json *object)
{
    return decimal_parse(json_string_at(object, "metadata.resourceVersion"), INT64_MAX / 2);
}

bool object_is_terminating(const struct json *object) { return json_at(object, "metadata.deletionTimestamp") != NULL; }

bool object_is_unfinished(const struct json *object)
{
    return json_get(json_at(object, "metadata.labels"), UNFINISHED_LABEL) != NULL;
}

bool object_is_managed_by_undo(const struct json *object)
{
    return json_find(json_at(object, "metadata.managedFields"), "manager", SLICE(UNDO_MANAGER)) != NULL;
}

bool object_is_older_than(const struct json *object, int64_t time_ms)
{
    int64_t created_us = 0;
    (void)time_parse(json_string_at(object, "metadata.creationTimestamp"), &created_us); /* unknown is old */
    return created_us / 1000000 < time_ms / 1000;
}

bool object_has_condition(const struct json *object, const char *type)
{
    const struct json *condition = json_find(json_at(object, "status.conditions"), "type", slice_str(type));
    return slice_is(json_string_at(condition, "status"), "True");
}

bool object_has_finished(const char *resource, const struct json *object)
{
    if (strcmp(resource, "pods") == 0)
        return list_has("Succeeded Failed", json_string_at(object, "status.phase"));
    return strcmp(resource, "jobs.batch") == 0 &&
           (object_has_condition(object, "Complete") || object_has_condition(object, "Failed"));
}

bool workload_is_rolling(const struct json *set)
{
    const struct json *status = json_get(set, "status");
    if (json_get(status, "currentRevision") == NULL)
        return json_int_at(status, "updatedNumberScheduled", 0) < json_int_at(status, "currentNumberScheduled", 0);

    return !json_same(json_get(status, "currentRevision"), json_get(status, "updateRevision")) &&
           json_int_at(status, "updatedReplicas", 0) < json_int_at(set, "spec.replicas", 0);
}

bool workload_is_observed(const struct json *workload)
{
    return json_int_at(workload, "status.observedGeneration", INT64_MAX) >=
           json_int_at(workload, "metadata.generation", 0);
}

static struct slice annotation_of(const struct json *object, const char *name)
{
    return json_string(json_get(json_at(object, "metadata.annotations"), name));
}

struct slice token_account_name(const struct json *secret)
{
    return annotation_of(secret, "kubernetes.io/service-account.name");
}

struct slice token_account_uid(const struct json *secret) { return annotation_of(secret, ACCOUNT_UID); }

struct slice service_external_address(const struct json *service)
{
    const struct json *ingress = json_at(service, "status.loadBalancer.ingress");
    if (json_size(ingress) != 1 ||
        json_find(json_at(service, "status.conditions"), "type", SLICE(SERVED_BY_NODES)) != NULL)
        return SLICE("");
    return json_string_at(json_element(ingress, 0), "ip");
}

bool volume_is_local(const struct json *volume)
{
    return slice_is(annotation_of(volume, "pv.kubernetes.io/provisioned-by"), "keelson.io/local-path");
}

bool volume_is_released(const struct json *volume)
{
    return slice_is(json_string_at(volume, "status.phase"), "Released");
}

bool volume_is_retained(const struct json *volume)
{
    return !slice_is(json_string_at(volume, "spec.persistentVolumeReclaimPolicy"), "Delete");
}

/* --- the claims of StatefulSets --- */

int64_t statefulset_claim_ordinal(const struct json *set, const char *claim)
{
    int64_t ordinal = -1;
    for (struct json_iterator i = json_iterate(json_at(set, "spec.volumeClaimTemplates")); json_next(&i);) {
        SCOPED_TEXT char *prefix = mem_printf("%.*s-%.*s-", SLICE_ARGS(json_string_at(i.value, "metadata.name")),
                                              SLICE_ARGS(json_string_at(set, "metadata.name")));
        if (ordinal < 0 && slice_has_prefix(slice_str(claim), slice_str(prefix)))
            ordinal = decimal_parse(slice_str(claim + strlen(prefix)), INT32_MAX);
    }
    return ordinal;
}

static bool statefulset_has_ordinal(const struct json *set, int64_t ordinal)
{
    const int64_t start = json_int_at(set, "spec.ordinals.start", 0);
    return ordinal >= start && ordinal - start < json_int_at(set, "spec.replicas", 0);
}

bool workload_mounts(const struct json *workload, const char *claim)
{
    static const char *const paths[] = {"spec.volumes", "spec.template.spec.volumes",
                                        "spec.jobTemplate.spec.template.spec.volumes"};
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        if (json_find(json_at(workload, paths[i]), "persistentVolumeClaim.claimName", slice_str(claim)) != NULL)
            return json_int_at(workload, "spec.replicas", 1) > 0;
    return statefulset_has_ordinal(workload, statefulset_claim_ordinal(workload, claim));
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

/* Such a claim is named TEMPLATE-POD. That of an ephemeral volume is named POD-VOLUME. */
bool claim_is_condemned(const struct json *claim)
{
    const struct json *owner = controller_of(claim);
    const struct slice pod = json_string_at(owner, "name"), name = json_string_at(claim, "metadata.name");
    return slice_is(json_string_at(owner, "kind"), "Pod") && slice_has_suffix(name, pod) &&
           !slice_has_prefix(name, pod);
}

/* --- copies --- */

/* The server stores no empty member of the metadata. */
static void prune_metadata(struct json *object)
{
    for (struct json_iterator i = json_iterate(json_get(object, "metadata")); json_next(&i);)
        if (json_type(i.value) >= JSON_ARRAY && json_size(i.value) == 0)
            json_iterator_remove(&i);
}

struct json *object_desired_state(struct json_doc *d, const struct json *object)
{
    struct json *copy = json_copy(d, object);
    object_remove(copy, "apiVersion kind status");
    object_remove(json_get(copy, "metadata"), "uid resourceVersion generation creationTimestamp deletionTimestamp "
                                              "deletionGracePeriodSeconds managedFields selfLink");
    prune_metadata(copy);
    return copy;
}

struct json *object_reborn(struct json_doc *d, const char *resource, const struct json *object)
{
    struct json *copy = object_desired_state(d, object);
    for (struct json_iterator i = json_iterate(json_at(copy, "metadata.finalizers")); json_next(&i);)
        if (list_has("foregroundDeletion orphan customresourcecleanup.apiextensions.k8s.io", json_string(i.value)))
            json_iterator_remove(&i);
    if (rule_of(resource)->renew != NULL)
        rule_of(resource)->renew(copy, object);

    const char *finalizer = rule_of(resource)->finalizer;
    if (finalizer != NULL && object_is_terminating(object) &&
        !json_has(json_at(copy, "metadata.finalizers"), finalizer))
        json_append(json_ensure_array(d, json_get(copy, "metadata"), "finalizers"), json_new_str(d, finalizer));
    prune_metadata(copy);
    return copy;
}

struct json *object_comparable(struct json_doc *d, const struct json *object)
{
    struct json *copy = object_desired_state(d, object);
    (void)json_remove_all(json_at(copy, "metadata.finalizers"), NULL, SLICE(BALANCER_FINALIZER));
    object_remove(
        json_at(copy, "metadata.annotations"),
        "deployment.kubernetes.io/revision deprecated.daemonset.template.generation " REPORT_ANNOTATION
        " keelson.io/load-balancer-node volume.kubernetes.io/selected-node "
        "volume.kubernetes.io/storage-provisioner volume.beta.kubernetes.io/storage-provisioner " KEPT_DATA_ANNOTATION);
    prune_metadata(copy);
    return copy;
}

struct json *object_outline(struct json_doc *d, const struct json *object)
{
    if (object == NULL)
        return NULL;

    SCOPED_DOC struct json_doc *scratch = json_doc_new();
    struct json *outline = json_share(scratch, object);
    object_remove(outline, "data");
    object_remove(json_get(outline, "metadata"), "managedFields");
    object_remove(json_get(outline, "spec"), "containers initContainers template tolerations affinity");
    if (json_at(outline, "status.loadBalancer") == NULL)
        object_remove(outline, "status");

    outline = json_copy(d, outline);
    return outline;
}

/* --- edits --- */

bool object_drop_requests(struct json *before, const struct json *after, const struct json *start)
{
    struct json *maps[] = {before, json_at(before, "metadata.annotations")};
    const struct json *kept[][2] = {{after, start},
                                    {json_at(after, "metadata.annotations"), json_at(start, "metadata.annotations")}};
    bool has_dropped = false;
    for (size_t n = 0; n < ARRAY_LEN(maps) && object_is_equal(json_get(before, "spec"), json_get(after, "spec")); n++)
        for (struct json_iterator i = json_iterate(maps[n]); json_next(&i);)
            if (json_get_slice(kept[n][0], i.key) == NULL && json_get_slice(kept[n][1], i.key) == NULL) {
                json_iterator_remove(&i);
                has_dropped = true;
            }
    prune_metadata(before);
    return has_dropped;
}

void object_set_unfinished(struct json_doc *d, struct json *object, bool is_unfinished)
{
    object_remove(json_at(object, "metadata.labels"), UNFINISHED_LABEL);
    if (is_unfinished)
        json_set_str(d, json_ensure_object(d, object, "metadata.labels"), UNFINISHED_LABEL, "true");
    prune_metadata(object);
}

void object_set_owners(struct json_doc *d, struct json *object, const struct json *owners)
{
    if (json_size(owners) > 0)
        json_set(d, json_ensure_object(d, object, "metadata"), "ownerReferences", json_copy(d, owners));
    else
        object_remove(json_get(object, "metadata"), "ownerReferences");
}

void token_drop(struct json *secret)
{
    object_remove(json_at(secret, "metadata.annotations"), ACCOUNT_UID);
    object_remove(json_get(secret, "data"), "token ca.crt namespace");
    if (json_size(json_get(secret, "data")) == 0)
        object_remove(secret, "data");
}

/* --- differences --- */

static bool is_object(const struct json *v) { return json_type(v) == JSON_OBJECT; }

static bool are_parallel(const struct json *a, const struct json *b)
{
    bool are = json_type(a) == JSON_ARRAY && json_type(b) == JSON_ARRAY && json_size(a) == json_size(b);
    for (struct json_iterator i = json_iterate(a), n = json_iterate(b); are && json_next(&i) && json_next(&n);)
        are = json_get(i.value, "name") != NULL && json_same(json_get(i.value, "name"), json_get(n.value, "name"));
    return are;
}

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
        else if (are_parallel(i.value, changed) && are_parallel(changed, now))
            for (size_t n = 0; n < json_size(now); n++)
                object_revert(d, json_element(now, n), json_element(i.value, n), json_element(changed, n));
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
