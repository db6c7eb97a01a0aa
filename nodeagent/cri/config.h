/* What a CRI runtime is told of a pod's sandbox and of its containers: pure. Trees are for the messages of
 * runtime_cri_messages.h. */
#ifndef NODEAGENT_CRI_CONFIG_H
#define NODEAGENT_CRI_CONFIG_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/pod/environment.h"
#include "nodeagent/runtime/oci_spec.h"

/* Labels by which sandboxes and containers are found again; the first four are the kubelet's. */
#define CRI_POD_NAME "io.kubernetes.pod.name"
#define CRI_POD_NAMESPACE "io.kubernetes.pod.namespace"
#define CRI_POD_UID "io.kubernetes.pod.uid"
#define CRI_CONTAINER_NAME "io.kubernetes.container.name"
#define CRI_NODE "keelson.io/node" /* whose agent made it */

struct cri_config_options {
    const struct pod *pod;
    const struct pod_container *container; /* NULL: the sandbox */
    const char *node, *cgroup;             /* cgroup of the pod: "/keelson/kubepods/…" */
    const char *logs;                      /* folder of the pod's logs */
    const struct host_facts *host;

    const char *hostname;  /* of the sandbox */
    struct slice resolver; /* of the sandbox: its /etc/resolv.conf */

    unsigned attempt;         /* this and what follows is of a container */
    const struct json *image; /* as ImageStatus tells of it */
    const char *target;       /* id of the container whose processes it sees; NULL: it is none such */
    const char *seccomp_path; /* of the file that it names as its profile */
    const struct pod_data *data;
    struct environment_facts facts;
    const struct oci_bind *binds;
    size_t bind_count;
    const struct oci_device *devices;
    size_t device_count;
    size_t *ret_skipped;
};

/* What such a runtime cannot do for a pod, though the agent's own can: ERR_INVALID names it. */
int cri_config_check(const struct pod *p, struct err *reterr);
int cri_config_check_volumes(const struct pod *p, struct err *reterr);

struct json *cri_config_sandbox(struct json_doc *d, const struct cri_config_options *o);
/* ERR_INVALID as of oci_spec_build. */
int cri_config_container(struct json_doc *d, const struct cri_config_options *o, struct json **ret, struct err *reterr);
struct json *cri_config_resources(struct json_doc *d, const struct pod *p, const struct pod_container *c,
                                  const struct host_facts *host);

#endif
