/* Calls admission webhooks as stages of a write: mutating ones in sequence, validating ones in parallel. Mutating
 * policies (mutations.h) come first in that sequence.
 *
 *   decide ──some are due──▶ call ──responses──▶ decide … ──none is due──▶ done
 *                              └──denied, or failed with failurePolicy Fail──▶ the request fails
 *
 * `decide` is pure, so a job may run it.
 *
 * A webhook with reinvocationPolicy IfNeeded is called once more if a later one has changed the object. A custom
 * resource that a webhook has patched stays in that webhook's version until another one is needed, as in Kubernetes. */
#include "common/base.h"

#include "apiserver/auth/remote/slow_calls.h"
#include "apiserver/audit/audit.h"
#include "apiserver/fields/convert.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/proxy/webhook_server.h"
#include "apiserver/proxy/webhook_users.h"
#include "apiserver/verbs/admission/policy_binding.h"
#include "apiserver/verbs/admission/webhook.h"
#include "apiserver/verbs/subresource.h"
#include "apiserver/write/admission_config.h"
#include "apiserver/write/mutations.h"
#include "apiserver/write/snapshot.h"
#include "apiserver/write/write.h"
#include "apiserver/write/write_parts.h"
#include "common/encoding/json_budget.h"
#include "common/mem.h"

#include <stdio.h>

#define ANNOTATIONS_MAX 64 /* annotations per response, for the audit event */

struct hook {
    const struct json *config;           /* one of `webhooks`, or the spec of a policy */
    const struct json *configuration;    /* that has this webhook */
    const struct invocation *invocation; /* NULL: it is a webhook */
    size_t index;                        /* among all mutating webhooks, or among the validating ones that are due */
    bool called;
    size_t seen; /* the object's change count after its response */
};

/* A webhook that is to be called next. */
struct due {
    struct hook *hook;
    const struct kind *as;
    struct review review; /* in that version */
};

struct hooks {
    bool mutating, reinvoking;
    struct mutations made;
    struct hook *list;
    size_t count, next, pending;
    struct due *due;
    size_t due_count, due_capacity;
    const struct json *patch; /* response of the mutating webhook due[0], not applied yet; NULL: none */
};

/* One call in flight. It may outlive the client's connection. */
struct hook_call {
    struct http_call http;
    struct list link; /* entry in api->hook_calls */
    struct api_request *request;
    struct hook *hook;
    char uid[UUID_TEXT_SIZE];
    struct webhook_exchange exchange;
    struct webhook_server server;
    struct buf body;
    uint64_t began_ms;
};

static const struct kind *kind_of(bool mutating)
{
    return mutating ? &kind_mutatingwebhookconfiguration : &kind_validatingwebhookconfiguration;
}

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

/* --- responses --- */

static struct api_request *call_over(struct hook_call *c)
{
    struct api_request *r = c->request;
    r->write->hooks->pending--;
    call_free(c);
    return r;
}

/* Adds Kubernetes' audit annotation PREFIX.webhook.admission.k8s.io/round_R_index_I. */
static void log_call(const struct api_request *r, const struct hook *h, const char *prefix, struct slice text)
{
    const struct remarks remarks = audit_remarks(r);
    SCOPED_TEXT char *key =
        mem_printf("%s.webhook.admission.k8s.io/round_%d_index_%zu", prefix, r->write->hooks->reinvoking, h->index);
    remark(&remarks, key, text);
}

static void log_mutation(const struct api_request *r, const struct hook *h, bool mutated)
{
    struct buf text = {0};
    if (r->audit == NULL || !r->write->hooks->mutating)
        return;

    buf_append_str(&text, "{\"configuration\":");
    json_print_string(json_string_at(h->configuration, "metadata.name"), &text);
    buf_append_str(&text, ",\"webhook\":");
    json_print_string(name_of(h), &text);
    buf_printf(&text, ",\"mutated\":%s}", mutated ? "true" : "false");
    log_call(r, h, "mutation", buf_slice(&text));
    buf_release(&text);
}

static int take_patch(struct api_request *r, struct hook *h, const struct kind *as, const struct json *operations)
{
    struct mutations *made = &r->write->hooks->made;
    struct review q;
    struct json *patched = NULL;
    struct err why;
    review_make(r, r->doc, &q);
    if (review_in(&q, as, &q, &why) != 0) /* it has succeeded for the call */
        return failure_from(&r->failure, &why);
    if (patch_json(r->doc, q.object, operations, &patched, &why) != 0 ||
        mutations_keep(r, &q, as, patched, NULL, made, &why) != 0) {
        (void)err_wrap(&why, why.code, "cannot apply its patch"); /* returns the same code */
        return webhook_failed(name_of(h), why.message, &r->failure);
    }

    log_mutation(r, h, made->changes != h->seen);
    h->seen = made->changes;
    return r->failure.code;
}

/* Returns 0, or the error that rejects the request. */
static int take_response(struct api_request *r, struct hook *h, const struct webhook_response *a)
{
    struct write *w = r->write;
    const struct remarks remarks = audit_remarks(r);
    struct json_iterator i = json_iterate(a->warnings);
    while (json_next(&i))
        if (json_string(i.value).size > 0)
            request_advise(r, json_string(i.value));
    for (i = json_iterate(a->annotations); json_next(&i) && i.position <= ANNOTATIONS_MAX;) {
        SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(name_of(h)), SLICE_ARGS(i.key));
        if (json_string(i.value).size > 0)
            remark(&remarks, key, json_string(i.value));
    }
    if (!a->allowed)
        return webhook_refuses(name_of(h), r->route.kind, a, &r->failure);
    if (a->patch != NULL && w->hooks->mutating && mutations_have_object(r) && r->failure.code == 0)
        w->hooks->patch = a->patch;
    return 0;
}

static void note_failure(struct api_request *r, const struct hook *h, const char *why)
{
    log_info(r->api->env->log, "webhook failed", "webhook=%.*s why=\"%s\"", SLICE_ARGS(name_of(h)), why);
    if (tolerates_failure(h) || repair_outlasts_webhook(r)) {
        log_call(r, h, r->write->hooks->mutating ? "failed-open.mutation" : "failed-open.validating", name_of(h));
        return;
    }
    slow_calls_note_refusal(r->api->env, r->api->metrics, kind_of(r->write->hooks->mutating)->singular,
                            json_string_at(h->configuration, "metadata.name"), name_of(h));
    webhook_failed(name_of(h), why, &r->failure);
}

/* Whatever the failurePolicy is, because a client must not skip a webhook with a short timeout. */
static void fail_timed_out(struct api_request *r)
{
    (void)failure_set(&r->failure, ERR_TIMEOUT, "Timeout: request did not complete within requested timeout");
}

static void responded(struct http_call *http, int status, const struct err *why)
{
    struct hook_call *c = container_of(http, struct hook_call, http);
    struct api_request *r = c->request;
    struct webhook_response a;
    struct err bad;
    if (r->x != NULL && status == ERR_TIMEOUT && write_left_ms(r) == 0) {
        fail_timed_out(r);
    } else if (r->x != NULL) {
        SCOPED(buf_release) struct buf text = {0};
        buf_append_str(&text, "failed to call webhook: ");
        if (status != 0)
            webhook_server_failure(&c->server, why, &text);
        else if ((status = webhook_response_read(r->doc, http->http_status, buf_slice(&http->response), &c->exchange,
                                                 &a, &bad)) != 0)
            buf_append_str(&text, bad.message);
        if (status == 0)
            (void)take_response(r, c->hook, &a); /* a denial is recorded in r->failure */
        else
            note_failure(r, c->hook, text.data);
    }
    slow_calls_note(r->api->env, r->api->metrics, name_of(c->hook), c->began_ms);
    const uint64_t waited_ms = clock_monotonic_ms(&r->api->env->clock) - c->began_ms;
    call_over(c);
    if (r->x != NULL && r->write->hooks->pending == 0) {
        r->excused_ms += waited_ms; /* for parallel calls, only the last to complete */
        write_repeat(r);
    }
    request_let_go(r);
}

/* --- calls --- */

static struct webhook_users *users_of(const struct api_request *r)
{
    const struct admission_config *c = r->api->admission;
    return c == NULL ? NULL : r->write->hooks->mutating ? c->mutating : c->validating;
}

/* If no call can be started, the error is recorded. */
static void call(struct api_request *r, const struct review *q, struct hook *h, const struct kind *as)
{
    const uint64_t left_ms = write_left_ms(r);
    if (left_ms == 0) {
        fail_timed_out(r);
        return;
    }

    struct hook_call *c = NEW(struct hook_call);
    struct err why;
    list_init(&c->link);
    list_push_back(&r->api->hook_calls, &c->link);
    c->request = r;
    c->hook = h;
    h->called = true;
    h->seen = r->write->hooks->made.changes;
    log_mutation(r, h, false);
    unsigned timeout_s = (unsigned)json_int_at(h->config, "timeoutSeconds", 10);
    timeout_s = (unsigned)MIN((uint64_t)timeout_s, (left_ms - 1) / 1000 + 1);
    if (webhook_server_find(r->api, &r->basis, json_get(h->config, "clientConfig"), timeout_s, &c->server, &why) != 0 ||
        webhook_users_apply(users_of(r), &c->server, &why) != 0) {
        SCOPED(buf_release) struct buf text = {0};
        buf_append_str(&text, "failed to call webhook: ");
        webhook_server_failure(&c->server, &why, &text);
        note_failure(r, h, text.data);
        call_free(c);
        return;
    }
    random_uuid(&r->api->env->random, c->uid);
    c->exchange = (struct webhook_exchange){h->config, c->uid, r->write->hooks->mutating};
    webhook_question(q, as, &c->exchange, &c->body);
    webhook_server_call(&c->server, buf_slice(&c->body), timeout_s, &c->http);
    c->http.timeout_ms = (unsigned)MIN(left_ms, (uint64_t)c->http.timeout_ms);
    c->http.body_bytes_max = WEBHOOK_RESPONSE_MAX;
    c->http.done = responded;
    c->began_ms = clock_monotonic_ms(&r->api->env->clock);
    r->ops++;
    r->write->hooks->pending++;
    metric_add(r->api->count.webhooks, 1);
    http_call_start(&r->api->env->http, &c->http);
}

static int fail_conversion(struct api_request *r, const struct err *why)
{
    return failure_set(&r->failure, ERR_INTERNAL, "Internal error occurred: %s", why->message);
}

/* Converts a draft that a webhook has left in its own version back to the client's, unless that is `next`. */
static int return_draft(struct api_request *r, const struct kind *next)
{
    struct json **draft = &r->write->result.draft;
    const struct kind *now = convert_version_named(r->route.kind, json_string_at(*draft, "apiVersion"));
    struct err why;
    if (now == NULL || now == next || now == r->route.kind)
        return 0;
    return versions_convert(&r->write->versions, r->doc, *draft, now, r->route.kind, draft, &why) == 0
               ? 0
               : fail_conversion(r, &why);
}

/* Do the webhook's conditions hold? `q` is in its version. An error in them may fail the request. */
static bool wanted(struct api_request *r, const struct review *q, const struct hook *h, const struct kind *as)
{
    const struct json *conditions = json_get(h->config, "matchConditions");
    struct slice effects = json_string_at(h->config, "sideEffects");
    SCOPED(buf_release) struct buf why = {0};
    enum conditions met = CONDITIONS_HOLD;
    if (json_size(conditions) > 0) {
        struct evaluation e;
        evaluation_begin(&e, q, as, NULL);
        met = review_conditions(&e, conditions, &why);
        evaluation_end(&e);
    }
    if (met == CONDITIONS_ERROR && !tolerates_failure(h))
        failure_forbidden(&r->failure, q->kind, q->name, "%s", why.data);
    if (met == CONDITIONS_HOLD && q->dry_run && !slice_is(effects, "None") && !slice_is(effects, "NoneOnDryRun")) {
        failure_set(&r->failure, ERR_BAD_REQUEST, "admission webhook \"%.*s\" does not support dry run",
                    SLICE_ARGS(name_of(h)));
        return false;
    }
    return met == CONDITIONS_HOLD;
}

/* Only static webhooks see the admission configuration, so that a broken one of the API can be repaired. */
static bool is_configuration(const struct api_request *r)
{
    return strcmp(r->route.kind->group, kind_of(true)->group) == 0;
}

/* Lists the mutating policies that match, and then all webhooks by configuration and position. */
static void list_hooks(struct api_request *r, bool mutating, bool policies, bool webhooks)
{
    struct write *w = r->write;
    const struct kind *k = kind_of(mutating);
    const struct json *const *configs = NULL;
    struct invocation *invocations = NULL;
    const size_t first = policies ? mutations_list(r, &invocations) : 0;
    size_t n = webhooks ? w->view.list(&w->view, k, (struct slice){NULL, 0}, NULL, &configs) : 0, all = 0;
    if (webhooks && is_configuration(r))
        n = admission_static_count(&w->view, k);
    for (size_t i = 0; i < n; i++)
        all += json_size(json_get(configs[i], "webhooks"));
    w->hooks = arena_alloc(&w->memory, sizeof *w->hooks);
    *w->hooks =
        (struct hooks){.mutating = mutating, .list = arena_alloc(&w->memory, (first + all + 1) * sizeof(struct hook))};
    for (size_t i = 0; i < first; i++)
        w->hooks->list[w->hooks->count++] =
            (struct hook){.config = json_get(invocations[i].policy, "spec"), .invocation = &invocations[i]};
    for (size_t i = 0, before = 0; i < n; i++) {
        struct json_iterator each = json_iterate(json_get(configs[i], "webhooks"));
        while (json_next(&each))
            if (json_size(json_get(each.value, "rules")) > 0) /* unlike a binding, it matches nothing without them */
                w->hooks->list[w->hooks->count++] = (struct hook){
                    .config = each.value, .configuration = configs[i], .index = before + each.position - 1};
        before += json_size(json_get(configs[i], "webhooks"));
    }
}

static bool may_run_again(const struct hook *h)
{
    return h->called && slice_is(json_string_at(h->config, "reinvocationPolicy"), "IfNeeded");
}

/* Kubernetes repeats a policy after any policy's patch, even its own. */
static bool runs_again(const struct hooks *all, const struct hook *h)
{
    return may_run_again(h) && (h->seen != all->made.changes || (h->invocation != NULL && all->made.by_policy));
}

/* In the first round, a policy's selectors have seen the object before any policy changed it. */
static bool matches(const struct hooks *all, const struct review *q, const struct hook *h, const struct kind **ret_as)
{
    if (h->invocation == NULL)
        return review_matches(q, h->config, "rules", ret_as);
    *ret_as = h->invocation->as;
    return all->next < all->count || policy_matches(q, h->invocation->policy, h->invocation->binding, ret_as);
}

static void make_due(struct write *w, struct hook *h, const struct kind *as, const struct review *q)
{
    struct hooks *all = w->hooks;
    admission_uses(&w->view, kind_of(all->mutating), h->configuration);
    ARENA_GROW(&w->memory, all->due, all->due_count, all->due_capacity, 1);
    if (!all->mutating)
        h->index = all->due_count;
    all->due[all->due_count++] = (struct due){h, as, *q};
}

/* Applies the policy, or makes the webhook due. False: a conversion has failed or is pending. */
static bool visit(struct api_request *r, struct hook *h, struct json_doc *d)
{
    struct hooks *all = r->write->hooks;
    const struct kind *as;
    struct review q;
    struct err why;
    review_make(r, d, &q);
    if (!matches(all, &q, h, &as))
        return true;
    if (return_draft(r, all->next >= all->count && !all->reinvoking ? NULL : as) != 0)
        return false;
    all->reinvoking = all->next >= all->count;
    review_make(r, h->invocation != NULL ? d : r->doc, &q);
    if (review_in(&q, as, &q, &why) != 0) {
        fail_conversion(r, &why);
        return false;
    }
    if (h->invocation != NULL) {
        h->called = mutations_run(r, &q, h->invocation, &all->made);
        h->seen = all->made.changes;
    } else if (wanted(r, &q, h, as)) {
        make_due(r->write, h, as, &q);
    }
    return true;
}

/* The second round sees what the plugins give to an injected container, which counts as a change. An error is recorded. */
static void run_plugins_between_rounds(struct api_request *r)
{
    struct write *w = r->write;
    bool is_awaited = false;
    for (size_t i = 0; i < w->hooks->count; i++)
        is_awaited |= may_run_again(&w->hooks->list[i]);
    if (!is_awaited || w->hooks->made.changes == 0 || r->route.kind != &kind_pod || !w->creating)
        return;

    const struct json *before = json_copy(r->doc, w->result.draft);
    if (verb_mutated(&w->facts, r->doc, w->result.draft, NULL, &r->failure) == 0)
        w->hooks->made.changes += !json_equal(json_get(before, "spec"), json_get(w->result.draft, "spec"));
}

/* Applies policies, up to the next mutating webhook that is due. */
static void find_next(struct api_request *r)
{
    struct hooks *all = r->write->hooks;
    for (; all->next < 2 * all->count && all->due_count == 0 && r->failure.code == 0 && !r->write->left.exceeded;
         all->next++) {
        struct hook *h = &all->list[all->next % all->count];
        if (all->next == all->count)
            run_plugins_between_rounds(r);
        if (all->next >= all->count && (r->failure.code != 0 || !runs_again(all, h)))
            continue;
        SCOPED_DOC struct json_doc *d = json_doc_new_scratch();
        const bool is_done = visit(r, h, d);
        if (!is_done)
            return;
    }
}

/* All conversions come first, so that the stage does not wait for one of them and for calls at once. */
static void find_all(struct api_request *r)
{
    struct hooks *all = r->write->hooks;
    const struct kind *as;
    struct review q, shown;
    struct err why;
    if (all->next == all->count)
        return;
    review_make(r, r->doc, &q);
    for (size_t i = 0; q.kind->webhook != NULL && i < all->count && r->failure.code == 0; i++)
        if (review_matches(&q, all->list[i].config, "rules", &as) && review_in(&q, as, &shown, &why) != 0)
            fail_conversion(r, &why);
    for (; all->next < all->count && r->failure.code == 0; all->next++) {
        struct hook *h = &all->list[all->next];
        if (!review_matches(&q, h->config, "rules", &as))
            continue;
        if (review_in(&q, as, &shown, &why) != 0)
            fail_conversion(r, &why);
        else if (wanted(r, &shown, h, as))
            make_due(r->write, h, as, &shown);
    }
}

/* A dead webhook must not stop the elections that its repair needs. The controllers and the scheduler have to replace its
 * pod, and the administrator needs the virtual address. Webhooks see the writes of all other users, and all deletions. */
bool webhooks_spare_lease(const struct api_request *r)
{
    if (r->route.kind != &kind_lease || r->write->kind == WRITE_DELETE)
        return false;
    const struct slice name = write_system_name(r), user = r->user.name;
    if (slice_is(name, "kube-controller-manager"))
        return slice_is(user, "system:kube-controller-manager") || slice_is(user, SELF_USER);
    if (slice_is(name, "kube-scheduler"))
        return slice_is(user, "system:kube-scheduler") || slice_is(user, SELF_USER);
    return write_is_keelson_record(r);
}

/* Reviews are exempt, so that a dead webhook does not stop authentication and authorization. */
bool webhooks_exist(const struct api_request *r, bool mutating)
{
    const struct kind *k = kind_of(mutating);
    return r->write->unstored != r->route.kind && !webhooks_spare_lease(r) && !repair_publishes_masters(r) &&
           view_has(r, k) && (!is_configuration(r) || admission_static_count(&r->write->view, k) > 0) &&
           admission_plugin_runs(r->api->plugins, mutating ? "MutatingAdmissionWebhook" : "ValidatingAdmissionWebhook");
}

enum stage_end webhooks_decide(struct api_request *r, bool mutating)
{
    struct write *w = r->write;
    if (w->hooks == NULL) {
        if (mutating)
            w->patched_body = NULL; /* an earlier attempt may have left one */
        const bool policies = mutating && mutations_possible(r), webhooks = webhooks_exist(r, mutating);
        if (!policies && !webhooks)
            return STAGE_DONE;
        list_hooks(r, mutating, policies, webhooks);
        if (policies && w->lacks != NULL) {
            w->hooks = NULL;
            return STAGE_REFUSED;
        }
    }
    struct hooks *all = w->hooks;
    if (all->patch != NULL)
        (void)take_patch(r, all->due[0].hook, all->due[0].as, all->patch); /* an error is recorded */
    all->patch = NULL;
    all->due_count = 0;
    if (r->failure.code == 0)
        (mutating ? find_next : find_all)(r);
    if (all->due_count > 0)
        return STAGE_DONE;
    if (r->failure.code == 0 && all->made.patched && w->kind != WRITE_UNSTORED && return_draft(r, NULL) == 0)
        (void)verb_mutated(&w->facts, r->doc, w->result.draft, w->tree, &r->failure); /* an error is recorded */
    if (r->failure.code == 0 && mutating && w->patched_body != NULL && w->kind != WRITE_CONNECT)
        write_change_again(r);
    if (r->failure.code == 0 && !versions_wait(&w->versions))
        w->hooks = NULL;
    return STAGE_DONE;
}

enum stage_end webhooks_call(struct api_request *r)
{
    struct write *w = r->write;
    struct hooks *all = w->hooks;
    if (basis_has_unknown(&r->basis)) { /* a webhook must not see a request that may not be meant for it */
        request_confirm(r, write_repeat);
        return STAGE_WAITS;
    }
    for (size_t i = 0; i < all->due_count && r->failure.code == 0; i++)
        call(r, &all->due[i].review, all->due[i].hook, all->due[i].as);
    w->stage--;
    if (all->pending > 0 || conversion_waits(r))
        return STAGE_WAITS;
    if (r->failure.code == 0) /* none could be called, which is tolerated */
        return STAGE_AGAIN;
    request_fail(r);
    return STAGE_OVER;
}
