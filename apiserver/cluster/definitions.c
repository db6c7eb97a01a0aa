/* Serves the kinds of CRDs, and reconciles CRDs: it accepts their names, and deletes their objects before the CRD
 * itself. Every replica does this, and the first write wins.
 *
 *   idle ──a CRD changed──▶ scanning ──a CRD needs work──▶ calling ──▶ scanning … ──▶ idle
 *
 * Another replica may just have created a CRD. A resource is therefore reported missing only after the CRD cache has
 * caught up with the store. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/reconciler.h"
#include "apiserver/cluster/self.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/extension/custom_status.h"
#include "apiserver/request/request.h"
#include "common/env/clock.h"
#include "common/kube/client/share.h"
#include "common/kube/event.h"
#include "common/kube/list_limits.h"
#include "common/map.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>

#define PATH "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/"
#define CLEAN_AGAIN_MS 200 /* objects may take a while to terminate */

/* The last seen state of a CRD. */
struct defined {
    int64_t revision;
    char *version;               /* what its kinds were built from; NULL: it has no kinds */
    char *group, *words, *kinds; /* accepted names, each between two newlines */
    bool warning_due;            /* it has too many versions, and no Event has said so since they changed */
    uint64_t round;              /* the last scan that saw it */
    char *name;
    struct list turn;    /* in `due`, `ending` or `lingering`, or self-linked */
    struct list refusal; /* in `refused`, or self-linked */
};

struct definitions {
    struct apiserver *api;
    struct reconciler reconciler;
    char page_query[32];
    struct self_call call;
    struct self_call sweep;          /* deletes objects, which can take long */
    struct cache_wait fresh;         /* confirms that no objects remain before a CRD is removed */
    struct registry_entry *cleaning; /* whose cache is waited for; NULL: none */
    bool is_fresh;                   /* that wait has completed */
    struct map defined;
    struct map names;      /* "group\nkinds\nName", "group\nwords\nname" → how often it is accepted */
    struct list due;       /* CRDs that need reconciling */
    struct list ending;    /* terminating ones, whose objects are deleted one CRD at a time */
    struct list lingering; /* terminating ones whose objects are terminating too */
    uint64_t lingering_until_ms;
    bool names_freed;
    bool cleans_next;             /* `due` and `ending` take turns */
    struct list refused;          /* CRDs that wait for a name */
    struct cache_watcher changes; /* has read all that is served; not joined: all CRDs must be scanned */
    uint64_t seen, round;         /* watch_cache_changes when it last caught up */
};

static struct watch_cache *cache_of(const struct definitions *s)
{
    return s->api->caches[kinds_index(&kind_customresourcedefinition)];
}

/* ---- what is served ---- */

static void move_to(struct list *queue, struct defined *d)
{
    list_remove(&d->turn);
    list_push_back(queue, &d->turn);
}

static char *name_key(struct slice group, bool of_kind, struct slice name)
{
    return mem_printf("%.*s\n%s\n%.*s", SLICE_ARGS(group), of_kind ? "kinds" : "words", SLICE_ARGS(name));
}

static void count_names(struct definitions *s, const struct defined *d, bool of_kind, bool accepted)
{
    for (struct slice rest = slice_str(d->group == NULL ? "" : of_kind ? d->kinds : d->words); rest.size > 0;) {
        SCOPED_TEXT char *key = name_key(slice_str(d->group), of_kind, slice_cut(&rest, '\n'));
        map_count(&s->names, slice_str(key), accepted);
    }
}

static void forget_names(struct definitions *s, struct defined *d)
{
    count_names(s, d, false, false);
    count_names(s, d, true, false);
    mem_free(d->group);
    mem_free(d->words);
    mem_free(d->kinds);
    d->group = d->words = d->kinds = NULL;
}

static void defined_free(struct definitions *s, struct defined *d)
{
    forget_names(s, d);
    list_remove(&d->turn);
    list_remove(&d->refusal);
    mem_free(d->name);
    mem_free(d->version);
    mem_free(d);
}

static void take_names(struct definitions *s, struct defined *d, const struct json *tree)
{
    const struct json *names = json_at(tree, "status.acceptedNames");
    SCOPED(buf_release) struct buf words = {0}, kinds = {0};
    buf_printf(&words, "\n%.*s\n%.*s\n", SLICE_ARGS(json_string_at(names, "plural")),
               SLICE_ARGS(json_string_at(names, "singular")));
    struct json_iterator i = json_iterate(json_get(names, "shortNames"));
    while (json_next(&i))
        buf_printf(&words, "%.*s\n", SLICE_ARGS(json_string(i.value)));
    buf_printf(&kinds, "\n%.*s\n%.*s\n", SLICE_ARGS(json_string_at(names, "kind")),
               SLICE_ARGS(json_string_at(names, "listKind")));
    if (d->words != NULL && (strcmp(d->words, words.data) != 0 || strcmp(d->kinds, kinds.data) != 0))
        s->names_freed = true;
    forget_names(s, d);
    d->group = mem_slice_dup(json_string_at(tree, "spec.group"));
    d->words = mem_slice_dup(buf_slice(&words));
    d->kinds = mem_slice_dup(buf_slice(&kinds));
    count_names(s, d, false, true);
    count_names(s, d, true, true);
    list_remove(&d->refusal);
    if (!custom_condition(tree, "NamesAccepted"))
        list_push_back(&s->refused, &d->refusal);
}

/* Rebuilds the kinds only if their inputs changed, because watchers must then list again. */
static void serve(struct definitions *s, struct slice name, struct defined *d, const struct json *tree)
{
    const bool established = custom_condition(tree, "Established");
    const bool served = established || custom_condition(tree, "NamesAccepted"); /* as with an invalid CA bundle */
    const bool has_own_names = custom_served_names(tree) == json_at(tree, "spec.names");
    char *version = !served ? NULL
                            : mem_printf("%.*s %" PRId64 " %d%s%s", SLICE_ARGS(json_string_at(tree, "metadata.uid")),
                                         json_int_at(tree, "metadata.generation", 0), established,
                                         has_own_names ? "" : d->words, has_own_names ? "" : d->kinds);
    bool same = version == NULL ? d->version == NULL : d->version != NULL && strcmp(version, d->version) == 0;
    if (!same) {
        struct custom_kinds *kinds = served ? custom_kinds_new(tree) : NULL;
        if (kinds != NULL)
            kinds->is_unlisted = !established;
        registry_define(s->api->registry, name, kinds);
        d->warning_due = json_size(json_at(tree, "spec.versions")) > CRD_VERSIONS_MAX;
    }
    mem_free(d->version);
    d->version = version;
}

static void see(struct definitions *s, struct cached *o)
{
    struct defined *d = map_get(&s->defined, o->name);
    if (d == NULL) {
        d = NEW(struct defined);
        d->name = mem_slice_dup(o->name);
        list_init(&d->turn);
        list_init(&d->refusal);
        (void)map_put(&s->defined, o->name, d); /* the key is new */
    }
    d->round = s->round;
    if (d->revision == o->revision)
        return;
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    struct json *tree = NULL;
    struct bytes *json = cached_json(o);
    if (json_parse(doc, bytes_slice(json), &tree, NULL) == 0) { /* the cache has validated it */
        take_names(s, d, tree);
        serve(s, o->name, d, tree);
    }
    registry_set_definition(s->api->registry, o);
    bytes_unref(json);
    d->revision = o->revision;
    move_to(&s->due, d);
}

/* Another CRD may be waiting for the names that become free. */
static void forget(struct definitions *s, struct defined *d)
{
    registry_define(s->api->registry, slice_str(d->name), NULL);
    (void)map_remove(&s->defined, slice_str(d->name)); /* `d` */
    defined_free(s, d);
    s->names_freed = true;
}

static void scan(struct definitions *s)
{
    struct selection all = {.namespace = {NULL, 0}};
    struct cache_page page;
    struct map_entry *e;
    s->round++;
    if (!watch_cache_select(cache_of(s), &all, (struct slice){NULL, 0}, 0, &page))
        return;
    for (size_t i = 0; i < page.count; i++)
        see(s, page.objects[i]);
    cache_page_release(&page);
    for (size_t i = 0; (e = map_next(&s->defined, &i)) != NULL;)
        if (((const struct defined *)e->value)->round != s->round)
            forget(s, e->value);
    watch_cache_leave(&s->changes);
    (void)watch_cache_join(cache_of(s), &s->changes, watch_cache_revision(cache_of(s)), NULL); /* else it scans again */
}

/* Looks only at the CRDs that have changed. False: it is not known which have. */
static bool follow(struct definitions *s)
{
    const struct cache_event *e;
    bool lost = list_empty(&s->changes.link);
    while (!lost && (e = watch_cache_next(cache_of(s), &s->changes, &lost)) != NULL) {
        struct cached *now;
        struct defined *d = map_get(&s->defined, e->object->name);
        if (watch_cache_get(cache_of(s), cached_key(e->object), &now) ==
            CACHE_FOUND) /* it has events, so it is loaded */
            see(s, now);
        else if (d != NULL)
            forget(s, d);
    }
    return !lost;
}

/* Serves all CRDs that are in the cache now. */
static void catch_up(struct definitions *s)
{
    uint64_t changes = watch_cache_changes(cache_of(s));
    if (changes == s->seen || watch_cache_revision(cache_of(s)) == 0)
        return;
    s->seen = changes;
    if (!follow(s))
        scan(s);
    if (s->names_freed) {
        LIST_FOR_EACH(node, &s->refused)
        move_to(&s->due, container_of(node, struct defined, refusal));
    }
    s->names_freed = false;
    s->api->hooks->definitions_changed(s->api);
}

/* The reconciler has a watcher of its own for both. */
static void no_wake(UNUSED struct cache_watcher *w) {}
static void no_loss(UNUSED struct cache_watcher *w, UNUSED int64_t oldest) {}

/* ---- what is done for one ---- */

struct requesting {
    const struct definitions *definitions;
    struct slice group;
};

static bool is_taken(const struct requesting *a, struct slice name, bool of_kind)
{
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++)
        if (slice_is(a->group, (*k)->group) && slice_is(name, of_kind ? (*k)->name : (*k)->plural))
            return true;
    SCOPED_TEXT char *key = name_key(a->group, of_kind, name);
    const size_t accepted = map_counted(&a->definitions->names, slice_str(key));
    return accepted > 0;
}

static bool resource_is_taken(void *arg, struct slice name) { return is_taken(arg, name, false); }
static bool kind_is_taken(void *arg, struct slice name) { return is_taken(arg, name, true); }

/* Sends a merge patch that is conditional on this resourceVersion. */
static void send_patch(struct definitions *s, const struct cached *o, const char *subresource, struct json_doc *d,
                       struct json *patch)
{
    char version[24];
    (void)snprintf(version, sizeof version, "%" PRId64, o->revision); /* fits */
    json_set_str(d, json_ensure_object(d, patch, "metadata"), "resourceVersion", version);
    buf_reset(&s->call.path);
    buf_printf(&s->call.path, PATH "%.*s%s", SLICE_ARGS(o->name), subresource);
    buf_reset(&s->call.body);
    json_print(patch, &s->call.body);
    s->call.content_type = "application/merge-patch+json";
    self_send(&s->call, "PATCH");
}

/* Writes through the status subresource, as Kubernetes does, so that admission policies for CRDs cannot block the
 * removal. */
static void send_finalizers(struct definitions *s, const struct cached *o, struct json_doc *d, const struct json *tree)
{
    struct json *patch = json_new_object(d), *list = json_copy(d, json_at(tree, "metadata.finalizers"));
    struct json_iterator i = json_iterate(list);
    while (json_next(&i))
        if (slice_is(json_string(i.value), kind_customresourcedefinition.cleanup))
            json_iterator_remove(&i);
    json_set(d, json_ensure_object(d, patch, "metadata"), "finalizers", list);
    send_patch(s, o, "/status", d, patch);
}

static void send_warning(struct definitions *s, const struct cached *o, struct json_doc *d, const struct json *tree)
{
    struct env *env = s->api->env;
    SCOPED_TEXT char *message =
        mem_printf("CustomResourceDefinition %.*s has %zu versions, and the limit is %d. Only the first ones and "
                   "the storage version are served. Remove unused versions from spec.versions.",
                   SLICE_ARGS(o->name), json_size(json_at(tree, "spec.versions")), CRD_VERSIONS_MAX);
    const struct event_facts facts = {.component = "apiserver",
                                      .type = "Warning",
                                      .reason = "TooManyVersions",
                                      .message = message,
                                      .wall_us = clock_wall_ms(&env->clock) * 1000,
                                      .salt = random_u64(&env->random)};
    buf_reset(&s->call.path);
    buf_append_str(&s->call.path, "/api/v1/namespaces/default/events");
    buf_reset(&s->call.body);
    json_print(event_new(d, tree, &facts), &s->call.body);
    s->call.content_type = NULL;
    self_send(&s->call, "POST");
}

static void stop_cleaning(struct definitions *s)
{
    registry_unref(s->cleaning);
    s->cleaning = NULL;
}

static void linger(struct definitions *s, struct defined *d)
{
    if (list_empty(&s->lingering))
        s->lingering_until_ms = clock_monotonic_ms(&s->api->env->clock) + CLEAN_AGAIN_MS;
    move_to(&s->lingering, d);
}

static void fresh(struct cache_wait *w, int status)
{
    struct definitions *s = container_of(w, struct definitions, fresh);
    s->is_fresh = status == 0;
    if (status != 0)
        stop_cleaning(s);
    if (status != 0 && !list_empty(&s->ending)) /* the others go first */
        linger(s, LIST_FIRST(&s->ending, struct defined, turn));
    reconciler_wake_after(&s->reconciler, status == 0 ? 0 : CACHE_RETRY_MS);
}

/* One request deletes all objects in a namespace. Objects with finalizers are waited for. */
static bool delete_some(struct definitions *s, const struct kind *k, const struct cache_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        const struct cached *o = page->objects[i];
        if (o->deleting)
            continue;
        buf_reset(&s->sweep.path);
        buf_printf(&s->sweep.path, "/apis/%s/%s/", k->group, k->version);
        if (k->namespaced)
            buf_printf(&s->sweep.path, "namespaces/%.*s/", SLICE_ARGS(o->namespace));
        buf_append_str(&s->sweep.path, k->plural);
        (void)snprintf(s->page_query, sizeof s->page_query, "limit=%zu", i + DELETION_PAGE_OBJECTS);
        s->sweep.query = s->page_query;
        self_send(&s->sweep, "DELETE");
        return true;
    }
    return false;
}

/* The entry of the CRD's storage version; NULL: it was never served, as when a built-in kind has its path. */
static struct registry_entry *stored_entry(const struct definitions *s, const struct json *tree)
{
    struct registry_entry *e = NULL;
    for (struct json_iterator i = json_iterate(json_at(tree, "spec.versions")); e == NULL && json_next(&i);)
        if (json_bool_at(i.value, "storage", false))
            e = registry_find(s->api->registry, json_string_at(tree, "spec.group"), json_string_at(i.value, "name"),
                              json_string_at(tree, "spec.names.plural"));
    return e != NULL && e->custom != NULL ? e : NULL;
}

/* Takes the next step for the first of `ending`. Its finalizer goes when it has no objects, according to a cache that was
 * synced after the CRD became Terminating. One CRD at a time waits for such a sync, and each needs its own. */
static void clean(struct definitions *s, const struct cached *o, struct defined *d, struct json_doc *doc,
                  const struct json *tree)
{
    struct registry_entry *e = stored_entry(s, tree);
    struct selection all = {.namespace = {NULL, 0}};
    struct cache_page page = {0};
    if (s->cleaning != e)
        stop_cleaning(s); /* that CRD has changed meanwhile */
    if (e != NULL && s->cleaning == NULL) {
        s->cleaning = registry_ref(e);
        s->is_fresh = false;
        s->fresh.done = fresh;
        watch_cache_wait_fresh(api_cache(s->api, e), &s->fresh);
        return;
    }
    const bool known = e == NULL || watch_cache_select(e->cache, &all, (struct slice){NULL, 0}, 0, &page);
    if (known && page.count == 0) {
        send_finalizers(s, o, doc, tree);
        move_to(&s->due, d);
    } else if (delete_some(s, e->kind, &page)) {
        move_to(&s->ending, d);
    } else {
        linger(s, d);
    }
    cache_page_release(&page);
    stop_cleaning(s);
}

/* Takes the next step for the first of `due`, and queues it for the one after that. */
static void reconcile(struct definitions *s, const struct cached *o, struct defined *d, struct json_doc *doc,
                      const struct json *tree)
{
    struct requesting requesting = {s, json_string_at(tree, "spec.group")};
    struct custom_taken taken = {resource_is_taken, kind_is_taken, &requesting};
    bool ending = json_at(tree, "metadata.deletionTimestamp") != NULL;
    const struct slice cleanup = slice_str(kind_customresourcedefinition.cleanup);
    list_remove(&d->turn);
    if (ending && !json_has_slice(json_at(tree, "metadata.finalizers"), cleanup)) /* only other finalizers remain */
        return;
    if (d->warning_due) {
        d->warning_due = false;
        move_to(&s->due, d);
        send_warning(s, o, doc, tree);
        return;
    }
    count_names(s, d, false, false); /* its own names are no conflict */
    count_names(s, d, true, false);
    struct json *status = custom_status(doc, tree, &taken, release_serves(&s->api->release, 36),
                                        clock_wall_ms(&s->api->env->clock) * 1000);
    count_names(s, d, false, true);
    count_names(s, d, true, true);
    if (status != NULL) {
        struct json *patch = json_new_object(doc);
        json_set(doc, patch, "status", status);
        move_to(&s->due, d);
        send_patch(s, o, "/status", doc, patch);
    } else if (ending) {
        move_to(&s->ending, d);
    }
}

/* False: nothing can be done now. */
static bool step(struct definitions *s)
{
    const bool waits = s->sweep.open || (s->cleaning != NULL && !s->is_fresh);
    const bool cleans =
        !list_empty(&s->ending) && !waits && (s->cleaning != NULL || s->cleans_next || list_empty(&s->due));
    struct defined *d = LIST_FIRST(cleans ? &s->ending : &s->due, struct defined, turn);
    if (d == NULL)
        return false;
    s->cleans_next = !cleans;
    struct cached *o;
    const enum cache_result result = watch_cache_get(cache_of(s), slice_str(d->name), &o);
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    ASSERT(result == CACHE_FOUND); /* it has caught up */
    (cleans ? clean : reconcile)(s, o, d, doc, cached_parse(o, doc));
    return true;
}

static void look(struct deferred *deferred)
{
    struct definitions *s = container_of(deferred, struct definitions, reconciler.pass);
    const struct share share = share_begin(s->api->env);
    const uint64_t now_ms = clock_monotonic_ms(&s->api->env->clock);
    const bool synced = reconciler_watch(&s->reconciler, 0, cache_of(s));
    catch_up(s);
    if (!synced || !s->api->bootstrapped) {
        reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
        return;
    }
    if (now_ms >= s->lingering_until_ms)
        list_splice(&s->ending, &s->lingering);
    while (!s->call.open && step(s))
        if (share_is_over(&share)) {
            reconciler_wake(&s->reconciler);
            return;
        }
    if (!list_empty(&s->lingering))
        reconciler_wake_after(&s->reconciler, s->lingering_until_ms - now_ms);
}

static void called(struct self_call *call, int http_status, struct slice body)
{
    struct definitions *s = call->api->definitions;
    if (http_status == 200 || http_status == 201 || http_status == 404) {
        reconciler_wake(&s->reconciler);
        return;
    }
    if (http_status != 409) /* another apiserver was first */
        log_warn(s->api->env->log, "cannot reconcile a CRD", "path=%.*s code=%d why=%.*s",
                 SLICE_ARGS(buf_slice(&call->path)), http_status, (int)MIN(body.size, (size_t)200), body.data);
    reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
}

/* ---- for requests ---- */

const struct kind *const *definitions_kinds(struct apiserver *a)
{
    catch_up(a->definitions);
    return registry_kinds(a->registry);
}

void definitions_missed(struct api_request *r)
{
    basis_range(&r->basis, cache_of(r->api->definitions), SLICE(""), BASIS_WIDE);
}

void definitions_consult(struct api_request *r)
{
    struct definitions *s = r->api->definitions;
    catch_up(s);
    if (r->entry == NULL || r->entry->is_replaced)
        request_find_kind(r);
    if (r->entry == NULL)
        definitions_missed(r);
    else if (r->entry->custom != NULL)
        basis_object(&r->basis, cache_of(s), r->entry->definition);
}

int64_t definitions_served(const struct apiserver *a)
{
    const struct watch_cache *c = cache_of(a->definitions);
    return watch_cache_changes(c) == a->definitions->seen ? watch_cache_revision(c) : 0;
}

void definitions_start(struct apiserver *a)
{
    struct definitions *s = NEW(struct definitions);
    s->api = a;
    s->seen = UINT64_MAX;
    s->changes = (struct cache_watcher){.wake = no_wake, .lost = no_loss};
    list_init(&s->changes.link);
    list_init(&s->due);
    list_init(&s->ending);
    list_init(&s->lingering);
    list_init(&s->refused);
    list_init(&s->fresh.link);
    self_init(&s->call, a, called);
    self_init(&s->sweep, a, called);
    a->definitions = s;
    reconciler_start(&s->reconciler, &a->env->loop, look);
}

void definitions_stop(struct apiserver *a)
{
    struct definitions *s = a->definitions;
    reconciler_stop(&s->reconciler);
    watch_cache_leave(&s->changes);
    if (s->cleaning != NULL)
        watch_cache_wait_cancel(&s->fresh);
}

void definitions_free(struct definitions *s)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&s->defined, &i)) != NULL;)
        defined_free(s, e->value);
    map_release(&s->names);
    map_release(&s->defined);
    self_release(&s->call);
    self_release(&s->sweep);
    mem_free(s);
}
