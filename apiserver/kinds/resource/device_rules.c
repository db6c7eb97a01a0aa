/* Validates the names, lists and opaque data that occur in several kinds of resource.k8s.io. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/resource/resource_parts.h"

#include <ctype.h>

#define ATTRIBUTE_ID_MAX 32
#define BINDING_CONDITIONS_MAX 4
#define DRIVER_DATA_BYTES_MAX (10 * 1024)

const char *const device_taint_effects[] = {"NoExecute", "NoSchedule", "None", NULL};

void check_short_name(struct check *c, const struct json *v)
{
    struct err why;
    if (name_check_label(json_string(v), &why) != 0)
        check_fail_text_at(c, "", CHECK_INVALID, json_string(v), "%s", why.message);
}

void check_device_driver(struct check *c, const struct json *v) { check_driver_name(c, "", v); }

void check_pool_name(struct check *c, const struct json *v)
{
    struct err why;
    if (json_string(v).size == 0) {
        check_fail_at(c, "", CHECK_REQUIRED, NULL, "%s", "");
        return;
    }

    if (json_string(v).size > NAME_SUBDOMAIN_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", NAME_SUBDOMAIN_MAX);
    for (struct slice rest = json_string(v); rest.data != NULL;) {
        const struct slice part = slice_cut(&rest, '/');
        if (name_check_subdomain(part, &why) != 0)
            check_fail_text(c, CHECK_INVALID, part, "%s", why.message);
    }
}

static void check_identifier(struct check *c, struct slice id)
{
    bool good = id.size > 0 && !isdigit((unsigned char)id.data[0]);
    for (size_t i = 0; i < id.size; i++)
        good &= isalnum((unsigned char)id.data[i]) || id.data[i] == '_';
    if (id.size > ATTRIBUTE_ID_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", ATTRIBUTE_ID_MAX);
    if (!good)
        check_fail_text(c, CHECK_INVALID, id,
                        "a valid C identifier must start with alphabetic character or '_', followed by a string of "
                        "alphanumeric characters or '_' (e.g. 'my_name',  or 'MY_NAME',  or 'MyName', regex used for "
                        "validation is '[A-Za-z_][A-Za-z0-9_]*')");
}

void check_attribute_name(struct check *c, struct slice name)
{
    struct slice id = name;
    const struct slice domain = slice_cut(&id, '/');
    if (id.data == NULL) {
        check_identifier(c, name);
        return;
    }
    if (slice_find(id, '/') < id.size) /* Kubernetes accepts such a name */
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    if (domain.size == 0)
        check_fail_text(c, CHECK_INVALID, domain, "the domain must not be empty");
    else
        check_device_driver(c, json_new_string(d, domain));
    if (id.size == 0)
        check_fail_text(c, CHECK_INVALID, id, "the name must not be empty");
    else
        check_identifier(c, id);
}

void check_driver_data(struct check *c, const struct json *v)
{
    SCOPED(buf_release) struct buf text = {0};
    json_print(v, &text);
    if (text.size > DRIVER_DATA_BYTES_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", DRIVER_DATA_BYTES_MAX);
    else if (json_type(v) != JSON_OBJECT)
        check_fail_text(c, CHECK_INVALID, SLICE("<value omitted>"), "must be a valid JSON object");
}

void check_device_set(struct check *c, const struct json *v, const char *list, const char *key, size_t most)
{
    struct names seen = {.count = 0};
    if (!check_item_count(c, v, list, most))
        return;
    for (struct json_iterator i = json_iterate(json_get(v, list)); json_next(&i);) {
        const struct slice name = json_string(key == NULL ? i.value : json_get(i.value, key));
        const size_t mark = check_enter_item(c, list, i.position - 1);
        if (!names_add(&seen, name))
            check_fail(c, CHECK_DUPLICATE, strcmp(list, "devices") == 0 ? json_get(i.value, key) : i.value, "%s", "");
        check_leave(c, mark);
    }
    names_release(&seen);
}

void check_binding_conditions(struct check *c, const struct json *device)
{
    const struct json *ready = json_get(device, "bindingConditions"),
                      *failed = json_get(device, "bindingFailureConditions");
    check_device_set(c, device, "bindingConditions", NULL, BINDING_CONDITIONS_MAX);
    check_device_set(c, device, "bindingFailureConditions", NULL, BINDING_CONDITIONS_MAX);
    for (struct json_iterator i = json_iterate(failed); json_next(&i) && i.position <= BINDING_CONDITIONS_MAX;) {
        const size_t mark = check_enter_item(c, "bindingFailureConditions", i.position - 1);
        if (json_has_slice(ready, json_string(i.value)))
            check_fail(c, CHECK_INVALID, i.value, "bindingFailureConditions must not overlap with bindingConditions");
        check_leave(c, mark);
    }
    if (ready == NULL && failed != NULL)
        check_fail_at(c, "bindingConditions", CHECK_INVALID, NULL,
                      "bindingConditions are required to use bindingFailureConditions");
    if (ready != NULL && failed == NULL)
        check_fail_at(c, "bindingFailureConditions", CHECK_INVALID, NULL,
                      "bindingFailureConditions are required to use bindingConditions");
}

/* --- references to requests --- */

void request_names_init(struct request_names *n, const struct json *requests)
{
    *n = (struct request_names){.all.count = 0};
    for (struct json_iterator i = json_iterate(requests); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name");
        if (name.size > NAME_LABEL_MAX) /* it is refused, and would be copied for each alternative */
            continue;
        (void)names_add(&n->all, name); /* a duplicate is reported at the request */
        for (struct json_iterator k = json_iterate(json_get(i.value, "firstAvailable")); json_next(&k);)
            (void)names_add(&n->all, slice_str(arena_printf(&n->memory, "%.*s/%.*s", SLICE_ARGS(name),
                                                            SLICE_ARGS(json_string_at(k.value, "name")))));
    }
}

void request_names_release(struct request_names *n)
{
    names_release(&n->all);
    arena_clear(&n->memory);
}

void check_request_name(struct check *c, const struct json *name, const struct request_names *n)
{
    struct slice sub = name == NULL ? SLICE("") : json_string(name);
    const struct slice first = slice_cut(&sub, '/');
    const bool too_deep = sub.size > 0 && slice_find(sub, '/') < sub.size;
    struct err why;
    if (!too_deep && name_check_label(first, &why) != 0)
        check_fail_text(c, CHECK_INVALID, first, "%s", why.message);
    if (!too_deep && sub.data != NULL && name_check_label(sub, &why) != 0)
        check_fail_text(c, CHECK_INVALID, sub, "%s", why.message);
    if (!names_have(&n->all, json_string(name)))
        check_fail_text_at(
            c, "", CHECK_INVALID, json_string(name),
            "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'");
}

void check_request_lists(struct check *c, const struct json *v, const char *list, size_t most,
                         const struct request_names *n)
{
    if (!check_item_count(c, v, list, most))
        return;
    for (struct json_iterator i = json_iterate(json_get(v, list)); json_next(&i);) {
        const struct json *names = json_get(i.value, "requests");
        const size_t item = check_enter_item(c, list, i.position - 1);
        for (struct json_iterator k = json_iterate(names); json_size(names) <= DEVICE_REQUESTS_MAX && json_next(&k);) {
            const size_t mark = check_enter_item(c, "requests", k.position - 1);
            check_request_name(c, k.value, n);
            check_leave(c, mark);
        }
        check_device_set(c, i.value, "requests", NULL, DEVICE_REQUESTS_MAX);
        check_leave(c, item);
    }
}
