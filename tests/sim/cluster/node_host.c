/* The machine of a simulated node, in place of nodeagent/host/host_linux*.c. It has ample space, and keeps no files:
 * the state of containers is in node_runtime.c. */
#include "common/base.h"

#include "common/mem.h"
#include "nodeagent/host/backing_disk.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_volumes.h"

#include "tests/sim/cluster/world.h"

#include <stdio.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

#define CPUS 6
#define AMPLE_BYTES ((uint64_t)1 << 36)

int host_facts(const char *folder, struct host_facts *ret, struct err *reterr)
{
    *ret = (struct host_facts){
        .cpu_count = CPUS, .memory_bytes = AMPLE_BYTES, .disk_bytes = AMPLE_BYTES, .architecture = "amd64"};
    for (const struct host *h = world.hosts; h < world.hosts + world.host_count; h++)
        if (strcmp(folder + 1, h->name) == 0)
            snprintf(ret->boot_id, sizeof ret->boot_id, "boot-%u", h->boots);
    return 0;
}

int host_usage(const char *folder, struct host_usage *ret, struct err *reterr)
{
    *ret = (struct host_usage){
        .memory_available_bytes = AMPLE_BYTES, .disk_free_bytes = AMPLE_BYTES, .disk_total_bytes = AMPLE_BYTES};
    return 0;
}

int host_cgroup_version(void) { return 2; }

/* A provisioned volume never loses its directory. */
int host_stat(const char *path, struct host_stat *ret)
{
    *ret = (struct host_stat){0};
    return strstr(path, "/pvc-") != NULL ? 0 : ERR_NOT_FOUND;
}

/* --- other reads find nothing --- */

static int absent(const char *path, struct err *reterr)
{
    return err_set(reterr, ERR_NOT_FOUND, "%s: no such file", path);
}

enum host_entry host_entry_at(const char *path) { return HOST_ENTRY_ABSENT; }
int host_read_link(const char *path, struct buf *out) { return ERR_NOT_FOUND; }
int host_list(const char *path, void (*each)(void *arg, const char *name), void *arg, struct err *reterr) { return 0; }

int host_read_file(const char *path, uint64_t offset, size_t bytes_max, struct buf *out, struct err *reterr)
{
    return absent(path, reterr);
}

int host_json_read(const char *path, size_t bytes_max, struct json_doc *d, struct json **ret, struct err *reterr)
{
    return absent(path, reterr);
}

int host_cgroup_read(const char *controller, const char *path, const char *file, struct buf *out, struct err *reterr)
{
    return absent(path, reterr);
}

/* --- writes succeed --- */

int host_mkdirs(const char *path, unsigned mode, struct err *reterr) { return 0; }
int host_remove_empty(const char *path, struct err *reterr) { return 0; }
int host_remove_tree(const char *path, struct err *reterr) { return 0; }
void host_sockets_remove(const char *directory) {}
int host_json_write(const char *path, const struct json *value, unsigned mode, struct err *reterr) { return 0; }
char *host_mounts_run_directory(const char *root) { return mem_printf("%s/run", root); }

int host_cgroup_make(const char *path, struct err *reterr) { return 0; }

int host_cgroup_write(const char *controller, const char *path, const char *file, const char *value, struct err *reterr)
{
    return 0;
}

int host_replace_file(const char *path, struct slice content, unsigned mode, enum file_durability durability,
                      struct err *reterr)
{
    return 0;
}
