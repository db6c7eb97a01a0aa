/* What the node says about itself: its Node object, and its status on change and every five minutes. Built by pure
 * functions; sent one call at a time. It also starts the node's Lease, which then runs on its own. */
#ifndef NODEAGENT_REPORT_H
#define NODEAGENT_REPORT_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "nodeagent/node/eviction.h"
#include "nodeagent/node/node_lease.h"
#include "nodeagent/host/host.h"
#include "nodeagent/pod/resources.h"

#define REPORT_STATUS_MS 300000
#define REPORT_RETRY_MS 1000
#define REPORT_PODS_MAX 110
#define REPORT_IMAGES_MAX 50
#define REPORT_VOLUMES_FOLDER "keelson.io/volumes-folder" /* annotation of the Node: volumes are made below it */

struct report_facts {
    const char *name, *node_ip, *pod_cidr, *runtime_version, *agent_version;
    const char *volumes_folder; /* where volumes of this node may be; NULL: it has none */
    const char *volumes_id;     /* see HOST_VOLUMES_ID_ANNOTATION; NULL: none */
    const char *reverse_tunnel; /* the value of REVERSE_TUNNEL_ANNOTATION; NULL: none */
    bool requests_pod_cidr;     /* the controllers allocate pod CIDRs, and another node may have got this one */
    const char *labels, *taints; /* more of the new Node, as report_mark takes them; NULL: none */
    bool has_cloud_provider; /* a cloud controller manager initializes the Node and owns its addresses */
    const char *provider_id; /* NULL: none */
    unsigned pods_max; /* how many it takes; 0: REPORT_PODS_MAX */
    unsigned port; /* of the agent's own server */
    struct host_facts host;
    struct node_reservation reserved; /* for the system and the agent: what is left is allocatable */
    const char *trouble; /* why no pod starts here; NULL: they do */
    bool ends; /* the machine does, and takes no pods any more */
    bool pressure[EVICTION_RESOURCES]; /* too little is left of it, or was a while ago */
};

/* "cpu=500m,memory=1Gi,ephemeral-storage=1Gi" is added to what is kept from pods already. ERR_BAD_REQUEST. */
int report_reserve(const char *text, struct node_reservation *r, struct err *reterr);

/* Gives a Node labels ("disk=ssd,zone=a") and taints ("role=master:NoSchedule,slow:PreferNoSchedule"); each may be NULL.
 * ERR_BAD_REQUEST names what is neither. */
int report_mark(struct json_doc *d, struct json *node, const char *labels, const char *taints, struct err *reterr);

void report_put_allocatable(struct json_doc *d, struct json *status, const struct report_facts *f); /* node_allocatable, into a status */
/* Extended resources that a client has added to the Node's capacity, changed or removed: sets in a merge patch of
 * status.allocatable what makes it follow. False: nothing differs. `node` may be NULL. */
bool report_put_extended(struct json_doc *d, struct json *allocatable, const struct json *node);

/* Fresh objects in `d`. `images` is taken; `previous` gives the transition times, NULL: none. */
struct json *report_node(struct json_doc *d, const struct report_facts *f);
struct json *report_status(struct json_doc *d, const struct report_facts *f, int64_t now_ms, struct json *images,
                           const struct json *previous);

struct events;
struct report;
struct runtime_features;

struct report_options {
    struct env *env;
    struct kube_client *client;
    struct events *events; /* may be NULL */
    struct report_facts facts; /* texts borrowed */
    unsigned every_ms; /* between checks of the status; 0: NODE_LEASE_RENEW_MS */
    const char *as_node; /* see struct kube_call; NULL: the client is the node */
    struct json *(*images)(void *arg, struct json_doc *d, size_t max);
    struct json *(*handlers)(void *arg, struct json_doc *d); /* status.runtimeHandlers; may be NULL */
    const struct runtime_features *(*features)(void *arg); /* may be NULL, and may return NULL */
    struct json *(*volumes_in_use)(void *arg, struct json_doc *d); /* a list of names; NULL: none */
    struct json *(*devices)(void *arg, struct json_doc *d); /* as devices_resources; may be NULL */
    struct json *(*node)(void *arg, struct json_doc *d); /* as the API has it, or NULL; may be NULL */
    const char *(*trouble)(void *arg); /* as of report_facts; may be NULL */
    bool (*ends)(void *arg);          /* the same */
    bool (*pressure)(void *arg, enum eviction_resource r); /* may be NULL */
    void *arg;
};

struct report *report_new(const struct report_options *o); /* begins at once */
void report_changed(struct report *r); /* what it says may differ: it is looked at soon */
void report_close(struct report *r, void (*closed)(void *arg), void *arg); /* and frees it */

#endif
