/* What a driver is asked when a pod's volume is mounted, as messages (csi_messages.h). Pure. */
#ifndef NODEAGENT_VOLUME_CSI_REQUESTS_H
#define NODEAGENT_VOLUME_CSI_REQUESTS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/volume/csi_drivers.h"
#include "nodeagent/pod/pod_spec.h"

/* A volume that is to be mounted, and what the API says of it. Absent objects are NULL. */
struct csi_volume {
    const struct pod *pod;
    const struct csi_driver *driver;
    const char *handle;
    const struct json *spec; /* of the PersistentVolume; or the pod's own volume */
    bool ephemeral;          /* the latter */
    bool read_only;
    const struct json *object;     /* the CSIDriver */
    const struct json *attachment; /* the VolumeAttachment */
    const struct json *secrets;    /* of the request at hand, an object of texts */
    struct json *tokens;           /* of the pod's account, by audience, that the driver wants */
    const char *staging, *target;  /* paths; staging NULL: the driver does not stage */
};

/* A driver serves volumes that pods bring along only if its CSIDriver says so: what is in them comes from whoever may
 * make pods. ERR_INVALID. */
int csi_check_mode(const struct csi_volume *v, struct err *reterr);

struct json *csi_stage_request(struct json_doc *d, const struct csi_volume *v);
struct json *csi_publish_request(struct json_doc *d, const struct csi_volume *v);

struct json *csi_expand_request(struct json_doc *d, const struct csi_volume *v, int64_t bytes);

/* The volume is to be given to the pod's group by us, once it is mounted: the driver does not, and its CSIDriver wants
 * it. */
bool csi_wants_group(const struct csi_volume *v);

#endif
