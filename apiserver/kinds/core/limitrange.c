/* LimitRange, core/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/list_limits.h"
#include "common/kube/quantity.h"
#include "common/map.h"

/* Types without a prefix are Kubernetes' own. */
static void check_type(struct check *c, const struct json *v)
{
    struct err why;
    struct slice type = json_string(v);
    bool own = slice_find(type, '/') == type.size;
    if (name_check_qualified(type, &why) != 0)
        check_qualified(c, v);
    else if (own && !slice_is(type, "Pod") && !slice_is(type, "Container") &&
             !slice_is(type, "PersistentVolumeClaim"))
        check_fail(c, CHECK_INVALID, v, "must be a standard limit type or fully qualified");
}

/* What `to` does not say is taken over from `from`. */
static void take_over(struct json_doc *d, struct json *item, const char *to, const char *from)
{
    if (json_size(json_get(item, from)) > 0)
        members_fill(d, json_ensure_object(d, item, to), json_get(item, from));
}

static void fill_item(struct json_doc *d, struct json *v)
{
    if (!slice_is(json_string_at(v, "type"), "Container"))
        return;
    take_over(d, v, "default", "max");
    take_over(d, v, "defaultRequest", "default");
    take_over(d, v, "defaultRequest", "min");
}

/* The members that bound one resource of an item; NULL where it says nothing. */
struct bounds {
    const struct json *min, *max, *request, *limit, *ratio;
};

static bool more(const struct json *a, const struct json *b)
{
    struct quantity x, y;
    return a != NULL && b != NULL && quantity_parse(json_string(a), &x, NULL) == 0 &&
           quantity_parse(json_string(b), &y, NULL) == 0 && quantity_compare(x, y) > 0;
}

static void fail(struct check *c, const char *member, struct slice resource, const struct json *bad, const char *what,
                 const struct json *first, const char *relation, const struct json *second)
{
    size_t mark = check_enter(c, member);
    (void)check_enter_key(c, resource);
    check_fail(c, CHECK_INVALID, bad, "%s %.*s is %s %.*s", what, SLICE_ARGS(json_string(first)), relation,
               SLICE_ARGS(json_string(second)));
    check_leave(c, mark);
}

static void check_ratio(struct check *c, struct slice resource, const struct bounds *b)
{
    struct quantity ratio, min, max;
    if (b->ratio == NULL || quantity_parse(json_string(b->ratio), &ratio, NULL) != 0)
        return;
    size_t mark = check_enter(c, "maxLimitRequestRatio");
    (void)check_enter_key(c, resource);
    if (quantity_milli(ratio) < 1000)
        check_fail(c, CHECK_INVALID, b->ratio, "ratio %.*s is less than 1", SLICE_ARGS(json_string(b->ratio)));
    if (b->min != NULL && b->max != NULL && quantity_parse(json_string(b->min), &min, NULL) == 0 &&
        quantity_parse(json_string(b->max), &max, NULL) == 0 && quantity_milli(min) > 0) {
        double most = (double)quantity_milli(max) / (double)quantity_milli(min);
        if ((double)quantity_milli(ratio) / 1000 > most)
            check_fail(c, CHECK_INVALID, b->ratio, "ratio %.*s is greater than max/min = %f",
                       SLICE_ARGS(json_string(b->ratio)), most);
    }
    check_leave(c, mark);
}

static void check_bounds(struct check *c, struct slice resource, const struct bounds *b)
{
    if (more(b->min, b->max))
        fail(c, "min", resource, b->min, "min value", b->min, "greater than max value", b->max);
    if (more(b->min, b->request))
        fail(c, "defaultRequest", resource, b->request, "min value", b->min, "greater than default request value",
             b->request);
    if (more(b->request, b->max))
        fail(c, "defaultRequest", resource, b->request, "default request value", b->request, "greater than max value",
             b->max);
    if (more(b->request, b->limit))
        fail(c, "defaultRequest", resource, b->request, "default request value", b->request,
             "greater than default limit value", b->limit);
    if (more(b->min, b->limit))
        fail(c, "default", resource, b->min, "min value", b->min, "greater than default value", b->limit);
    if (more(b->limit, b->max))
        fail(c, "default", resource, b->max, "default value", b->limit, "greater than max value", b->max);
    if (resource_is_exact(resource) && (more(b->request, b->limit) || more(b->limit, b->request))) {
        const size_t mark = check_enter_entry(c, "defaultRequest", resource);
        check_fail(c, CHECK_INVALID, b->request, "default value %.*s must equal to defaultRequest value %.*s in %.*s",
                   SLICE_ARGS(json_string(b->limit)), SLICE_ARGS(json_string(b->request)), SLICE_ARGS(resource));
        check_leave(c, mark);
    }
    check_ratio(c, resource, b);
}

static void check_names(struct check *c, const struct json *v, const char *member)
{
    struct json_iterator i = json_iterate(json_get(v, member));
    const size_t list = check_enter(c, member);
    check_at_most(c, json_get(v, member), LIMIT_RANGE_RESOURCES_MAX);
    check_leave(c, list);
    while (json_next(&i)) {
        size_t mark = check_enter(c, member);
        (void)check_enter_key(c, i.key);
        check_qualified_name(c, i.key, i.key);
        if (slice_is(json_string_at(v, "type"), "Container") || slice_is(json_string_at(v, "type"), "Pod"))
            check_container_resource(c, i.key);
        else if (slice_find(i.key, '/') == i.key.size && !slice_is(i.key, "storage") && !resource_is_standard(i.key))
            check_fail_text(c, CHECK_INVALID, i.key, "must be a standard resource type or fully qualified");
        check_leave(c, mark);
    }
}

static void check_item(struct check *c, const struct json *v)
{
    static const char *const members[] = {"max", "min", "default", "defaultRequest", "maxLimitRequestRatio"};
    struct map seen = {0};
    const struct json *all[ARRAY_LEN(members)];
    struct slice type = json_string_at(v, "type");
    for (size_t m = 0; m < ARRAY_LEN(members); m++)
        all[m] = json_get(v, members[m]);
    for (size_t m = 0; m < ARRAY_LEN(members); m++) {
        check_names(c, v, members[m]);
        struct json_iterator i = json_iterate(json_get(v, members[m]));
        bool forbidden = slice_is(type, "Pod") && (m == 2 || m == 3) && json_size(json_get(v, members[m])) > 0;
        if (forbidden)
            check_fail_at(c, members[m], CHECK_FORBIDDEN, NULL, "may not be specified when `type` is 'Pod'");
        while (!forbidden && json_next(&i)) {
            if (map_put(&seen, i.key, c) != NULL)
                continue;
            const struct bounds b = {json_get_slice(all[1], i.key), json_get_slice(all[0], i.key), json_get_slice(all[3], i.key),
                                     json_get_slice(all[2], i.key), json_get_slice(all[4], i.key)};
            check_bounds(c, i.key, &b);
        }
    }
    map_release(&seen);
    if (slice_is(type, "PersistentVolumeClaim") && json_get(json_get(v, "min"), "storage") == NULL &&
        json_get(json_get(v, "max"), "storage") == NULL)
        check_fail_at(c, "limits", CHECK_REQUIRED, NULL,
                      "either minimum or maximum storage value is required, but neither was provided");
}

/* One item per type. */
static void check_spec(struct check *c, const struct json *v)
{
    struct map seen = {0};
    struct json_iterator i = json_iterate(json_get(v, "limits"));
    while (json_next(&i)) {
        struct slice type = json_string_at(i.value, "type");
        if (map_put(&seen, type, c) == NULL)
            continue;
        size_t mark = check_enter(c, "limits");
        (void)check_enter_index(c, i.position - 1);
        check_fail_at(c, "type", CHECK_DUPLICATE, json_get(i.value, "type"), "%s", "");
        check_leave(c, mark);
    }
    map_release(&seen);
}

static const struct field fields_limit_range_item[] = {
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_type,
     .doc = "What is limited: Pod, Container or PersistentVolumeClaim."},
    {.name = "max",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 2,
     .doc = "Maximum, by resource."},
    {.name = "min",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 3,
     .doc = "Minimum, by resource."},
    {.name = "default",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 4,
     .doc = "Default limits of a container."},
    {.name = "defaultRequest",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 5,
     .doc = "Default requests of a container."},
    {.name = "maxLimitRequestRatio",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 6,
     .doc = "Maximum ratio of limit to request."},
    {.name = NULL},
};
static const struct type type_limit_range_item = {.name = "LimitRangeItem",
                                                  .doc = "Limits for one type of object.",
                                                  .fields = fields_limit_range_item,
                                                  .fill = fill_item,
                                                  .check = check_item};

static const struct field fields_limit_range_spec[] = {
    {.name = "limits",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_limit_range_item,
     .proto = 1,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "The limits, one entry per type."},
    {.name = NULL},
};
static const struct type type_limit_range_spec = {
    .name = "LimitRangeSpec", .doc = "Limits in a namespace.", .fields = fields_limit_range_spec, .check = check_spec};

static const struct field fields_limit_range[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_limit_range_spec, FIELD_ALWAYS),
    {.name = NULL},
};
static const struct type type_limit_range = {
    .name = "LimitRange",
    .doc = "Resource limits and defaults for objects in a namespace.",
    .fields = fields_limit_range};

static const char *const short_names[] = {"limits", NULL};

/* Kubernetes gives a LimitRange without a name a UUID. */
static void prepare_create(struct json_doc *d, struct json *o)
{
    struct json *meta = json_get(o, "metadata");
    if (json_string_at(meta, "name").size == 0)
        json_set_string(d, meta, "name", json_string_at(meta, "uid"));
}

const struct kind kind_limitrange = {
    .group = "",
    .version = "v1",
    .name = "LimitRange",
    .plural = "limitranges",
    .singular = "limitrange",
    .short_names = short_names,
    .namespaced = true,
    .storage_prefix = "limitranges",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_limit_range,
    .prepare_create = prepare_create,
    .no_generation = true,
    .update_creates = true,
};
