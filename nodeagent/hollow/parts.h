/* The state that hollow.c (nodes) and pods.c share. */
#ifndef NODEAGENT_HOLLOW_PARTS_H
#define NODEAGENT_HOLLOW_PARTS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "common/map.h"
#include "nodeagent/node/report.h"

#define HOLLOW_NODES_MAX 16384 /* each has 256 addresses for pods */
#define HOLLOW_NAME_MAX 254
#define HOLLOW_PREFIX_MAX 56
#define HOLLOW_ADDRESSES 256

struct hollow_node {
    char name[HOLLOW_NAME_MAX], user[HOLLOW_NAME_MAX + sizeof "system:node:"];
    char address[16], pod_cidr[20];
    uint32_t first;                        /* first address of its pod range */
    uint64_t taken[HOLLOW_ADDRESSES / 64]; /* bitmap of allocated pod addresses */
    struct report *report;                 /* NULL: not started yet */
};

struct hollow_nodes {
    struct hollow_node *list; /* PREFIX-0, PREFIX-1 …, and then the adopted ones */
    struct map by_name;
    size_t first, count; /* first: the number in the first name */
};

void hollow_node_init(struct hollow_node *n, const char *prefix, uint32_t index);
struct report_facts hollow_facts(const struct hollow_node *n); /* they borrow from `n` */
struct json *hollow_no_images(void *arg, struct json_doc *d, size_t max);

/* NULL: no hollow node has that name. */
struct hollow_node *hollow_find(const struct hollow_nodes *n, struct slice name);

/* Appends the status patch that a hollow node sends for a pod. `kept` is the output of hollow_reduce. */
void hollow_running(struct slice kept, const char *address, const char *node_address, int64_t now_us, struct buf *out);
/* Keeps only the fields that are needed to run the pod; see struct informer_options. */
void hollow_reduce(struct slice pod, struct buf *out);
/* Allocates a pod address of the node. False: all are taken. */
bool hollow_address_take(struct hollow_node *n, char ret[16]);
/* Marks a pod's address as taken or free. Ignores addresses outside the node's range. */
void hollow_address_mark(struct hollow_node *n, struct slice address, bool taken);

struct hollow_pods;
struct hollow_pods *hollow_pods_new(struct env *env, struct kube_client *client, const struct hollow_nodes *nodes);
bool hollow_pods_synced(const struct hollow_pods *p);
void hollow_pods_metrics(const struct hollow_pods *p, struct buf *out);
void hollow_pods_close(struct hollow_pods *p, void (*closed)(void *arg), void *arg);

#endif
