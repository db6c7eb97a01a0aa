/* An entry of the replicated log. The log stores it, and consensus passes it between members. */
#ifndef RAFTSTORE_LOG_ENTRY_H
#define RAFTSTORE_LOG_ENTRY_H

#include "common/base.h"
#include "common/buf.h"

enum entry_kind { ENTRY_COMMAND = 1, ENTRY_BARRIER = 2, ENTRY_CHANGE = 3 }; /* barrier: the leader's own no-op */

struct entry {
    uint64_t term;
    enum entry_kind kind;
    struct bytes *data; /* referenced */
};

#endif
