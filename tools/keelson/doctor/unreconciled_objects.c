/* Finds objects that were stored under a release without their controller, for `keelson status`. It lists those that
 * an upgrade would activate, and for a week afterwards those that it has activated. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/env/http.h"
#include "common/encoding/json.h"
#include "common/kube/cron.h"
#include "common/map.h"
#include "common/mem.h"
#include "tools/keelson/api/api.h"

#include "tools/keelson/state/files.h"
#include "tools/keelson/doctor/unreconciled_objects.h"

#define REQUEST_MS 2000
#define PAGES_MAX 20             /* pages of 500 objects, for each kind */
#define NAMES_MAX 10             /* names listed per kind */
#define NEW_US 60000000          /* a controller may not have seen a younger object yet */
#define REPORTED_US 604800000000 /* a week */

struct look {
    struct api *api;
    int64_t now_us;
    struct map first_revisions; /* uid of the owner → int64_t *: when its controller first saw it */
    bool admits;                /* this release of the apiserver enforces admission configuration */
    unsigned row, waiting, begun;
    struct buf names[2]; /* for the current row: idle objects, and those activated late */
    struct buf *out;
};

static int64_t time_at(const struct json *o, const char *path)
{
    int64_t us = 0;
    return time_parse(json_string_at(o, path), &us) == 0 ? us : 0;
}

/* --- the time of the first reconcile; 0: not yet, -1: none is needed --- */

static int64_t by_revision(const struct look *l, const struct json *o)
{
    const int64_t *first = map_get(&l->first_revisions, json_string_at(o, "metadata.uid"));
    if (first != NULL)
        return *first;
    return json_get(json_get(o, "status"), "observedGeneration") != NULL ? -1 : 0; /* the first revision is gone */
}

static int64_t job(const struct look *l, const struct json *o)
{
    const bool suspended = json_bool_at(o, "spec.suspend", false);
    const struct json *conditions = json_at(o, "status.conditions");
    (void)l;
    if (suspended || json_at(o, "spec.managedBy") != NULL)
        return -1;
    const int64_t started = time_at(o, "status.startTime");
    return json_size(conditions) > 0 && started == 0 ? -1 : started;
}

static int64_t cron_job(const struct look *l, const struct json *o)
{
    const struct json *since = json_get(json_at(o, "metadata.annotations"), "keelson.io/scheduled-since");
    int64_t us = -1;
    if (time_parse(json_string(since), &us) == 0 || json_bool_at(o, "spec.suspend", false) ||
        json_at(o, "status.lastScheduleTime") != NULL)
        return us;
    const int64_t due_s = cron_job_first_due(o); /* until then its controller leaves no trace */
    return due_s > 0 && due_s < (l->now_us - NEW_US) / 1000000 ? 0 : -1;
}

/* Its conditions show that its controller has seen it, but not when it first did. */
static int64_t autoscaler(const struct look *l, const struct json *o)
{
    (void)l;
    return json_size(json_at(o, "status.conditions")) > 0 ? -1 : 0;
}

static int64_t quota(const struct look *l, const struct json *o)
{
    (void)l;
    return json_at(o, "status.hard") != NULL ? -1 : 0;
}

/* These objects have no status that shows whether they are enforced. */
static int64_t configuration(const struct look *l, const struct json *o)
{
    (void)o;
    return l->admits ? -1 : 0;
}

#define METRICS "/metrics"
#define REGISTRATION "/apis/admissionregistration.k8s.io/v1/"

static const struct {
    const char *kind, *path;
    int64_t (*began)(const struct look *l, const struct json *o);
} rows[] = {
    {NULL, "/apis/apps/v1/controllerrevisions", NULL},
    {"daemonsets", "/apis/apps/v1/daemonsets", by_revision},
    {"statefulsets", "/apis/apps/v1/statefulsets", by_revision},
    {"jobs", "/apis/batch/v1/jobs", job},
    {"cronjobs", "/apis/batch/v1/cronjobs", cron_job},
    {"autoscalers", "/apis/autoscaling/v2/horizontalpodautoscalers", autoscaler},
    {"quotas", "/api/v1/resourcequotas", quota},
    {NULL, METRICS, NULL},
    {"limitranges", "/api/v1/limitranges", configuration},
    {"policies", REGISTRATION "validatingadmissionpolicybindings", configuration},
    {"webhooks", REGISTRATION "mutatingwebhookconfigurations", configuration},
    {"webhooks", REGISTRATION "validatingwebhookconfigurations", configuration},
};

/* --- pages --- */

static void take_revision(struct look *l, const struct json *o)
{
    struct json_iterator owners = json_iterate(json_at(o, "metadata.ownerReferences"));
    int64_t revision = 0;
    if (!json_int(json_get(o, "revision"), &revision) || revision != 1 || !json_next(&owners))
        return;
    int64_t *first = mem_alloc(sizeof *first);
    *first = time_at(o, "metadata.creationTimestamp");
    mem_free(map_put(&l->first_revisions, json_string_at(owners.value, "uid"), first));
}

static void take(struct look *l, const struct json *o)
{
    const int64_t created = time_at(o, "metadata.creationTimestamp"), began = rows[l->row].began(l, o);
    const bool waits = began == 0 && l->now_us - created > NEW_US;
    const bool late = began > created + NEW_US && l->now_us - began < REPORTED_US;
    unsigned *count = waits ? &l->waiting : &l->begun;
    if ((waits || late) && ++*count <= NAMES_MAX)
        buf_printf(&l->names[late], " %.*s%s%.*s", SLICE_ARGS(json_string_at(o, "metadata.namespace")),
                   json_at(o, "metadata.namespace") == NULL ? "" : "/", SLICE_ARGS(json_string_at(o, "metadata.name")));
}

static void report(struct look *l, unsigned count, const struct buf *names, const char *state)
{
    if (count == 0)
        return;
    if (l->out->size == 0)
        buf_printf(l->out, "%-12s %-7s %-8s %s\n", "STORED", "STATE", "OBJECTS", "NAMES");
    buf_printf(l->out, "%-12s %-7s %-7u%.*s%s\n", rows[l->row].kind, state, count, SLICE_ARGS(buf_slice(names)),
               count > NAMES_MAX ? " ..." : "");
}

/* Both return the HTTP status of their last request, or an error. */
static int read_metrics(struct look *l, struct err *why)
{
    struct buf text = {0};
    const int status = api_text(l->api, METRICS, &text, why);
    l->admits = status == 200 && text.size > 0 && strstr(text.data, "apiserver_webhook_calls_total") != NULL;
    buf_release(&text);
    return status;
}

static int read_objects(struct look *l, struct err *why)
{
    struct buf path = {0};
    int status = 0;
    buf_printf(&path, "%s?limit=500", rows[l->row].path);
    for (unsigned pages = 0; path.size > 0 && pages < PAGES_MAX; pages++) {
        struct json_doc *d = json_doc_new();
        struct json *list;
        status = api_request(l->api, "GET", path.data, NULL, d, &list, why);
        for (struct json_iterator i = json_iterate(json_get(list, "items")); json_next(&i);)
            (l->row == 0 ? take_revision : take)(l, i.value);

        buf_reset(&path);
        if (json_string_at(list, "metadata.continue").size > 0) {
            buf_printf(&path, "%s?limit=500&continue=", rows[l->row].path);
            http_percent_encode(json_string_at(list, "metadata.continue"), &path);
        }
        json_doc_free(d);
    }
    buf_release(&path);
    return status;
}

static void end_row(struct look *l)
{
    report(l, l->waiting, &l->names[0], "idle");
    report(l, l->begun, &l->names[1], "begun");
    l->waiting = l->begun = 0;
    buf_reset(&l->names[0]);
    buf_reset(&l->names[1]);
}

void unreconciled_objects_print(const struct cluster *c, struct buf *out)
{
    struct look l = {.api = cluster_api(c, "admin", NULL, REQUEST_MS, NULL), .out = out};
    if (l.api == NULL)
        return;

    l.now_us = (int64_t)clock_wall_ms(api_clock(l.api)) * 1000;
    for (; l.row < ARRAY_LEN(rows); l.row++) {
        struct err why; /* `keelson status` reports stopped processes elsewhere */
        const int status = strcmp(rows[l.row].path, METRICS) == 0 ? read_metrics(&l, &why) : read_objects(&l, &why);
        if (status != 200 && status != 404) /* the next request would time out too */
            break;
        end_row(&l);
    }

    api_close(l.api);
    MAP_RELEASE_WITH(&l.first_revisions, mem_free);
    buf_release(&l.names[0]);
    buf_release(&l.names[1]);
}
