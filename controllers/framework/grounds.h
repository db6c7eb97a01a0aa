/* The parts of a cached object on which a decision rests. The executor compares them with the object at the server,
 * so that a stale cache deletes nothing, and an unrelated change prevents nothing. */
#ifndef CONTROLLERS_FRAMEWORK_GROUNDS_H
#define CONTROLLERS_FRAMEWORK_GROUNDS_H

#include "common/base.h"
#include "common/kube/object.h"

struct grounds {
    struct object *judged;       /* a reference; NULL: there are no grounds */
    const char *fields;          /* paths, separated by spaces. The owner references always count */
    const struct json *selector; /* the labels that it names count too; may be NULL */
    void (*reduce)(struct slice json, struct buf *out); /* the cache's reduction; may be NULL */
};

enum grounds_verdict {
    GROUNDS_HOLD,
    GROUNDS_CHANGED,  /* also if `current` is unreadable */
    GROUNDS_REPLACED, /* another object has its name */
};

/* `current` is the server's JSON. With GROUNDS_HOLD, its resourceVersion is appended to `ret_version`, if given. */
enum grounds_verdict grounds_check(const struct grounds *g, struct slice current, struct buf *ret_version);
bool grounds_are_metadata(const struct grounds *g); /* true: `current` needs no more than the metadata */

#endif
