/* Removes the directories of this node's local-path volumes, and then their finalizers. The only trigger is a
 * PersistentVolume that is being deleted and has no other finalizer. A volume that is missing from the API, or in
 * use, keeps its directory. It also reports whether a volume that an undo has restored has its data.
 * nodeagent.c owns this. */
#ifndef NODEAGENT_NODE_VOLUME_RECLAIM_H
#define NODEAGENT_NODE_VOLUME_RECLAIM_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/encoding/json.h"
#include "common/kube/client/client.h"
#include "nodeagent/worker/events.h"

#define VOLUME_RECLAIM_RETRY_MS 30000 /* after a failure */

/* Pure. Returns the directory to remove for this PersistentVolume, or NULL if there is none or it is too early. Its
 * last component is the volume's name. */
const char *volume_reclaim_directory(const struct json *volume);

struct volume_reclaim;

struct volume_reclaim_options {
    struct env *env;
    struct kube_client *client;
    struct events *events;
    const char *node;       /* its name */
    const char *root;       /* the agent's directory */
    const char *directory;  /* holds this node's volumes; nothing outside it is removed */
    const char *volumes_id; /* see HOST_VOLUMES_ID_ANNOTATION */
}; /* texts are copied */

struct volume_reclaim *volume_reclaim_new(const struct volume_reclaim_options *o);
/* True while the kept data of a deleted volume is being removed, or may soon be for lack of space. */
bool volume_reclaim_frees_space(const struct volume_reclaim *r);
void volume_reclaim_close(struct volume_reclaim *r, void (*closed)(void *arg),
                          void *arg); /* the next agent continues a removal */

#endif
