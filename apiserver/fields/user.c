/* The groups and extras of a user. */
#include "common/base.h"

#include "apiserver/fields/user.h"
#include "common/env/http.h"

#include <ctype.h>

#define GROUPS_FIRST 4

void user_add_group(struct user *u, struct json_doc *d, struct slice group)
{
    const size_t n = u->group_count;
    if (n == USER_GROUPS_MAX)
        return;
    if (n == 0 || (n >= GROUPS_FIRST && (n & (n - 1)) == 0)) { /* full: the capacity doubles */
        struct slice *more = json_doc_alloc(d, MAX(2 * n, (size_t)GROUPS_FIRST) * sizeof *more);
        for (size_t i = 0; i < n; i++)
            more[i] = u->groups[i];
        u->groups = more;
    }
    u->groups[u->group_count++] = group;
}

/* The key is in lower case and percent-encoded, because header names allow only some characters. */
struct slice user_add_extra(struct json_doc *d, struct json *extra, struct slice name, struct slice value)
{
    SCOPED(buf_release) struct buf small = {0}, decoded = {0};
    for (size_t i = 0; i < name.size; i++)
        buf_append_char(&small, (char)tolower((unsigned char)name.data[i]));
    /* An invalid escape is kept, as in Kubernetes. */
    const bool valid = http_percent_decode(buf_slice(&small), false, &decoded) == 0 && json_utf8(buf_slice(&decoded));
    const struct slice key = json_string(json_new_string(d, buf_slice(valid ? &decoded : &small)));
    if (json_get_slice(extra, key) == NULL)
        json_set_slice(d, extra, key, json_new_array(d));
    json_append(json_get_slice(extra, key), json_new_string(d, value));
    return key;
}

bool user_in_group(const struct user *u, struct slice group)
{
    for (size_t i = 0; i < u->group_count; i++) {
        if (slice_equal(u->groups[i], group))
            return true;
    }
    return false;
}

struct json *user_groups(const struct user *u, struct json_doc *d)
{
    struct json *groups = json_new_array(d);
    for (size_t i = 0; i < u->group_count; i++)
        json_append(groups, json_new_string(d, u->groups[i]));
    return groups;
}
