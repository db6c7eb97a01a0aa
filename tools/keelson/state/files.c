/* The files in a cluster's directory; see files.h. */
#include "common/base.h"
#include "tools/keelson/state/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "common/mem.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/api/api.h"

#define LOCK_TRIES 60 /* while another keelson command holds the lock */
#define LOCK_TRY_MS 50
#define REMOVE_DEPTH_MAX 2048 /* the deepest that a path can name */

/* --- any file --- */

/* A bind mount has the device of its source, and a Btrfs subvolume is no mount. */
static bool is_other_mount(int parent, const char *name)
{
    struct statx own;
    struct stat above;
    if (statx(parent, name, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, STATX_TYPE, &own) != 0 ||
        fstat(parent, &above) != 0)
        return true;
    return (own.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0 ||
           makedev(own.stx_dev_major, own.stx_dev_minor) != above.st_dev;
}

/* Best effort: whatever fails stays visible in the directory. */
static void remove_at(int parent, const char *name, const char *path, unsigned depth)
{
    if (unlinkat(parent, name, 0) == 0 || errno == ENOENT || depth == REMOVE_DEPTH_MAX)
        return;
    if (depth > 0 && is_other_mount(parent, name)) {
        (void)fprintf(stderr, "%s is kept, because it is mounted\n", path);
        return;
    }

    const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *directory = fd < 0 ? NULL : fdopendir(fd);
    for (const struct dirent *e; directory != NULL && (e = readdir(directory)) != NULL;) {
        SCOPED_TEXT char *below = mem_printf("%s/%s", path, e->d_name);
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
            remove_at(fd, e->d_name, below, depth + 1);
    }

    if (fd >= 0)
        (void)(directory != NULL ? closedir(directory) : close(fd));
    (void)unlinkat(parent, name, AT_REMOVEDIR);
}

void directory_remove(const char *path) { remove_at(AT_FDCWD, path, path, 0); }

/* --- the cluster's directory --- */

int directory_prepare(const char *directory, struct cluster *c, struct err *reterr)
{
    int rv = directory_make(directory, 0755, reterr);
    if (rv < 0)
        return rv;
    char *absolute = realpath(directory, NULL);
    if (absolute == NULL)
        return err_set_errno(reterr, errno, "find %s", directory);
    bool fits = strlen(absolute) < sizeof c->directory - 64 && strpbrk(absolute, " ',\"\n") == NULL;
    if (fits)
        (void)snprintf(c->directory, sizeof c->directory, "%s", absolute);
    else
        rv =
            err_set(reterr, ERR_BAD_REQUEST,
                    "directory %.200s: the path is too long or contains spaces, quotes or commas: choose another --dir",
                    absolute);
    free(absolute);
    return rv;
}

int subdirectories_make(const struct cluster *c, struct err *reterr)
{
    static const char *const names[] = {"pki", "data", "pids", "logs"};
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(names); i++) {
        SCOPED_TEXT char *path = mem_printf("%s/%s", c->directory, names[i]);
        rv = directory_make(path, i == 0 ? 0700 : 0755, reterr);
    }
    return rv;
}

static int write_named(const struct cluster *c, const char *name, struct slice content, unsigned mode,
                       struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/%s", c->directory, name);
    return file_write_durably(path, content, mode, reterr);
}

int state_write(const struct cluster *c, const char *name, struct slice content, struct err *reterr)
{
    return write_named(c, name, content, 0600, reterr);
}

int state_write_public(const struct cluster *c, const char *name, struct slice content, struct err *reterr)
{
    return write_named(c, name, content, 0644, reterr);
}

bool state_read(const struct cluster *c, const char *name, struct buf *out)
{
    SCOPED_TEXT char *path = mem_printf("%s/%s", c->directory, name);
    return text_file_read(path, out, NULL) == 0;
}

bool state_holds(const struct cluster *c, const char *name, struct slice content)
{
    SCOPED(buf_release) struct buf text = {0};
    return state_read(c, name, &text) && slice_equal(buf_slice(&text), content);
}

struct json *state_read_json(const struct cluster *c, const char *name, struct json_doc *d)
{
    SCOPED(buf_release) struct buf text = {0};
    struct json *value;
    const bool is_valid = state_read(c, name, &text) && json_parse(d, buf_slice(&text), &value, NULL) == 0;
    return is_valid ? value : NULL;
}

bool state_exists(const struct cluster *c, const char *name)
{
    SCOPED_TEXT char *path = mem_printf("%s/%s", c->directory, name);
    return access(path, F_OK) == 0;
}

bool path_is_absent(const char *path)
{
    struct stat st;
    return lstat(path, &st) != 0 && errno == ENOENT;
}

bool state_is_absent(const struct cluster *c, const char *name)
{
    SCOPED_TEXT char *path = mem_printf("%s/%s", c->directory, name);
    return path_is_absent(path);
}

void state_remove(const struct cluster *c, const char *name)
{
    SCOPED_TEXT char *path = mem_printf("%s/%s", c->directory, name);
    (void)unlink(path); /* it may not exist */
}

/* Retries, because the supervisor holds the lock briefly while it starts a process. */
static bool lock_soon(int fd)
{
    for (int i = 0; i < LOCK_TRIES; i++) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return true;
        (void)poll(NULL, 0, LOCK_TRY_MS);
    }
    return false;
}

int cluster_lock(const char *directory, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/.lock", directory);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600), rv = 0;
    if (fd < 0)
        rv = err_set_errno(reterr, errno, "open %s", path);
    else if (!lock_soon(fd))
        rv = err_set(reterr, ERR_BUSY, "another keelson command is changing the cluster in %s: wait for it to finish",
                     directory);
    if (fd >= 0 && rv != 0)
        (void)close(fd);
    return rv; /* the descriptor stays open, so the lock is held until this process exits */
}

int cluster_try_lock(const char *directory)
{
    SCOPED_TEXT char *path = mem_printf("%s/.lock", directory);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

static int no_cluster(const char *directory, struct err *reterr)
{
    if (strcmp(directory, KEELSON_STATE_DIR) == 0)
        return err_set(reterr, ERR_NOT_FOUND,
                       "there is no cluster in %s: install this host with keelson init or keelson join, or name its "
                       "directory with --dir",
                       directory);
    return err_set(reterr, ERR_NOT_FOUND,
                   "there is no cluster in %s: install this host with keelson init or keelson join, start a local "
                   "cluster with keelson up, or name another directory with --dir",
                   directory);
}

/* Settings such as the backup command may have passwords, and a failure repeats them in the logs and the reports. An
 * editor or release 1.2.0 may have left these names open. A link's target may be shared, so it stays. */
static void restrict_to_owner(const struct cluster *c)
{
    static const char *const names[] = {"cluster.json", "logs", "pids"};
    for (size_t i = 0; i < (c->installed ? ARRAY_LEN(names) : 1); i++) {
        struct stat st;
        SCOPED_TEXT char *path = mem_printf("%s/%s", c->directory, names[i]);
        if (lstat(path, &st) == 0 && !S_ISLNK(st.st_mode) && (st.st_mode & (S_IRWXG | S_IRWXO)) != 0)
            (void)chmod(path, st.st_mode & S_IRWXU); /* a read-only file system must not stop the processes */
    }
}

int cluster_load(const char *directory, struct cluster *ret, struct err *reterr)
{
    char absolute[4096];
    if (realpath(directory, absolute) == NULL)
        return no_cluster(directory, reterr);
    SCOPED_TEXT char *path = mem_printf("%s/cluster.json", absolute);
    SCOPED(buf_release) struct buf text = {0};
    int rv = access(path, F_OK) != 0 ? no_cluster(directory, reterr) : text_file_read(path, &text, reterr);
    if (rv == ERR_PERMISSION)
        (void)err_set(reterr, rv, "only its owner can read %s: run this as root", path);
    if (rv == 0 && (rv = plan_parse(buf_slice(&text), ret, reterr)) < 0)
        (void)err_wrap(reterr, rv, "%s", path);
    if (rv == 0 && strcmp(ret->directory, absolute) != 0)
        rv = err_set(reterr, ERR_IDENTITY, "the cluster in %s was created in %s: move it back", absolute,
                     ret->directory);
    if (rv == 0) {
        ret->own_identities = cluster_has_identities(ret);
        restrict_to_owner(ret);
    }
    return rv;
}

void cluster_warn(const struct cluster *c)
{
    SCOPED_TEXT char *path = mem_printf("%s/cluster.json", c->directory);
    SCOPED(buf_release) struct buf text = {0}, warnings = {0};
    if (text_file_read(path, &text, NULL) == 0)
        plan_warnings(buf_slice(&text), &warnings);
    for (struct slice rest = buf_slice(&warnings); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        (void)fprintf(stderr, "keelson: warning: %s: %.*s\n", path, SLICE_ARGS(line));
    }
}

int cluster_save(const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    plan_print(c, &text);
    return state_write(c, "cluster.json", buf_slice(&text), reterr);
}

int kubeconfig_make(const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf ca = {0}, cert = {0}, key = {0}, text = {0};
    char endpoint[64];
    int rv = pki_read(c, "ca.crt", &ca, reterr);
    if (rv == 0)
        rv = pki_read(c, "admin.crt", &cert, reterr);
    if (rv == 0)
        rv = pki_read(c, "admin.key", &key, reterr);
    if (rv == 0) {
        plan_endpoint(c, endpoint, sizeof endpoint);
        plan_kubeconfig(&(struct kubeconfig){endpoint, "admin", buf_slice(&ca), buf_slice(&cert), buf_slice(&key)},
                        &text);
        rv = state_write(c, "admin.kubeconfig", buf_slice(&text), reterr);
    }
    return rv;
}

int files_make(const struct cluster *c, struct err *reterr)
{
    struct buf text = {0};
    char path[600];
    int rv = kubeconfig_make(c, reterr);
    plan_rsctl_env(c, &text);
    if (rv == 0)
        rv = state_write(c, "rsctl.env", buf_slice(&text), reterr);
    buf_release(&text);
    /* With cluster.json the cluster exists, so a power loss must no longer take its new keys. */
    (void)snprintf(path, sizeof path, "%s/pki", c->directory);
    if (rv == 0 && c->installed)
        rv = directory_sync(path, reterr);
    return rv == 0 ? cluster_save(c, reterr) : rv;
}

/* --- credentials in pki/ --- */

int pki_read(const struct cluster *c, const char *file, struct buf *out, struct err *reterr)
{
    char path[600];
    (void)snprintf(path, sizeof path, "%s/pki/%s", c->directory, file);
    return text_file_read(path, out, reterr);
}

/* netproxy's certificate is issued after that of the ingress. */
bool cluster_has_identities(const struct cluster *c)
{
    /* For `keelson up`, checks the certificate that is issued last: that of the member before the load balancer. */
    SCOPED_TEXT char *path =
        c->installed ? mem_printf("%s/pki/netproxy.crt", c->directory)
                     : mem_printf("%s/pki/netproxy-%s.crt", c->directory, c->members[c->member_count - 2].name);
    return access(path, F_OK) == 0;
}

struct tls *cluster_identity(const struct cluster *c, const char *ca, const char *name, struct err *reterr)
{
    char paths[3][600];
    struct tls *tls = NULL;
    (void)snprintf(paths[1], sizeof paths[1], "%s/pki/%s.key", c->directory, name);
    (void)snprintf(paths[2], sizeof paths[2], "%s/pki/%s.crt", c->directory, ca);
    /* A renewal renames the key first. Its certificate is FILE.crt.next until the second rename, which may come now. */
    static const char *const endings[] = {"crt", "crt.next", "crt"};
    for (size_t i = 0; i < ARRAY_LEN(endings); i++) {
        (void)snprintf(paths[0], sizeof paths[0], "%s/pki/%s.%s", c->directory, name, endings[i]);
        if (tls_new(&(struct tls_options){.certificate_file = paths[0], .key_file = paths[1], .ca_file = paths[2]},
                    &tls, NULL) == 0)
            return tls;
    }
    (void)err_set(reterr, ERR_TLS, "cannot read the certificates in %s/pki", c->directory);
    return NULL;
}

struct api *cluster_api(const struct cluster *c, const char *identity, const char *address, unsigned timeout_ms,
                        struct err *reterr)
{
    struct tls *tls = cluster_identity(c, "ca", identity, reterr);
    if (tls == NULL)
        return NULL;

    char endpoint[80];
    plan_endpoint(c, endpoint, sizeof endpoint);
    struct api *a = api_open(
        &(struct api_options){.address = address != NULL ? address : endpoint, .tls = tls, .timeout_ms = timeout_ms});
    tls_unref(tls);
    return a;
}

struct api *cluster_admin(const struct cluster *c, struct err *reterr)
{
    char address[80];
    plan_api_address(&c->members[0], address, sizeof address);
    return cluster_api(c, "admin", address, 0, reterr);
}

/* --- files of the release --- */

int programs_find(struct cluster *c, struct err *reterr)
{
    static const char *const needed[] = {"raftstore", "apiserver", "controllers", "scheduler", "nodeagent", "netproxy"};
    ssize_t n = readlink("/proc/self/exe", c->programs, sizeof c->programs - 1);
    char *slash = n <= 0 ? NULL : memrchr(c->programs, '/', (size_t)n);
    if (slash == NULL)
        return err_set_errno(reterr, errno, "find the keelson executable");
    *slash = '\0';
    for (size_t i = 0; i < ARRAY_LEN(needed); i++) {
        char path[600];
        (void)snprintf(path, sizeof path, "%s/%s", c->programs, needed[i]);
        if (access(path, X_OK) != 0)
            return err_set(reterr, ERR_NOT_FOUND, "program %s is missing: run make", path);
    }
    return 0;
}

/* Uses KEELSON_IMAGES if it is set. Otherwise looks next to the installed programs, and then in build/images. */
int images_find(struct cluster *c, struct err *reterr)
{
    const char *given = getenv("KEELSON_IMAGES");
    char path[700], index[800];
    if (given != NULL)
        (void)snprintf(path, sizeof path, "%s", given);
    else
        (void)snprintf(path, sizeof path, "%s/images", c->programs);
    if (given == NULL && access(path, F_OK) != 0)
        (void)snprintf(path, sizeof path, "%s/../../images", c->programs);
    char *absolute = realpath(path, NULL);
    (void)snprintf(index, sizeof index, "%s/index.json", absolute == NULL ? path : absolute);
    bool there = absolute != NULL && access(index, R_OK) == 0 && strlen(absolute) < sizeof c->images;
    if (there)
        (void)snprintf(c->images, sizeof c->images, "%s", absolute);
    free(absolute);
    return there ? 0 : err_set(reterr, ERR_NOT_FOUND, "demo images are missing in %s: run make images", path);
}

/* An API server's user reads it through a mount, past the private directory above. */
int archive_directory_make(const struct cluster *c, struct err *reterr)
{
    SCOPED_TEXT char *backups = mem_printf("%s/backups", c->directory),
                     *archive = mem_printf(KEELSON_ARCHIVE_DIR, c->directory);
    const mode_t mask = umask(022);
    int rv = directory_make(backups, 0700, reterr);
    if (rv == 0)
        rv = directory_make(archive, 0755, reterr);
    (void)umask(mask);
    return rv;
}
