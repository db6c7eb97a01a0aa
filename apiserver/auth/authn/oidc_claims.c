/* Validates OIDC claims and maps them to a user. */
#include "common/base.h"

#include "apiserver/auth/authn/oidc_claims.h"
#include "apiserver/fields/lookup.h"
#include "common/buf.h"

#define EARLY_SECONDS 300 /* allowed clock skew for a token that is not valid yet */

static const struct json *claim(const struct json *claims, struct slice name) { return json_get_slice(claims, name); }

static bool is_for(const struct json *audience, const struct oidc_issuer *issuer)
{
    for (size_t i = 0; i < issuer->audience_count; i++) {
        if (json_type(audience) == JSON_STRING && slice_equal(json_string(audience), issuer->audiences[i]))
            return true;
        if (json_type(audience) == JSON_ARRAY && json_has_slice(audience, issuer->audiences[i]))
            return true;
    }
    return false;
}

static int check(const struct oidc_issuer *issuer, const struct json *claims, int64_t now_s, struct err *reterr)
{
    if (!slice_is(json_string_at(claims, "iss"), issuer->url))
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token is from another issuer");
    if (json_int_at(claims, "exp", 0) <= now_s)
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token has expired");
    if (json_int_at(claims, "nbf", 0) > now_s + EARLY_SECONDS)
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token is not valid yet");
    if (!is_for(json_get(claims, "aud"), issuer))
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token is for another audience");
    for (size_t i = 0; i < issuer->required_count; i++) {
        struct slice name = issuer->required[i].name;
        const struct json *value = claim(claims, name);
        if (value == NULL)
            return err_set(reterr, ERR_UNAUTHORIZED, "oidc: required claim %.*s not present in ID token",
                           SLICE_ARGS(name));
        if (json_type(value) != JSON_STRING || !slice_equal(json_string(value), issuer->required[i].value))
            return err_set(reterr, ERR_UNAUTHORIZED, "oidc: required claim %.*s value does not match",
                           SLICE_ARGS(name));
    }
    return 0;
}

static struct slice prefixed(struct json_doc *d, struct slice prefix, struct slice value)
{
    struct buf text = {0};
    if (prefix.size == 0)
        return value;
    buf_append_slice(&text, prefix);
    buf_append_slice(&text, value);
    value = json_string(json_new_string(d, buf_slice(&text)));
    buf_release(&text);
    return value;
}

/* One string, or a list of them. */
static int add_groups(const struct oidc_claim *of, const struct json *value, struct json_doc *d, struct user *u,
                      struct err *reterr)
{
    if (json_type(value) == JSON_STRING) {
        user_add_group(u, d, prefixed(d, of->prefix, json_string(value)));
        return 0;
    }
    struct json_iterator i = json_iterate(value);
    bool fits = value == NULL || json_type(value) == JSON_NULL || json_type(value) == JSON_ARRAY;
    while (fits && json_type(value) == JSON_ARRAY && json_next(&i)) {
        fits = json_type(i.value) == JSON_STRING;
        if (u->group_count == USER_GROUPS_MAX - 1) /* every user gets one more group */
            return err_set(reterr, ERR_UNAUTHORIZED, "oidc: more than %d groups", USER_GROUPS_MAX - 1);
        user_add_group(u, d, prefixed(d, of->prefix, json_string(i.value)));
    }
    return fits ? 0
                : err_set(reterr, ERR_UNAUTHORIZED, "oidc: claim \"%.*s\" must be a string or a list of strings",
                          SLICE_ARGS(of->name));
}

int oidc_user(const struct oidc_issuer *issuer, const struct json *claims, int64_t now_s, struct json_doc *d,
              struct user *ret, struct err *reterr)
{
    int code = check(issuer, claims, now_s, reterr);
    if (code != 0)
        return code;
    const struct json *verified = json_get(claims, "email_verified");
    struct slice name = json_string(claim(claims, issuer->username.name));
    if (name.size == 0)
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token has no claim \"%.*s\"",
                       SLICE_ARGS(issuer->username.name));
    if (slice_is(issuer->username.name, "email") && verified != NULL && !json_bool(verified, false))
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: email not verified");
    struct user u = {.name = prefixed(d, issuer->username.prefix, name)};
    if (issuer->uid.name.size > 0)
        u.uid = json_string(claim(claims, issuer->uid.name));
    if (issuer->groups.name.size > 0)
        code = add_groups(&issuer->groups, claim(claims, issuer->groups.name), d, &u, reterr);
    if (code == 0)
        *ret = u;
    return code;
}
