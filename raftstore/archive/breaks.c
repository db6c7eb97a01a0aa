/* Carries the names of the files before breaks from base to base; see breaks.h. */
#include "common/base.h"
#include "raftstore/archive/breaks.h"

void archive_breaks_read(const struct archive *a, struct archive_index *ret)
{
    size_t at = a->index.count;
    while (at > 0 && !a->index.entries[at - 1].is_base)
        at--;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *head = NULL;
    if (at > 0) /* the readers of a damaged base name it */
        (void)archive_file_head(&a->index, &a->index.entries[at - 1], &a->key, d, &head, NULL);

    for (struct json_iterator i = json_iterate(json_get(head, "breaks")); json_next(&i);) {
        struct archive_entry e;
        const struct slice name = json_string(i.value);
        if (name.size > 0 && archive_entry_parse(name.data, &e))
            archive_index_add(ret, &e);
    }
}

/* The history's own files are examined again, so only expired ones come from the last base. */
static void find_breaks(const struct archive *a, const struct archive_entry *base, struct archive_index *ret)
{
    const struct archive_index *x = &a->index;
    archive_breaks_read(a, ret);
    for (; ret->total > 0; ret->total--) {
        const struct archive_entry *e = &ret->entries[ret->total - 1], *first = x->entries;
        if (e->last < first->after || (e->last == first->after && e->end_ms != first->end_ms))
            break;
    }

    const struct archive_entry *before = NULL;
    for (size_t i = 0; i <= x->count; i++) {
        const struct archive_entry *e = i < x->count ? &x->entries[i] : base;
        if (e->is_base && e->last == 1) /* the empty store is the same in each history */
            continue;

        if (before != NULL && (before->last != e->after || before->end_ms != e->begin_ms))
            archive_index_add(ret, before);
        before = e;
    }
}

void archive_breaks_print(const struct archive *a, const struct archive_entry *base, struct slice head, struct buf *out)
{
    struct archive_index breaks = {0};
    find_breaks(a, base, &breaks);

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all, *names = json_new_array(d);
    const int rv = json_parse(d, head, &all, NULL);
    ASSERT(rv == 0);
    for (size_t i = breaks.total - MIN(breaks.total, (size_t)ARCHIVE_BREAKS_MAX); i < breaks.total; i++) {
        char name[ARCHIVE_NAME_MAX];
        archive_entry_name(&breaks.entries[i], name);
        json_append(names, json_new_string(d, slice_str(name)));
    }

    json_set(d, all, "breaks", names);
    json_print(all, out);
    archive_index_release(&breaks);
}
