/* Fills the archive of a master that is new, or was away, from those of the other masters; see archive.h. A master that
 * does not respond is no error: the gap stays, and is reported as one. */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "common/kube/archive_api.h"
#include "common/kube/path.h"
#include "raftstore/archive.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/membership/membership.h"
#include "common/plural.h"

#define FETCH_MS 15000 /* in one run, so that this master's own files stay on time */
#define REQUEST_MS 3000

struct fetching {
    const struct cluster *c;
    struct archive *archive;
    struct api *api;
    uint64_t bytes_left, deadline_ms;
    size_t count;
};

static int download(struct fetching *f, const char *name, const char *path, struct err *reterr)
{
    SCOPED(buf_release) struct buf piece = {0};
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int rv = fd < 0 || fchmod(fd, archive_format.mode) != 0 ? err_set_errno(reterr, errno, "write %s", path) : 0;
    for (uint64_t offset = 0; rv == 0 && (offset == 0 || piece.size == ARCHIVE_PIECE_BYTES);
         offset += ARCHIVE_PIECE_BYTES) {
        char room[DECIMAL_TEXT_SIZE];
        SCOPED_TEXT char *url =
            kube_path(ARCHIVE_FILES_PATH "/%s?offset=%s", name, decimal_text((int64_t)offset, room).data);
        buf_reset(&piece);
        rv = api_result(api_text(f->api, url, &piece, reterr), reterr);
        if (rv == 0 && piece.size > f->bytes_left)
            rv = err_set(reterr, ERR_NO_SPACE, "the archive has no room for %s", name);
        const int number = rv == 0 ? fd_write_all(fd, buf_slice(&piece)) : 0;
        rv = number != 0 ? err_set_errno(reterr, number, "write %s", path) : rv;
        f->bytes_left -= MIN(f->bytes_left, (uint64_t)piece.size);
    }
    if (rv == 0 && fsync(fd) != 0)
        rv = err_set_errno(reterr, errno, "write %s", path);
    if (fd >= 0)
        (void)close(fd);
    return rv;
}

static int fetch(struct fetching *f, struct archive_entry e, struct err *reterr)
{
    struct archive_index *x = &f->archive->index;
    char name[ARCHIVE_NAME_MAX], *part = mem_printf("%s/" ARCHIVE_PART, x->directory),
                                 *path = archive_entry_path(x, &e);
    archive_entry_name(&e, name);
    int rv = download(f, name, part, reterr);
    if (rv == 0)
        rv = e.is_timeline ? archive_timeline_load(x, &e, part, reterr)
                           : archive_file_check(part, &e, &f->archive->key, reterr);
    if (rv == 0)
        rv = file_rename(part, path, reterr);
    (void)unlink(part); /* after a failure */
    e.bytes = file_stamp(path).size;
    if (rv == 0 && !e.is_timeline)
        archive_index_add(x, &e);
    f->count += rv == 0;
    mem_free(part);
    mem_free(path);
    return rv;
}

static bool can_restore(const struct archive_index *x, int64_t revision)
{
    struct archive_span s;
    for (size_t at = 0; archive_span_next(x, &at, &s);)
        if (s.first <= revision && revision <= s.last)
            return true;
    return false;
}

/* Asks for the record of each ancestor in turn. The first cluster has none. */
static void fetch_timelines(struct fetching *f)
{
    struct archive_index *own = &f->archive->index;
    struct archive_entry e = {.is_timeline = true};
    struct err why;
    memcpy(e.cluster, f->c->id, sizeof e.cluster);

    for (size_t i = 0; i <= own->timeline_count && e.cluster[0] != '\0'; i++) {
        if (archive_timeline_of(own, e.cluster) == NULL && fetch(f, e, &why) != 0)
            break;
        memcpy(e.cluster, archive_timeline_of(own, e.cluster)->parent, sizeof e.cluster);
    }
    archive_index_order(own, f->c->id);
}

/* The other master may not know yet of a fork, or that the store was replaced. */
static bool is_wanted(const struct archive_index *own, const char *cluster, const struct archive_entry *e)
{
    const struct archive_timeline *t = archive_timeline_of(own, cluster);
    if (t != NULL && t->parent[0] == '\0' && e->end_ms <= t->time_ms)
        return false;
    if (archive_timeline_bridge(own, e->after) > e->last)
        return false;
    return !(e->is_base ? can_restore(own, e->last) : archive_index_covers(own, e));
}

/* The newest come first. What follows this master's last file is for it to write. */
static void fetch_from(struct fetching *f, const char *host)
{
    struct archive_index *own = &f->archive->index, theirs = {0};
    struct archive_entry e;
    SCOPED(buf_release) struct buf names = {0};
    struct err why;
    const bool responds = api_text(f->api, ARCHIVE_FILES_PATH, &names, &why) == 200;
    for (struct slice rest = buf_slice(&names); responds && rest.size > 0 && theirs.total < ARCHIVE_FILES_MAX;) {
        SCOPED_TEXT char *name = mem_slice_dup(slice_cut(&rest, '\n'));
        if (archive_entry_parse(name, &e))
            archive_index_add(&theirs, &e);
    }
    archive_index_sort(&theirs, theirs.total);
    if (responds)
        fetch_timelines(f);

    const int64_t last = archive_index_newest(own)->last;
    for (size_t i = theirs.count; i-- > 0 && f->bytes_left > 0 && monotonic_ms() < f->deadline_ms;) {
        e = theirs.entries[i];
        if (e.last <= last && is_wanted(own, f->c->id, &e) && fetch(f, e, &why) != 0)
            (void)fprintf(stderr, "cannot fetch a file of the archive from %s: %s\n", host, why.message);
    }
    archive_index_order(own, f->c->id);
    archive_index_release(&theirs);
}

void archive_fetch_missing(const struct cluster *c, struct archive *a, uint64_t bytes_max)
{
    struct fetching f = {c, a, .bytes_left = bytes_max, .deadline_ms = monotonic_ms() + FETCH_MS};
    struct own_store own;
    struct tls *tls = cluster_identity(c, "ca", "admin", NULL);
    own_store_read(c, &own);
    for (size_t i = 0; tls != NULL && a->index.count > 0 && i < own.members.count; i++) {
        const struct member_state *m = &own.members.list[i];
        char address[96];
        if (m->witness || slice_is(membership_host(slice_str(m->address)), c->members[0].address))
            continue;
        ip_host_port(membership_host(slice_str(m->address)), 6443, address, sizeof address);
        f.api = api_open(&(struct api_options){.address = address, .tls = tls, .timeout_ms = REQUEST_MS});
        fetch_from(&f, address);
        api_close(f.api);
    }
    if (f.count > 0)
        (void)fprintf(stderr, "the archive has got %zu file%s from other masters\n", f.count, plural_s(f.count));
    tls_unref(tls);
}
