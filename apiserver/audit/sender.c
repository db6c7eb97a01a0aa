/* The audit webhook. One batch is in flight at a time, so events arrive in order. Without events no timer runs.
 *
 *   collecting ──batch is full, or has waited──▶ sending ──2xx, or failed for good──▶ collecting
 *                                                 │   ▲
 *                         a failure that may pass ▼   │
 *                                                pausing */
#include "common/base.h"

#include "apiserver/audit/sender.h"
#include "apiserver/auth/remote/endpoint.h"
#include "common/closing.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/transition.h"

#include <stdlib.h>

#define CALL_MS 30000
#define RESPONSE_BYTES_MAX ((size_t)1024 * 1024)
#define BATCH_BYTES_DEFAULT ((int64_t)10 * 1024 * 1024)
#define PAUSE_MAX_MS 600000U
#define QUIET_MS 10000 /* minimum interval between log lines about lost events */

struct waiting {
    struct list link;
    uint64_t added_ms;
    size_t size;
    char text[] COUNTED_BY(size);
};

/* The values of the label `plugin` in Kubernetes' metric. */
enum loss { LOSS_BUFFER, LOSS_WEBHOOK, LOSS_TRUNCATE, LOSSES };

struct audit_sender {
    struct env *env;
    struct audit_sender_flags flags;
    struct endpoint endpoint;
    enum { COLLECTING, SENDING, PAUSING } state;
    struct list waiting;
    size_t waiting_count, waiting_bytes;
    struct {
        struct buf body;
        size_t count;
        unsigned tries, pause_ms;
    } batch;
    struct http_call http;
    struct http_header headers[ENDPOINT_HEADERS_MAX];
    struct timer next, give_up;
    double interval_ms, earned_ms; /* throttling: the time for one batch, and when those so far are paid for */
    struct metric *lost[LOSSES];
    uint64_t quiet_until_ms;
    struct closing close;
};

void audit_sender_flags_default(struct audit_sender_flags *f)
{
    *f = (struct audit_sender_flags){.mode = "batch",
                                     .version = "audit.k8s.io/v1",
                                     .batches_per_second = "10",
                                     .backoff_ms = 10000,
                                     .wait_ms = 30000,
                                     .buffer_events = 10000,
                                     .batch_events = 400,
                                     .burst = 15,
                                     .event_bytes = (int64_t)100 * 1024,
                                     .batch_bytes = BATCH_BYTES_DEFAULT,
                                     .throttles = true};
}

/* 0 if the text is not a usable rate. */
static double rate_of(const char *text)
{
    char *end = NULL;
    const double rate = strtod(text, &end);
    return *end == '\0' && rate >= 1e-6 && rate <= 1e9 ? rate : 0;
}

int audit_sender_flags_check(const struct audit_sender_flags *f, struct err *reterr)
{
    const struct {
        bool is_wrong;
        const char *message;
    } rules[] = {
        {strcmp(f->mode, "batch") != 0, "mode must be batch: blocking and blocking-strict are not supported"},
        {strcmp(f->version, "audit.k8s.io/v1") != 0, "version must be audit.k8s.io/v1"},
        {f->buffer_events <= 0, "batch-buffer-size must be a positive number"},
        {f->batch_events <= 0, "batch-max-size must be a positive number"},
        {f->throttles && rate_of(f->batches_per_second) <= 0, "batch-throttle-qps must be a positive number"},
        {f->throttles && f->burst <= 0, "batch-throttle-burst must be a positive number"},
        {f->event_bytes <= 0, "truncate-max-event-size must be a positive number"},
        {f->batch_bytes < f->event_bytes,
         "truncate-max-batch-size must be at least --audit-webhook-truncate-max-event-size"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rules); i++)
        if (rules[i].is_wrong)
            return err_set(reterr, ERR_BAD_REQUEST, "--audit-webhook-%s", rules[i].message);
    return 0;
}

static uint64_t now_ms(const struct audit_sender *s) { return clock_monotonic_ms(&s->env->clock); }

static void lose(struct audit_sender *s, enum loss loss, size_t count, const char *why)
{
    metric_add(s->lost[loss], (int64_t)count);
    if (now_ms(s) < s->quiet_until_ms && !s->close.begun)
        return;
    s->quiet_until_ms = now_ms(s) + QUIET_MS;
    log_error(s->env->log, "audit events for the webhook are lost", "count=%zu why=\"%s\"", count, why);
}

static void waiting_free(struct audit_sender *s, struct waiting *w)
{
    s->waiting_count--;
    s->waiting_bytes -= w->size;
    list_remove(&w->link);
    mem_free(w);
}

static void drop_waiting(struct audit_sender *s)
{
    if (s->waiting_count > 0)
        lose(s, LOSS_WEBHOOK, s->waiting_count, "the apiserver is shutting down");
    LIST_FOR_EACH(node, &s->waiting)
    waiting_free(s, container_of(node, struct waiting, link));
}

/* Sets the timer for the next batch. A batch is full by its count, by its bytes, or because the buffer is. */
static void schedule(struct audit_sender *s)
{
    const struct waiting *first = LIST_FIRST(&s->waiting, struct waiting, link);
    if (s->state != COLLECTING || (first == NULL && !s->close.begun))
        return;
    uint64_t due_ms = 0;
    if (!s->close.begun) {
        const bool is_full = s->waiting_count >= (size_t)MIN(s->flags.batch_events, s->flags.buffer_events) ||
                             s->waiting_bytes >= MIN((size_t)s->flags.batch_bytes, AUDIT_SENDER_BYTES_MAX / 2);
        const double allowed_ms = s->earned_ms - (double)(s->flags.burst - 1) * s->interval_ms;
        due_ms = MAX(is_full ? 0 : first->added_ms + s->flags.wait_ms, allowed_ms > 0 ? (uint64_t)allowed_ms : 0);
    }
    const uint64_t now = now_ms(s);
    loop_timer_start(&s->env->loop, &s->next, due_ms > now ? due_ms - now : 0);
}

/* Such a batch would fail again, and hold up the later ones. Other errors can pass, as while a proxy reloads. */
static bool refuses_content(int http_status) { return http_status == 400 || http_status == 413 || http_status == 422; }

static void responded(struct http_call *c, int status, const struct err *why)
{
    struct audit_sender *s = container_of(c, struct audit_sender, http);
    const bool may_pass = status != 0 || (c->http_status > 299 && !refuses_content(c->http_status));
    struct err reason = status != 0 ? *why : (struct err){.code = 0};
    if (status == 0 && (c->http_status < 200 || c->http_status > 299))
        status = err_set(&reason, ERR_UNAVAILABLE, "%s responded with status %d", c->url, c->http_status);
    buf_release(&c->response);
    buf_release(&c->content_type);
    if (may_pass && s->batch.tries < AUDIT_SENDER_TRIES && !s->close.begun) {
        TRANSITION(s->state, FROM(SENDING), PAUSING);
        loop_timer_start(&s->env->loop, &s->next, s->batch.pause_ms);
        s->batch.pause_ms = MIN(s->batch.pause_ms + s->batch.pause_ms / 2, PAUSE_MAX_MS);
        return;
    }
    if (status != 0)
        lose(s, LOSS_WEBHOOK, s->batch.count, reason.message);
    if (status != 0 && s->close.begun)
        drop_waiting(s);
    buf_release(&s->batch.body);
    TRANSITION(s->state, FROM(SENDING), COLLECTING);
    schedule(s);
}

static void batch_make(struct audit_sender *s)
{
    size_t bytes = 0;
    s->batch.count = s->batch.tries = 0;
    s->batch.pause_ms = MIN(s->flags.backoff_ms, PAUSE_MAX_MS);
    s->earned_ms = MAX(s->earned_ms, (double)now_ms(s)) + s->interval_ms;
    buf_append_str(&s->batch.body,
                   "{\"kind\":\"EventList\",\"apiVersion\":\"audit.k8s.io/v1\",\"metadata\":{},\"items\":[");
    LIST_FOR_EACH(node, &s->waiting)
    {
        struct waiting *w = container_of(node, struct waiting, link);
        bytes += w->size;
        if (s->batch.count == (size_t)s->flags.batch_events ||
            (s->batch.count > 0 && bytes > (size_t)s->flags.batch_bytes))
            break;
        buf_append_str(&s->batch.body, s->batch.count++ > 0 ? "," : "");
        buf_append(&s->batch.body, w->text, w->size);
        waiting_free(s, w);
    }
    buf_append_str(&s->batch.body, "]}");
}

static void send_next(struct timer *t)
{
    struct audit_sender *s = container_of(t, struct audit_sender, next);
    if (s->state == COLLECTING && s->waiting_count == 0) {
        const struct closing close = s->close;
        ASSERT(close.begun);
        audit_sender_free(s);
        closing_end(close);
        return;
    }
    if (s->state == COLLECTING)
        batch_make(s);
    TRANSITION(s->state, FROM(COLLECTING, PAUSING), SENDING);
    s->batch.tries++;
    s->http = endpoint_post(&s->endpoint, s->headers, buf_slice(&s->batch.body));
    s->http.timeout_ms = CALL_MS;
    s->http.body_bytes_max = RESPONSE_BYTES_MAX;
    s->http.done = responded;
    http_call_start(&s->env->http, &s->http);
}

static void give_up(struct timer *t)
{
    struct audit_sender *s = container_of(t, struct audit_sender, give_up);
    drop_waiting(s);
    if (s->state == SENDING)
        http_call_cancel(&s->env->http, &s->http);
}

static void enqueue(struct audit_sender *s, struct slice text)
{
    if (s->waiting_count >= (size_t)s->flags.buffer_events || s->waiting_bytes + text.size > AUDIT_SENDER_BYTES_MAX) {
        lose(s, LOSS_BUFFER, 1, "the buffer is full");
        return;
    }
    struct waiting *w = mem_alloc(sizeof *w + text.size);
    w->added_ms = now_ms(s);
    w->size = text.size;
    memcpy(w->text, text.data, text.size);
    list_push_back(&s->waiting, &w->link);
    s->waiting_count++;
    s->waiting_bytes += text.size;
    schedule(s);
}

/* Prints nothing if the event is too deep to parse again. */
static void print_truncated(const struct json *event, struct slice text, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *small = json_new_object(d), *parsed = NULL;
    if (event == NULL && json_parse(d, text, &parsed, NULL) != 0)
        return;
    event = event == NULL ? parsed : event;
    for (struct json_iterator i = json_iterate(event); json_next(&i);)
        if (!slice_is(i.key, "requestObject") && !slice_is(i.key, "responseObject"))
            json_add_slice(d, small, i.key, json_share(d, i.value));
    json_set_str(d, json_ensure_object(d, small, "annotations"), "audit.k8s.io/truncated", "true");
    json_print(small, out);
}

void audit_sender_add(struct audit_sender *s, const struct json *event, struct slice text)
{
    SCOPED(buf_release) struct buf truncated = {0};
    ASSERT(!s->close.begun);
    if (s->flags.truncates && text.size > (size_t)s->flags.event_bytes) {
        print_truncated(event, text, &truncated);
        text = truncated.size > 0 ? buf_slice(&truncated) : text;
    }
    if (s->flags.truncates && text.size > (size_t)s->flags.event_bytes)
        lose(s, LOSS_TRUNCATE, 1, "event is too large even after truncating");
    else
        enqueue(s, text);
}

int audit_sender_new(struct env *env, const struct audit_sender_flags *f, struct audit_sender **ret, struct err *reterr)
{
    struct endpoint endpoint;
    const int code = endpoint_read(f->config_file, &endpoint, reterr);
    if (code != 0)
        return code;
    struct audit_sender *s = NEW(struct audit_sender);
    s->env = env;
    s->flags = *f;
    s->flags.batch_bytes = f->truncates ? f->batch_bytes : BATCH_BYTES_DEFAULT;
    s->endpoint = endpoint;
    s->interval_ms = f->throttles ? 1000 / rate_of(f->batches_per_second) : 0;
    list_init(&s->waiting);
    timer_init(&s->next, send_next);
    timer_init(&s->give_up, give_up);
    *ret = s;
    return 0;
}

void audit_sender_metrics(struct audit_sender *s, struct metrics *m)
{
    static const char *const names[LOSSES] = {[LOSS_BUFFER] = "apiserver_audit_error_total{plugin=\"buffered\"}",
                                              [LOSS_WEBHOOK] = "apiserver_audit_error_total{plugin=\"webhook\"}",
                                              [LOSS_TRUNCATE] = "apiserver_audit_error_total{plugin=\"truncate\"}"};
    for (size_t i = 0; i < LOSSES; i++)
        s->lost[i] = m == NULL ? NULL : metrics_counter(m, names[i], "Audit events that did not reach the webhook.");
}

void audit_sender_close(struct audit_sender *s, void (*closed)(void *arg), void *arg)
{
    closing_begin(&s->close, closed, arg);
    loop_timer_start(&s->env->loop, &s->give_up, AUDIT_SENDER_CLOSE_MS);
    if (s->state != SENDING)
        loop_timer_start(&s->env->loop, &s->next, 0);
}

void audit_sender_free(struct audit_sender *s)
{
    if (s == NULL)
        return;
    ASSERT(s->state == COLLECTING && s->waiting_count == 0);
    loop_timer_stop(&s->env->loop, &s->give_up);
    endpoint_release(&s->endpoint);
    mem_free(s);
}
