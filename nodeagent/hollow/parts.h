/* What hollow.c (nodes) and hollow_pods.c share. */
#ifndef NODEAGENT_HOLLOW_PARTS_H
#define NODEAGENT_HOLLOW_PARTS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"

#define HOLLOW_NODES_MAX 16384 /* each has 256 addresses for pods */
#define HOLLOW_NAME_MAX 64
#define HOLLOW_ADDRESSES 256

struct report;

struct hollow_node {
    char name[HOLLOW_NAME_MAX], user[HOLLOW_NAME_MAX + sizeof "system:node:"];
    char address[16], pod_cidr[20];
    uint32_t first;                        /* address of that range, as a number */
    uint64_t taken[HOLLOW_ADDRESSES / 64]; /* addresses of its pods, a bit each */
    struct report *report;                 /* NULL: it has not begun yet */
};

struct hollow_nodes {
    const char *prefix; /* nodes are PREFIX-0, PREFIX-1 … */
    struct hollow_node *list;
    size_t count;
};

/* The node of that name; NULL when it is none of these. */
struct hollow_node *hollow_find(const struct hollow_nodes *n, struct slice name);

/* The status that a hollow node reports of a pod, as the body of a patch. `kept`: what hollow_digest left of it. */
void hollow_running(struct slice kept, const char *address, const char *node_address, int64_t now_us, struct buf *out);
/* Of a pod what is needed to run it; see struct informer_options. */
void hollow_digest(struct slice pod, struct buf *out);
/* A free address among the node's, which is its pod's from now on; false when all are taken. */
bool hollow_address_take(struct hollow_node *n, char ret[16]);
/* Marks an address that a pod has, or had. Those of other ranges are nobody's here. */
void hollow_address_mark(struct hollow_node *n, struct slice address, bool taken);

struct hollow_pods;
struct hollow_pods *hollow_pods_new(struct env *env, struct kube_client *client, const struct hollow_nodes *nodes);
bool hollow_pods_synced(const struct hollow_pods *p);
void hollow_pods_metrics(const struct hollow_pods *p, struct buf *out);
void hollow_pods_close(struct hollow_pods *p, void (*closed)(void *arg), void *arg);

#endif
