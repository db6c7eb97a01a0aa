/* The state machine of a witness, which raftstore.c gives to the driver. It ignores every entry. Its snapshots are
 * empty, and only mark where its log is truncated (consensus/driver_witness.c). */
#ifndef RAFTSTORE_WITNESS_H
#define RAFTSTORE_WITNESS_H

#include "common/base.h"
#include "raftstore/state/machine.h"

struct witness {
    struct machine_ops ops;
};

/* `w` must outlive it. `of` is the other members' state machine, whose entries a witness may have to send them;
 * NULL: it sends none. */
struct machine witness_machine(struct witness *w, const struct machine_ops *of);

#endif
