/* User lookup and signal names for images; see oci_image.h. */
#include "common/base.h"
#include "nodeagent/host/oci_image.h"

#include <signal.h>
#include <stdlib.h>
#include <strings.h>

#include "common/decimal.h"
#include "common/mem.h"

#define NAME_SHOWN_MAX 100
#define SIGNAL_REALTIME_FIRST 34 /* as in images: the C library reserves 32 and 33 */
#define SIGNAL_LAST 64

bool oci_id_parse(struct slice text, int64_t *ret)
{
    const int64_t id = decimal_parse(text, INT32_MAX);
    if (id >= 0)
        *ret = id;
    return id >= 0;
}

/* --- users and groups --- */

/* A line of /etc/passwd or /etc/group. Both begin with NAME:PASSWORD:ID. */
struct entry {
    struct slice name;
    int64_t id;
    struct slice fourth; /* the user's GID, or the group's members */
};

/* Skips comments and lines without a numeric ID: a damaged line must not make anyone root. */
static bool entry_next(struct slice *file, struct entry *ret)
{
    while (file->size > 0) {
        struct slice line = slice_trim(slice_cut(file, '\n'));
        if (slice_has_suffix(line, SLICE("\r")))
            line.size--;
        ret->name = slice_cut(&line, ':');
        (void)slice_cut(&line, ':'); /* the password */
        const bool has_id = oci_id_parse(slice_cut(&line, ':'), &ret->id);
        ret->fourth = slice_cut(&line, ':');
        if (has_id && ret->name.size > 0 && ret->name.data[0] != '#')
            return true;
    }
    return false;
}

/* The first entry with this name or ID. */
static bool entry_find(struct slice file, struct slice wanted, struct entry *ret)
{
    int64_t id = 0;
    const bool by_id = oci_id_parse(wanted, &id);
    for (struct entry e; entry_next(&file, &e);)
        if (by_id ? e.id == id : slice_equal(e.name, wanted)) {
            *ret = e;
            return true;
        }
    return false;
}

/* An ID needs no entry. Neither does "root", so that it works in images without these files. */
static bool entry_get(struct slice file, struct slice wanted, struct entry *ret)
{
    *ret = (struct entry){0};
    return entry_find(file, wanted, ret) || oci_id_parse(wanted, &ret->id) || slice_is(wanted, "root");
}

bool oci_user_is_listed(const struct oci_user_query *q)
{
    return entry_find(q->passwd_file, q->user, &(struct entry){0});
}

static bool has_member(const struct entry *group, struct slice user)
{
    for (struct slice rest = group->fourth; rest.size > 0;)
        if (slice_equal(slice_cut(&rest, ','), user))
            return true;
    return false;
}

static int order_ids(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

static void id_add(struct buf *ids, int64_t id)
{
    const uint32_t value = (uint32_t)id;
    if (id >= 0 && id <= INT32_MAX)
        buf_append(ids, &value, sizeof value);
}

/* The primary group is among them: a setgid program must not let the process shed it (CVE-2023-25173). */
static struct json *groups_build(const struct oci_user_query *q, const struct entry *user, int64_t gid,
                                 struct json_doc *d)
{
    SCOPED(buf_release) struct buf ids = {0};
    struct slice file = q->strict || user->name.size == 0 ? (struct slice){0} : q->group_file;
    id_add(&ids, gid);
    for (struct entry group; entry_next(&file, &group);)
        if (!slice_equal(group.name, user->name) && has_member(&group, user->name)) /* containerd's rule */
            id_add(&ids, group.id);
    for (struct json_iterator at = json_iterate(q->groups); json_next(&at);)
        id_add(&ids, json_int_or(at.value, -1));
    uint32_t *sorted = (uint32_t *)(void *)ids.data;
    const size_t count = ids.size / sizeof *sorted;
    ASSERT(count > 0);
    qsort(sorted, count, sizeof *sorted, order_ids);
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < count && json_size(list) <= OCI_GROUPS_MAX; i++)
        if (i == 0 || sorted[i] != sorted[i - 1])
            json_append(list, json_new_int(d, sorted[i]));
    return list;
}

int oci_user_resolve(const struct oci_user_query *q, struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct entry user, group;
    if (!entry_get(q->passwd_file, q->user, &user))
        return err_set(reterr, ERR_NOT_FOUND, "no user \"%.*s\" in the image's /etc/passwd",
                       (int)MIN(q->user.size, (size_t)NAME_SHOWN_MAX), q->user.size == 0 ? "" : q->user.data);
    if (!entry_get(q->group_file, q->group, &group)) /* containerd runs an image with an unknown group, too */
        (void)oci_id_parse(user.fourth, &group.id);  /* a user without an entry has the group 0 */
    struct json *groups = groups_build(q, &user, group.id, d);
    if (json_size(groups) > OCI_GROUPS_MAX)
        return err_set(reterr, ERR_INVALID, "the user is in more than %d groups", OCI_GROUPS_MAX);
    *ret = json_new_object(d);
    json_set_int(d, *ret, "uid", user.id);
    json_set_int(d, *ret, "gid", group.id);
    json_set(d, *ret, "additionalGids", groups);
    return 0;
}

/* --- the stop signal --- */

static bool prefix_cut(struct slice *text, const char *prefix)
{
    const size_t size = strlen(prefix);
    if (text->size < size || strncasecmp(text->data, prefix, size) != 0)
        return false;
    *text = slice_from(*text, size);
    return true;
}

/* "" or "+3" after RTMIN, "" or "-3" after RTMAX. */
static int realtime_parse(struct slice rest, int base, const char *sign)
{
    int64_t offset = 0;
    if (rest.size > 0 && !(prefix_cut(&rest, sign) && oci_id_parse(rest, &offset)))
        return 0;
    return offset > SIGNAL_LAST - SIGNAL_REALTIME_FIRST ? 0 : base + (int)(*sign == '+' ? offset : -offset);
}

static bool is_named(struct slice text, const char *name)
{
    return name != NULL && prefix_cut(&text, name) && text.size == 0;
}

int oci_signal_parse(struct slice text)
{
    static const struct {
        const char *name;
        int number;
    } aliases[] = {{"IOT", SIGABRT}, {"CLD", SIGCHLD}, {"IO", SIGIO}, {"POLL", SIGIO}};
    int64_t number;
    if (oci_id_parse(text, &number))
        return number <= SIGNAL_LAST ? (int)number : 0;
    (void)prefix_cut(&text, "SIG"); /* optional */
    if (prefix_cut(&text, "RTMIN"))
        return realtime_parse(text, SIGNAL_REALTIME_FIRST, "+");
    if (prefix_cut(&text, "RTMAX"))
        return realtime_parse(text, SIGNAL_LAST, "-");
    for (int i = 1; i <= SIGSYS; i++)
        if (is_named(text, sigabbrev_np(i)))
            return i;
    for (size_t i = 0; i < ARRAY_LEN(aliases); i++)
        if (is_named(text, aliases[i].name))
            return aliases[i].number;
    return 0;
}
