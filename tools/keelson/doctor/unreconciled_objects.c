/* Finds objects that were stored under a release without their controller, for `keelson status`. It lists those that
 * an upgrade would activate, and for a week afterwards those that it has activated. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/env/http.h"
#include "common/encoding/json.h"
#include "common/kube/client/client.h"
#include "common/kube/cron.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"

#include <stdio.h>

#include "tools/keelson/state/files.h"
#include "tools/keelson/doctor/unreconciled_objects.h"

#define REQUEST_MS 2000
#define PAGES_MAX 20             /* pages of 500 objects, for each kind */
#define NAMES_MAX 10             /* names listed per kind */
#define NEW_US 60000000          /* a controller may not have seen a younger object yet */
#define REPORTED_US 604800000000 /* a week */

struct look {
    struct uv_env *uv;
    struct kube_client *client;
    int64_t now_us;
    struct map first_revisions; /* uid of the owner → int64_t *: when its controller first saw it */
    bool admits;                /* this release of the apiserver enforces admission configuration */
    unsigned row, pages, waiting, begun;
    char *next; /* path of the page after this one */
    struct kube_call call;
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

static void ask(struct look *l);

static void next_row(struct look *l)
{
    report(l, l->waiting, &l->names[0], "idle");
    report(l, l->begun, &l->names[1], "begun");
    l->waiting = l->begun = l->pages = 0;
    buf_reset(&l->names[0]);
    buf_reset(&l->names[1]);
    if (++l->row < ARRAY_LEN(rows))
        ask(l);
    else
        uv_env_stop(l->uv);
}

static void responded(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct look *l = container_of(call, struct look, call);
    struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    (void)why; /* `keelson status` reports stopped processes elsewhere */
    mem_free(l->next);
    l->next = NULL;
    if (strcmp(rows[l->row].path, METRICS) == 0) {
        static const char word[] = "apiserver_webhook_calls_total";
        l->admits = status == 0 && memmem(body.data, body.size, word, strlen(word)) != NULL;
    } else if (status == 0 && json_parse(d, body, &list, NULL) == 0) {
        struct json_iterator items = json_iterate(json_get(list, "items"));
        while (json_next(&items))
            if (l->row == 0)
                take_revision(l, items.value);
            else
                take(l, items.value);
        struct slice token = json_string_at(list, "metadata.continue");
        if (token.size > 0 && ++l->pages < PAGES_MAX) {
            struct buf path = {0};
            buf_printf(&path, "%s?limit=500&continue=", rows[l->row].path);
            http_percent_encode(token, &path);
            l->next = path.data;
        }
    }
    json_doc_free(d);
    if (status != 0 && status != ERR_NOT_FOUND) /* the next request would time out too */
        uv_env_stop(l->uv);
    else if (l->next != NULL)
        ask(l);
    else
        next_row(l);
}

static void ask(struct look *l)
{
    char *path = l->next != NULL ? mem_strdup(l->next) : mem_printf("%s?limit=500", rows[l->row].path);
    l->call = (struct kube_call){.done = responded, .timeout_ms = REQUEST_MS, .gives_up = true};
    kube_get(l->client, &l->call, path);
    mem_free(path);
}

static void closed(void *arg) { uv_env_stop(arg); }

void unreconciled_objects_print(const struct cluster *c, struct buf *out)
{
    char address[64], url[80];
    const char *endpoint = url;
    struct map_entry *e;
    struct tls *admin = cluster_identity(c, "ca", "admin", NULL);
    if (admin == NULL)
        return;
    struct look l = {.uv = uv_env_new("keelson", LOG_ERROR + 1), .out = out};
    uv_env_add_http(l.uv);
    plan_endpoint(c, address, sizeof address);
    (void)snprintf(url, sizeof url, "https://%s", address);
    l.now_us = (int64_t)clock_wall_ms(&uv_env_env(l.uv)->clock) * 1000;
    l.client = kube_client_new(uv_env_env(l.uv),
                               &(struct kube_client_options){
                                   .endpoints = &endpoint, .endpoint_count = 1, .tls = admin, .user_agent = "keelson"});
    ask(&l);
    uv_env_run(l.uv, NULL, NULL);
    kube_client_close(l.client, closed, l.uv);
    uv_env_run(l.uv, NULL, NULL);
    uv_env_free(l.uv);
    tls_unref(admin);
    for (size_t at = 0; (e = map_next(&l.first_revisions, &at)) != NULL;)
        mem_free(e->value);
    map_release(&l.first_revisions);
    buf_release(&l.names[0]);
    buf_release(&l.names[1]);
    mem_free(l.next);
}
