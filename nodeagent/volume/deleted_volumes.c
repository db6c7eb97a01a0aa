/* Renames the directories of deleted volumes; see deleted_volumes.h. */
#include "common/base.h"
#include "nodeagent/volume/deleted_volumes.h"

#include <stdio.h>

#include "common/decimal.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"

int deleted_volume_keep(const char *volumes, const char *name, int64_t expiry_s, struct err *reterr)
{
    struct arena a = {0};
    struct host_stat st;
    const char *from = arena_printf(&a, "%s/%s", volumes, name),
               *kept = arena_printf(&a, "%s/" DELETED_VOLUMES, volumes);
    int rv = host_stat(volumes, &st) == 0
                 ? 0
                 : err_set(reterr, ERR_NOT_FOUND, "%s is missing: is its disk mounted?", volumes);
    if (rv == 0 && host_stat(from, &st) != ERR_NOT_FOUND) {
        rv = host_mkdirs(kept, 0700, reterr);
        if (rv == 0)
            rv = host_rename(from, arena_printf(&a, "%s/%lld-%s", kept, (long long)expiry_s, name), reterr);
    }
    arena_clear(&a);
    return rv;
}

struct sweep {
    const char *volumes, *kept;
    struct log *log;
    bool (*exists)(void *arg, const char *name);
    void *arg;
    struct arena memory;
    size_t count;
    const char *first; /* the entry that expires first; NULL: none */
    int64_t first_s;
};

/* Data in the volume's own place wins. True: the entry is gone. */
static bool bring_back(struct sweep *s, const char *entry, const char *name)
{
    const char *to = arena_printf(&s->memory, "%s/%s", s->volumes, name);
    struct host_stat st;
    struct err why;
    if (host_stat(to, &st) != ERR_NOT_FOUND)
        return false;
    const int rv = host_rename(arena_printf(&s->memory, "%s/%s", s->kept, entry), to, &why);
    if (rv == 0)
        log_info(s->log, "a deleted volume has its data again", "volume=%s", name);
    else
        log_warn(s->log, "cannot give a deleted volume its data back; retrying later", "volume=%s why=\"%s\"", name,
                 why.message);
    s->count += rv != 0;
    return true;
}

static void see_entry(void *arg, const char *entry)
{
    struct sweep *s = arg;
    struct slice name = slice_str(entry);
    const int64_t expiry_s = decimal_parse(slice_cut(&name, '-'), INT64_MAX);
    if (expiry_s < 0 || !slice_has_prefix(name, SLICE("pvc-")))
        return;
    if (expiry_s > 0 && s->exists(s->arg, name.data) && bring_back(s, entry, name.data))
        return;
    s->count++;
    if (s->first == NULL || expiry_s < s->first_s) {
        s->first = arena_strdup(&s->memory, slice_str(entry));
        s->first_s = expiry_s;
    }
}

static bool is_short_of_space(const char *volumes)
{
    struct host_usage u;
    struct err why;
    return host_usage(volumes, &u, &why) == 0 &&
           (u.disk_free_bytes < u.disk_total_bytes / 100 * DELETED_VOLUMES_FREE_PERCENT ||
            u.inodes_free < u.inodes_total / 100 * DELETED_VOLUMES_FREE_PERCENT);
}

static void doom(struct sweep *s, int64_t now_s, struct deleted_volumes *ret)
{
    struct err why;
    const char *name = strchr(s->first, '-') + 1;
    if (s->first_s > now_s)
        log_warn(s->log, "the disk is short of space, so the data of a deleted volume is removed early", "volume=%s",
                 name);
    (void)snprintf(ret->doomed, sizeof ret->doomed, "0-%s", name);
    ret->has_expired = s->first_s > 0 && s->first_s <= now_s;
    if (s->first_s > 0 && host_rename(arena_printf(&s->memory, "%s/%s", s->kept, s->first),
                                      arena_printf(&s->memory, "%s/%s", s->kept, ret->doomed), &why) != 0) {
        log_warn(s->log, "cannot remove the data of a deleted volume; retrying later", "why=\"%s\"", why.message);
        ret->doomed[0] = '\0';
    }
}

void deleted_volumes_sweep(const char *volumes, int64_t now_s, struct log *log,
                           bool (*exists)(void *arg, const char *name), void *arg, struct deleted_volumes *ret)
{
    struct sweep s = {.volumes = volumes, .log = log, .exists = exists, .arg = arg};
    struct err absent;
    s.kept = arena_printf(&s.memory, "%s/" DELETED_VOLUMES, volumes);
    (void)host_list(s.kept, see_entry, &s, &absent); /* most nodes have none */
    ret->count = s.count;
    if (s.first != NULL && (s.first_s <= now_s || is_short_of_space(volumes)))
        doom(&s, now_s, ret);
    arena_clear(&s.memory);
}
