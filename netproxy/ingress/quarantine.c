/* Bisects the objects that HAProxy rejects; see quarantine.h. */
#include "common/base.h"

#include "common/kube/ingress_nginx.h"
#include "common/kube/object.h"
#include "common/mem.h"
#include "netproxy/ingress/quarantine.h"

#include <stdlib.h>

struct suspect {
    enum input_kind kind;
    const struct object *object; /* borrowed from the snapshot */
    bool is_canary;
};

struct refusal {
    enum input_kind kind;
    char *key, *reason;
    uint64_t fingerprint;
};

static void refusal_free(struct refusal *r)
{
    mem_free(r->key);
    mem_free(r->reason);
    mem_free(r);
}

static void append_secret(const struct object *o, struct slice name, const struct certificates *c, struct buf *out)
{
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(o->namespace), SLICE_ARGS(name));
    buf_append_be64(out, hash_bytes(certificates_pem(c, slice_str(key))));
}

/* Covers the spec, the annotations and the certificates that it names. It ignores the status, which this controller writes. */
static uint64_t fingerprint(const struct object *o, const struct certificates *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *tree = object_tree(o, d), *spec = json_get(tree, "spec"),
                      *annotations = json_at(tree, "metadata.annotations");
    struct json_iterator tls = json_iterate(json_get(spec, "tls")),
                         listener = json_iterate(json_get(spec, "listeners"));
    SCOPED(buf_release) struct buf text = {0};
    buf_append_str(&text, o->uid);
    if (spec != NULL)
        json_print(spec, &text);
    if (annotations != NULL)
        json_print(annotations, &text);
    while (json_next(&tls))
        append_secret(o, json_string_at(tls.value, "secretName"), c, &text);
    while (json_next(&listener))
        for (struct json_iterator i = json_iterate(json_at(listener.value, "tls.certificateRefs")); json_next(&i);)
            append_secret(o, json_string_at(i.value, "name"), c, &text);
    return hash_bytes(buf_slice(&text));
}

static void release_changed(struct quarantine *q, const struct input *in)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&q->refused, &at)) != NULL;) {
        const struct refusal *r = e->value;
        const struct object *o = map_get(in->objects[r->kind], slice_str(r->key));
        if (o == NULL || fingerprint(o, in->certificates) != r->fingerprint)
            refusal_free(map_remove(&q->refused, map_key(e)));
    }
}

static bool has_namespace(const struct map *refusals, struct slice namespace)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(refusals, &at)) != NULL;) {
        struct slice key = slice_str(((const struct refusal *)e->value)->key);
        if (slice_equal(slice_cut(&key, '/'), namespace))
            return true;
    }
    return false;
}

bool quarantine_has_namespace(const struct quarantine *q, struct slice namespace)
{
    return has_namespace(&q->refused, namespace) || has_namespace(&q->retried, namespace);
}

static void add_reasons(const struct map *refusals, struct map *ret)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(refusals, &at)) != NULL;)
        map_put(ret, map_key(e), ((struct refusal *)e->value)->reason);
}

void quarantine_exclude_refused(const struct quarantine *q, struct map *ret)
{
    add_reasons(&q->retried, ret);
    add_reasons(&q->refused, ret);
}

void quarantine_exclude(struct quarantine *q, const struct input *in, struct map *ret)
{
    static char unchecked[] = "";
    if (q->state == QUARANTINE_IDLE)
        release_changed(q, in);
    add_reasons(&q->refused, ret);
    for (size_t i = q->probe; i < q->count; i++)
        map_put(ret, slice_str(q->suspects[i].object->uid), unchecked);
}

/* The search of the text spares one iteration of the event loop from parsing all Ingresses. */
static bool is_canary(const struct object *ingress)
{
    static const char key_end[] = "/canary\"";
    if (memmem(ingress->json->data, ingress->json->size, key_end, sizeof key_end - 1) == NULL)
        return false;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    return nginx_is_true(json_string(json_get(nginx_values(d, object_tree(ingress, d)), "canary")));
}

/* The last object of a refused prefix is blamed. A route adds nothing without its Gateway, so Gateways come first.
 * Likewise, a canary follows its main Ingress. */
static int by_kind_and_age(const void *x, const void *y)
{
    const struct suspect *one = x, *other = y;
    const struct object *a = one->object, *b = other->object;
    if (one->kind != other->kind)
        return one->kind > other->kind ? 1 : -1;
    if (one->is_canary != other->is_canary)
        return one->is_canary ? 1 : -1;
    return a->created_us != b->created_us ? (a->created_us > b->created_us ? 1 : -1) : strcmp(a->uid, b->uid);
}

static void probe_all(struct quarantine *q)
{
    q->probe = q->count;
    q->most = q->count + 1;
}

static bool is_suspect(const struct quarantine *q, struct slice uid)
{
    return q->retried.size > 0 ? map_get(&q->retried, uid) != NULL : map_get(&q->refused, uid) == NULL;
}

void quarantine_begin(struct quarantine *q, const struct input *live)
{
    struct map_entry *e;
    size_t total = 0;
    ASSERT(q->state == QUARANTINE_IDLE);
    snapshot_take(live, &q->snapshot);
    for (size_t k = 0; k <= INPUT_TLS_ROUTES; k++)
        total += live->objects[k]->size;
    q->suspects = mem_alloc(total * sizeof *q->suspects);
    for (size_t k = 0; k <= INPUT_TLS_ROUTES; k++)
        for (size_t at = 0; (e = map_next(live->objects[k], &at)) != NULL;) {
            const struct object *o = e->value;
            if (is_suspect(q, slice_str(o->uid)))
                q->suspects[q->count++] = (struct suspect){(enum input_kind)k, o, k == INPUT_INGRESSES && is_canary(o)};
        }
    qsort(q->suspects, q->count, sizeof *q->suspects, by_kind_and_age);
    q->state = QUARANTINE_CHECKING;
    probe_all(q);
}

void quarantine_retry(struct quarantine *q, const struct input *live)
{
    ASSERT(q->state == QUARANTINE_IDLE);
    *q = (struct quarantine){.retried = q->refused};
    quarantine_begin(q, live);
}

struct input quarantine_input(const struct quarantine *q, const struct input *live)
{
    return q->state == QUARANTINE_IDLE ? *live : snapshot_input(&q->snapshot);
}

static void refuse(struct quarantine *q, size_t index)
{
    const struct suspect s = q->suspects[index];
    struct refusal *r = NEW(struct refusal);
    *r = (struct refusal){s.kind, mem_strdup(s.object->key), q->reason,
                          fingerprint(s.object, &q->snapshot.certificates)};
    q->reason = NULL;
    map_put(&q->refused, slice_str(s.object->uid), r);
    q->count--;
    memmove(&q->suspects[index], &q->suspects[index + 1], (q->count - index) * sizeof s);
}

bool quarantine_checked(struct quarantine *q, const char *refusal)
{
    ASSERT(q->state == QUARANTINE_CHECKING);
    if (refusal == NULL) {
        q->least = q->probe + 1;
    } else {
        q->most = q->probe;
        mem_free(q->reason);
        q->reason = mem_strdup(refusal);
    }
    if (q->least > q->count) {
        q->state = QUARANTINE_FOUND;
    } else if (q->least < q->most) {
        q->probe = (q->least + q->most) / 2;
    } else if (q->most > 0 && q->least == q->most) {
        refuse(q, q->most - 1);
        probe_all(q);
        if (q->least > q->count)
            q->state = QUARANTINE_FOUND;
    } else {
        quarantine_end(q);
        return false;
    }
    return true;
}

void quarantine_end(struct quarantine *q)
{
    MAP_RELEASE_WITH(&q->retried, refusal_free);
    snapshot_release(&q->snapshot);
    mem_free(q->suspects);
    mem_free(q->reason);
    *q = (struct quarantine){.refused = q->refused};
}

void quarantine_release(struct quarantine *q)
{
    struct map_entry *e;
    quarantine_end(q);
    for (size_t at = 0; (e = map_next(&q->refused, &at)) != NULL;)
        refusal_free(e->value);
    map_release(&q->refused);
}
