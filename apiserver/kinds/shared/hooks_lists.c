/* Checks of lists of words, and of what clients of webhooks and drivers are named by. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/types.h"

#include <ctype.h>

#define DRIVER_NAME_MAX 63
#define CONDITION_REASON_MAX 1024
#define CONDITION_MESSAGE_MAX (32 * 1024)

bool text_has(struct slice text, const char *part)
{
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part)) != NULL;
}

bool is_blank(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (!isspace((unsigned char)text.data[i]))
            return false;
    return true;
}

void check_each_of(struct check *c, const struct json *list, const char *const *allowed)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        bool known = false;
        for (size_t k = 0; allowed[k] != NULL; k++)
            known |= slice_is(json_string(i.value), allowed[k]);
        size_t mark = check_enter_index(c, i.position - 1);
        if (!known)
            check_fail_one_of(c, i.value, allowed);
        check_leave(c, mark);
    }
}

void check_items(struct check *c, const struct json *v, const char *list,
                 void (*rule)(struct check *c, const struct json *element))
{
    for (struct json_iterator i = json_iterate(json_at(v, list)); json_next(&i);) {
        const size_t mark = check_enter_item(c, list, i.position - 1);
        rule(c, i.value);
        check_leave(c, mark);
    }
}

bool check_item_count(struct check *c, const struct json *v, const char *path, size_t most)
{
    const size_t count = json_size(*path == '\0' ? v : json_at(v, path));
    if (count > most)
        check_fail_at(c, path, CHECK_TOO_MANY, NULL, "%zu: must have at most %zu items", count, most);
    return count <= most;
}

void check_text_size(struct check *c, const struct json *v, const char *path, size_t most)
{
    if (json_string(*path == '\0' ? v : json_at(v, path)).size > most)
        check_fail_at(c, path, CHECK_TOO_LONG, NULL, "may not be more than %zu bytes", most);
}

void check_each_once(struct check *c, const struct json *list)
{
    struct json_iterator i = json_iterate(list);
    struct seen seen = {0};
    while (json_next(&i)) {
        size_t mark = check_enter_index(c, i.position - 1);
        if (seen_before(&seen, i.value))
            check_fail(c, CHECK_DUPLICATE, i.value, "%s", "");
        check_leave(c, mark);
    }
    seen_release(&seen);
}

void check_star_alone(struct check *c, const struct json *list, const char *others)
{
    if (json_size(list) > 1 && json_has(list, "*"))
        check_fail(c, CHECK_INVALID, list, "if '*' is present, must not specify other %s", others);
}

void check_label1035(struct check *c, const struct json *v)
{
    struct err why;
    if (json_type(v) == JSON_STRING && name_check_label1035(json_string(v), &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
}

void check_kind_name(struct check *c, const struct json *v)
{
    struct err why;
    if (json_string(v).size > 0 && kind_name_check(json_string(v), &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
}

bool has_line_break(struct slice text) { return text_has(text, "\n") || text_has(text, "\r"); }

void check_rule_message(struct check *c, const struct json *v)
{
    if (json_string(v).size > 0 && is_blank(json_string(v)))
        check_fail(c, CHECK_INVALID, v, "message must be non-empty if specified");
    else if (has_line_break(go_trim(json_string(v))))
        check_fail(c, CHECK_INVALID, v, "message must not contain line breaks");
}

void check_port_of_service(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 1 || json_int_or(v, 0) > 65535)
        check_fail(c, CHECK_INVALID, v, "port is not valid: must be between 1 and 65535, inclusive");
}

/* Each segment is a DNS subdomain. A slash may end the path. */
static void check_webhook_path(struct check *c, const struct json *v)
{
    struct slice rest = json_string(v);
    struct err why;
    if (rest.size == 0 || slice_is(rest, "/"))
        return;
    if (rest.data[0] != '/')
        check_fail(c, CHECK_INVALID, v, "must start with a '/'");
    rest = slice_from(rest, 1);
    rest.size -= slice_has_suffix(rest, SLICE("/")) ? 1 : 0;
    for (size_t n = 0; rest.data != NULL; n++) {
        const struct slice segment = slice_cut(&rest, '/');
        if (segment.size == 0)
            check_fail(c, CHECK_INVALID, v, "segment[%zu] may not be empty", n);
        else if (name_check_subdomain(segment, &why) != 0)
            check_fail(c, CHECK_INVALID, v, "segment[%zu]: %s", n, why.message);
    }
}

void check_webhook_service(struct check *c, const struct json *v)
{
    check_member(c, v, "port", check_port_of_service);
    check_member(c, v, "path", check_webhook_path);
}

#define URL_FORM "; desired format: https://host[/path]"

/* Why the text is no URL at all; NULL: it is one. */
static const char *url_defect(struct slice url, struct slice host)
{
    const char *colon = host.size == 0 ? NULL : memrchr(host.data, ':', host.size);
    const struct slice port = colon == NULL ? SLICE("") : slice_from(host, (size_t)(colon + 1 - host.data));
    const size_t query = slice_find(url, '?');
    const bool has_port = !text_has(port, "]") && !text_has(port, "@");
    for (size_t i = 0; i < url.size; i++) {
        if (iscntrl((unsigned char)url.data[i]))
            return "invalid control character in URL";
        if (url.data[i] == '%' && i < query &&
            (i + 2 >= url.size || !isxdigit((unsigned char)url.data[i + 1]) || !isxdigit((unsigned char)url.data[i + 2])))
            return "invalid URL escape";
    }
    if (text_has(host, " "))
        return "invalid character in host name";
    for (size_t i = 0; has_port && i < port.size; i++)
        if (!isdigit((unsigned char)port.data[i]))
            return "invalid port after host";
    return NULL;
}

void check_webhook_url(struct check *c, const struct json *v)
{
    struct slice url = json_string(v);
    const char *colon = url.size == 0 ? NULL : memmem(url.data, url.size, "://", 3);
    struct slice scheme = slice_of(url.data, colon == NULL ? 0 : (size_t)(colon - url.data));
    struct slice rest = colon == NULL ? url : slice_from(url, scheme.size + 3);
    struct slice host =
        slice_of(rest.data, MIN(slice_find(rest, '/'), MIN(slice_find(rest, '?'), slice_find(rest, '#'))));
    const char *defect = url_defect(url, colon == NULL ? SLICE("") : host);
    if (defect != NULL) {
        check_fail(c, CHECK_REQUIRED, NULL, "url must be a valid URL: %s" URL_FORM, defect);
        return;
    }
    if (!slice_is(scheme, "https"))
        check_fail_text_at(c, "", CHECK_INVALID, scheme, "'https' is the only allowed URL scheme" URL_FORM);
    if (host.size == 0 || colon == NULL)
        check_fail_text_at(c, "", CHECK_INVALID, SLICE(""), "host must be specified" URL_FORM);
    if (slice_find(host, '@') < host.size)
        check_fail_text_at(c, "", CHECK_INVALID, slice_of(host.data, slice_find(host, '@')),
                           "user information is not permitted in the URL");
    if (slice_find(rest, '#') < rest.size)
        check_fail_text_at(c, "", CHECK_INVALID, slice_from(rest, slice_find(rest, '#') + 1),
                           "fragments are not permitted in the URL");
    struct slice query = slice_of(rest.data, slice_find(rest, '#'));
    if (slice_find(query, '?') < query.size)
        check_fail_text_at(c, "", CHECK_INVALID, slice_from(query, slice_find(query, '?') + 1),
                           "query parameters are not permitted in the URL");
}

/* A subdomain in which case does not matter. */
void check_driver_name(struct check *c, const char *field, const struct json *v)
{
    struct err why;
    struct slice name = json_string(v);
    struct buf lower = {0};
    for (size_t i = 0; i < name.size; i++)
        buf_append_char(&lower, (char)tolower((unsigned char)name.data[i]));
    if (name.size == 0)
        check_fail_at(c, field, CHECK_REQUIRED, NULL, "%s", "");
    else if (name.size > DRIVER_NAME_MAX)
        check_fail_at(c, field, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", DRIVER_NAME_MAX);
    if (name.size > 0 && name_check_subdomain(buf_slice(&lower), &why) != 0)
        check_fail_at(c, field, CHECK_INVALID, v, "%s", why.message);
    buf_release(&lower);
}

bool is_object_itself(const char *subresource) { return subresource == NULL; }

void check_path_segment(struct check *c, const struct json *v)
{
    struct err why;
    if (json_string(v).size > 0 && name_check_path_segment(json_string(v), &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
}

void check_domain_path(struct check *c, const struct json *v)
{
    struct err why;
    struct slice path = json_string(v), domain = slice_cut(&path, '/');
    if (json_string(v).size == 0) {
        check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
        return;
    }
    if (domain.size == 0 || path.size == 0) {
        check_fail(c, CHECK_INVALID, v, "must be a domain-prefixed path (such as \"acme.io/foo\")");
        return;
    }
    if (name_check_subdomain(domain, &why) != 0)
        check_fail_text(c, CHECK_INVALID, domain, "%s", why.message);
    for (size_t i = 0; i < path.size; i++) {
        if (isalnum((unsigned char)path.data[i]) || (path.data[i] != '\0' && strchr("/-._~%!$&'()*+,;=:", path.data[i]) != NULL))
            continue;
        check_fail_text(c, CHECK_INVALID, path, "Invalid path (regex used for validation is '%s')",
                        "[A-Za-z0-9/\\-._~%!$&'()*+,;=:]+");
        return;
    }
}

void check_host_not_ip(struct check *c, const struct json *v)
{
    unsigned char address[IP_BYTES_MAX];
    check_dns_subdomain(c, v);
    if (ip_parse(json_string(v), address) > 0)
        check_fail(c, CHECK_INVALID, v, "must be a DNS name, not an IP address");
}

void check_required(struct check *c, const struct json *v, const char *path)
{
    if (json_string_at(v, path).size == 0)
        check_fail_at(c, path, CHECK_REQUIRED, NULL, "%s", "");
}

static void check_condition_types(struct check *c, const struct json *v)
{
    struct names seen = {.count = 0};
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        const size_t mark = check_enter_index(c, i.position - 1);
        check_required(c, i.value, "type");
        if (!names_add(&seen, json_string_at(i.value, "type")))
            check_fail_text_at(c, "type", CHECK_DUPLICATE, json_string_at(i.value, "type"), "%s", "");
        check_leave(c, mark);
    }
    names_release(&seen);
}

void check_status_condition_types(struct check *c, const struct json *object, const struct json *old)
{
    (void)old;
    check_member(c, object, "status.conditions", check_condition_types);
}

static void check_condition_reason(struct check *c, const struct json *v)
{
    const struct slice text = json_string(v);
    bool good = text.size > 0 && isalpha((unsigned char)text.data[0]);
    for (size_t i = 1; i < text.size; i++)
        good &= isalnum((unsigned char)text.data[i]) || text.data[i] == '_' ||
                (i + 1 < text.size && (text.data[i] == ',' || text.data[i] == ':'));
    if (!good)
        check_fail(c, CHECK_INVALID, v,
                   "a condition reason must start with alphabetic character, optionally followed by a string of "
                   "alphanumeric characters or '_,:', and must end with an alphanumeric character or '_'");
    if (text.size > CONDITION_REASON_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", CONDITION_REASON_MAX);
}

void check_conditions_fully(struct check *c, const struct json *v)
{
    static const char *const states[] = {"False", "True", "Unknown", NULL};
    struct json_iterator i = json_iterate(v);
    check_condition_types(c, v);
    while (json_next(&i)) {
        const size_t mark = check_enter_index(c, i.position - 1);
        check_member(c, i.value, "type", check_qualified);
        if (!is_one_of(json_string_at(i.value, "status"), states))
            check_fail_one_of_at(c, "status", json_get(i.value, "status"), states);
        check_member(c, i.value, "observedGeneration", check_not_negative);
        check_required(c, i.value, "lastTransitionTime");
        check_member(c, i.value, "reason", check_condition_reason);
        if (json_string_at(i.value, "message").size > CONDITION_MESSAGE_MAX)
            check_fail_at(c, "message", CHECK_TOO_LONG, NULL, "may not be more than %d bytes", CONDITION_MESSAGE_MAX);
        check_leave(c, mark);
    }
}

size_t base64_bytes(struct slice text)
{
    while (text.size > 0 && text.data[text.size - 1] == '=')
        text.size--;
    return text.size * 3 / 4;
}
