/* The verdict of a rehearsal: what a move to keelson would do to a cluster, and whether that is safe. Pure. */
#ifndef TOOLS_KEELSON_REHEARSAL_FINDINGS_H
#define TOOLS_KEELSON_REHEARSAL_FINDINGS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

enum finding {
    FINDING_REFUSED,
    FINDING_DROPPED,
    FINDING_DISRUPTED,
    FINDING_CHANGED, /* this and the following are safe */
    FINDING_UNCHECKED,
    FINDING_SORTS,
};

struct findings {
    struct json_doc *doc;
    struct json *sorts[FINDING_SORTS]; /* each maps a reason to "count" and "examples" */
};

/* Starts with what `rsctl snapshot survey` has found. All memory is in `d`. */
void findings_init(struct findings *f, struct json_doc *d, const struct json *survey);
void findings_add(struct findings *f, enum finding sort, const char *reason, struct slice example);
bool findings_are_safe(const struct findings *f);
void findings_print(const struct findings *f, struct buf *out);

/* comparison.c: adds what keelson has done to a copy. The maps hold its objects by UID, with their kind and apiVersion. */
void findings_compare(struct findings *f, const struct map *before, const struct map *after);

#endif
