/* Validates resource names and quantities, and requests against limits. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/quantity.h"

static bool is_pages(struct slice name) { return slice_has_prefix(name, SLICE("hugepages-")); }

static bool is_container_resource(struct slice name)
{
    static const char *const names[] = {"cpu", "memory", "ephemeral-storage", NULL};
    return is_one_of(name, names) || is_pages(name);
}

/* Kubernetes' own resources. All others are extended resources, which are whole numbers and cannot be shared. */
static bool is_native(struct slice name)
{
    return slice_find(name, '/') == name.size || text_has(name, "kubernetes.io/");
}

/* Resources that cannot be overcommitted. */
bool resource_is_exact(struct slice name) { return !is_native(name) || is_pages(name); }

void check_resources(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        struct quantity q;
        struct err why;
        size_t mark = check_enter_key(c, i.key);
        if (name_check_qualified(i.key, &why) != 0)
            check_fail_text(c, CHECK_INVALID, i.key, "%s", why.message);
        if (quantity_parse(json_string(i.value), &q, NULL) == 0) {
            if (q.nano < 0)
                check_fail(c, CHECK_INVALID, i.value, "must be greater than or equal to 0");
            if (!is_native(i.key) && quantity_milli(q) % 1000 != 0)
                check_fail(c, CHECK_INVALID, i.value, "must be an integer");
        }
        check_leave(c, mark);
    }
}

void check_container_resource(struct check *c, struct slice name)
{
    if (!is_native(name) && slice_has_prefix(name, SLICE("requests."))) /* quotas add that prefix */
        check_fail_text(c, CHECK_INVALID, name, "doesn't follow extended resource name standard");
    if (slice_find(name, '/') < name.size || is_container_resource(name))
        return;
    check_fail_text(c, CHECK_INVALID, name, "must be a standard resource type or fully qualified");
    check_fail_text(c, CHECK_INVALID, name, "must be a standard resource for containers");
}

static bool is_whole_pages(struct slice name, struct slice text)
{
    struct quantity page, amount;
    return quantity_parse(slice_from(name, strlen("hugepages-")), &page, NULL) == 0 && page.nano > 0 &&
           quantity_milli(page) % 1000 == 0 && quantity_parse(text, &amount, NULL) == 0 &&
           quantity_value(amount) % quantity_value(page) == 0;
}

void check_container_resources(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        size_t mark = check_enter_key(c, i.key);
        check_container_resource(c, i.key);
        if (is_pages(i.key) && !is_whole_pages(i.key, json_string(i.value)))
            check_fail(c, CHECK_INVALID, i.value, "%.*s is not positive integer multiple of %.*s",
                       SLICE_ARGS(json_string(i.value)), SLICE_ARGS(i.key));
        check_leave(c, mark);
    }
    check_resources(c, v);
}

static void check_request(struct check *c, struct slice name, const struct json *v, struct slice limit_text)
{
    struct quantity request, limit;
    if (limit_text.data == NULL && resource_is_exact(name))
        check_fail_at(c, "limits", CHECK_REQUIRED, NULL, "Limit must be set for non overcommitable resources");
    if (limit_text.data == NULL || quantity_parse(json_string(v), &request, NULL) != 0 ||
        quantity_parse(limit_text, &limit, NULL) != 0)
        return;
    int order = quantity_compare(request, limit);
    if (order != 0 && resource_is_exact(name))
        check_fail_at(c, "requests", CHECK_INVALID, v, "must be equal to %.*s limit of %.*s", SLICE_ARGS(name),
                      SLICE_ARGS(limit_text));
    else if (order > 0)
        check_fail_at(c, "requests", CHECK_INVALID, v, "must be less than or equal to %.*s limit of %.*s",
                      SLICE_ARGS(name), SLICE_ARGS(limit_text));
}

void check_requests(struct check *c, const struct json *v)
{
    static const char *const lists[] = {"limits", "requests"};
    struct json_iterator i = json_iterate(json_get(v, "requests"));
    bool pages = false, others = false;
    const struct json *limits = json_get(v, "limits");
    while (json_next(&i))
        check_request(c, i.key, i.value, json_string(json_get_slice(limits, i.key)));
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        i = json_iterate(json_get(v, lists[l]));
        while (json_next(&i)) {
            pages |= is_pages(i.key);
            others |= slice_is(i.key, "cpu") || slice_is(i.key, "memory");
        }
    }
    if (pages && !others)
        check_fail(c, CHECK_FORBIDDEN, NULL, "HugePages require cpu or memory");
}

/* Kubernetes validates an overhead as the limits of a container. */
void check_overhead(struct check *c, const struct json *v)
{
    const size_t mark = check_enter(c, "limits");
    bool pages = false;
    check_container_resources(c, v);
    check_leave(c, mark);
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        pages |= is_pages(i.key);
    if (pages && json_get(v, "cpu") == NULL && json_get(v, "memory") == NULL)
        check_fail(c, CHECK_FORBIDDEN, NULL, "HugePages require cpu or memory");
}
