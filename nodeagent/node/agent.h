/* The agent's state. nodeagent.c creates it; the files of node/ and server/ share it. */
#ifndef NODEAGENT_AGENT_H
#define NODEAGENT_AGENT_H

#include "common/closing.h"
#include "common/fair_share.h"
#include "common/kube/client/informer.h"
#include "common/list.h"
#include "common/map.h"
#include "nodeagent/node/absent_pods.h"
#include "nodeagent/node/cgroup_node.h"
#include "nodeagent/worker/events.h"
#include "nodeagent/node/evictor.h"
#include "nodeagent/node/health.h"
#include "nodeagent/image/image.h"
#include "nodeagent/node/agent_options.h"
#include "nodeagent/node/pod_admission.h"
#include "nodeagent/worker/pod_keys.h"
#include "nodeagent/worker/pod_worker.h"
#include "nodeagent/node/report.h"
#include "nodeagent/cri/cri.h"
#include "nodeagent/oci/runtime_oci.h"
#include "nodeagent/node/shutdown.h"
#include "nodeagent/node/static_pods.h"
#include "nodeagent/node/stats.h"
#include "nodeagent/node/volume_reclaim.h"

#define AGENT_STREAMS_MAX 512 /* of log streams, of sessions and of port-forward clients; a namespace gets half */

struct nodeagent {
    struct env *env;
    char *name, *node_ip, *self, *root, *volumes_folder, *pod_cidr;
    char volumes_id[17];
    char *unsafe_sysctls, *configz; /* as in nodeagent_options */
    struct kube_client *client;
    struct events *events;
    struct credential_providers *providers; /* NULL: none */
    struct image_store *images;
    struct plugin_registry *registry;
    struct csi *csi;
    struct devices *devices;
    struct runtime runtime;
    struct runtime_oci *oci; /* its own; NULL: `cri` is there, and `images` NULL */
    struct runtime_cri *cri;
    bool runtime_was_down;
    struct timer import_check;
    int64_t imported_ns; /* when the index of imported images last changed */
    struct pod_ports *pod_ports;
    void (*runtime_closed)(void *arg);
    void (*report_closed)(void *arg); /* set while closing waits for the monitor */
    char *runtime_program, *runtime_handlers, *default_handler, *cgroup_root; /* of its own */
    struct informer *pods;
    struct absent_pods *absent;
    struct pod_admission *admission; /* NULL once it is closed */
    struct static_pods *static_pods;
    struct volume_reclaim *reclaim;
    struct health health;
    struct netproxy_monitor *netproxy; /* NULL: the node has none */
    struct cgroup_node *cgroups;
    struct stats *stats;        /* what its containers use */
    struct evictor *evictor;    /* NULL once it is closed */
    struct shutdown *shutdown;  /* NULL: nobody waits for pods then */
    struct report *report;      /* NULL until the runtime has been checked */
    struct report_options report_options;
    struct runtime_monitor *monitor; /* NULL with a CRI runtime */
    struct pod_worker_options worker_options;
    struct map workers; /* uid → struct pod_worker; admission limits them */
    struct map retired; /* the UIDs of finished pods that have logs here, but no worker; there may be thousands */
    struct shared_objects objects;
    struct pod_keys keys;
    struct map services; /* see pod_data.h; of namespaces that have pods here */
    struct metrics *metrics;  /* those that have no other owner */
    struct server_auth *auth; /* of its port; NULL until the first request */
    bool guards_health;       /* as in nodeagent_options */
    struct pods_api *pods_api; /* NULL once it is closed */
    struct system_logs *system_logs; /* NULL: /logs/ is disabled */
    struct list log_streams;
    struct fair_pool log_shares, session_shares, forward_shares; /* by the pod's namespace */
    struct list sessions; /* of exec and attach, streams.c */
    size_t session_count;
    void (*sessions_closed)(void *agent); /* once none is left; NULL: not closing */
    struct list forwards; /* clients of port-forward, forward.c */
    size_t forward_count;
    void (*forwards_closed)(void *agent); /* as of sessions */
    struct dial_back *dial_back;          /* NULL: the node opens no reverse tunnels */
    struct tunnels *tunnels;              /* NULL until the first one */
    struct closing close;
    unsigned close_step;   /* the next one; see nodeagent.c */
    size_t closes_pending; /* of the current step */
};

#endif
