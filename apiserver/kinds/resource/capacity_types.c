/* The capacity of a device, and the policy by which claims share it. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "common/kube/quantity.h"

#define VALID_VALUES_MAX 10

/* A quantity and its text, for messages. */
struct figure {
    const struct json *value; /* NULL: absent */
    const char *text;
    struct quantity is;
};

static struct figure figure_of(const struct json *v)
{
    struct figure f = {.text = "0"};
    if (v != NULL && json_type(v) == JSON_STRING && quantity_parse(json_string(v), &f.is, NULL) == 0) {
        f.value = v;
        f.text = json_string(v).data;
    }
    return f;
}

static void check_valid_values(struct check *c, const struct json *values, struct figure usual, struct figure whole)
{
    struct figure before = {.value = NULL};
    bool has_default = false;
    if (!check_item_count(c, values, "", VALID_VALUES_MAX))
        return;
    for (struct json_iterator i = json_iterate(values); json_next(&i);) {
        const struct figure one = figure_of(i.value);
        const size_t mark = check_enter_index(c, i.position - 1);
        if (before.value != NULL && before.is.nano > one.is.nano)
            check_fail(c, CHECK_INVALID, i.value, "values must be sorted in ascending order");
        if (one.is.nano > whole.is.nano)
            check_fail(c, CHECK_INVALID, i.value, "option is larger than capacity value: %s", whole.text);
        if (before.value != NULL && quantity_value(before.is) == quantity_value(one.is)) {
            SCOPED_TEXT char *shown = mem_printf("%lld", (long long)quantity_value(one.is));
            check_fail_text(c, CHECK_DUPLICATE, slice_str(shown), "%s", "");
        }
        check_leave(c, mark);
        has_default |= one.is.nano == usual.is.nano;
        before = one;
    }
    if (!has_default)
        check_fail(c, CHECK_INVALID, usual.value, "default value is not valid according to the requestPolicy");
}

static void check_multiple(struct check *c, struct figure v, struct figure min, struct figure step)
{
    if (v.value != NULL && ((__int128)quantity_value(v.is) - quantity_value(min.is)) % quantity_value(step.is) != 0)
        check_fail_at(c, "step", CHECK_INVALID, v.value, "value is not a multiple of a given step (%s) from (%s)",
                      step.text, min.text);
}

static void check_countable(struct check *c, const char *field, struct figure v)
{
    if (v.is.nano < 0)
        check_fail_at(c, field, CHECK_INVALID, v.value, "must be greater than or equal to 0");
}

static void check_step(struct check *c, const struct json *range, struct figure usual, struct figure whole)
{
    const struct figure min = figure_of(json_get(range, "min")), max = figure_of(json_get(range, "max")),
                        step = figure_of(json_get(range, "step"));
    const struct quantity first = {min.is.nano + step.is.nano, min.is.nano == 0 ? step.is.format : min.is.format};
    if (step.is.nano <= 0) { /* requests are rounded by a division */
        check_fail_at(c, "step", CHECK_INVALID, step.value, "must be greater than zero");
        return;
    }
    if (first.nano > whole.is.nano) {
        SCOPED(buf_release) struct buf text = {0};
        quantity_print(first, &text);
        check_fail_at(c, "step", CHECK_INVALID, step.value, "one step %s is larger than capacity value: %s", text.data,
                      whole.text);
    }
    const size_t errors = c->count;
    check_countable(c, "default", usual);
    check_countable(c, "min", min);
    check_countable(c, "max", max);
    if (c->count > errors)
        return;
    check_multiple(c, usual, min, step);
    check_multiple(c, max, min, step);
}

static void check_valid_range(struct check *c, const struct json *range, struct figure usual, struct figure whole)
{
    const struct figure min = figure_of(json_get(range, "min")), max = figure_of(json_get(range, "max"));
    if (min.value == NULL) /* its row reports that */
        return;
    if (min.is.nano > whole.is.nano)
        check_fail_at(c, "min", CHECK_INVALID, min.value, "min is larger than capacity value: %s", whole.text);
    if (usual.is.nano < min.is.nano)
        check_fail_at(c, "default", CHECK_INVALID, usual.value, "default is less than min: %s", min.text);
    if (max.value != NULL && min.is.nano > max.is.nano)
        check_fail_at(c, "max", CHECK_INVALID, min.value, "min is larger than max: %s", max.text);
    if (max.value != NULL && max.is.nano > whole.is.nano)
        check_fail_at(c, "max", CHECK_INVALID, max.value, "max is larger than capacity value: %s", whole.text);
    if (max.value != NULL && usual.is.nano > max.is.nano)
        check_fail_at(c, "default", CHECK_INVALID, usual.value, "default is more than max: %s", max.text);
    if (json_get(range, "step") != NULL)
        check_step(c, range, usual, whole);
}

static void check_capacity(struct check *c, const struct json *v)
{
    const struct json *policy = json_get(v, "requestPolicy"), *values = json_get(policy, "validValues"),
                      *range = json_get(policy, "validRange");
    const char *form = values != NULL ? "validValues" : "validRange";
    if (values == NULL && range == NULL)
        return;
    const struct figure usual = figure_of(json_get(policy, "default")), whole = figure_of(json_get(v, "value"));
    const size_t mark = check_enter(c, "requestPolicy");
    if (values != NULL && range != NULL) {
        check_fail(c, CHECK_FORBIDDEN, NULL,
                   "exactly one policy can be specified, cannot specify \"validValues\" and \"validRange\" at the same "
                   "time");
    } else if (usual.value == NULL) {
        check_fail_at(c, "default", CHECK_REQUIRED, NULL, "required when %s is defined", form);
    } else {
        (void)check_enter(c, form); /* `mark` undoes it */
        if (values != NULL)
            check_valid_values(c, values, usual, whole);
        else
            check_valid_range(c, range, usual, whole);
    }
    check_leave(c, mark);
}

#define MIN_REQUIRED "required when validRange is defined"

static const struct field fields_capacity_request_policy_range[] = {
    {.name = "min",
     .type = FIELD_QUANTITY,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_POINTER,
     .required = MIN_REQUIRED,
     .doc = "Smallest amount. A smaller request is rounded up."},
    {.name = "max", .type = FIELD_QUANTITY, .proto = 2, .flags = FIELD_POINTER, .doc = "Largest amount."},
    {.name = "step",
     .type = FIELD_QUANTITY,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "Requests are rounded up to `min` plus a multiple of this."},
    {.name = NULL},
};
static const struct type type_capacity_request_policy_range = {
    .name = "CapacityRequestPolicyRange",
    .doc = "The amounts that a claim may use, as a range.",
    .fields = fields_capacity_request_policy_range,
};

static const struct field fields_capacity_request_policy[] = {
    {.name = "default",
     .type = FIELD_QUANTITY,
     .proto = 1,
     .flags = FIELD_ALWAYS | FIELD_POINTER,
     .doc = "Amount for a request that names none."},
    {.name = "validValues",
     .type = FIELD_QUANTITY,
     .shape = FIELD_LIST,
     .proto = 3,
     .doc = "Allowed amounts in ascending order. A request is rounded up to one of them."},
    {.name = "validRange",
     .type = FIELD_OBJECT,
     .object = &type_capacity_request_policy_range,
     .proto = 4,
     .doc = "Range of allowed amounts."},
    {.name = NULL},
};
static const struct type type_capacity_request_policy = {
    .name = "CapacityRequestPolicy",
    .doc = "How much of a shared capacity one claim uses.",
    .fields = fields_capacity_request_policy,
};

static const struct field fields_device_capacity[] = {
    {.name = "value",
     .type = FIELD_QUANTITY,
     .proto = 1,
     .flags = FIELD_ZERO,
     .fallback = "\"0\"",
     .doc = "The whole amount."},
    {.name = "requestPolicy",
     .type = FIELD_OBJECT,
     .object = &type_capacity_request_policy,
     .proto = 2,
     .doc = "How claims share it. Requires allowMultipleAllocations."},
    {.name = NULL},
};
const struct type type_device_capacity = {
    .name = "DeviceCapacity",
    .doc = "An amount that a device provides.",
    .fields = fields_device_capacity,
    .check = check_capacity,
};
