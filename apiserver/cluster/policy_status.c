/* Writes status.typeChecking of each ValidatingAdmissionPolicy, once for each generation. Every apiserver tries, for
 * one resourceVersion, so only the first succeeds.
 *
 *   idle ──a policy changed──▶ looking ──one is not checked──▶ writing ──▶ looking …──▶ idle */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/reconciler.h"
#include "apiserver/cluster/self.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/request/request.h"
#include "apiserver/verbs/admission/policy_types.h"
#include "common/mem.h"

#define POLICIES_PATH "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/"

struct policy_status {
    struct apiserver *api;
    struct reconciler reconciler;
    struct self_call call;
    uint64_t seen;   /* watch_cache_changes when the present round began */
    struct buf next; /* the key where the round continues; empty: none is in progress */
};

static void write_status(struct policy_status *s, struct json_doc *d, const struct json *policy)
{
    struct json *config = json_new_object(d), *metadata = json_ensure_object(d, config, "metadata"),
                *status = json_ensure_object(d, config, "status");
    member_keep(d, config, policy, "apiVersion");
    member_keep(d, config, policy, "kind");
    member_keep(d, metadata, json_get(policy, "metadata"), "name");
    member_keep(d, metadata, json_get(policy, "metadata"), "resourceVersion");
    json_set_int(d, status, "observedGeneration", json_int_at(policy, "metadata.generation", 0));
    json_set(d, status, "typeChecking",
             policy_types_check(d, json_get(policy, "spec"), registry_kinds(s->api->registry)));
    buf_reset(&s->call.path);
    buf_printf(&s->call.path, POLICIES_PATH "%.*s/status", SLICE_ARGS(json_string_at(metadata, "name")));
    buf_reset(&s->call.body);
    json_print(config, &s->call.body);
    s->call.query = "fieldManager=validatingadmissionpolicy-status&force=true";
    s->call.content_type = "application/apply-patch+yaml";
    self_send(&s->call, "PATCH");
}

/* True if it has begun a write. */
static bool check_policy(struct policy_status *s, const struct cached *o)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *policy = cached_parse(o, d);
    const bool due =
        json_int_at(policy, "status.observedGeneration", 0) < json_int_at(policy, "metadata.generation", 0);
    if (due)
        write_status(s, d, policy);
    return due;
}

/* A round visits each policy once, so one whose status cannot be written does not hold up the others. */
static void look(struct deferred *deferred)
{
    struct policy_status *s = container_of(deferred, struct policy_status, reconciler.pass);
    struct watch_cache *cache = api_cache_of(s->api, &kind_validatingadmissionpolicy);
    if (s->call.open || !s->api->bootstrapped)
        return;
    if (!reconciler_watch(&s->reconciler, 0, cache)) {
        reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
        return;
    }
    while (s->next.size > 0 || s->seen != watch_cache_changes(cache)) {
        struct cache_page page;
        if (s->next.size == 0)
            s->seen = watch_cache_changes(cache);
        if (!watch_cache_page(cache, &(struct selection){.namespace = {NULL, 0}}, buf_slice(&s->next), 1, &page))
            return;
        buf_reset(&s->next);
        if (page.next != NULL)
            buf_append_slice(&s->next, cached_key(page.next));
        const bool writing = page.count > 0 && check_policy(s, page.objects[0]);
        if (page.count > 0)
            cached_unref(page.objects[0]);
        mem_free(page.objects);
        if (writing)
            return;
    }
}

static void written(struct self_call *call, int http_status, struct slice body)
{
    struct policy_status *s = container_of(call, struct policy_status, call);
    if (http_status == 200 || http_status == 404 || http_status == 409) { /* the cache will have the change */
        reconciler_wake(&s->reconciler);
        return;
    }
    log_warn(s->api->env->log, "cannot write the status of a ValidatingAdmissionPolicy", "path=%.*s code=%d why=%.*s",
             SLICE_ARGS(buf_slice(&s->call.path)), http_status, (int)MIN(body.size, (size_t)200), body.data);
    if (http_status >= 500 || http_status == 429) /* another round may succeed */
        s->seen = UINT64_MAX;
    reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
}

void policy_status_start(struct apiserver *a)
{
    struct policy_status *s = NEW(struct policy_status);
    s->api = a;
    s->seen = UINT64_MAX;
    self_init(&s->call, a, written);
    a->policy_status = s;
    reconciler_start(&s->reconciler, &a->env->loop, look);
}

void policy_status_stop(struct apiserver *a)
{
    if (a->policy_status != NULL)
        reconciler_stop(&a->policy_status->reconciler);
}

void policy_status_free(struct policy_status *s)
{
    if (s == NULL)
        return;
    self_release(&s->call);
    buf_release(&s->next);
    mem_free(s);
}
