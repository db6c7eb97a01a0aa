/* Replaces the message of a refused write to a Secret; see secret_refusal.h. Searching the message for the values would
 * not be enough, because it may have a part of one, another encoding, or the stored version. */
#include "common/base.h"
#include "tools/keelson/api/secret_refusal.h"

#include "common/encoding/base64.h"

#define NAMESPACES_PREFIX "/api/v1/namespaces/"
#define KEY_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

bool secret_is_path(const char *path)
{
    struct slice rest = slice_of(path, strcspn(path, "?"));
    if (!slice_has_prefix(rest, SLICE(NAMESPACES_PREFIX)))
        return false;

    rest = slice_from(rest, strlen(NAMESPACES_PREFIX));
    (void)slice_cut(&rest, '/');
    return slice_is(slice_cut(&rest, '/'), "secrets");
}

/* Webhooks and admission policies choose their own status and text. */
static bool is_denial(struct slice message) { return message.size > 0 && strstr(message.data, " denied ") != NULL; }

static bool is_about_content(int status)
{
    static const int others[] = {401, 403, 404, 409, 429, 503, 504};
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        if (status == others[i])
            return false;
    return true;
}

static bool is_base64(struct slice text)
{
    SCOPED(buf_release) struct buf bytes = {0};
    return base64_decode(text, &bytes) == 0;
}

/* A typing error can turn a value into a key. Such a key is invalid or has no value, and is not named. */
static void name_bad_values(const struct json *sent, const char *member, struct buf *out)
{
    for (struct json_iterator i = json_iterate(json_get(sent, member)); json_next(&i);) {
        if (json_type(i.value) == JSON_NULL || i.key.size == 0 || strspn(i.key.data, KEY_CHARACTERS) != i.key.size)
            continue;
        if (json_type(i.value) != JSON_STRING)
            buf_printf(out, "; %s.%s must be a string", member, i.key.data);
        else if (strcmp(member, "data") == 0 && !is_base64(json_string(i.value)))
            buf_printf(out, "; data.%s must be in base64", i.key.data);
    }
}

static void name_first_cause(const struct json *response, struct buf *out)
{
    static const char *const fields[] = {"data", "type", "immutable", "metadata"};
    const struct slice field = json_string_at(json_element(json_at(response, "details.causes"), 0), "field");
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (slice_has_prefix(field, slice_str(fields[i])))
            buf_printf(out, "; the field %s is invalid", fields[i]);
}

struct json *secret_refusal(struct json_doc *d, int status, struct json *response, const struct json *sent)
{
    const struct slice message = json_string_at(response, "message");
    if (response != NULL && !is_denial(message) && !is_about_content(status))
        return response;

    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "%s has refused the Secret (%d)",
               is_denial(message) ? "an admission webhook or policy" : "the API server", status);
    name_bad_values(sent, "data", &text);
    name_bad_values(sent, "stringData", &text);
    name_first_cause(response, &text);
    buf_append_str(&text, ". Its message may quote a value, and is withheld: kubectl with --dry-run=server shows it");

    struct json *replacement = json_new_object(d);
    json_set_string(d, replacement, "message", buf_slice(&text));
    return replacement;
}
