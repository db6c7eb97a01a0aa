/* Checks of single values that many types share: names, labels, numbers, quantities. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/quantity.h"

#include <ctype.h>

const char *const node_operators[] = {"In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt", NULL};

#define ANNOTATIONS_BYTES_MAX (256 * 1024)
#define EVENT_WORD_BYTES_MAX 128
#define EVENT_NOTE_BYTES_MAX 1024
#define CONFIG_BYTES_MAX (1024 * 1024)

static void check_with(struct check *c, const struct json *v, int (*rule)(struct slice, struct err *))
{
    struct err why; /* "" comes here only from fields that Go has as pointers, and counts */
    if (json_type(v) == JSON_STRING && rule(json_string(v), &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
}

/* Of an empty name Kubernetes says two things. */
void check_qualified_name(struct check *c, struct slice name, struct slice shown)
{
    struct err why;
    if (name_check_qualified(name, &why) == 0)
        return;
    check_fail_text(c, CHECK_INVALID, shown, "%s", why.message);
    if (strcmp(why.message, "name part must be non-empty") == 0 && name_check_qualified(SLICE("-"), &why) != 0)
        check_fail_text(c, CHECK_INVALID, shown, "%s", why.message);
}

void check_qualified(struct check *c, const struct json *v)
{
    struct slice name = v == NULL ? SLICE("") : json_string(v);
    check_qualified_name(c, name, name);
}

void check_dns_label(struct check *c, const struct json *v) { check_with(c, v, name_check_label); }
void check_dns_subdomain(struct check *c, const struct json *v) { check_with(c, v, name_check_subdomain); }
void check_env_name(struct check *c, const struct json *v) { check_with(c, v, name_check_env); }
/* Kubernetes also reports the other of two rules: on the characters, and on having a letter. */
void check_port_name(struct check *c, const struct json *v)
{
    const struct slice name = json_string(v);
    struct err first, other;
    bool letter = false;
    if (json_type(v) != JSON_STRING || name_check_port(name, &first) == 0)
        return;
    check_fail(c, CHECK_INVALID, v, "%s", first.message);
    for (size_t i = 0; i < name.size; i++)
        letter |= islower((unsigned char)name.data[i]) != 0;
    if (!letter && name_check_port(name.size == 0 ? SLICE("_") : SLICE("0"), &other) != 0 && strcmp(first.message, other.message) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", other.message);
}

void check_attributes_class(struct check *c, const struct json *v)
{
    if (json_string(v).size > 0)
        check_dns_subdomain(c, v);
}

void check_not_negative(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 0)
        check_fail(c, CHECK_INVALID, v, "must be greater than or equal to 0");
}

void check_positive(struct check *c, const struct json *v)
{
    if (json_int_or(v, 1) <= 0)
        check_fail(c, CHECK_INVALID, v, "must be greater than 0");
}

void check_port(struct check *c, const struct json *v)
{
    int64_t port = json_int_or(v, 0);
    if (v == NULL)
        check_fail_shown(c, "", CHECK_INVALID, "0", "must be between 1 and 65535, inclusive");
    else if (port < 1 || port > 65535)
        check_fail(c, CHECK_INVALID, v, "must be between 1 and 65535, inclusive");
}

void check_labels(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        struct err why;
        check_qualified_name(c, i.key, i.key);
        if (name_check_label_value(json_string(i.value), &why) != 0)
            check_fail(c, CHECK_INVALID, i.value, "%s", why.message);
    }
}

void check_label_value(struct check *c, const struct json *v)
{
    struct err why;
    if (name_check_label_value(json_string(v), &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
}

void check_annotations(struct check *c, const struct json *v)
{
    size_t bytes = 0;
    struct buf lower = {0};
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        buf_reset(&lower); /* in keys of annotations case does not matter */
        for (size_t k = 0; k < i.key.size; k++)
            buf_append_char(&lower, (char)tolower((unsigned char)i.key.data[k]));
        check_qualified_name(c, buf_slice(&lower), i.key);
        bytes += i.key.size + json_string(i.value).size;
    }
    if (bytes > ANNOTATIONS_BYTES_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", ANNOTATIONS_BYTES_MAX);
    buf_release(&lower);
}

bool is_one_of(struct slice s, const char *const *allowed)
{
    for (; *allowed != NULL; allowed++) {
        if (slice_is(s, *allowed))
            return true;
    }
    return false;
}

void check_finalizers(struct check *c, const struct json *v)
{
    bool orphan = false, foreground = false;
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        struct slice name = json_string(i.value);
        check_qualified_name(c, name, name);
        orphan |= slice_is(name, "orphan");
        foreground |= slice_is(name, "foregroundDeletion");
    }
    if (orphan && foreground)
        check_fail(c, CHECK_INVALID, v, "finalizer orphan and foregroundDeletion cannot be both set");
}

/* A volume keeps its own entries under names that begin with two dots. */
void check_config_key_text(struct check *c, struct slice key)
{
    struct err why;
    if (name_check_config_key(key, &why) != 0)
        check_fail_text(c, CHECK_INVALID, key, "%s", why.message);
    else if (slice_has_prefix(key, SLICE("..")))
        check_fail_text(c, CHECK_INVALID, key, "must not start with '..'");
}

void check_config_keys(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        size_t mark = check_enter_key(c, i.key);
        check_config_key_text(c, i.key);
        check_leave(c, mark);
    }
}

void check_config_map(struct check *c, const struct json *v)
{
    size_t bytes = 0;
    struct json_iterator i = json_iterate(json_get(v, "data"));
    const struct json *binary = json_get(v, "binaryData");
    while (json_next(&i)) {
        bytes += json_string(i.value).size;
        if (json_get_slice(binary, i.key) != NULL) {
            size_t mark = check_enter(c, "data");
            size_t key = check_enter_key(c, i.key);
            check_fail_text(c, CHECK_INVALID, i.key, "duplicate of key present in binaryData");
            check_leave(c, key);
            check_leave(c, mark);
        }
    }
    i = json_iterate(json_get(v, "binaryData"));
    while (json_next(&i))
        bytes += base64_bytes(json_string(i.value));
    if (bytes > CONFIG_BYTES_MAX)
        check_fail_at(c, "", CHECK_TOO_LONG, NULL, "may not be more than %d bytes", CONFIG_BYTES_MAX);
}

static void check_owner(struct check *c, const struct json *owner)
{
    static const char *const wanted[] = {"apiVersion", "kind", "name", "uid"};
    /* An Event expires, and would take the object along. */
    if (slice_is(json_string_at(owner, "kind"), "Event") && slice_is(json_string_at(owner, "apiVersion"), "v1"))
        check_fail(c, CHECK_INVALID, owner, "/v1, Kind=Event is disallowed from being an owner");
    for (size_t i = 0; i < ARRAY_LEN(wanted); i++)
        if (json_string_at(owner, wanted[i]).size == 0)
            check_fail_at(c, wanted[i], CHECK_REQUIRED, NULL, "must not be empty");
}

void check_object_meta(struct check *c, const struct json *v)
{
    const struct json *owners = json_get(v, "ownerReferences"), *controller = NULL;
    const size_t mark = check_enter(c, "ownerReferences");
    for (struct json_iterator i = json_iterate(owners); json_next(&i);) {
        const size_t item = check_enter_index(c, i.position - 1);
        check_owner(c, i.value);
        check_leave(c, item);
        if (!json_bool_at(i.value, "controller", false))
            continue;
        if (controller != NULL)
            check_fail(c, CHECK_INVALID, owners,
                       "Only one reference can have Controller set to true. Found \"true\" in references for "
                       "%.*s/%.*s and %.*s/%.*s",
                       SLICE_ARGS(json_string_at(controller, "kind")), SLICE_ARGS(json_string_at(controller, "name")),
                       SLICE_ARGS(json_string_at(i.value, "kind")), SLICE_ARGS(json_string_at(i.value, "name")));
        controller = i.value;
    }
    check_leave(c, mark);
}

static void check_requirement(struct check *c, const struct json *v, const char *const *operators)
{
    struct slice operator= json_string_at(v, "operator");
    if (!is_one_of(operator, operators))
        check_fail_text_at(c, "operator", CHECK_INVALID, operator, "not a valid selector operator");
    bool values = json_size(json_get(v, "values")) > 0;
    if ((slice_is(operator, "In") || slice_is(operator, "NotIn")) && !values)
        check_fail_at(c, "values", CHECK_REQUIRED, NULL, "must be specified when `operator` is 'In' or 'NotIn'");
    if ((slice_is(operator, "Exists") || slice_is(operator, "DoesNotExist")) && values)
        check_fail_at(c, "values", CHECK_FORBIDDEN, NULL,
                      "may not be specified when `operator` is 'Exists' or 'DoesNotExist'");
}

void check_selector_requirement(struct check *c, const struct json *v)
{
    static const char *const operators[] = {"In", "NotIn", "Exists", "DoesNotExist", NULL};
    check_requirement(c, v, operators);
}

void check_node_requirement(struct check *c, const struct json *v)
{
    check_requirement(c, v, node_operators);
    struct slice operator= json_string_at(v, "operator");
    if ((slice_is(operator, "Gt") || slice_is(operator, "Lt")) && json_size(json_get(v, "values")) != 1)
        check_fail_at(c, "values", CHECK_REQUIRED, NULL, "must be specified single value when `operator` is 'Lt' or 'Gt'");
}

void check_weight(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 1 || json_int_or(v, 0) > 100)
        check_fail_int_or_string(c, "", v, "must be in the range 1-100");
}

void check_deadline(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 1 || json_int_or(v, 0) > INT32_MAX)
        check_fail(c, CHECK_INVALID, v, "must be between 1 and %d, inclusive", INT32_MAX);
}

void check_file_mode(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 0 || json_int_or(v, 0) > 0777)
        check_fail(c, CHECK_INVALID, v, "must be a number between 0 and 0777 (octal), both inclusive");
}

/* A path below a volume: relative, and never out of it. */
void check_inner_path(struct check *c, const struct json *v)
{
    struct slice rest = json_string(v);
    if (rest.size > 0 && rest.data[0] == '/')
        check_fail(c, CHECK_INVALID, v, "must be a relative path");
    while (rest.data != NULL) {
        if (!slice_is(slice_cut(&rest, '/'), ".."))
            continue;
        check_fail(c, CHECK_INVALID, v, "must not contain '..'");
        return;
    }
}

/* The downward API's fields; labels and annotations also by key. */
bool is_pod_field(struct slice path)
{
    static const char *const paths[] = {"metadata.name", "metadata.namespace", "metadata.uid", "metadata.labels",
                                        "metadata.annotations", "spec.nodeName", "spec.restartPolicy",
                                        "spec.serviceAccountName", "spec.schedulerName", "spec.hostNetwork", "status.phase",
                                        "status.hostIP", "status.hostIPs", "status.podIP", "status.podIPs", NULL};
    struct slice bare = slice_of(path.data, slice_find(path, '['));
    bool keyed = bare.size < path.size;
    return keyed ? slice_is(bare, "metadata.labels") || slice_is(bare, "metadata.annotations") : is_one_of(path, paths);
}

void check_field_path(struct check *c, const struct json *v)
{
    struct slice path = json_string(v), bare = slice_of(path.data, slice_find(path, '['));
    if (path.size > 0 && !is_pod_field(path))
        check_fail(c, CHECK_INVALID, v, "error converting fieldPath: field label not supported: %.*s", SLICE_ARGS(bare));
}

const char *const taint_effects[] = {"NoSchedule", "PreferNoSchedule", "NoExecute", NULL};

void check_taint(struct check *c, const struct json *v)
{
    const struct json *effect = json_get(v, "effect");
    if (json_string(effect).size > 0 && !is_one_of(json_string(effect), taint_effects)) {
        size_t mark = check_enter(c, "effect");
        check_fail_one_of(c, effect, taint_effects);
        check_leave(c, mark);
    }
}

void check_toleration(struct check *c, const struct json *v)
{
    struct slice operator= json_string_at(v, "operator"), value = json_string_at(v, "value");
    struct err why;
    if (json_string_at(v, "key").size == 0 && !slice_is(operator, "Exists"))
        check_fail_text_at(c, "operator", CHECK_INVALID, operator,
                           "operator must be Exists when `key` is empty, which means \"match all values and all keys\"");
    if (json_get(v, "tolerationSeconds") != NULL && !slice_is(json_string_at(v, "effect"), "NoExecute"))
        check_fail_text_at(c, "effect", CHECK_INVALID, json_string_at(v, "effect"),
                           "effect must be 'NoExecute' when `tolerationSeconds` is set");
    if (slice_is(operator, "Exists") && value.size > 0)
        check_fail_text_at(c, "operator", CHECK_INVALID, value, "value must be empty when `operator` is 'Exists'");
    else if (!slice_is(operator, "Exists") && name_check_label_value(value, &why) != 0)
        check_fail_text_at(c, "operator", CHECK_INVALID, value, "%s", why.message);
    check_taint(c, v);
}

void check_event(struct check *c, const struct json *v)
{
    struct slice about = json_string_at(v, "involvedObject.namespace"), own = json_string_at(v, "metadata.namespace");
    const bool timed = json_string_at(v, "eventTime").size > 0; /* it follows the rules of events.k8s.io */
    if (about.size > 0 ? !timed && !slice_equal(about, own) : !slice_is(own, "default") && !slice_is(own, "kube-system"))
        check_fail_text_at(c, "involvedObject.namespace", CHECK_INVALID, about,
                      "does not match event.namespace");
    if (timed)
        check_event_report(c, v, "reportingComponent", "message");
}

void check_event_report(struct check *c, const struct json *v, const char *controller, const char *note)
{
    static const char *const words[] = {"reportingInstance", "action", "reason"};
    check_required(c, v, controller);
    const size_t mark = check_enter(c, controller);
    check_qualified(c, json_get(v, controller));
    check_leave(c, mark);
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        check_required(c, v, words[i]);
        if (json_string_at(v, words[i]).size > EVENT_WORD_BYTES_MAX)
            check_fail_text_at(c, words[i], CHECK_INVALID, SLICE(""), "can have at most %d characters", EVENT_WORD_BYTES_MAX);
    }
    if (json_string_at(v, note).size > EVENT_NOTE_BYTES_MAX)
        check_fail_text_at(c, "message", CHECK_INVALID, SLICE(""), "can have at most %d characters", EVENT_NOTE_BYTES_MAX);
}

void check_binding(struct check *c, const struct json *v)
{
    const struct json *kind = json_at(v, "target.kind");
    static const char *const kinds[] = {"Node", "<empty>", NULL};
    if (json_string(kind).size > 0 && !slice_is(json_string(kind), "Node")) {
        size_t mark = check_enter(c, "target.kind");
        check_fail_one_of(c, kind, kinds);
        check_leave(c, mark);
    }
    if (json_string_at(v, "target.name").size == 0)
        check_fail_at(c, "target.name", CHECK_REQUIRED, NULL, "%s", "");
    else
        check_member(c, v, "target.name", check_dns_subdomain);
}
