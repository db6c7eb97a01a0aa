/* Shared by csi.c, which iterates over a pod's volumes, and csi_steps.c, which has the steps for one volume. */
#ifndef NODEAGENT_VOLUME_CSI_PARTS_H
#define NODEAGENT_VOLUME_CSI_PARTS_H

#include "common/closing.h"
#include "nodeagent/volume/csi.h"
#include "nodeagent/volume/csi_drivers.h"
#include "nodeagent/volume/csi_messages.h"
#include "nodeagent/volume/csi_records.h"
#include "nodeagent/volume/csi_requests.h"

struct csi {
    struct env *env;
    struct kube_client *client;
    char *node, *root;
    void (*changed)(void *arg);
    struct json *(*node_object)(void *arg, struct json_doc *d);
    struct metrics *metrics;
    void *arg;
    struct csi_drivers *drivers;
    struct csi_node *publisher;
    struct informer *objects; /* watches CSIDrivers; NULL until a driver has registered */
    struct csi_records records;
    struct list tasks, releases;
    uint64_t last_task_id;
    struct closing close;
};

enum csi_object {
    CSI_OBJECT_DRIVER,
    CSI_OBJECT_ATTACHMENT,
    CSI_OBJECT_NODE,
    CSI_OBJECT_STAGE_SECRET,
    CSI_OBJECT_PUBLISH_SECRET,
    CSI_OBJECT_EXPAND_SECRET,
    CSI_OBJECT_COUNT
};
enum csi_waits_for { CSI_FOR_NOTHING, CSI_FOR_VOLUME, CSI_FOR_API, CSI_FOR_DRIVER, CSI_FOR_TIMER, CSI_FOR_HELPER };

struct csi_task {
    struct csi *csi;
    struct csi_call *call;
    const struct csi_release *release; /* NULL: the call is a worker's */
    uint64_t id;
    struct list link;
    struct deferred deferred;
    const struct csi_step *steps;        /* one of the tables below */
    const struct csi_step *volume_steps; /* a refresh mounts a new volume */
    size_t step;
    size_t next_volume; /* index in the pod's volumes; unused when unmounting */
    bool has_volume, canceled, aborted, over;
    bool is_exclusive;         /* the current volume is ReadWriteOncePod */
    struct csi_record volume;  /* the current one; strings are in `arena`, or in the record being removed */
    struct csi_record *record; /* being removed */
    struct csi_volume v;
    const struct json *claim; /* its PVC, or NULL */
    struct json *objects[CSI_OBJECT_COUNT];
    enum csi_object asked;
    size_t tokens;     /* requested so far */
    uint64_t began_ns; /* when work on the current volume began */
    unsigned polls;
    struct arena arena; /* like `doc`, for the current volume */
    struct json_doc *doc;
    enum csi_waits_for waits_for;
    struct kube_call kube;
    struct grpc_query query;
    struct proc_run run;
    const char *argv[9];
    struct timer timer;
    int status;
    struct err why;
};

struct csi_step {
    bool (*wanted)(const struct csi_task *t);
    void (*begin)(struct csi_task *t); /* must lead to one of the two calls below; NULL in the last row */
};

extern const struct csi_step csi_mount_steps[], csi_remount_steps[], csi_refresh_steps[];
extern const struct csi_step csi_unmount_steps[], csi_unstage_steps[];
/* The timer of a task that waits for an object to change, or for fsGroup. */
void csi_on_timer(struct timer *timer);
bool csi_needs_attachment(const struct csi_task *t);
bool csi_needs_unstaging(
    const struct csi_task *t); /* the record that is being removed is the last of a staged volume */
bool csi_needs_expansion(const struct csi_task *t);

/* Defined in csi.c. */
struct csi_record *csi_volume_record(const struct csi_task *t); /* the current volume's, or NULL */
void csi_volume_locate(struct csi_task *t);                     /* sets the paths that the driver gets */
void csi_volume_forget(struct csi_task *t); /* the volume that is being mounted needs no unmounting */
void csi_step_done(struct csi_task *t);
void csi_step_failed(struct csi_task *t, const struct err *why);

#endif
