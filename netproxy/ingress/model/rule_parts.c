/* Small builders of the router's rules; see rule_parts.h. */
#include "common/base.h"

#include "netproxy/ingress/model/rule_parts.h"

#include <ctype.h>

void rule_text(struct json_doc *d, struct json *object, const char *key, struct slice text)
{
    if (text.size > 0)
        json_set_string(d, object, key, text);
}

void rule_flag(struct json_doc *d, struct json *object, const char *key, bool flag)
{
    if (flag)
        json_set_bool(d, object, key, true);
}

void rule_number(struct json_doc *d, struct json *object, const char *key, int64_t number)
{
    if (number > 0)
        json_set_int(d, object, key, number);
}

struct json *rule_lower(struct json_doc *d, struct slice text)
{
    char *lower = json_doc_alloc(d, text.size + 1);
    for (size_t i = 0; i < text.size; i++)
        lower[i] = (char)tolower((unsigned char)text.data[i]);
    return json_new_string(d, slice_of(lower, text.size));
}

struct json *rule_list(struct json_doc *d, struct json *object, const char *key)
{
    if (json_get(object, key) == NULL)
        json_set(d, object, key, json_new_array(d));
    return json_get(object, key);
}

struct json *rule_element(struct json_doc *d, struct json *object, const char *key)
{
    struct json *element = json_new_object(d);
    json_append(rule_list(d, object, key), element);
    return element;
}

struct json *rule_step(struct json_doc *d, struct json *object, const char *key, const char *type)
{
    struct json *step = rule_element(d, object, key);
    json_set_str(d, step, "type", type);
    return step;
}

void rule_header(struct json_doc *d, struct json *step, const char *verb, struct slice name, struct slice value)
{
    struct json *header = rule_element(d, step, verb);
    json_set(d, header, "name", rule_lower(d, name));
    json_set_string(d, header, "value", value.size == 0 ? SLICE("") : value);
}

struct json *rule_pattern(struct json_doc *d, struct slice text, const char *anchor, bool ignores_case,
                          const struct json *object)
{
    struct json *pattern = json_new_object(d);
    json_set_string(d, pattern, "text", text);
    if (anchor != NULL)
        json_set_str(d, pattern, "anchor", anchor);
    rule_flag(d, pattern, "ignores_case", ignores_case);
    json_set(d, pattern, "account", rule_lower(d, json_string_at(object, "metadata.namespace")));
    return pattern;
}

struct json *rule_response(struct json_doc *d, int status, const char *text)
{
    struct json *target = json_new_object(d);
    json_set_int(d, target, "status", status);
    if (text != NULL)
        json_set_str(d, target, "text", text);
    return target;
}

bool rule_network(struct slice text, char ret[IP_NETWORK_TEXT_MAX])
{
    struct ip_range range;
    if (ip_read(text, &range.first))
        range.last = range.first;
    else if (!ip_network_read(text, &range))
        return false;
    ip_network_print(&range, ret);
    return true;
}
