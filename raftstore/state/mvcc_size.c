/* Tells the size of the current data from that of the history, for the server's budgets.
 *
 * Each version of the history stands for the bytes that a compaction past it frees. Each chunk of the history has the
 * sum of those bytes since the beginning, so no question needs a pass over the history. */
#include "common/base.h"

#include "raftstore/state/mvcc_internal.h"

static uint64_t freed_bytes(const struct version *v, enum mvcc_measure by)
{
    const struct version *older = version_older(v);
    const uint64_t replaced = older != NULL && version_live(older) ? version_size(older, by) : 0;
    return replaced + (version_live(v) ? 0 : version_size(v, by));
}

void size_follow(struct mvcc *m, const struct version *v)
{
    struct history_chunk *chunk = m->history.chunks[m->history.chunk_count - 1];

    for (enum mvcc_measure by = 0; by < MVCC_MEASURES; by++) {
        const uint64_t freed = freed_bytes(v, by);
        m->size[by].data_bytes += version_size(v, by) - freed; /* unsigned, so it may also shrink */
        m->size[by].replaced_bytes += freed;
        chunk->replaced_bytes[by] = m->size[by].replaced_bytes;
    }
}

/* The sum before `revision`, which is not compacted. It counts backwards, because earlier versions may be freed. */
static uint64_t replaced_before(const struct mvcc *m, enum mvcc_measure by, int64_t revision)
{
    const struct history *h = &m->history;
    const uint64_t at = history_find(h, revision), chunk = at / HISTORY_CHUNK_ITEMS;
    if (at == h->end)
        return m->size[by].replaced_bytes;

    uint64_t bytes = h->chunks[chunk - h->first / HISTORY_CHUNK_ITEMS]->replaced_bytes[by];
    for (uint64_t i = at; i < MIN(h->end, (chunk + 1) * HISTORY_CHUNK_ITEMS); i++)
        bytes -= freed_bytes(history_at(h, i), by);
    return bytes;
}

void size_compacted(struct mvcc *m)
{
    const int64_t kept = m->compact_revision + (m->compact_revision == m->revision);
    for (enum mvcc_measure by = 0; by < MVCC_MEASURES; by++)
        m->size[by].compacted_bytes = replaced_before(m, by, kept);
}

uint64_t mvcc_data_bytes(const struct mvcc *m, enum mvcc_measure by)
{
    return m->size[by].data_bytes + m->tree.node_bytes;
}

uint64_t mvcc_history_bytes(const struct mvcc *m, enum mvcc_measure by, int64_t from)
{
    const struct mvcc_size *s = &m->size[by];
    return s->replaced_bytes - (from <= m->compact_revision ? s->compacted_bytes : replaced_before(m, by, from));
}

uint64_t mvcc_hold_bytes(const struct mvcc *m, const struct mvcc_hold *hold)
{
    const uint64_t compacted_bytes = m->size[MVCC_HELD].compacted_bytes;
    return compacted_bytes - MIN(compacted_bytes, hold->replaced_bytes);
}

int64_t mvcc_revision_leaving(const struct mvcc *m, enum mvcc_measure by, uint64_t history_bytes)
{
    int64_t low = m->compact_revision, high = m->revision;
    while (low < high) {
        const int64_t middle = low + (high - low) / 2;
        if (mvcc_history_bytes(m, by, middle) > history_bytes)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint64_t mvcc_heap_bytes(const struct mvcc *m) { return m->overflow.heap_bytes; }
uint64_t mvcc_overflow_bytes(const struct mvcc *m) { return m->overflow.count * OVERFLOW_BLOCK_BYTES; }
void mvcc_set_overflow(struct mvcc *m, const struct overflow_source *source) { m->overflow.source = source; }
