/* Removes the folders of volumes that were made for claims on this node (provisioner local-path), and then says so by
 * taking the volume's finalizer away. The only sign for that is the volume itself, being deleted, with nothing else
 * that holds it: a volume that is merely missing, or in use, keeps its folder. */
#ifndef NODEAGENT_NODE_VOLUME_RECLAIM_H
#define NODEAGENT_NODE_VOLUME_RECLAIM_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/encoding/json.h"
#include "common/kube/client/client.h"
#include "nodeagent/worker/events.h"

#define VOLUME_RECLAIM_RETRY_MS 30000 /* after a failure */

/* Pure: the folder that is to go with this PersistentVolume; NULL: none, or not now. Its last part is the volume's
 * name. */
const char *volume_reclaim_folder(const struct json *volume);

struct volume_reclaim;

struct volume_reclaim_options {
    struct env *env;
    struct kube_client *client;
    struct events *events;
    const char *node;   /* its name */
    const char *root;   /* the agent's folder */
    const char *folder; /* of this node's volumes: nothing else is removed */
    const char *self;   /* this program, for its helpers (host.h) */
}; /* texts are copied */

struct volume_reclaim *volume_reclaim_new(const struct volume_reclaim_options *o);
void volume_reclaim_close(struct volume_reclaim *r, void (*closed)(void *arg),
                          void *arg); /* what it removes just now goes on */

#endif
