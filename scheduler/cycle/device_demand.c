/* Reads the requests of claims; see device_demand.h. */
#include "common/base.h"

#include "scheduler/cycle/device_demand.h"

#include "common/kube/fields.h"
#include "common/kube/resource_claim.h"
#include "common/table_hash.h"

#define SUBREQUESTS_MAX 8

bool device_option_is_listed(const struct device_option *o, const struct json *names)
{
    return json_size(names) == 0 || json_has_slice(names, o->request) || json_has(names, o->name);
}

static void read_selectors(struct device_option *o, const struct json *list)
{
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        o->selectors[o->selector_count++].expression = json_string_at(i.value, "cel.expression");
}

/* The option's names are set. */
static int read_option(struct device_demand *d, const struct devices *devices, const struct json *json,
                       struct device_option *o, struct err *reterr)
{
    const struct slice class = json_string_at(json, "deviceClassName");
    o->class = map_get(&devices->classes, class);
    if (o->class == NULL)
        return err_set(reterr, ERR_NOT_FOUND, "request %s: device class %.*s does not exist", o->name,
                       SLICE_ARGS(class));
    if (++d->option_count > DEMAND_DEVICES_MAX)
        return err_set(reterr, ERR_INVALID, "the pod's claims have more than %d requests and subrequests",
                       DEMAND_DEVICES_MAX);
    const struct json *of_class = json_get(o->class->spec, "selectors"), *own = json_get(json, "selectors");
    o->selectors = arena_alloc(d->memory, (json_size(of_class) + json_size(own) + 1) * sizeof o->selectors[0]);
    read_selectors(o, of_class);
    o->class_selector_count = o->selector_count;
    read_selectors(o, own);
    o->tolerations = json_get(json, "tolerations");
    o->capacity = json_at(json, "capacity.requests");
    o->admin = json_bool_at(json, "adminAccess", false);
    if (!slice_is(json_string_at(json, "allocationMode"), "All"))
        o->count = (size_t)MIN(MAX(json_int_at(json, "count", 1), (int64_t)1), (int64_t)INT32_MAX);
    struct json_iterator i = json_iterate(json_get(o->claim->spec, "constraints"));
    while (json_next(&i) && i.position <= CONSTRAINTS_MAX)
        if (device_option_is_listed(o, json_get(i.value, "requests")))
            o->constraints |= UINT32_C(1) << (i.position - 1);
    return 0;
}

static int read_request(struct device_demand *d, const struct devices *devices, const struct demand_claim *claim,
                        const struct json *json, struct err *reterr)
{
    const struct json *subrequests = json_get(json, "firstAvailable");
    const struct slice name = json_string_at(json, "name");
    const bool ranked = json_size(subrequests) > 0;
    ARENA_GROW(d->memory, d->requests, d->count, d->capacity, (size_t)2);
    struct device_request *r = &d->requests[d->count++];
    r->count = ranked ? MIN(json_size(subrequests), (size_t)SUBREQUESTS_MAX) : 1;
    r->options = arena_alloc(d->memory, r->count * sizeof r->options[0]);
    d->ranked |= ranked;
    int code = 0;
    for (size_t n = 0; n < r->count && code == 0; n++) {
        const struct json *one = ranked ? json_element(subrequests, n) : json_get(json, "exactly");
        r->options[n] = (struct device_option){
            .claim = claim,
            .request = name,
            .name =
                ranked ? arena_printf(d->memory, "%.*s/%.*s", SLICE_ARGS(name), SLICE_ARGS(json_string_at(one, "name")))
                       : arena_strdup(d->memory, name),
            .score = ranked ? SUBREQUESTS_MAX - (int32_t)n : 0,
        };
        code = read_option(d, devices, one, &r->options[n], reterr);
    }
    return code;
}

static struct demand_claim *read_claim(struct device_demand *d, const char *key, const struct json *tree)
{
    struct demand_claim *c = arena_alloc(d->memory, sizeof *c);
    SCOPED(buf_release) struct buf text = {0};
    c->key = key;
    c->spec = json_at(tree, "spec.devices");
    struct json_iterator i = json_iterate(json_get(c->spec, "constraints"));
    while (json_next(&i) && i.position <= CONSTRAINTS_MAX) {
        const struct slice distinct = json_string_at(i.value, "distinctAttribute");
        c->constraints[i.position - 1] = (struct device_constraint){
            distinct.size > 0 ? distinct : json_string_at(i.value, "matchAttribute"), distinct.size > 0};
    }
    buf_append(&text, &d->hash, sizeof d->hash);
    if (c->spec != NULL)
        json_print(c->spec, &text);
    d->hash = table_hash(buf_slice(&text));
    return c;
}

int device_demand_add(struct device_demand *d, const struct devices *devices, const char *key, const struct json *claim,
                      const struct demand_claim **ret, struct err *reterr)
{
    const struct demand_claim *c = read_claim(d, key, claim);
    size_t total = 0;
    for (struct json_iterator i = json_iterate(json_get(c->spec, "requests")); json_next(&i);) {
        const int code = read_request(d, devices, c, i.value, reterr);
        if (code != 0)
            return code;
        const struct device_request *r = &d->requests[d->count - 1];
        size_t least = SIZE_MAX;
        for (size_t n = 0; n < r->count; n++)
            least = MIN(least, r->options[n].count);
        total += least;
    }
    if (total > RESOURCE_CLAIM_DEVICES_MAX)
        return err_set(reterr, ERR_INVALID, "claim %s: number of requested devices %zu exceeds the claim limit of %d",
                       key, total, RESOURCE_CLAIM_DEVICES_MAX);
    *ret = c;
    return 0;
}

/* --- capacity --- */

static bool quantity_of(const struct json *v, struct quantity *ret)
{
    return v != NULL && quantity_parse(json_string(v), ret, NULL) == 0;
}

static bool round_into_range(const struct json *range, struct quantity *q)
{
    struct quantity least = {0}, step, most;
    if (quantity_of(json_get(range, "min"), &least) && q->nano < least.nano)
        *q = least;
    else if (quantity_of(json_get(range, "step"), &step) && step.nano > 0)
        *q =
            (struct quantity){least.nano + (q->nano - least.nano + step.nano - 1) / step.nano * step.nano, step.format};
    return !quantity_of(json_get(range, "max"), &most) || q->nano <= most.nano;
}

/* The values are in ascending order. */
static bool round_to_value(const struct json *values, struct quantity *q)
{
    struct quantity value;
    for (struct json_iterator i = json_iterate(values); json_next(&i);)
        if (quantity_of(i.value, &value) && q->nano <= value.nano) {
            *q = value;
            return true;
        }
    return json_size(values) == 0;
}

bool device_option_consumes(const struct device_option *o, struct slice name, const struct json *capacity,
                            struct quantity *ret, struct quantity *ret_total)
{
    const struct json *policy = json_get(capacity, "requestPolicy"), *range = json_get(policy, "validRange");
    struct quantity total = {0}, wanted;
    (void)quantity_of(json_get(capacity, "value"), &total); /* without a value it has none */
    if (!quantity_of(json_get_slice(o->capacity, name), &wanted)) {
        if (!quantity_of(json_get(policy, "default"), &wanted))
            wanted = total;
    } else if (range != NULL ? !round_into_range(range, &wanted)
                             : !round_to_value(json_get(policy, "validValues"), &wanted)) {
        return false;
    }
    if (wanted.nano < 0 || wanted.nano > total.nano) /* a negative share would add to the capacity */
        return false;
    *ret = wanted;
    *ret_total = total;
    return true;
}
