/* Decides when a pod needs a certificate, and takes the signer's decision; see worker_certificates.h. */
#include "common/base.h"
#include "nodeagent/worker/worker_certificates.h"

#include "common/encoding/pem.h"
#include "common/kube/condition.h"
#include "common/mem.h"
#include "nodeagent/volume/volumes.h"
#include "nodeagent/worker/certificate_request.h"
#include "nodeagent/worker/worker.h"

#define JITTER_MS 300000      /* the kubelet's, so that pods which started together do not renew together */
#define OVERDUE_MS 600000     /* the kubelet's */
#define SIGNER_SKEW_MS 300000 /* the API accepts a certificate that starts this much after its issue */
#define REST_MS 60000         /* after an issue; a clock that is far ahead would otherwise cause a stream of requests */
#define SIGNER_WAIT_MS 3000   /* a new pod gets no FailedMount for this long */

struct source {
    struct pod_certificate certificate;
    struct pod_worker *w;
    struct certificate_request *request; /* NULL: none is open */
    uint64_t rests_until_ms;             /* POD_NEVER: the signer has refused, which is final */
    bool told_overdue, told_expired;
};

static struct source *source_of(void *certificate) { return container_of(certificate, struct source, certificate); }

static int64_t time_ms(const struct json *status, const char *field)
{
    int64_t us;
    return time_parse(json_string_at(status, field), &us) == 0 ? us / 1000 : 0;
}

static void take_credential(struct source *s, const struct json *status, struct slice key)
{
    struct pod_credential *c = &s->certificate.credential;
    pod_credential_release(c);
    buf_append_slice(&c->key, key);

    SCOPED(pem_block_release) struct pem_block block = {0};
    for (struct slice rest = json_string_at(status, "certificateChain"); pem_next(&rest, &block);)
        pem_append(&c->chain, PEM_CERTIFICATE, buf_slice(&block.bytes));

    c->renew_at_ms = time_ms(status, "beginRefreshAt") + (int64_t)random_below(&s->w->o->env->random, JITTER_MS);
    c->renew_by_ms =
        worker_now_ms(s->w) + (uint64_t)MAX(c->renew_at_ms - time_ms(status, "notBefore"), (int64_t)0) + SIGNER_SKEW_MS;
    c->expires_at_ms = time_ms(status, "notAfter");

    s->certificate.delay = (struct err){0};
    s->rests_until_ms = worker_now_ms(s->w) + REST_MS;
    s->told_overdue = s->told_expired = false;
    s->w->certificates.has_news = true;
}

/* The present certificate stays. */
static void take_refusal(struct source *s, const struct json *request)
{
    const struct json *condition = json_element(json_at(request, "status.conditions"), 0);
    const bool is_denied = slice_is(json_string_at(condition, "type"), "Denied");

    s->rests_until_ms = POD_NEVER;
    (void)err_set(&s->certificate.delay, ERR_FORBIDDEN,
                  "PodCertificateRequest %s/%.*s %s, reason=\"%.*s\", message=\"%.*s\"", s->w->pod->namespace,
                  SLICE_ARGS(json_string_at(request, "metadata.name")), is_denied ? "was denied" : "failed",
                  SLICE_ARGS(json_string_at(condition, "reason")), SLICE_ARGS(json_string_at(condition, "message")));
    worker_event(s->w, NULL, true, is_denied ? "Denied" : "Failed", "%s", s->certificate.delay.message);
}

static void on_decided(void *arg, const struct json *request, struct slice key)
{
    struct source *s = arg;
    const struct json *status = json_get(request, "status");

    s->request = NULL;
    if (condition_find(status, "Issued") != NULL)
        take_credential(s, status, key);
    else
        take_refusal(s, request);
    worker_wake(s->w);
}

static void on_delayed(void *arg, const struct err *why)
{
    struct source *s = arg;
    if (why->code != 0 && strcmp(why->message, s->certificate.delay.message) != 0)
        log_warn(s->w->o->env->log, "cannot get a pod's certificate; retrying", "uid=%s why=%s", s->w->uid,
                 why->message);
    s->certificate.delay = *why;
}

static void tell_age(struct source *s, int64_t wall_ms)
{
    const struct pod_credential *c = &s->certificate.credential;
    if (!s->told_overdue && wall_ms > c->renew_at_ms + OVERDUE_MS) {
        s->told_overdue = true;
        worker_event(s->w, NULL, true, "CertificateOverdueForRefresh", "PodCertificate refresh overdue");
    }
    if (!s->told_expired && wall_ms > c->expires_at_ms) {
        s->told_expired = true;
        worker_event(s->w, NULL, true, "CertificateExpired", "PodCertificate expired");
    }
}

static bool is_due(const struct source *s, uint64_t now_ms, int64_t wall_ms)
{
    const struct pod_credential *c = &s->certificate.credential;
    if (s->request != NULL || now_ms < s->rests_until_ms)
        return false;
    if (c->key.size == 0) /* a running sandbox may have one of the last agent */
        return s->w->observed.sandbox != POD_SANDBOX_READY || s->w->certificates.all.is_recalled;
    return wall_ms >= c->renew_at_ms || now_ms >= c->renew_by_ms;
}

static void source_follow(struct source *s, const struct json *spec)
{
    struct pod_worker *w = s->w;
    const int64_t wall_ms = clock_wall_ms(&w->o->env->clock);
    const bool is_issued = s->certificate.credential.key.size > 0;
    if (is_issued)
        tell_age(s, wall_ms);
    if (!is_due(s, worker_now_ms(w), wall_ms))
        return;

    s->request = certificate_request_new(&(struct certificate_request_options){.client = w->o->client,
                                                                               .keys = w->o->keys,
                                                                               .pod = w->pod,
                                                                               .source = spec,
                                                                               .delayed = on_delayed,
                                                                               .decided = on_decided,
                                                                               .arg = s});
    if (!is_issued)
        w->observed.volumes_retry_at_ms = worker_now_ms(w) + SIGNER_WAIT_MS;
}

static struct source *source_get(struct pod_worker *w, const char *volume, size_t index)
{
    SCOPED_TEXT char *name = pod_certificate_name(volume, index);
    struct pod_certificate *known = map_get(&w->certificates.all.by_name, slice_str(name));
    if (known != NULL)
        return source_of(known);

    struct source *s = NEW(struct source);
    s->w = w;
    (void)map_put(&w->certificates.all.by_name, slice_str(name), &s->certificate); /* the key is new */
    return s;
}

static bool are_all_issued(const struct pod_worker *w)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&w->certificates.all.by_name, &i)) != NULL;)
        if (source_of(e->value)->certificate.credential.key.size == 0)
            return false;
    return true;
}

void worker_certificates_follow(struct pod_worker *w)
{
    if (!w->pod->has_files)
        return;
    if (w->pod->deleting || w->pod->unsupported != NULL || pod_worker_is_over(w)) {
        worker_certificates_cancel(w);
        return;
    }

    for (const struct pod_volume *v = w->pod->volumes; v < w->pod->volumes + w->pod->volume_count; v++)
        for (size_t i = 0; i < v->source_count; i++)
            if (v->sources[i].kind == POD_SOURCE_CERTIFICATE && volumes_is_used(v))
                source_follow(source_get(w, v->name, i), v->sources[i].spec);

    if (w->certificates.has_news && are_all_issued(w))
        w->observed.volumes_retry_at_ms = 0;
    w->observed.refresh_due |= w->certificates.has_news;
    w->certificates.has_news = false;
}

void worker_certificates_cancel(struct pod_worker *w)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&w->certificates.all.by_name, &i)) != NULL;) {
        struct source *s = source_of(e->value);
        certificate_request_cancel(s->request);
        s->request = NULL;
    }
}

static void source_free(void *certificate)
{
    struct source *s = source_of(certificate);
    certificate_request_cancel(s->request);
    pod_credential_release(&s->certificate.credential);
    mem_free(s);
}

void worker_certificates_release(struct pod_worker *w) { MAP_RELEASE_WITH(&w->certificates.all.by_name, source_free); }
