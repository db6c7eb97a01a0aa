/* Calls admission webhooks as stages of a write: mutating ones in sequence, validating ones in parallel.
 *
 *   list ──▶ call ──response──▶ next call … ──last──▶ done
 *              └──denied, or failed with failurePolicy Fail──▶ the request fails
 *
 * A webhook with reinvocationPolicy IfNeeded is called once more if a later one has changed the object. */
#include "common/base.h"

#include "apiserver/proxy/webhook_server.h"
#include "apiserver/verbs/admission/webhook.h"
#include "apiserver/write/write.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

#include <stdio.h>

#define HOOKS_MAX 1000

struct hook {
    const struct json *config; /* one of `webhooks` */
    bool again;                /* this is its reinvocation */
    size_t seen;               /* the object's change count after its response */
};

struct hooks {
    bool mutating;
    struct hook *list;
    size_t count, next, changes, pending;
};

/* One call in flight. It may outlive the client's connection. */
struct hook_call {
    struct http_call http;
    struct list link; /* of api->hook_calls */
    struct api_request *request;
    struct hook *hook;
    const struct kind *as;
    char uid[UUID_TEXT_SIZE];
    struct webhook_server server;
    struct buf body;
    uint64_t began_ms;
};

static struct slice name_of(const struct hook *h) { return json_string_at(h->config, "name"); }
static bool tolerates_failure(const struct hook *h)
{
    return slice_is(json_string_at(h->config, "failurePolicy"), "Ignore");
}

static void call_free(struct hook_call *c)
{
    list_remove(&c->link);
    webhook_server_release(&c->server);
    buf_release(&c->body);
    buf_release(&c->http.response);
    buf_release(&c->http.content_type);
    mem_free(c);
}

void webhooks_cancel(struct apiserver *a)
{
    LIST_FOR_EACH(node, &a->hook_calls)
    http_call_cancel(&a->env->http, &container_of(node, struct hook_call, link)->http);
}

/* --- what it says --- */

static struct api_request *call_over(struct hook_call *c)
{
    struct api_request *r = c->request;
    r->write->hooks->pending--;
    call_free(c);
    return r;
}

/* Returns 0, or the error that rejects the request. */
static int take_response(struct api_request *r, struct hook *h, const struct kind *as, const struct webhook_response *a)
{
    struct write *w = r->write;
    struct json_iterator i = json_iterate(a->warnings);
    while (json_next(&i))
        if (json_string(i.value).size > 0)
            strict_note(&r->notes, mem_slice_dup(json_string(i.value)));
    if (!a->allowed)
        return webhook_refuses(name_of(h), a, &r->failure);
    bool changed = false;
    if (a->patch != NULL && w->hooks->mutating && w->result.draft != NULL && r->failure.code == 0) {
        struct review q;
        review_make(r, &q);
        int code = webhook_patch(&q, w->unstored != NULL ? w->unstored : as, name_of(h), a->patch, &w->result.draft,
                                 &changed, &r->failure);
        if (code != 0)
            return code;
    }
    w->hooks->changes += changed;
    h->seen = w->hooks->changes;
    return 0;
}

static void note_failure(struct api_request *r, const struct hook *h, const char *why)
{
    log_info(r->api->env->log, "webhook failed", "webhook=%.*s why=\"%s\"", SLICE_ARGS(name_of(h)), why);
    if (!tolerates_failure(h))
        webhook_failed(name_of(h), why, &r->failure);
}

static void responded(struct http_call *http, int status, const struct err *why)
{
    struct hook_call *c = container_of(http, struct hook_call, http);
    struct api_request *r = c->request;
    struct webhook_response a;
    struct err bad;
    if (r->x != NULL) {
        struct buf text = {0};
        buf_append_str(&text, "failed to call webhook: ");
        if (status != 0)
            webhook_server_failure(&c->server, why, &text);
        else if ((status = webhook_response_read(r->doc, http->http_status, buf_slice(&http->response), c->uid, &a,
                                                 &bad)) != 0)
            buf_append_str(&text, bad.message);
        if (status == 0)
            (void)take_response(r, c->hook, c->as, &a); /* a denial is recorded in r->failure */
        else
            note_failure(r, c->hook, text.data);
        buf_release(&text);
    }
    const uint64_t waited_ms = clock_monotonic_ms(&r->api->env->clock) - c->began_ms;
    call_over(c);
    if (r->x != NULL && r->write->hooks->pending == 0) {
        r->excused_ms += waited_ms; /* for parallel calls, only the last to complete */
        write_repeat(r);
    }
    request_let_go(r);
}

/* --- calls --- */

/* False: no call was started, and the error is recorded. */
static bool call(struct api_request *r, const struct review *q, struct hook *h, const struct kind *as)
{
    struct hook_call *c = NEW(struct hook_call);
    struct err why;
    list_init(&c->link);
    list_push_back(&r->api->hook_calls, &c->link);
    c->request = r;
    c->hook = h;
    c->as = as;
    unsigned timeout_s = (unsigned)json_int_at(h->config, "timeoutSeconds", 10);
    if (webhook_server_find(r->api, json_get(h->config, "clientConfig"), timeout_s, &c->server, &why) != 0) {
        struct buf text = {0};
        buf_append_str(&text, "failed to call webhook: ");
        webhook_server_failure(&c->server, &why, &text);
        if (why.code != ERR_UNAVAILABLE || !webhook_spares_own_pod(r, h->config))
            note_failure(r, h, text.data);
        buf_release(&text);
        call_free(c);
        return false;
    }
    random_uuid(&r->api->env->random, c->uid);
    webhook_question(q, as, c->uid, &c->body);
    webhook_server_call(&c->server, buf_slice(&c->body), timeout_s, &c->http);
    c->http.body_bytes_max = WEBHOOK_RESPONSE_MAX;
    c->http.done = responded;
    c->began_ms = clock_monotonic_ms(&r->api->env->clock);
    r->ops++;
    r->write->hooks->pending++;
    metric_add(r->api->count.webhooks, 1);
    http_call_start(&r->api->env->http, &c->http);
    return true;
}

/* Does the webhook match? An error in its conditions may fail the request. */
static bool wanted(struct api_request *r, const struct review *q, const struct hook *h, const struct kind **ret_as)
{
    const struct json *conditions = json_get(h->config, "matchConditions");
    struct slice effects = json_string_at(h->config, "sideEffects");
    struct buf why = {0};
    if (!review_matches(q, h->config, "rules", ret_as))
        return false;
    enum conditions met = CONDITIONS_HOLD;
    if (json_size(conditions) > 0) {
        struct evaluation e;
        evaluation_begin(&e, q, *ret_as, NULL);
        met = review_conditions(&e, conditions, &why);
        evaluation_end(&e);
    }
    if (met == CONDITIONS_ERROR)
        note_failure(r, h, why.data);
    buf_release(&why);
    if (met == CONDITIONS_HOLD && q->dry_run && !slice_is(effects, "None") && !slice_is(effects, "NoneOnDryRun")) {
        failure_set(&r->failure, ERR_BAD_REQUEST, "admission webhook \"%.*s\" does not support dry run",
                    SLICE_ARGS(name_of(h)));
        return false;
    }
    return met == CONDITIONS_HOLD;
}

/* Lists all webhooks, ordered by configuration and position. */
static void list_hooks(struct api_request *r, bool mutating)
{
    struct write *w = r->write;
    const struct kind *k = mutating ? &kind_mutatingwebhookconfiguration : &kind_validatingwebhookconfiguration;
    const struct json *const *configs;
    size_t n = w->view.list(&w->view, k, (struct slice){NULL, 0}, NULL, &configs), all = 0;
    for (size_t i = 0; i < n; i++)
        all += json_size(json_get(configs[i], "webhooks"));
    w->hooks = arena_alloc(&w->memory, sizeof *w->hooks);
    *w->hooks = (struct hooks){
        .mutating = mutating, .list = arena_alloc(&w->memory, (MIN(all, (size_t)HOOKS_MAX) + 1) * sizeof(struct hook))};
    for (size_t i = 0; i < n; i++) {
        struct json_iterator each = json_iterate(json_get(configs[i], "webhooks"));
        while (json_next(&each) && w->hooks->count < HOOKS_MAX)
            w->hooks->list[w->hooks->count++].config = each.value;
    }
}

/* Calls the next mutating webhook. False: none is left. */
static bool call_next(struct api_request *r)
{
    struct hooks *all = r->write->hooks;
    for (; all->next < 2 * all->count && r->failure.code == 0; all->next++) {
        struct hook *h = &all->list[all->next % all->count];
        const struct kind *as;
        struct review q;
        if (all->next >= all->count && (h->seen == 0 || h->seen == all->changes ||
                                        !slice_is(json_string_at(h->config, "reinvocationPolicy"), "IfNeeded")))
            continue;
        review_make(r, &q);
        if (wanted(r, &q, h, &as) && call(r, &q, h, as)) {
            all->next++;
            return true;
        }
    }
    return false;
}

static void call_all(struct api_request *r)
{
    struct hooks *all = r->write->hooks;
    struct review q;
    review_make(r, &q);
    for (; all->next < all->count && r->failure.code == 0; all->next++) {
        const struct kind *as;
        if (wanted(r, &q, &all->list[all->next], &as))
            (void)call(r, &q, &all->list[all->next], as); /* an error is recorded */
    }
}

/* The leader-election Leases of the controllers and the scheduler, which are renewed every second. A dead webhook
 * must not block them, because these components have to detect that its pod is gone. */
static bool is_of_a_leader(const struct api_request *r)
{
    const struct route *o = &r->route;
    return o->kind == &kind_lease && slice_is(o->namespace, "kube-system") &&
           (slice_is(o->name, "kube-controller-manager") || slice_is(o->name, "kube-scheduler"));
}

static bool are_there(const struct api_request *r, bool mutating)
{
    const struct kind *k = mutating ? &kind_mutatingwebhookconfiguration : &kind_validatingwebhookconfiguration;
    return watch_cache_count(r->api->caches[kinds_index(k)]) > 0 && strcmp(r->route.kind->group, k->group) != 0 &&
           !is_of_a_leader(r) &&
           admission_plugin_runs(r->api->plugins, mutating ? "MutatingAdmissionWebhook" : "ValidatingAdmissionWebhook");
}

/* Runs the built-in plugins again, for additions such as new containers. */
static int change_again(struct api_request *r)
{
    struct write *w = r->write;
    struct admission a = {&w->facts, r->doc, w->result.draft, w->tree};
    int code = admission_change(&a, &r->failure);
    if (code == 0)
        verb_default_added(&w->facts, r->doc, w->result.draft, w->tree);
    return code;
}

enum stage_end webhooks_run(struct api_request *r, bool mutating)
{
    struct write *w = r->write;
    if (w->hooks == NULL || w->hooks->mutating != mutating) {
        if (!are_there(r, mutating))
            return STAGE_DONE;
        list_hooks(r, mutating);
    }
    if (r->failure.code == 0 && mutating && call_next(r))
        return STAGE_WAITS;
    if (r->failure.code == 0 && !mutating)
        call_all(r);
    if (w->hooks->pending > 0)
        return STAGE_WAITS;
    bool changed = mutating && w->hooks->changes > 0 && w->kind != WRITE_UNSTORED;
    w->hooks = NULL;
    if (r->failure.code == 0 && (!changed || change_again(r) == 0))
        return STAGE_DONE;
    request_fail(r);
    return STAGE_OVER;
}
