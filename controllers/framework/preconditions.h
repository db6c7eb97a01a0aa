/* The parts of a cached object on which a decision rests. The executor compares them with the object at the server,
 * so that a stale cache deletes nothing, and an unrelated change prevents nothing. */
#ifndef CONTROLLERS_FRAMEWORK_PRECONDITIONS_H
#define CONTROLLERS_FRAMEWORK_PRECONDITIONS_H

#include "common/base.h"
#include "common/kube/object.h"

struct preconditions {
    struct object *judged;       /* a reference; NULL: there are no preconditions */
    const char *fields;          /* paths, separated by spaces. The owner references always count */
    const struct json *selector; /* the labels that it names count too; may be NULL */
    void (*reduce)(struct slice json, struct buf *out); /* the cache's reduction; may be NULL */
};

enum preconditions_verdict {
    PRECONDITIONS_HOLD,
    PRECONDITIONS_CHANGED,  /* also if `current` is unreadable */
    PRECONDITIONS_REPLACED, /* another object has its name */
};

/* `current` is the server's JSON. With PRECONDITIONS_HOLD, its resourceVersion is appended to `ret_version`, if given. */
enum preconditions_verdict preconditions_check(const struct preconditions *g, struct slice current,
                                               struct buf *ret_version);
bool preconditions_are_metadata(const struct preconditions *g); /* true: `current` needs no more than the metadata */

#endif
