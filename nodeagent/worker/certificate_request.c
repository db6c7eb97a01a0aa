/* One PodCertificateRequest of a node; see certificate_request.h.
 *
 *   MAKING_KEY ─▶ READING_ACCOUNT ─▶ READING_NODE ─▶ CREATING ─▶ POLLING ─▶ decided
 *                        ▲─────────────(a failure)──────┘           │
 *                        ▲─────────────(the object is deleted)──────┘
 *
 * It polls, because a signer usually decides at once, and a node should hold no watch for a daily request. */
#include "common/base.h"
#include "nodeagent/worker/certificate_request.h"

#include "common/encoding/base64.h"
#include "common/kube/path.h"
#include "common/mem.h"

#define REQUESTS "/apis/certificates.k8s.io/v1/namespaces/%s/podcertificaterequests"
#define PAUSE_MIN_MS 50
#define PAUSE_MAX_MS 10000

enum step { MAKING_KEY, READING_ACCOUNT, READING_NODE, CREATING, POLLING, CANCELED };

struct certificate_request {
    struct certificate_request_options o;
    struct env *env; /* a canceled call may outlive the client */
    enum step step;
    struct json_doc *doc;
    struct json *object, *spec;
    char *name; /* the created object's */
    struct buf key;

    struct pod_key_order order;
    struct kube_call call;
    struct timer timer; /* while it is armed, neither `order` nor `call` is open */
    uint64_t pause_ms;
};

static void request_free(struct certificate_request *r)
{
    json_doc_free(r->doc);
    mem_free(r->name);
    buf_release(&r->key);
    mem_free(r);
}

static void on_response(struct kube_call *call, int status, struct slice body, const struct err *why);

/* A node may list its own requests. For a GET of a deleted one it would get 403, which has other causes too. */
static char *path_of(const struct certificate_request *r)
{
    const char *namespace = json_string_at(r->object, "metadata.namespace").data;
    const char *node = json_string_at(r->spec, "nodeName").data;
    switch (r->step) {
    case READING_ACCOUNT:
        return kube_path("/api/v1/namespaces/%s/serviceaccounts/%s", namespace,
                         json_string_at(r->spec, "serviceAccountName").data);
    case READING_NODE: return kube_path("/api/v1/nodes/%s", node);
    case CREATING: return kube_path(REQUESTS, namespace);
    default: return kube_path(REQUESTS "?fieldSelector=spec.nodeName=%s,metadata.name=%s", namespace, node, r->name);
    }
}

static void start(struct certificate_request *r, enum step step)
{
    r->step = step;
    if (step == MAKING_KEY) {
        pod_keys_order(r->o.keys, &r->order);
        return;
    }

    SCOPED_TEXT char *path = path_of(r);
    r->call = (struct kube_call){.done = on_response, .accept = step < CREATING ? KUBE_METADATA : NULL};
    if (step != CREATING) {
        kube_get(r->o.client, &r->call, path);
        return;
    }

    SCOPED(buf_release) struct buf body = {0};
    json_print(r->object, &body);
    kube_create(r->o.client, &r->call, path, buf_slice(&body));
}

static void on_timer(struct timer *t)
{
    struct certificate_request *r = container_of(t, struct certificate_request, timer);
    start(r, r->step);
}

static void start_later(struct certificate_request *r, enum step step)
{
    r->step = step;
    r->pause_ms = MIN(MAX(r->pause_ms * 2, (uint64_t)PAUSE_MIN_MS), (uint64_t)PAUSE_MAX_MS);
    loop_timer_start(&r->env->loop, &r->timer, r->pause_ms);
}

/* A refusal may be due to a replaced ServiceAccount or Node, so their UIDs are read again. */
static void retry(struct certificate_request *r, int status, const struct err *why)
{
    struct err delay;
    (void)err_set(&delay, status, "cannot %s a PodCertificateRequest: %s", r->step == POLLING ? "read" : "create",
                  why->message);
    start_later(r, r->step == MAKING_KEY || r->step == POLLING ? r->step : READING_ACCOUNT);
    r->o.delayed(r->o.arg, &delay);
}

static void on_key(struct pod_key_order *order, struct slice key, struct slice request, const struct err *why)
{
    struct certificate_request *r = container_of(order, struct certificate_request, order);
    if (why->code != 0) {
        retry(r, why->code, why);
        return;
    }

    SCOPED(buf_release) struct buf text = {0};
    base64_append(&text, request);
    json_set_string(r->doc, r->spec, "stubPKCS10Request", buf_slice(&text));
    buf_append_slice(&r->key, key);
    start(r, READING_ACCOUNT);
}

static void on_created(struct certificate_request *r, const struct json *object)
{
    mem_free(r->name);
    r->name = mem_slice_dup(json_string_at(object, "metadata.name"));
    r->pause_ms = 0;
    start_later(r, POLLING);
    r->o.delayed(r->o.arg, &(struct err){0});
}

static void on_polled(struct certificate_request *r, const struct json *object)
{
    if (json_size(json_at(object, "status.conditions")) == 0) {
        start_later(r, object == NULL ? READING_ACCOUNT : POLLING);
        return;
    }

    r->o.decided(r->o.arg, object, buf_slice(&r->key));
    request_free(r);
}

static void on_response(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct certificate_request *r = container_of(call, struct certificate_request, call);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *response;
    struct err invalid;

    if (r->step == CANCELED) {
        request_free(r);
    } else if (status < 0) {
        retry(r, status, why);
    } else if (json_parse(d, body, &response, &invalid) < 0) {
        retry(r, invalid.code, &invalid);
    } else if (r->step == POLLING) {
        on_polled(r, json_element(json_get(response, "items"), 0));
    } else if (r->step == CREATING) {
        on_created(r, response);
    } else {
        const bool is_node = r->step == READING_NODE;
        json_set_string(r->doc, r->spec, is_node ? "nodeUID" : "serviceAccountUID",
                        json_string_at(response, "metadata.uid"));
        start(r, is_node ? CREATING : READING_NODE);
    }
}

static void set_metadata(struct json_doc *d, struct json *object, const struct pod *p)
{
    struct json *metadata = json_ensure_object(d, object, "metadata");
    struct json *owners = json_new_array(d), *owner = json_new_object(d);
    json_set_str(d, owner, "apiVersion", "v1");
    json_set_str(d, owner, "kind", "Pod");
    json_set_str(d, owner, "name", p->name);
    json_set_str(d, owner, "uid", p->uid);
    json_append(owners, owner);

    json_set_str(d, metadata, "namespace", p->namespace);
    json_set_str(d, metadata, "generateName", "req-");
    json_set(d, metadata, "ownerReferences", owners);
}

static void set_spec(struct json_doc *d, struct json *spec, const struct pod *p, const struct json *source)
{
    static const struct {
        const char *from, *to;
    } copied[] = {{"signerName", "signerName"},
                  {"maxExpirationSeconds", "maxExpirationSeconds"},
                  {"userAnnotations", "unverifiedUserAnnotations"}};
    for (size_t i = 0; i < ARRAY_LEN(copied); i++)
        if (json_get(source, copied[i].from) != NULL)
            json_set(d, spec, copied[i].to, json_copy(d, json_get(source, copied[i].from)));

    json_set_str(d, spec, "podName", p->name);
    json_set_str(d, spec, "podUID", p->uid);
    json_set_str(d, spec, "serviceAccountName", p->service_account);
    json_set_str(d, spec, "nodeName", p->node_name);
}

struct certificate_request *certificate_request_new(const struct certificate_request_options *o)
{
    struct certificate_request *r = NEW(struct certificate_request);
    *r = (struct certificate_request){.o = *o, .env = kube_client_env(o->client), .doc = json_doc_new()};
    timer_init(&r->timer, on_timer);

    r->object = json_new_object(r->doc);
    json_set_str(r->doc, r->object, "apiVersion", "certificates.k8s.io/v1");
    json_set_str(r->doc, r->object, "kind", "PodCertificateRequest");
    set_metadata(r->doc, r->object, o->pod);
    r->spec = json_ensure_object(r->doc, r->object, "spec");
    set_spec(r->doc, r->spec, o->pod, o->source);

    const struct json *type = json_new_string(r->doc, json_string_at(o->source, "keyType"));
    r->order = (struct pod_key_order){.type = json_string(type).data, .done = on_key};
    start(r, MAKING_KEY);
    return r;
}

void certificate_request_cancel(struct certificate_request *r)
{
    if (r == NULL)
        return;

    if (timer_armed(&r->timer)) {
        loop_timer_stop(&r->env->loop, &r->timer);
        request_free(r);
    } else if (r->step == MAKING_KEY) {
        pod_keys_cancel(r->o.keys, &r->order);
        request_free(r);
    } else {
        r->step = CANCELED;
        kube_cancel(r->o.client, &r->call);
    }
}
