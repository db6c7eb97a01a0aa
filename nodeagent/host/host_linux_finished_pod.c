/* Frees the disk space of finished pods; see finished_pod.h. Every step works on a full disk, and can be repeated. A
 * file that cannot be removed stops no other. */
#include "common/base.h"
#include "nodeagent/host/finished_pod.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "nodeagent/host/host.h"
#include "nodeagent/host/host_expose.h"
#include "nodeagent/host/host_linux_parts.h"

#define LOG_KEPT_BYTES (64 * 1024)

struct cleaning {
    const char *root;
    bool failed;
    uint64_t trimmed_bytes;
    struct err err;
};

/* An entry of a directory. */
struct entry {
    struct cleaning *all;
    const char *directory, *name, *path;
    void (*visit)(const struct entry *e);
};

static void check(struct cleaning *c, int rv)
{
    if (rv == 0 || rv == ERR_NOT_FOUND || c->failed)
        return;

    c->failed = true;
    (void)fprintf(stderr, "%s\n", c->err.message);
}

static void on_name(void *arg, const char *name)
{
    struct entry e = *(const struct entry *)arg;
    char *path SCOPED_TEXT = mem_printf("%s/%s", e.directory, name);

    e.name = name;
    e.path = path;
    e.visit(&e);
}

static void visit_all(struct cleaning *c, const char *directory, void (*visit)(const struct entry *e))
{
    check(c, host_list(directory, on_name, &(struct entry){.all = c, .directory = directory, .visit = visit}, &c->err));
}

/* --- logs --- */

/* The file keeps its inode, so this needs no free space, and frees the blocks even while a log shipper has it open. */
static int overwrite(const char *path, struct slice content, struct err *reterr)
{
    FILE *file = fopen(path, "we");
    if (file == NULL)
        return err_set_errno(reterr, errno, "open %s", path);

    const bool is_written = content.size == 0 || fwrite(content.data, content.size, 1, file) == 1;
    return fclose(file) == 0 && is_written ? 0 : err_set_errno(reterr, errno, "write %s", path);
}

static void keep_last_lines(struct cleaning *c, const char *path, uint64_t size_bytes)
{
    SCOPED(buf_release) struct buf text = {0};
    const int rv = host_read_file(path, size_bytes - LOG_KEPT_BYTES, LOG_KEPT_BYTES, &text, &c->err);
    struct slice lines = buf_slice(&text);
    (void)slice_cut(&lines, '\n'); /* the first line is incomplete */

    check(c, rv < 0 ? rv : overwrite(path, lines, &c->err));
    c->trimmed_bytes += size_bytes - lines.size;
}

/* A log that has just been rotated has its last lines in N.log.1. */
static void trim_log(const struct entry *e)
{
    struct host_stat st, newest;
    const char *rotation = strstr(e->name, ".log.");
    if (host_stat(e->path, &st) < 0)
        return;

    char *path SCOPED_TEXT = mem_printf("%s/%.*s.log", e->directory, (int)strcspn(e->name, "."), e->name);
    if (rotation != NULL && host_stat(path, &newest) == 0 && newest.size_bytes > 0) {
        check(e->all, host_remove_empty(e->path, &e->all->err));
        e->all->trimmed_bytes += st.size_bytes;
        return;
    }

    if (st.size_bytes > LOG_KEPT_BYTES)
        keep_last_lines(e->all, e->path, st.size_bytes);
    if (rotation != NULL)
        check(e->all, host_rename(e->path, path, &e->all->err));
}

static void trim_container(const struct entry *e) { visit_all(e->all, e->path, trim_log); }

/* The name is NAMESPACE_POD_UID. */
static void trim_pod_if_cleaned(const struct entry *e)
{
    struct host_stat st;
    const char *separator = strrchr(e->name, '_');
    if (separator == NULL)
        return;

    char *outcome SCOPED_TEXT = mem_printf("%s/run/%s/" HOST_OUTCOME, e->all->root, separator + 1);
    char *sandbox SCOPED_TEXT = mem_printf("%s/run/%s/" HOST_SANDBOX, e->all->root, separator + 1);
    if (host_stat(outcome, &st) == 0 && host_stat(sandbox, &st) == ERR_NOT_FOUND)
        visit_all(e->all, e->path, trim_container);
}

int host_trim_logs_main(int argc, char **argv)
{
    if (argc != 2)
        return 2;

    struct cleaning c = {.root = argv[1]};
    char *logs SCOPED_TEXT = mem_printf("%s/logs/pods", c.root);
    visit_all(&c, logs, trim_pod_if_cleaned);

    (void)printf("%" PRIu64 "\n", c.trimmed_bytes);
    return c.failed;
}

/* --- other files --- */

static void remove_entry(const struct entry *e)
{
    if (host_remove_empty(e->path, NULL) < 0) /* a container can make a tree deeper than any path */
        check(e->all, host_volume_remove(e->directory, e->name, &e->all->err));
}

static void remove_unless(const struct entry *e, const char *const *kept)
{
    for (; *kept != NULL; kept++)
        if (strcmp(e->name, *kept) == 0)
            return;
    remove_entry(e);
}

/* The next agent needs these records for the last state and the user, and for the exit if a full disk has refused
 * HOST_OUTCOME. */
static void clean_attempt_entry(const struct entry *e)
{
    remove_unless(e, (const char *const[]){"meta.json", "started", "exit", HOST_USER, NULL});
}

static void clean_attempt(const struct entry *e) { visit_all(e->all, e->path, clean_attempt_entry); }
static void clean_container(const struct entry *e) { visit_all(e->all, e->path, clean_attempt); }

static void clean_pod_entry(const struct entry *e)
{
    if (strcmp(e->name, "volumes") == 0)
        visit_all(e->all, e->path, remove_entry);

    if (strcmp(e->name, "containers") == 0)
        visit_all(e->all, e->path, clean_container);
    else
        remove_unless(e, (const char *const[]){"pod.json", HOST_OUTCOME, HOST_SANDBOX, HOST_SNAPSHOTS, NULL});
}

int host_clean_main(int argc, char **argv)
{
    if (argc < 3 || argc > 4 || argv[2][0] == '\0' || argv[2][0] == '.' || strchr(argv[2], '/') != NULL)
        return 2;

    struct cleaning c = {.root = argv[1]};
    char *pod SCOPED_TEXT = mem_printf("%s/run/%s", c.root, argv[2]);
    char *outcome SCOPED_TEXT = mem_printf("%s/" HOST_OUTCOME, pod);
    char *message_links SCOPED_TEXT = mem_printf("%s/kubelet/pods/%s/containers", c.root, argv[2]);
    char *hosts_link SCOPED_TEXT = mem_printf("%s/kubelet/pods/%s/etc-hosts", c.root, argv[2]);

    /* After a power cut, the pod must not run again with a part of its files. A full disk can refuse the sync, and
     * needs the clean-up all the more. */
    if (file_sync(outcome, NULL) == 0)
        (void)file_sync(pod, NULL);

    check(&c, host_expose_withdraw(c.root, argv[2], false, &c.err));
    check(&c, host_unmount_below(pod, &c.err));
    visit_all(&c, pod, clean_pod_entry);
    visit_all(&c, message_links, remove_entry);
    check(&c, host_remove_empty(hosts_link, &c.err)); /* containers can write to that file too */
    if (argc == 4)
        visit_all(&c, argv[3], trim_container);

    if (!c.failed)
        check(&c, host_volume_remove(pod, HOST_SANDBOX, &c.err));
    return c.failed;
}
