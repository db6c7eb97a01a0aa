/* The kind, cache, query parameters and store calls of a request. */
#include "common/base.h"

#include "apiserver/cache/written.h"
#include "apiserver/request/request.h"
#include "common/kube/selector_index.h"
#include "common/mem.h"

#include <stdlib.h>

struct watch_cache *api_cache(struct apiserver *a, struct registry_entry *e)
{
    if (e->cache == NULL && !e->kind->never_stored && !a->closing) {
        e->cache = watch_cache_new_foreign(a->env, a->store, e->kind, e->kind->webhook != NULL ? &a->converter : NULL,
                                           &a->events_room);
        watch_cache_share(e->cache, a->siblings);
        a->caches_open++;
    }
    return e->cache;
}

struct watch_cache *request_cache(const struct api_request *r) { return api_cache(r->api, r->entry); }
struct watch_cache *stored_cache(const struct api_request *r) { return api_cache(r->api, r->entry->stored); }

void request_find_kind(struct api_request *r)
{
    struct route *route = &r->route;
    struct registry_entry *e =
        route->is_resource ? registry_find(r->api->registry, route->group, route->version, route->resource) : NULL;
    struct registry_entry *before = r->entry;
    r->entry = e == NULL ? NULL : registry_ref(e);
    route->sub = NULL;
    route_set_kind(route, e == NULL ? NULL : e->kind);
    registry_unref(before);
}

void request_set_kind(struct api_request *r, const struct kind *k)
{
    registry_unref(r->entry);
    r->entry = registry_ref(registry_of(r->api->registry, k));
    r->route.kind = k;
}

void request_settle(struct api_request *r)
{
    watch_cache_wait_cancel(&r->wait);
    list_remove(&r->answer_wait.link);
    if (r->job != NULL)
        return;
    r->api->hooks->release_seats(r);
    if (r->x == NULL && r->ops == 0)
        loop_defer(&r->api->env->loop, &r->over);
}

bool request_query(const struct api_request *r, const char *name, struct buf *out)
{
    SCOPED(buf_release) struct buf scratch = {0};
    struct slice value;
    bool found = http_query_get(request_http(r)->query, name, &scratch, &value);
    buf_reset(out);
    buf_append(out, "", 0);
    if (found)
        buf_append_slice(out, value);
    return found;
}

int request_query_int(struct api_request *r, const char *name, int64_t fallback, int64_t *ret)
{
    SCOPED(buf_release) struct buf text = {0};
    char *end = NULL;
    int code = 0;
    *ret = fallback;
    if (request_query(r, name, &text) && text.size > 0) {
        long long v = strtoll(text.data, &end, 10);
        if (*end != '\0' || text.size > 18)
            code = failure_set(&r->failure, ERR_BAD_REQUEST, "strconv.ParseInt: parsing \"%.100s\": invalid syntax",
                               text.data);
        else
            *ret = v;
    }
    return code;
}

int request_query_watch_timeout(struct api_request *r, uint64_t *ret_ms)
{
    int64_t seconds = 0;
    int code = request_query_int(r, "timeoutSeconds", 0, &seconds);
    *ret_ms = seconds > 0 ? (uint64_t)MIN(seconds, (int64_t)86400) * 1000
                          : WATCH_TIMEOUT_MIN_MS + random_below(&r->api->env->random, WATCH_TIMEOUT_SPREAD_MS);
    return code;
}

int request_query_revision(struct api_request *r, bool watch, int64_t *ret)
{
    SCOPED(buf_release) struct buf text = {0};
    char *end = NULL;
    int code = 0;
    *ret = 0;
    if (request_query(r, "resourceVersion", &text) && text.size > 0) {
        long long v = strtoll(text.data, &end, 10);
        if (*end == '\0' && text.size <= 18 && text.data[0] >= '0' && text.data[0] <= '9') {
            *ret = v;
        } else if (watch) {
            check_fail_at(&r->failure.check, "resourceVersion", CHECK_INVALID,
                          json_new_string(r->doc, buf_slice(&text)),
                          "strconv.ParseUint: parsing \"%.100s\": invalid syntax", text.data);
            code = failure_invalid_resource(&r->failure, r->route.kind, (struct slice){NULL, 0});
        } else {
            code =
                failure_set(&r->failure, ERR_BAD_REQUEST,
                            "invalid resource version: resourceVersion: Invalid value: \"%.100s\": strconv.ParseUint: "
                            "parsing \"%.100s\": invalid syntax",
                            text.data, text.data);
        }
    }
    return code;
}

void api_op_end(struct apiserver *a)
{
    a->ops_open--;
    if (a->closing)
        loop_defer(&a->env->loop, &a->finish);
}

static void op_over(struct deferred *d)
{
    struct store_op *op = container_of(d, struct store_op, over);
    api_op_end(op->api);
    mem_free(op);
}

static void op_done(struct store_call *call, int status, const struct err *why)
{
    struct store_op *op = container_of(call, struct store_op, call);
    struct apiserver *a = op->api;
    struct api_request *r = op->request;
    uint64_t now = clock_monotonic_ms(&a->env->clock);
    list_remove(&op->link);
    loop_defer(&a->env->loop, &op->over);
    metric_observe_ms(a->count.store_seconds, now - op->began_ms);
    if (status == 0 && r != NULL && r->write != NULL) /* some other calls succeed without a quorum */
        a->store_seen_ms = now;
    if (r == NULL) {
        if (!a->closing)
            op->own(a, call, status, why);
        return;
    }
    r->ops--;
    if (status == 0 && op->is_current && r->basis.floor == 0)
        r->basis.floor = call->header.revision;
    if (r->x != NULL)
        op->done(r, call, status, why);
    else
        request_settle(r);
}

void request_let_go(struct api_request *r)
{
    r->ops--;
    if (r->x == NULL)
        request_settle(r);
}

static struct store_op *op_new(struct apiserver *a)
{
    struct store_op *op = NEW(struct store_op);
    op->api = a;
    op->call.done = op_done;
    op->began_ms = clock_monotonic_ms(&a->env->clock);
    deferred_init(&op->over, op_over);
    list_push_back(&a->ops, &op->link);
    a->ops_open++;
    return op;
}

struct store_op *request_op(struct api_request *r,
                            void (*done)(struct api_request *, struct store_call *, int, const struct err *))
{
    struct store_op *op = op_new(r->api);
    op->request = r;
    op->done = done;
    r->ops++;
    return op;
}

struct store_op *own_op(struct apiserver *a,
                        void (*own)(struct apiserver *, struct store_call *, int, const struct err *))
{
    struct store_op *op = op_new(a);
    op->own = own;
    return op;
}

static void wait_done(struct cache_wait *w, int status)
{
    struct api_request *r = w->data;
    if (r->x != NULL)
        r->after_wait(r, status);
}

void request_wait(struct api_request *r, struct watch_cache *c, int64_t revision, uint64_t timeout_ms,
                  void (*after)(struct api_request *, int))
{
    r->after_wait = after;
    r->wait.done = wait_done;
    r->wait.data = r;
    watch_cache_wait(c, &r->wait, revision, timeout_ms);
}

static void fresh_done(struct cache_wait *w, int status)
{
    struct api_request *r = w->data;
    if (status == 0)
        r->basis.floor = w->revision;
    wait_done(w, status);
}

void request_wait_fresh(struct api_request *r, struct watch_cache *c, void (*after)(struct api_request *, int))
{
    if (r->basis.floor > 0) {
        request_wait(r, c, r->basis.floor, FRESH_WAIT_MS, after);
        return;
    }
    r->after_wait = after;
    r->wait.done = fresh_done;
    r->wait.data = r;
    watch_cache_wait_fresh(c, &r->wait);
}

void store_key(const struct kind *k, struct slice namespace, struct slice name, struct buf *out)
{
    buf_reset(out);
    buf_append_str(out, "/registry/");
    buf_append_str(out, k->storage_prefix);
    buf_append_char(out, '/');
    if (k->namespaced) {
        buf_append_slice(out, namespace);
        buf_append_char(out, '/');
    }
    buf_append_slice(out, name);
}

void request_key(const struct api_request *r, struct slice name, struct buf *out)
{
    store_key(r->route.kind, r->route.namespace, name, out);
}

static int selector_too_long(struct api_request *r, const char *name, struct err *reterr)
{
    failure_limit(&r->failure, LIMIT_SELECTOR_BYTES);
    return err_set(reterr, ERR_BAD_REQUEST, "%s is longer than %d bytes", name, SELECTOR_BYTES_MAX);
}

int request_selection(struct api_request *r, struct selection *ret)
{
    struct selection s = {0};
    struct buf text = {0};
    struct err why;
    int code = 0;
    if (r->route.kind->namespaced)
        s.namespace = r->route.namespace;
    if (request_query(r, "labelSelector", &text) && text.size > SELECTOR_BYTES_MAX)
        code = selector_too_long(r, "labelSelector", &why);
    else
        code = selector_parse_labels(buf_slice(&text), &s.labels, &why);
    if (code == 0 && request_query(r, "fieldSelector", &text)) {
        code = text.size > SELECTOR_BYTES_MAX ? selector_too_long(r, "fieldSelector", &why)
                                              : selector_parse_fields(buf_slice(&text), &s.fields, &why);
    }
    if (code == 0)
        code = selection_check(&s, r->route.kind, &why);
    buf_release(&text);
    if (code != 0) {
        selection_release(&s);
        return failure_from(&r->failure, &why);
    }
    s.label_index = s.labels.count > SELECTOR_TERMS_FEW ? selector_index_new(&s.labels) : NULL;
    s.field_index = s.fields.count > SELECTOR_TERMS_FEW ? selector_index_new(&s.fields) : NULL;
    *ret = s;
    return 0;
}

void selection_release(struct selection *s)
{
    selector_index_free(s->label_index);
    selector_index_free(s->field_index);
    s->label_index = s->field_index = NULL;
    selector_release(&s->labels);
    selector_release(&s->fields);
}

void request_get(struct api_request *r, struct slice name,
                 void (*done)(struct api_request *r, struct store_call *call, int status, const struct err *why))
{
    SCOPED(buf_release) struct buf key = {0};
    request_key(r, name, &key);
    struct kv_range range = {.span = {buf_slice(&key), {NULL, 0}}};
    struct store_op *op = request_op(r, done);
    op->is_current = true;
    store_range(r->api->store, &op->call, &range, STORE_TIMEOUT_MS);
}

struct watch_cache *api_cache_of(const struct apiserver *a, const struct kind *k)
{
    if (k->versions == NULL && k->stored_as == NULL)
        return a->caches[kinds_index(k)];
    return registry_find(a->registry, slice_str(k->group), slice_str(k->version), slice_str(k->plural))->cache;
}

struct cached *api_find(const struct apiserver *a, struct basis *b, const struct kind *k, struct slice namespace,
                        struct slice name)
{
    struct buf key = {0};
    if (!k->namespaced)
        return basis_get(b, api_cache_of(a, k), name);
    buf_append_slice(&key, namespace);
    buf_append_char(&key, '/');
    buf_append_slice(&key, name);
    struct cached *o = basis_get(b, api_cache_of(a, k), buf_slice(&key));
    buf_release(&key);
    return o;
}

struct cached *request_find(struct api_request *r, const struct kind *k, struct slice namespace, struct slice name)
{
    return api_find(r->api, &r->basis, k, namespace, name);
}

struct json *request_find_tree(struct api_request *r, const struct kind *k, struct slice namespace, struct slice name)
{
    return cached_parse(request_find(r, k, namespace, name), r->doc);
}
