/* Merges watch events in netproxy's view; see view_changes.h. */
#include "common/base.h"

#include "apiserver/cache/view_changes.h"
#include "common/mem.h"

#define LINE_BYTES 64 /* around an object, at most */

struct view_change {
    struct list link;
    enum event_type type;
    int64_t revision;
    struct bytes *view;
};

void view_changes_init(struct view_changes *c)
{
    *c = (struct view_changes){.bytes = 0};
    list_init(&c->ordered);
}

static void change_free(struct view_change *change)
{
    bytes_unref(change->view);
    mem_free(change);
}

void view_changes_release(struct view_changes *c)
{
    MAP_RELEASE_WITH(&c->by_key, change_free);
    view_changes_init(c);
}

static void put(struct view_changes *c, const struct cache_event *e, enum event_type type, struct bytes *view)
{
    struct view_change *change = NEW(struct view_change);
    struct view_change *old = map_put(&c->by_key, cached_key(e->object), change);
    *change = (struct view_change){.type = type, .revision = e->revision, .view = bytes_ref(view)};
    list_push_back(&c->ordered, &change->link);
    c->bytes += view->size;
    c->first = c->first == 0 ? e->revision : c->first;
    c->last = e->revision;
    if (old == NULL)
        return;
    if (old->type == EVENT_ADDED && type == EVENT_MODIFIED)
        change->type = EVENT_ADDED;
    c->bytes -= old->view->size;
    list_remove(&old->link);
    change_free(old);
}

size_t view_changes_add(struct view_changes *c, const struct view_filter *f, const struct cache_event *e)
{
    enum event_type type;
    size_t work = 0;
    if (!event_type_for(e, f->selection, f->kind, &type))
        return 0;
    /* An object that leaves a selection is reported in its last matching state. */
    struct bytes *view = cached_view(type == EVENT_DELETED ? e->previous : e->object, f->reduce, &work);
    if (type != EVENT_MODIFIED ||
        !slice_equal(cached_view_rest(view), cached_view_rest(cached_view(e->previous, f->reduce, &work))))
        put(c, e, type, view);
    return work;
}

struct bytes *view_changes_print(const struct view_changes *c)
{
    static const char *const heads[] = {
        [EVENT_ADDED] = "{\"type\":\"ADDED\",\"object\":" CACHED_VIEW_HEAD,
        [EVENT_MODIFIED] = "{\"type\":\"MODIFIED\",\"object\":" CACHED_VIEW_HEAD,
        [EVENT_DELETED] = "{\"type\":\"DELETED\",\"object\":" CACHED_VIEW_HEAD,
    };
    SCOPED(buf_release) struct buf out = {0};
    buf_reserve(&out, c->bytes + c->by_key.size * LINE_BYTES);
    LIST_FOR_EACH(node, &c->ordered)
    {
        const struct view_change *change = container_of(node, struct view_change, link);
        buf_append_str(&out, heads[change->type]);
        buf_append_int(&out, change->revision);
        buf_append_slice(&out, cached_view_rest(change->view));
        buf_append_str(&out, "}\n");
    }
    struct bytes *lines = bytes_new(buf_slice(&out));
    return lines;
}
