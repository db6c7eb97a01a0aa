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
#include "apiserver/kinds/custom_status.h"
#include "apiserver/request/request.h"
#include "common/env/clock.h"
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
    char *version; /* UID, generation and served state that its kinds were built from; NULL: it has no kinds */
    char *group, *words, *kinds; /* accepted names, each between two newlines */
    bool due;                    /* it needs reconciling */
    bool warning_due;            /* it has too many versions, and no Event has said so since they changed */
    uint64_t round;              /* the last scan that saw it */
};

struct definitions {
    struct apiserver *api;
    struct reconciler reconciler;
    struct self_call call;
    struct cache_wait fresh;         /* confirms that no objects remain before a CRD is removed */
    struct registry_entry *cleaning; /* whose cache is waited for; NULL: none */
    bool is_fresh;                   /* that wait has completed */
    struct map defined;
    uint64_t seen, round; /* watch_cache_changes at the last scan */
};

static struct watch_cache *cache_of(const struct definitions *s)
{
    return s->api->caches[kinds_index(&kind_customresourcedefinition)];
}

/* ---- what is served ---- */

static void forget_names(struct defined *d)
{
    mem_free(d->group);
    mem_free(d->words);
    mem_free(d->kinds);
    d->group = d->words = d->kinds = NULL;
}

static void defined_free(struct defined *d)
{
    forget_names(d);
    mem_free(d->version);
    mem_free(d);
}

static void take_names(struct defined *d, const struct json *tree)
{
    const struct json *names = json_at(tree, "status.acceptedNames");
    struct buf words = {0}, kinds = {0};
    buf_printf(&words, "\n%.*s\n%.*s\n", SLICE_ARGS(json_string_at(names, "plural")),
               SLICE_ARGS(json_string_at(names, "singular")));
    struct json_iterator i = json_iterate(json_get(names, "shortNames"));
    while (json_next(&i))
        buf_printf(&words, "%.*s\n", SLICE_ARGS(json_string(i.value)));
    buf_printf(&kinds, "\n%.*s\n%.*s\n", SLICE_ARGS(json_string_at(names, "kind")),
               SLICE_ARGS(json_string_at(names, "listKind")));
    forget_names(d);
    d->group = mem_slice_dup(json_string_at(tree, "spec.group"));
    d->words = mem_slice_dup(buf_slice(&words));
    d->kinds = mem_slice_dup(buf_slice(&kinds));
    buf_release(&words);
    buf_release(&kinds);
}

/* Rebuilds the kinds only if their inputs changed, because watchers must then list again. */
static void serve(struct definitions *s, struct slice name, struct defined *d, const struct json *tree)
{
    bool established = custom_condition(tree, "Established"),
         ending = json_at(tree, "metadata.deletionTimestamp") != NULL;
    char *version = !established ? NULL
                                 : mem_printf("%.*s %" PRId64 "%s", SLICE_ARGS(json_string_at(tree, "metadata.uid")),
                                              json_int_at(tree, "metadata.generation", 0), ending ? " ending" : "");
    bool same = version == NULL ? d->version == NULL : d->version != NULL && strcmp(version, d->version) == 0;
    if (!same)
        registry_define(s->api->registry, name, established ? custom_kinds_new(tree) : NULL, ending);
    if (!same)
        d->warning_due = json_size(json_at(tree, "spec.versions")) > CRD_VERSIONS_MAX;
    mem_free(d->version);
    d->version = version;
}

static void see(struct definitions *s, const struct cached *o)
{
    struct defined *d = map_get(&s->defined, o->name);
    if (d == NULL) {
        d = NEW(struct defined);
        (void)map_put(&s->defined, o->name, d); /* the key is new */
    }
    d->round = s->round;
    if (d->revision == o->revision)
        return;
    struct json_doc *doc = json_doc_new();
    struct json *tree = NULL;
    struct bytes *json = cached_json(o);
    if (json_parse(doc, bytes_slice(json), &tree, NULL) == 0) { /* the cache has validated it */
        take_names(d, tree);
        serve(s, o->name, d, tree);
    }
    bytes_unref(json);
    json_doc_free(doc);
    d->revision = o->revision;
    d->due = true;
}

/* Another CRD may be waiting for the names that became free. */
static void forget_gone(struct definitions *s)
{
    struct map_entry *e;
    bool gone = false;
    for (size_t i = 0; (e = map_next(&s->defined, &i)) != NULL;) {
        struct defined *d = e->value;
        if (d->round == s->round)
            continue;
        registry_define(s->api->registry, map_key(e), NULL, false);
        (void)map_remove(&s->defined, map_key(e)); /* `d` */
        defined_free(d);
        gone = true;
    }
    for (size_t i = 0; gone && (e = map_next(&s->defined, &i)) != NULL;)
        ((struct defined *)e->value)->due = true;
}

/* Serves all CRDs that are in the cache now. */
static void catch_up(struct definitions *s)
{
    struct selection all = {.namespace = {NULL, 0}};
    struct cache_page page;
    uint64_t changes = watch_cache_changes(cache_of(s));
    if (changes == s->seen || !watch_cache_synced(cache_of(s)))
        return;
    s->seen = changes;
    s->round++;
    watch_cache_select(cache_of(s), &all, (struct slice){NULL, 0}, 0, &page);
    for (size_t i = 0; i < page.count; i++) {
        see(s, page.objects[i]);
        cached_unref(page.objects[i]);
    }
    mem_free(page.objects);
    forget_gone(s);
    s->api->hooks->definitions_changed(s->api);
}

/* ---- what is done for one ---- */

struct requesting {
    const struct definitions *definitions;
    const struct defined *self;
    struct slice group;
};

/* Does the list of names hold this one? */
static bool holds(const char *names, struct slice name)
{
    char *line = mem_printf("\n%.*s\n", SLICE_ARGS(name));
    bool found = names != NULL && strstr(names, line) != NULL;
    mem_free(line);
    return found;
}

static bool is_taken(const struct requesting *a, struct slice name, bool of_kind)
{
    struct map_entry *e;
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++)
        if (slice_is(a->group, (*k)->group) && slice_is(name, of_kind ? (*k)->name : (*k)->plural))
            return true;
    for (size_t i = 0; (e = map_next(&a->definitions->defined, &i)) != NULL;) {
        const struct defined *d = e->value;
        if (d != a->self && d->group != NULL && slice_is(a->group, d->group) &&
            holds(of_kind ? d->kinds : d->words, name))
            return true;
    }
    return false;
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
    s->call.query = NULL;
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
    char *message =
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
    s->call.content_type = s->call.query = NULL;
    self_send(&s->call, "POST");
    mem_free(message);
}

static void stop_cleaning(struct definitions *s)
{
    registry_unref(s->cleaning);
    s->cleaning = NULL;
}

static void fresh(struct cache_wait *w, int status)
{
    struct definitions *s = container_of(w, struct definitions, fresh);
    s->is_fresh = status == 0;
    if (status != 0)
        stop_cleaning(s);
    reconciler_wake_after(&s->reconciler, status == 0 ? 0 : CACHE_RETRY_MS);
}

/* One request deletes all objects in a namespace. Objects with finalizers are waited for. */
static bool delete_some(struct definitions *s, const struct kind *k, const struct cache_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        const struct cached *o = page->objects[i];
        if (o->deleting)
            continue;
        buf_reset(&s->call.path);
        buf_printf(&s->call.path, "/apis/%s/%s/", k->group, k->version);
        if (k->namespaced)
            buf_printf(&s->call.path, "namespaces/%.*s/", SLICE_ARGS(o->namespace));
        buf_append_str(&s->call.path, k->plural);
        buf_reset(&s->call.body);
        s->call.content_type = s->call.query = NULL;
        self_send(&s->call, "DELETE");
        return true;
    }
    return false;
}

/* The entry of the CRD's storage version; NULL: it was never served. */
static struct registry_entry *stored_entry(const struct definitions *s, const struct json *tree)
{
    struct json_iterator i = json_iterate(json_at(tree, "spec.versions"));
    while (json_next(&i))
        if (json_bool_at(i.value, "storage", false))
            return registry_find(s->api->registry, json_string_at(tree, "spec.group"), json_string_at(i.value, "name"),
                                 json_string_at(tree, "spec.names.plural"));
    return NULL;
}

/* True if the CRD has no objects, according to a cache that was synced after the CRD became Terminating. Otherwise
 * takes the next step. One CRD at a time waits for such a sync, and each needs its own. */
static bool is_clean(struct definitions *s, const struct json *tree)
{
    struct registry_entry *e = stored_entry(s, tree);
    struct selection all = {.namespace = {NULL, 0}};
    struct cache_page page;
    if (e == NULL)
        return true;
    if (s->cleaning == NULL) {
        s->cleaning = registry_ref(e);
        s->is_fresh = false;
        s->fresh.done = fresh;
        watch_cache_wait_fresh(api_cache(s->api, e), &s->fresh);
        return false;
    }
    if (s->cleaning != e || !s->is_fresh)
        return false;
    watch_cache_select(e->cache, &all, (struct slice){NULL, 0}, 0, &page);
    if (page.count > 0 && !delete_some(s, e->kind, &page))
        reconciler_wake_after(&s->reconciler, CLEAN_AGAIN_MS);
    for (size_t i = 0; i < page.count; i++)
        cached_unref(page.objects[i]);
    mem_free(page.objects);
    stop_cleaning(s);
    return page.count == 0;
}

/* Returns false if the CRD needs no more work. */
static bool reconcile_tree(struct definitions *s, const struct cached *o, struct defined *d, struct json_doc *doc,
                           const struct json *tree)
{
    struct requesting requesting = {s, d, json_string_at(tree, "spec.group")};
    struct custom_taken taken = {resource_is_taken, kind_is_taken, &requesting};
    bool ending = json_at(tree, "metadata.deletionTimestamp") != NULL;
    const struct slice cleanup = slice_str(kind_customresourcedefinition.cleanup);
    if (ending && !json_has_slice(json_at(tree, "metadata.finalizers"), cleanup)) /* only other finalizers remain */
        return false;
    if (d->warning_due) {
        d->warning_due = false;
        send_warning(s, o, doc, tree);
        return true;
    }
    struct json *status = custom_status(doc, tree, &taken, release_serves(&s->api->release, 36),
                                        clock_wall_ms(&s->api->env->clock) * 1000);
    if (status != NULL) {
        struct json *patch = json_new_object(doc);
        json_set(doc, patch, "status", status);
        send_patch(s, o, "/status", doc, patch);
    } else if (ending && is_clean(s, tree)) {
        send_finalizers(s, o, doc, tree);
    }
    return status != NULL || ending;
}

static bool reconcile(struct definitions *s, const struct cached *o, struct defined *d)
{
    struct json_doc *doc = json_doc_new();
    struct json *tree = NULL;
    struct bytes *json = cached_json(o);
    bool more = json_parse(doc, bytes_slice(json), &tree, NULL) == 0 &&
                reconcile_tree(s, o, d, doc, tree); /* the cache has judged it */
    bytes_unref(json);
    json_doc_free(doc);
    return more;
}

static void look(struct deferred *deferred)
{
    struct definitions *s = container_of(deferred, struct definitions, reconciler.pass);
    struct map_entry *e;
    if (!reconciler_watch(&s->reconciler, 0, cache_of(s)))
        reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
    catch_up(s);
    if (!s->api->bootstrapped)
        reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
    if (s->call.open || !s->api->bootstrapped)
        return;
    for (size_t i = 0; !s->call.open && (e = map_next(&s->defined, &i)) != NULL;) {
        struct defined *d = e->value;
        const struct cached *o = d->due ? watch_cache_get(cache_of(s), map_key(e)) : NULL;
        d->due = o != NULL && reconcile(s, o, d);
    }
}

static void called(struct self_call *call, int http_status, struct slice body)
{
    struct definitions *s = container_of(call, struct definitions, call);
    if (http_status == 200 || http_status == 201 || http_status == 404) {
        reconciler_wake(&s->reconciler);
        return;
    }
    if (http_status != 409) /* another apiserver was first */
        log_warn(s->api->env->log, "cannot reconcile a CRD", "path=%.*s code=%d why=%.*s",
                 SLICE_ARGS(buf_slice(&s->call.path)), http_status, (int)MIN(body.size, (size_t)200), body.data);
    reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
}

/* ---- requests that ask for what is not known ---- */

static void looked(struct api_request *r, int status)
{
    if (status == 0) /* otherwise the current cache is used */
        catch_up(r->api->definitions);
    request_find_kind(r);
    r->after_look(r);
}

bool definitions_may_have(struct api_request *r, void (*after)(struct api_request *r))
{
    struct watch_cache *c = cache_of(r->api->definitions);
    struct slice path = r->x->request.path;
    bool asks = slice_has_prefix(path, SLICE("/apis")) || slice_has_prefix(path, SLICE("/openapi")) ||
                r->route.about == ABOUT_ALL;
    if (r->looked || !asks || !watch_cache_synced(c))
        return false;
    r->looked = true;
    r->after_look = after;
    request_wait_fresh(r, c, looked);
    return true;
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
    list_init(&s->fresh.link);
    self_init(&s->call, a, called);
    a->definitions = s;
    reconciler_start(&s->reconciler, &a->env->loop, look);
}

void definitions_stop(struct apiserver *a)
{
    struct definitions *s = a->definitions;
    reconciler_stop(&s->reconciler);
    if (s->cleaning != NULL)
        watch_cache_wait_cancel(&s->fresh);
}

void definitions_free(struct definitions *s)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&s->defined, &i)) != NULL;)
        defined_free(e->value);
    map_release(&s->defined);
    self_release(&s->call);
    mem_free(s);
}
