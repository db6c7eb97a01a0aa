/* One informer for each referenced object; see references.h. */
#include "common/base.h"

#include "netproxy/ingress/input/references.h"

#include "common/closing.h"
#include "common/crypto/authorities.h"
#include "common/encoding/base64.h"
#include "common/fair_share.h"
#include "common/kube/client/informer.h"
#include "common/kube/path.h"
#include "netproxy/ingress/model/model.h"

#define PATIENCE_MS 2000

/* One version of an object. */
struct referent {
    unsigned references;
    struct object *object; /* NULL: there is none */
    struct buf authorities, revocations;
};

struct watch {
    struct references *all;
    enum reference_kind kind;
    char *key, *path, *selector;
    struct informer *informer;
    struct fair_claim claim;
    struct referent *now;
    bool is_wanted, is_pending, has_certificate;
};

struct references {
    struct kube_client *client;
    struct certificates *certificates;
    struct map watches[REFERENCE_CONFIG_MAP + 1]; /* key → struct watch * */
    struct fair_pool pool;
    size_t pending, open;
    struct timer patience;
    struct deferred end;
    void (*changed)(void *arg);
    void *arg;
    struct closing close;
};

static struct loop *loop_of(const struct references *r) { return &kube_client_env(r->client)->loop; }

static void read_pem(const struct watch *w, const struct json *object, bool revocations, struct buf *out)
{
    const struct slice text = json_string(json_get(json_get(object, "data"), revocations ? "ca.crl" : "ca.crt"));
    SCOPED(buf_release) struct buf decoded = {0};
    if (w->kind == REFERENCE_CONFIG_MAP || base64_decode(text, &decoded) == 0)
        authorities_read(w->kind == REFERENCE_CONFIG_MAP ? text : buf_slice(&decoded), revocations, out);
}

static struct referent *referent_new(struct object *object)
{
    struct referent *one = NEW(struct referent);
    one->references = 1;
    one->object = object == NULL ? NULL : object_ref(object);
    return one;
}

static void referent_unref(struct referent *one)
{
    if (--one->references > 0)
        return;
    object_unref(one->object);
    buf_release(&one->authorities);
    buf_release(&one->revocations);
    mem_free(one);
}

/* Another informer provides the Secrets of type kubernetes.io/tls. */
static void set_certificate(struct watch *w, const struct json *secret)
{
    const bool is_tls = slice_is(json_string_at(secret, "type"), "kubernetes.io/tls");
    if (!is_tls && (secret != NULL || w->has_certificate))
        certificates_put(w->all->certificates, slice_str(w->key), secret);
    w->has_certificate = secret != NULL && !is_tls;
}

static void object_changed(void *arg, UNUSED struct object *old, struct object *new)
{
    struct watch *w = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *object = new == NULL ? NULL : object_tree(new, d);
    referent_unref(w->now);
    w->now = referent_new(new);
    read_pem(w, object, false, &w->now->authorities);
    read_pem(w, object, true, &w->now->revocations);
    if (w->kind == REFERENCE_SECRET)
        set_certificate(w, object);
    w->all->changed(w->all->arg);
}

static void end_wait(struct watch *w)
{
    w->all->pending -= w->is_pending;
    w->is_pending = false;
}

static void synced(void *arg)
{
    struct watch *w = arg;
    end_wait(w);
    w->all->changed(w->all->arg);
}

static void waited(struct timer *t)
{
    struct references *r = container_of(t, struct references, patience);
    struct map_entry *e;
    if (r->pending == 0)
        return;
    for (size_t k = 0; k < ARRAY_LEN(r->watches); k++)
        for (size_t at = 0; (e = map_next(&r->watches[k], &at)) != NULL;)
            end_wait(e->value);
    r->changed(r->arg);
}

static struct watch *watch_new(struct references *r, enum reference_kind kind, struct slice namespace,
                               struct slice name)
{
    struct watch *w = NEW(struct watch);
    *w = (struct watch){.all = r, .kind = kind, .is_pending = true};
    if (!fair_take(&r->pool, namespace, FAIR_HALF, &w->claim)) {
        mem_free(w);
        return NULL;
    }
    w->now = referent_new(NULL);
    w->key = mem_printf("%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    w->path = kube_path("/api/v1/namespaces/%.*s/%s", SLICE_ARGS(namespace),
                        kind == REFERENCE_SECRET ? "secrets" : "configmaps");
    w->selector = mem_printf("metadata.name=%.*s", SLICE_ARGS(name));
    w->informer = informer_new(r->client, &(struct informer_options){.path = w->path,
                                                                     .field_selector = w->selector,
                                                                     .optional = true,
                                                                     .changed = object_changed,
                                                                     .synced = synced,
                                                                     .arg = w});
    map_put(&r->watches[kind], slice_str(w->key), w);
    r->open++;
    if (r->pending++ == 0)
        loop_timer_start(loop_of(r), &r->patience, PATIENCE_MS);
    return w;
}

/* --- snapshots --- */

static bool can_exist(struct slice key)
{
    (void)slice_cut(&key, '/');
    return model_is_host(key) && key.data[0] != '*';
}

void references_copy(const struct references *r, struct referents *ret)
{
    struct map_entry *e;
    for (size_t k = 0; k < ARRAY_LEN(r->watches); k++)
        for (size_t at = 0; (e = map_next(&r->watches[k], &at)) != NULL;) {
            const struct watch *w = e->value;
            w->now->references++;
            map_put(&ret->watched[k], map_key(e), w->now);
        }
}

void referents_want(struct referents *s, enum reference_kind kind, struct slice key)
{
    if (can_exist(key))
        map_put(&s->wanted[kind], key, s);
}

int referents_get(struct referents *s, enum reference_kind kind, struct slice key, struct json_doc *d,
                  struct reference *ret, struct err *reterr)
{
    const struct referent *one = map_get(&s->watched[kind], key);
    *ret = (struct reference){.data = NULL};
    referents_want(s, kind, key);
    if (one == NULL && can_exist(key))
        return err_set(reterr, ERR_TOO_LARGE, "this namespace refers to too many Secrets and ConfigMaps");
    if (one == NULL || one->object == NULL)
        return err_set(reterr, ERR_NOT_FOUND, "not found");
    *ret = (struct reference){.data = json_get(object_tree(one->object, d), "data"),
                              .authorities = buf_slice(&one->authorities),
                              .revocations = buf_slice(&one->revocations)};
    return 0;
}

void referents_release(struct referents *s)
{
    for (size_t k = 0; k < ARRAY_LEN(s->watched); k++) {
        MAP_RELEASE_WITH(&s->watched[k], referent_unref);
        map_release(&s->wanted[k]);
    }
}

void references_watch(struct references *r, const struct referents *asked)
{
    struct map_entry *e;
    for (unsigned kind = 0; kind < ARRAY_LEN(r->watches); kind++)
        for (size_t at = 0; (e = map_next(&asked->wanted[kind], &at)) != NULL;) {
            struct watch *w = map_get(&r->watches[kind], map_key(e));
            struct slice name = map_key(e);
            const struct slice namespace = slice_cut(&name, '/');
            if (w != NULL || (w = watch_new(r, kind, namespace, name)) != NULL)
                w->is_wanted = true;
        }
}

/* --- life cycle --- */

bool references_are_pending(const struct references *r) { return r->pending > 0; }

static void end(struct deferred *d)
{
    struct references *r = container_of(d, struct references, end);
    for (size_t k = 0; k < ARRAY_LEN(r->watches); k++)
        map_release(&r->watches[k]);
    closing_free(r->close, r);
}

static void watch_closed(void *arg)
{
    struct watch *w = arg;
    struct references *r = w->all;
    referent_unref(w->now);
    mem_free(w->key);
    mem_free(w->path);
    mem_free(w->selector);
    mem_free(w);
    if (--r->open == 0 && r->close.begun)
        loop_defer(loop_of(r), &r->end);
}

void references_sweep(struct references *r)
{
    struct map_entry *e;
    for (size_t k = 0; k < ARRAY_LEN(r->watches); k++)
        for (size_t at = 0; (e = map_next(&r->watches[k], &at)) != NULL;) {
            struct watch *w = e->value;
            if (w->is_wanted && !r->close.begun) {
                w->is_wanted = false;
                continue;
            }
            (void)map_remove(&r->watches[k], map_key(e));
            set_certificate(w, NULL);
            end_wait(w);
            fair_leave(&w->claim);
            informer_close(w->informer, watch_closed, w);
        }
}

struct references *references_new(struct kube_client *client, struct certificates *certificates,
                                  void (*changed)(void *arg), void *arg)
{
    struct references *r = NEW(struct references);
    *r = (struct references){.client = client,
                             .certificates = certificates,
                             .pool.capacity = REFERENCES_MAX,
                             .changed = changed,
                             .arg = arg};
    timer_init(&r->patience, waited);
    deferred_init(&r->end, end);
    return r;
}

void references_close(struct references *r, void (*closed)(void *arg), void *arg)
{
    closing_begin(&r->close, closed, arg);
    loop_timer_stop(loop_of(r), &r->patience);
    if (r->open == 0)
        loop_defer(loop_of(r), &r->end);
    references_sweep(r);
}
