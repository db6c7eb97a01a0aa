/* Counts how much of one resource each of a server's processes uses, in all and for each holder, on a board
 * (siblings.h). Pure. With a NULL board nothing is counted, and nothing is used elsewhere.
 *
 * To keep a limit, add first, then read the others, and subtract again if the sum is too large. Of two processes that
 * race for the last unit, at least one then sees the other. */
#ifndef COMMON_LEDGER_H
#define COMMON_LEDGER_H

#include "common/base.h"

struct board;

/* The sum of a process must stay between 0 and 2^32. */
void ledger_add(const struct board *b, struct slice holder, int64_t amount);
size_t ledger_used_elsewhere(const struct board *b);
/* Never too small. It is too large only if the holder's two counters, of 4096 each, both have other holders too. */
size_t ledger_held_elsewhere(const struct board *b, struct slice holder);

#endif
