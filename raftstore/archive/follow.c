/* Tells trials from the cluster by their last files; see follow.h. */
#include "common/base.h"
#include "raftstore/archive/follow.h"

#include "raftstore/archive/timeline.h"

/* A trial may take over at any time, so its record cannot say it. */
static bool ends_as_trial(const struct archive *a, const char *cluster)
{
    const struct archive_entry *last = NULL;
    for (const struct archive_entry *e = a->index.entries; e < a->index.entries + a->index.total; e++)
        if (strcmp(e->cluster, cluster) == 0 &&
            (last == NULL || e->last > last->last || (e->last == last->last && e->after > last->after)))
            last = e;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *head = NULL;
    if (last != NULL) /* the readers of a damaged file name it */
        (void)archive_file_head(&a->index, last, &a->key, d, &head, NULL);
    return json_bool_at(head, "trial", false);
}

static bool mark_trials(struct archive *a, const char *own)
{
    bool has_trial = false;
    for (size_t i = 0; i < a->index.timeline_count; i++) {
        struct archive_timeline *t = &a->index.timelines[i];
        t->is_trial =
            t->parent[0] != '\0' && (own == NULL || strcmp(t->cluster, own) != 0) && ends_as_trial(a, t->cluster);
        has_trial |= t->is_trial;
    }
    return has_trial;
}

/* The count bounds the walk, because edited records can form a cycle. */
static const char *original_of(const struct archive_index *x, const char *cluster)
{
    for (size_t i = 0; i < x->timeline_count; i++) {
        const struct archive_timeline *t = archive_timeline_of(x, cluster);
        if (t != NULL && t->is_trial)
            cluster = t->parent;
    }
    return cluster;
}

bool archive_follow(struct archive *a, const char *own)
{
    struct archive_index *x = &a->index;
    ASSERT(own != NULL || x->count > 0);

    const bool has_trial = mark_trials(a, own);
    if (has_trial)
        archive_index_order(x, own != NULL ? own : original_of(x, archive_index_newest(x)->cluster));
    archive_index_follow(x);
    if (own != NULL || x->count > 0)
        return has_trial;

    for (size_t i = 0; i < x->timeline_count; i++) /* the directory has nothing else */
        x->timelines[i].is_trial = false;
    archive_index_order(x, NULL);
    return false;
}
