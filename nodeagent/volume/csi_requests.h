/* Builds the requests (csi_messages.h) that a CSI driver gets when a pod's volume is mounted. Pure. csi_steps.c
 * calls this. */
#ifndef NODEAGENT_VOLUME_CSI_REQUESTS_H
#define NODEAGENT_VOLUME_CSI_REQUESTS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/volume/csi_drivers.h"
#include "nodeagent/pod/pod_spec.h"

/* A volume to mount, with its API objects. Absent objects are NULL. */
struct csi_volume {
    const struct pod *pod;
    const struct csi_driver *driver;
    const char *handle;
    const struct json *spec; /* from the PersistentVolume, or the inline volume */
    bool ephemeral;          /* an inline volume */
    bool read_only;
    const struct json *object;     /* the CSIDriver */
    const struct json *attachment; /* the VolumeAttachment */
    const struct json *secrets;    /* for the current request: an object of strings */
    struct json *tokens;           /* the ServiceAccount tokens that the driver requires, by audience */
    const char *staging, *target;  /* paths; staging NULL: the driver does not stage */
};

/* A driver serves inline volumes only if its CSIDriver allows it, because any author of a pod controls their
 * contents. ERR_INVALID. */
int csi_check_mode(const struct csi_volume *v, struct err *reterr);

struct json *csi_stage_request(struct json_doc *d, const struct csi_volume *v);
struct json *csi_publish_request(struct json_doc *d, const struct csi_volume *v);

struct json *csi_expand_request(struct json_doc *d, const struct csi_volume *v, int64_t bytes);

/* True if the agent must apply the pod's fsGroup after mounting: the driver does not, and the CSIDriver's policy
 * requires it. */
bool csi_wants_group(const struct csi_volume *v);

#endif
