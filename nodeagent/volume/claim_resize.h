/* The node's part in the status of a PVC whose volume has grown. csi_steps.c and local_resize.c call this. `spec` is that
 * of the PersistentVolume. */
#ifndef NODEAGENT_VOLUME_CLAIM_RESIZE_H
#define NODEAGENT_VOLUME_CLAIM_RESIZE_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/client/client.h"

/* The volume is larger than the PVC's status says, and no resizer has kept the next step for itself. */
bool claim_resize_is_due(const struct json *claim, const struct json *spec);
/* Another node has completed the resize of a ReadWriteMany volume, which has `bytes` on this one (0: unknown). */
bool claim_resize_is_done_elsewhere(const struct json *claim, int64_t bytes);
int64_t claim_resize_bytes(const struct json *claim); /* the capacity in its status, or 0 */

/* The PVC's conditions without an earlier error of the node, and after a success without all that concern the resize. */
struct json *claim_resize_conditions(struct json_doc *d, const struct json *claim, bool succeeded);
struct json *claim_resize_finished(struct json_doc *d, const struct json *claim,
                                   const struct json *spec); /* a status */

/* Merges `status` into the PVC's. `state` is its allocatedResourceStatuses.storage; NULL removes that.
 * It fails if the PVC has changed, because a resizer may have begun the next expansion. */
void claim_resize_write(struct kube_client *client, struct kube_call *call, struct json_doc *d,
                        const struct json *claim, struct json *status, const char *state);

#endif
