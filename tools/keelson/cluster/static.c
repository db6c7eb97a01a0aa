/* Runs masters as static pods, as kubeadm does. Each master has a node agent, which runs its store, apiserver,
 * controllers and scheduler from manifests in its directory. The command lines are those that `keelson` would run
 * itself. `keelson up --static-masters` calls it. */
#include "common/base.h"
#include "tools/keelson/cluster/keelson_host.h"

#include <stdio.h>

#include "common/mem.h"
#include "common/process/health.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/state/files.h"

#define IMAGE "keelson/master:1" /* tools/images_master.sh */

static const struct part {
    const char *name;
    unsigned port;             /* target of its liveness probe */
    const char *scheme, *host; /* NULL: the master's address */
} parts[] = {
    {"raftstore", 2381, "HTTP", "127.0.0.1"},
    {"apiserver", 6443, "HTTPS", NULL},
    {"controllers", 10257, "HTTP", "127.0.0.1"},
    {"scheduler", 10259, "HTTP", "127.0.0.1"},
};

static void put_directory(struct json_doc *d, struct json *spec, struct json *mounts, const char *name,
                          const char *path, bool read_only)
{
    struct json *volume = json_new_object(d), *mount = json_new_object(d),
                *from = json_ensure_object(d, volume, "hostPath");
    json_set_str(d, volume, "name", name);
    json_set_str(d, from, "path", path);
    json_set_str(d, from, "type", "Directory");
    json_append(json_get(spec, "volumes"), volume);
    json_set_str(d, mount, "name", name);
    json_set_str(d, mount, "mountPath", path); /* the path that the command line uses */
    if (read_only)
        json_set_bool(d, mount, "readOnly", true);
    json_append(mounts, mount);
}

static void put_probe(struct json_doc *d, struct json *container, const struct member *m, const struct part *part)
{
    struct json *probe = json_ensure_object(d, container, "livenessProbe"),
                *get = json_ensure_object(d, probe, "httpGet");
    json_set_str(d, get, "host", part->host == NULL ? m->address : part->host);
    json_set_int(d, get, "port", part->port);
    json_set_str(d, get, "path", "/livez");
    json_set_str(d, get, "scheme", part->scheme);
    json_set_int(d, probe, "initialDelaySeconds", 10);
    json_set_int(d, probe, "failureThreshold", 8);
    json_set_int(d, probe, "timeoutSeconds", 15);
}

static void put_variable(struct json_doc *d, struct json *container, struct slice name, struct slice value)
{
    struct json *variable = json_new_object(d);
    json_set_string(d, variable, "name", name);
    json_set_string(d, variable, "value", value);
    if (json_get(container, "env") == NULL)
        json_set(d, container, "env", json_new_array(d));
    json_append(json_get(container, "env"), variable);
}

static struct json *manifest(struct json_doc *d, const struct cluster *c, const struct member *m,
                             const struct process_plan *p, const struct part *part, const char *data)
{
    struct json *pod = json_new_object(d), *meta = json_ensure_object(d, pod, "metadata"),
                *spec = json_ensure_object(d, pod, "spec");
    struct json *container = json_new_object(d), *containers = json_new_array(d), *command = json_new_array(d),
                *mounts = json_new_array(d);
    char program[64], pki[600], health[64];
    json_set_str(d, pod, "apiVersion", "v1");
    json_set_str(d, pod, "kind", "Pod");
    json_set_str(d, meta, "name", part->name);
    json_set_str(d, meta, "namespace", "kube-system");
    json_set_str(d, json_ensure_object(d, meta, "labels"), "component", part->name);
    json_set_str(d, json_ensure_object(d, meta, "labels"), "tier", "control-plane");
    json_set_bool(d, spec, "hostNetwork", true);
    json_set_str(d, spec, "priorityClassName", "system-node-critical");
    json_set_int(d, spec, "terminationGracePeriodSeconds", 10);
    json_set(d, spec, "volumes", json_new_array(d));
    (void)snprintf(program, sizeof program, "/bin/%s", part->name);
    json_append(command, json_new_str(d, program));
    for (size_t i = 1; i < p->argc; i++)
        json_append(command, json_new_str(d, p->argv[i]));
    (void)snprintf(pki, sizeof pki, "%s/pki", c->directory);
    put_directory(d, spec, mounts, "pki", pki, true);
    if (strcmp(part->name, "raftstore") == 0)
        put_directory(d, spec, mounts, "data", data, false);
    json_set_str(d, container, "name", part->name);
    json_set_str(d, container, "image", IMAGE);
    json_set(d, container, "command", command);
    json_set(d, container, "volumeMounts", mounts);
    plan_health_address(c, m, part->name, health, sizeof health);
    if (health[0] != '\0')
        put_variable(d, container, SLICE(HEALTH_ADDRESS_VARIABLE), slice_str(health));
    for (size_t i = 0; i < p->variable_count; i++) {
        struct slice value = slice_str(p->variables[i]);
        const struct slice name = slice_cut(&value, '=');
        if (slice_has_prefix(name, SLICE("KEELSON_ARCHIVE_")) || slice_has_prefix(name, SLICE("KEELSON_STORE_")))
            put_variable(d, container, name, value);
        if (slice_is(name, "KEELSON_ARCHIVE_DIR"))
            put_directory(d, spec, mounts, "archive", value.data, true);
    }
    put_probe(d, container, m, part);
    json_append(containers, container);
    json_set(d, spec, "containers", containers);
    return pod;
}

/* The agent never reads half a manifest, because it ignores the hidden name under which file_write prepares it. */
static int manifest_write(const char *directory, const char *name, const struct json *pod, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = mem_printf("%s/%s.json", directory, name);
    json_print_pretty(pod, &text);
    return file_write(path, buf_slice(&text), 0600, reterr);
}

int static_write(const struct cluster *c, const struct member *m, struct err *reterr)
{
    struct process_plan plans[KEELSON_PROCESSES_MAX];
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED_TEXT char *data = mem_printf("%s/data/%s/store", c->directory, m->name),
                     *directory = mem_printf("%s/data/%s/manifests", c->directory, m->name);
    const size_t count = plan_master(c, m, plans);
    ASSERT(count == ARRAY_LEN(parts));
    int rv = directory_make(data, 0700, reterr);
    if (rv == 0)
        rv = directory_make(directory, 0700, reterr);
    for (size_t i = 0; i < count; i++) {
        ASSERT(strcmp(plans[i].name, parts[i].name) == 0);
        if (rv == 0)
            rv = manifest_write(directory, parts[i].name, manifest(d, c, m, &plans[i], &parts[i], data), reterr);
        plan_release(&plans[i]);
    }
    return rv;
}

int static_label(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_api(c, "admin", NULL, 0, reterr);
    int rv = a == NULL ? ERR_TLS : 0;
    for (size_t i = 0; rv == 0 && i < c->masters; i++)
        rv = node_label_set(a, c->members[i].name, KEELSON_MASTER_ROLE, true, reterr);
    return rv;
}

int static_possible(const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf index = {0};
    SCOPED_TEXT char *path = mem_printf("%s/index.json", c->images);
    int rv = text_file_read(path, &index, reterr);
    if (rv == 0 && (index.size == 0 || memmem(index.data, index.size, "\"" IMAGE "\"", strlen(IMAGE) + 2) == NULL))
        rv = err_set(reterr, ERR_NOT_FOUND,
                     "--static-masters: " IMAGE
                     " is not in %s: build it with tools/images_master.sh, or run `make up STATIC=1`",
                     c->images);
    return rv;
}
