/* The CEL environment of device selectors: the variable `device`, and cel.bind. See device_selector.h. */
#include "common/base.h"

#include "common/cel/device_selector.h"
#include "common/cel/cel.h"

#define ENTRIES_MAX 32 /* attributes or capacities of one device */

struct device_selector {
    struct cel_program *program;
};

/* The sizes are the API's limits, from which the cost is estimated. */
static const struct cel_type name_type = {.kind = CEL_STRING, .size_max = 63},
                             id_type = {.kind = CEL_STRING, .size_max = 32},
                             flag_type = {.kind = CEL_BOOL, .size_max = 1},
                             attribute_type = {.kind = CEL_DYN, .size_max = 64},
                             quantity_type = {.kind = CEL_OPAQUE, .name = "kubernetes.Quantity"};
static const struct cel_type attributes_type = {
    .kind = CEL_MAP, .parameters = {&id_type, &attribute_type}, .size_max = ENTRIES_MAX};
static const struct cel_type capacities_type = {
    .kind = CEL_MAP, .parameters = {&id_type, &quantity_type}, .size_max = ENTRIES_MAX};
static const struct cel_type attribute_domains_type = {
    .kind = CEL_MAP, .parameters = {&name_type, &attributes_type}, .size_max = ENTRIES_MAX};
static const struct cel_type capacity_domains_type = {
    .kind = CEL_MAP, .parameters = {&name_type, &capacities_type}, .size_max = ENTRIES_MAX};
static const struct cel_field device_fields[] = {{"driver", NULL, &name_type},
                                                 {"attributes", NULL, &attribute_domains_type},
                                                 {"capacity", NULL, &capacity_domains_type},
                                                 {"allowMultipleAllocations", NULL, &flag_type}};
static const struct cel_type device_type = {.kind = CEL_OBJECT,
                                            .name = "kubernetes.DRADevice",
                                            .fields = device_fields,
                                            .fields_count = ARRAY_LEN(device_fields)};

int device_selector_compile(struct slice expression, struct device_selector **ret, struct err *reterr)
{
    const struct cel_variable device = {"device", &device_type};
    const struct cel_options options = {
        .variables = &device, .variables_count = 1, .bindings = true, .estimated = true, .exact_paths = true};
    struct cel_program *p = NULL;
    SCOPED(buf_release) struct buf text = {0};
    int code = cel_compile(expression, &options, &p, &text);
    if (code != 0) {
        err_set(reterr, code, "compilation failed: %s", text.data);
    } else if (cel_program_type(p)->kind != CEL_BOOL && cel_program_type(p)->kind != CEL_DYN) {
        cel_type_print(cel_program_type(p), &text);
        code = err_set(reterr, ERR_INVALID, "must evaluate to bool or the unknown type, not %s", text.data);
        cel_program_free(p);
    } else {
        *ret = NEW(struct device_selector);
        (*ret)->program = p;
    }
    if (code != 0 && reterr != NULL) /* a long message was cut, perhaps inside a character */
        reterr->message[cel_whole_characters(reterr->message).size] = '\0';
    return code;
}

void device_selector_free(struct device_selector *s)
{
    if (s == NULL)
        return;
    cel_program_free(s->program);
    mem_free(s);
}

uint64_t device_selector_cost(const struct device_selector *s) { return cel_estimate(s->program); }

static struct cel_value attribute_value(struct cel_run *r, const struct json *attribute)
{
    for (struct json_iterator i = json_iterate(attribute); json_next(&i);) {
        if (slice_is(i.key, "version"))
            return cel_semver_parse(r, json_string(i.value));
        if (slice_is(i.key, "string") || slice_is(i.key, "int") || slice_is(i.key, "bool"))
            return cel_from_json(r, i.value, cel_type_plain(CEL_DYN));
    }
    return cel_error("unsupported attribute value");
}

static struct cel_value capacity_value(struct cel_run *r, const struct json *capacity)
{
    const struct json *v = json_get(capacity, "value");
    return cel_quantity_parse(r, json_type(v) == JSON_NUMBER ? json_number_text(v) : json_string(v));
}

struct named {
    struct slice domain; /* data NULL: it is in a map already */
    struct cel_entry entry;
};

/* Takes the entries with the domain of the first. Of "driver/a" and "a", the earlier one counts. */
static struct cel_entry take_domain(struct cel_run *r, struct named *all, size_t count)
{
    const struct slice domain = all[0].domain;
    struct cel_entry *entries = arena_alloc(r->arena, count * sizeof *entries);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        size_t at = 0;
        if (all[i].domain.data == NULL || !slice_equal(all[i].domain, domain))
            continue;
        while (at < kept && !slice_equal(entries[at].key.text, all[i].entry.key.text))
            at++;
        if (at == kept)
            entries[kept++] = all[i].entry;
        all[i].domain.data = NULL;
    }
    return (struct cel_entry){cel_string(domain), cel_map_of_distinct(r, entries, kept, NULL)};
}

/* Groups the attributes or the capacities by domain. A name without a domain has the driver's. */
static struct cel_value by_domain(struct cel_run *r, struct slice driver, const struct json *members, bool attributes)
{
    struct named all[ENTRIES_MAX];
    size_t count = 0, domains = 0;
    if (json_size(members) > ENTRIES_MAX)
        return cel_error_of(r, "the device has more than %d attributes or capacities", ENTRIES_MAX);
    for (struct json_iterator i = json_iterate(members); json_next(&i); count++) {
        struct slice id = i.key;
        all[count].domain = slice_find(id, '/') < id.size ? slice_cut(&id, '/') : driver;
        const struct cel_value v = attributes ? attribute_value(r, i.value) : capacity_value(r, i.value);
        if (v.kind == CEL_ERROR)
            return cel_error_of(r, "%s %.*s: %.*s", attributes ? "attribute" : "capacity", SLICE_ARGS(i.key),
                                SLICE_ARGS(v.text));
        all[count].entry = (struct cel_entry){cel_string(id), v};
    }
    struct cel_entry *entries = arena_alloc(r->arena, count * sizeof *entries);
    for (size_t i = 0; i < count; i++)
        if (all[i].domain.data != NULL)
            entries[domains++] = take_domain(r, all + i, count - i);
    const struct cel_value empty = cel_map_of_distinct(r, entries, 0, NULL);
    return cel_map_of_distinct(r, entries, domains, arena_dup(r->arena, &empty, sizeof empty));
}

static struct cel_value evaluate(struct cel_run *r, const struct cel_program *p, struct slice driver,
                                 const struct json *device)
{
    const struct cel_value values[] = {cel_string(driver), by_domain(r, driver, json_get(device, "attributes"), true),
                                       by_domain(r, driver, json_get(device, "capacity"), false),
                                       cel_bool(json_bool(json_get(device, "allowMultipleAllocations"), false))};
    struct cel_entry *entries = arena_alloc(r->arena, ARRAY_LEN(values) * sizeof *entries);
    _Static_assert(ARRAY_LEN(values) == ARRAY_LEN(device_fields), "one value for each field");
    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        if (values[i].kind == CEL_ERROR)
            return values[i];
        entries[i] = (struct cel_entry){cel_string(slice_str(device_fields[i].name)), values[i]};
    }
    const struct cel_value variable = cel_map_of_distinct(r, entries, ARRAY_LEN(values), NULL);
    return cel_eval(r, p, &variable);
}

int device_selector_matches(const struct device_selector *s, struct slice driver, const struct json *device, bool *ret,
                            struct err *reterr)
{
    struct arena arena = {0};
    struct cel_run run;
    int code = 0;
    cel_run_begin(&run, &arena, DEVICE_SELECTOR_COST_MAX);
    const struct cel_value v = evaluate(&run, s->program, driver.data == NULL ? SLICE("") : driver, device);
    if (v.kind == CEL_BOOL)
        *ret = v.boolean;
    else if (v.kind == CEL_ERROR)
        code = err_set(reterr, ERR_INVALID, "%.*s", SLICE_ARGS(v.text));
    else
        code = err_set(reterr, ERR_INVALID, "CEL result of type %s could not be converted to bool",
                       cel_type_name(cel_type_of(&v)));
    cel_run_end(&run);
    arena_clear(&arena);
    return code;
}
