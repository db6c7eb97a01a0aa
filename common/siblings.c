/* Lays out the memory of sibling processes, and implements its boards, reports and outboxes. */
#include "common/base.h"

#include "common/map.h"
#include "common/siblings.h"

#include <stdatomic.h>

#define CACHE_LINE_BYTES 64

/* A report is written to the slot that readers do not use, and `published` then selects that slot. */
struct report {
    _Atomic uint64_t published, request;
    _Atomic size_t size[2];
};

struct process_memory {
    _Alignas(CACHE_LINE_BYTES) struct report report;
    /* The outbox is a ring of messages, each after its size. One word has the ring's start, in its upper half, and the
     * used bytes, so that the sender can rewind an empty ring. Only the pages of a backlog then become resident. */
    _Alignas(CACHE_LINE_BYTES) _Atomic uint64_t extent;
    _Alignas(CACHE_LINE_BYTES) char pages[SIBLINGS_BOARDS_MAX][BOARD_PAGE_BYTES];
    char reports[2][SIBLINGS_REPORT_BYTES_MAX];
    char outbox[SIBLINGS_OUTBOX_BYTES];
};

struct siblings_memory {
    _Atomic uint32_t exited; /* a bit for each process */
    _Atomic size_t spares;
    _Atomic uint64_t requests;
    _Atomic uint64_t board_names[SIBLINGS_BOARDS_MAX]; /* hashes; 0: unused */
    struct process_memory processes[];
};

_Static_assert(ATOMIC_LLONG_LOCK_FREE == 2, "the locks of emulated atomics would be private to each process");

size_t siblings_bytes(size_t count) { return sizeof(struct siblings_memory) + count * sizeof(struct process_memory); }

static struct process_memory *memory_of(const struct siblings *s, size_t process)
{
    ASSERT(process < s->count);
    return &s->memory->processes[process];
}

void siblings_mark_exited(struct siblings *s, size_t process) { atomic_fetch_or(&s->memory->exited, 1U << process); }

bool siblings_has_exited(const struct siblings *s, size_t process)
{
    return (atomic_load(&s->memory->exited) >> process & 1U) != 0;
}

void siblings_set_serving(struct siblings *s, size_t count)
{
    ASSERT(s->own == 0 && count >= 1 && count <= s->count);
    atomic_store(&s->memory->spares, s->count - count);
}

size_t siblings_serving(const struct siblings *s) { return s->count - atomic_load(&s->memory->spares); }

/* --- boards --- */

const struct board *siblings_board(struct siblings *s, const char *name)
{
    if (s == NULL)
        return NULL;
    const uint64_t hash = hash_bytes(slice_str(name)) | 1U;
    for (size_t i = 0; i < SIBLINGS_BOARDS_MAX; i++) {
        uint64_t found = 0;
        if (atomic_compare_exchange_strong(&s->memory->board_names[i], &found, hash) || found == hash) {
            s->boards[i] = (struct board){s, i};
            return &s->boards[i];
        }
    }
    PANIC("no board is left for %s", name);
}

void *board_own(const struct board *b) { return memory_of(b->siblings, b->siblings->own)->pages[b->index]; }

const void *board_next(const struct board *b, size_t *at)
{
    while (b != NULL && *at < b->siblings->count) {
        const size_t process = (*at)++;
        if (process != b->siblings->own && !siblings_has_exited(b->siblings, process))
            return memory_of(b->siblings, process)->pages[b->index];
    }
    return NULL;
}

/* --- reports --- */

uint64_t siblings_request_reports(struct siblings *s)
{
    const uint64_t request = atomic_fetch_add(&s->memory->requests, 1) + 1;
    for (size_t process = 0; process < s->count; process++)
        if (process != s->own)
            s->wake(s->impl, process);
    return request;
}

bool siblings_has_reported(const struct siblings *s, size_t process, uint64_t request)
{
    return atomic_load(&memory_of(s, process)->report.request) >= request;
}

uint64_t siblings_report_due(const struct siblings *s)
{
    const uint64_t request = atomic_load(&s->memory->requests);
    return siblings_has_reported(s, s->own, request) ? 0 : request;
}

void siblings_publish(struct siblings *s, uint64_t request, struct slice text)
{
    struct process_memory *m = memory_of(s, s->own);
    const size_t slot = (atomic_load(&m->report.published) + 1) % 2;
    if (text.size > SIBLINGS_REPORT_BYTES_MAX) {
        const char *end = memrchr(text.data, '\n', SIBLINGS_REPORT_BYTES_MAX);
        text.size = end == NULL ? 0 : (size_t)(end - text.data) + 1;
    }
    atomic_thread_fence(memory_order_release); /* a reader that sees these bytes also sees the previous `published` */
    if (text.size > 0)
        memcpy(m->reports[slot], text.data, text.size);
    atomic_store(&m->report.size[slot], text.size);
    atomic_fetch_add(&m->report.published, 1);
    atomic_store(&m->report.request, request);
}

bool siblings_read_report(const struct siblings *s, size_t process, struct buf *out)
{
    struct process_memory *m = memory_of(s, process);
    const uint64_t published = atomic_load(&m->report.published);
    buf_reset(out);
    buf_append(out, m->reports[published % 2], atomic_load(&m->report.size[published % 2]));
    atomic_thread_fence(memory_order_acquire);
    return atomic_load(&m->report.published) == published;
}

/* --- outboxes --- */

static size_t start_of(uint64_t extent) { return (size_t)(extent >> 32); }
static size_t used_of(uint64_t extent) { return (size_t)(extent & UINT32_MAX); }

static void ring_put(char *ring, size_t at, struct slice bytes)
{
    at %= SIBLINGS_OUTBOX_BYTES;
    const size_t before_end = MIN(bytes.size, SIBLINGS_OUTBOX_BYTES - at);
    memcpy(ring + at, bytes.data, before_end);
    memcpy(ring, bytes.data + before_end, bytes.size - before_end);
}

static void ring_get(const char *ring, size_t at, size_t size, struct buf *out)
{
    at %= SIBLINGS_OUTBOX_BYTES;
    const size_t before_end = MIN(size, SIBLINGS_OUTBOX_BYTES - at);
    buf_reset(out);
    buf_append(out, ring + at, before_end);
    buf_append(out, ring, size - before_end);
}

bool siblings_send(struct siblings *s, struct slice message)
{
    struct process_memory *m = memory_of(s, s->own);
    const uint32_t size = (uint32_t)message.size;
    uint64_t extent = atomic_load(&m->extent);
    ASSERT(s->own > 0 && message.data != NULL);
    if (sizeof size + message.size > SIBLINGS_OUTBOX_BYTES - used_of(extent))
        return false;
    if (used_of(extent) == 0) { /* the receiver writes only while there is a message */
        extent = 0;
        atomic_store(&m->extent, extent);
    }
    const size_t end = start_of(extent) + used_of(extent); /* the receiver does not move it */
    ring_put(m->outbox, end, slice_of(&size, sizeof size));
    ring_put(m->outbox, end + sizeof size, message);
    if (used_of(atomic_fetch_add(&m->extent, sizeof size + size)) == 0)
        s->wake(s->impl, 0);
    return true;
}

bool siblings_receive(struct siblings *s, size_t process, struct buf *out)
{
    struct process_memory *m = memory_of(s, process);
    const uint64_t extent = atomic_load(&m->extent);
    uint32_t size;
    ASSERT(s->own == 0);
    if (used_of(extent) == 0)
        return false;
    ring_get(m->outbox, start_of(extent), sizeof size, out);
    memcpy(&size, out->data, sizeof size);
    const size_t taken = sizeof size + size;
    ASSERT(taken <= used_of(extent));
    ring_get(m->outbox, start_of(extent) + sizeof size, size, out);
    const uint64_t start = (start_of(extent) + taken) % SIBLINGS_OUTBOX_BYTES;
    atomic_fetch_add(&m->extent, ((start - start_of(extent)) << 32) - taken); /* modulo 2^64 */
    return true;
}
