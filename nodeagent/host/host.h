/* The machine as the node agent sees it: files of its own folder, mounts, cgroups, facts. host_linux.c is the only file
 * with those system calls. All calls are short and synchronous; what may take long (unpacking, pulling, the runtime) is a
 * process of its own through the proc seam. Errors name the path. */
#ifndef NODEAGENT_HOST_H
#define NODEAGENT_HOST_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/file_replace.h"

/* Puts this process into a mount namespace of its own, in which a cgroup2 hierarchy beside cgroup v1 ("hybrid") is
 * covered, because crun refuses to run where it sees both. Mounts made inside never reach the machine; they end with the
 * last process of the namespace. ERR_PERMISSION without root. */
int host_private_mounts(struct err *reterr);
/* Before that: a descriptor of the machine's mounts, which shims need where a container shares some (mountPropagation). */
int host_machine_mounts(struct err *reterr);

/* The same for the agent of the node whose folder is `root`: it finds the mounts that an earlier one had. In them, HOST_KUBELET
 * and HOST_LOGS are this node's (host_linux_directories.c); what is mounted below the former propagates to its peers. */
#define HOST_LOGS "/var/log"
#define HOST_KUBELET "/var/lib/kubelet"
#define HOST_DEVICE_PLUGINS HOST_KUBELET "/device-plugins"
#define HOST_POD_RESOURCES HOST_KUBELET "/pod-resources"
int host_mounts_enter(const char *root, struct err *reterr);
/* Instead, where another runtime starts containers: the agent stays among the machine's mounts, which that one has, too, and
 * HOST_KUBELET is this node's there. */
int host_mounts_share(const char *root, struct err *reterr);

/* For those two. `has_machine`: no other node runs on it. */
int host_directories_kubelet(const char *root, bool has_machine, struct err *reterr);
int host_directories_logs(const char *root, bool has_machine, struct err *reterr);
bool host_namespace_is_machines(const char *kind); /* "net", "mnt": this process has that of process 1 */
bool host_mount_is_shared(const char *path); /* the mount that it is on has peers */
/* The path of an administrator's file, such as "config.json": in `root`/kubelet, else in the machine's HOST_KUBELET. The caller's. */
char *host_kubelet_file(const char *root, const char *name);

/* Calls host_detach for what this process sees mounted at the `given` path and below it; only below it if that ends
 * with a slash. */
int host_unmount_below(const char *given, struct err *reterr);
/* Removes a mount point with all mounts on and below it, without an effect on their peers. A covered file goes too, but
 * a covered directory stays if it has files or cannot be removed. The mounts on that go by host_unmount_top. */
int host_detach(const char *mount_point, struct err *reterr);
/* Unmounts only the topmost mount at `path`, without an effect on the peers of those below it. It is not safe if a
 * covered mount is a peer of the host's. */
bool host_unmount_top(const char *path);

int host_mkdirs(const char *path, unsigned mode, struct err *reterr); /* with parents; existing is fine */
/* Returns a path to free, at which the program stays as it is now, even if an upgrade or a rollback replaces or removes it.
 * For a missing program, that is `path`, and *ret_fd is -1. */
char *host_program_hold(const char *path, int *ret_fd);
void host_program_release(int fd); /* -1 is fine */
/* file_replace, which a simulated node replaces. */
int host_replace_file(const char *path, struct slice content, unsigned mode, enum file_durability durability, struct err *reterr);
int host_write_file(const char *path, struct slice content, unsigned mode, struct err *reterr); /* FILE_VOLATILE */
int host_sync_directory(const char *path, struct err *reterr); /* its names; waits for the disk */
int host_read_file(const char *path, uint64_t offset, size_t bytes_max, struct buf *out, struct err *reterr); /* appends */
/* Appends a regular file that a container controls. Links are resolved as if `root` were "/", so none leads out.
 * ERR_NOT_FOUND; ERR_INVALID: it is not a regular file; ERR_TOO_LARGE. */
int host_read_in_root(const char *root, const char *path, size_t bytes_max, struct buf *out, struct err *reterr);
/* `path` belongs to the group and what is made in it will, too; with `tree` also what is there, for reading. Only trees that
 * no container can write: their names are walked. */
int host_give_group(const char *path, int64_t gid, bool tree, struct err *reterr);
int host_give_user(const char *path, int64_t uid, struct err *reterr); /* not through a link */
int host_symlink(const char *to, const char *path, struct err *reterr); /* takes the place of what is at `path` in one step */
int host_read_link(const char *path, struct buf *out);                  /* 0 or ERR_NOT_FOUND; appends */
/* Waits for an exclusive lock on the directory. Returns a descriptor for host_unlock, or an error. */
int host_lock(const char *directory, struct err *reterr);
void host_unlock(int fd); /* an error is fine */
int host_rename(const char *from, const char *to, struct err *reterr);
int host_remove_tree(const char *path, struct err *reterr); /* absent is fine; never enters a mount, also none of the same file system */
int host_remove_empty(const char *path, struct err *reterr); /* a file, or a folder with nothing in it; absent is fine */
int host_list(const char *path, void (*each)(void *arg, const char *name), void *arg, struct err *reterr); /* byte order */

/* A name for FOLDER/NAME that fits a unix socket's address, however long the folder's path is. It lives as long as the
 * descriptor returned, to be closed by host_socket_path_close. ERR_NOT_FOUND and others, naming the folder. */
int host_socket_path(const char *folder, const char *name, char ret_path[108], int *ret_fd, struct err *reterr);
void host_socket_path_close(int fd);

struct host_stat {
    uint64_t size_bytes, inode;
    int64_t changed_ns; /* of its inode */
    int64_t modified_ns; /* of its content */
    bool is_folder, is_socket, is_block, is_char;
    unsigned mode, uid, gid;
    unsigned major, minor; /* of a device */
};
int host_stat(const char *path, struct host_stat *ret); /* 0, ERR_NOT_FOUND, ERR_PERMISSION or ERR_IO */

/* Of the directory of an unpacked layer (host_linux_layer_sync.c). UNRELIABLE: the host restarted before the layer was synced. */
enum host_layer_state { HOST_LAYER_SYNCED, HOST_LAYER_UNSYNCED, HOST_LAYER_UNRELIABLE };
#define HOST_UNSYNCED_ATTRIBUTE "trusted.keelson.unsynced"
enum host_layer_state host_layer_state(const char *directory);
/* These two wait for the disk, so only helpers call them. */
int host_layer_mark_unsynced(const char *directory, struct err *reterr);
int host_sync_filesystem(const char *directory, struct err *reterr);

/* Creates or replaces a device node with the type, numbers, mode and owner of `st`. */
int host_device_make(const char *path, const struct host_stat *st, struct err *reterr);
void host_sockets_remove(const char *directory); /* which may be missing; other files stay */

/* The options of the mount that `path` is on which restrict its files. */
enum { HOST_NO_EXEC = 1, HOST_NO_SUID = 2, HOST_NO_DEVICES = 4 };
unsigned host_restrictions(const char *path, struct buf *table); /* `table` keeps the mounts for further calls: empty at first */

/* Calls `each` for every device node below /dev that a privileged container gets. */
void host_devices(void (*each)(void *arg, const char *path, const struct host_stat *st), void *arg);

bool host_program_exists(const char *program); /* an absolute path, or a name on PATH */
int host_socket_listener(const char *path);    /* the process that listens on a unix socket; 0: not known */

/* Does the process run (zombies do not) with `marker` among its arguments? Guards against a reused pid. */
bool host_process_is(int pid, const char *marker);

/* What follows the argument `name` of that process; "": it has no such, or is gone. The caller's. */
char *host_process_argument(int pid, const char *name);

/* Cgroups. `path` is relative to the hierarchy ("keelson/kubepods/podX"); on version 1 a cgroup is a folder in each
 * controller the agent uses. */
int host_cgroup_version(void); /* 1 (also hybrid) or 2 */
int host_cgroup_make(const char *path, struct err *reterr);
int host_cgroup_add_hugetlb(const char *path, struct err *reterr); /* after host_cgroup_make */
int host_cgroup_write(const char *controller, const char *path, const char *file, const char *value, struct err *reterr);
/* Appends what a file of the cgroup says; `path` "" is the root of the hierarchy. ERR_NOT_FOUND when the cgroup is gone. */
int host_cgroup_read(const char *controller, const char *path, const char *file, struct buf *out, struct err *reterr);
void host_cgroup_remove(const char *path); /* with the empty cgroups below it; harmless when absent or busy */
void host_cgroup_kill(const char *path);   /* SIGKILL to every process in it and below */

#define HOST_PAGE_SIZES_MAX 8
struct host_pages { /* a pool of huge pages */
    uint64_t page_bytes, count;
};

struct host_facts {
    unsigned cpu_count;
    uint64_t memory_bytes, swap_bytes, disk_bytes, open_files_max;
    bool selinux;          /* is on: containers need labels */
    bool apparmor;         /* is on */
    bool apparmor_default; /* containers without a profile get ours: the agent sets this from --apparmor-default */
    bool in_user_namespace;
    bool cgroup_v2;
    bool cgroup_nested;    /* cgroup v1 shows only a part of its hierarchies, as in a container */
    bool swap_accounting;  /* cgroups can limit swap */
    bool limited_swap;     /* pods may use swap: the agent sets this from --swap-behavior */
    bool thermal_throttle; /* the CPUs have such a directory in /sys */
    bool hugetlb;          /* cgroups can limit huge pages */
    struct host_pages pages[HOST_PAGE_SIZES_MAX];
    size_t page_size_count;
    char hostname[65];
    uint64_t capabilities; /* what this process may hand on (CapBnd and CapPrm) */
    char kernel[64], os_image[128], machine_id[64], boot_id[64], system_uuid[64], architecture[32];
};
int host_facts(const char *folder, struct host_facts *ret, struct err *reterr);

/* Memory and space under pressure? For the node's conditions. */
struct host_usage {
    uint64_t memory_available_bytes, disk_free_bytes, disk_total_bytes;
    uint64_t inodes_free, inodes_total, pids_free, pids_total; /* totals 0: not known */
};
int host_usage(const char *folder, struct host_usage *ret, struct err *reterr);

/* Of pods' interfaces, where so many bytes of a packet are for what brings it to other nodes. 0: not known. */
#define HOST_POD_BRIDGE "cni0"
unsigned host_pod_mtu(const char *node_ip, unsigned tunnel_bytes);

int host_self_program(char *path, size_t size, struct err *reterr); /* of this very process, for starting helpers */

/* What a pod keeps in memory: see host_linux_memory.c. All of it is for shims. The sandbox's mounts POD/memory, with the pod's
 * /dev/shm in it. The others begin from its mounts, to which they first add the volumes that FOLDER/memory.json lists as {"path",
 * "kept", "size", "gid", "pageSize"}, the last four optional, where they are not there yet. With "pageSize" it has huge pages.
 * If an earlier sandbox's volume is still mounted at "kept", that one is taken. */
#define HOST_MEMORY "memory"
#define HOST_MEMORY_SHM "shm"
int host_memory_open(const char *folder, struct err *reterr);
int host_memory_here(const char *folder); /* this process's id, if it is open among its own mounts; else 0 */
int host_memory_join(int pid, struct err *reterr);
int host_memory_volumes_mount(const char *folder, struct err *reterr);

/* Layers, topmost first, with ':', as the root of a container, or read-only where `upper` is NULL. All folders but that of the
 * layers are made; the process stands in `names` afterwards. 0 or -errno. */
struct host_overlay {
    const char *layers_folder, *layers;
    const char *names; /* a new folder for short names of them */
    const char *root;  /* where they are mounted */
    const char *upper, *work;
};
#define HOST_OVERLAY_NOTHING "nothing"
int host_overlay_mount(const struct host_overlay *o);

/* FOLDER/NAME.json, a list that the agent has written for a shim. `*ret` is NULL where it has written none. */
struct json;
struct json_doc;
int host_list_read(const char *folder, const char *name, size_t bytes_max, struct json_doc *d, struct json **ret, struct err *reterr);
/* host_read_file and host_write_file for one JSON value. ERR_BAD_REQUEST: the file is not JSON. */
int host_json_read(const char *path, size_t bytes_max, struct json_doc *d, struct json **ret, struct err *reterr);
int host_json_replace(const char *path, const struct json *value, unsigned mode, enum file_durability durability, struct err *reterr);
int host_json_write(const char *path, const struct json *value, unsigned mode, struct err *reterr);

/* Volumes that are images, for the shim of a sandbox: FOLDER/images.json lists them as {"name", "path", "image", "layers"}. */
#define HOST_IMAGES "images"
int host_images_mount(const char *folder, const char *layers_folder, struct err *reterr);

/* For the shim of a container, once its root is mounted: see host_linux_rootfs.c. DIRECTORY/rootfs.json has
 *   "user", "group", "strict", "groups"   an oci_user_query, whose result replaces process.user in config.json
 *   "volumes": [{"path", "source"}]       the image's VOLUMEs; each `source` is created as a copy of `path` in the root
 *   "former": {"gid", "untilMs", "volumes"}
 *                                         the group that earlier releases gave. If one of `volumes` needs it, it becomes a
 *                                         supplementary group, and the file DIRECTORY/HOST_GROUP_KEPT says so. */
#define HOST_ROOTFS "rootfs"
#define HOST_USER "user" /* in DIRECTORY: the result, as a container's status has it */
#define HOST_GROUP_KEPT "group-kept"
int host_rootfs_prepare(const char *directory, struct err *reterr);

/* Was the volume at `path` created before `before_ms`, and has it a file that gives `uid` some access only through `gid`? */
struct host_group_need {
    int64_t uid, gid, before_ms;
};
bool host_volume_needs_group(const char *path, const struct host_group_need *need);

/* Pods with users of their own: see host_linux_users.c. `base` is the machine's user that is their user 0. */
#define HOST_USERS 65536     /* so many each */
#define HOST_STAGE "/dev/shm" /* where the shim mounts what a container gets: its root at rootfs, all else at 0, 1, … */
#define HOST_STAGED "staged"  /* FOLDER/staged.json lists the latter as {"source", "mapped"} */
int host_users_open(int64_t base, struct err *reterr); /* a descriptor of such a namespace */
int64_t host_users_of(int pid);                        /* its base; 0: the machine's own users, or it is gone */
int host_users_map(const char *from, const char *to, int users, struct err *reterr); /* the mounts at `from`, at `to` as well */
int host_users_stage(const char *folder, int users, struct err *reterr);
void host_users_unstage(void); /* once the container has it */

/* Parts of volumes for a container: FOLDER/subpaths.json lists them as {"volume", "root", "path", "shared", "slave", "restrictions"}, and the shim mounts each
 * at FOLDER/subpaths/N, N its place in the list. Links in `path` are followed as long as they stay below the folder `root`, whoever
 * changes them meanwhile; a folder that is missing is made. What is shared is a mount of the machine, and below HOST_KUBELET of the node,
 * whose namespaces the descriptors are of: what is mounted in either is in
 * both. ERR_INVALID: one leads out, or cannot be shared.
 *
 * A part also has its "target" in the container, and what its pod has "asked" for: {"readOnly", "restrictions"}. If it
 * is on another mount than `root`, FOLDER/HOST_SUBPATH_OPTIONS.json gets those together with that mount's, under
 * the key "target". They replace the options that came from the volume's root. With "recursiveReadOnly", the part and
 * the mounts below it become read-only.
 *
 * FOLDER/HOST_MOUNT_POINTS.json lists {"root", "path", "source"}. Each `path` is created below `root`: as a file if
 * `source` is one, and otherwise as a directory. */
#define HOST_SUBPATHS "subpaths"
#define HOST_MOUNT_POINTS "mount-points"
#define HOST_SUBPATH_OPTIONS "subpath-options"
#define HOST_SUBPATHS_BYTES_MAX ((size_t)1024 * 1024) /* of either file */
int host_subpaths_mount(const char *folder, int machine_mounts, int node_mounts, struct err *reterr);

/* The shim: `nodeagent shim …` (see host_linux_shim.c). Returns the exit code of the process. */
#define HOST_SHIM_CONFIG 3    /* the container cannot be configured as its pod wants it */
#define HOST_SHIM_CONTAINER 4 /* the runtime cannot start it: there is no such program in it, …; 1: anything else */
#define HOST_SHIM_CLEAR_MS 10000 /* how long the runtime may take to clear away what did not start, before a start and after */
int host_shim_main(int argc, char **argv);

/* What this program does in processes of its own, by its first argument; they end with 0, or say on standard error what is wrong:
 *   shim …                        as above
 *   remove [--cgroup PATH] [--netns PATH] [--withdraw ROOT UID] [--kubelet-pod ROOT UID] [--unmount PATH] [--log PATH] PATH…
 *                                 host_cgroup_remove, host_netns_remove, host_expose_withdraw, host_expose_remove,
 *                                 host_unmount_below, host_remove_tree. HOST_KEEP_EMPTY_DIRS may precede --withdraw
 *   expose POD_DIRECTORY PID      see host_expose.h
 *   stage FOLDER                  host_memory_volumes_mount, host_subpaths_mount, for containers of another runtime
 *   unpack FILE FOLDER LAYERS LOWER
 *                                 an image layer, FOLDER re-created; what it deletes is marked as overlayfs wants it.
 *                                 LOWER names the layers below it in the directory LAYERS, topmost first, with ':'.
 *                                 Prints HOST_UNPACK_INHERITS if the result depends on them.
 *                                 Fails and prints HOST_UNPACK_DAMAGED if FILE is a layout's blob whose name is not its SHA-256.
 *   unpack FILE FOLDER --alone    the same without the layers below; fails as soon as the result would depend on them
 *                                 FOLDER is gone if it fails, not if the agent ends, with which this ends, too
 *   sync-layers FOLDER…           syncs unpacked layers, and records that for host_layer_state
 *   with-agent PROGRAM …          that program, which ends with the agent
 *   await PID_FILE PROGRAM …      that program, and then the process that it has left in the file; exits as that process does
 *   exec MODE PROGRAM …           see host_linux_exec.c
 *   system-log DIRECTORY PATH     see host_linux_system_log.c
 *   reclaim FOLDER NAME           host_volume_remove
 *   own GID always|once PATH      a volume for a pod's fsGroup, with all that is in it; once: not if the volume itself is so already
 *   mount PID TYPE SOURCE OPTIONS TARGET
 *                                 for a pod whose sandbox's shim is PID; 0: only to find out whether it can be mounted
 *   disk PID DEVICE TYPE rw|ro OPTIONS TARGET [GID always|once]
 *                                 like `mount` and `own`, for a block device; an empty one is formatted unless it is "ro"
 *   grow DEVICE TYPE OPTIONS TARGET
 *                                 the file system of such a device gets all of its size
 *   measure PATH…                 tells on a line each how many bytes of disk the files in these folders take
 *   forward PID PORT              see host_linux_forward.c
 *   mounts-of ROOT                see host_linux_mounts.c
 *   leave ROOT                    unmounts what the node has mounted at HOST_KUBELET and HOST_LOGS of the machine
 *   cdi NAME…                     see host_linux_cdi.c
 *   snapshot SOCKET POD …         see host_linux_snapshot.c
 *   slices …                      see slices.h
 *   guard, inspect, volumes …     see host_volumes.h
 *   inhibit MS                    see host_linux_logind.c
 * Returns the exit code of the process, -1: the arguments are none of these. */
int host_helper_main(int argc, char **argv);
#define HOST_HELPER_INVALID 40 /* its exit code where a pod asks for what cannot be had; 1: anything else */
#define HOST_UNPACK_INHERITS "inherits"
#define HOST_UNPACK_DAMAGED "damaged"
#define HOST_UNPACK_ALONE "--alone"
#define HOST_SNAPSHOTS "snapshots" /* exists in the directory of a pod that has had some */
int host_snapshot_main(int argc, char **argv);
int host_unpack_main(int argc, char **argv);
int host_sync_layers_main(int argc, char **argv);
int host_system_log_main(int argc, char **argv);
int host_forward_main(int argc, char **argv);
int host_reclaim_main(int argc, char **argv);
int host_own_main(int argc, char **argv);
int host_mount_main(int argc, char **argv);
int host_disk_main(int argc, char **argv);
int host_grow_main(int argc, char **argv);
/* For those three: enters the mounts of the sandbox's shim, or temporary ones if `sandbox` is 0, and creates `target`. */
int host_mount_prepare(int sandbox, const char *target, struct err *reterr);
bool host_is_mount_point(const char *path);
bool host_is_mount_root(const char *path); /* also true for a bind mount within one file system */
char *host_mount_root_of(const char *path); /* where the mount with `path` is attached; NULL: unknown. The caller's. */
int host_exec_main(int argc, char **argv);
#define HOST_EXEC_CONSOLE "terminal" /* its console socket, in the working directory */
int host_cdi_main(int argc, char **argv);
int host_leave_main(int argc, char **argv);
int host_mounts_main(int argc, char **argv);
int host_inhibit_main(int argc, char **argv);
/* What `inhibit` says, each on a line, and what it is told; any other line says why the machine will not wait long enough. */
#define HOST_INHIBIT_READY "ready"
#define HOST_INHIBIT_SHUTDOWN "shutdown"
#define HOST_INHIBIT_CANCELED "canceled"
#define HOST_INHIBIT_GO "go\n"
int host_measure_main(int argc, char **argv);

/* The volume FOLDER/NAME with all that is in it; absent is fine, a missing `folder` is not. Never through links, never into other
 * mounts. */
int host_volume_remove(const char *folder, const char *name, struct err *reterr);

/* For `nodeagent image`; they wait. */
struct host_blob {
    char digest[72]; /* "sha256:…" */
    uint64_t size_bytes;
    const char *compression; /* "gzip" or "zstd"; NULL: neither */
};
/* Stores the regular file DIRECTORY/PATH in an OCI layout under its digest. `is_own`: it is linked instead of copied, and
 * `path` must stay within `directory`. */
int host_blob_store(const char *directory, const char *path, bool is_own, const char *layout, struct host_blob *ret, struct err *reterr);
bool host_blob_matches(const char *path, const char *hex); /* the file is readable and has this SHA-256 */
int host_program_run(const char *const *argv, struct buf *out, struct err *reterr); /* ERR_IO with its last line; `out` may be NULL */

#define HOST_APPARMOR_DEFAULT "keelson-default"
int host_apparmor_find(const char *name); /* 0: it is loaded; ERR_NOT_FOUND: it is not; else that is unknown */
int host_apparmor_load(struct err *reterr); /* that profile, unless the kernel has it; waits, and is for shims */

/* The cover of host_private_mounts, for a runtime that creates a container in `cgroup`; NULL: for none. */
int host_cover_hybrid_cgroup(const char *cgroup, struct err *reterr);

#endif
