/* Which volumes of storage drivers are mounted for which pods. Each has a file beside its mount, as the kubelet writes
 * it, so that a later agent can take it back, too. What is mounted lies where the kubelet has it:
 *
 *   FOLDER/pods/UID/volumes/kubernetes.io~csi/VOLUME/mount, vol_data.json                 of a pod
 *   FOLDER/plugins/kubernetes.io/csi/DRIVER/HASH/globalmount                              of the node, for all its pods
 */
#ifndef NODEAGENT_VOLUME_CSI_RECORDS_H
#define NODEAGENT_VOLUME_CSI_RECORDS_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "common/list.h"
#include "common/mem.h"

struct csi_record {
    struct list link;
    char *uid, *volume; /* of the pod; the PersistentVolume's name, or that of the pod's own volume */
    char *driver, *handle;
    char *attachment; /* name of the VolumeAttachment; "": it needs none */
    bool ephemeral;   /* the pod's own */
    bool staged;      /* as far as this agent knows: one that comes after it stages again, which does no harm */
};

struct csi_records {
    char *folder;
    struct list all;
};

/* Reads what there is. A file that makes no sense is left alone, and told to `odd`. */
void csi_records_init(struct csi_records *r, const char *folder, void (*odd)(void *arg, const char *path), void *arg);
void csi_records_release(struct csi_records *r);

/* Copies the texts; one of that pod and volume is there already: only `staged` is taken over. */
int csi_records_add(struct csi_records *r, const struct csi_record *texts, struct err *reterr);
/* After the volume was unmounted: its folder goes, which must be empty. */
int csi_records_remove(struct csi_records *r, struct csi_record *record, struct err *reterr);

/* After it was unstaged: the node's folder for it goes. */
int csi_records_unstaged(const struct csi_records *r, const char *driver, const char *handle, struct err *reterr);

struct csi_record *csi_records_of(const struct csi_records *r,
                                  const char *uid); /* the pod's first; NULL: it has none */
/* How many pods have the volume; ret_staged, may be NULL: whether it is staged for them. */
size_t csi_records_users(const struct csi_records *r, const char *driver, const char *handle, bool *ret_staged);

char *csi_records_target(struct arena *arena, const char *folder, const char *uid, const char *volume);
char *csi_records_staging(struct arena *arena, const char *folder, const char *driver, const char *handle);

#endif
