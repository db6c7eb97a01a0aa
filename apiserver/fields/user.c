/* The groups of a user. */
#include "common/base.h"

#include "apiserver/fields/user.h"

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
