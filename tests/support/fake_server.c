#include "tests/test.h"

#include "apiserver/fields/patch/patch.h"
#include "common/mem.h"
#include "controllers/framework/resource.h"
#include "tests/support/fake_server.h"

#include <stdio.h>

void fake_server_init(struct fake_server *s)
{
    *s = (struct fake_server){.version = 1};
    fake_view_init(&s->objects);
}

void fake_server_release(struct fake_server *s) { fake_view_release(&s->objects); }

static void put(struct fake_server *s, const char *resource, struct json_doc *d, struct json *o)
{
    struct json *metadata = json_ensure_object(d, o, "metadata");
    struct buf text = {0};
    char number[16];
    (void)snprintf(number, sizeof number, "%u", ++s->version);
    json_set_str(d, metadata, "resourceVersion", number);
    (void)snprintf(number, sizeof number, "uid-%u", s->uid + 1);
    if (json_string_at(metadata, "uid").size == 0) {
        json_set_str(d, metadata, "uid", number);
        s->uid++;
    }
    json_print(o, &text);
    struct object *now = fake_view_add(&s->objects, resource, "%.*s", SLICE_ARGS(buf_slice(&text)));
    if (now->deleting && !now->finalizers)
        fake_view_remove(&s->objects, resource, now->key);
    buf_release(&text);
}

void fake_server_put(struct fake_server *s, const char *resource, const char *text)
{
    struct json_doc *d = json_doc_new();
    struct json *o = NULL;
    assert_ok(json_parse(d, slice_str(text), &o, NULL));
    o = json_last_of_each(d, o, false);
    struct json *metadata = json_get(o, "metadata");
    struct slice namespace = json_string_at(metadata, "namespace"), name = json_string_at(metadata, "name");
    char *key = mem_printf("%.*s%s%.*s", SLICE_ARGS(namespace), namespace.size > 0 ? "/" : "", SLICE_ARGS(name));
    const struct object *old = view_get(&s->objects.view, resource, slice_str(key));
    if (old != NULL)
        json_set_str(d, metadata, "uid", old->uid);
    mem_free(key);
    put(s, resource, d, o);
    json_doc_free(d);
}

static void mark(struct fake_server *s, const char *resource, const struct object *o)
{
    struct json_doc *d = json_doc_new();
    struct json *tree = object_tree(o, d);
    if (!o->deleting)
        json_set_str(d, json_get(tree, "metadata"), "deletionTimestamp", "2026-01-01T00:00:00Z");
    put(s, resource, d, tree);
    json_doc_free(d);
}

void fake_server_delete(struct fake_server *s, const char *resource, const char *key)
{
    const struct object *o = view_get(&s->objects.view, resource, slice_str(key));
    assert_non_null(o);
    mark(s, resource, o);
}

/* "/api/v1/namespaces/NS/plural/name", or without a namespace. */
static const struct object *at_path(struct fake_server *s, const char *path)
{
    struct slice rest = slice_str(path), part, plural = {0}, name = {0}, ns = {0};
    while (rest.data != NULL) {
        part = slice_cut(&rest, '/');
        if (slice_is(plural, "namespaces"))
            ns = name;
        plural = name;
        name = part;
    }
    char *key =
        ns.size > 0 ? mem_printf("%.*s/%.*s", SLICE_ARGS(ns), SLICE_ARGS(name)) : mem_printf("%.*s", SLICE_ARGS(name));
    const struct object *o = NULL;
    for (size_t i = 0; i < resource_count() && o == NULL; i++)
        if (slice_is(plural, resource_at(i)->plural))
            o = view_get(&s->objects.view, resource_at(i)->name, slice_str(key));
    mem_free(key);
    return o;
}

static bool is_wanted(struct fake_server *s, const struct plan_action *a)
{
    for (size_t i = 0; i < a->owner_count; i++) {
        const struct object *owner = at_path(s, a->owners[i].path);
        if (owner != NULL && (a->owners[i].uid == NULL || strcmp(a->owners[i].uid, owner->uid) == 0))
            return false;
    }
    return true;
}

static int create(struct fake_server *s, const struct plan_action *a)
{
    struct json_doc *d = json_doc_new();
    struct json *o = json_copy(d, a->body);
    struct slice namespace = json_string_at(o, "metadata.namespace"), name = json_string_at(o, "metadata.name");
    char *key = mem_printf("%.*s%s%.*s", SLICE_ARGS(namespace), namespace.size > 0 ? "/" : "", SLICE_ARGS(name));
    bool there = view_get(&s->objects.view, a->resource, slice_str(key)) != NULL;
    json_set_str(d, json_ensure_object(d, o, "status"), "phase", "Pending");
    if (!there)
        put(s, a->resource, d, o);
    mem_free(key);
    json_doc_free(d);
    return there ? ERR_EXISTS : 0;
}

/* Each of object and status is written by its own path alone. */
static int write(struct fake_server *s, const struct plan_action *a, const struct object *old)
{
    struct json_doc *d = json_doc_new();
    struct slice version = json_string_at(a->body, "metadata.resourceVersion");
    struct json *was = object_tree(old, d), *now = json_copy(d, a->body);
    bool status = slice_has_suffix(slice_str(a->path), SLICE("/status"));
    if (a->kind == PLAN_PATCH)
        now = patch_merge(d, was, a->body);
    else if (status)
        json_set(d, was, "status", json_copy(d, json_get(a->body, "status")));
    else if (json_get(was, "status") != NULL)
        json_set(d, now, "status", json_copy(d, json_get(was, "status")));
    bool fits = version.size == 0 || slice_is(version, old->resource_version);
    if (fits)
        put(s, a->resource, d, status ? was : now);
    json_doc_free(d);
    return fits ? 0 : ERR_CONFLICT;
}

int fake_server_do(struct fake_server *s, const struct plan_action *a)
{
    if (a->kind == PLAN_EVENT || !is_wanted(s, a))
        return 0;
    if (a->kind == PLAN_CREATE)
        return create(s, a);
    const struct object *old = view_get(&s->objects.view, a->resource, slice_str(a->key));
    if (old == NULL)
        return ERR_NOT_FOUND;
    if (a->kind != PLAN_DELETE)
        return write(s, a, old);
    struct slice version = json_string_at(a->body, "preconditions.resourceVersion");
    if (strcmp(a->preconditions.judged->uid, old->uid) != 0 ||
        (version.size > 0 && !slice_is(version, old->resource_version)))
        return ERR_CONFLICT;
    mark(s, a->resource, old);
    return 0;
}

void fake_server_run(struct fake_server *s, const struct plan *p, size_t most)
{
    for (size_t i = 0; i < MIN(p->count, most); i++)
        if (fake_server_do(s, &p->actions[i]) != 0)
            return;
}

struct showing {
    struct fake_server *server;
    struct fake_view *view;
    const char *resource;
    struct object *gone; /* of the view, and no longer there */
};

static void show(void *arg, struct object *o)
{
    struct arena arena = {0};
    const struct slice text = object_text(o, &arena);
    const struct showing *s = arg;
    struct object *known = view_get(&s->view->view, s->resource, slice_str(o->key));
    if (known == NULL || strcmp(known->resource_version, o->resource_version) != 0)
        fake_view_add(s->view, s->resource, "%.*s", SLICE_ARGS(text));
    arena_clear(&arena);
}

static void find_gone(void *arg, struct object *o)
{
    struct showing *s = arg;
    if (view_get(&s->server->objects.view, s->resource, slice_str(o->key)) == NULL)
        s->gone = o;
}

void fake_server_show(struct fake_server *s, struct fake_view *v, const char *resource)
{
    struct showing showing = {.server = s, .view = v, .resource = resource};
    view_each(&s->objects.view, resource, show, &showing);
    do {
        showing.gone = NULL;
        view_each(&v->view, resource, find_gone, &showing);
        if (showing.gone != NULL)
            fake_view_remove(v, resource, showing.gone->key);
    } while (showing.gone != NULL);
}
