/* Defaults and validates the resources of a pod as a whole, spec.resources. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/shared.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/amounts.h"

static bool is_pages(struct slice name) { return slice_has_prefix(name, SLICE("hugepages-")); }

static bool all_have_limit(const struct json *spec, struct slice name)
{
    static const char *const lists[] = {"containers", "initContainers", "ephemeralContainers"};
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        for (struct json_iterator i = json_iterate(json_get(spec, lists[l])); json_next(&i);)
            if (json_get_slice(json_at(i.value, "resources.limits"), name) == NULL)
                return false;
    return true;
}

static void fill_page_limits(struct amounts *limits, const struct amounts *requests, const struct amounts *inner)
{
    for (size_t i = 0; i < inner->count; i++) {
        const struct amount *a = &inner->list[i];
        if (is_pages(a->name) && amounts_get(requests, a->name) == NULL && amounts_get(limits, a->name) == NULL)
            amounts_set(limits, a->name, a->is);
    }
}

/* Huge pages cannot be overcommitted, so their request is always the limit. */
static void fill_requests(struct amounts *requests, const struct amounts *limits, const struct amounts *inner)
{
    for (size_t i = 0; i < inner->count; i++) {
        const struct amount *a = &inner->list[i];
        if (resource_is_pod_level(a->name) && !is_pages(a->name) && amounts_get(requests, a->name) == NULL)
            amounts_set(requests, a->name, a->is);
    }

    for (size_t i = 0; i < limits->count; i++) {
        const struct amount *a = &limits->list[i];
        if (resource_is_pod_level(a->name) && amounts_get(requests, a->name) == NULL)
            amounts_set(requests, a->name, a->is);
    }
}

static void fill_limits(struct amounts *limits, const struct amounts *requests, const struct amounts *inner,
                        const struct json *spec)
{
    for (size_t i = 0; i < requests->count; i++) {
        const struct amount *a = &requests->list[i];
        const struct quantity *sum = amounts_get(inner, a->name);
        if (resource_is_pod_level(a->name) && amounts_get(limits, a->name) == NULL && sum != NULL &&
            all_have_limit(spec, a->name))
            amounts_set(limits, a->name, a->is.nano > sum->nano ? a->is : *sum);
    }
}

void fill_pod_resources(struct json_doc *d, struct json *spec)
{
    if (!pod_has_own_resources(spec))
        return;

    SCOPED(arena_clear) struct arena memory = {0};
    struct json *own = json_get(spec, "resources");
    struct amounts requests = amounts_from_json(&memory, json_get(own, "requests")),
                   limits = amounts_from_json(&memory, json_get(own, "limits"));
    const struct amounts inner_requests = container_amounts(&memory, spec, "requests"),
                         inner_limits = container_amounts(&memory, spec, "limits");
    fill_page_limits(&limits, &requests, &inner_limits);
    fill_requests(&requests, &limits, &inner_requests);
    fill_limits(&limits, &requests, &inner_limits, spec);

    if (limits.count > json_size(json_get(own, "limits")))
        json_set(d, own, "limits", amounts_to_json(&limits, d));
    if (requests.count > json_size(json_get(own, "requests")))
        json_set(d, own, "requests", amounts_to_json(&requests, d));
}

static void check_names(struct check *c, const struct json *v)
{
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const size_t mark = check_enter_key(c, i.key);
        if (!resource_is_pod_level(i.key))
            check_fail_one_of_text(c, i.key, WORDS("cpu", "hugepages-", "memory"));
        check_leave(c, mark);
    }
}

/* Among the limits, only huge pages must cover the containers' sum. */
static void check_covers(struct check *c, const struct json *spec, const char *member, struct arena *memory)
{
    const struct amounts inner = container_amounts(memory, spec, member);
    SCOPED(buf_release) struct buf sum = {0};
    for (struct json_iterator i = json_iterate(json_get(json_get(spec, "resources"), member)); json_next(&i);) {
        const struct quantity *needed = amounts_get(&inner, i.key);
        struct quantity own;
        if (needed == NULL || (strcmp(member, "limits") == 0 && !is_pages(i.key)) ||
            quantity_parse(json_string(i.value), &own, NULL) != 0 || needed->nano <= own.nano)
            continue;
        const size_t mark = check_enter_entry(c, member, i.key);
        buf_reset(&sum);
        quantity_print(*needed, &sum);
        check_fail(c, CHECK_INVALID, i.value, "must be greater than or equal to aggregate container %s of %s", member,
                   sum.data);
        check_leave(c, mark);
    }
}

static void check_container_limits(struct check *c, const struct json *container, const struct amounts *limits)
{
    SCOPED(buf_release) struct buf text = {0};
    for (struct json_iterator i = json_iterate(json_at(container, "resources.limits")); json_next(&i);) {
        const struct quantity *most = amounts_get(limits, i.key);
        struct quantity own;
        if (most == NULL || quantity_parse(json_string(i.value), &own, NULL) != 0 || own.nano <= most->nano)
            continue;
        const size_t mark = check_enter_key(c, i.key);
        buf_reset(&text);
        quantity_print(*most, &text);
        check_fail_at(c, "limits", CHECK_INVALID, i.value, "must be less than or equal to pod limits of %s", text.data);
        check_leave(c, mark);
    }
}

void check_pod_resources(struct check *c, const struct json *spec)
{
    const struct json *own = json_get(spec, "resources");
    struct arena memory = {0};
    if (own == NULL)
        return;
    const struct amounts limits = amounts_from_json(&memory, json_get(own, "limits"));
    const size_t outer = check_enter(c, "resources");
    if (slice_is(json_string_at(spec, "os.name"), "windows"))
        check_fail(c, CHECK_FORBIDDEN, NULL, "may not be set for a windows pod");
    if (json_get(own, "claims") != NULL)
        check_fail_at(c, "claims", CHECK_FORBIDDEN, NULL, "claims may not be set for Resources at pod-level");
    check_member(c, own, "limits", check_names);
    check_member(c, own, "requests", check_names);
    check_covers(c, spec, "requests", &memory);
    check_covers(c, spec, "limits", &memory);
    for (struct json_iterator i = json_iterate(json_get(spec, "containers")); json_next(&i);) {
        const size_t mark = check_enter_item(c, "containers", i.position - 1); /* Kubernetes' path */
        check_container_limits(c, i.value, &limits);
        check_leave(c, mark);
    }
    check_leave(c, outer);
    arena_clear(&memory);
}
