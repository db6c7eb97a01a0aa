/* The admission plugin LimitRanger. The messages are Kubernetes'. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"
#include "common/kube/amounts.h"
#include "common/kube/list_limits.h"

#define ANNOTATION "kubernetes.io/limit-ranger"

static size_t ranges_of(const struct admission *a, const struct json *const **ret)
{
    const struct admission_view *view = a->v->view;
    return view == NULL ? 0 : view->list(view, &kind_limitrange, a->v->namespace, NULL, ret);
}

/* A pod's resources change only through `resize`. */
static bool is_bounded(const struct admission *a)
{
    const char *sub = a->v->subresource;
    if (json_at(a->object, "metadata.deletionTimestamp") != NULL)
        return false;
    if (a->v->kind == &kind_pod)
        return a->old == NULL || (sub != NULL && strcmp(sub, "resize") == 0);
    return a->v->kind == &kind_persistentvolumeclaim && sub == NULL;
}

/* An item counts too, because each container is read again for it. */
static size_t container_values(const struct json *range)
{
    size_t count = 0;
    for (struct json_iterator item = json_iterate(json_at(range, "spec.limits")); json_next(&item);) {
        if (!slice_is(json_string_at(item.value, "type"), "Container"))
            continue;
        count++;
        for (struct json_iterator member = json_iterate(item.value); json_next(&member);)
            count += json_type(member.value) == JSON_OBJECT ? json_size(member.value) : 0;
    }
    return count;
}

/* Each default is copied into each container, and each limit is compared with each container. */
static int check_product(const struct admission *a, struct failure *f)
{
    const struct json *const *ranges;
    const size_t containers =
        json_size(json_at(a->object, "spec.containers")) + json_size(json_at(a->object, "spec.initContainers"));
    size_t values = 0;
    for (size_t i = 0, n = ranges_of(a, &ranges); i < n; i++) {
        values += container_values(ranges[i]);
        if (values * containers > LIMIT_RANGE_VALUES_MAX)
            return admission_forbid(
                a, f,
                "its %zu containers times the %zu values for containers in LimitRange %.*s%s exceed "
                "the limit of %d: use fewer containers, or remove resources from the LimitRange",
                containers, values, SLICE_ARGS(json_string_at(ranges[i], "metadata.name")), i > 0 ? " and others" : "",
                LIMIT_RANGE_VALUES_MAX);
    }
    return 0;
}

/* --- default requests and limits --- */

/* Merges the defaults of all container items. The last duplicate wins. */
static struct amounts defaults_of(struct arena *memory, const struct json *range, const char *member)
{
    struct amounts all = {.memory = memory};
    struct json_iterator i = json_iterate(json_at(range, "spec.limits"));
    while (json_next(&i)) {
        if (!slice_is(json_string_at(i.value, "type"), "Container"))
            continue;
        struct amounts own = amounts_from_json(memory, json_get(i.value, member));
        for (size_t k = 0; k < own.count; k++)
            amounts_set(&all, own.list[k].name, own.list[k].is);
    }
    return all;
}

/* "; cpu, memory request for container web" in `notes`. */
static void fill(struct json_doc *d, struct json *container, const char *member, const struct amounts *defaults,
                 const char *sort, struct buf *notes)
{
    struct json *own = json_get(json_get(container, "resources"), member);
    struct amounts missing = {.memory = defaults->memory};
    for (size_t i = 0; i < defaults->count; i++)
        if (json_get_slice(own, defaults->list[i].name) == NULL)
            amounts_set(&missing, defaults->list[i].name, defaults->list[i].is);
    if (missing.count == 0)
        return;
    struct json *values = amounts_to_json(&missing, d);
    struct json *resources = json_ensure_object(d, json_ensure_object(d, container, "resources"), member);
    struct json_iterator i = json_iterate(values);
    while (json_next(&i)) {
        json_set_slice(d, resources, i.key, json_share(d, i.value));
        buf_printf(notes, "%s%.*s", i.position > 1 ? ", " : notes->size > 0 ? "; " : "", SLICE_ARGS(i.key));
    }
    buf_printf(notes, " %s for %s %.*s", strcmp(member, "limits") == 0 ? "limit" : "request", sort,
               SLICE_ARGS(json_string_at(container, "name")));
}

static void fill_all(const struct admission *a, const struct json *range)
{
    static const struct {
        const char *list, *sort;
    } lists[] = {{"containers", "container"}, {"initContainers", "init container"}};
    struct arena memory = {0};
    SCOPED(buf_release) struct buf notes = {0};
    struct amounts limits = defaults_of(&memory, range, "default"),
                   requests = defaults_of(&memory, range, "defaultRequest");
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(json_get(a->object, "spec"), lists[l].list));
        while (json_next(&i)) {
            fill(a->d, i.value, "requests", &requests, lists[l].sort, &notes);
            fill(a->d, i.value, "limits", &limits, lists[l].sort, &notes);
        }
    }
    if (notes.size > 0 && a->old == NULL) { /* a resize changes no annotation */
        char *text = arena_printf(&memory, "LimitRanger plugin set: %s", notes.data);
        struct json *metadata = json_ensure_object(a->d, a->object, "metadata");
        json_set_str(a->d, json_ensure_object(a->d, metadata, "annotations"), ANNOTATION, text);
    }
    arena_clear(&memory);
}

int admission_limits_change(const struct admission *a, struct failure *f)
{
    const struct json *const *ranges;
    if (a->v->kind != &kind_pod || !is_bounded(a))
        return 0;
    const int code = check_product(a, f);
    for (size_t i = 0, n = ranges_of(a, &ranges); i < n && code == 0; i++)
        fill_all(a, ranges[i]);
    return code;
}

/* --- bounds --- */

/* The resources that are checked against one item. */
struct subject {
    const struct amounts *requests, *limits; /* limits is NULL for a PVC */
    struct slice type;                       /* the LimitRange item's type */
    struct buf *errors;
    size_t count;
};

static void complain(struct subject *s, const char *text)
{
    buf_printf(s->errors, "%s%s", s->count++ == 0 ? "" : ", ", text);
}

static const struct quantity *of(const struct amounts *a, struct slice name)
{
    return a == NULL ? NULL : amounts_get(a, name);
}

static const char *shown(struct arena *memory, const struct quantity *q)
{
    SCOPED(buf_release) struct buf text = {0};
    if (q != NULL)
        quantity_print(*q, &text);
    return arena_strdup(memory, buf_slice(&text));
}

/* `sign` is 1 for a maximum, -1 for a minimum. */
static void check_bound(struct subject *s, const struct amount *bound, int sign, struct arena *memory)
{
    const struct quantity *request = of(s->requests, bound->name), *limit = of(s->limits, bound->name);
    bool by_limit = sign > 0 && s->limits != NULL; /* a maximum requires a limit, a minimum a request */
    char *head = arena_printf(memory, "%s %.*s usage per %.*s is %s", sign > 0 ? "maximum" : "minimum",
                              SLICE_ARGS(bound->name), SLICE_ARGS(s->type), shown(memory, &bound->is));
    bool request_breaks = request != NULL && sign * quantity_compare(*request, bound->is) > 0,
         limit_breaks = limit != NULL && sign * quantity_compare(*limit, bound->is) > 0;
    if ((by_limit ? limit : request) == NULL)
        complain(s, arena_printf(memory, "%s.  No %s is specified", head, by_limit ? "limit" : "request"));
    else if (by_limit ? limit_breaks : request_breaks)
        complain(s, arena_printf(memory, "%s, but %s is %s", head, by_limit ? "limit" : "request",
                                 shown(memory, by_limit ? limit : request)));
    else if (request_breaks || limit_breaks)
        complain(s, arena_printf(memory, "%s, but %s is %s", head, request_breaks ? "request" : "limit",
                                 shown(memory, request_breaks ? request : limit)));
}

static void check_ratio(struct subject *s, const struct amount *bound, struct arena *memory)
{
    const struct quantity *request = of(s->requests, bound->name), *limit = of(s->limits, bound->name);
    char *head = arena_printf(memory, "%.*s max limit to request ratio per %.*s is %s", SLICE_ARGS(bound->name),
                              SLICE_ARGS(s->type), shown(memory, &bound->is));
    if (request == NULL || request->nano == 0) {
        complain(s, arena_printf(memory, "%s, but no request is specified or request is 0", head));
    } else if (limit == NULL || limit->nano == 0) {
        complain(s, arena_printf(memory, "%s, but no limit is specified or limit is 0", head));
    } else {
        double ratio = (double)limit->nano / (double)request->nano;
        if (ratio * 1000 > (double)quantity_milli(bound->is))
            complain(s, arena_printf(memory, "%s, but provided ratio is %f", head, ratio));
    }
}

static void check_item(struct subject *s, const struct json *item, struct arena *memory)
{
    struct amounts min = amounts_from_json(memory, json_get(item, "min")),
                   max = amounts_from_json(memory, json_get(item, "max")),
                   ratio = amounts_from_json(memory, json_get(item, "maxLimitRequestRatio"));
    for (size_t i = 0; i < min.count; i++)
        check_bound(s, &min.list[i], -1, memory);
    for (size_t i = 0; i < max.count; i++)
        check_bound(s, &max.list[i], 1, memory);
    for (size_t i = 0; i < ratio.count && s->limits != NULL; i++)
        check_ratio(s, &ratio.list[i], memory);
}

static void check_containers(struct subject *s, const struct json *spec, const struct json *item, struct arena *memory)
{
    static const char *const lists[] = {"containers", "initContainers"};
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(spec, lists[l]));
        while (json_next(&i)) {
            const struct json *resources = json_get(i.value, "resources");
            struct amounts requests = amounts_from_json(memory, json_get(resources, "requests")),
                           limits = amounts_from_json(memory, json_get(resources, "limits"));
            s->requests = &requests;
            s->limits = &limits;
            check_item(s, item, memory);
        }
    }
}

static void check_range(const struct admission *a, const struct json *range, struct subject *s, struct arena *memory)
{
    const struct json *spec = json_get(a->object, "spec");
    bool pod = a->v->kind == &kind_pod;
    struct json_iterator i = json_iterate(json_at(range, "spec.limits"));
    while (json_next(&i)) {
        s->type = json_string_at(i.value, "type");
        if (pod && slice_is(s->type, "Container")) {
            check_containers(s, spec, i.value, memory);
        } else if (pod && slice_is(s->type, "Pod")) {
            struct amounts requests = pod_amounts(memory, spec, "requests", false),
                           limits = pod_amounts(memory, spec, "limits", false);
            s->requests = &requests;
            s->limits = &limits;
            check_item(s, i.value, memory);
        } else if (!pod && slice_is(s->type, "PersistentVolumeClaim")) {
            struct amounts requests = amounts_from_json(memory, json_at(spec, "resources.requests"));
            s->requests = &requests;
            s->limits = NULL;
            check_item(s, i.value, memory);
        }
    }
}

int admission_limits_validate(const struct admission *a, struct failure *f)
{
    const struct json *const *ranges;
    struct arena memory = {0};
    SCOPED(buf_release) struct buf errors = {0};
    /* Again, because a webhook may have added containers. */
    int code = is_bounded(a) && a->v->kind == &kind_pod ? check_product(a, f) : 0;
    for (size_t i = 0, n = is_bounded(a) ? ranges_of(a, &ranges) : 0; i < n && code == 0; i++) {
        struct subject s = {.errors = &errors};
        check_range(a, ranges[i], &s, &memory);
        if (s.count > 0)
            code = admission_forbid(a, f, s.count > 1 ? "[%s]" : "%s", errors.data);
    }
    arena_clear(&memory);
    return code;
}
