/* The request for a registry's token; see token.h. */
#include "common/base.h"
#include "nodeagent/pull/token.h"

#include <strings.h>

#include "common/env/http.h"
#include "nodeagent/image/credentials.h"

static bool begins(struct slice text, const char *word)
{
    return text.size >= strlen(word) && strncasecmp(text.data, word, strlen(word)) == 0;
}

bool token_is_wanted(struct slice challenge) { return begins(challenge, "Bearer "); }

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

static void scopes_add(struct buf *form, struct slice challenge, const char *path)
{
    SCOPED(buf_release) struct buf own = {};
    if (path != NULL)
        buf_printf(&own, "repository:%s:pull", path);
    field_add(form, "scope", buf_slice(&own));

    for (struct slice rest = parameter(challenge, "scope"); rest.size > 0;) {
        const struct slice wanted = slice_cut(&rest, ' ');
        if (!slice_equal(wanted, buf_slice(&own)))
            field_add(form, "scope", wanted);
    }
}

struct token_request token_request_make(struct slice challenge, const char *path, const struct json *login,
                                        bool needs_tls)
{
    struct token_request r = {};
    const struct slice realm = parameter(challenge, "realm"), refresh = json_string_at(login, "identity_token");

    /* A registry behind a proxy that ends TLS often names its own token service with the wrong scheme. */
    const bool upgrades = needs_tls && begins(realm, "http://");
    buf_append_str(&r.url, upgrades ? "https" : "");
    buf_append_slice(&r.url, upgrades ? slice_from(realm, strlen("http")) : realm);

    field_add(&r.form, "service", parameter(challenge, "service"));
    scopes_add(&r.form, challenge, path);
    if (refresh.size > 0) {
        field_add(&r.form, "refresh_token", refresh);
        buf_append_str(&r.form, "&grant_type=refresh_token&client_id=keelson");
        return r;
    }

    field_add(&r.form, "account", json_string_at(login, "username"));
    if (r.form.size > 0)
        buf_printf(&r.url, "%c%s", slice_find(realm, '?') < realm.size ? '&' : '?', r.form.data);
    buf_release(&r.form);
    if (json_string_at(login, "password").size > 0) {
        buf_append_str(&r.authorization, "Basic ");
        credentials_basic(login, &r.authorization);
    }
    return r;
}

void token_request_release(struct token_request *r)
{
    buf_release(&r->url);
    buf_release(&r->form);
    buf_release(&r->authorization);
}
