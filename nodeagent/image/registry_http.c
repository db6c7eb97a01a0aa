/* The texts of requests to a registry and of its responses; see registry_http.h. */
#include "common/base.h"
#include "nodeagent/image/registry_http.h"

#include <stdlib.h>
#include <strings.h>

#include "common/env/http.h"
#include "nodeagent/image/credentials.h"

static bool begins(struct slice text, const char *word)
{
    return text.size >= strlen(word) && strncasecmp(text.data, word, strlen(word)) == 0;
}

void registry_http_option(struct buf *out, const char *name, const char *prefix, struct slice value)
{
    buf_printf(out, "%s = \"%s", name, prefix);
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] == '"' || value.data[i] == '\\')
            buf_append_char(out, '\\');
        if ((unsigned char)value.data[i] >= ' ')
            buf_append_char(out, value.data[i]);
    }
    buf_append_str(out, "\"\n");
}

void registry_http_basic(struct buf *out, const struct json *login)
{
    struct buf basic = {0};
    credentials_basic(login, &basic);
    registry_http_option(out, "header", "Authorization: Basic ", buf_slice(&basic));
    buf_release(&basic);
}

/* --- tokens --- */

bool registry_http_is_bearer(struct slice challenge) { return begins(challenge, "Bearer "); }

/* Returns one parameter of `Bearer realm="…",service=…`. */
static struct slice parameter(struct slice rest, const char *name)
{
    (void)slice_cut(&rest, ' ');
    while (rest.size > 0) {
        const struct slice key = slice_trim(slice_cut(&rest, '='));
        const bool is_quoted = begins(slice_trim(rest), "\"");
        if (is_quoted)
            (void)slice_cut(&rest, '"');
        const struct slice value = slice_cut(&rest, is_quoted ? '"' : ',');
        if (key.size == strlen(name) && begins(key, name))
            return slice_trim(value);
        if (is_quoted)
            (void)slice_cut(&rest, ',');
    }
    return (struct slice){0};
}

static void field_add(struct buf *form, const char *name, struct slice value)
{
    if (value.size == 0)
        return;
    buf_printf(form, "%s%s=", form->size == 0 ? "" : "&", name);
    http_percent_encode(value, form);
}

/* A registry behind a proxy that ends TLS often names its own token service with the wrong scheme. */
static void realm_add(struct buf *out, struct slice realm, bool needs_tls)
{
    buf_append_str(out, needs_tls ? "proto = \"=https\"\n" : REGISTRY_HTTP_ANY_SCHEME);
    if (needs_tls && begins(realm, "http://"))
        registry_http_option(out, "url", "https://", slice_from(realm, strlen("http://")));
    else
        registry_http_option(out, "url", "", realm);
}

void registry_http_token_request(struct buf *out, struct slice challenge, const char *path, const struct json *login,
                                 bool needs_tls)
{
    const struct slice refresh = json_string_at(login, "identity_token");
    struct buf form = {0}, scope = {0};
    if (path != NULL)
        buf_printf(&scope, "repository:%s:pull", path);
    field_add(&form, "service", parameter(challenge, "service"));
    field_add(&form, "scope", buf_slice(&scope));
    for (struct slice rest = parameter(challenge, "scope"); rest.size > 0;) {
        const struct slice wanted = slice_cut(&rest, ' ');
        if (!slice_equal(wanted, buf_slice(&scope)))
            field_add(&form, "scope", wanted);
    }

    if (refresh.size > 0) {
        field_add(&form, "refresh_token", refresh);
        buf_append_str(&form, "&grant_type=refresh_token&client_id=keelson");
    } else {
        field_add(&form, "account", json_string_at(login, "username"));
        buf_append_str(out, "get\n");
        if (json_string_at(login, "password").size > 0)
            registry_http_basic(out, login);
    }

    registry_http_option(out, "data-raw", "", buf_slice(&form));
    realm_add(out, parameter(challenge, "realm"), needs_tls);
    buf_release(&form);
    buf_release(&scope);
}

/* --- responses --- */

/* "https://host:port" of a URL; empty for any other form. */
static struct slice origin_of(struct slice url)
{
    if (!begins(url, "https://") && !begins(url, "http://"))
        return (struct slice){0};

    const size_t host = slice_find(url, '/') + strlen("//");
    return slice_of(url.data, host + slice_find(slice_from(url, host), '/'));
}

static unsigned number_of(struct slice text) { return text.size == 0 ? 0 : (unsigned)strtoul(text.data, NULL, 10); }

/* curl 7.88 skips control characters at the beginning. */
static bool may_leave_origin(struct slice location, struct slice url)
{
    const bool is_path = location.size > 0 && location.data[0] > ' ' && !begins(location, "//") &&
                         slice_find(location, ':') >= slice_find(location, '/');
    return !is_path && !slice_equal(origin_of(location), origin_of(url));
}

static void challenge_note(struct registry_response *r, struct slice challenge, bool is_elsewhere)
{
    const bool is_bearer = registry_http_is_bearer(challenge);
    if (is_elsewhere && is_bearer)
        r->other_challenge = challenge;
    else if (!is_elsewhere && !registry_http_is_bearer(r->challenge) && (is_bearer || begins(challenge, "Basic")))
        r->challenge = challenge;
}

/* curl knows where it has ended. The Locations also show a detour, whose server could have forged the later headers. */
struct registry_response registry_http_response(struct slice headers, struct slice errors, struct slice url)
{
    struct registry_response r = {0};
    const char *line_end = errors.size == 0 ? NULL : memrchr(errors.data, '\n', errors.size);
    const struct slice last_url = line_end == NULL ? errors : slice_from(errors, (size_t)(line_end - errors.data) + 1);
    const bool ends_elsewhere = !slice_equal(origin_of(last_url), origin_of(url));

    size_t responses = 0;
    bool is_elsewhere = false;
    while (headers.size > 0) {
        struct slice line = slice_cut(&headers, '\n'), value = slice_of(line.data, slice_find(line, '\r'));
        (void)slice_cut(&value, begins(line, "HTTP/") ? ' ' : ':');
        value = slice_trim(value);

        if (begins(line, "HTTP/")) {
            is_elsewhere |= responses++ > 0 && ends_elsewhere;
            r = (struct registry_response){.code = (int)(number_of(value) % 1000), .last_url = last_url};
        } else if (begins(line, "location:") && r.code / 100 == 3) {
            is_elsewhere |= may_leave_origin(value, url);
        } else if (begins(line, "docker-content-digest:")) {
            r.digest = value;
        } else if (begins(line, "retry-after:")) {
            r.retry_after_s = number_of(value);
        } else if (begins(line, "www-authenticate:")) {
            challenge_note(&r, value, is_elsewhere);
        }
    }
    return r;
}
