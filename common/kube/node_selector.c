/* Matches nodes against selectors; see node_selector.h. */
#include "common/base.h"

#include "common/kube/node_selector.h"
#include "common/kube/fields.h"

#include <stdlib.h>

/* Gt and Lt compare integers. Any other text matches nothing. */
static bool number(struct slice text, int64_t *ret)
{
    char *end;
    if (text.size == 0)
        return false;
    *ret = strtoll(text.data, &end, 10);
    return end == text.data + text.size;
}

static bool compares(struct slice value, const struct json *values, bool greater)
{
    int64_t have, want;
    if (!number(value, &have) || !number(json_string(json_element(values, 0)), &want))
        return false;
    return greater ? have > want : have < want;
}

bool node_requirement_holds(const struct json *requirement, struct slice value)
{
    struct slice operator = json_string_at(requirement, "operator");
    const struct json *values = json_get(requirement, "values");
    bool present = value.data != NULL;
    if (slice_is(operator, "In"))
        return present && json_find(values, NULL, value) != NULL;
    if (slice_is(operator, "NotIn"))
        return !present || json_find(values, NULL, value) == NULL;
    if (slice_is(operator, "Exists"))
        return present;
    if (slice_is(operator, "DoesNotExist"))
        return !present;
    if (slice_is(operator, "Gt") || slice_is(operator, "Lt"))
        return compares(value, values, slice_is(operator, "Gt"));
    return false;
}

bool node_term_matches(const struct json *term, const struct json *labels, struct slice name)
{
    const struct json *expressions = json_get(term, "matchExpressions"), *fields = json_get(term, "matchFields");
    if (json_size(expressions) + json_size(fields) == 0)
        return false;
    struct json_iterator i = json_iterate(expressions);
    while (json_next(&i))
        if (!node_requirement_holds(i.value, json_string(json_get_slice(labels, json_string_at(i.value, "key")))))
            return false;
    i = json_iterate(fields);
    while (json_next(&i))
        if (!slice_is(json_string_at(i.value, "key"), "metadata.name") || !node_requirement_holds(i.value, name))
            return false;
    return true;
}

bool node_labels_match(const struct json *node_selector, const struct json *labels)
{
    struct json_iterator i = json_iterate(node_selector);
    while (json_next(&i))
        if (!json_equal(json_get_slice(labels, i.key), i.value))
            return false;
    return true;
}

bool node_selector_matches(const struct json *selector, const struct json *labels, struct slice name)
{
    struct json_iterator i = json_iterate(json_get(selector, "nodeSelectorTerms"));
    while (json_next(&i))
        if (node_term_matches(i.value, labels, name))
            return true;
    return selector == NULL;
}
