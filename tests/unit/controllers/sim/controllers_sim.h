/* The world of controllers_sim_test.c: what a user sees of each kind, in the order in which the store took it, and how
 * he changes it. Whatever is judged is a `struct subject`, one header each. */
#ifndef TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_H
#define TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_H

#define FIXTURE_TOKENS true
#include "tests/support/api/sim_leaders.h"

#include "common/env/clock.h"
#include "common/map.h"

#define NODES 4      /* n0, n1, …: all but the last one's agents always speak */
#define NODE_CPUS 64 /* room is never what is missing */

enum kind {
    ATTACHMENTS,
    AUTOSCALERS,
    BUDGETS,
    CLAIMS,
    CONFIGMAPS,
    CRONJOBS,
    CSRS,
    DEPLOYMENTS,
    ENDPOINTS,
    JOBS,
    MEMBERS, /* nodes */
    NAMESPACES,
    PODS,
    QUOTAS,
    REPLICASETS,
    REPLICATIONS,
    ROLES,
    SECRETS,
    SERVICES,
    ACCOUNTS,
    SLICES,
    STATEFULSETS,
    VOLUMES,
    KINDS
};

static const char *const paths[KINDS] = {
    [ATTACHMENTS] = "/apis/storage.k8s.io/v1/volumeattachments",
    [AUTOSCALERS] = "/apis/autoscaling/v2/horizontalpodautoscalers",
    [BUDGETS] = "/apis/policy/v1/poddisruptionbudgets",
    [CLAIMS] = "/api/v1/persistentvolumeclaims",
    [CONFIGMAPS] = "/api/v1/configmaps",
    [CRONJOBS] = "/apis/batch/v1/cronjobs",
    [CSRS] = "/apis/certificates.k8s.io/v1/certificatesigningrequests",
    [DEPLOYMENTS] = "/apis/apps/v1/deployments",
    [ENDPOINTS] = "/api/v1/endpoints",
    [JOBS] = "/apis/batch/v1/jobs",
    [MEMBERS] = "/api/v1/nodes",
    [NAMESPACES] = "/api/v1/namespaces",
    [PODS] = "/api/v1/pods",
    [QUOTAS] = "/api/v1/resourcequotas",
    [REPLICASETS] = "/apis/apps/v1/replicasets",
    [REPLICATIONS] = "/api/v1/replicationcontrollers",
    [ROLES] = "/apis/rbac.authorization.k8s.io/v1/clusterroles",
    [SECRETS] = "/api/v1/secrets",
    [SERVICES] = "/api/v1/services",
    [ACCOUNTS] = "/api/v1/serviceaccounts",
    [SLICES] = "/apis/discovery.k8s.io/v1/endpointslices",
    [STATEFULSETS] = "/apis/apps/v1/statefulsets",
    [VOLUMES] = "/api/v1/persistentvolumes",
};

#define CORE "/api/v1/namespaces/default"
#define APPS "/apis/apps/v1/namespaces/default"
#define BATCH "/apis/batch/v1/namespaces/default"

/* An object as the watch has told it. Versions are the store's revisions. */
struct seen {
    struct json_doc *doc, *doc_before;
    const struct json *tree, *before; /* before: NULL when it is new */
    uint64_t placed, going;           /* the versions that first had a node, and a deletionTimestamp; 0: none yet */
    bool gone;                        /* `tree` was its last state */
    int64_t created_us;
    int64_t surplus_until_us; /* of a finished pod: controllers_sim_pods.h */
};

struct world {
    struct sim sim;
    struct client watches[KINDS];
    size_t read[KINDS];
    struct map objects[KINDS];              /* "namespace/name" → struct seen * */
    uint64_t version;                       /* of the newest event */
    uint64_t heartbeat_ms, silent_until_ms; /* of the agent of the last node */
    unsigned round, pod_ips, load;          /* load: millicores that the pods of `busy` share */
    bool finished;                          /* the user has had his last word */
    bool guarded;                           /* all pods with a budget have been ready at once */
    struct map runs;                        /* "cronjob/time" of all Jobs there were */
    int64_t scheduled_until_us;
    char why[512];
};

/* What one or a few controllers do. */
struct subject {
    void (*begin)(struct world *w);  /* what its user makes first; NULL: nothing */
    void (*change)(struct world *w); /* and does now and then; not in the end */
    void (*live)(struct world *w);   /* what other programs do meanwhile; NULL: nothing */
    void (*judge)(struct world *w, enum kind kind, const struct seen *o); /* an event; NULL: nothing */
    void (*finish)(struct world *w);                                      /* the user's last word; NULL: none */
    const char *(*left)(struct world *w); /* why it is not yet as it should be in the end; NULL: it is */
};

/* --- looking --- */

static struct seen *find(struct world *w, enum kind kind, const char *format, ...)
{
    char key[256];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(key, sizeof key, format, args);
    va_end(args);
    return map_get(&w->objects[kind], slice_str(key));
}

/* for (at = 0; (o = next(w, PODS, &at)) != NULL;) */
static struct seen *next(struct world *w, enum kind kind, size_t *at)
{
    struct map_entry *e = map_next(&w->objects[kind], at);
    return e == NULL ? NULL : e->value;
}

static struct slice name_of(const struct seen *o) { return json_string_at(o->tree, "metadata.name"); }
static struct slice namespace_of(const struct seen *o) { return json_string_at(o->tree, "metadata.namespace"); }
static struct slice uid_of(const struct seen *o) { return json_string_at(o->tree, "metadata.uid"); }

static struct slice label_of(const struct seen *o, const char *name)
{
    return json_string(json_get(json_at(o->tree, "metadata.labels"), name));
}

static struct slice annotation_of(const struct seen *o, const char *name)
{
    return json_string(json_get(json_at(o->tree, "metadata.annotations"), name));
}

/* NULL: it has none of that type. */
static const struct json *condition_in(const struct json *tree, const char *type)
{
    struct json_iterator i = json_iterate(json_at(tree, "status.conditions"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "type"), type))
            return i.value;
    return NULL;
}

static bool holds_condition(const struct json *tree, const char *type)
{
    return slice_is(json_string_at(condition_in(tree, type), "status"), "True");
}

static bool ended_in(const struct json *pod)
{
    struct slice phase = json_string_at(pod, "status.phase");
    return slice_is(phase, "Succeeded") || slice_is(phase, "Failed");
}

static bool has_ended(const struct seen *pod) { return ended_in(pod->tree); }

static bool is_ready(const struct seen *pod) { return pod->going == 0 && holds_condition(pod->tree, "Ready"); }

static int64_t now_us(struct world *w) { return clock_wall_ms(&w->sim.f->d.env.clock) * 1000; }

static int64_t time_at(const struct json *tree, const char *path)
{
    int64_t us = 0;
    return time_parse(json_string_at(tree, path), &us) == 0 ? us : 0;
}

/* What `left` says. */
static const char *because(struct world *w, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(w->why, sizeof w->why, format, args);
    va_end(args);
    return w->why;
}

/* --- the user; his requests always arrive --- */

#define post(w, path, ...) must_tell(&(w)->sim, "POST " path, __VA_ARGS__)

/* PATCH or DELETE of what may be gone, or POST of what may be there or not be allowed. */
static int try(struct world *w, const char *body, const char *format, ...)
{
    char line[256];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    int status = tell(&w->sim, line, "%s", body);
    if (status >= 400 && status != 403 && status != 404 && status != 409 && status != 429)
        broken(&w->sim, "%s %s: %d", line, body, status);
    return status;
}

/* Takes in what the watches have told. */
static void read_history(struct world *w);

static bool chance(struct world *w, uint64_t one_in) { return below(&w->sim, one_in) == 0; }

#endif
