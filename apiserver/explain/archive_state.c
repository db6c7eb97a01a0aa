/* Fills a page with one collection as it was at a revision; see archive_query.h. */
#include "common/base.h"
#include "apiserver/explain/archive_query.h"

#include <stdlib.h>

#include "apiserver/kinds/kinds.h"

#define PAGE_BYTES_MAX                                                                                                 \
    (4 * 1024 * 1024) /* each page from the files costs a scan, so it is larger than one of changes */

static const struct kind *stored_kind(const struct object_key *k)
{
    for (const struct kind *const *kind = kinds_all(); *kind != NULL; kind++)
        if (slice_is(k->group, (*kind)->group) && slice_is(k->resource, (*kind)->plural) && !(*kind)->never_stored &&
            (*kind)->stored_as == NULL)
            return *kind;
    return NULL;
}

/* The group of a custom resource has a dot, and the API server's own keys begin with an underscore. */
bool archive_query_has_collection(const struct object_key *k)
{
    const struct kind *kind = stored_kind(k);
    if (kind != NULL)
        return slice_is(k->namespace, "*") || kind->namespaced == (k->namespace.size > 0);
    return slice_find(k->group, '.') < k->group.size && k->resource.size > 0 && k->resource.data[0] != '_';
}

static const char *prefix_of(struct arena *a, const struct object_key *k)
{
    const struct kind *kind = stored_kind(k);
    return kind != NULL ? kind->storage_prefix
                        : arena_printf(a, "%.*s/%.*s", SLICE_ARGS(k->group), SLICE_ARGS(k->resource));
}

void archive_query_set_span(struct archive_query *q, const struct object_key *collection, struct slice from)
{
    struct arena *a = &q->memory;
    const struct slice namespace = slice_is(collection->namespace, "*") ? SLICE("") : collection->namespace;
    const char *prefix = arena_printf(a, "/registry/%s%s%.*s", prefix_of(a, collection), namespace.size > 0 ? "/" : "",
                                      SLICE_ARGS(namespace));
    q->span = (struct kv_span){slice_str(arena_printf(a, "%s/%.*s", prefix, SLICE_ARGS(from))),
                               slice_str(arena_printf(a, "%s%c", prefix, '/' + 1))};
    q->span.key.size++; /* with its terminator, it is the first key after `from` */
}

void archive_query_take_versions(struct archive_query *q, const struct kv *sorted, size_t count, bool has_more,
                                 struct slice head)
{
    size_t taken = 0;
    for (; taken < count && q->bytes < PAGE_BYTES_MAX; taken++)
        archive_query_add(q, &(struct change){.kv = sorted[taken]}, head);

    if (taken > 0 && (has_more || taken < count))
        q->next = arena_slice(&q->memory, slice_from(sorted[taken - 1].key, q->span.end.size));
}

/* --- from the files --- */

struct head_search {
    struct archive_scan scan;
    struct buf head;
};

static bool keep_head(struct archive_scan *s, UNUSED const struct change *c, struct slice head)
{
    struct head_search *search = container_of(s, struct head_search, scan);
    buf_reset(&search->head);
    buf_append_slice(&search->head, head);
    return false;
}

static int by_key(const void *a, const void *b)
{
    return slice_compare(((const struct kv *)a)->key, ((const struct kv *)b)->key);
}

/* The head of the next change's file has the encryption keys that were in use then. */
static void take_state(struct archive_query *q, const struct archive *a, const struct archive_state *state)
{
    struct head_search search = {.scan = {.position = q->at, .until = INT64_MAX, .on_change = keep_head}};
    buf_append_str(&search.head, "{}");
    (void)archive_scan(a, &search.scan, NULL); /* without it, only the present keys are tried */

    struct kv *sorted = mem_alloc((state->versions.size + 1) * sizeof *sorted);
    const struct map_entry *e;
    for (size_t at = 0, i = 0; (e = map_next(&state->versions, &at)) != NULL; i++)
        sorted[i] = *(const struct kv *)e->value;
    qsort(sorted, state->versions.size, sizeof *sorted, by_key);

    archive_query_take_versions(q, sorted, state->versions.size, false, buf_slice(&search.head));
    mem_free(sorted);
    buf_release(&search.head);
}

void archive_query_read_state(struct archive_query *q)
{
    struct archive a = {0};
    struct archive_state state = {0};
    int rv = archive_index_read(q->directory, q->cluster.data, &a.index, &q->failure);
    if (rv == 0)
        rv = archive_query_read_key(q, &a, &q->failure);
    if (rv == 0)
        rv = archive_state_load(&a, &q->span, q->at, &state, &q->failure);
    if (rv == 0)
        take_state(q, &a, &state);

    archive_state_release(&state);
    archive_index_release(&a.index);
}
