/* Reads across the files of an archive: the changes between two revisions of the history, and all keys at a
 * revision. The calls block. Nothing is skipped in silence: a gap is an error, or the caller is told of it. */
#ifndef RAFTSTORE_ARCHIVE_SCAN_H
#define RAFTSTORE_ARCHIVE_SCAN_H

#include "common/base.h"
#include "common/map.h"
#include "raftstore/archive/file.h"

struct archive {
    struct archive_index index;
    struct archive_key key;
    /* Names a damaged file whose changes another file has supplied. May be NULL. */
    void (*on_damage)(const struct err *why);
};

struct archive_scan {
    int64_t position; /* all changes up to this revision have been passed; the caller sets where to begin */
    int64_t until;    /* the last revision wanted; the scan also ends with the archive */
    /* `head` is that of the change's file. False ends the scan after this revision. */
    bool (*on_change)(struct archive_scan *s, const struct change *c, struct slice head);
    /* The revisions above `position` up to `last` are missing. NULL: that is the scan's error. */
    void (*on_gap)(struct archive_scan *s, int64_t last, const struct err *why);
    bool omits_values; /* the caller needs no whole values, so differences are passed as they are */
};

/* ERR_COMPACTED: revisions are missing. Or the error of a file. */
int archive_scan(const struct archive *a, struct archive_scan *s, struct err *reterr);

/* The keys of a span at one revision. Its memory is that of these keys, however long the archive is. */
struct archive_state {
    struct map versions; /* key → struct kv with its bytes */
    int64_t revision;    /* 0: nothing is loaded */
};

/* Zero-initialised at first. A later call with the same span continues from the loaded revision if it can. The revision
 * may be on an abandoned timeline. Errors as above, or ERR_FUTURE_REVISION: it is after the end of its timeline. */
int archive_state_load(const struct archive *a, const struct kv_span *span, int64_t revision, struct archive_state *s,
                       struct err *reterr);
void archive_state_release(struct archive_state *s);

#endif
