/* Shared copies of API objects; see shared_objects.h.
 *
 *   idle ──▶ checking the version ──(outdated)──▶ downloading ──▶ idle
 *     └──────────────(no copy, or no version)─────────▲
 *
 * For readers that come during a download, a side check runs beside it. It saves them a round trip afterwards. */
#include "common/base.h"
#include "nodeagent/pod/shared_objects.h"

#include "common/encoding/json_scan.h"
#include "common/mem.h"

/* The shortest form with a version. The metadata may repeat the whole content, in the annotation of kubectl apply. */
#define CHECK_ACCEPT "application/json;as=Table;g=meta.k8s.io;v=v1"
#define CHECK_QUERY "?includeObject=None"

struct shared_object {
    struct shared_objects *all;
    struct env *env; /* the last holder may outlive the client */
    char *key, *path;
    struct object_source source; /* its texts are in `path` and `key` */
    size_t holders;
    struct list waiters, due; /* for the next result; for their turn after a result */
    struct deferred turn;

    uint64_t wanted, content_wanted; /* the newest tickets of all readers, and of those that allow a download */
    struct kube_call call;
    uint64_t sent, sent_ms; /* sent: the newest ticket when the call started */

    struct kube_call side_call;
    uint64_t side_sent, side_ticket; /* tickets of the last side check, and of the one with `side_version` */
    char *side_version;

    uint64_t settled, confirmed; /* `sent` of the last result, and of the last successful one */
    struct err *failure;         /* the last result's error; NULL: none */
    struct object_copy *copy;    /* NULL: none */
    bool is_outdated;
};

static void advance(struct shared_object *o);

static bool is_calling(const struct shared_object *o) { return o->call.impl != NULL; }

void object_copy_unref(struct object_copy *c)
{
    if (c == NULL || --c->references > 0)
        return;

    json_doc_free(c->doc);
    mem_free(c);
}

static void set_copy(struct shared_object *o, struct object_copy *copy)
{
    object_copy_unref(o->copy);
    o->copy = copy;
    o->is_outdated = false;
}

static void free_if_idle(struct shared_object *o)
{
    ASSERT(list_empty(&o->waiters));
    ASSERT(list_empty(&o->due));
    if (is_calling(o) || o->side_call.impl != NULL)
        return;

    loop_undefer(&o->env->loop, &o->turn);
    object_copy_unref(o->copy);
    mem_free(o->failure);
    mem_free(o->side_version);
    mem_free(o->key);
    mem_free(o->path);
    mem_free(o);
}

/* --- requests --- */

/* One in each iteration of the loop, because each pod goes on to build its files or its environment. */
static void wake_next(struct deferred *d)
{
    struct shared_object *o = container_of(d, struct shared_object, turn);
    struct object_waiter *w = LIST_FIRST(&o->due, struct object_waiter, link);
    if (w == NULL)
        return;

    list_remove(&w->link);
    loop_defer(&o->env->loop, &w->wake);
    loop_defer(&o->env->loop, d);
}

static void wake_waiters(struct shared_object *o)
{
    list_splice(&o->due, &o->waiters);
    loop_defer(&o->env->loop, &o->turn);
}

static struct slice version_of(const struct object_copy *c)
{
    return json_string_at(c->tree, "metadata.resourceVersion");
}

static void apply_side_check(struct shared_object *o)
{
    if (o->side_ticket <= o->settled || o->failure != NULL || o->copy == NULL || o->is_outdated)
        return;

    if (slice_is(version_of(o->copy), o->side_version)) {
        o->settled = o->confirmed = o->side_ticket;
        wake_waiters(o);
    }
}

static void settle(struct shared_object *o, int status, const struct err *why)
{
    if (o->holders == 0) {
        free_if_idle(o);
        return;
    }

    o->settled = o->sent;
    mem_free(o->failure);
    o->failure = NULL;
    if (status == 0) {
        o->confirmed = o->sent;
    } else {
        o->failure = mem_dup(why, sizeof *why);
        o->failure->code = status;
    }

    if (status == ERR_NOT_FOUND || status == ERR_FORBIDDEN) /* no other error says anything about the object */
        set_copy(o, NULL);

    apply_side_check(o);
    wake_waiters(o);
    if (status != ERR_CANCELED) /* the client is closing */
        advance(o);
}

static int take_content(struct shared_object *o, struct slice text, struct err *reterr)
{
    struct object_copy *c = NEW(struct object_copy);
    *c = (struct object_copy){.references = 1, .doc = json_doc_new(), .bytes = text.size, .sent_ms = o->sent_ms};

    const int rv = o->source.parse(c->doc, text, &c->tree, reterr);
    if (rv == 0)
        set_copy(o, c);
    else
        object_copy_unref(c);
    return rv;
}

static void on_downloaded(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct shared_object *o = container_of(call, struct shared_object, call);
    struct err invalid = {0};

    if (status == 0)
        settle(o, take_content(o, body, &invalid), &invalid);
    else
        settle(o, status, why);
}

static struct slice version_in(struct slice table)
{
    static const char *const paths[] = {"metadata.resourceVersion"};
    struct slice version;
    return json_pick(table, paths, 1, &version, NULL) == 0 ? json_unquoted(version) : SLICE("");
}

static void on_checked(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct shared_object *o = container_of(call, struct shared_object, call);

    o->is_outdated = status == 0 && !slice_equal(version_in(body), version_of(o->copy));
    if (o->is_outdated)
        advance(o);
    else
        settle(o, status, why);
}

/* After a failure, the ordinary check follows the download. */
static void on_side_checked(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct shared_object *o = container_of(call, struct shared_object, side_call);
    (void)why;

    if (o->holders == 0) {
        free_if_idle(o);
    } else if (status == 0 && version_in(body).size > 0) {
        mem_free(o->side_version);
        o->side_version = mem_slice_dup(version_in(body));
        o->side_ticket = o->side_sent;
        apply_side_check(o);
        advance(o);
    }
}

static void check(struct shared_object *o, struct kube_call *call)
{
    SCOPED_TEXT char *path = mem_printf("%s" CHECK_QUERY, o->path);
    *call = (struct kube_call){.done = call == &o->call ? on_checked : on_side_checked, .accept = CHECK_ACCEPT};
    kube_get(o->all->client, call, path);
}

static void download(struct shared_object *o)
{
    o->call = (struct kube_call){.done = on_downloaded};
    if (*o->source.body != '\0')
        kube_create(o->all->client, &o->call, o->path, slice_str(o->source.body));
    else
        kube_get(o->all->client, &o->call, o->path);
}

static void check_beside_download(struct shared_object *o)
{
    if (o->side_call.impl != NULL || o->wanted <= MAX(o->sent, o->side_sent))
        return;

    o->side_sent = o->all->ticket;
    check(o, &o->side_call);
}

static void advance(struct shared_object *o)
{
    const bool may_be_current =
        o->source.is_versioned && o->copy != NULL && !o->is_outdated && version_of(o->copy).size > 0;
    if (is_calling(o) && o->source.is_versioned && !may_be_current)
        check_beside_download(o);
    if (is_calling(o) || o->settled >= (may_be_current ? o->wanted : o->content_wanted))
        return;

    o->sent = o->all->ticket;
    o->sent_ms = clock_monotonic_ms(&o->env->clock);
    if (may_be_current)
        check(o, &o->call);
    else
        download(o);
}

/* --- readers --- */

uint64_t shared_objects_ticket(struct shared_objects *all) { return ++all->ticket; }

struct shared_object *shared_object_hold(struct shared_objects *all, const struct object_source *source)
{
    char *key = mem_printf("%s %s", source->path, source->body);
    struct shared_object *o = map_get(&all->objects, slice_str(key));
    if (o != NULL) {
        mem_free(key);
        o->holders++;
        return o;
    }

    o = NEW(struct shared_object);
    *o = (struct shared_object){
        .all = all, .key = key, .path = mem_strdup(source->path), .source = *source, .holders = 1};
    o->source.path = o->path;
    o->source.body = key + strlen(o->path) + 1;
    o->env = kube_client_env(all->client);
    list_init(&o->waiters);
    list_init(&o->due);
    deferred_init(&o->turn, wake_next);
    map_put_borrowed(&all->objects, slice_str(key), o);
    return o;
}

void shared_object_release(struct shared_object *o)
{
    if (o == NULL || --o->holders > 0)
        return;

    map_remove(&o->all->objects, slice_str(o->key));
    if (o->all->objects.size == 0)
        map_release(&o->all->objects);

    if (is_calling(o))
        kube_cancel(o->all->client, &o->call);
    if (o->side_call.impl != NULL)
        kube_cancel(o->all->client, &o->side_call);
    free_if_idle(o);
}

void shared_object_check(struct shared_object *o, uint64_t ticket)
{
    o->wanted = MAX(o->wanted, ticket);
    advance(o);
}

void shared_object_fetch(struct shared_object *o, uint64_t ticket)
{
    o->content_wanted = MAX(o->content_wanted, ticket);
    shared_object_check(o, ticket);
}

void shared_object_await(struct shared_object *o, struct object_waiter *w)
{
    ASSERT(is_calling(o));

    list_remove(&w->link);
    list_push_back(&o->waiters, &w->link);
}

bool shared_object_has_result(const struct shared_object *o, uint64_t ticket) { return o->settled >= ticket; }

int shared_object_status(const struct shared_object *o, struct err *reterr)
{
    return o->failure == NULL ? 0 : err_set(reterr, o->failure->code, "%s", o->failure->message);
}

struct object_copy *shared_object_copy(const struct shared_object *o, uint64_t ticket)
{
    if (o->copy == NULL || o->confirmed < ticket)
        return NULL;

    o->copy->references++;
    return o->copy;
}
