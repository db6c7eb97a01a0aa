/* Tracks changed Services; see changed_services.h. */
#include "common/base.h"

#include "common/buf.h"
#include "common/mem.h"
#include "netproxy/services/changed_services.h"

#define SERVICE_LABEL SLICE("kubernetes.io/service-name")

static struct changed_service *entry(struct changed_services *w, struct slice key)
{
    struct changed_service *s = map_get(&w->services, key);
    if (s == NULL) {
        s = NEW(struct changed_service);
        map_put(&w->services, key, s);
    }
    return s;
}

void changed_services_mark(struct changed_services *w, struct slice key)
{
    const struct changed_service *s = map_get(&w->services, key);
    if (s != NULL && s->service == NULL && s->slice_count == 0) {
        mem_free(s->slices);
        mem_free(map_remove(&w->services, key));
    }
    map_put(&w->changed, key, w);
}

void changed_services_put_service(struct changed_services *w, struct object *old, struct object *new)
{
    struct slice key = slice_str(new != NULL ? new->key : old->key);
    entry(w, key)->service = new;
    changed_services_mark(w, key);
}

static void take_out(struct changed_service *s, const struct object *slice)
{
    for (size_t i = 0; i < s->slice_count; i++)
        if (s->slices[i] == slice) {
            s->slices[i] = s->slices[--s->slice_count];
            return;
        }
}

static void put_in(struct changed_service *s, struct object *slice)
{
    if (s->slice_count == s->slice_capacity) {
        s->slice_capacity = MAX(s->slice_capacity * 2, (size_t)1);
        s->slices = mem_realloc(s->slices, s->slice_capacity * sizeof(struct object *));
    }
    s->slices[s->slice_count++] = slice;
}

/* False: the slice belongs to no Service. */
static bool owner_key(const struct object *slice, struct buf *out)
{
    struct slice name = slice == NULL ? (struct slice){NULL, 0} : object_label(slice, SERVICE_LABEL);
    buf_reset(out);
    if (name.size == 0)
        return false;
    buf_printf(out, "%.*s/%.*s", SLICE_ARGS(slice->namespace), SLICE_ARGS(name));
    return true;
}

void changed_services_put_slice(struct changed_services *w, struct object *old, struct object *new)
{
    SCOPED(buf_release) struct buf before = {0}, after = {0};
    bool was = owner_key(old, &before), is = owner_key(new, &after);
    if (was)
        take_out(entry(w, buf_slice(&before)), old);
    if (is)
        put_in(entry(w, buf_slice(&after)), new);
    if (was)
        changed_services_mark(w, buf_slice(&before));
    if (is)
        changed_services_mark(w, buf_slice(&after));
}

bool changed_services_next(struct changed_services *w, struct slice *ret_key, struct changed_service *ret)
{
    struct map_entry *e = map_next(&w->round, &w->at);
    if (e == NULL) { /* later changes wait for the next round, because a map must not grow while it is iterated */
        map_release(&w->round);
        w->round = w->changed;
        w->changed = (struct map){0};
        w->at = 0;
        e = map_next(&w->round, &w->at);
    }
    if (e == NULL)
        return false;
    const struct changed_service *s = map_get(&w->services, map_key(e));
    *ret_key = map_key(e);
    *ret = s == NULL ? (struct changed_service){0} : *s;
    return true;
}

bool changed_services_any(const struct changed_services *w)
{
    size_t at = w->at;
    return w->changed.size > 0 || map_next(&w->round, &at) != NULL;
}

void changed_services_all(struct changed_services *w)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&w->services, &at)) != NULL;)
        map_put(&w->changed, map_key(e), w);
}

void changed_services_release(struct changed_services *w)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&w->services, &at)) != NULL;) {
        mem_free(((struct changed_service *)e->value)->slices);
        mem_free(e->value);
    }
    map_release(&w->services);
    map_release(&w->changed);
    map_release(&w->round);
    *w = (struct changed_services){0};
}
