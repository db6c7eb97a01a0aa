/* Finds devices of the Container Device Interface in spec files, and merges their edits. Pure. The helper
 * `nodeagent cdi` feeds it with the files of the node. */
#ifndef NODEAGENT_HOST_CDI_H
#define NODEAGENT_HOST_CDI_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

/* Zero-initialised, it wants no device. */
struct cdi_search {
    struct json_doc *doc;
    struct map wanted;  /* "vendor.com/class=name" → its best match so far */
    struct err problem; /* error in a file that may be why a device is missing */
};

void cdi_search_want(struct cdi_search *s, const char *name);
/* Adds a JSON or YAML spec. A device of a higher `priority` replaces one of a lower. Two of the same priority conflict,
 * and then neither counts. An invalid spec is ignored. */
void cdi_search_add(struct cdi_search *s, const char *file, struct slice text, int priority);
/* One valid `containerEdits` object, which lives until the release. ERR_NOT_FOUND names the missing devices. */
int cdi_search_result(struct cdi_search *s, struct json **ret, struct err *reterr);
void cdi_search_release(struct cdi_search *s);

#endif
