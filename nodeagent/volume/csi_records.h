/* Records which CSI volumes are mounted for which pods; csi.c owns the records. Each has a file next to its mount,
 * in the kubelet's format, so that a later agent can unmount it. The paths are also the kubelet's:
 *
 *   DIRECTORY/pods/UID/volumes/kubernetes.io~csi/VOLUME/mount, vol_data.json     published for a pod
 *   DIRECTORY/plugins/kubernetes.io/csi/DRIVER/HASH/globalmount                  staged for the node
 *
 * Some drivers recognize a block volume by its paths. There these two are symbolic links, and the driver gets their
 * targets below DIRECTORY/plugins/kubernetes.io/csi/volumeDevices. A volume of an older agent has no links. */
#ifndef NODEAGENT_VOLUME_CSI_RECORDS_H
#define NODEAGENT_VOLUME_CSI_RECORDS_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "common/list.h"
#include "common/mem.h"

struct csi_record {
    struct list link;
    char *uid, *volume; /* the pod's UID; the name of the PersistentVolume or inline volume */
    char *driver, *handle;
    char *attachment; /* name of the VolumeAttachment; "": it needs none */
    bool ephemeral;   /* an inline volume */
    bool staged;      /* not stored: a later agent stages again, which is harmless */
    bool
        released; /* the pod no longer has it, but it is not unstaged yet; not stored: a later agent unpublishes again */
    enum {
        CSI_UNPUBLISHED, /* NodePublishVolume was not called, or had a final error and never a success */
        CSI_UNCERTAIN,   /* it has had no final result */
        CSI_PUBLISHED,   /* also assumed for the records of an earlier agent, unless they note a refusal */
        CSI_READY,       /* fsGroup and expansion have followed */
    } publication;
    int64_t size_bytes;   /* that this node has last seen or made it; 0: unknown */
    bool is_confirmed;    /* a NodePublishVolume of this agent has succeeded */
    bool notes_refusal;   /* its file says that the driver has refused to publish it */
    bool expands_offline; /* the driver has refused to expand it while it is in use */
    uint64_t visited_by;  /* the last task that tried to unpublish it */
};

struct csi_records {
    char *directory;
    struct list all;
};

/* Reads the existing records. An invalid file is left alone and reported to `odd`. */
void csi_records_init(struct csi_records *r, const char *directory, void (*odd)(void *arg, const char *path),
                      void *arg);
void csi_records_release(struct csi_records *r);

/* Copies the strings. If a record of that pod and volume exists, only `staged` and `released` are updated. */
int csi_records_add(struct csi_records *r, const struct csi_record *texts, struct err *reterr);
/* Notes in the record's file whether the driver has refused to publish the volume, so that nothing needs undoing. */
int csi_records_note_refusal(const struct csi_records *r, struct csi_record *record, bool refused, struct err *reterr);
/* Creates the links of a block volume, unless something is at their place. */
int csi_records_link_device(const struct csi_records *r, const struct csi_record *record, bool stages,
                            struct err *reterr);
/* Call it after the volume was unmounted. Removes its directory, which must be empty. */
int csi_records_remove(struct csi_records *r, struct csi_record *record, struct err *reterr);

/* Call it after the volume was unstaged. Removes its staging directory. */
int csi_records_unstaged(const struct csi_records *r, const char *driver, const char *handle, struct err *reterr);

/* The pod's first record that is not released, or NULL. */
struct csi_record *csi_records_of(const struct csi_records *r, const char *uid);
struct csi_record *csi_records_find(const struct csi_records *r, const char *uid, const char *volume); /* or NULL */
/* Returns the number of pods that use the volume. *ret_staged (may be NULL) is set to whether it is staged. */
size_t csi_records_users(const struct csi_records *r, const char *driver, const char *handle, bool *ret_staged);

char *csi_records_target(struct arena *arena, const char *directory, const char *uid, const char *volume);
char *csi_records_staging(struct arena *arena, const char *directory, const char *driver, const char *handle);
char *csi_records_follow(struct arena *arena, char *path); /* what the driver gets for one of these two */

#endif
