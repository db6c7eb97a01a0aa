/* What a member has stored durably, read from the bytes of its simulated disk and not from what its log reports. */
#include "common/base.h"

#include "tests/sim/sim.h"

#include "common/mem.h"
#include "raftstore/log/wal_segment.h"

static void take_record(struct stored *d, const struct wal_record *r)
{
    if (!r->is_entry) {
        d->term = r->term;
        d->vote = r->vote;
        return;
    }
    if (r->index >= d->capacity) {
        d->capacity = (size_t)r->index * 2;
        d->terms = mem_realloc(d->terms, d->capacity * sizeof *d->terms);
    }
    d->terms[r->index] = r->term;
    d->base = MIN(d->base, r->index - 1);
    d->last = r->index;
}

static void take_header(struct stored *d, const struct wal_header *h)
{
    if (d->offset == 0 || h->reset)
        d->base = h->first_index - 1;
    d->last = h->first_index - 1;
    d->term = h->term;
    d->vote = h->vote;
    d->segment = h->number;
    d->nonce = h->nonce;
    d->offset = WAL_BLOCK_BYTES;
}

static void read_file(void *node, const char *name)
{
    struct sim_node *n = node;
    struct stored *d = &n->durable;
    struct wal_header header;
    struct wal_batch_info batch;
    struct wal_record record;
    uint64_t number, term;
    const struct slice bytes = fake_disk_durable(&n->disk, name);
    if (name[0] == 's' && snapfile_parse_name(name, &number, &term) &&
        bytes.size == fake_disk_bytes(&n->disk, name)->size)
        d->snapshot = MAX(d->snapshot, number);
    if (!wal_segment_number(name, &number) || bytes.size < WAL_BLOCK_BYTES)
        return;
    if ((d->offset == 0 || number > d->segment) && wal_header_decode(bytes.data, &header, NULL) == 1)
        take_header(d, &header);
    while (d->offset != 0 && number == d->segment && d->offset < bytes.size &&
           wal_batch_decode(slice_from(bytes, (size_t)d->offset), d->nonce, &batch)) {
        while (wal_record_next(&batch.records, &record) == 1)
            take_record(d, &record);
        d->offset += batch.padded_bytes;
    }
}

void stored_follow(struct sim_node *n, const struct disk_job *job)
{
    if (job->kind == DISK_RENAME || job->kind == DISK_WRITE)
        read_file(n, job->kind == DISK_RENAME ? job->to : job->name);
}

void stored_read(struct sim_node *n)
{
    struct stored *d = &n->durable;
    *d = (struct stored){
        .terms = d->terms, .capacity = d->capacity, .forgotten = d->forgotten, .forgotten_term = d->forgotten_term};
    (void)disk_list(&n->env.disk, read_file, n, NULL); /* in the order of their names, and it cannot fail */
}

bool stored_holds(const struct sim_node *n, uint64_t index, uint64_t term)
{
    const struct stored *d = &n->durable;
    return index <= d->snapshot || (index > d->base && index <= d->last && (term == 0 || d->terms[index] == term));
}
