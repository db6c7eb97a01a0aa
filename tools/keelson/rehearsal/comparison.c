/* Compares the objects of a copy before and after keelson has run on it; see findings.h.
 *
 * A snapshot ages, so deletions that Kubernetes would also make in time are safe. Every other deletion is not.
 * No pod of the copy starts or stops, so a rollout halts at its first step. All pods of its workload are reported. */
#include "common/base.h"
#include "tools/keelson/rehearsal/findings.h"

#define OWNERS_DEPTH_MAX 8 /* owners can form a cycle */
#define IS_ONE_OF(text, ...) is_one_of(text, (const char *const[]){__VA_ARGS__, NULL})

struct comparison {
    struct findings *findings;
    const struct map *before, *after;
    struct map rolling;     /* the set of the UIDs of workloads that start a rollout */
    struct map terminating; /* the set of the names of namespaces that the source was deleting */
    struct arena texts;
};

static bool is_one_of(struct slice text, const char *const *words)
{
    while (*words != NULL && !slice_is(text, *words))
        words++;
    return *words != NULL;
}

/* Empty for a custom resource, which may have the name of a built-in kind. */
static struct slice builtin_kind(const struct json *o)
{
    struct slice version = json_string_at(o, "apiVersion");
    const struct slice group = slice_cut(&version, '/');
    const bool is_custom = slice_find(group, '.') < group.size && !slice_has_suffix(group, SLICE(".k8s.io"));
    return is_custom ? SLICE("") : json_string_at(o, "kind");
}

static struct slice uid_of(const struct json *o) { return json_string_at(o, "metadata.uid"); }
static bool is_deleting(const struct json *o) { return json_string_at(o, "metadata.deletionTimestamp").size > 0; }

static struct slice name_of(struct comparison *c, const struct json *o)
{
    const struct slice namespace = json_string_at(o, "metadata.namespace"), name = json_string_at(o, "metadata.name");
    return namespace.size == 0 ? name : slice_str(arena_printf(&c->texts, "%s/%.*s", namespace.data, SLICE_ARGS(name)));
}

/* Its controller, or else its first owner, as the source had it. NULL: there is none. */
static const struct json *owner_of(const struct comparison *c, const struct json *o)
{
    const struct json *owners = json_at(o, "metadata.ownerReferences"), *chosen = json_element(owners, 0);
    for (struct json_iterator i = json_iterate(owners); json_next(&i);)
        if (json_bool_at(i.value, "controller", false))
            chosen = i.value;
    return chosen == NULL ? NULL : map_get(c->before, json_string_at(chosen, "uid"));
}

static void report(struct comparison *c, bool is_safe, const char *event, const struct json *o)
{
    const char *reason = arena_printf(&c->texts, "%.*s: %s", SLICE_ARGS(json_string_at(o, "kind")), event);
    findings_add(c->findings, is_safe ? FINDING_CHANGED : FINDING_DISRUPTED, reason, name_of(c, o));
}

/* These describe the CA and the address of the copy. */
static bool is_of_the_copy(struct comparison *c, const struct json *o)
{
    if (IS_ONE_OF(builtin_kind(o), "Service", "Endpoints", "EndpointSlice"))
        return slice_is(name_of(c, o), "default/kubernetes");
    if (slice_is(builtin_kind(o), "ClusterTrustBundle"))
        return slice_is(json_string_at(o, "spec.signerName"), "kubernetes.io/kube-apiserver-serving");
    return slice_is(builtin_kind(o), "ConfigMap") &&
           IS_ONE_OF(json_string_at(o, "metadata.name"), "kube-root-ca.crt", "extension-apiserver-authentication");
}

/* --- deletions --- */

static bool is_deleted(const struct comparison *c, const struct json *o)
{
    const struct json *now = map_get(c->after, uid_of(o));
    return now == NULL || is_deleting(now);
}

static bool has_ended(const struct json *pod)
{
    return IS_ONE_OF(json_string_at(pod, "status.phase"), "Succeeded", "Failed");
}

static bool expires(const struct comparison *c, const struct json *o)
{
    const struct slice kind = builtin_kind(o);
    const struct json *owner = owner_of(c, o);

    if (slice_is(kind, "Pod"))
        return has_ended(o) || json_at(owner, "spec.activeDeadlineSeconds") != NULL;
    if (slice_is(kind, "Job"))
        return json_at(o, "spec.ttlSecondsAfterFinished") != NULL || slice_is(builtin_kind(owner), "CronJob");
    if (slice_is(kind, "Secret"))
        return slice_is(json_string_at(o, "type"), "bootstrap.kubernetes.io/token");
    if (IS_ONE_OF(kind, "ReplicaSet", "ControllerRevision", "EndpointSlice")) /* history, and derived data */
        return owner != NULL && json_int_at(o, "spec.replicas", 0) == 0;
    return IS_ONE_OF(kind, "CertificateSigningRequest", "IPAddress", "PodCertificateRequest");
}

static bool is_routine_deletion(const struct comparison *c, const struct json *o)
{
    const struct slice namespace = json_string_at(o, "metadata.namespace");
    if (namespace.size > 0 && map_get(&c->terminating, namespace) != NULL)
        return true;

    for (int depth = 0; depth < OWNERS_DEPTH_MAX && o != NULL && is_deleted(c, o); depth++, o = owner_of(c, o))
        if (is_deleting(o) || expires(c, o))
            return true;
    return false;
}

/* --- rollouts --- */

static bool is_workload(const struct json *o)
{
    return IS_ONE_OF(builtin_kind(o), "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "ReplicationController");
}

static int64_t outdated_pods(const struct json *workload)
{
    const struct json *status = json_get(workload, "status");
    if (slice_is(builtin_kind(workload), "DaemonSet"))
        return json_int_at(status, "currentNumberScheduled", 0) - json_int_at(status, "updatedNumberScheduled", 0);
    if (slice_is(builtin_kind(workload), "Deployment"))
        return json_int_at(status, "replicas", 0) - json_int_at(status, "updatedReplicas", 0);
    return 0;
}

static void note_rollout(struct comparison *c, const struct json *workload)
{
    if (workload != NULL && !slice_is(json_string_at(workload, "spec.updateStrategy.type"), "OnDelete"))
        (void)map_put(&c->rolling, uid_of(workload), c); /* once is enough */
}

static bool is_replaced(const struct comparison *c, const struct json *o)
{
    if (!slice_is(builtin_kind(o), "Pod") || has_ended(o))
        return false;

    for (int depth = 0; depth < OWNERS_DEPTH_MAX && (o = owner_of(c, o)) != NULL; depth++)
        if (map_get(&c->rolling, uid_of(o)) != NULL)
            return true;
    return false;
}

/* --- changes --- */

static bool differs(const struct json *a, const struct json *b)
{
    return a == NULL || b == NULL ? a != b : !json_equal(a, b);
}

static void list_field(struct slice key, struct buf *out)
{
    if (!IS_ONE_OF(key, "metadata", "resourceVersion", "managedFields", "generation"))
        buf_printf(out, "%s%.*s", out->size > 0 ? ", " : "changed ", SLICE_ARGS(key));
}

static void list_differences(const struct json *was, const struct json *now, struct buf *out)
{
    for (struct json_iterator i = json_iterate(was); json_next(&i);)
        if (differs(i.value, json_get_slice(now, i.key)))
            list_field(i.key, out);

    for (struct json_iterator i = json_iterate(now); json_next(&i);)
        if (json_get_slice(was, i.key) == NULL)
            list_field(i.key, out);
}

/* A StatefulSet also counts a terminating pod as outdated, so its revision decides. */
static bool starts_rollout(const struct json *was, const struct json *now)
{
    if (slice_is(builtin_kind(was), "StatefulSet"))
        return differs(json_at(was, "status.updateRevision"), json_at(now, "status.updateRevision"));
    return outdated_pods(now) > outdated_pods(was);
}

static void see_change(struct comparison *c, const struct json *was, const struct json *now)
{
    SCOPED(buf_release) struct buf fields = {0};
    list_differences(json_get(was, "metadata"), json_get(now, "metadata"), &fields);
    list_differences(was, now, &fields);

    const bool serves = is_workload(was) || slice_is(builtin_kind(was), "Service");
    if (fields.size > 0)
        report(c, !serves || !differs(json_get(was, "spec"), json_get(now, "spec")), fields.data, was);
    if (starts_rollout(was, now))
        note_rollout(c, was);
}

static void see_creation(struct comparison *c, const struct json *o)
{
    const bool is_revision = IS_ONE_OF(builtin_kind(o), "ReplicaSet", "ControllerRevision");
    const struct json *mark =
        json_get(json_at(o, "metadata.annotations"), "storageclass.kubernetes.io/is-default-class");

    report(c, !is_revision && !slice_is(json_string(mark), "true"), "created", o);
    if (is_revision)
        note_rollout(c, owner_of(c, o));
}

/* --- all objects --- */

static void see_present(struct comparison *c, const struct json *now)
{
    const struct json *was = map_get(c->before, uid_of(now));
    if (is_of_the_copy(c, now) || is_deleting(now))
        return;

    if (was == NULL)
        see_creation(c, now);
    else
        see_change(c, was, now);
}

static void see_former(struct comparison *c, const struct json *was)
{
    if (is_of_the_copy(c, was) || is_deleting(was))
        return;

    if (is_replaced(c, was))
        report(c, false, "replaced", was);
    else if (is_deleted(c, was))
        report(c, is_routine_deletion(c, was), "deleted", was);
}

void findings_compare(struct findings *f, const struct map *before, const struct map *after)
{
    struct comparison c = {.findings = f, .before = before, .after = after};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(before, &at)) != NULL;)
        if (slice_is(builtin_kind(e->value), "Namespace") && is_deleting(e->value))
            (void)map_put(&c.terminating, name_of(&c, e->value), &c); /* names are unique */

    for (size_t at = 0; (e = map_next(after, &at)) != NULL;)
        see_present(&c, e->value);
    for (size_t at = 0; (e = map_next(before, &at)) != NULL;)
        see_former(&c, e->value);

    map_release(&c.rolling);
    map_release(&c.terminating);
    arena_clear(&c.texts);
}
