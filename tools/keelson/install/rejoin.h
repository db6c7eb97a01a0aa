/* `keelson join` on an installed host whose credentials are valid. It makes the host what its arguments and its Node say:
 * another address, other masters, another pod range. Every step can be repeated, so it also resumes an interrupted
 * join. */
#ifndef TOOLS_KEELSON_INSTALL_REJOIN_H
#define TOOLS_KEELSON_INSTALL_REJOIN_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/plan.h"

struct rejoin_options {
    const char *master; /* HOST:PORT; NULL: the masters that the host knows */
    uint64_t epoch;     /* as that master reports it */
    const char *from;   /* the address in cluster.json if `c` has another one; otherwise NULL */
};

/* Returns when the host is ready. It may leave the command recorded as unfinished, which the caller ends. */
int rejoin(struct cluster *c, const struct rejoin_options *o, struct err *reterr);

/* --- shared with a first join --- */

int rejoin_stop(const struct cluster *c, struct err *reterr); /* all processes; containers keep running */
/* install_claim_pods. If the host has used another range, its containers and their network are removed. */
int rejoin_pod_range(struct api *a, struct cluster *c, struct err *reterr);
/* Requests a node's serving certificate. `balancer` is used only if no apiserver is directly reachable. */
int rejoin_serving_certificate(const struct cluster *c, struct api *balancer, struct err *reterr);

#endif
