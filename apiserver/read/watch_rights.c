/* Notices that the right to a watch was revoked; see watch_rights.h. */
#include "common/base.h"
#include "apiserver/read/watch_rights.h"

#include "apiserver/cache/basis.h"

struct watch_rights {
    const struct watch_cache *cache;
    struct cached *granted; /* a reference; NULL: it had changed before the watch began */
    int64_t checked;        /* the latest revision of the object that grants as much */
    struct watch_rights *next;
};

struct watch_rights *watch_rights_new(const struct basis *b)
{
    struct watch_rights *first = NULL;
    for (size_t i = 0; i < b->count; i++) {
        const struct basis_read *read = &b->reads[i];
        if (read->type != BASIS_OBJECT)
            continue;

        struct cached *o;
        const bool is_same =
            watch_cache_get(read->cache, read->key, &o) == CACHE_FOUND && o->revision == read->revision;
        struct watch_rights *w = NEW(struct watch_rights);
        *w = (struct watch_rights){read->cache, is_same ? cached_ref(o) : NULL, read->revision, first};
        first = w;
    }
    return first;
}

/* The order counts, which keeps this linear. Another order only makes the client watch again. */
static bool has_all(const struct json *now, const struct json *before)
{
    struct json_iterator in = json_iterate(now);
    for (struct json_iterator i = json_iterate(before); json_next(&i);) {
        do {
            if (!json_next(&in))
                return false;
        } while (!slice_equal(i.key, in.key) || !json_equal(i.value, in.value));
    }
    return true;
}

static bool grants_as_much(const struct cached *current, const struct cached *granted)
{
    static const char *const lists[] = {"subjects", "rules", "aggregationRule.clusterRoleSelectors"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *now = cached_parse(current, d), *before = cached_parse(granted, d);

    bool does = slice_equal(json_string_at(now, "metadata.uid"), json_string_at(before, "metadata.uid"));
    for (size_t i = 0; does && i < ARRAY_LEN(lists); i++)
        does = has_all(json_at(now, lists[i]), json_at(before, lists[i]));
    if (does && slice_is(json_string_at(before, "kind"), "ClusterRole")) /* its labels aggregate it */
        does = has_all(json_at(now, "metadata.labels"), json_at(before, "metadata.labels"));

    return does;
}

bool watch_rights_hold(struct watch_rights *w)
{
    for (; w != NULL; w = w->next) {
        struct cached *o;
        if (watch_cache_has_backlog(w->cache)) /* it would miss a revocation */
            return false;
        if (w->granted == NULL || watch_cache_get(w->cache, cached_key(w->granted), &o) != CACHE_FOUND)
            return false;
        if (o->revision != w->checked && !grants_as_much(o, w->granted))
            return false;
        w->checked = o->revision;
    }
    return true;
}

void watch_rights_free(struct watch_rights *w)
{
    while (w != NULL) {
        struct watch_rights *next = w->next;
        cached_unref(w->granted);
        mem_free(w);
        w = next;
    }
}
