/* Calls a webhook and caches its responses.
 *
 *   posted ──2xx──▶ cached ──TTL expires──▶ removed
 *     │ ▲
 *     │ └──pause── 429, 5xx or a closed connection; at most WEBHOOK_TRIES
 *     └──any other result──▶ failed, and not cached */
#include "common/base.h"

#include "apiserver/auth/remote/slow_calls.h"
#include "apiserver/auth/remote/webhook.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/crypto/tls.h"

#include <stdio.h>

_Static_assert(TLS_SHA256_TEXT <= RESPONSE_KEY_MAX, "a question's hash is its key");

struct kept {
    struct list link; /* in order of arrival */
    struct answer *answer;
    uint64_t until_ms; /* 0: not received yet */
};

struct question {
    struct http_call http;
    struct webhook *webhook;
    struct kept *kept;
    struct list link;
    struct timer again;
    struct buf body;
    struct http_header headers[ENDPOINT_HEADERS_MAX];
    unsigned tries, pause_ms;
    uint64_t began_ms;
};

struct webhook {
    struct env *env;
    struct webhook_options options;
    struct map by_key; /* review → struct kept */
    struct list kept, questions;
    struct metric *responded, *failed, *found;
    bool closing;
};

static struct metric *counter(const struct webhook_options *o, const char *what, const char *help)
{
    char name[384];
    (void)snprintf(name, sizeof name, "apiserver_webhook_%s_total{webhook=\"%s\"}", what,
                   o->name); /* a name has at most 253 bytes */
    return metrics_counter(o->metrics, name, help);
}

struct webhook *webhook_new(struct env *env, const struct webhook_options *o)
{
    struct webhook *w = NEW(struct webhook);
    w->env = env;
    w->options = *o;
    w->responded = counter(o, "answers", "Responses from authentication and authorization webhooks.");
    w->failed = counter(o, "failures", "Calls to authentication and authorization webhooks that failed.");
    w->found = counter(o, "kept", "Authentication and authorization reviews that were served from the cache.");
    list_init(&w->kept);
    list_init(&w->questions);
    return w;
}

static void forget(struct webhook *w, struct kept *k)
{
    (void)map_remove(&w->by_key, slice_str(k->answer->key)); /* it exists */
    list_remove(&k->link);
    answer_unref(k->answer);
    mem_free(k);
}

bool webhook_open(const struct webhook *w) { return w != NULL && !list_empty(&w->questions); }

void webhook_free(struct webhook *w)
{
    if (w == NULL)
        return;
    ASSERT(list_empty(&w->questions));
    LIST_FOR_EACH(node, &w->kept)
    forget(w, container_of(node, struct kept, link));
    map_release(&w->by_key);
    mem_free(w);
}

static void question_over(struct question *q)
{
    struct webhook *w = q->webhook;
    struct kept *k = q->kept;
    struct answer *a = answer_ref(k->answer);
    loop_timer_stop(&w->env->loop, &q->again);
    list_remove(&q->link);
    buf_release(&q->http.response);
    buf_release(&q->http.content_type);
    buf_release(&q->body);
    mem_free(q);
    if (k->until_ms <= clock_monotonic_ms(&w->env->clock)) /* it failed, or is not cached */
        forget(w, k); /* current waiters get the result; later requests call again */
    answer_come(a);
    answer_unref(a);
    if (w->closing && !webhook_open(w))
        w->options.idle(w->options.arg);
}

/* Takes the returned review as JSON. Its status selects the cache TTL. */
static int take(struct question *q, struct err *reterr)
{
    struct webhook *w = q->webhook;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *review = NULL;
    int code = json_parse(d, buf_slice(&q->http.response), &review, reterr);
    if (code == 0 && json_type(json_get(review, "status")) != JSON_OBJECT)
        code = err_set(reterr, ERR_BAD_REQUEST, "the response has no status");
    if (code == 0) {
        unsigned keep = json_bool_at(review, w->options.says_yes, false) ? w->options.yes_ms : w->options.no_ms;
        q->kept->until_ms = clock_monotonic_ms(&w->env->clock) + keep;
        buf_append_slice(&q->kept->answer->text, buf_slice(&q->http.response));
    }
    return code;
}

static int take_text(struct question *q)
{
    q->kept->until_ms = clock_monotonic_ms(&q->webhook->env->clock) + q->webhook->options.yes_ms;
    buf_append_slice(&q->kept->answer->text, buf_slice(&q->http.response));
    return 0;
}

static void make_fetch(struct question *q)
{
    const struct slice authorization = slice_from(buf_slice(&q->body), strlen(q->body.data) + 1);
    q->headers[0] = (struct http_header){SLICE("Authorization"), authorization};
    q->http.header_count = authorization.size > 0;
    q->http.method = "GET";
    q->http.url = q->body.data;
    q->http.body = SLICE("");
}

static void send(struct question *q)
{
    q->tries++;
    q->began_ms = clock_monotonic_ms(&q->webhook->env->clock);
    buf_reset(&q->http.response);
    http_call_start(&q->webhook->env->http, &q->http);
}

static void send_again(struct timer *t) { send(container_of(t, struct question, again)); }

static bool is_worth_another(const struct question *q, int status)
{
    int http = q->http.http_status;
    return !q->webhook->closing && q->tries < WEBHOOK_TRIES &&
           (status == ERR_EOF || (status == 0 && (http == 429 || http >= 500)));
}

static void responded(struct http_call *c, int status, const struct err *why)
{
    struct question *q = container_of(c, struct question, http);
    struct webhook *w = q->webhook;
    struct err reason = {.code = 0};
    slow_calls_note(w->env, w->options.metrics, slice_str(w->options.name), q->began_ms);
    if (is_worth_another(q, status)) {
        loop_timer_start(&w->env->loop, &q->again, q->pause_ms);
        q->pause_ms += q->pause_ms / 2;
        return;
    }
    if (status != 0)
        reason = *why;
    else if (c->http_status < 200 || c->http_status > 299)
        status = err_set(&reason, ERR_UNAVAILABLE, "%s responded with status %d", c->url, c->http_status);
    else
        status = w->options.only_fetches ? take_text(q) : take(q, &reason);
    metric_add(status == 0 ? w->responded : w->failed, 1);
    if (status != 0)
        buf_append_str(&q->kept->answer->why, reason.message);
    if (status != 0 && !w->closing)
        log_warn(w->env->log, "a webhook call failed", "webhook=%s why=\"%s\"", w->options.name, reason.message);
    question_over(q);
}

static void ask(struct webhook *w, struct kept *k, struct slice review)
{
    struct question *q = NEW(struct question);
    q->webhook = w;
    q->kept = k;
    q->pause_ms = WEBHOOK_AGAIN_MS;
    timer_init(&q->again, send_again);
    buf_append_slice(&q->body, review);
    q->http = endpoint_post(w->options.endpoint, q->headers, buf_slice(&q->body));
    if (w->options.only_fetches)
        make_fetch(q);
    q->http.timeout_ms = w->options.timeout_ms;
    q->http.body_bytes_max = WEBHOOK_RESPONSE_BYTES_MAX;
    q->http.done = responded;
    list_push_back(&w->questions, &q->link);
    send(q);
}

void webhook_close(struct webhook *w)
{
    if (w == NULL)
        return;
    w->closing = true;
    LIST_FOR_EACH(node, &w->questions)
    {
        struct question *q = container_of(node, struct question, link);
        if (timer_armed(&q->again))
            question_over(q);
        else
            http_call_cancel(&w->env->http, &q->http);
    }
}

/* Evicts the oldest responses. Calls in flight stay; the requests that wait for them limit their number. */
static void evict_oldest(struct webhook *w)
{
    LIST_FOR_EACH(node, &w->kept)
    {
        struct kept *k = container_of(node, struct kept, link);
        if (w->by_key.size < WEBHOOK_RESPONSES_MAX)
            return;
        if (k->answer->here)
            forget(w, k);
    }
}

static struct kept *kept_new(struct webhook *w, const char key[TLS_SHA256_TEXT])
{
    struct kept *k = NEW(struct kept);
    evict_oldest(w);
    k->answer = answer_new(key);
    (void)map_put(&w->by_key, slice_str(k->answer->key), k); /* nothing was there */
    list_push_back(&w->kept, &k->link);
    return k;
}

const struct answer *webhook_ask(struct webhook *w, struct slice review, struct pending_webhooks *asked)
{
    char key[TLS_SHA256_TEXT];
    if (asked == NULL)
        return NULL;
    asked->is_cut |= w->closing;
    if (w->closing)
        return NULL;
    struct buf question = {0};
    buf_append_be32(&question, w->options.serial);
    buf_append_slice(&question, review);
    tls_sha256_text(buf_slice(&question), key);
    buf_release(&question);
    /* A response that the request waited for stays valid for it, even with a short TTL. */
    const struct answer *own = pending_webhooks_find(asked, key);
    if (own != NULL)
        return own;
    struct kept *k = map_get(&w->by_key, slice_str(key));
    if (k != NULL && k->answer->here && clock_monotonic_ms(&w->env->clock) >= k->until_ms) {
        forget(w, k);
        k = NULL;
    }
    if (k != NULL && k->answer->here)
        metric_add(w->found, 1);
    if (k == NULL && asked->count < PENDING_WEBHOOKS_MAX) {
        k = kept_new(w, key);
        ask(w, k, review);
    }
    const bool is_added = k != NULL && pending_webhooks_add(asked, k->answer);
    asked->is_cut |= !is_added;
    return is_added && k->answer->here ? k->answer : NULL;
}
