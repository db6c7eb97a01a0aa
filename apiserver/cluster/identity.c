/* The Lease in kube-system by which clients see that this API server exists. It also deletes the expired Leases of
 * other API servers. Nothing in keelson reads them: masters.c knows sooner who is alive. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/self.h"
#include "apiserver/request/request.h"
#include "common/env/steady_clock.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/siblings.h"

#include <inttypes.h>
#include <stdio.h>

#define COLLECTION "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/"
#define LABEL "apiserver.kubernetes.io/identity"
#define DURATION_SECONDS 3600
#define RENEW_MS 600000 /* Kubernetes' 10 s would double the writes of an idle API server */

struct identity {
    struct apiserver *api;
    struct timer timer;
    struct steady_clock clock;
    struct self_call call;
    char name[32], instance[UUID_TEXT_SIZE];
    bool deleting;
};

static void renew(struct timer *t)
{
    struct identity *s = container_of(t, struct identity, timer);
    char now[TIME_TEXT_MAX];
    time_format(steady_clock_ms(&s->clock, &s->api->env->clock) * 1000, 6, now);
    buf_reset(&s->call.path);
    buf_printf(&s->call.path, COLLECTION "%s", s->name);
    buf_reset(&s->call.body);
    buf_printf(&s->call.body,
               "{\"apiVersion\":\"coordination.k8s.io/v1\",\"kind\":\"Lease\",\"metadata\":{\"name\":\"%s\","
               "\"labels\":{\"" LABEL "\":\"kube-apiserver\"},\"annotations\":{\"keelson.io/address\":",
               s->name);
    json_print_string(slice_str(s->api->advertise), &s->call.body);
    buf_printf(&s->call.body,
               "}},\"spec\":{\"holderIdentity\":\"%s_%s\",\"leaseDurationSeconds\":%d,\"renewTime\":\"%s\"}}", s->name,
               s->instance, DURATION_SECONDS, now);
    s->deleting = false;
    s->call.query = "fieldManager=kube-apiserver&force=true";
    s->call.content_type = "application/apply-patch+yaml";
    self_send(&s->call, "PATCH");
}

static bool has_expired(struct identity *s, const struct cached *o)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *lease = cached_parse(o, d);
    int64_t renewed_us;
    return slice_is(json_string(json_get(json_at(lease, "metadata.labels"), LABEL)), "kube-apiserver") &&
           time_parse(json_string_at(lease, "spec.renewTime"), &renewed_us) == 0 &&
           steady_clock_age_ms(&s->clock, &s->api->env->clock, renewed_us / 1000) / 1000 >
               json_int_at(lease, "spec.leaseDurationSeconds", 0);
}

/* One after each renewal. */
static void delete_expired(struct identity *s)
{
    struct cache_page page;
    const struct selection system = {.namespace = SLICE("kube-system")};
    if (!watch_cache_page(api_cache_of(s->api, &kind_lease), &system, SLICE(""), 0, &page))
        return;
    struct cached **list = page.objects;
    for (size_t i = 0; i < page.count; i++) {
        if (!s->deleting && slice_has_prefix(list[i]->name, SLICE("apiserver-")) && has_expired(s, list[i])) {
            s->deleting = true;
            buf_reset(&s->call.path);
            buf_printf(&s->call.path, COLLECTION "%.*s", SLICE_ARGS(list[i]->name));
            buf_reset(&s->call.body);
            buf_printf(&s->call.body, "{\"preconditions\":{\"resourceVersion\":\"%" PRId64 "\"}}", list[i]->revision);
        }
    }
    cache_page_release(&page);
    s->call.query = s->call.content_type = NULL;
    if (s->deleting)
        self_send(&s->call, "DELETE");
}

static void written(struct self_call *call, int status, struct slice body)
{
    struct identity *s = container_of(call, struct identity, call);
    if (s->deleting)
        return;
    if (status >= 300)
        log_warn(s->api->env->log, "cannot renew this API server's Lease", "code=%d why=%.*s", status,
                 (int)MIN(body.size, (size_t)200), body.data);
    loop_timer_start(&s->api->env->loop, &s->timer, status < 300 ? RENEW_MS : RENEW_MS / 20);
    if (status < 300)
        delete_expired(s);
}

void identity_start(struct apiserver *a)
{
    if (a->advertise == NULL || !siblings_is_first(a->siblings))
        return;
    struct identity *s = a->identity = NEW(struct identity);
    s->api = a;
    (void)snprintf(s->name, sizeof s->name, "apiserver-%016" PRIx64, hash_bytes(slice_str(a->advertise))); /* fits */
    random_uuid(&a->env->random, s->instance);
    self_init(&s->call, a, written);
    timer_init(&s->timer, renew);
    loop_timer_start(&a->env->loop, &s->timer, 0);
}

void identity_stop(struct apiserver *a)
{
    if (a->identity != NULL)
        loop_timer_stop(&a->env->loop, &a->identity->timer);
}

void identity_free(struct identity *s)
{
    if (s == NULL)
        return;
    self_release(&s->call);
    mem_free(s);
}
