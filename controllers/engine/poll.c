/* Polls resources that cannot be watched; see poll.h. */
#include "common/base.h"

#include "common/closing.h"
#include "common/encoding/json.h"
#include "common/encoding/json_scan.h"
#include "common/mem.h"
#include "controllers/engine/poll.h"
#include "controllers/framework/plan.h"

struct poll_request {
    const char *path, *owner; /* in `paths` */
};

struct poll_list {
    struct poll *poll;
    struct kube_call call;
    struct poll_request request;
    bool requesting;
};

struct poll {
    struct env *env;
    struct kube_client *client;
    struct poll_options options;
    struct cache cache, coming; /* `coming` replaces `cache` when all lists have arrived */
    struct timer timer;
    struct poll_list lists[POLL_LISTS_MAX];
    size_t requesting;
    bool is_early;
    struct poll_request *wanted; /* the requests of this round */
    size_t wanted_count, wanted_capacity, begun;
    struct map open; /* owner → the number of its requests that have not ended */
    struct arena paths;
    struct deferred end;
    struct closing close;
};

/* Stores one Scale from "/apis/GROUP/VERSION/namespaces/NAMESPACE/RESOURCE/NAME/scale". Its key includes the
 * resource, because Scales of different resources may have the same name. */
static void fill_scale(struct cache *c, const char *path, struct slice body)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    struct object *o;
    SCOPED(buf_release) struct buf text = {0};
    struct slice rest = slice_str(path), part[7];
    for (size_t i = 0; i < ARRAY_LEN(part); i++)
        part[i] = slice_cut(&rest, '/');
    if (json_parse(d, body, &tree, NULL) == 0 && slice_is(json_string_at(tree, "kind"), "Scale")) {
        SCOPED_TEXT char *name = mem_printf("%.*s.%.*s:%.*s", SLICE_ARGS(part[6]), SLICE_ARGS(part[2]),
                                            SLICE_ARGS(json_string_at(tree, "metadata.name")));
        json_set_str(d, json_get(tree, "metadata"), "name", name);
        json_print(tree, &text);
        if (object_new(buf_slice(&text), &o, NULL) == 0)
            object_unref(cache_put(c, o));
    }
}

static void fill(struct cache *c, const char *path, struct slice body)
{
    static const char *const paths[] = {"items"};
    struct slice items = {NULL, 0}, one;
    struct object *o;
    size_t at = 0;
    if (json_check(body, NULL) != 0 || json_pick(body, paths, 1, &items, NULL) != 0)
        return; /* not a list: counts as a failure */
    if (items.size == 0)
        fill_scale(c, path, body);
    while (json_pick_element(items, &at, &one))
        if (object_new(one, &o, NULL) == 0)
            object_unref(cache_put(c, o));
}

/* `error` is NULL if there was a response. */
static void keep_response(struct cache *c, const struct poll_request *r, struct slice body, const char *error)
{
    static const char *const paths[] = {"items"};
    struct slice items = {0};
    SCOPED(buf_release) struct buf text = {0};
    struct object *o;
    if (error == NULL && (json_check(body, NULL) != 0 || json_pick(body, paths, 1, &items, NULL) != 0))
        error = "the response is not a JSON object";
    buf_printf(&text, "{\"metadata\":{\"name\":\"%s %s\"},", r->owner, r->path); /* a key and a path need no escapes */
    buf_append_str(&text, error != NULL ? "\"error\":" : "\"items\":");
    if (error != NULL)
        json_print_string(plan_error_text(slice_str(error)), &text);
    else
        buf_append_slice(&text, items.size > 0 && items.data[0] == '[' ? items : SLICE("[]"));
    buf_append_char(&text, '}');
    if (object_new(buf_slice(&text), &o, NULL) == 0)
        object_unref(cache_put(c, o));
}

static size_t count_open(struct poll *p, const char *owner, int more)
{
    const uintptr_t open = (uintptr_t)map_get(&p->open, slice_str(owner)) + (uintptr_t)more;
    (void)map_put(&p->open, slice_str(owner), (void *)open); /* the number itself is the value */
    return open;
}

static void take_over(struct poll *p)
{
    cache_release(&p->cache);
    p->cache = p->coming;
    p->coming = (struct cache){.indexed = true};
}

static void listed(struct kube_call *call, int status, struct slice body, const struct err *why);

static void begin_next(struct poll *p, struct poll_list *l)
{
    *l = (struct poll_list){.poll = p, .request = p->wanted[p->begun++], .requesting = true};
    l->call = (struct kube_call){.done = listed, .data = l, .timeout_ms = p->options.timeout_ms, .gives_up = true};
    l->call.body_bytes_max = l->request.owner != NULL ? POLL_RESPONSE_MAX : 0;
    p->requesting++;
    kube_get(p->client, &l->call, l->request.path);
}

static void take_response(struct poll *p, const struct poll_request *r, struct slice body, const char *error)
{
    if (r->owner != NULL) {
        keep_response(&p->cache, r, body, error);
        if (count_open(p, r->owner, -1) == 0)
            p->options.read(p->options.arg, r->owner);
    } else if (error == NULL) {
        fill(&p->coming, r->path, body);
    } else {
        log_warn(p->env->log, "cannot list a resource", "path=%s why=\"%s\"", r->path, error);
    }
}

static void end_round(struct poll *p)
{
    if (p->open.size == 0)
        take_over(p);
    if (p->open.size == 0 && p->wanted_count > 0)
        p->options.read(p->options.arg, NULL);
    if (p->options.ended != NULL)
        p->options.ended(p->options.arg);
}

static void listed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct poll_list *l = call->data;
    struct poll *p = l->poll;
    l->requesting = false;
    p->requesting--;
    if (p->close.begun) {
        if (p->requesting == 0)
            loop_defer(&p->env->loop, &p->end);
        return;
    }
    take_response(p, &l->request, body, status == 0 ? NULL : why->message);
    if (p->begun < p->wanted_count)
        begin_next(p, l);
    if (p->requesting == 0)
        end_round(p);
}

void poll_add(struct poll *p, const char *path, const char *owner)
{
    ARRAY_GROW(p->wanted, p->wanted_count, p->wanted_capacity, 8);
    p->wanted[p->wanted_count++] = (struct poll_request){
        arena_strdup(&p->paths, slice_str(path)), owner == NULL ? NULL : arena_strdup(&p->paths, slice_str(owner))};
    if (owner != NULL)
        (void)count_open(p, owner, 1); /* it matters when it falls */
}

void poll_begin(struct poll *p)
{
    if (p->requesting > 0 || p->close.begun)
        return;
    arena_clear(&p->paths);
    map_release(&p->open);
    p->begun = p->wanted_count = 0;
    p->options.lists(p->options.arg, p);
    if (p->open.size > 0)
        take_over(p); /* empties the cache */
    if (p->wanted_count == 0)
        end_round(p);
    for (size_t i = 0; i < MIN(p->wanted_count, (size_t)POLL_LISTS_MAX); i++)
        begin_next(p, &p->lists[i]);
}

void poll_begin_early(struct poll *p)
{
    p->is_early = true;
    poll_begin(p);
}

bool poll_is_early(const struct poll *p) { return p->is_early; }

bool poll_is_busy(const struct poll *p) { return p->requesting > 0; }

static void ask(struct timer *t)
{
    struct poll *p = container_of(t, struct poll, timer);
    loop_timer_start(&p->env->loop, &p->timer, p->options.every_ms);
    p->is_early = false; /* an early round in progress becomes this one */
    poll_begin(p);
}

static void free_poll(struct deferred *d)
{
    struct poll *p = container_of(d, struct poll, end);
    cache_release(&p->cache);
    cache_release(&p->coming);
    arena_clear(&p->paths);
    map_release(&p->open);
    mem_free(p->wanted);
    closing_free(p->close, p);
}

struct poll *poll_new(struct env *env, struct kube_client *client, const struct poll_options *o)
{
    struct poll *p = NEW(struct poll);
    p->env = env;
    p->client = client;
    p->options = *o;
    p->cache.indexed = p->coming.indexed = true;
    timer_init(&p->timer, ask);
    deferred_init(&p->end, free_poll);
    if (o->every_ms > 0)
        loop_timer_start(&env->loop, &p->timer, o->every_ms);
    return p;
}

struct cache *poll_cache(struct poll *p) { return &p->cache; }

void poll_close(struct poll *p, void (*closed)(void *arg), void *arg)
{
    closing_begin(&p->close, closed, arg);
    loop_timer_stop(&p->env->loop, &p->timer);
    if (p->requesting == 0)
        loop_defer(&p->env->loop, &p->end);
    for (size_t i = 0; i < POLL_LISTS_MAX; i++)
        if (p->lists[i].requesting)
            kube_cancel(p->client, &p->lists[i].call);
}
