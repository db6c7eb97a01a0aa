/* Compares, prints and parses readings; see reading.h. */
#include "common/base.h"
#include "raftstore/archive/reading.h"

#include <inttypes.h>

void archive_reading_find_step(struct archive_reading *now, const struct archive_reading *before)
{
    const bool is_measured = now->boot != 0 && now->boot == before->boot && now->monotonic_ms >= before->monotonic_ms;
    const int64_t elapsed_ms = is_measured ? now->monotonic_ms - before->monotonic_ms : ARCHIVE_PAUSE_MS_MAX;
    const int64_t shown_ms = now->wall_ms - before->wall_ms;

    if (is_measured ? imaxabs(shown_ms - elapsed_ms) > CLOCK_TOLERANCE_MS : shown_ms < -CLOCK_TOLERANCE_MS) {
        now->from_ms = before->wall_ms;
        now->elapsed_ms = elapsed_ms;
    }
}

bool archive_reading_went_back(const struct archive_reading *r) { return r->wall_ms < r->from_ms + r->elapsed_ms; }

void archive_reading_print(const struct archive_reading *r, struct slice head, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all;
    const int rv = json_parse(d, head, &all, NULL);
    ASSERT(rv == 0);

    struct json *reading = json_ensure_object(d, all, "reading");
    json_set_int(d, reading, "revision", r->revision);
    json_set_int(d, reading, "authorCreated", r->author.created);
    json_set_int(d, reading, "authorHash", r->author.hash);
    json_set_int(d, reading, "wall", r->wall_ms);
    json_set_int(d, reading, "monotonic", r->monotonic_ms);
    json_set_int(d, reading, "boot", r->boot);
    json_set_int(d, reading, "from", r->from_ms);
    json_set_int(d, reading, "elapsed", r->elapsed_ms);
    if (r->has_wrong_times)
        json_set_bool(d, reading, "wrongTimes", true);
    if (r->error_ms != 0) {
        json_set_int(d, reading, "error", r->error_ms);
        json_set_int(d, reading, "errorFrom", r->error_from_ms);
    }

    json_print(all, out);
}

struct archive_reading archive_reading_of(const struct archive *a, const struct archive_entry *e)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *head = NULL;
    (void)archive_file_head(&a->index, e, &a->key, d, &head, NULL); /* see the header */

    const struct json *reading = json_get(head, "reading");
    const struct archive_reading r = {
        .revision = json_int_at(reading, "revision", 0),
        .author = {json_int_at(reading, "authorCreated", 0), json_int_at(reading, "authorHash", 0)},
        .wall_ms = json_int_at(reading, "wall", e->end_ms),
        .monotonic_ms = json_int_at(reading, "monotonic", 0),
        .boot = json_int_at(reading, "boot", 0),
        .from_ms = json_int_at(reading, "from", 0),
        .elapsed_ms = json_int_at(reading, "elapsed", 0),
        .has_wrong_times = json_bool_at(reading, "wrongTimes", false),
        .error_ms = MIN(json_int_at(reading, "error", 0), (int64_t)ARCHIVE_PAUSE_MS_MAX),
        .error_from_ms = json_int_at(reading, "errorFrom", 0),
    };
    return r;
}
