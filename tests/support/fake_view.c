#include "tests/test.h"

#include "common/encoding/json_scan.h"
#include "common/encoding/compressor.h"
#include "common/kube/client/reduce.h"
#include "common/mem.h"
#include "controllers/framework/resource.h"
#include "tests/support/fake_view.h"

#include <stdio.h>

static struct cache *cache_of(const struct view *view, const char *resource)
{
    const struct fake_view *v = view->impl;
    size_t index = resource_index(resource);
    const struct resource_seen *seen = resource_at(index)->seen;
    return seen == NULL ? NULL : v->shows_unreduced && (seen->reduce != NULL || seen->outline != NULL) ? &v->unreduced[index] : &v->caches[index];
}

static void every_discovered_resource(const struct view *v, struct slice owner_uid UNUSED, view_resource_fn *each, void *arg)
{
    for (size_t i = resource_count(); i < resources_count(v->resources); i++)
        each(arg, resources_at(v->resources, i));
}

void fake_view_discover(struct fake_view *v, const struct resource *const *one)
{
    v->resources = (struct resources){.discovered = one, .count = 1};
    (void)map_put(&v->resources.by_name, slice_str((*one)->name), (void *)(uintptr_t)*one);
    v->view.resources = &v->resources;
}

void fake_view_init(struct fake_view *v)
{
    *v = (struct fake_view){.view = {.cache = cache_of, .owning = every_discovered_resource, .wall_us = 1700000000000000, .timeline = &v->timeline, .impl = v}};
    v->caches = mem_zalloc(resource_cache_count() * sizeof v->caches[0]);
    for (size_t i = 0; i < resource_cache_count(); i++)
        if (resource_at(i)->seen != NULL)
            v->caches[i] = (struct cache){.indexed = true, .selects = resource_at(i)->seen->selects, .references = resource_at(i)->seen->references};
    v->unreduced = mem_dup(v->caches, resource_cache_count() * sizeof v->caches[0]);
}

void fake_view_release(struct fake_view *v)
{
    map_release(&v->resources.by_name);
    timeline_release(&v->timeline);
    for (size_t i = 0; i < resource_cache_count(); i++) {
        cache_release(&v->caches[i]);
        cache_release(&v->unreduced[i]);
    }
    mem_free(v->unreduced);
    mem_free(v->caches);
}

static void keep(const struct resource_seen *seen, struct slice text, struct buf *out)
{
    static const char *const paths[] = {"metadata"};
    struct slice metadata;
    if (seen->metadata_only && json_pick(text, paths, 1, &metadata, NULL) == 0)
        buf_printf(out, "{\"kind\":\"PartialObjectMetadata\",\"apiVersion\":\"meta.k8s.io/v1\",\"metadata\":%.*s}",
                   SLICE_ARGS(metadata));
    else
        buf_append_slice(out, text);
}

int fake_view_setup(void **state)
{
    struct fake_view *v = NEW(struct fake_view);
    fake_view_init(v);
    *state = v;
    return 0;
}

int fake_view_teardown(void **state)
{
    fake_view_release(*state);
    mem_free(*state);
    return 0;
}

struct object *fake_view_add(struct fake_view *v, const char *resource, const char *format, ...)
{
    char *text = NULL;
    va_list args;
    va_start(args, format);
    assert_true(vasprintf(&text, format, args) > 0);
    va_end(args);
    struct cache *c = cache_of(&v->view, resource);
    struct buf kept = {0};
    struct object *o = NULL;
    struct err err;
    assert_non_null(c);
    const struct resource_seen *seen = resource_find(resource)->seen;
    const int64_t now_us = v->view.wall_us - v->timeline.clock.offset_ms * 1000;
    keep(seen, slice_str(text), &kept);
    if (object_new(buf_slice(&kept), &o, &err) != 0)
        fail_msg("%s: %s", err.message, text);
    if (seen->reduce != NULL || seen->outline != NULL) {
        struct compressor *compressor = compressor_new();
        object_seen(o, NULL, now_us);
        object_unref(cache_put(&v->unreduced[resource_index(resource)], o));
        assert_ok(seen->outline != NULL ? outline_object(seen->outline, compressor, slice_str(text), &kept, &o, NULL)
                                        : reduce_object(seen->reduce, slice_str(text), &kept, &o, NULL));
        compressor_free(compressor);
    }
    object_seen(o, cache_get(c, slice_str(o->key)), now_us);
    object_unref(cache_put(c, o));
    buf_release(&kept);
    mem_free(text);
    return o;
}

void fake_view_remove(struct fake_view *v, const char *resource, const char *key)
{
    struct object *o = cache_remove(cache_of(&v->view, resource), slice_str(key));
    assert_non_null(o);
    object_unref(cache_remove(&v->unreduced[resource_index(resource)], slice_str(key)));
    object_unref(o);
}

struct plan *fake_view_reconcile(struct fake_view *v, const struct controller *c, const char *key)
{
    struct plan *p = plan_new();
    p->resources = v->view.resources;
    c->reconcile(&v->view, slice_str(key), p);
    if (!v->skips_checks)
        fake_view_check(v, c, key, p);
    return p;
}

static void append_key(void *arg, struct slice key)
{
    buf_append_slice(arg, key);
    buf_append_char(arg, ' ');
}

void fake_view_keys(struct fake_view *v, const struct controller *c, const char *resource, struct object *o,
                    struct buf *out)
{
    buf_append(out, "", 0);
    for (const struct controller_watch *w = c->watches; w->resource != NULL; w++) {
        if (strcmp(w->resource, resource) != 0 && strcmp(w->resource, "*") != 0)
            continue;
        if (w->keys_of != NULL)
            w->keys_of(&v->view, resource, o, append_key, out);
        else if (w->keys != NULL)
            w->keys(&v->view, o, append_key, out);
        else
            append_key(out, slice_str(o->key));
    }
}

const struct plan_action *fake_plan_find(const struct plan *p, enum plan_kind kind, size_t nth)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->actions[i].kind == kind && nth-- == 0)
            return &p->actions[i];
    return NULL;
}

size_t fake_plan_count(const struct plan *p, enum plan_kind kind)
{
    size_t n = 0;
    while (fake_plan_find(p, kind, n) != NULL)
        n++;
    return n;
}
