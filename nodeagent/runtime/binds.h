/* What a container gets mounted: its volumes, the pod's files under /etc, and the file for its last words. The sources
 * are made where they are missing. Volumes in memory and parts of volumes (subPath) are only listed here, in files of
 * the attempt's folder (host.h): its shim makes them. */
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
    const char *root; /* the agent's folder */
    const char *pod_folder;
    const char *folder;       /* of this attempt */
    const struct json *image; /* its configuration; NULL: another runtime makes its VOLUMEs */
    const struct pod_data *fetched;
    struct environment_facts facts;
    bool own_users;      /* all of it is mounted by the shim first, see HOST_STAGE */
    bool can_recurse;    /* the runtime can make mounts recursively read-only */
    const char *shm;     /* of /dev/shm; NULL: each container has its own, in a pod of an older agent */
    struct arena *arena; /* of the results */

    struct oci_bind *binds; /* each after those that it is nested in */
    size_t count;
    struct oci_device *devices;
    size_t device_count;
    struct oci_bind *image_volumes; /* the image's VOLUMEs that no volume covers; the shim creates their sources */
    size_t image_volume_count;
    /* Sources of the volumes whose files containers own: not those made from API objects or images. */
    const char **written;
    size_t written_count;

    struct json_doc *doc; /* private from here: of the lists */
    struct json *subpaths, *memory;
    struct buf mounts;              /* for host_restrictions */
    struct environment environment; /* for subPathExpr */
};

/* ERR_INVALID: the pod asks for what cannot be mounted; others name the path. */
int binds_build(struct binds *b, struct err *reterr);

#endif
