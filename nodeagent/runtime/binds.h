/* Builds a container's bind mounts: its volumes and devices, the pod's files in /etc, and the termination log. Missing emptyDirs
 * are created. Memory-backed volumes and subPaths are only listed, in files of the attempt's directory (host.h), and
 * the shim mounts them. Both runtimes call this through runtime_work.c. */
#ifndef NODEAGENT_RUNTIME_BINDS_H
#define NODEAGENT_RUNTIME_BINDS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/pod/environment.h"
#include "nodeagent/runtime/oci_spec.h"
#include "nodeagent/pod/pod_spec.h"

#define BINDS_MAX 1024 /* volume mounts of a container, and VOLUMEs of its image */

struct binds {
    const struct pod *pod;
    const struct pod_container *container;
    const char *root; /* the agent's directory */
    const char *pod_directory;
    const char *directory;    /* the attempt's directory */
    const struct json *image; /* its configuration; NULL: a CRI runtime creates its VOLUMEs */
    int64_t image_uid;        /* for a CRI runtime: the image's user */
    const struct pod_data *fetched;
    const struct json *found; /* by the names of volumes: the output of `inspect` (host_volumes.h) */
    struct environment_facts facts;
    bool own_users;         /* user namespace: the shim mounts all sources first (HOST_STAGE) */
    bool restricts_sources; /* the runtime takes no mount options, so a mount of the source has a volume's */
    bool can_recurse;       /* the runtime can make mounts recursively read-only */
    const char *shm;        /* source of /dev/shm */
    struct arena *arena;    /* memory for the results */

    struct oci_bind *binds; /* parents come before nested mounts */
    size_t count;
    struct oci_device *devices;
    size_t device_count;
    struct oci_bind *image_volumes; /* the image's VOLUMEs that no volume covers; the shim creates their sources */
    size_t image_volume_count;
    /* Sources of the volumes whose files belong to containers, which excludes those made from API objects or images. */
    const char **written;
    size_t written_count;

    struct json_doc *doc; /* private from here on; holds the lists */
    struct json *subpaths, *memory;
    const struct json *etc_names;   /* the files that a volume at /etc has */
    struct environment environment; /* for subPathExpr */
};

/* ERR_INVALID: a mount of the pod's spec is impossible. Other errors name the path. */
int binds_build(struct binds *b, struct err *reterr);
bool binds_is_read_only(const struct pod_mount *m, const struct pod_volume *real);

/* For device_binds.c: adds an entry to the list HOST_SUBPATHS, and returns the path at which the shim mounts it. */
const char *binds_part_add(struct binds *b, struct json *part);

#endif
