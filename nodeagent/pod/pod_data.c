#include "common/base.h"
#include "nodeagent/pod/pod_data.h"

#include "common/kube/path.h"
#include "common/map.h"
#include "common/mem.h"

#define TOKEN_FRESH_PERCENT 80 /* of its life; then it is asked for anew */
#define TOKEN_FRESH_MAX_MS 86400000ULL /* so that a replaced signing key is out of use after a day */
#define PULL_TOKEN_S 3600
#define TOKEN_SKEW_S 60
#define EARLY_DOWNLOADS_MAX 8 /* ConfigMaps and Secrets that fit the budget together; further ones follow one by one */
#define LATE_LOOK_MS 1000
#define KEY_BYTES 64 /* of a member in a tree */

/* --- what is referred to --- */

/* Tokens of one audience differ by their lifetime, which is 0 for all other kinds. */
static struct pod_ref *find(const struct pod_data *d, enum pod_ref_kind kind, const char *name, int64_t expiration_s)
{
    for (size_t i = 0; d != NULL && i < d->count; i++)
        if (d->refs[i].kind == kind && d->refs[i].expiration_s == expiration_s && strcmp(d->refs[i].name, name) == 0)
            return &d->refs[i];
    return NULL;
}

static bool add(struct pod_data *d, enum pod_ref_kind kind, const char *name, int64_t expiration_s)
{
    if (find(d, kind, name, expiration_s) != NULL)
        return true;
    if (d->count == POD_REFS_MAX)
        return false;
    ARRAY_GROW(d->refs, d->count, d->capacity, 4); /* most pods refer to three things */
    d->refs[d->count++] = (struct pod_ref){
        .kind = kind, .name = arena_strdup(&d->arena, slice_str(name)), .expiration_s = expiration_s, .status = ERR_UNAVAILABLE};
    return true;
}

static bool add_container(struct pod_data *d, const struct pod_container *c)
{
    bool fits = true;
    for (size_t i = 0; i < c->env_count; i++)
        if (c->env[i].from == POD_ENV_CONFIG_MAP || c->env[i].from == POD_ENV_SECRET)
            fits &= add(d, c->env[i].from == POD_ENV_SECRET ? POD_REF_SECRET : POD_REF_CONFIG_MAP, c->env[i].object, 0);
    for (size_t i = 0; i < c->env_all_count; i++)
        fits &= add(d, c->env_all[i].secret ? POD_REF_SECRET : POD_REF_CONFIG_MAP, c->env_all[i].object, 0);
    return fits;
}

static enum pod_ref_kind bundles_kind(const struct pod_source *s) { return *s->object != '\0' ? POD_REF_NAMED_BUNDLE : POD_REF_SIGNER_BUNDLES; }

static const char *bundles_name(const struct pod_source *s)
{
    const char *signer = json_string_at(s->spec, "signerName").data;
    return *s->object != '\0' || signer == NULL ? s->object : signer;
}

static bool add_volume(struct pod_data *d, const struct pod_volume *v)
{
    bool fits = true;
    for (size_t i = 0; i < v->source_count; i++) {
        const struct pod_source *s = &v->sources[i];
        if (s->kind == POD_SOURCE_TOKEN)
            fits &= add(d, POD_REF_TOKEN, s->audience == NULL ? "" : s->audience, s->expiration_s);
        else if (s->kind == POD_SOURCE_TRUST_BUNDLE)
            fits &= add(d, bundles_kind(s), bundles_name(s), 0);
        else if (s->kind == POD_SOURCE_SECRET || s->kind == POD_SOURCE_CONFIG_MAP)
            fits &= add(d, s->kind == POD_SOURCE_SECRET ? POD_REF_SECRET : POD_REF_CONFIG_MAP, s->object, 0);
    }
    if (v->kind == POD_VOLUME_CLAIM)
        fits &= add(d, POD_REF_CLAIM, v->claim, 0);
    return fits;
}

bool pod_volume_expires(const struct pod_volume *v)
{
    for (size_t i = 0; i < v->source_count; i++)
        if (v->sources[i].kind == POD_SOURCE_TOKEN || v->sources[i].kind == POD_SOURCE_CERTIFICATE)
            return true;
    return false;
}

int pod_data_new(const struct pod *p, struct pod_data **ret, struct err *reterr)
{
    struct pod_data *d = NEW(struct pod_data);
    bool fits = add(d, POD_REF_MASTER, "kubernetes", 0);
    if (p->service_links)
        fits &= add(d, POD_REF_SERVICES, "", 0);
    if (p->runtime_class != NULL)
        fits &= add(d, POD_REF_RUNTIME_CLASS, p->runtime_class, 0);
    for (size_t i = 0; i < p->volume_count; i++)
        fits &= !pod_volume_expires(&p->volumes[i]) || add_volume(d, &p->volumes[i]);
    for (size_t i = 0; i < p->pull_secret_count && fits; i++)
        fits &= add(d, POD_REF_SECRET, p->pull_secrets[i], 0);
    for (size_t i = 0; i < p->container_count; i++)
        fits &= add_container(d, &p->containers[i]);
    for (size_t i = 0; i < p->volume_count; i++)
        fits &= add_volume(d, &p->volumes[i]) && (p->volumes[i].kind != POD_VOLUME_CLAIM || add(d, POD_REF_NODE, p->node_name, 0));
    if (!fits) {
        pod_data_free(d);
        return err_set(reterr, ERR_TOO_LARGE, "the pod refers to more than %d ConfigMaps, Secrets, tokens, trust bundles and PVCs", POD_REFS_MAX);
    }
    *ret = d;
    return 0;
}

void pod_data_add_account(struct pod_data *d, const struct pod *p, const char *audience)
{
    (void)add(d, POD_REF_ACCOUNT, p->service_account, 0); /* without room, the provider fails for lack of it */
    (void)add(d, POD_REF_TOKEN, audience, PULL_TOKEN_S);
}

static void ref_release(struct pod_ref *r)
{
    shared_object_release(r->source);
    object_copy_unref(r->copy);
    json_doc_free(r->doc);
}

void pod_data_free(struct pod_data *d)
{
    if (d == NULL)
        return;
    for (size_t i = 0; i < d->count; i++)
        ref_release(&d->refs[i]);
    mem_free(d->refs);
    arena_clear(&d->arena);
    mem_free(d);
}

void pod_data_drop_services(struct pod_data *d)
{
    size_t kept = 0;
    for (size_t i = 0; d != NULL && i < d->count; i++) {
        struct pod_ref *r = &d->refs[i];
        if (r->kind != POD_REF_SERVICES && r->kind != POD_REF_MASTER)
            d->refs[kept++] = *r;
        else
            ref_release(r);
    }
    if (d != NULL)
        d->count = kept;
}

struct pod_ref *pod_data_find(const struct pod_data *d, enum pod_ref_kind kind, const char *name)
{
    ASSERT(kind != POD_REF_TOKEN);
    return find(d, kind, name, 0);
}

struct work_budget pod_data_budget(const struct pod_data *d)
{
    struct work_budget b = {.work = POD_BUDGET_WORK, .bytes = POD_BUDGET_BYTES};
    for (size_t i = 0; d != NULL && i < d->count; i++)
        (void)work_budget_spend(&b, 0, d->refs[i].bytes); /* the fetch has limited them */
    return b;
}

/* --- reading --- */

static int digit_of(char c)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const char *at = c == '\0' ? NULL : strchr(digits, c);
    return at == NULL ? -1 : (int)(at - digits);
}

/* RFC 4648 section 4; line breaks are skipped. False for anything else that is no digit. */
static bool base64_read(struct slice text, struct arena *arena, struct slice *ret)
{
    char *out = arena_alloc(arena, text.size + 1);
    size_t size = 0;
    uint32_t bits = 0, held = 0;
    for (size_t i = 0; i < text.size && text.data[i] != '='; i++) {
        int digit = digit_of(text.data[i]);
        if (digit < 0 && text.data[i] != '\n' && text.data[i] != '\r')
            return false;
        if (digit < 0)
            continue;
        bits = bits << 6 | (uint32_t)digit;
        held += 6;
        if (held >= 8) {
            held -= 8;
            out[size++] = (char)(bits >> held & 0xff);
        }
    }
    *ret = slice_of(out, size);
    return true;
}

bool pod_data_decode(const struct pod_ref *r, const struct json *member, struct arena *arena, struct slice *ret)
{
    if (json_type(member) != JSON_STRING)
        return false;
    if (r->kind == POD_REF_SECRET)
        return base64_read(json_string(member), arena, ret);
    *ret = json_string(member);
    return true;
}

bool pod_data_value(const struct pod_ref *r, struct slice key, struct arena *arena, struct slice *ret)
{
    if (pod_data_decode(r, json_get_slice(json_get(r->tree, "data"), key), arena, ret))
        return true;
    const struct json *binary = r->kind == POD_REF_SECRET ? NULL : json_get_slice(json_get(r->tree, "binaryData"), key);
    return json_type(binary) == JSON_STRING && base64_read(json_string(binary), arena, ret);
}

/* Where each kind is, and what it is called when it is missing. */
static const struct {
    const char *word, *resource;
    bool named;   /* by the pod's author, who is told when there is none */
    bool cluster; /* in no namespace */
} kinds[] = {
    [POD_REF_CONFIG_MAP] = {"configmap", "configmaps", true, false},
    [POD_REF_SECRET] = {"secret", "secrets", true, false},
    [POD_REF_TOKEN] = {"token for audience", NULL, false, false},
    [POD_REF_SERVICES] = {"services", "services", false, false},
    [POD_REF_MASTER] = {"service", "services", false, false},
    [POD_REF_CLAIM] = {"persistentvolumeclaim", "persistentvolumeclaims", true, false},
    [POD_REF_VOLUME] = {"persistentvolume", "persistentvolumes", true, true},
    [POD_REF_NODE] = {"node", "nodes", true, true},
    [POD_REF_RUNTIME_CLASS] = {"runtimeclass.node.k8s.io", "runtimeclasses", true, true},
    [POD_REF_ACCOUNT] = {"serviceaccount", "serviceaccounts", true, false},
    [POD_REF_NAMED_BUNDLE] = {"clustertrustbundle", "clustertrustbundles", false, true},
    [POD_REF_SIGNER_BUNDLES] = {"clustertrustbundles of signer", "clustertrustbundles", false, true},
};

static int check(const struct pod_ref *r, enum pod_ref_kind kind, const char *name, struct err *reterr)
{
    if (r != NULL && r->tree != NULL)
        return 0;
    if (r == NULL || r->status == 0)
        return err_set(reterr, ERR_UNAVAILABLE, "%s \"%s\" was not fetched", kinds[kind].word, name);
    if (r->status == ERR_NOT_FOUND && kinds[kind].named)
        return err_set(reterr, ERR_NOT_FOUND, "%s \"%s\" not found", kinds[kind].word, name);
    return err_set(reterr, r->status, "%s", r->why.message);
}

int pod_data_check(const struct pod_data *d, enum pod_ref_kind kind, const char *name, struct err *reterr)
{
    return check(pod_data_find(d, kind, name), kind, name, reterr);
}

int pod_data_token(const struct pod_data *d, const struct pod_source *s, struct slice *ret, struct err *reterr)
{
    const char *audience = s->audience == NULL ? "" : s->audience;
    const struct pod_ref *r = find(d, POD_REF_TOKEN, audience, s->expiration_s);
    if (r != NULL && r->tree != NULL)
        *ret = json_string_at(r->tree, "status.token");
    return check(r, POD_REF_TOKEN, audience, reterr);
}

int pod_data_bundles(const struct pod_data *d, const struct pod_source *s, const struct json **ret, size_t *ret_bytes, struct err *reterr)
{
    const struct pod_ref *r = find(d, bundles_kind(s), bundles_name(s), 0);
    if (r != NULL && r->tree != NULL) {
        *ret = json_get(r->tree, "items");
        *ret_bytes = r->bytes;
    }
    return check(r, bundles_kind(s), bundles_name(s), reterr);
}

const char *pod_data_handler(const struct pod_data *d, const struct pod *p)
{
    const struct pod_ref *r = p->runtime_class == NULL ? NULL : pod_data_find(d, POD_REF_RUNTIME_CLASS, p->runtime_class);
    const char *handler = r == NULL ? NULL : json_string_at(r->tree, "handler").data;
    return handler == NULL ? "" : handler;
}

/* --- fetching --- */

static bool has_keys(const struct pod_ref *r) { return r->kind == POD_REF_CONFIG_MAP || r->kind == POD_REF_SECRET; }

static bool is_bundles(const struct pod_ref *r) { return r->kind == POD_REF_NAMED_BUNDLE || r->kind == POD_REF_SIGNER_BUNDLES; }

static bool is_charged(const struct pod_ref *r) { return has_keys(r) || is_bundles(r); }

static bool is_service(const struct pod_ref *r) { return r->kind == POD_REF_SERVICES || r->kind == POD_REF_MASTER; }

/* The one Service that is everybody's stands under no namespace. */
static struct slice services_key(const struct pod_fetch *f, const struct pod_ref *r)
{
    return slice_str(r->kind == POD_REF_MASTER ? "" : f->pod->namespace);
}

static void services_remember(struct pod_fetch *f, const struct pod_ref *r)
{
    struct buf text = {0};
    json_print(r->tree, &text);
    mem_free(map_put(f->services, services_key(f, r), mem_slice_dup(buf_slice(&text))));
    buf_release(&text);
}

static void services_recall(struct pod_fetch *f, struct pod_ref *r)
{
    const char *text = map_get(f->services, services_key(f, r));
    if (text == NULL)
        return;
    json_doc_free(r->doc);
    r->doc = json_doc_new();
    r->status = json_parse(r->doc, slice_str(text), &r->tree, &r->why); /* our own text */
}

/* False: the node has no copy that was current after this ticket. */
static bool take_copy(struct pod_fetch *f, struct pod_ref *r, uint64_t ticket)
{
    r->copy = shared_object_copy(r->source, ticket);
    if (r->copy == NULL)
        return false;

    r->tree = r->copy->tree;
    r->status = 0;
    if (is_charged(r))
        r->bytes = r->copy->bytes + KEY_BYTES * (json_size(json_get(r->tree, "data")) + json_size(json_get(r->tree, "binaryData")));
    if (is_service(r))
        services_remember(f, r);
    if (r->kind == POD_REF_TOKEN)
        r->renew_at_ms = r->copy->sent_ms + MIN((uint64_t)r->expiration_s * 10 * TOKEN_FRESH_PERCENT, TOKEN_FRESH_MAX_MS);
    return true;
}

static void take_previous(const struct pod_data *before, struct pod_ref *r)
{
    const struct pod_ref *old = find(before, r->kind, r->name, r->expiration_s);
    if (old == NULL || old->copy == NULL)
        return;

    object_copy_unref(r->copy);
    r->copy = old->copy;
    r->copy->references++;
    r->tree = old->tree;
    r->renew_at_ms = old->renew_at_ms;
    r->bytes = old->bytes;
    r->status = 0;
}

void pod_data_revert(struct pod_data *d, const struct pod_data *before, enum pod_ref_kind kind, const char *name)
{
    if (add(d, kind, name, 0))
        take_previous(before, find(d, kind, name, 0));
}

/* Without a response, the newest known state is better than none. It may have arrived too late for an earlier fetch. */
static void keep_old(struct pod_fetch *f, struct pod_ref *r)
{
    if (take_copy(f, r, f->result->first_ticket))
        return;

    if (is_service(r))
        services_recall(f, r);
    if (r->tree == NULL)
        take_previous(f->before, r);
}

/* A claim names its volume. Where there is no room for that, whoever looks for it is told that it was not fetched. */
static void follow(struct pod_fetch *f, const struct pod_ref *r)
{
    struct slice volume = json_string_at(r->tree, "spec.volumeName");
    if (r->kind == POD_REF_CLAIM && volume.size > 0)
        (void)add(f->result, POD_REF_VOLUME, volume.data, 0);
}

/* What containers are told of Services; each pod that starts has all of them for a while. */
static int parse_addresses(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr)
{
    struct json_doc *whole = json_doc_new();
    struct json *list = json_new_object(d), *items = json_new_array(d), *services = NULL;
    const int rv = json_parse(whole, text, &services, reterr);
    struct json_iterator at = json_iterate(rv == 0 ? json_get(services, "items") : NULL);
    while (json_next(&at)) {
        const struct json *ports = json_at(at.value, "spec.ports");
        struct json *service = json_new_object(d), *spec = json_ensure_object(d, service, "spec");
        json_set_string(d, json_ensure_object(d, service, "metadata"), "name", json_string_at(at.value, "metadata.name"));
        json_set_string(d, spec, "clusterIP", json_string_at(at.value, "spec.clusterIP"));
        if (ports != NULL) /* a name of outside needs none */
            json_set(d, spec, "ports", json_copy(d, ports));
        json_append(items, service);
    }
    json_set(d, list, "items", items);
    json_doc_free(whole);
    if (rv == 0)
        *ret = list;
    return rv;
}

static int parse_keys(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr)
{
    static const char *const used[] = {"data", "binaryData", "metadata.uid", "metadata.resourceVersion"};
    return json_parse_paths(d, text, used, ARRAY_LEN(used), ret, reterr);
}

/* False: the object does not fit, and is dropped. */
static bool charge(struct pod_fetch *f, struct pod_ref *r)
{
    if (!is_charged(r) || work_budget_spend(&f->budget, 0, r->bytes))
        return true;
    ref_release(r);
    *r = (struct pod_ref){.kind = r->kind, .name = r->name};
    r->status = err_set(&r->why, ERR_TOO_LARGE, "%s \"%s\" is not loaded: the pod's ConfigMaps and Secrets exceed %zu MiB; use fewer or smaller ones",
                        kinds[r->kind].word, r->name, POD_BUDGET_BYTES / 2 >> 20);
    return false;
}

/* API servers check a token by the wall clock. After a jump of this node's or of the issuer's, a young token may be
 * expired or not valid yet. A wrong clock here only causes early renewals. */
static bool token_fits_clock(const struct pod_ref *r, int64_t wall_ms)
{
    int64_t until_us;
    if (time_parse(json_string_at(r->tree, "status.expirationTimestamp"), &until_us) != 0)
        return true;
    const int64_t life_s = json_int_at(r->tree, "spec.expirationSeconds", r->expiration_s); /* the server may shorten it */
    const int64_t left_s = until_us / 1000000 - wall_ms / 1000;
    return left_s > life_s / 100 * (100 - TOKEN_FRESH_PERCENT) && left_s - TOKEN_SKEW_S <= life_s;
}

static bool token_is_fresh(struct pod_fetch *f, struct pod_ref *r)
{
    const struct pod_ref *old = find(f->before, r->kind, r->name, r->expiration_s);
    return r->kind == POD_REF_TOKEN && old != NULL && old->tree != NULL && old->renew_at_ms > clock_monotonic_ms(&f->env->clock) &&
           token_fits_clock(old, clock_wall_ms(&f->env->clock));
}

static void print_token_request(const struct pod *p, const char *audience, int64_t expiration_s, struct buf *path, struct buf *body)
{
    struct json_doc *d = json_doc_new();
    struct json *ask = json_new_object(d), *spec = json_ensure_object(d, ask, "spec");
    json_set_str(d, ask, "kind", "TokenRequest");
    json_set_str(d, ask, "apiVersion", "authentication.k8s.io/v1");
    if (*audience != '\0') {
        struct json *audiences = json_new_array(d);
        json_append(audiences, json_new_str(d, audience));
        json_set(d, spec, "audiences", audiences);
    }
    json_set_int(d, spec, "expirationSeconds", expiration_s);
    struct json *bound = json_ensure_object(d, spec, "boundObjectRef");
    json_set_str(d, bound, "kind", "Pod");
    json_set_str(d, bound, "apiVersion", "v1");
    json_set_str(d, bound, "name", p->name);
    json_set_str(d, bound, "uid", p->uid);
    json_print(ask, body);
    kube_path_append(path, "/api/v1/namespaces/%s/serviceaccounts/%s/token", p->namespace, p->service_account);
    json_doc_free(d);
}

void pod_token_ask(struct kube_client *client, struct kube_call *call, const struct pod *p, const char *audience, int64_t expiration_s)
{
    struct buf path = {0}, body = {0};
    print_token_request(p, audience, expiration_s, &path, &body);
    kube_create(client, call, path.data, buf_slice(&body));
    buf_release(&path);
    buf_release(&body);
}

static void print_path(const struct pod *p, const struct pod_ref *r, struct buf *path)
{
    const char *namespace = r->kind == POD_REF_MASTER ? "default" : p->namespace;
    if (r->kind == POD_REF_RUNTIME_CLASS)
        kube_path_append(path, "/apis/node.k8s.io/v1/%s", kinds[r->kind].resource);
    else if (kinds[r->kind].cluster)
        kube_path_append(path, "/api/v1/%s", kinds[r->kind].resource);
    else
        kube_path_append(path, "/api/v1/namespaces/%s/%s", namespace, kinds[r->kind].resource);
    if (r->kind != POD_REF_SERVICES)
        kube_path_append(path, "/%s", r->name);
}

static void print_bundles_path(const struct pod_ref *r, struct buf *path)
{
    kube_path_append(path, "/apis/certificates.k8s.io/v1/%s?fieldSelector=%s=%s", kinds[r->kind].resource,
                     r->kind == POD_REF_NAMED_BUNDLE ? "metadata.name" : "spec.signerName", r->name);
}

static void hold(struct pod_fetch *f, struct pod_ref *r)
{
    struct buf path = {0}, body = {0};
    if (r->kind == POD_REF_TOKEN)
        print_token_request(f->pod, r->name, r->expiration_s, &path, &body);
    else if (is_bundles(r))
        print_bundles_path(r, &path);
    else
        print_path(f->pod, r, &path);

    struct object_source source = {.path = path.data, .body = body.size > 0 ? body.data : "", .is_versioned = has_keys(r), .parse = json_parse};
    if (has_keys(r))
        source.parse = parse_keys;
    else if (r->kind == POD_REF_SERVICES)
        source.parse = parse_addresses;

    r->source = shared_object_hold(f->objects, &source);
    buf_release(&path);
    buf_release(&body);
}

/* The requests run in parallel, because a round trip may take seconds. */
static void request_all(struct pod_fetch *f)
{
    size_t downloads = 0;
    for (size_t i = 0; i < f->result->count; i++) {
        struct pod_ref *r = &f->result->refs[i];
        if (token_is_fresh(f, r)) {
            take_previous(f->before, r);
            continue;
        }

        hold(f, r);
        if (!is_charged(r) || ++downloads <= EARLY_DOWNLOADS_MAX)
            shared_object_fetch(r->source, f->ticket);
        else
            shared_object_check(r->source, f->ticket);
    }
}

static void take_result(struct pod_fetch *f, struct pod_ref *r)
{
    r->status = shared_object_status(r->source, &r->why);
    if (r->status != ERR_NOT_FOUND && r->status != ERR_FORBIDDEN && !take_copy(f, r, f->ticket))
        keep_old(f, r);
}

static bool stops_waiting(struct pod_fetch *f, struct pod_ref *r)
{
    r->status = err_set(&r->why, ERR_TIMEOUT, "%s \"%s\" has not arrived from the API server yet", kinds[r->kind].word, r->name);
    keep_old(f, r);
    return r->tree != NULL || f->canceled || f->keeps_waiting == NULL || !f->keeps_waiting(f, kinds[r->kind].word, r->name);
}

/* False: the fetch waits for it. */
static bool resolve(struct pod_fetch *f, struct pod_ref *r)
{
    if (r->tree != NULL || !charge(f, r)) /* a fresh token, or the budget is already spent */
        return true;
    if (r->source == NULL)
        hold(f, r);

    if (shared_object_has_result(r->source, f->ticket)) {
        take_result(f, r);
    } else if (!f->late || !stops_waiting(f, r)) {
        shared_object_fetch(r->source, f->ticket);
        shared_object_await(r->source, &f->waiter);
        return false;
    } else if (!is_charged(r) && !f->canceled) {
        shared_object_fetch(r->source, f->ticket); /* the volume of a late claim, for the next fetch */
    }

    (void)charge(f, r); /* the reference has the error */
    follow(f, r);
    return true;
}

/* In their order, so that the budget always refuses the same ones. */
static void resolve_all(struct deferred *d)
{
    struct pod_fetch *f = container_of(d, struct pod_fetch, waiter.wake);
    list_remove(&f->waiter.link);

    for (; f->next < f->result->count; f->next++)
        if (!resolve(f, &f->result->refs[f->next]))
            return;

    loop_timer_stop(&f->env->loop, &f->timer);
    f->done(f);
}

void pod_fetch_cancel(struct pod_fetch *f)
{
    f->late = f->canceled = true;
    loop_defer(&f->env->loop, &f->waiter.wake);
}

static void on_late(struct timer *t)
{
    struct pod_fetch *f = container_of(t, struct pod_fetch, timer);
    f->late = true;
    loop_timer_start(&f->env->loop, t, LATE_LOOK_MS);
    loop_defer(&f->env->loop, &f->waiter.wake);
}

void pod_fetch_start(struct pod_fetch *f, struct env *env, struct shared_objects *objects, const struct pod *p, struct pod_data *d,
                     struct pod_data *before)
{
    f->env = env;
    f->objects = objects;
    f->pod = p;
    f->result = d;
    f->before = before;
    f->next = 0;
    f->budget = (struct work_budget){.bytes = POD_BUDGET_BYTES / 2};
    f->late = f->canceled = false;
    if (f->ticket == 0)
        f->ticket = shared_objects_ticket(objects);
    d->first_ticket = before != NULL ? before->first_ticket : f->ticket;

    timer_init(&f->timer, on_late);
    list_init(&f->waiter.link);
    deferred_init(&f->waiter.wake, resolve_all);
    const bool needs_nothing = p->is_static && d->count == 1 && d->refs[0].kind == POD_REF_MASTER;
    loop_timer_start(&env->loop, &f->timer, needs_nothing ? POD_FETCH_STATIC_MS : POD_FETCH_MAX_MS);
    loop_defer(&env->loop, &f->waiter.wake);
    request_all(f);
}
