/* Static pods, which the node runs without the API server: from a directory, from a URL, and from POST /pods. Each
 * has a mirror pod in the API with a different UID. Deleting the mirror does not stop the pod, and the mirror is
 * re-created. nodeagent.c owns this. */
#ifndef NODEAGENT_NODE_STATIC_PODS_H
#define NODEAGENT_NODE_STATIC_PODS_H

#include "common/base.h"
#include "common/err.h"
#include "common/kube/object.h"

struct nodeagent;
struct static_pods;

struct static_pods_options {
    struct nodeagent *agent;
    const char *directory;                     /* copied, like `url`; NULL: `manifests` below the agent's root */
    const char *url;                           /* NULL: none */
    unsigned directory_every_ms, url_every_ms; /* intervals between reads */
};

/* Reads the directories immediately, so that their pods run before the API server is reachable. */
struct static_pods *static_pods_new(const struct static_pods_options *o);
/* Every source has been read once, so any other pod on the node is an orphan. */
bool static_pods_known(const struct static_pods *s);
/* True if this pod of an earlier agent may belong to a manifest that cannot be read. agent_pods_known is then called
 * again after the next read. */
bool static_pods_keep_orphan(struct static_pods *s, struct slice uid);

bool static_pods_is_mirror(const struct object *pod);
void static_pods_seen(struct static_pods *s,
                      const char *key);           /* the API's pod with that key was added, changed or deleted */
void static_pods_seen_all(struct static_pods *s); /* the API's pods have been listed */
void static_pods_ended(struct static_pods *s, const char *uid); /* the pod is completely removed */

/* A posted pod is stored on disk, and stays until a client deletes it. ERR_BAD_REQUEST, ERR_INVALID, ERR_NOT_FOUND. */
int static_pods_post(struct static_pods *s, struct slice manifest, struct err *reterr);
int static_pods_take_back(struct static_pods *s, struct slice key,
                          struct err *reterr); /* "namespace/name" as in the manifest */

void static_pods_close(struct static_pods *s, void (*closed)(void *arg), void *arg); /* the pods keep running */
void static_pods_free(struct static_pods *s); /* after the agent's client is closed; NULL is fine */

#endif
