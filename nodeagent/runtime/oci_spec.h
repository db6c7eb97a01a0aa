/* The runtime configuration (OCI config.json) of one container or of a pod's sandbox: pure. */
#ifndef NODEAGENT_OCI_SPEC_H
#define NODEAGENT_OCI_SPEC_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "nodeagent/pod/environment.h"
#include "nodeagent/host/host.h"
#include "nodeagent/pod/pod_spec.h"

struct oci_bind {
    const char *source, *target;
    bool read_only;
    bool read_only_filesystem; /* `read_only` was not requested, and only repeats the state of the file system */
    enum pod_propagation propagation;
    bool recursive;        /* the mounts below it are read-only, too */
    unsigned restrictions; /* HOST_NO_EXEC and the like */
    bool has_pod_owners; /* made of the image's layers: with hostUsers false its owners are mapped already */
    bool is_pod_volume;  /* an emptyDir, or files made from API objects */
    const struct json *filesystem; /* a CDI mount with "type" and "options", such as a tmpfs; NULL: it is a bind mount */
};

#define OCI_CONTAINER_OWNS UINT32_MAX /* as a device's uid or gid: that of the container's process */

struct oci_device {
    const char *path; /* in the container */
    unsigned major, minor, mode, uid, gid;
    const char *access; /* letters of "rwm" that its cgroup allows */
    const char *source; /* on the node */
    bool is_char;
    bool is_mounted; /* one of the binds provides the node */
};

struct oci_spec_options {
    const struct pod *pod;
    const struct pod_container *container; /* NULL: the sandbox */
    const struct json *image;              /* the image's configuration */
    const char *cgroup;                    /* "/keelson/kubepods/…" */
    const struct pod_data *data;
    struct environment_facts facts;
    size_t *ret_skipped;                   /* keys of envFrom that name no variable; NULL: nobody asks */
    const char *hostname;
    int64_t users;                         /* whom its user 0 is to the machine; 0: users are the machine's */
    int sandbox_pid;                       /* whose namespaces a container joins */
    int target_pid;                        /* whose processes an ephemeral one sees; 0: its own */
    const struct oci_bind *binds;
    size_t bind_count;
    const struct oci_device *devices; /* disks and allocated devices; of a privileged container also the node's */
    size_t device_count;
    const struct host_facts *host;
    struct slice seccomp;                  /* the text of the container's seccomp_file */
};

/* Appends config.json. ERR_INVALID where the container cannot be configured; the message says why, for
 * CreateContainerConfigError. ERR_NOT_FOUND: it has no command. */
int oci_spec_build(const struct oci_spec_options *o, struct buf *out, struct err *reterr);

/* Appends the limits of a container alone, as the runtime's `update` takes them. */
void oci_limits_build(const struct pod_container *c, const struct host_facts *host, struct buf *out);
/* The files of cgroup v2 that a kubelet sets in every container, as an object; NULL on cgroup v1. */
struct json *oci_unified(struct json_doc *d, const struct pod_container *c, const struct host_facts *host);
/* The limit of memory and swap together on cgroup v1, which keeps a container from swapping; 0: none. */
int64_t oci_swap_limit(const struct pod_container *c, const struct host_facts *host);

/* The container's user as the shim looks it up: the members "user", "group", "strict" and "groups" of HOST_ROOTFS. */
struct json *oci_user_wanted(struct json_doc *d, const struct pod *p, const struct pod_container *c, const struct json *image);
/* Appends the supplementary groups that CDI devices give a container. */
void oci_device_groups_append(struct json_doc *d, struct json *groups, const struct json *edits);
/* The group that releases without that lookup gave the container; -1: they did not run it. */
int64_t oci_former_group(const struct pod_container *c, const struct json *image);

/* True if our runtime gives the container its own AppArmor profile. */
bool oci_apparmor_is_default(const struct pod_container *c, const struct host_facts *host);

/* What a container may not be given: ERR_INVALID in the kubelet's words. `image_user`: a name or UID; empty: root. */
int oci_user_check(const struct pod *p, const struct pod_container *c, struct slice image_user, struct err *reterr);
int oci_apparmor_check(const struct pod_container *c, bool apparmor, struct err *reterr);
int oci_labels_check(const struct pod_container *c, bool selinux, struct err *reterr);

/* Whom the kernel ends first where memory is short; `c` NULL: the sandbox. Not everybody may lower it. */
int64_t oci_oom_score(const struct pod *p, const struct pod_container *c, uint64_t memory_capacity_bytes, bool may_lower);
bool oci_may_lower_oom(uint64_t capabilities);

/* What of /proc and /sys containers do not see, or may not write: arrays of paths. */
struct json *oci_masked_paths(struct json_doc *d, const struct host_facts *host);
struct json *oci_read_only_paths(struct json_doc *d);

#define OCI_CPU_PERIOD_US 100000
/* cpu.shares and cpu.cfs_quota_us of requests and limits, as the kubelet computes them. */
int64_t oci_cpu_shares(int64_t milli); /* -1 (no request): 2 */
int64_t oci_cpu_quota_us(int64_t milli); /* of a period of 100 000 */

/* Gives a process object a terminal: the flag, and TERM=xterm in its environment where that names none. */
void oci_set_terminal(struct json_doc *d, struct json *process);

/* Whether the shim makes the root read-only after `create`, instead of the runtime. CDI hooks write links and ld.so.cache into the
 * root. runc runs them while it is still writable, but crun 1.8 does not. */
bool oci_root_is_sealed_late(const struct pod_container *c, const struct json *edits);

#endif
