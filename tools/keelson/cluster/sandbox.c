/* Prepares the private files and users of the systemd units; see sandbox.h. */
#include "common/base.h"
#include "tools/keelson/cluster/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/kube/config_directory.h"
#include "common/kube/config_file.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/uv/uv_confine.h"
#include "common/kube/slowness.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"

#define RUN_DIRECTORY "/run/keelson"
#define DROP_IN_DIRECTORY "/etc/systemd/system/keelson-%s.service.d"
#define ROOT_DROP_IN "without-landlock.conf"
#define COPY_BYTES_MAX (1024 * 1024)

static const struct sandbox {
    const char *process, *user;
    bool foreign_files; /* cluster.json may name files anywhere that only root can read */
} sandboxes[] = {
    {"raftstore", "keelson-raftstore", true},     {"apiserver", "keelson-apiserver", true},
    {"controllers", "keelson-controllers", true}, {"scheduler", "keelson-scheduler", true},
    {"balance", "keelson-balance", false},        {"netproxy", "keelson-netproxy", false},
    {"ingress", "keelson-ingress", false},
};

static const struct sandbox *sandbox_of(const char *process)
{
    for (size_t i = 0; i < ARRAY_LEN(sandboxes); i++)
        if (strcmp(sandboxes[i].process, process) == 0)
            return &sandboxes[i];
    return NULL;
}

/* --- copies --- */

struct copier {
    const struct cluster *c;
    const struct sandbox *sandbox;
    struct arena texts;
    struct err err;      /* error of the first copy that failed */
    struct buf *sources; /* receives a file_stamp and a path with its NUL for each input; may be NULL */
};

/* Processes reload a file when its inode changes, so an equal one is left alone. */
static const char *put_copy(struct copier *k, const char *original, struct slice content)
{
    const char *pki = arena_printf(&k->texts, "%s/pki", k->c->directory), *name = strrchr(original, '/') + 1;
    const char *path = slice_is(slice_of(original, (size_t)(name - 1 - original)), pki)
                           ? arena_printf(&k->texts, RUN_DIRECTORY "/%s/%s", k->sandbox->process, name)
                           : arena_printf(&k->texts, RUN_DIRECTORY "/%s/%016llx-%.200s", k->sandbox->process,
                                          (unsigned long long)hash_bytes(slice_str(original)), name);
    SCOPED(buf_release) struct buf old = {0};
    if (text_file_read(path, &old, NULL) != 0 || !slice_equal(buf_slice(&old), content))
        (void)file_write(path, content, 0640, k->err.code == 0 ? &k->err : NULL);
    return path;
}

/* A directory of manifests has a slash at its end. */
static struct file_stamp stamp_of(const char *path)
{
    return slice_has_suffix(slice_str(path), SLICE("/")) ? config_directory_stamp(path) : file_stamp(path);
}

static void add_source(struct buf *sources, const char *path)
{
    if (sources == NULL)
        return;
    const struct file_stamp stamp = stamp_of(path);
    buf_append(sources, (const char *)&stamp, sizeof stamp);
    buf_append(sources, path, strlen(path) + 1);
}

/* False if the path is not a file that the process reads. /var/log has the audit log, which it writes. */
static bool read_input(const struct copier *k, const char *path, struct buf *out)
{
    struct stat st;
    const struct slice directory = slice_str(k->c->directory);
    const bool is_own = slice_has_prefix(slice_str(path), directory);
    if ((!k->sandbox->foreign_files && !is_own) || slice_has_prefix(slice_str(path), SLICE("/var/log/")))
        return false;
    if (!(is_own && slice_has_prefix(slice_str(path + directory.size), SLICE("/pki/"))))
        add_source(k->sources, path);
    return stat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_size < COPY_BYTES_MAX &&
           text_file_read(path, out, NULL) == 0;
}

static const char *absolute(struct copier *k, struct slice directory, const char *path)
{
    return path[0] == '/' ? path : arena_printf(&k->texts, "%.*s/%s", SLICE_ARGS(directory), path);
}

/* Returns the copy, or `path` if there is nothing to copy. */
static const char *copy_file(struct copier *k, const char *path)
{
    SCOPED(buf_release) struct buf content = {0};
    return read_input(k, path, &content) ? put_copy(k, path, buf_slice(&content)) : path;
}

static bool same_files(const struct config_directory *a, const struct config_directory *b)
{
    bool same = a->count == b->count;
    for (size_t i = 0; same && i < a->count; i++)
        same = strcmp(a->files[i].name, b->files[i].name) == 0 && slice_equal(a->files[i].text, b->files[i].text);
    return same;
}

/* In one step, because a mixture of old and new manifests could lack a guard. */
static int replace_directory(struct copier *k, const char *path, const struct config_directory *c, struct err *reterr)
{
    const char *fresh = arena_printf(&k->texts, "%s.new", path);
    directory_remove(fresh);
    int rv = directory_make(path, 0750, reterr);
    rv = rv != 0 ? rv : directory_make(fresh, 0750, reterr);
    for (size_t i = 0; rv == 0 && i < c->count; i++)
        rv = file_write(arena_printf(&k->texts, "%s/%s", fresh, c->files[i].name), c->files[i].text, 0640, reterr);
    if (rv == 0 && renameat2(AT_FDCWD, fresh, AT_FDCWD, path, RENAME_EXCHANGE) != 0)
        rv = err_set(reterr, ERR_IO, "cannot replace %s: %s", path, strerror(errno));
    directory_remove(fresh);
    return rv;
}

/* If it is unreadable, a running API server keeps the old copy, and a starting one fails on `original`. */
static const char *copy_directory(struct copier *k, const char *original)
{
    SCOPED(config_directory_release) struct config_directory now = {0}, old = {0};
    const char *path = arena_printf(&k->texts, RUN_DIRECTORY "/%s/%016llx-manifests", k->sandbox->process,
                                    (unsigned long long)hash_bytes(slice_str(original)));
    add_source(k->sources, arena_printf(&k->texts, "%s/", original));
    if (config_directory_read(original, &now, NULL) != 0)
        return original;

    if (config_directory_read(path, &old, NULL) != 0 || !same_files(&now, &old))
        (void)replace_directory(k, path, &now, k->err.code == 0 ? &k->err : NULL); /* the error is kept */
    return path;
}

/* A place in a configuration file that names another file, relative to itself. A table ends with an empty row. */
struct reference {
    const char *list;                /* in whose elements it is; NULL: the file's root */
    const char *object, *member;     /* the path of its object, which may be NULL, and its name there */
    const struct reference *further; /* in the named file; NULL: none */
};

static const struct reference of_directory[] = {{0}}; /* as `further`: the name is that of a directory of manifests */

static const struct reference in_kubeconfig[] = {{"clusters", "cluster", "certificate-authority", NULL},
                                                 {"users", "user", "client-certificate", NULL},
                                                 {"users", "user", "client-key", NULL},
                                                 {"users", "user", "tokenFile", NULL},
                                                 {0}};
static const struct reference in_authorization[] = {
    {"authorizers", "webhook.connectionInfo", "kubeConfigFile", in_kubeconfig}, {0}};
static const struct reference in_plugin[] = {
    {NULL, NULL, "kubeConfigFile", in_kubeconfig}, {NULL, NULL, "staticManifestsDir", of_directory}, {0}};
static const struct reference in_admission[] = {{"plugins", NULL, "path", in_plugin},
                                                {"plugins", "configuration", "kubeConfigFile", in_kubeconfig},
                                                {"plugins", "configuration", "staticManifestsDir", of_directory},
                                                {0}};

static const char *copy_config(struct copier *k, const char *path, const struct reference *references);

static void copy_reference(struct copier *k, struct json_doc *d, const char *path, struct json *parent,
                           const struct reference *r)
{
    struct json *object = r->object == NULL ? parent : json_at(parent, r->object);
    const struct slice file = json_string(json_get(object, r->member));
    if (file.size > 0)
        json_set_str(d, object, r->member, copy_config(k, config_path(d, path, file), r->further));
}

/* The copy names the copies of the files that it refers to. */
static const char *copy_config(struct copier *k, const char *path, const struct reference *references)
{
    if (references == NULL)
        return copy_file(k, path);
    if (references == of_directory)
        return copy_directory(k, path);
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *config = NULL;
    const bool parses = read_input(k, path, &text) && config_file_parse(d, buf_slice(&text), &config, NULL) == 0;
    for (const struct reference *r = references; parses && r->member != NULL; r++) {
        if (r->list == NULL)
            copy_reference(k, d, path, config, r);
        for (struct json_iterator i = json_iterate(r->list == NULL ? NULL : json_get(config, r->list)); json_next(&i);)
            copy_reference(k, d, path, i.value, r);
    }
    buf_reset(&text);
    if (parses)
        json_print(config, &text);
    return parses ? put_copy(k, path, buf_slice(&text)) : copy_file(k, path);
}

static const struct reference *references_of(struct slice flag)
{
    if (slice_is(flag, "--authorization-config"))
        return in_authorization;
    if (slice_is(flag, "--admission-control-config-file"))
        return in_admission;
    return slice_has_suffix(flag, SLICE("webhook-config-file")) ? in_kubeconfig : NULL;
}

static const char *learned_path(struct copier *k)
{
    return arena_printf(&k->texts, "%s/data/balance/apiservers", k->c->directory);
}

/* The value of a flag as the process gets it. */
static const char *copy_value(struct copier *k, struct slice flag, const char *value)
{
    if (slice_is(flag, "--learned"))
        return learned_path(k);
    if (value[0] == '-' || strpbrk(value, "/.") == NULL)
        return value;
    const char *path = absolute(k, slice_str(k->c->directory), value);
    const char *copy = copy_config(k, path, references_of(flag));
    return copy == path ? value : copy;
}

/* The supervisor may write the archive's key only after the process has started. */
static const char *copy_variable(struct copier *k, const char *variable)
{
    static const char name[] = "KEELSON_ARCHIVE_KEY_FILE=";
    if (strncmp(variable, name, strlen(name)) != 0)
        return variable;
    (void)copy_file(k, variable + strlen(name)); /* the copy has the same name */
    return arena_printf(&k->texts, "%s" RUN_DIRECTORY "/%s%s", name, k->sandbox->process, strrchr(variable, '/'));
}

/* Appends the variables, as for env(1), and the command line with the copies' names. Each word has its NUL. */
static int copy_all(struct copier k, const struct process_plan *p, struct buf *out, struct err *reterr)
{
    const mode_t mask = umask(027); /* an administrator's umask may exclude the group */
    for (size_t i = 0; i < p->variable_count; i++) {
        const char *variable = copy_variable(&k, p->variables[i]);
        buf_append(out, variable, strlen(variable) + 1);
    }
    buf_append(out, p->argv[0], strlen(p->argv[0]) + 1);
    for (size_t i = 1; i < p->argc; i++) {
        const char *word = p->argv[i], *equals = word[0] == '-' ? strchr(word, '=') : NULL;
        const struct slice flag = equals != NULL ? slice_of(word, (size_t)(equals - word)) : slice_str(p->argv[i - 1]);
        const char *value = copy_value(&k, flag, equals != NULL ? equals + 1 : word);
        buf_append(out, word, equals != NULL ? flag.size + 1 : 0);
        buf_append(out, value, strlen(value) + 1);
    }
    (void)umask(mask);
    arena_clear(&k.texts);
    return k.err.code == 0 ? 0 : err_set(reterr, k.err.code, "%s", k.err.message);
}

/* -1: no process has been prepared since the boot. */
static int lock(void)
{
    const int fd = open(RUN_DIRECTORY, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0)
        (void)flock(fd, LOCK_EX); /* it fails only when interrupted */
    return fd;
}

static void unlock(int fd)
{
    if (fd >= 0)
        (void)close(fd);
}

static int refresh(const struct cluster *c, const struct process_plan *p, struct buf *sources, struct err *reterr)
{
    SCOPED(buf_release) struct buf unused = {0};
    SCOPED_TEXT char *directory = mem_printf(RUN_DIRECTORY "/%s", p->name);
    const struct sandbox *s = sandbox_of(p->name);
    return s != NULL && access(directory, F_OK) == 0
               ? copy_all((struct copier){c, s, .sources = sources}, p, &unused, reterr)
               : 0;
}

static int refresh_all(const struct cluster *c, struct buf *sources, struct err *reterr)
{
    const int fd = c->host.units ? lock() : -1;
    int rv = 0;
    if (fd >= 0) /* a process that is prepared later has further inputs */
        add_source(sources, RUN_DIRECTORY);
    for (size_t i = 0; fd >= 0 && i < c->member_count; i++) {
        struct process_plan plans[KEELSON_PROCESSES_MAX];
        for (size_t j = 0, count = plan_processes(c, &c->members[i], plans); j < count; j++) {
            const int one = refresh(c, &plans[j], sources, rv == 0 ? reterr : NULL);
            rv = rv == 0 ? one : rv;
            plan_release(&plans[j]);
        }
    }
    unlock(fd);
    return rv;
}

int sandboxes_refresh(const struct cluster *c, struct err *reterr) { return refresh_all(c, NULL, reterr); }

int sandboxes_follow(const struct cluster *c, struct buf *sources, struct err *reterr)
{
    bool is_current = sources->size > 0;
    for (struct slice rest = buf_slice(sources); is_current && rest.size > 0;) {
        struct file_stamp stamp;
        memcpy(&stamp, rest.data, sizeof stamp);
        rest = slice_from(rest, sizeof stamp);
        is_current = file_stamp_same(stamp, stamp_of(slice_cut(&rest, '\0').data));
    }
    if (is_current)
        return 0;
    buf_reset(sources);
    return refresh_all(c, sources, reterr);
}

/* --- directories that a process writes --- */

/* A restore or a recovery, for example, has left root's files there. */
static int give_directory(const char *path, unsigned mode, const char *user, struct err *reterr)
{
    SCOPED_TEXT char *inside = mem_printf("%s/.", path), *owner = mem_printf("%s:", user);
    int rv = directory_make(path, mode, reterr);
    if (rv == 0)
        rv = host_run(reterr, "chown", "-R", "-h", owner, inside, NULL);
    return rv;
}

/* The load balancer replaces these files, so it needs their directory. Links keep them where
 * `keelson recover` looks. It replaces or removes the link when it changes a file. */
static int move_learned_file(const struct cluster *c, const char *name, struct err *reterr)
{
    SCOPED_TEXT char *link = mem_printf("%s/%s", c->directory, name), *target = mem_printf("data/balance/%s", name);
    SCOPED_TEXT char *file = mem_printf("%s/%s", c->directory, target);
    struct stat st;
    const bool exists = lstat(link, &st) == 0;
    int rv = 0;
    if (!exists)
        (void)unlink(file); /* it may not exist */
    if ((!exists || !S_ISLNK(st.st_mode)) && ((exists && rename(link, file) != 0) || symlink(target, link) != 0))
        rv = err_set_errno(reterr, errno, "move %s", link);
    return rv;
}

/* Once the drop-in is deleted, the controller cannot signal the HAProxy that it has started as root. That one would keep
 * serving its old rules and pods. */
static void end_foreign_haproxies(const struct cluster *c, const struct member *m)
{
    SCOPED_TEXT char *drop_in = mem_printf(DROP_IN_DIRECTORY "/" ROOT_DROP_IN, "ingress");
    const struct passwd *user = getpwnam("haproxy");
    if (user != NULL && access(drop_in, F_OK) != 0 && errno == ENOENT)
        haproxies_end(c, m, (long)user->pw_uid);
}

static int prepare_data(const struct cluster *c, const struct member *m, const struct sandbox *s, struct err *reterr)
{
    SCOPED_TEXT char *data = mem_printf("%s/data/%s", c->directory, m->name);
    SCOPED_TEXT char *own = mem_printf("%s/%s", data, strcmp(s->process, "ingress") == 0 ? "ingress" : "store");
    int rv = directory_make(data, 0755, reterr);
    if (rv == 0 && strcmp(s->process, "raftstore") == 0) {
        rv = give_directory(own, 0700, s->user, reterr);
    } else if (rv == 0 && strcmp(s->process, "apiserver") == 0) {
        (void)archive_directory_make(c, NULL); /* the API server must start on a full disk, too */
    } else if (rv == 0 && strcmp(s->process, "ingress") == 0) {
        end_foreign_haproxies(c, m);
        rv = give_directory(own, 0700, s->user, reterr);
        if (rv == 0)
            rv = directory_make(RUN_DIRECTORY "/ingress/empty", 0500, reterr); /* HAProxy's root without Landlock */
    } else if (rv == 0 && strcmp(s->process, "balance") == 0) {
        rv = move_learned_file(c, "apiservers", reterr);
        if (rv == 0)
            rv = move_learned_file(c, "apiservers.epoch", reterr);
        if (rv == 0)
            rv = move_learned_file(c, "apiservers" SLOW_LINK_SUFFIX, reterr);
        if (rv == 0)
            rv = give_directory(data, 0755, s->user, reterr);
    }
    return rv;
}

/* --- drop-ins --- */

/* 1 if it has written the file, 0 if the file exists. */
static int add_drop_in(const char *process, const char *name, const char *text, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf(DROP_IN_DIRECTORY "/%s", process, name);
    if (access(path, F_OK) == 0)
        return 0;
    int rv = directories_make_for(path, 0755, reterr);
    if (rv == 0)
        rv = file_write_durably(path, slice_str(text), 0644, reterr);
    return rv == 0 ? 1 : rv;
}

/* With one user for both and no Landlock, HAProxy could read the controller's key. The drop-in resets User=, because
 * systemd 257 takes CAP_SETUID from a unit with User=root. Root uses the files of the unit's user, and HAProxy makes a
 * hard link to the socket that its predecessor has left. */
static int write_drop_in(const struct sandbox *s, struct err *reterr)
{
    static const char text[] =
        "# Written by keelson, because the kernel has no Landlock. The controller is root, so that it can run HAProxy\n"
        "# as another user. Delete this file when the kernel has Landlock.\n"
        "[Service]\nUser=\nAmbientCapabilities=\nSystemCallFilter=chroot\n"
        "CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_KILL CAP_SYS_CHROOT CAP_DAC_OVERRIDE CAP_FOWNER\n"
        "Environment=KEELSON_HAPROXY_CONFINE=false KEELSON_HAPROXY_CHROOT=" RUN_DIRECTORY "/ingress/empty\n";
    if (strcmp(s->process, "ingress") != 0 || uv_has_landlock())
        return 0;
    const int rv = add_drop_in(s->process, ROOT_DROP_IN, text, reterr);
    return rv == 1 ? host_run(reterr, "systemctl", "daemon-reload", NULL) : rv;
}

int sandbox_install(const char *process, struct err *reterr)
{
    const struct sandbox *s = sandbox_of(process);
    if (s == NULL)
        return 0;
    const int rv = getpwnam(s->user) != NULL ? 0 : host_run(reterr, "systemd-sysusers", "keelson.conf", NULL);
    return rv == 0 ? write_drop_in(s, reterr) : rv;
}

void sandboxes_uninstall(void)
{
    static const char *const names[] = {ROOT_DROP_IN, "rollback.conf"}; /* 1.2.0 has written the second */
    for (size_t i = 0; i < ARRAY_LEN(sandboxes); i++) {
        SCOPED_TEXT char *directory = mem_printf(DROP_IN_DIRECTORY, sandboxes[i].process);
        for (size_t j = 0; j < ARRAY_LEN(names); j++) {
            SCOPED_TEXT char *path = mem_printf("%s/%s", directory, names[j]);
            if (unlink(path) == 0)
                (void)rmdir(directory); /* it may have other files */
        }
    }
    directory_remove(RUN_DIRECTORY);
}

/* --- a start --- */

/* Root owns it, so the process cannot plant a link for root to follow. New files inherit its group. */
static int make_directory(const char *path, const struct sandbox *s, struct err *reterr)
{
    const struct passwd *user = getpwnam(s->user);
    if (user == NULL)
        return err_set(reterr, ERR_NOT_FOUND, "the user %s does not exist: run systemd-sysusers", s->user);
    directory_remove(path);
    int rv = directory_make(path, 0700, reterr);
    if (rv == 0 && (chown(path, 0, user->pw_gid) != 0 || chmod(path, S_ISGID | 0750) != 0))
        rv = err_set_errno(reterr, errno, "change the group of %s to that of %s", path, s->user);
    return rv;
}

int sandbox_prepare(const struct cluster *c, const struct member *m, const struct process_plan *p, struct err *reterr)
{
    const struct sandbox *s = sandbox_of(p->name);
    if (s == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "%s runs as root and needs no preparation", p->name);
    SCOPED(buf_release) struct buf arguments = {0};
    SCOPED_TEXT char *directory = mem_printf(RUN_DIRECTORY "/%s", p->name),
                     *file = mem_printf("%s/arguments", directory);
    (void)umask(022);
    int rv = directory_make(RUN_DIRECTORY, 0755, reterr);
    const int fd = lock();
    if (rv == 0)
        rv = make_directory(directory, s, reterr);
    if (rv == 0)
        rv = copy_all((struct copier){.c = c, .sandbox = s}, p, &arguments, reterr);
    if (rv == 0)
        rv = file_write(file, buf_slice(&arguments), 0640, reterr);
    unlock(fd);
    if (rv == 0) /* a boot may start the new units without `keelson upgrade` */
        rv = write_drop_in(s, reterr);
    if (rv == 0)
        rv = prepare_data(c, m, s, reterr);
    return rv;
}

int sandbox_execute(const char *arguments_file, struct err *reterr)
{
    SCOPED(buf_release) struct buf words = {0};
    char *argv[KEELSON_ARGS_MAX] = {NULL};
    int rv = text_file_read(arguments_file, &words, reterr);
    size_t at = 0;
    for (; rv == 0 && at < words.size && words.data[at] != '/'; at += strlen(words.data + at) + 1)
        (void)putenv(words.data + at); /* it fails only without memory */
    for (size_t n = 0; rv == 0 && at < words.size && n < KEELSON_ARGS_MAX - 1; at += strlen(argv[n++]) + 1)
        argv[n] = words.data + at;
    if (rv == 0 && argv[0] == NULL) {
        rv = err_set(reterr, ERR_CORRUPT, "%s is empty", arguments_file);
    } else if (rv == 0) {
        (void)execv(argv[0], argv);
        rv = err_set_errno(reterr, errno, "start %s", argv[0]);
    }
    return rv;
}

void sandbox_remove(const char *process)
{
    SCOPED_TEXT char *directory = mem_printf(RUN_DIRECTORY "/%s", process);
    const int fd = lock();
    directory_remove(directory);
    unlock(fd);
}
