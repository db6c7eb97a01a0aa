/* Repairs a stored built-in role or binding. As in Kubernetes, the operator's additions stay. */
#include "common/base.h"

#include "apiserver/cluster/bootstrap_repair.h"
#include "apiserver/fields/lookup.h"
#include "common/encoding/json.h"

#define AUTOUPDATE "rbac.authorization.kubernetes.io/autoupdate"

static bool has_element(const struct json *list, const struct json *element)
{
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        if (json_equal(i.value, element))
            return true;
    return false;
}

static void add_elements(struct json_doc *d, struct json *stored, const struct json *wanted, const char *list)
{
    for (struct json_iterator i = json_iterate(json_get(wanted, list)); json_next(&i);) {
        if (json_type(json_get(stored, list)) != JSON_ARRAY)
            json_set(d, stored, list, json_new_array(d));
        if (!has_element(json_get(stored, list), i.value))
            json_append(json_get(stored, list), json_copy(d, i.value));
    }
}

static void add_members(struct json_doc *d, struct json *stored, const struct json *wanted, const char *map)
{
    for (struct json_iterator i = json_iterate(json_get(wanted, map)); json_next(&i);)
        if (json_get_slice(json_get(stored, map), i.key) == NULL)
            json_set_slice(d, json_ensure_object(d, stored, map), i.key, json_copy(d, i.value));
}

static void repair(struct json_doc *d, struct json *stored, const struct json *wanted)
{
    const struct json *aggregation = json_get(wanted, "aggregationRule");
    add_members(d, json_get(stored, "metadata"), json_get(wanted, "metadata"), "labels");
    add_members(d, json_get(stored, "metadata"), json_get(wanted, "metadata"), "annotations");
    add_elements(d, stored, wanted, "rules");
    add_elements(d, stored, wanted, "subjects");
    if (aggregation != NULL)
        add_elements(d, json_ensure_object(d, stored, "aggregationRule"), aggregation, "clusterRoleSelectors");
    else
        (void)json_remove(stored, "aggregationRule"); /* if there is one, it would replace the rules */
}

/* A binding of another role is the operator's own: the built-in subjects must not get that role. */
static bool is_protected(const struct json *stored, const struct json *wanted)
{
    return slice_is(json_string(json_get(json_at(stored, "metadata.annotations"), AUTOUPDATE)), "false") ||
           !json_same(json_get(stored, "roleRef"), json_get(wanted, "roleRef"));
}

bool bootstrap_repair(struct slice stored, struct buf *body)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *before = NULL, *wanted = NULL;
    bool changed = false;
    if (json_parse(d, stored, &before, NULL) == 0 && json_parse(d, buf_slice(body), &wanted, NULL) == 0 &&
        !is_protected(before, wanted)) {
        struct json *after = json_copy(d, before);
        repair(d, after, wanted);
        changed = !json_equal(after, before);
        if (changed) {
            struct buf text = {0};
            json_print(after, &text);
            buf_release(body); /* only now, because `wanted` may borrow from it */
            *body = text;
        }
    }
    return changed;
}
