/* Writes events and pod conditions; see report.h. */
#include "common/base.h"

#include "common/kube/client/deletion.h"
#include "common/kube/client/workqueue_metrics.h"
#include "common/kube/condition.h"
#include "common/kube/decision.h"
#include "common/kube/event.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "scheduler/cycle/snapshot.h"
#include "scheduler/loop/report.h"
#include "scheduler/loop/write.h"

#include <inttypes.h>

/* So many preemptions bypass the client's queue, as a Lease does. Behind slow events, a victim's condition would
 * expire before its deletion. */
#define URGENT_VICTIMS_MAX 16

struct report {
    struct reporter *reporter;
    struct kube_call call;
    struct list link, turn; /* turn: in the reporter's `patient`, or unlinked */
    bool patient;           /* it was started from that queue */
    bool of_claim;          /* a write of PostFilter */
    char *deletes;          /* the path of a victim to delete afterwards; NULL: none */
    char *uid;              /* the victim's */
    char *key;              /* the pod for `failed`; NULL: none */
    char *pending;          /* the UID of a pod that gets its condition; NULL: none */
    char *creates, *event;  /* path and text to re-create an expired event; NULL: none */
};

void reporter_init(struct reporter *r, struct env *env, struct kube_client *client, void (*idle)(void *arg), void *arg)
{
    *r = (struct reporter){.env = env, .client = client, .idle = idle, .arg = arg};
    list_init(&r->open);
    list_init(&r->patient);
}

static void reported(struct kube_call *call, int status, struct slice body, const struct err *why);

static void delete_victim(struct report *report)
{
    SCOPED_TEXT char *path = report->deletes;
    const struct kube_deletion deletion = {.uid = report->uid, .exception = "a pod keeps its priority and its node"};
    report->deletes = NULL;
    report->call = (struct kube_call){.done = reported, .is_urgent = report->call.is_urgent};
    kube_deletion_send(report->reporter->client, &report->call, path, &deletion);
}

static void create_event(struct report *report)
{
    SCOPED_TEXT char *path = report->creates;
    report->creates = NULL;
    report->call = (struct kube_call){.done = reported};
    kube_create(report->reporter->client, &report->call, path, slice_str(report->event));
}

static void begin_patient(struct reporter *r)
{
    const size_t beyond = r->patient_count - MIN(r->patient_count, (size_t)REPORT_PATIENT_KEPT);
    const size_t usual = r->pods->depth + r->pods->active == 0 ? REPORT_PATIENT_IDLE : REPORT_PATIENT_MAX;
    while (!list_empty(&r->patient) && r->patient_active < usual + beyond / 16) {
        struct report *next = LIST_FIRST(&r->patient, struct report, turn);
        list_remove(&next->turn);
        next->patient = true;
        r->patient_count--;
        r->patient_active++;
        create_event(next);
    }
}

static void report_free(struct report *report)
{
    struct map *victims = &report->reporter->victims;
    if (report->uid != NULL)
        map_remove(victims, slice_str(report->uid));
    if (victims->size == 0)
        map_release(victims);

    struct map *conditions = &report->reporter->conditions;
    if (report->pending != NULL)
        map_count(conditions, slice_str(report->pending), false);
    if (conditions->size == 0)
        map_release(conditions);

    list_remove(&report->link);
    list_remove(&report->turn);
    mem_free(report->deletes);
    mem_free(report->uid);
    mem_free(report->key);
    mem_free(report->pending);
    mem_free(report->creates);
    mem_free(report->event);
    mem_free(report);
}

/* Queued reports are dropped. */
void reporter_cancel(struct reporter *r)
{
    while (!list_empty(&r->patient))
        report_free(LIST_FIRST(&r->patient, struct report, turn));
    r->patient_count = 0;
    LIST_FOR_EACH(node, &r->open)
    kube_cancel(r->client, &container_of(node, struct report, link)->call);
}

static void reported(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct report *report = container_of(call, struct report, call);
    struct reporter *r = report->reporter;
    (void)body;
    if (report->creates != NULL && status == ERR_NOT_FOUND) {
        create_event(report);
        return;
    }
    if (status != 0 && status != ERR_CANCELED && status != ERR_NOT_FOUND &&
        !((report->of_claim || report->pending != NULL) && status == ERR_CONFLICT))
        log_warn(r->env->log,
                 report->of_claim ? "cannot release a resource claim" : "cannot write an event or pod status",
                 "reason=\"%s\"", why->message);
    if (report->deletes != NULL && status == 0) {
        delete_victim(report);
        return;
    }
    if (report->key != NULL && status != 0 && status != ERR_CANCELED && status != ERR_NOT_FOUND)
        r->failed(r->arg, slice_str(report->key), status);
    r->patient_active -= report->patient;
    report_free(report);
    begin_patient(r);
    if (list_empty(&r->open))
        r->idle(r->arg);
}

static struct report *begin_report(struct reporter *r)
{
    struct report *report = NEW(struct report);
    report->reporter = r;
    report->call.done = reported;
    list_init(&report->turn);
    list_push_back(&r->open, &report->link);
    return report;
}

static struct kube_call *begin(struct reporter *r) { return &begin_report(r)->call; }

/* A condition of a pod, as a patch of its status. */
static struct json *condition_patch(struct reporter *r, struct json_doc *d, const struct object *pod, const char *type,
                                    const char *status, const char *reason, const char *message)
{
    struct json *patch = json_new_object(d);
    json_set_str(d, json_ensure_object(d, patch, "metadata"), "uid", pod->uid); /* a new pod may have its name */
    condition_observe(d,
                      condition_set(d, json_ensure_object(d, patch, "status"), type, status, reason, message,
                                    clock_wall_ms(&r->env->clock) * 1000),
                      pod);
    return patch;
}

static void send_patch(struct reporter *r, struct kube_call *call, const struct object *pod, const struct json *patch)
{
    SCOPED(buf_release) struct buf text = {0};
    json_print(patch, &text);
    SCOPED_TEXT char *path =
        kube_path("/api/v1/namespaces/%.*s/pods/%.*s/status", SLICE_ARGS(pod->namespace), SLICE_ARGS(pod->name));
    kube_patch(r->client, call, path, KUBE_PATCH_STRATEGIC, buf_slice(&text));
}

/* A stub with the fields of a pod that events and paths need. */
static struct object *named(const struct placed_pod *p, struct slice scheduler)
{
    struct slice name = slice_str(p->key), namespace = slice_cut(&name, '/');
    struct object *ret = NULL;
    SCOPED(buf_release) struct buf text = {0};
    buf_append_str(&text, "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"namespace\":");
    json_print_string(namespace, &text);
    buf_append_str(&text, ",\"name\":");
    json_print_string(name, &text);
    buf_append_str(&text, ",\"uid\":");
    json_print_string(slice_str(p->uid), &text);
    buf_printf(&text, ",\"resourceVersion\":\"%" PRIu64 "\",\"generation\":%" PRId64 "}", p->version, p->generation);
    buf_append_str(&text, ",\"spec\":{\"schedulerName\":");
    json_print_string(scheduler, &text);
    buf_append_str(&text, "}}");
    const int rv = object_new(buf_slice(&text), &ret, NULL);
    ASSERT(rv == 0); /* object_new has accepted these values before */
    return ret;
}

void report_writes(struct reporter *r, const struct api_writes *writes)
{
    for (size_t i = 0; i < writes->count; i++) {
        struct report *report = begin_report(r);
        report->of_claim = true;
        write_send(r->client, &report->call, &writes->all[i]);
    }
}

void report_preempted(struct reporter *r, const struct placed_pod *placed, const struct object *by, const char *node)
{
    if (map_get(&r->victims, slice_str(placed->uid)) != NULL)
        return;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct slice scheduler = storage_text(by, "spec.schedulerName");
    struct object *victim = named(placed, scheduler);
    SCOPED_TEXT char *message =
        mem_printf("%.*s: preempting to accommodate a higher priority pod", SLICE_ARGS(scheduler));
    struct report *report = begin_report(r);
    SCOPED_TEXT char *text = mem_printf("Preempted by pod %s on node %s", by->uid, node);
    report->deletes =
        kube_path("/api/v1/namespaces/%.*s/pods/%.*s", SLICE_ARGS(victim->namespace), SLICE_ARGS(victim->name));
    report->uid = mem_strdup(placed->uid);
    report->key = mem_strdup(placed->key);
    map_put(&r->victims, slice_str(report->uid), report);
    report->call.is_urgent = r->victims.size <= URGENT_VICTIMS_MAX;
    report_event(r, victim, "Normal", "Preempted", text, NULL);
    struct json *patch = condition_patch(r, d, victim, "DisruptionTarget", "True", "PreemptionByScheduler", message);
    send_patch(r, &report->call, victim, patch);
    object_unref(victim);
}

static struct json *new_event(struct json_doc *d, const struct json *tree, const struct event_facts *facts,
                              const char *decision)
{
    struct event_facts own = *facts;
    own.component = json_string_at(tree, "spec.schedulerName").data;
    struct json *event = event_new(d, tree, &own);
    if (decision != NULL)
        json_set_str(d, json_ensure_object(d, event, "metadata.annotations"), SCHEDULER_DECISION, decision);
    return event;
}

static struct event_facts facts_now(const struct reporter *r, const char *type, const char *reason, const char *message)
{
    return (struct event_facts){
        .type = type,
        .reason = reason,
        .message = message,
        .wall_us = clock_wall_ms(&r->env->clock) * 1000,
        .salt = random_below(&r->env->random, 1000),
    };
}

static void send_event(struct reporter *r, const struct object *pod, const struct event_facts *facts,
                       const char *decision)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {0};
    json_print(new_event(d, object_tree(pod, d), facts, decision), &text);
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%.*s/events", SLICE_ARGS(pod->namespace));
    kube_create(r->client, begin(r), path, buf_slice(&text));
}

void report_event(struct reporter *r, const struct object *pod, const char *type, const char *reason,
                  const char *message, const char *decision)
{
    const struct event_facts facts = facts_now(r, type, reason, message);
    send_event(r, pod, &facts, decision);
}

void report_scheduled(struct reporter *r, const struct pod_info *pod, const char *message, const char *decision)
{
    const struct event_facts facts = facts_now(r, "Normal", "Scheduled", message);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct buf text = {0};
    struct report *report = begin_report(r);
    json_print(new_event(d, pod->tree, &facts, decision), &text);
    report->event = mem_slice_dup(buf_slice(&text)); /* an exact copy, because thousands may wait */
    buf_release(&text);
    report->creates = kube_path("/api/v1/namespaces/%.*s/events", SLICE_ARGS(pod->namespace));
    list_push_back(&r->patient, &report->turn);
    r->patient_count++;
    begin_patient(r);
}

void report_waiting(struct reporter *r, const struct object *pod, const char *message, const char *decision,
                    struct told *told)
{
    const struct event_facts facts = facts_now(r, "Warning", "FailedScheduling", message);
    const uint64_t now_ms = clock_monotonic_ms(&r->env->clock);
    send_event(r, pod, &facts, decision);
    *told = (struct told){.first_us = facts.wall_us,
                          .salt = facts.salt,
                          .looked_ms = now_ms,
                          .written_ms = now_ms,
                          .hash = hash_bytes(slice_str(decision)),
                          .times = 1};
}

bool report_may_be_old(const struct reporter *r, const struct told *told)
{
    const uint64_t now_ms = clock_monotonic_ms(&r->env->clock);
    return told->times > 0 && now_ms - told->looked_ms >= REPORT_AGAIN_MS &&
           rate_limit_allows(&r->updates, now_ms, REPORT_SHARE_MS, REPORT_AGAIN_MS / REPORT_SHARE_MS);
}

/* Patches the existing event, or re-creates it if it has expired. */
void report_waiting_still(struct reporter *r, const struct object *pod, const char *message, const char *decision,
                          struct told *told)
{
    const uint64_t now_ms = clock_monotonic_ms(&r->env->clock), hash = hash_bytes(slice_str(decision));
    struct event_facts facts = facts_now(r, "Warning", "FailedScheduling", message);
    char now[TIME_TEXT_MAX];
    struct buf text = {0}, whole = {0};
    told->looked_ms = now_ms;
    if (hash == told->hash && now_ms - told->written_ms < REPORT_KEEP_MS)
        return;
    rate_limit_count(&r->updates, now_ms, REPORT_SHARE_MS);
    told->written_ms = now_ms;
    told->hash = hash;
    told->times++;
    time_format(facts.wall_us, 0, now);
    facts.wall_us = told->first_us;
    facts.salt = told->salt;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *event = new_event(d, object_tree(pod, d), &facts, decision), *patch = json_new_object(d);
    json_set_str(d, event, "lastTimestamp", now);
    json_set_int(d, event, "count", told->times);
    json_set_str(d, json_ensure_object(d, patch, "metadata.annotations"), SCHEDULER_DECISION, decision);
    json_set_str(d, patch, "lastTimestamp", now);
    json_set_int(d, patch, "count", told->times);
    json_print(event, &whole);
    json_print(patch, &text);
    struct report *report = begin_report(r);
    report->creates = kube_path("/api/v1/namespaces/%.*s/events", SLICE_ARGS(pod->namespace));
    report->event = whole.data;
    SCOPED_TEXT char *path = mem_printf("%s/%.*s", report->creates, SLICE_ARGS(json_string_at(event, "metadata.name")));
    kube_patch(r->client, &report->call, path, KUBE_PATCH_MERGE, buf_slice(&text));
    buf_release(&text);
}

void report_unschedulable(struct reporter *r, const struct object *pod, const char *reason, const char *message,
                          const char *nominated)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *patch = condition_patch(r, d, pod, "PodScheduled", "False", reason, message);
    struct json *status = json_get(patch, "status");
    json_set_str(d, json_get(patch, "metadata"), "resourceVersion", pod->resource_version);
    json_set(d, status, "nominatedNodeName", nominated != NULL ? json_new_str(d, nominated) : json_new_null(d));

    const struct json *before = condition_find(json_get(object_tree(pod, d), "status"), "PodScheduled");
    if (slice_is(json_string_at(before, "status"), "False") && json_string_at(before, "lastTransitionTime").size > 0)
        json_remove(condition_find(status, "PodScheduled"), "lastTransitionTime");

    struct report *report = begin_report(r);
    report->pending = mem_strdup(pod->uid);
    report->key = mem_strdup(pod->key);
    map_count(&r->conditions, slice_str(pod->uid), true);
    send_patch(r, &report->call, pod, patch);
}

bool report_is_shown(const struct json *pod, const char *message, const char *nominated)
{
    const struct json *status = json_get(pod, "status"), *condition = condition_find(status, "PodScheduled");
    return slice_is(json_string_at(condition, "message"), message) &&
           json_int_at(condition, "observedGeneration", INT64_MAX) >= json_int_at(pod, "metadata.generation", 0) &&
           slice_is(json_string_at(status, "nominatedNodeName"), nominated != NULL ? nominated : "");
}

bool report_is_open(const struct reporter *r, const struct object *pod)
{
    return map_counted(&r->conditions, slice_str(pod->uid)) > 0;
}
