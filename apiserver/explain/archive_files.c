/* Serves the archive's files to the other masters, which fill their gaps from them. The files stay encrypted.
 *
 *   GET /keelson.io/v1/archive/files                  their names, one on each line
 *   GET /keelson.io/v1/archive/files/NAME?offset=N    a piece of one */
#include "common/base.h"
#include "apiserver/explain/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "apiserver/request/request.h"
#include "common/kube/archive_api.h"
#include "common/text_file.h"
#include "raftstore/archive.h"

struct piece {
    struct archive_index index;
    struct buf cluster, body;
    struct archive_entry entry;
    int64_t offset; /* -1: the list is wanted */
    struct err failure;
};

static void read_names(struct piece *p)
{
    struct archive_index x;
    char name[ARCHIVE_NAME_MAX];
    if (archive_index_read(p->index.directory, p->cluster.data, &x, &p->failure) == ERR_NOT_FOUND)
        p->failure.code = 0;
    for (size_t i = 0; i < x.count; i++) {
        archive_entry_name(&x.entries[i], name);
        buf_printf(&p->body, "%s\n", name);
    }
    archive_index_release(&x);
}

static void read_piece(struct piece *p)
{
    SCOPED_TEXT char *path = archive_entry_path(&p->index, &p->entry);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const int number =
        fd < 0 || lseek(fd, p->offset, SEEK_SET) < 0 ? errno : fd_read_all(fd, ARCHIVE_PIECE_BYTES, &p->body);
    if (number != 0)
        (void)err_set_errno(&p->failure, number, "read %s", path);
    if (fd >= 0)
        (void)close(fd);
}

static void run(struct api_request *r, void *data)
{
    struct piece *p = data;
    (void)r;
    (p->offset < 0 ? read_names : read_piece)(p);
}

static void done(struct api_request *r, void *data)
{
    const struct piece *p = data;
    if (p->failure.code != 0)
        request_fail_with(r, p->failure.code, "%s", p->failure.message);
    else
        request_answer(r, 200, p->offset < 0 ? "text/plain" : "application/octet-stream", buf_slice(&p->body));
}

static void release(void *data)
{
    struct piece *p = data;
    archive_index_release(&p->index);
    buf_release(&p->cluster);
    buf_release(&p->body);
    mem_free(p);
}

static int parse(struct api_request *r, struct slice rest, struct piece *p)
{
    if (!user_in_group(&r->user, SLICE("system:masters")))
        return failure_set(&r->failure, ERR_FORBIDDEN, "only the group system:masters may read the archive's files");
    if (rest.size == 0)
        return 0;
    char *name = mem_slice_dup(slice_from(rest, 1));
    const bool is_name = rest.data[0] == '/' && archive_entry_parse(name, &p->entry);
    mem_free(name);
    if (!is_name)
        return failure_set(&r->failure, ERR_NOT_FOUND, "the archive has no such file");
    const int code = request_query_int(r, "offset", 0, &p->offset);
    p->offset = MAX(p->offset, (int64_t)0);
    return code;
}

bool archive_files_serve(struct api_request *r)
{
    static const struct job_ops ops = {.run = run, .done = done, .release = release};
    const struct slice path = r->x->request.path;
    if (r->route.verb != ROUTE_GET || r->api->archive_directory == NULL ||
        !slice_has_prefix(path, SLICE(ARCHIVE_FILES_PATH)))
        return false;
    struct piece *p = NEW(struct piece);
    *p = (struct piece){.index.directory = mem_strdup(r->api->archive_directory), .offset = -1};
    store_client_print_cluster(r->api->store, &p->cluster);
    if (parse(r, slice_from(path, strlen(ARCHIVE_FILES_PATH)), p) == 0) {
        request_lend(r, &ops, p, JOB_WEIGHT_SLOW);
    } else {
        release(p);
        request_fail(r);
    }
    return true;
}
