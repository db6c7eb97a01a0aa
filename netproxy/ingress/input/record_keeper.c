/* Remembers the record, and asks the API for namespaces; see record_keeper.h. */
#include "common/base.h"

#include "netproxy/ingress/input/record_keeper.h"

#include "common/closing.h"
#include "common/kube/path.h"
#include "netproxy/ingress/model/host_record.h"

#define RETRY_MS 5000

struct record_keeper {
    struct env *env;
    struct kube_client *client;
    struct record_memory memory;
    struct map waiting; /* the set of "NAME UID" that have not been asked for */
    char *asked;        /* NULL: no request is in flight */
    struct kube_call call;
    struct timer retry;
    struct deferred end;
    void (*changed)(void *arg);
    void *arg;
    struct closing close;
};

void record_memory_release(struct record_memory *m)
{
    object_unref(m->last);
    map_release(&m->gone);
}

void record_keeper_see(struct record_keeper *k, struct object *record)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct slice bad;
    if (record == NULL || !host_record_is_usable(json_get(object_tree(record, d), "data"), &bad))
        return;

    object_unref(k->memory.last);
    k->memory.last = object_ref(record);
}

void record_keeper_copy(const struct record_keeper *k, struct record_memory *ret)
{
    struct map_entry *e;

    *ret = (struct record_memory){.last = k->memory.last == NULL ? NULL : object_ref(k->memory.last)};
    for (size_t at = 0; (e = map_next(&k->memory.gone, &at)) != NULL;)
        map_put(&ret->gone, map_key(e), e->value);
}

/* --- requests --- */

static bool shows_absence(struct slice list, struct slice identity)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    if (json_parse(d, list, &tree, NULL) != 0 || json_get(tree, "items") == NULL)
        return false;

    const struct json *found = json_element(json_get(tree, "items"), 0);
    (void)slice_cut(&identity, ' ');
    return found == NULL || (identity.size > 0 && !slice_equal(json_string_at(found, "metadata.uid"), identity));
}

static void ask_next(struct record_keeper *k);

static void responded(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct record_keeper *k = call->data;
    SCOPED_TEXT char *identity = k->asked;
    k->asked = NULL;
    if (k->close.begun) {
        loop_defer(&k->env->loop, &k->end);
        return;
    }

    if (status != 0)
        log_warn(k->env->log, "cannot check whether the owner of a host is gone",
                 "namespace=\"%s\" reason=\"%s\" retry_ms=%d", identity, why->message, RETRY_MS);
    if (status == 0 && shows_absence(body, slice_str(identity))) {
        map_put(&k->memory.gone, slice_str(identity), k);
        k->changed(k->arg);
    } else { /* the cache may never see a namespace that goes soon */
        loop_timer_start(&k->env->loop, &k->retry, RETRY_MS);
    }
    ask_next(k);
}

/* The role has no `get`. A list without a resourceVersion is as consistent. */
static void ask_next(struct record_keeper *k)
{
    size_t at = 0;
    const struct map_entry *e = map_next(&k->waiting, &at);
    if (e == NULL || k->asked != NULL)
        return;

    k->asked = mem_slice_dup(map_key(e));
    (void)map_remove(&k->waiting, slice_str(k->asked)); /* it is a set */
    struct slice rest = slice_str(k->asked);
    const struct slice name = slice_cut(&rest, ' ');
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces?fieldSelector=metadata.name=%.*s", SLICE_ARGS(name));
    k->call = (struct kube_call){.done = responded, .data = k};
    kube_get(k->client, &k->call, path);
}

void record_keeper_confirm(struct record_keeper *k, const struct map *missing)
{
    struct map_entry *e;

    for (size_t at = 0; (e = map_next(&k->memory.gone, &at)) != NULL;)
        if (map_get(missing, map_key(e)) == NULL)
            (void)map_remove(&k->memory.gone, map_key(e)); /* it is a set */

    for (size_t at = 0; (e = map_next(missing, &at)) != NULL;)
        if (map_get(&k->memory.gone, map_key(e)) == NULL)
            map_put(&k->waiting, map_key(e), k);
    ask_next(k);
}

/* --- the component --- */

static void retry(struct timer *t)
{
    const struct record_keeper *k = container_of(t, struct record_keeper, retry);
    k->changed(k->arg);
}

static void end(struct deferred *d)
{
    struct record_keeper *k = container_of(d, struct record_keeper, end);
    record_memory_release(&k->memory);
    map_release(&k->waiting);
    closing_free(k->close, k);
}

struct record_keeper *record_keeper_new(struct env *env, struct kube_client *client, void (*changed)(void *arg),
                                        void *arg)
{
    struct record_keeper *k = NEW(struct record_keeper);
    *k = (struct record_keeper){.env = env, .client = client, .changed = changed, .arg = arg};
    timer_init(&k->retry, retry);
    deferred_init(&k->end, end);
    return k;
}

void record_keeper_close(struct record_keeper *k, void (*closed)(void *arg), void *arg)
{
    closing_begin(&k->close, closed, arg);
    loop_timer_stop(&k->env->loop, &k->retry);
    if (k->asked != NULL)
        kube_cancel(k->client, &k->call);
    else
        loop_defer(&k->env->loop, &k->end);
}
