/* Explains what blocks an object's deletion: finalizers and their owners, objects that must be deleted first,
 * unavailable API groups, and an unresponsive node. A DELETE that leaves its object in place warns of the blockers
 * that will not clear by themselves. GET /keelson.io/v1/blockers/… reports all of them. Other objects appear only if
 * the caller may read them. */
#include "common/base.h"

#include "apiserver/auth/authz/authz.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/explain/explain.h"
#include "apiserver/explain/finalizers.h"
#include "apiserver/explain/object_walk.h"
#include "apiserver/kinds/core/pod_uses.h"
#include "apiserver/proxy/extension.h"
#include "apiserver/verbs/managed/managed.h"
#include "common/kube/condition.h"
#include "common/map.h"
#include "common/mem.h"

#include <stdio.h>

#define NAMES_SHOWN_MAX 5

/* Objects of one resource that must be deleted first. */
struct remains {
    size_t count;
    struct slice names[NAMES_SHOWN_MAX];
};

/* A third-party finalizer on some of these objects. */
struct hold {
    size_t count;
    struct slice example; /* "widgets.example.com a" */
    struct finalizer_setter setter;
};

struct tally {
    struct map remains, holds; /* by resource; by finalizer; in the arena */
};

struct blockers {
    struct api_request *request;
    const struct json *object;            /* borrowed from the request's document */
    void (*after)(struct api_request *r); /* set for a deletion, which only gets warnings; NULL for a GET */
    bool all;                             /* includes blockers that will clear by themselves */
    bool waits[WAITS_FOR_OBJECTS + 1];    /* what its finalizers wait for */
    const struct kind *defines;           /* for a CRD: the storage version of its objects */
    struct tally tallies[WAITS_FOR_OBJECTS + 1];
    struct object_walk walk;
    struct arena arena;
    struct json *items;
};

void blockers_free(struct blockers *b)
{
    if (b == NULL)
        return;
    object_walk_release(&b->walk);
    for (size_t i = 0; i < ARRAY_LEN(b->tallies); i++) {
        map_release(&b->tallies[i].remains);
        map_release(&b->tallies[i].holds);
    }
    arena_clear(&b->arena);
    mem_free(b);
}

static bool is_namespace(const struct blockers *b) { return kinds_stored(b->request->route.kind) == &kind_namespace; }

static bool may_get(const struct blockers *b, const struct kind *k, struct slice name)
{
    return authorizer_may_read(b->request->api->authorizer, &b->request->user, "get", k, SLICE(""), name);
}

/* --- dependents --- */

static void count_holds(struct blockers *b, struct tally *t, const struct json *metadata, struct slice example)
{
    struct json_iterator i = json_iterate(json_get(metadata, "finalizers"));
    while (json_next(&i)) {
        struct slice name = json_string(i.value);
        struct hold *h = map_get(&t->holds, name);
        if (finalizer_find(name) != NULL)
            continue;
        if (h == NULL) {
            struct finalizer_setter s = {.manager = {NULL, 0}};
            h = arena_alloc(&b->arena, sizeof *h);
            *h = (struct hold){.example = arena_slice(&b->arena, example)};
            if (finalizer_setter(json_get(metadata, "managedFields"), name, &s))
                h->setter =
                    (struct finalizer_setter){arena_slice(&b->arena, s.manager), arena_slice(&b->arena, s.time)};
            (void)map_put(&t->holds, name, h); /* the key is new */
        }
        h->count++;
    }
}

static void count(struct blockers *b, enum finalizer_waits waits, const struct kind *k, const struct cached *o,
                  const struct json *metadata)
{
    struct tally *t = &b->tallies[waits];
    SCOPED(buf_release) struct buf resource = {0};
    kind_resource_text(k, &resource);
    struct remains *r = map_get(&t->remains, buf_slice(&resource));
    if (r == NULL) {
        r = arena_alloc(&b->arena, sizeof *r);
        *r = (struct remains){.count = 0};
        (void)map_put(&t->remains, buf_slice(&resource), r); /* the key is new */
    }
    if (r->count < NAMES_SHOWN_MAX)
        r->names[r->count] = arena_slice(&b->arena, o->name);
    r->count++;
    buf_printf(&resource, " %.*s", SLICE_ARGS(o->name));
    count_holds(b, t, metadata, buf_slice(&resource));
}

/* Does the foreground deletion wait for the object with this metadata? */
static bool depends(const struct blockers *b, const struct json *metadata)
{
    struct slice uid = json_string_at(b->object, "metadata.uid");
    struct json_iterator i = json_iterate(json_get(metadata, "ownerReferences"));
    while (json_next(&i))
        if (slice_equal(json_string_at(i.value, "uid"), uid) && json_bool_at(i.value, "blockOwnerDeletion", false))
            return true;
    return false;
}

struct claim_search {
    struct slice claim;
    bool found;
};

static void see_use(void *arg, enum pod_use use, struct slice name)
{
    struct claim_search *s = arg;
    s->found |= use == POD_USES_CLAIM && slice_equal(name, s->claim);
}

static void see(struct object_walk *walk, const struct kind *k, const struct cached *o, struct slice text)
{
    struct blockers *b = container_of(walk, struct blockers, walk);
    static const char *const metadata_only[] = {"metadata"}, *const of_pods[] = {"metadata", "spec"};
    const bool pod = b->waits[WAITS_FOR_PODS] && k == &kind_pod;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    if (json_parse_paths(d, text, pod ? of_pods : metadata_only, pod ? 2 : 1, &tree, NULL) ==
        0) { /* validated earlier */
        const struct json *metadata = json_get(tree, "metadata"), *spec = json_get(tree, "spec");
        struct claim_search search = {.claim = json_string_at(b->object, "metadata.name")};
        if (pod && json_string_at(spec, "nodeName").size > 0)
            pod_uses(spec, o->name, see_use, &search);
        if (search.found)
            count(b, WAITS_FOR_PODS, k, o, metadata);
        if (b->waits[WAITS_FOR_DEPENDENTS] && depends(b, metadata))
            count(b, WAITS_FOR_DEPENDENTS, k, o, metadata);
        if (is_namespace(b) || (b->defines != NULL && k == b->defines))
            count(b, WAITS_FOR_OBJECTS, k, o, metadata);
    }
}

/* --- the report --- */

/* `holds`: the blocker will not clear by itself. */
static struct json *item(struct blockers *b, bool holds, struct buf *message)
{
    struct json_doc *d = b->request->doc;
    struct json *one = json_new_object(d);
    json_set_string(d, one, "message", buf_slice(message));
    json_set_bool(d, one, "needsAction", holds);
    json_append(b->items, one);
    if (b->after != NULL && (holds || b->all))
        strict_note(&b->request->notes, mem_slice_dup(buf_slice(message)));
    buf_release(message);
    return one;
}

/* A controller knows its own finalizers, and the warning would only fill its log. */
static bool is_callers_own(const struct blockers *b, const struct finalizer_setter *s)
{
    const struct api_request *r = b->request;
    struct buf own = {0};
    if (b->after == NULL || r->x == NULL || !slice_has_prefix(r->user.name, SLICE("system:serviceaccount:")))
        return false;
    managed_name_of_agent(http_header_get(r->x->request.headers, r->x->request.header_count, "User-Agent"), &own);
    bool same = own.size > 0 && slice_equal(buf_slice(&own), s->manager);
    buf_release(&own);
    return same;
}

/* A finalizer that kubectl wrote, as Argo CD's users do, is a request to some controller. */
static bool setter_removes_it(const struct finalizer_setter *s)
{
    return s->manager.size > 0 && !slice_is(s->manager, "kubectl") && !slice_has_prefix(s->manager, SLICE("kubectl-"));
}

static void print_setter(struct slice verb, const struct finalizer_setter *s, struct buf *out)
{
    if (s->manager.size > 0)
        buf_printf(out, "%.*s by %.*s at %.*s%s must remove it", SLICE_ARGS(verb), SLICE_ARGS(s->manager),
                   SLICE_ARGS(s->time), setter_removes_it(s) ? ", which" : "; the controller that handles it");
    else
        buf_append_str(out, "managedFields do not show which client set it; that client must remove it");
}

/* Appends "pods 3 (a, b, c)". */
static void print_remains(const struct tally *t, struct buf *out)
{
    struct map_entry *e;
    for (size_t i = 0, n = 0; (e = map_next(&t->remains, &i)) != NULL; n++) {
        const struct remains *r = e->value;
        buf_printf(out, "%s%s %zu (", n == 0 ? "" : ", ", e->key, r->count);
        for (size_t k = 0; k < MIN(r->count, (size_t)NAMES_SHOWN_MAX); k++)
            buf_printf(out, "%s%.*s", k == 0 ? "" : ", ", SLICE_ARGS(r->names[k]));
        buf_append_str(out, r->count > NAMES_SHOWN_MAX ? ", …)" : ")");
    }
}

static void set_remains(struct blockers *b, struct json *one, const struct tally *t)
{
    struct json_doc *d = b->request->doc;
    struct json *counts = json_new_object(d);
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&t->remains, &i)) != NULL;)
        json_set_int(d, counts, arena_strdup(&b->arena, map_key(e)),
                     (int64_t)((const struct remains *)e->value)->count);
    if (json_size(counts) > 0)
        json_set(d, one, "remaining", counts);
}

static void report_holds(struct blockers *b, const struct tally *t)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&t->holds, &i)) != NULL;) {
        const struct hold *h = e->value;
        struct buf text = {0};
        buf_printf(&text, "finalizer %s of %.*s%s: ", e->key, SLICE_ARGS(h->example),
                   h->count > 1 ? " and others" : "");
        print_setter(SLICE("set"), &h->setter, &text);
        struct json *one = item(b, !is_callers_own(b, &h->setter), &text);
        json_set_string(b->request->doc, one, "finalizer", map_key(e));
        json_set_int(b->request->doc, one, "objects", (int64_t)h->count);
    }
}

/* By the rule of the storage-protection controller. */
static bool volume_is_bound(const struct json *volume)
{
    struct slice phase = json_string_at(volume, "status.phase");
    return slice_is(phase, "Bound") || (json_string_at(volume, "spec.claimRef.uid").size > 0 &&
                                        !slice_is(phase, "Released") && !slice_is(phase, "Failed"));
}

static void report_known(struct blockers *b, struct slice name, const struct finalizer *f)
{
    const struct tally *t = &b->tallies[f->waits];
    struct buf text = {0};
    bool holds =
        f->waits == WAITS_FOR_PODS ? t->remains.size > 0 : f->waits == WAITS_FOR_CLAIM && volume_is_bound(b->object);
    buf_printf(&text, "finalizer %.*s: %s removes it when %s", SLICE_ARGS(name), f->remover, f->when);
    if (f->waits == WAITS_FOR_CLAIM && holds)
        buf_printf(&text, "; it is bound to %.*s/%.*s",
                   SLICE_ARGS(json_string_at(b->object, "spec.claimRef.namespace")),
                   SLICE_ARGS(json_string_at(b->object, "spec.claimRef.name")));
    if (t->remains.size > 0)
        buf_append_str(&text, "; remaining: ");
    print_remains(t, &text);
    struct json *one = item(b, holds, &text);
    json_set_string(b->request->doc, one, "finalizer", name);
    json_set_str(b->request->doc, one, "removedBy", f->remover);
    set_remains(b, one, t);
    report_holds(b, t);
}

static void report_foreign(struct blockers *b, struct slice name)
{
    struct finalizer_setter s = {.manager = {NULL, 0}};
    struct buf text = {0};
    (void)finalizer_setter(json_at(b->object, "metadata.managedFields"), name,
                           &s); /* otherwise the setter stays empty */
    buf_printf(&text, "finalizer %.*s: ", SLICE_ARGS(name));
    print_setter(SLICE("set"), &s, &text);
    struct json *one = item(b, !is_callers_own(b, &s), &text);
    json_set_string(b->request->doc, one, "finalizer", name);
    if (setter_removes_it(&s))
        json_set_string(b->request->doc, one, "removedBy", s.manager);
}

/* An unavailable API group may still have objects in the namespace. */
static void report_unavailable_groups(struct blockers *b)
{
    const struct extension *all[EXTENSIONS_MAX];
    size_t n = extensions_list(b->request->api, all);
    for (size_t i = 0; i < n; i++) {
        struct buf text = {0};
        if (all[i]->available)
            continue;
        buf_printf(&text, "API group %.*s/%.*s is unreachable: its objects in the namespace cannot be listed",
                   SLICE_ARGS(all[i]->group), SLICE_ARGS(all[i]->version));
        if (!may_get(b, &kind_apiservice, slice_str(all[i]->name))) { /* discovery shows this much to every user */
            (void)item(b, true, &text);                               /* it has no further fields */
            continue;
        }
        buf_printf(&text, " until Service %s/%s responds or APIService %s is deleted", all[i]->namespace,
                   all[i]->service, all[i]->name);
        struct json *one = item(b, true, &text);
        json_set_str(b->request->doc, one, "apiService", all[i]->name);
    }
}

static void report_namespace(struct blockers *b)
{
    const struct tally *t = &b->tallies[WAITS_FOR_OBJECTS];
    struct json_iterator i = json_iterate(json_at(b->object, "spec.finalizers"));
    while (json_next(&i)) {
        struct buf text = {0};
        if (slice_is(json_string(i.value), "kubernetes") && t->remains.size == 0)
            continue; /* the next reconcile removes it */
        buf_printf(&text, "finalizer %.*s: ", SLICE_ARGS(json_string(i.value)));
        if (slice_is(json_string(i.value), "kubernetes")) {
            buf_append_str(&text, "the namespace controller removes it when the namespace is empty; remaining: ");
            print_remains(t, &text);
            set_remains(b, item(b, false, &text), t);
        } else {
            buf_append_str(&text, "the client that set it must remove it through the finalize subresource");
            (void)item(b, true, &text); /* all is said */
        }
    }
    report_holds(b, t);
    report_unavailable_groups(b);
    i = json_iterate(json_at(b->object, "status.conditions"));
    while (json_next(&i)) {
        struct buf text = {0};
        if (!slice_is(json_string_at(i.value, "type"), "NamespaceDeletionContentFailure") ||
            !slice_is(json_string_at(i.value, "status"), "True"))
            continue;
        buf_append_slice(&text, json_string_at(i.value, "message"));
        (void)item(b, true, &text); /* all is said */
    }
}

/* The pod's node if it is unresponsive, or empty. Its agent must confirm that the pod's processes have exited, so it
 * blocks the deletion. */
static struct slice unresponsive_node(const struct blockers *b)
{
    static const char *const paths[] = {"status.conditions"};
    struct slice name = json_string_at(b->object, "spec.nodeName");
    const struct cached *node = kinds_stored(b->request->route.kind) != &kind_pod || name.size == 0
                                    ? NULL
                                    : request_find(b->request, &kind_node, SLICE(""), name);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    if (node != NULL)
        (void)json_parse_paths(d, bytes_slice(node->json), paths, 1, &tree, NULL); /* it was checked before */
    const struct json *ready = condition_find(json_get(tree, "status"), "Ready");
    const bool unresponsive = slice_is(json_string_at(ready, "status"), "Unknown");
    return unresponsive && may_get(b, &kind_node, name) ? name : (struct slice){NULL, 0};
}

static void report_all(struct blockers *b)
{
    struct slice node = unresponsive_node(b);
    struct json_iterator i = json_iterate(json_at(b->object, "metadata.finalizers"));
    while (json_next(&i)) {
        const struct finalizer *f = finalizer_find(json_string(i.value));
        if (f != NULL)
            report_known(b, json_string(i.value), f);
        else
            report_foreign(b, json_string(i.value));
    }
    if (is_namespace(b))
        report_namespace(b);
    if (node.size > 0) {
        struct buf text = {0};
        buf_printf(&text,
                   "node %.*s does not respond: its agent must confirm that the pod's processes have exited; --force "
                   "deletes the pod without that",
                   SLICE_ARGS(node));
        json_set_string(b->request->doc, item(b, true, &text), "node", node);
    }
}

static void response(struct blockers *b)
{
    struct api_request *r = b->request;
    static const char *const kept[] = {"namespace", "name", "uid", "deletionTimestamp"};
    struct json_doc *d = r->doc;
    struct json *list = json_new_object(d), *about = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    char version[API_VERSION_MAX];
    json_set_str(d, list, "kind", "BlockerList");
    json_set_str(d, list, "apiVersion", "keelson.io/v1");
    json_set_str(d, about, "apiVersion", kinds_api_version(r->route.kind, version));
    json_set_str(d, about, "kind", r->route.kind->name);
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        if (json_get(json_get(b->object, "metadata"), kept[i]) != NULL)
            json_set(d, about, kept[i], json_copy(d, json_get(json_get(b->object, "metadata"), kept[i])));
    json_set(d, list, "object", about);
    if (b->walk.cut)
        json_set_bool(d, list, "incomplete", true);
    if (b->walk.restricted)
        json_set_bool(d, list, "restricted", true);
    json_set(d, list, "items", b->items);
    json_print(list, &text);
    buf_append_char(&text, '\n');
    request_answer(r, 200, "application/json", buf_slice(&text));
}

static void reported(struct object_walk *walk)
{
    struct blockers *b = container_of(walk, struct blockers, walk);
    struct api_request *r = b->request;
    size_t before = r->notes.count;
    if (r->x == NULL)
        return;
    report_all(b);
    if (b->after == NULL) {
        response(b);
        return;
    }
    if (r->notes.count > before)
        strict_note(&r->notes, mem_printf("to see what blocks the deletion, run: kubectl get --raw " ROUTE_ABOUT_PREFIX
                                          "blockers%.*s",
                                          SLICE_ARGS(r->x->request.path)));
    b->after(r);
}

/* --- the scope of the search --- */

/* The storage version of a CRD's kind; NULL: it is not served. */
static const struct kind *defined_kind(const struct blockers *b)
{
    const struct kind *const *all = registry_kinds(b->request->api->registry);
    struct slice group = json_string_at(b->object, "spec.group"),
                 plural = json_string_at(b->object, "spec.names.plural");
    for (; *all != NULL; all++)
        if (slice_is(group, (*all)->group) && slice_is(plural, (*all)->plural))
            return kinds_stored(*all);
    return NULL;
}

static void begin(struct blockers *b)
{
    const struct api_request *r = b->request;
    struct json_iterator i = json_iterate(json_at(b->object, "metadata.finalizers"));
    while (json_next(&i)) {
        const struct finalizer *f = finalizer_find(json_string(i.value));
        if (f != NULL)
            b->waits[f->waits] = true;
    }
    /* Dependents are usually deleted quickly, and there may be many. */
    b->waits[WAITS_FOR_DEPENDENTS] &= b->all;
    b->defines = b->waits[WAITS_FOR_OBJECTS] ? defined_kind(b) : NULL;
    b->items = json_new_array(r->doc);
    b->walk = (struct object_walk){.request = b->request, .see = see, .done = reported};
    if (is_namespace(b))
        b->walk.namespace = json_string_at(b->object, "metadata.name");
    else if (r->route.kind->namespaced)
        b->walk.namespace = r->route.namespace;
    b->walk.only = is_namespace(b) || b->waits[WAITS_FOR_DEPENDENTS] ? NULL
                   : b->waits[WAITS_FOR_PODS]                        ? &kind_pod
                                                                     : b->defines;
    if (is_namespace(b) || b->walk.only != NULL || b->waits[WAITS_FOR_DEPENDENTS])
        object_walk_start(&b->walk);
    else
        reported(&b->walk);
}

static struct blockers *blockers_new(struct api_request *r, const struct json *object)
{
    struct blockers *b = r->blockers = NEW(struct blockers);
    b->request = r;
    b->object = object;
    return b;
}

void blockers_warn(struct api_request *r, const struct json *object, bool again, void (*after)(struct api_request *r))
{
    struct blockers *b = blockers_new(r, object);
    b->after = after;
    b->all = again &&
             !slice_has_prefix(r->user.name, SLICE("system:serviceaccount:")); /* a controller repeats its deletions */
    begin(b);
}

static void loaded(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct json *object = NULL;
    struct err bad;
    if (!request_found(r, call, status, why, r->route.name))
        return;
    if (json_parse(r->doc, call->range.kvs[0].value, &object, &bad) != 0) {
        request_fail_with(r, ERR_CORRUPT, "cannot read the stored object: %s", bad.message);
    } else {
        struct blockers *b = blockers_new(r, object);
        b->all = true;
        begin(b);
    }
}

void blockers_begin(struct api_request *r)
{
    (void)definitions_kinds(r->api); /* the walk visits all served kinds */
    definitions_missed(r);
    extensions_consult(r);
    request_get(r, r->route.name, loaded);
}
