/* What status, doctor and the supervisor's metrics say about the archive; see archive.h. */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"

#include <inttypes.h>

#include "raftstore/archive.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/settings/settings.h"

/* The supervisor's loop reads this file, because a listing of the directory would take too long. */
#define METRICS_FILE KEELSON_ARCHIVE_DIR "/metrics"

/* The steps are in the files' heads, which only a user with the key can read. */
static void print_steps(const struct cluster *c, const struct archive_index *x, const char *indent, struct buf *out)
{
    struct archive a = {.index = *x};
    SCOPED_TEXT char *path = mem_printf(KEELSON_ARCHIVE_KEY_FILE, c->directory);
    if (sealed_key_read(path, a.key.bytes, NULL) == 0)
        archive_steps_print(&a, indent, out);
}

size_t archive_describe(const struct cluster *c, const char *indent, struct buf *out)
{
    struct archive_index x;
    struct err why;
    if (!cluster_has_master(c) || (!c->installed && !c->kept))
        return 0;
    SCOPED_TEXT char *directory = mem_printf(KEELSON_ARCHIVE_DIR, c->directory);
    const int rv = archive_index_read(directory, c->id, &x, &why);
    buf_printf(out, "archive%s: %s\n", archive_settings_of(c).keep_s == 0 ? " (disabled)" : "", directory);
    if (rv != 0 && rv != ERR_NOT_FOUND)
        buf_printf(out, "%s%s\n", indent, why.message);
    print_steps(c, &x, indent, out);
    const size_t gaps = archive_spans_print(&x, indent, out);
    if (c->backup_command[0] != '\0' && c->no_archive_copy)
        buf_printf(out, "%sthe backup command does not copy it: set archive.copy to true\n", indent);
    archive_index_release(&x);
    return gaps;
}

static void put_gauge(struct buf *out, const char *name, int64_t value)
{
    buf_printf(out, "# TYPE keelson_archive_%s gauge\nkeelson_archive_%s %" PRId64 "\n", name, name, value);
}

void archive_write_metrics(const struct cluster *c, const struct archive *a)
{
    struct archive_span first = {0}, last = {0};
    SCOPED(buf_release) struct buf text = {0};
    size_t at = 0;
    uint64_t bytes = 0;
    for (bool any = archive_span_next(&a->index, &at, &first); any && archive_span_next(&a->index, &at, &last);) {
    }
    for (size_t i = 0; i < a->index.total; i++)
        bytes += a->index.entries[i].bytes;
    const size_t gaps = archive_spans_print(&a->index, "", &text);
    buf_reset(&text);
    put_gauge(&text, "begin_timestamp_seconds", first.begin_ms / 1000);
    put_gauge(&text, "end_timestamp_seconds", (last.first != 0 ? last : first).end_ms / 1000);
    put_gauge(&text, "gaps", (int64_t)gaps);
    put_gauge(&text, "bytes", (int64_t)bytes);
    SCOPED_TEXT char *path = mem_printf(METRICS_FILE, c->directory);
    (void)file_write(path, buf_slice(&text), 0644, NULL); /* on a full disk, the old end shows the trouble */
}

void archive_print_metrics(const struct cluster *c, struct buf *out)
{
    SCOPED_TEXT char *path = mem_printf(METRICS_FILE, c->directory);
    (void)text_file_read(path, out, NULL); /* a node has none */
}
