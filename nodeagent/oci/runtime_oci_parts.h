/* Shared by runtime_oci.c, runtime_oci_shims.c and runtime_stream.c. */
#ifndef NODEAGENT_RUNTIME_OCI_PARTS_H
#define NODEAGENT_RUNTIME_OCI_PARTS_H

#include "common/list.h"
#include "nodeagent/host/host.h"
#include "nodeagent/runtime/runtime_counts.h"
#include "nodeagent/oci/runtime_oci.h"
#include "nodeagent/oci/start_queue.h"
#include "nodeagent/runtime/runtime_work.h"

/* One running container, or the sandbox. */
struct shim_watch {
    struct runtime_oci *rt;
    struct proc_watch watch;
    struct list link;
    char *uid, *container; /* container NULL: the sandbox */
    char *id, *folder; /* `id`, in arena, is the name for the runtime program */
    char *layers, *image; /* of its root: names with ':', "sha256:…"; "": not known */
    char *volumes;        /* of a sandbox: what it says of images that are volumes (HOST_IMAGES); NULL: there are none */
    int64_t users; /* of a sandbox with users of its own: whom its user 0 is to the machine; else 0 */
    unsigned attempt;
    struct proc_run cleanup;
    const char *argv[10];
    struct arena arena;
};

struct runtime_oci {
    struct env *env;
    struct runtime_place place;
    char *state, *program, *handlers, *default_handler, *cgroup_root, *pause_image;
    struct netns_options network;
    struct arena network_texts;
    struct timer network_timer; /* polls the directory of another program's network */
    bool lacks_network;
    void (*network_changed)(void *arg);
    struct image_store *images;
    struct runtime_events events;
    int machine_mounts;
    unsigned request_ms;
    int64_t upgraded_ms; /* when this node last ran a release that gave users the group 0; 0: it never did */
    struct list shims, calls, streams;
    struct start_queue sandboxes;
    struct runtime_counts counts;
    uint64_t exec_count; /* names their folders */
};

/* Of what a pod has in memory: config.json of containers, the runtime program's state, files of volumes, process.json. */
char *runtime_oci_config(const struct runtime_oci *rt, const char *uid, const char *container, unsigned attempt, struct arena *arena);
/* The runtime program of a pod. The file of this name in its sandbox's directory records it, if it is not the default. */
#define RUNTIME_OCI_PROGRAM_FILE "program"
const char *runtime_oci_program(const struct runtime_oci *rt, const char *uid, struct arena *arena);
/* The runtime program with its own options into `argv`, to ask it about container `id`; how many they are, at most 4. */
size_t runtime_oci_argv(const struct runtime_oci *rt, const char *uid, const char *id, const char **argv, struct arena *arena);
/* The process id in FOLDER/NAME; 0: none there. */
int runtime_oci_pid(const char *folder, const char *name);
/* EXEC_FOLDER/process.json: the container's own process with other arguments; same user, environment, folder and rights. */
int runtime_oci_process_write(const char *config, const char *exec_folder, const char *const *command, bool terminal,
                              int64_t *ret_oom_score, struct err *reterr);
/* The 4 words that come before the runtime program when it runs that process. */
size_t runtime_oci_exec_argv(int64_t oom_score, const char **argv, struct arena *arena);

/* Like runtime_memory_of. Once the sandbox has died, the path leads through the shim of the container whose attempt
 * has `folder`, which may be NULL. */
char *runtime_oci_memory(const struct runtime_oci *rt, const char *uid, const char *folder, struct arena *arena);
/* runtime_oci_shims.c: the shim of a pod's sandbox; 0: none lives. */
int runtime_oci_sandbox_shim(const struct runtime_place *place, const char *uid);
/* runtime_oci_shims.c: watches the shim `pid` until its container has ended; texts are copied. `container` NULL: the sandbox */
void runtime_oci_shim_watch(struct runtime_oci *rt, int pid, const char *uid, const char *container, unsigned attempt,
                            const char *folder, const char *image);
void runtime_oci_shims_free(struct runtime_oci *rt); /* forgets them; what runs goes on */
/* runtime_oci_shims.c: the shim that began in FOLDER, if it lives and has not started its container yet; else 0. */
int runtime_oci_shim_beginning(const char *folder);
/* runtime_oci_shims.c: ends all of those that this pod has. */
void runtime_oci_shims_give_up(struct runtime_oci *rt, const char *uid);
/* Of struct runtime_ops: what an earlier agent left, running or ended. */
int runtime_oci_recover(void *impl, void (*found)(void *arg, const struct runtime_found *f), void *arg, struct err *reterr);
/* runtime_oci.c: a shim of this pod has ended: whoever stops the pod may have waited for it. */
void runtime_oci_stop_waits_check(struct runtime_oci *rt, const char *uid);

/* runtime_oci_rootfs.c: sets upgraded_ms, before the state directory is created. */
int runtime_oci_upgrade_note(struct runtime_oci *rt, struct err *reterr);
/* runtime_oci_rootfs.c: writes HOST_ROOTFS for the shim of this container. */
int runtime_oci_rootfs_write(const struct runtime_oci *rt, const struct binds *b, struct err *reterr);
/* runtime_oci_rootfs.c: adds the node's devices to those of `b`, if the container is privileged. */
void runtime_oci_devices_add(struct binds *b);

/* runtime_oci_network.c: after `place`. */
void runtime_oci_network_init(struct runtime_oci *rt, const struct runtime_oci_options *o);
void runtime_oci_network_release(struct runtime_oci *rt);
/* runtime_oci_network.c: the path that a pod's sandbox has recorded for its network namespace; NULL: none. */
const char *runtime_oci_netns(const struct runtime_oci *rt, const char *uid, struct arena *arena);
/* runtime_oci_network.c: records a new path, in the arena of `w`. */
int runtime_oci_netns_choose(struct runtime_work *w, const char **ret_path);
/* runtime_oci_network.c: removes the names that no sandbox has recorded. */
void runtime_oci_netns_sweep(const struct runtime_oci *rt);

/* runtime_stream.c */
void runtime_oci_stream_start(void *impl, struct runtime_stream *s);
void runtime_oci_stream_write(struct runtime_stream *s, struct slice bytes);
void runtime_oci_stream_input_end(struct runtime_stream *s);
void runtime_oci_stream_pause(struct runtime_stream *s, bool paused);
void runtime_oci_stream_resize(struct runtime_stream *s, unsigned width, unsigned height);
void runtime_oci_stream_cancel(struct runtime_stream *s);

#endif
