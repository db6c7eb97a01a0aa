/* Creates and removes the links to container logs; see log_links.h. */
#include "common/base.h"
#include "nodeagent/runtime/log_links.h"

#include <limits.h>

#include "common/encoding/json.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/runtime/container_id.h"

#define META_BYTES_MAX 65536

/* Relative to the directory of logs. */
char *log_pod_directory(const char *namespace, const char *pod, const char *uid)
{
    const size_t others = strlen(namespace) + strlen(uid) + strlen("__");
    return mem_printf("%s_%.*s_%s", namespace, (int)(NAME_MAX - MIN(others, (size_t)NAME_MAX)), pod, uid);
}

static char *log_path(const struct log_link *l)
{
    SCOPED_TEXT char *pod = log_pod_directory(l->namespace, l->pod, l->uid);
    return l->container == NULL ? mem_printf("/pods/%s/", pod)
                                : mem_printf("/pods/%s/%s/%u.log", pod, l->container, l->attempt);
}

/* Log shippers expect 64 hexadecimal digits, whatever the form of the ID. */
static char *link_path(const struct log_link *l, const char *id)
{
    char hex[CONTAINER_ID_SIZE];
    container_id_of(id, hex);
    SCOPED_TEXT char *name = mem_printf("%s_%s_%s-%s", l->pod, l->namespace, l->container, hex);
    return mem_printf("%s/logs/containers/%.*s.log", l->root, (int)(NAME_MAX - strlen(".log")), name);
}

int log_links_add(const struct log_link *l, const char *container_id, struct err *reterr)
{
    struct host_stat st;
    char *log = log_path(l), *link = link_path(l, container_id);
    char *file = mem_printf("%s/logs%s", l->root, log), *target = mem_printf(HOST_LOGS "%s", log);
    char *directory = mem_printf("%s/logs/containers", l->root);
    int rv = host_mkdirs(directory, 0755, reterr);
    if (rv == 0 && host_stat(file, &st) == ERR_NOT_FOUND)
        rv = host_write_file(file, (struct slice){0}, 0640, reterr);
    struct buf old = {0};
    if (rv == 0 && (host_read_link(link, &old) < 0 || !slice_is(buf_slice(&old), target)))
        rv = host_symlink(target, link, reterr);
    buf_release(&old);
    char *texts[] = {log, link, file, target, directory};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        mem_free(texts[i]);
    return rv;
}

struct removal {
    const char *root, *directory;
    const char *pod, *log; /* NULL: links whose log is gone */
};

static bool is_removed(const struct removal *r, const char *target)
{
    struct host_stat st;
    if (strncmp(target, HOST_LOGS, strlen(HOST_LOGS)) != 0)
        return false;
    target += strlen(HOST_LOGS);
    if (r->log != NULL)
        return strncmp(target, r->log, strlen(r->log)) == 0;
    SCOPED_TEXT char *file = mem_printf("%s/logs%s", r->root, target);
    return host_stat(file, &st) == ERR_NOT_FOUND;
}

static void on_link(void *arg, const char *name)
{
    const struct removal *r = arg;
    if (r->pod != NULL && strncmp(name, r->pod, MIN(strlen(r->pod), NAME_MAX - strlen(".log"))) != 0)
        return;
    SCOPED(buf_release) struct buf target = {0};
    SCOPED_TEXT char *path = mem_printf("%s/%s", r->directory, name);
    if (host_read_link(path, &target) == 0 && is_removed(r, target.data))
        (void)host_remove_empty(path, NULL); /* the next agent sweeps it */
}

static void links_remove(const char *root, const char *pod, const char *log)
{
    SCOPED_TEXT char *directory = mem_printf("%s/logs/containers", root);
    (void)host_list(directory, on_link, &(struct removal){root, directory, pod, log}, NULL); /* no container yet */
}

/* The directory of links has an entry for each finished pod too, so it is searched only if a record is missing. */
struct lookup {
    struct log_link link;
    size_t removed, unknown;
};

static void remove_recorded(void *arg, const char *attempt)
{
    struct lookup *k = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *meta = NULL;
    SCOPED_TEXT char *file =
        mem_printf("%s/run/%s/containers/%s/%s/meta.json", k->link.root, k->link.uid, k->link.container, attempt);
    (void)host_json_read(file, META_BYTES_MAX, d, &meta, NULL); /* then the ID is unknown */

    const struct slice id = json_string_at(meta, "id");
    SCOPED_TEXT char *link = id.size == 0 ? NULL : link_path(&k->link, id.data);
    const bool is_unique = link != NULL && strlen(strrchr(link, '/') + 1) < NAME_MAX; /* else its ID is cut off */
    if (is_unique && host_remove_empty(link, NULL) == 0)
        k->removed++;
    else
        k->unknown++;
}

static void remove_of_container(void *arg, const char *container)
{
    struct lookup *k = arg;
    SCOPED_TEXT char *directory = mem_printf("%s/run/%s/containers/%s", k->link.root, k->link.uid, container);

    k->link.container = container;
    if (host_list(directory, remove_recorded, k, NULL) < 0)
        k->unknown++;
}

void log_links_remove(const struct log_link *l)
{
    struct lookup k = {.link = *l};
    struct arena arena = {0};
    if (l->container != NULL)
        remove_recorded(&k, arena_printf(&arena, "%u", l->attempt));
    else
        (void)host_list(arena_printf(&arena, "%s/run/%s/containers", l->root, l->uid), remove_of_container, &k, NULL);
    arena_clear(&arena);
    if (k.removed > 0 && k.unknown == 0)
        return;

    SCOPED_TEXT char *log = log_path(l);
    links_remove(l->root, l->pod, log);
}

void log_links_sweep(const char *root) { links_remove(root, NULL, NULL); }
