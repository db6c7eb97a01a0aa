/* The volumes of a pod; the runtimes call this through runtime_work.c and binds.c. Each type is a row in volumes.c:
 *
 *   prepare  before the sandbox starts: checks the volume's spec and API objects; the pod reports errors and waits
 *   mount    once the sandbox runs, and again when the volume's contents may be out of date
 *   slow     after either of these: the arguments of a helper process (host.h) for slow work
 *   source   for each container: the source of its bind mount
 *
 * None of these touches a path that a user can name: volume_check.h leaves that to a helper process.
 * A PVC is first resolved to one of these types. There is no teardown per type: the pod's own volumes are removed
 * with its directory, mounts disappear with its sandbox, and the node's directories stay. kubelet_pod.h shows the
 * volumes where a kubelet has them. */
#ifndef NODEAGENT_VOLUME_VOLUMES_H
#define NODEAGENT_VOLUME_VOLUMES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/pod/environment.h"
#include "nodeagent/pod/pod_spec.h"
#include "common/metrics.h"

struct volumes {
    const struct pod *pod;
    const struct pod_data *fetched;
    struct environment_facts facts;
    const char *root; /* the agent's directory */
    const char *pod_directory;
    const char *memory;         /* for `mount`: the path of the pod's tmpfs in this process */
    const char *stamp;          /* for `mount`: names this version of the files */
    int sandbox;                /* for `slow`: process ID of the sandbox's shim; 0: none yet */
    bool only_new;              /* `prepare` and `slow` skip the volumes that the sandbox has */
    struct arena *arena;        /* memory for the results */
    struct work_budget *budget; /* private */
    struct metrics *metrics;    /* for `mount`; may be NULL */
    struct clock *clock;        /* for `mount` */
    struct json_doc *doc;
    struct json *in_memory; /* for `source`: what the container's shim mounts first (HOST_MEMORY in host.h) */
};

/* *ret is `volume`, or for a PVC the source of its PersistentVolume. */
int volumes_resolve(const struct volumes *v, const struct pod_volume *volume, struct pod_volume *ret,
                    struct err *reterr);

/* True if a container names it, and it is not withheld. A kubelet also ignores volumes that no container names. */
bool volumes_is_used(const struct pod_volume *volume);
bool volumes_needs_setup(const struct volumes *v, const struct pod_volume *volume);
/* True if the pod uses that PVC. If `wanted` is resolved to a local volume, any PVC with its path counts. */
bool volumes_has_claim(const struct volumes *v, const char *namespace, const struct pod_volume *wanted);
/* `real` is the result of volumes_resolve. */
const char *volumes_own_directory(const struct volumes *v, const struct pod_volume *real); /* in the pod's directory */
/* True for a file system on a block device of the node. Only such a local volume has an own directory, as its mount
 * point. volume_check_judge creates it. */
bool volumes_is_disk(const struct volumes *v, const struct pod_volume *real);
const char *volumes_fs_type(const struct pod_volume *real); /* volumes_is_disk must be true */
int volumes_check_mode(const struct pod_volume *real, bool as_device, struct err *reterr);

/* These handle all volumes that the pod uses. Errors name the volume, in the kubelet's words. In volumes_mount,
 * a volume that fails keeps its files, and the others are updated. */
int volumes_prepare(const struct volumes *v, struct err *reterr);
int volumes_mount(const struct volumes *v, struct err *reterr);

/* Finds the next slow work from the volume *index on, and advances *index past that volume. Fills `argv`, which has
 * VOLUMES_ARGV_MAX entries, without a final NULL. Returns the number of arguments; 0: no more work. */
#define VOLUMES_ARGV_MAX 9
size_t volumes_slow(const struct volumes *v, size_t *index, const char **argv);
bool volumes_slow_walks(const char *const *argv, size_t count); /* that work visits every file of the volume */
int volumes_failed(const struct pod_volume *volume, int code,
                   struct err *reterr); /* prefixes the error with the volume's name */

/* ROOT/VOLUMES_MADE/NAME marks that the directory NAME was created for a PVC. If the directory is missing later, its
 * disk is not mounted, and a new directory would look like an empty volume. */
#define VOLUMES_MADE "volumes-made"
/* Those marks are lost with the host's disk, and so is this file, which holds HOST_VOLUMES_ID_ANNOTATION. */
#define VOLUMES_ID_FILE VOLUMES_MADE "/.id"
struct random;
/* Reads the ID, or creates it. `ret` is "" if it cannot be stored. */
void volumes_id_make(const char *root, struct random *random, char ret[17]);
bool volumes_id_read(const char *root, char ret[17]);

#define VOLUMES_ETC_FILES {"hosts", "hostname", "resolv.conf"} /* the pod's own, also above a volume at /etc */

/* A pod gets this Event while fsGroup is being applied, first after as long as under a kubelet. */
#define VOLUMES_WALK_REASON "VolumePermissionChangeInProgress"
#define VOLUMES_WALK_MESSAGE "fsGroup is still being applied to volume \"%s\": it has many files, or does not respond"
#define VOLUMES_WALK_WARN_MS 30000

/* `real` is the result of volumes_resolve. */
int volumes_source(const struct volumes *v, const struct pod_volume *real, const char **ret, struct err *reterr);
/* The same path for a volume of the pod's own, or a local, NFS or CSI volume. It creates and changes nothing. */
const char *volumes_data(const struct volumes *v, const struct pod_volume *real);

#endif
