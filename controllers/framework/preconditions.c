/* Compares a judged object with its current version; see preconditions.h. */
#include "common/base.h"
#include "controllers/framework/preconditions.h"

#include "common/mem.h"

static bool is_same(const struct json *a, const struct json *b)
{
    return a == NULL || b == NULL ? a == b : json_equal(a, b);
}

static bool has_same_fields(const char *fields, const struct json *judged, const struct json *current)
{
    bool same = true;
    for (struct slice rest = slice_str(fields); same && rest.size > 0;) {
        SCOPED_TEXT char *path = mem_slice_dup(slice_cut(&rest, ' '));
        same = is_same(json_at(judged, path), json_at(current, path));
    }
    return same;
}

static bool has_same_label(const struct object *judged, const struct object *current, struct slice key)
{
    const struct slice before = object_label(judged, key), now = object_label(current, key);
    return (before.data == NULL) == (now.data == NULL) && slice_equal(before, now);
}

static bool has_same_labels(const struct preconditions *g, const struct object *current)
{
    const struct json *labels = json_get(g->selector, "matchLabels");
    if (labels == NULL)
        labels = g->selector; /* a ReplicationController's selector is a plain map */

    for (struct json_iterator i = json_iterate(labels); json_next(&i);)
        if (!has_same_label(g->judged, current, i.key))
            return false;
    for (struct json_iterator i = json_iterate(json_get(g->selector, "matchExpressions")); json_next(&i);)
        if (!has_same_label(g->judged, current, json_string_at(i.value, "key")))
            return false;
    return true;
}

static enum preconditions_verdict compare(const struct preconditions *g, const struct object *current)
{
    if (strcmp(g->judged->uid, current->uid) != 0)
        return PRECONDITIONS_REPLACED;
    if (current->resource_version[0] != '\0' && strcmp(g->judged->resource_version, current->resource_version) == 0)
        return PRECONDITIONS_HOLD; /* so that a large owner is not parsed for each of its dependents */

    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *before = object_tree(g->judged, d), *now = object_tree(current, d);
    const bool hold = has_same_fields("metadata.ownerReferences", before, now) &&
                      has_same_fields(g->fields, before, now) && has_same_labels(g, current);
    return hold ? PRECONDITIONS_HOLD : PRECONDITIONS_CHANGED;
}

enum preconditions_verdict preconditions_check(const struct preconditions *g, struct slice current,
                                               struct buf *ret_version)
{
    SCOPED(buf_release) struct buf reduced = {0};
    struct object *o = NULL;
    ASSERT(g->judged != NULL);

    if (g->reduce != NULL) {
        g->reduce(current, &reduced);
        current = buf_slice(&reduced);
    }
    const enum preconditions_verdict verdict =
        object_new(current, &o, NULL) == 0 ? compare(g, o) : PRECONDITIONS_CHANGED;
    if (verdict == PRECONDITIONS_HOLD && ret_version != NULL)
        buf_append_str(ret_version, o->resource_version);

    object_unref(o);
    return verdict;
}

bool preconditions_are_metadata(const struct preconditions *g)
{
    for (struct slice rest = slice_str(g->fields); rest.size > 0;)
        if (!slice_has_prefix(slice_cut(&rest, ' '), SLICE("metadata.")))
            return false;
    return true;
}
