/* Keeps the data of deleted local-path volumes, so that a deletion can be undone. node/volume_reclaim.c calls this.
 * It only decides. The requests and responses are those of the helper `volumes` (host_volumes.h).
 *
 *   VOLUMES/NAME ──deleted──▶ VOLUMES/.deleted/EXPIRY-NAME ──expired, or the disk stays short──▶ .deleted/0-NAME ──▶ removed
 *        ▲                             │
 *        └── the PersistentVolume exists again
 *
 * The names are the only state on disk. Data that has the last name may be incomplete, so it never comes back. */
#ifndef NODEAGENT_VOLUME_DELETED_VOLUMES_H
#define NODEAGENT_VOLUME_DELETED_VOLUMES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/env/steady_clock.h"
#include "common/err.h"
#include "common/kube/archive_api.h"
#include "common/map.h"
#include "common/shortage.h"

#define DELETED_VOLUMES_FREE_PERCENT 12     /* below which they give way: just before pods are evicted */
#define DELETED_VOLUMES_EVICTION_PERCENT 10 /* the default of nodefs.available; getting above it is a relief too */

/* The owner sets the first group of members, which are borrowed, and zeroes the rest. */
struct deleted_volumes {
    struct clock *clock;
    bool (*has_failed)(void *arg, const char *entry); /* so that another entry is chosen */
    void *arg;

    struct steady_clock steady;
    struct shortage shortage;
    struct map sizes; /* entry → struct deleted_size, during a shortage */
};

struct deleted_size {
    uint64_t bytes, inodes;
};

struct deleted_step {
    enum {
        DELETED_NONE,    /* no data is kept */
        DELETED_KEEP,    /* all of it stays */
        DELETED_MEASURE, /* the disk is short: call deleted_volumes_measured for `entry` */
        DELETED_WAIT,    /* some data goes if the shortage lasts */
        DELETED_EXPIRED, /* call deleted_volume_doom for `entry` */
        DELETED_EARLY,   /* likewise, for lack of space */
        DELETED_DOOMED,  /* remove `entry` */
    } action;
    char entry[256]; /* in DELETED_VOLUMES */
};

/* Returns the request that moves the volume's directory. */
struct json *deleted_volume_keep(struct deleted_volumes *v, const char *name, int64_t keep_s, struct json_doc *d);
/* Chooses the next step from the response to a survey. */
struct deleted_step deleted_volumes_sweep(struct deleted_volumes *v, const struct json *survey);
void deleted_volumes_measured(struct deleted_volumes *v, const char *entry, struct deleted_size size);
/* Returns the request that renames the entry to 0-NAME. `is_wanted` comes from a fresh read. */
struct json *deleted_volume_doom(struct deleted_volumes *v, const char *entry, bool is_wanted, struct json_doc *d);
static inline const char *deleted_volume_name(const char *entry) { return strchr(entry, '-') + 1; }
void deleted_volumes_release(struct deleted_volumes *v);

#endif
