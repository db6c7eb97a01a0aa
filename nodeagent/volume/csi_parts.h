/* Shared by csi.c, which takes a pod's volumes one after the other, and csi_steps.c, which knows what is done for one.
 */
#ifndef NODEAGENT_VOLUME_CSI_PARTS_H
#define NODEAGENT_VOLUME_CSI_PARTS_H

#include "nodeagent/volume/csi.h"
#include "nodeagent/volume/csi_drivers.h"
#include "nodeagent/volume/csi_messages.h"
#include "nodeagent/volume/csi_records.h"
#include "nodeagent/volume/csi_requests.h"

struct csi {
    struct env *env;
    struct kube_client *client;
    char *node, *self;
    void (*changed)(void *arg);
    void *arg;
    struct csi_drivers *drivers;
    struct csi_node *tells;
    struct csi_records records;
    struct list tasks;
    void (*closed)(void *arg);
    void *closed_arg;
};

enum csi_object {
    CSI_OBJECT_DRIVER,
    CSI_OBJECT_ATTACHMENT,
    CSI_OBJECT_STAGE_SECRET,
    CSI_OBJECT_PUBLISH_SECRET,
    CSI_OBJECT_EXPAND_SECRET,
    CSI_OBJECT_COUNT
};
enum csi_waits_for { CSI_FOR_NOTHING, CSI_FOR_VOLUME, CSI_FOR_API, CSI_FOR_DRIVER, CSI_FOR_TIMER, CSI_FOR_GROUP };

struct csi_task {
    struct csi *csi;
    struct csi_call *call;
    struct list link;
    struct deferred deferred;
    const struct csi_step *steps; /* one of the tables below */
    size_t step;
    size_t next_volume; /* of the pod, but when unmounting */
    bool has_volume, canceled, over;
    struct csi_record volume;  /* at hand; texts in `arena`, or of the record that goes */
    struct csi_record *record; /* which goes */
    struct csi_volume v;
    const struct json *claim; /* NULL: it has none */
    struct json *objects[CSI_OBJECT_COUNT];
    enum csi_object asked;
    size_t tokens; /* asked for until now */
    unsigned looks;
    struct arena arena; /* like `doc`, of the volume at hand */
    struct json_doc *doc;
    enum csi_waits_for waits_for;
    struct kube_call kube;
    struct grpc_ask ask;
    struct proc_run run;
    const char *argv[6];
    struct timer timer;
    int status;
    struct err why;
};

struct csi_step {
    bool (*wanted)(const struct csi_task *t);
    void (*begin)(struct csi_task *t); /* ends in one of the two calls below; NULL: the last row */
};

extern const struct csi_step csi_mount_steps[], csi_refresh_steps[], csi_unmount_steps[];
void csi_look_again(struct timer *timer); /* of a task that waits for an attachment */
bool csi_needs_attachment(const struct csi_task *t);

/* Of csi.c. */
void csi_step_over(struct csi_task *t);
void csi_step_failed(struct csi_task *t, const struct err *why);

#endif
