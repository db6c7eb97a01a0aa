/* Keeps a running member's roster (log/roster.h) on its disk. raftstore.c calls it. */
#ifndef RAFTSTORE_FOUNDING_H
#define RAFTSTORE_FOUNDING_H

#include "common/base.h"
#include "raftstore/consensus/driver.h"
#include "raftstore/log/identity.h"

struct founding {
    struct env *env;
    void (*saved)(struct founding *f, int status, const struct err *why); /* after each write of the file */

    struct roster roster, writing, durable;
    struct file_save save;
    struct timer retry;
    bool adopts; /* the log is older than the roster */
    bool saving, changed;
};

void founding_init(struct founding *f, struct env *env,
                   void (*on_saved)(struct founding *f, int status, const struct err *why));
/* Logs a failed write, and repeats it after a pause, unless founding_stop comes first. */
void founding_save_later(struct founding *f, const struct err *why);
void founding_stop(struct founding *f);

/* Before the log is opened: loads the roster, and sets the first configuration in `o`. `flags` has the members of the
 * command line, or none unless this member starts as a founder. ERR_IO. */
int founding_load(struct founding *f, const struct configuration *flags, struct driver_options *o, struct err *reterr);
/* After the log is opened: saves a new roster. No peer may learn its mark before founding_is_durable. */
void founding_begin(struct founding *f, const struct configuration *flags, const struct driver *d);
bool founding_is_durable(const struct founding *f);
void founding_see(struct founding *f, uint64_t member, uint32_t mark, const struct driver *d);
/* `member` remembers another log of ours. True: it is left over from an earlier restore with the same cluster ID, and
 * proves no loss. Never true for a cluster's only member, which would go on alone beside the cluster that it left. */
bool founding_is_stranger(const struct founding *f, uint64_t member, const struct driver *d);
/* False: `member` is a founder that a crash would make us forget, so its messages must not count yet. */
bool founding_remembers(const struct founding *f, uint64_t member);

#endif
