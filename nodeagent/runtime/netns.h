/* Addresses of pods, by CNI's plugins, run in the agent's own network namespace (the node's): bridge and host-local,
 * or those of a network that the node's owner has chosen. A pod's
 * namespace has a name (netns_mounts.h) from before the add until after the removal. */
#ifndef NODEAGENT_NETNS_H
#define NODEAGENT_NETNS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "nodeagent/host/addresses.h"
#include "nodeagent/pod/pod_spec.h"

struct netns_options {
    const char *root;     /* the node's own folder, for the address store */
    const char *pod_cidr; /* "10.244.1.0/24", or one of each family with ',' */
    const char *plugins;  /* folders of the CNI plugins, with ':' between them */
    const char *conf_dir; /* of another program's network (cni_config.h); NULL: the node has the built-in network */
    const char *builtin_dir; /* where the built-in runtime keeps that network's file; NULL: only in memory */
    unsigned mtu;         /* of pods' interfaces; 0: as the machine makes them */
    unsigned request_ms;  /* a plugin has this long to remove a pod, and twice as long to add one */
    bool ipv6_first;      /* the node's primary address is IPv6 */
};

struct netns_call {
    void (*done)(struct netns_call *c, int status, const struct err *why);
    void *data;
    char address[ADDRESSES_TEXT_MAX]; /* of an add */

    struct env *env; /* of this file, like all that follows */
    const struct netns_options *o;
    struct proc_run run;
    uint64_t late_ms;                     /* from this monotonic time on, a SIGKILL is the timeout of `run` */
    struct json_doc *doc;                 /* of the next three */
    struct json *network, *ports, *result; /* result: what the last plugin of an add has answered; NULL: nobody has */
    struct json *bandwidth, *annotations;  /* for plugins with these capabilities; NULL: none */
    size_t called;                        /* plugins so far */
    struct buf conf;
    const char *argv[2];
    char *environment[8], *program, *id, *args, *namespace;
    struct err err;
    bool adding, own; /* own: the network is the built-in one, without additions */
};

/* `id` names the sandbox; `namespace` is the path of its network namespace; `p` is needed during the call only. */
void netns_add(struct env *env, const struct netns_options *o, const char *id, const char *namespace, const struct pod *p, struct netns_call *c);
/* The pod's addresses in a result of any CNI version. False: it has none. */
bool netns_result_addresses(const struct json *result, bool ipv6_first, char ret[ADDRESSES_TEXT_MAX]);
/* Gives address and ports back. Harmless when there are none. `namespace` is "" if it no longer exists. */
void netns_remove(struct env *env, const struct netns_options *o, const char *id, const char *namespace, const struct pod *p, struct netns_call *c);

/* The host ports that the agent maps for a running sandbox of either runtime, as CNI's portMappings; NULL: none. It maps
 * them in the node's own network, also if another one wraps that. In a network with portmap it maps them too, because a
 * flush removes portmap's rules, unless those have conditions. Without `p`, the ports come from the records. */
struct json *netns_host_ports(const char *root, const char *uid, const char *addresses, const struct pod *p, struct json_doc *d);

#endif
