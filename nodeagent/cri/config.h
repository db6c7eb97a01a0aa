/* Builds the CRI configuration of a pod's sandbox and containers. Pure. cri.c sends the JSON trees with the methods
 * of messages.h. */
#ifndef NODEAGENT_CRI_CONFIG_H
#define NODEAGENT_CRI_CONFIG_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/pod/environment.h"
#include "nodeagent/runtime/oci_spec.h"

/* Labels that identify the agent's sandboxes and containers. The first four are the kubelet's. */
#define CRI_POD_NAME "io.kubernetes.pod.name"
#define CRI_POD_NAMESPACE "io.kubernetes.pod.namespace"
#define CRI_POD_UID "io.kubernetes.pod.uid"
#define CRI_CONTAINER_NAME "io.kubernetes.container.name"
#define CRI_NODE "keelson.io/node" /* the node whose agent created it */

struct cri_config_options {
    const struct pod *pod;
    const struct pod_container *container; /* NULL: the sandbox */
    const char *node, *cgroup;             /* cgroup of the pod: "/keelson/kubepods/…" */
    const char *logs;                      /* the pod's log directory */
    const struct host_facts *host;

    const char *hostname;  /* name of the sandbox */
    struct slice resolver; /* the sandbox's /etc/resolv.conf */

    unsigned attempt;         /* this field and the following ones are for containers */
    const struct json *image; /* from ImageStatus */
    const char *target;       /* ID of the container whose PID namespace it joins, or NULL */
    const char *seccomp_path; /* the file of its Localhost profile */
    const struct pod_data *data;
    struct environment_facts facts;
    const struct oci_bind *binds;
    size_t bind_count;
    const struct oci_device *devices;
    size_t device_count;
    size_t *ret_skipped;
};

/* ERR_INVALID names a setting of the pod that only the built-in runtime supports. */
int cri_config_check(const struct pod *p, struct err *reterr);
int cri_config_check_volumes(const struct pod *p, const char *runtime, struct err *reterr); /* such as "containerd" */
bool cri_config_is_containerd_1(const char *version);                      /* such as "containerd://1.6.20" */
bool cri_config_has_cdi(const char *version, const struct json *settings); /* those of its verbose status, or NULL */
/* The snapshotter among containerd's plugins that has the directory from ImageFsInfo. It is borrowed; NULL: none. */
const char *cri_config_snapshotter(const struct json *plugins, const char *image_directory);

struct json *cri_config_sandbox(struct json_doc *d, const struct cri_config_options *o);
/* ERR_INVALID as in oci_spec_build. */
int cri_config_container(struct json_doc *d, const struct cri_config_options *o, struct json **ret, struct err *reterr);
bool cri_config_is_read_only(const struct oci_bind *b); /* the "readonly" of its mount */
struct json *cri_config_resources(struct json_doc *d, const struct pod *p, const struct pod_container *c,
                                  const struct host_facts *host);

#endif
