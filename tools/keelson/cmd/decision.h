/* Produces the text of `keelson why`, without I/O. why.c calls it. */
#ifndef TOOLS_KEELSON_CMD_DECISION_H
#define TOOLS_KEELSON_CMD_DECISION_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

/* The event of the scheduler's last decision, out of a list of the pod's events; NULL: none. */
const struct json *decision_event(const struct json *pod, const struct json *events);

struct decision_facts {
    const struct json *pod;
    const struct json *event, *decision; /* each may be NULL */
    const struct json *volume_claims;    /* an array of the pod's PersistentVolumeClaims, while it has no node */
    const struct json *volume_nodes;     /* by claim, the one node of its volume: {"name", "exists", "ready"} */
};
void decision_print(const struct decision_facts *f, int64_t now_us, struct buf *out);
/* Prints the devices and consumers of a ResourceClaim. False if it is not allocated. */
bool decision_print_claim(const struct json *claim, struct buf *out);
bool decision_pod_uses(const struct json *pod, const struct json *claim);

#endif
