/* Pods that this node runs without being told to by the API: from a folder, from a URL, and those that were sent to the
 * agent. The API shows a mirror of each, which has another uid; deleting it ends nothing, and it comes back. */
#ifndef NODEAGENT_NODE_STATIC_PODS_H
#define NODEAGENT_NODE_STATIC_PODS_H

#include "common/base.h"
#include "common/err.h"
#include "common/kube/object.h"

struct nodeagent;
struct static_pods;

struct static_pods_options {
    struct nodeagent *agent;
    const char *folder;                     /* copied, like `url`; NULL: `manifests` below the agent's root */
    const char *url;                        /* NULL: none */
    unsigned folder_every_ms, url_every_ms; /* how often they are read again */
};

/* Folders are read at once, so that their pods go on before the API is heard of. */
struct static_pods *static_pods_new(const struct static_pods_options *o);
/* Every source has answered once: what else is found on the node is nobody's. */
bool static_pods_known(const struct static_pods *s);

bool static_pods_is_mirror(const struct object *pod);
void static_pods_seen(struct static_pods *s, const char *key);  /* the API's pod of that key came, changed or went */
void static_pods_seen_all(struct static_pods *s);               /* the API's pods are known */
void static_pods_ended(struct static_pods *s, const char *uid); /* nothing is left of it */

/* What a client sends stays until it takes it back, also for later agents. ERR_BAD_REQUEST, ERR_INVALID, ERR_NOT_FOUND.
 */
int static_pods_post(struct static_pods *s, struct slice manifest, struct err *reterr);
int static_pods_take_back(struct static_pods *s, struct slice key,
                          struct err *reterr); /* "namespace/name" as it was written */

void static_pods_close(struct static_pods *s, void (*closed)(void *arg), void *arg); /* its pods run on */
void static_pods_free(struct static_pods *s); /* after the agent's client is closed; NULL is fine */

#endif
