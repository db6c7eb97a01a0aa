/* The volumes of a pod on this node. A type is one row of volumes.c:
 *
 *   prepare  before the pod gets its sandbox: can the volume be had? What is missing is told, and waited for
 *   mount    once the sandbox is there, and again when what the volume shows may be out of date
 *   slow     after either of them, what may take long: the arguments of a process of this program (host.h)
 *   source   for each container: where its mount begins
 *
 * A claim is looked through first: what stands behind it is of one of these types. Nothing is undone volume by volume:
 * the pod's own ones go with its folder, mounts with its sandbox, and what belongs to the node stays. */
#ifndef NODEAGENT_VOLUME_VOLUMES_H
#define NODEAGENT_VOLUME_VOLUMES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/pod/environment.h"
#include "nodeagent/pod/pod_spec.h"

struct volumes {
    const struct pod *pod;
    const struct pod_data *fetched;
    struct environment_facts facts;
    const char *root; /* the agent's folder */
    const char *pod_folder;
    const char *memory;  /* of `mount`: the pod's folder in memory, as this process reaches it */
    const char *stamp;   /* of `mount`: names what is written now */
    int sandbox;         /* of `slow`: process id of its shim; 0: there is none yet */
    struct arena *arena; /* of the results */
    struct json_doc *doc;
    struct json *in_memory; /* of `source`: what the container's shim mounts first, see HOST_MEMORY in host.h */
};

/* *ret is `volume`, or what stands behind its claim. */
int volumes_resolve(const struct volumes *v, const struct pod_volume *volume, struct pod_volume *ret,
                    struct err *reterr);

/* All of the pod's volumes. Errors name the volume, in the kubelet's words. */
int volumes_prepare(const struct volumes *v, struct err *reterr);
int volumes_mount(const struct volumes *v, struct err *reterr);

/* The next slow work of the pod's volumes from *index on, which is left behind the volume that it is for. After `argv`,
 * which has VOLUMES_ARGV_MAX places, comes no NULL; 0: there is no more. */
#define VOLUMES_ARGV_MAX 6
size_t volumes_slow(const struct volumes *v, size_t *index, const char **argv);
int volumes_failed(const struct pod_volume *volume, int code,
                   struct err *reterr); /* puts the volume's name before the cause */

/* ROOT/VOLUMES_MADE/NAME is there once the folder NAME was made for a claim: when that is missing later, its disk is,
 * and a new one would pass for an empty volume. */
#define VOLUMES_MADE "volumes-made"

/* `real` as volumes_resolve gave it. */
int volumes_source(const struct volumes *v, const struct pod_volume *real, const char **ret, struct err *reterr);

#endif
