/* Writes and reads the records of early removals; see removals.h. */
#include "common/base.h"
#include "tools/keelson/state/removals.h"

#include <stdio.h>
#include <time.h>

#include "common/kube/early_removals.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"

/* Each has one writer, a task of the supervisor. */
static const char *const files[] = {
    [REMOVAL_ARCHIVE] = "data/" EARLY_REMOVALS_FILE "archive",
    [REMOVAL_BACKUP] = "data/" EARLY_REMOVALS_FILE "backups",
};

void removals_add(const struct cluster *c, enum removal_kind kind, const char *format, ...)
{
    char text[ERR_MESSAGE_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    (void)fprintf(stderr, "removed early: %s\n", text);

    SCOPED(buf_release) struct buf content = {0};
    struct err why;
    (void)state_read(c, files[kind], &content); /* missing before the first removal */
    early_removals_add(&content, time(NULL), text);
    if (state_write(c, files[kind], buf_slice(&content), &why) != 0)
        (void)fprintf(stderr, "keelson status will not show that removal: %s\n", why.message);
}

static void append_recent(const struct cluster *c, const char *file, struct json_doc *d, struct json *list)
{
    const struct json *entries = state_read_json(c, file, d); /* the log has them too */

    for (struct json_iterator i = json_iterate(entries); json_next(&i);)
        if (json_int_at(i.value, "time", 0) > time(NULL) - REMOVALS_SHOWN_S)
            json_append(list, json_copy(d, i.value));
}

struct json *removals_here(const struct cluster *c, struct json_doc *d)
{
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        append_recent(c, files[i], d, list);

    for (size_t i = 0; i < c->member_count; i++) {
        SCOPED_TEXT char *file = mem_printf("data/%s/" EARLY_REMOVALS_OF_NODE, c->members[i].name);
        append_recent(c, file, d, list);
    }
    return list;
}
