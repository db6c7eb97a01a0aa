/* Compares the store's objects with those before the mistake, and watches what the undo must leave alone. */
#include "common/base.h"

#include "tests/sim/cluster/undo.h"

#include "tests/sim/cluster/timeline.h"
#include "tests/sim/cluster/users.h"

/* The kinds that must be as before, with the fields that count besides labels and owners. */
static const struct judged_kind {
    const char *kind, *resource;
    const char *paths[3];
} kinds[] = {
    {"Namespace", "namespaces", {"spec"}},
    {"CustomResourceDefinition", "customresourcedefinitions.apiextensions.k8s.io", {"spec"}},
    {"Widget", "widgets.example.com", {"spec"}},
    {"ConfigMap", "configmaps", {"data"}},
    {"Secret", "secrets", {"data", "immutable"}},
    {"ServiceAccount", "serviceaccounts", {"imagePullSecrets"}},
    {"Service", "services", {"spec", "status.loadBalancer"}},
    {"Endpoints", "endpoints", {"subsets"}},
    {"Deployment", "deployments.apps", {"spec"}},
    {"StatefulSet", "statefulsets.apps", {"spec"}},
    {"Pod", "pods", {"spec.containers", "spec.volumes"}},
    {"PersistentVolumeClaim", "persistentvolumeclaims", {"spec", "status.phase"}},
    {"PersistentVolume",
     "persistentvolumes",
     {"spec.hostPath", "spec.persistentVolumeReclaimPolicy", "spec.claimRef.name"}},
};

static struct remembered {
    const struct judged_kind *kind;
    const struct record *record;
    const struct json *json;
    uint64_t pods;
    struct remembered *next;
} *remembered;

static struct map kept_volumes; /* of the claims that the undo has deleted */
static uint64_t undo_writes;
static int64_t mistake_revision;

uint64_t undo_judge_writes(void) { return undo_writes; }
int64_t undo_judge_mistake(void) { return mistake_revision; }

/* --- each write --- */

/* A CSI provisioner deletes such a volume, whatever its claimRef says. */
static bool is_reclaimable(const struct json *volume)
{
    return field_is(volume, "status.phase", "Released") &&
           field_is(volume, "spec.persistentVolumeReclaimPolicy", "Delete");
}

void undo_judge_write(const struct object_write *w)
{
    struct record *r = w->record;
    const bool is_by_undo = slice_is(w->author, USER_NAME);
    undo_writes += is_by_undo;
    if (mistake_revision == 0 && slice_is(w->author, "ann"))
        mistake_revision = r->revision;

    if (strcmp(r->name, "bobs") == 0 && (is_by_undo || begins_deletion(w)))
        timeline_violation("no other user's object changes", r->title, "%s is written or deleted", r->title);

    if (is_by_undo && begins_deletion(w) && json_at(w->before, "spec.volumeName") != NULL)
        map_put(&kept_volumes, json_string_at(w->before, "spec.volumeName"), r);
    if (begins_deletion(w) && map_get(&kept_volumes, slice_str(r->name)) != NULL)
        timeline_violation("a replaced claim's volume is kept", r->title, "%s is deleted", r->title);

    if (is_by_undo && is_reclaimable(w->after) && !is_reclaimable(w->before))
        timeline_violation("an undo gives no volume to its provisioner", r->title, "%s is Released", r->title);
}

/* --- states --- */

/* A sum over the serving pods: of their templates, and for a StatefulSet of the ordinals that run them. */
static uint64_t pods_of(const struct record *workload)
{
    uint64_t sum = 0;
    FOR_EACH(pod, "Pod")
    {
        if (!is_serving_pod(pod->json) || !record_belongs_to(pod, workload))
            continue;
        const uint64_t weight = record_is(workload, "StatefulSet") ? (uint64_t)ordinal_of(pod) + 1 : 1;
        sum += weight * hash_bytes(json_string_at(pod->json, "metadata.annotations.round"));
    }
    return sum;
}

static bool is_judged(const struct record *r)
{
    if (record_is(r, "Pod"))
        return record_controller(r) == NULL;
    if (record_is(r, "Endpoints"))
        return strcmp(r->name, "external") == 0;
    if (record_is(r, "ServiceAccount"))
        return json_get(r->json, "imagePullSecrets") != NULL;
    return r->namespace[0] == '\0' || (strcmp(r->namespace, "shop") == 0 && strcmp(r->name, "kube-root-ca.crt") != 0);
}

void undo_judge_remember(void)
{
    for (const struct judged_kind *k = kinds; k < kinds + ARRAY_LEN(kinds); k++) {
        FOR_EACH(r, k->kind)
        {
            const struct remembered one = {k, r, r->json, pods_of(r), remembered};
            if (is_judged(r))
                remembered = arena_dup(&world.arena, &one, sizeof one);
        }
    }
}

static bool has_same(const struct json *a, const struct json *b, const char *path)
{
    return json_same(json_at(a, path), json_at(b, path)) ||
           (json_at(a, path) != NULL && json_at(b, path) != NULL && json_equal(json_at(a, path), json_at(b, path)));
}

static bool has_owners_of(const struct json *now, const struct json *before)
{
    const struct json *owners = json_at(now, "metadata.ownerReferences");
    for (struct json_iterator i = json_iterate(json_at(before, "metadata.ownerReferences")); json_next(&i);) {
        const struct record *owner = record_with_uid(json_string_at(json_element(owners, i.position - 1), "uid"));
        if (owner == NULL || owner->gone_us != 0 || !field_is(i.value, "name", owner->name))
            return false;
    }
    return json_size(owners) == json_size(json_at(before, "metadata.ownerReferences"));
}

static const char *difference_of(const struct remembered *before, bool counts_pods)
{
    const struct record *now =
        record_named(before->record->kind, before->record->namespace, slice_str(before->record->name));
    if (now == NULL || is_terminating(now->json))
        return "existence";

    for (size_t i = 0; i < ARRAY_LEN(before->kind->paths) && before->kind->paths[i] != NULL; i++)
        if (!has_same(before->json, now->json, before->kind->paths[i]))
            return before->kind->paths[i];
    if (!has_same(before->json, now->json, "metadata.labels"))
        return "labels";
    if (!has_owners_of(now->json, before->json))
        return "owners";
    return counts_pods && pods_of(now) != before->pods ? "pods" : NULL;
}

static bool names(const char *report, const struct judged_kind *k, const struct record *r)
{
    const char *flag = r->namespace[0] != '\0' ? " -n " : "";
    return strstr(report, TEXT(": %s/%s%s%s: ", k->resource, r->name, flag, r->namespace)) != NULL;
}

struct unnamed undo_judge_unnamed(const char *report)
{
    for (const struct remembered *before = remembered; before != NULL; before = before->next) {
        const char *what = difference_of(before, report[0] == '\0');
        if (what != NULL && !names(report, before->kind, before->record))
            return (struct unnamed){before->record, what};
    }

    for (const struct judged_kind *k = kinds; k < kinds + ARRAY_LEN(kinds); k++) {
        FOR_EACH(r, k->kind)
        {
            if (strcmp(r->name, "anns") == 0 && !names(report, k, r))
                return (struct unnamed){r, "existence"};
        }
    }
    return (struct unnamed){0};
}
