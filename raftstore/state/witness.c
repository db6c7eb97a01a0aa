/* The state machine of a witness; see witness.h. */
#include "common/base.h"

#include "raftstore/state/witness.h"

/* "witness": so a witness never accepts a snapshot with state, and no other member accepts a witness's. */
#define HASH 0x7769746e657373ull

static void apply(void *machine, uint64_t index, uint64_t term, struct slice data)
{
    (void)machine, (void)index, (void)term, (void)data;
}

static void *pin(void *machine) { return machine; }
static void unpin(void *machine, void *pinned) { (void)machine, (void)pinned; }

static int read_nothing(void *pinned, struct buf *out, bool *ret_last, struct err *reterr)
{
    (void)pinned, (void)out, (void)reterr;
    *ret_last = true;
    return 0;
}

static void *restore_begin(void *machine) { return machine; }

static int restore_piece(void *restore, struct slice piece, struct err *reterr)
{
    (void)restore;
    return err_set(reterr, ERR_CORRUPT, "received %zu bytes of state, but a witness holds none", piece.size);
}

static int restore_end(void *machine, void *restore, bool commit, struct err *reterr)
{
    (void)machine, (void)restore, (void)commit, (void)reterr;
    return 0;
}

static uint64_t hash(void *machine)
{
    (void)machine;
    return HASH;
}

struct machine witness_machine(struct witness *w, const struct machine_ops *of)
{
    w->ops = (struct machine_ops){
        .apply = apply,
        .pin = pin,
        .read = read_nothing,
        .unpin = unpin,
        .restore_begin = restore_begin,
        .restore_piece = restore_piece,
        .restore_hash = hash,
        .restore_end = restore_end,
        .entry_formats = of == NULL ? NULL : of->entry_formats,
        .hash = hash,
    };
    return (struct machine){&w->ops, w};
}
