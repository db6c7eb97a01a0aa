/* Chooses the base before which an archive's files go; see expiry.h. */
#include "common/base.h"
#include "raftstore/archive/expiry.h"

#include "raftstore/archive/timeline.h"

/* The files of an unrelated cluster that this host had before go with the first of ours. They do not count toward the
 * size limit, so that limit leaves them alone. Abandoned files go with the last ones before the restore. */
bool archive_expiry_takes(const struct archive_expiry *expiry, const struct archive_index *x, size_t position)
{
    const struct archive_entry *e = &x->entries[position];
    if (expiry->base == NULL)
        return false;

    const bool is_abandoned = e->is_related && archive_timeline_bridge(x, e->last) > e->last;
    if (position >= x->count && !is_abandoned)
        return expiry->cause == ARCHIVE_BY_AGE || expiry->cause == ARCHIVE_BY_SPACE;
    return e->after < expiry->base->last && e->last <= expiry->base->last;
}

/* An empty file counts as one byte, so that 0 means no file. */
static uint64_t freed_bytes(const struct archive_expiry *expiry, const struct archive_index *x)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < x->total; i++)
        if (archive_expiry_takes(expiry, x, i))
            bytes += MAX(x->entries[i].bytes, (uint64_t)1);
    return bytes;
}

static struct archive_expiry for_space(const struct archive_index *x, const struct archive_demand *demand)
{
    for (size_t i = 0; i < x->count; i++) {
        const struct archive_expiry expiry = {&x->entries[i], ARCHIVE_BY_SPACE};
        if (expiry.base->is_base && expiry.base->last <= demand->copied &&
            freed_bytes(&expiry, x) >= demand->missing_bytes)
            return expiry;
    }
    return (struct archive_expiry){0};
}

static struct archive_expiry for_limits(const struct archive_index *x, const struct archive_demand *demand)
{
    const int64_t by_age = archive_expired_before(x, &(struct archive_limits){demand->limits.keep_ms, UINT64_MAX});
    const int64_t by_both = archive_expired_before(x, &demand->limits);
    const struct archive_limits backlog = {INT64_MAX, 2 * MIN(demand->limits.bytes_max, UINT64_MAX / 2)};
    const int64_t by_backlog = archive_expired_before(x, &backlog);

    struct archive_expiry expiry = {0};
    for (size_t i = 0; i < x->count; i++) {
        const struct archive_entry *e = &x->entries[i];
        if (e->is_base && e->last <= MIN(by_both, demand->copied))
            expiry = (struct archive_expiry){e, e->last > by_age ? ARCHIVE_BY_SIZE : ARCHIVE_BY_AGE};
        else if (e->is_base && e->last <= by_backlog)
            expiry = (struct archive_expiry){e, ARCHIVE_BY_BACKLOG};
    }
    return freed_bytes(&expiry, x) > 0 ? expiry : (struct archive_expiry){0};
}

struct archive_expiry archive_expiry_decide(const struct archive_index *x, const struct archive_demand *demand)
{
    const struct archive_expiry expiry = demand->missing_bytes > 0 ? for_space(x, demand) : for_limits(x, demand);
    if (expiry.base != NULL) {
        ASSERT(expiry.base->is_base);
        ASSERT(IMPLIES(expiry.base->last > demand->copied, expiry.cause == ARCHIVE_BY_BACKLOG));
    }
    return expiry;
}
