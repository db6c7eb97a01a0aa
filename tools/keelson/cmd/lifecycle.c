/* keelson down, start, stop and kill: they delete a cluster, or start and stop its members. */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/install/leave.h"
#include "tools/keelson/membership/retirement.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/cluster/sandbox.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/process/flags.h"
#include "common/kube/archive_api.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/pki/keys.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cmd/commands.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/health/removed_early.h"
#include "tools/keelson/cluster/privileges.h"

#define VOLUMES "data/node/volumes" /* on an installed host, relative to its directory */

/* The names that keelson creates in `data` and its members' directories. An operator may keep other files beside them. */
#define MEMBERS_OF_UP "@(balance|@(master|node)-+([0-9]))"
#define STORE_STATE "@(store|store.@(retired.*|before-recovery*|restoring|part)|manifests.json|..*.new)"
#define DATA_FILES "@(audit-policy.json|registries.conf|nodes|snapshot|removed-early.*|..*.new)"
#define NODE_STATE                                                                                                     \
    "@(run|runtime|cni|devices|ingress|kubelet|kubelet-self-bound|machine-kubelet|manifests|manifests-mount|sent|"     \
    "mounts.pid|cgroup-slice|netproxy-down|removed-early.*|user-lookup-since|image-store.json|..*.new)"
#define NODE_CACHES "@(images|image-access|imported|layers|pinned|sweep-images|logs|containers.ext4?(.part|.mount))"

struct kept_volumes {
    size_t live, deleted;
    int error; /* an errno value: a directory could not be read, so it may hold more */
};

static size_t entries_count(const struct cluster *c, const char *name, int *ret_error)
{
    struct dirent **entries = NULL;
    char *path = mem_printf("%s/%s", c->directory, name);
    const int total = path_is_absent(path) ? 0 : scandir(path, &entries, NULL, NULL);
    if (total < 0)
        *ret_error = errno;
    mem_free(path);

    size_t count = 0;
    for (int i = 0; i < total; i++) {
        count += !list_has(". .. " DELETED_VOLUMES, slice_str(entries[i]->d_name));
        free(entries[i]);
    }
    free(entries);
    return count;
}

/* The nodes of `keelson up` have other directories, so their volumes never count. */
static struct kept_volumes volumes_find(const struct cluster *c)
{
    struct kept_volumes v = {0};
    v.live = entries_count(c, VOLUMES, &v.error);
    v.deleted = entries_count(c, VOLUMES "/" DELETED_VOLUMES, &v.error);
    return v;
}

static bool volumes_may_exist(struct kept_volumes v) { return v.live + v.deleted > 0 || v.error != 0; }

static struct slice moved_volumes(const struct cluster *c)
{
    return list_flag_value(c->nodeagent_arguments, "volumes-folder");
}

static void print_kept(const struct cluster *c, struct kept_volumes v)
{
    const bool has_data = !state_is_absent(c, "data");
    char *moved = mem_slice_dup(moved_volumes(c));
    const bool has_moved = !path_is_absent(moved);

    if (!state_is_absent(c, "backups"))
        (void)printf("cluster in %s is down; its backups and their key are kept there\n", c->directory);
    else
        (void)printf("cluster in %s is down%s\n", c->directory, has_data || has_moved ? "" : "; nothing is left");

    if (has_moved)
        (void)printf("the directory of --volumes-folder is kept: %s\n", moved);
    if (has_data && !volumes_may_exist(v))
        (void)printf("%s/data is kept, because it holds mounts or other files\n", c->directory);
    mem_free(moved);

    if (v.live > 0)
        (void)printf("persistent volumes kept in %s/" VOLUMES
                     ": %zu. Pods use them again if this host rejoins under the same "
                     "name; otherwise delete that directory\n",
                     c->directory, v.live);
    if (v.deleted > 0)
        (void)printf("deleted volumes kept in %s/" VOLUMES "/" DELETED_VOLUMES
                     ": %zu. A restore or an undo needs them; otherwise delete that directory\n",
                     c->directory, v.deleted);
    if (v.error != 0)
        (void)printf("%s/" VOLUMES " is kept, because it cannot be read: %s\n", c->directory, strerror(v.error));
}

/* A restore often follows. Neither status nor doctor works then, and the record of early removals is gone. */
static void print_history(const struct cluster *c)
{
    SCOPED(buf_release) struct buf text = {0};
    if (!state_is_absent(c, "backups/archive"))
        (void)archive_describe(c, "  ", &text); /* the text names the gaps */
    (void)printf("%.*s", SLICE_ARGS(buf_slice(&text)));

    removed_early_print_here(c);
}

/* A link or a mount point leads to a directory that may hold other files too. */
static bool is_plain_directory(const char *path, const char *parent)
{
    struct statx own;
    struct stat above;
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &own) != 0 || stat(parent, &above) != 0)
        return false;
    return S_ISDIR(own.stx_mode) && (own.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0 &&
           makedev(own.stx_dev_major, own.stx_dev_minor) == above.st_dev;
}

/* Removes the entries of `path` that match the extended pattern, and enters no other disk. `path` may be a link. */
static void matches_remove(const char *path, const char *pattern, bool with_directories)
{
    DIR *directory = opendir(path);
    if (directory == NULL)
        return;

    for (const struct dirent *e; (e = readdir(directory)) != NULL;) {
        if (list_has(". ..", slice_str(e->d_name)) || fnmatch(pattern, e->d_name, FNM_EXTMATCH) != 0)
            continue;
        SCOPED_TEXT char *entry = mem_printf("%s/%s", path, e->d_name);
        if (with_directories && is_plain_directory(entry, path))
            directory_remove(entry);
        else
            (void)unlink(entry); /* a mount point stays */
    }
    (void)closedir(directory);
}

static void entries_remove(const char *path, const char *pattern) { matches_remove(path, pattern, true); }

/* The record of the command goes last, so that another run finds the rest. */
static void last_files_remove(const struct cluster *c)
{
    state_remove(c, "admin.kubeconfig");
    state_remove(c, "rsctl.env");
    if (state_is_absent(c, "backups")) /* otherwise the backups still need the key */
        state_remove(c, "backup.key");
    state_remove(c, ".lock");
    state_remove(c, "cluster.json");
    unfinished_end(c);
    (void)rmdir(c->directory);
}

/* Removes an empty directory or a link. The path of --volumes-folder may lead through that link. */
static void parent_remove(const struct cluster *c, const char *path)
{
    (void)(moved_volumes(c).size > 0 ? rmdir(path) : remove(path));
}

/* Only keelson's names go, because volumes keep their paths when --volumes-folder is withdrawn. */
static void node_state_remove(const char *data, const char *node)
{
    entries_remove(node, NODE_STATE);

    char *real = realpath(node, NULL);
    if (is_plain_directory(node, data))
        entries_remove(node, NODE_CACHES);
    else if (real != NULL)
        (void)printf("the node's images and logs are kept in %s, because it is behind a symbolic link or a mount\n",
                     real);
    free(real);
}

/* A mounted disk may have other files too, and the volumes of other nodes. A link's target is left alone. */
static void own_volumes_remove(const char *node)
{
    struct stat st;
    SCOPED_TEXT char *volumes = mem_printf("%s/volumes", node), *record = mem_printf("%s/volumes-made", node);
    DIR *made = lstat(volumes, &st) == 0 && S_ISDIR(st.st_mode) ? opendir(record) : NULL;
    for (const struct dirent *e; made != NULL && (e = readdir(made)) != NULL;) {
        SCOPED_TEXT char *volume = mem_printf("%s/%s", volumes, e->d_name);
        if (slice_has_prefix(slice_str(e->d_name), SLICE("pvc-")) && is_plain_directory(volume, volumes))
            directory_remove(volume);
    }

    if (made != NULL)
        (void)closedir(made);
}

static void volumes_remove(const char *node)
{
    own_volumes_remove(node);
    entries_remove(node, "volumes?(-made)");
}

/* On a host without pods, the directory has an operator's files or the volumes of an earlier installation. */
static void node_remove(const struct cluster *c, const char *data, bool keep_volumes)
{
    SCOPED_TEXT char *node = mem_printf("%s/node", data);
    const bool is_own = plan_find(c, "node") != NULL;
    if (is_own)
        node_state_remove(data, node);

    if (!keep_volumes) {
        volumes_remove(node);
        if (is_own)
            parent_remove(c, node);
        else
            (void)rmdir(node); /* only if it is empty */
    }
}

/* A disk or a link's target loses only keelson's names. A plain directory goes whole. */
static void store_remove(const struct cluster *c, const char *data, const char *member)
{
    if (plan_find(c, member) == NULL)
        return;

    SCOPED_TEXT char *path = mem_printf("%s/%s", data, member);
    entries_remove(path, STORE_STATE);
    entries_remove(data, member);
}

/* Removes the files that keelson created, and the directory itself only if it is then empty. */
static void files_remove(const struct cluster *c, bool keep_volumes)
{
    char *data = mem_printf("%s/data", c->directory);
    node_remove(c, data, keep_volumes);
    store_remove(c, data, "master");
    store_remove(c, data, "witness");
    entries_remove(data, c->installed ? "balance" : MEMBERS_OF_UP);
    matches_remove(data, DATA_FILES, false);
    if (!keep_volumes)
        parent_remove(c, data);
    mem_free(data);

    static const char *const names[] = {"pki",
                                        "pids",
                                        "logs",
                                        "apiservers",
                                        "apiservers.epoch",
                                        "apiservers.slow",
                                        "nemesis",
                                        "retired",
                                        "former-masters",
                                        "former-nodes",
                                        UNPUBLISHED_FILE,
                                        UNFINISHED_APPLY,
                                        UNFINISHED_REMOVE,
                                        UNFINISHED_UPGRADE};
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        SCOPED_TEXT char *path = mem_printf("%s/%s", c->directory, names[i]);
        directory_remove(path);
    }
    last_files_remove(c);
}

/* For a host without cluster.json on which join, restore or down was interrupted. It may have the cluster's keys. */
static bool remains_remove(const char *directory)
{
    static const char *const empty[] = {"data", "pids", "logs"};
    struct cluster c = {0};
    (void)snprintf(c.directory, sizeof c.directory, "%s", directory);
    if (state_exists(&c, "cluster.json") ||
        !(unfinished_is(&c, "join") || unfinished_is(&c, "snapshot") || unfinished_is(&c, "down")) ||
        cluster_lock(directory, NULL) != 0 || keys_remove_provisional(&c, NULL) != 0)
        return false;
    char path[sizeof c.directory + 8];
    (void)snprintf(path, sizeof path, "%s/pki", c.directory);
    const char *placed = keys_find_private(&c);
    if (placed == NULL)
        directory_remove(path);
    else
        (void)printf("%s is kept, because it may have the only copy of %s\n", path, placed);
    for (size_t i = 0; i < ARRAY_LEN(empty); i++) {
        (void)snprintf(path, sizeof path, "%s/%s", c.directory, empty[i]);
        (void)rmdir(path); /* volumes stay */
    }
    last_files_remove(&c);
    (void)printf("removed what an interrupted command has left in %s\n", directory);
    return true;
}

static void members_end(const struct cluster *c, bool nodes)
{
    struct err err;
    for (size_t i = c->member_count; i > 0; i--) {
        const struct member *m = &c->members[i - 1];
        if ((m->kind == MEMBER_NODE) == nodes && member_end(c, m, nodes ? SIGKILL : SIGTERM, true, &err) < 0)
            (void)complain(&err);
    }
}

/* The record of an interrupted run shows that the user has agreed to `command`. */
static int confirm(const struct cluster *c, const char *command, bool delete_volumes, bool yes, struct err *reterr)
{
    if (!c->installed || yes || state_holds(c, UNFINISHED_FILE, slice_str(command)))
        return 0;

    (void)printf("This uninstalls the %s %s, and deletes its %s in %s.\n", c->members[0].name, c->host.name,
                 cluster_has_store(c) ? "store and its keys" : "containers and its keys", c->directory);
    if (cluster_has_master(c))
        (void)printf("If it is the last master, the cluster ends.\n");
    if (delete_volumes)
        (void)printf("Its persistent volumes are deleted too.\n");
    return ask_to_continue(false, reterr);
}

int keelson_down(struct keelson_args a)
{
    struct cluster c = {0};
    struct err err;
    struct buf left = {0};
    const char *directory = cluster_directory();
    bool delete_volumes = false, break_quorum = false, yes = false;
    const struct flag flags[] = {
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "directory of the cluster"},
        {.name = "delete-volumes",
         .type = FLAG_BOOL,
         .target = &delete_volumes,
         .help = "also delete the persistent volumes of an installed host; those of keelson up are always deleted"},
        {.name = "break-quorum",
         .type = FLAG_BOOL,
         .target = &break_quorum,
         .help = "on a master or a witness: continue even if it cannot leave the membership, or if the last master "
                 "cannot save a backup"},
        {.name = "yes",
         .letter = 'y',
         .type = FLAG_BOOL,
         .target = &yes,
         .help = "on an installed host: do not ask for confirmation"},
        {0}};
    struct flags_result given;
    if (take_flags(a, flags, &given, &err) < 0)
        return complain_flags(&err);
    const bool is_done = given.argument_count == 0 && directory[0] != '\0' && remains_remove(directory);
    flags_release(&given);
    int rv = is_done ? 0 : cluster_open(a, flags, KEELSON_DOWN_USAGE, &directory, &c, NULL);
    if (rv >= 0)
        return rv;

    const char *command = delete_volumes ? "down --delete-volumes" : "down";
    if (privileges_require(&c, &err) < 0 || confirm(&c, command, delete_volumes, yes, &err) != 0 ||
        retirement_lock(c.directory, &err) < 0)
        return complain(&err);
    if (c.installed && leave_cluster(&c, break_quorum, command, &err) != 0)
        return complain(&err);
    members_end(&c, true); /* first, so that their agents do not see the masters fail */
    members_end(&c, false);
    members_end(&c, true); /* a container that an agent was starting enters its cgroup only later */
    network_remove(&c);
    cgroups_remove(&c);
    leftovers(&c, &left);
    if (left.size > 0) {
        (void)fprintf(stderr, "keelson: these could not be removed; run keelson down again:\n%s", left.data);
        buf_release(&left);
        return 1;
    }
    if (c.host.units) {
        (void)unit_stop("pods", NULL); /* it has no process */
        sandboxes_uninstall();
    }

    struct kept_volumes volumes = delete_volumes ? (struct kept_volumes){0} : volumes_find(&c);
    backups_remove_leftovers(&c);
    if (archive_leave(&c, c.installed && break_quorum))
        (void)printf("the archive is removed, because this host has no backup to restore it with\n");
    print_history(&c);
    files_remove(&c, volumes_may_exist(volumes));
    units_unlink(&c);
    if (delete_volumes) /* on a mounted disk, they may be another node's */
        volumes.deleted = volumes_find(&c).deleted;
    print_kept(&c, volumes);
    return 0;
}

/* `extra` is a flag besides --dir, or the end of the table. */
static int with_member(struct keelson_args a, const char *usage, struct flag extra, struct cluster *c,
                       const struct member **ret)
{
    const char *name = NULL, *directory = cluster_directory();
    const struct flag flags[] = {
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "directory of the cluster"}, extra, {0}};
    struct err err;
    int rv = cluster_open(a, flags, usage, &directory, c, &name);
    if (rv >= 0)
        return rv;
    *ret = plan_find(c, name);
    if (*ret == NULL) {
        (void)fprintf(stderr, "keelson: the cluster has no %s: it has", name);
        for (size_t i = 0; i < c->member_count; i++)
            (void)fprintf(stderr, " %s%s", c->members[i].name, i + 1 < c->member_count ? "," : "\n");
        return 1;
    }
    return privileges_require(c, &err) < 0 || cluster_lock(c->directory, &err) < 0 ? complain(&err) : -1;
}

int keelson_start(struct keelson_args a)
{
    struct cluster c = {0};
    const struct member *m;
    struct err err;
    const char *process = "";
    const struct flag only = {
        .name = "process",
        .type = FLAG_TEXT,
        .target = &process,
        .help = "start only this process",
        .environment = "KEELSON_START_PROCESS"}; /* for the fault scripts, because an older host refuses the flag */
    int rv = with_member(a, "start master-N|node-N|balance [--process NAME] [--dir DIR]", only, &c, &m);
    if (rv >= 0)
        return rv;
    if (unfinished_is(&c, "migrate") && unfinished_refuse(&c, "", &err) != 0)
        return complain(&err);
    c.exists = true;
    if (!c.installed && front_proxy_make(&c, &err) != 0) /* its programs may have been rebuilt from a newer release */
        return complain(&err);
    if (retirement_allows_start(&c, m, true, &err) != 0 ||
        (process[0] == '\0' ? member_start(&c, m, &err) : member_start_one(&c, m, process, &err)) < 0)
        return complain(&err);
    (void)printf("%s is started\n", m->name);
    return 0;
}

static int end_verb(struct keelson_args a, const char *usage, int signal, bool all, const char *said)
{
    struct cluster c = {0};
    const struct member *m;
    struct err err;
    int rv = with_member(a, usage, (struct flag){0}, &c, &m);
    if (rv >= 0)
        return rv;
    if (member_end(&c, m, signal, all, &err) < 0)
        return complain(&err);
    (void)printf("%s is %s\n", m->name, said);
    return 0;
}

int keelson_stop(struct keelson_args a)
{
    return end_verb(a, "stop master-N|node-N|balance [--dir DIR]", SIGTERM, false, "stopped");
}

int keelson_kill(struct keelson_args a)
{
    return end_verb(a, "kill master-N|node-N|balance [--dir DIR]", SIGKILL, true, "killed");
}
