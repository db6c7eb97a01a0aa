/* Validates OIDC claims and maps them to a user. */
#include "common/base.h"

#include "apiserver/auth/authn/oidc_claims.h"
#include "apiserver/fields/lookup.h"
#include "common/buf.h"
#include "common/crypto/tls.h"

#include <math.h>
#include <stdlib.h>

#define RESULT_BYTES_MAX ((size_t)1024 * 1024) /* size of the strings that one expression returns */
#define EARLY_SECONDS 300                      /* allowed clock skew for a token that is not valid yet */
#define GOOGLE "accounts.google.com"           /* this issuer may omit its scheme from a token */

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

/* Kubernetes takes a number, also in quotes. 0 if it is absent, and NaN for anything else. */
static double seconds_of(const struct json *claims, const char *name)
{
    const struct json *v = json_get(claims, name);
    const struct slice given = json_type(v) == JSON_STRING ? json_string(v) : json_number_text(v);
    if (json_type(v) <= JSON_NULL)
        return 0;
    char *text = mem_slice_dup(given), *end;
    const double seconds = strtod(text, &end);
    const bool is_number = given.size > 0 && strspn(text, "+-.0123456789eE") == given.size && *end == '\0';
    mem_free(text);
    return is_number ? trunc(seconds) : NAN;
}

bool oidc_is_from(const struct oidc_issuer *issuer, const struct json *claims)
{
    const struct slice name = json_string_at(claims, "iss");
    return slice_is(name, issuer->url) || (slice_is(name, GOOGLE) && strcmp(issuer->url, "https://" GOOGLE) == 0);
}

int oidc_check_validity(const struct oidc_issuer *issuer, const struct json *claims, int64_t now_s, struct err *reterr)
{
    const double expires = seconds_of(claims, "exp"), begins = seconds_of(claims, "nbf");
    if (!isfinite(expires) || !isfinite(begins) || !isfinite(seconds_of(claims, "iat")))
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the claims exp, nbf and iat must be numbers");
    if (!oidc_is_from(issuer, claims))
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token is from another issuer");
    if (expires <= (double)now_s)
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token has expired");
    if (begins > (double)(now_s + EARLY_SECONDS))
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token is not valid yet");
    if (!is_for(json_get(claims, "aud"), issuer))
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token is for another audience");
    return 0;
}

static int check_required(const struct oidc_issuer *issuer, const struct json *claims, struct err *reterr)
{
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

/* --- expressions --- */

/* The mapping of one token. */
struct mapping {
    const struct oidc_issuer *issuer;
    const struct json *claims;
    struct json_doc *doc; /* holds the result */
    struct user user;
    struct arena arena;
    struct cel_run run;
    struct cel_value variable; /* `claims`; null until an expression needs it */
};

/* Kubernetes decodes every number of a token as a double, and CEL has no arithmetic between doubles and ints. */
static struct json *with_doubles(struct json_doc *d, const struct json *v)
{
    const struct slice number = json_number_text(v);
    if (json_type(v) == JSON_NUMBER) {
        SCOPED_TEXT char *text = mem_printf("%.*s.0", SLICE_ARGS(number));
        const bool is_whole = strspn(text, "-0123456789") == number.size;
        return json_new_number(d, is_whole ? slice_str(text) : number);
    }
    if (json_type(v) != JSON_OBJECT && json_type(v) != JSON_ARRAY)
        return json_share(d, v);
    struct json *copy = json_type(v) == JSON_OBJECT ? json_new_object(d) : json_new_array(d);
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        if (json_type(v) == JSON_OBJECT)
            json_add_slice(d, copy, i.key, with_doubles(d, i.value));
        else
            json_append(copy, with_doubles(d, i.value));
    }
    return copy;
}

static const struct cel_value *claims_variable(struct mapping *m)
{
    if (m->variable.kind == CEL_NULL)
        m->variable = cel_from_json(&m->run, with_doubles(m->doc, m->claims), cel_type_plain(CEL_DYN));
    return &m->variable;
}

static int unfit(const struct cel_configured *e, struct cel_value v, const char *wanted, struct err *reterr)
{
    if (v.kind == CEL_ERROR)
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: expression '%.*s' resulted in error: %.*s", SLICE_ARGS(e->text),
                       SLICE_ARGS(v.text));
    return err_set(reterr, ERR_UNAUTHORIZED, "oidc: expression '%.*s' must return %s", SLICE_ARGS(e->text), wanted);
}

static int evaluate_string(struct mapping *m, const struct cel_configured *e, struct slice *ret, struct err *reterr)
{
    const struct cel_value v = cel_eval(&m->run, e->program, claims_variable(m));
    if (v.kind != CEL_STRING)
        return unfit(e, v, "a string", reterr);
    *ret = json_string(json_new_string(m->doc, v.text));
    return 0;
}

/* Appends a string or the elements of a list to `out`. Null and empty strings are left out. */
static int evaluate_strings(struct mapping *m, const struct cel_configured *e, struct json *out, struct err *reterr)
{
    const struct cel_value v = cel_eval(&m->run, e->program, claims_variable(m));
    const struct cel_value *items = v.kind == CEL_LIST ? cel_list_items(&m->run, v.list) : &v;
    const size_t count = v.kind == CEL_LIST ? cel_list_size(v.list) : v.kind != CEL_NULL;
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        if (items[i].kind != CEL_STRING)
            return unfit(e, items[i], "a string or a list of strings", reterr);
        if ((bytes += items[i].text.size) > RESULT_BYTES_MAX)
            return unfit(e, v, "at most 1 MiB", reterr);
        if (items[i].text.size > 0)
            json_append(out, json_new_string(m->doc, items[i].text));
    }
    return 0;
}

static int check_rules(struct mapping *m, const struct cel_configured_list *rules, const struct cel_value *variable,
                       struct err *reterr)
{
    for (size_t i = 0; i < rules->count; i++) {
        const struct cel_configured *e = &rules->of[i];
        const struct cel_value v = cel_eval(&m->run, e->program, variable);
        if (v.kind != CEL_BOOL)
            return unfit(e, v, "a boolean", reterr);
        if (!v.boolean)
            return err_set(reterr, ERR_UNAUTHORIZED, "oidc: validation expression '%.*s' failed: %.*s",
                           SLICE_ARGS(e->text), SLICE_ARGS(e->note));
    }
    return 0;
}

/* --- the steps, in Kubernetes' order --- */

static int no_claim(struct slice name, struct err *reterr)
{
    return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token has no claim \"%.*s\"", SLICE_ARGS(name));
}

static int map_username(struct mapping *m, struct err *reterr)
{
    const struct oidc_claim *of = &m->issuer->username;
    if (of->expression.count > 0) {
        const int code = evaluate_string(m, of->expression.of, &m->user.name, reterr);
        return code != 0 || m->user.name.size > 0
                   ? code
                   : err_set(reterr, ERR_UNAUTHORIZED, "oidc: empty username via CEL expression is not allowed");
    }
    const struct json *verified = json_get(m->claims, "email_verified");
    const struct slice name = json_string(claim(m->claims, of->name));
    if (name.size == 0)
        return no_claim(of->name, reterr);
    if (slice_is(of->name, "email") && verified != NULL && !json_bool(verified, false))
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: email not verified");
    m->user.name = prefixed(m->doc, of->prefix, name);
    return 0;
}

static int map_groups(struct mapping *m, struct err *reterr)
{
    const struct oidc_claim *of = &m->issuer->groups;
    if (of->expression.count == 0)
        return of->name.size == 0 ? 0 : add_groups(of, claim(m->claims, of->name), m->doc, &m->user, reterr);
    struct json *groups = json_new_array(m->doc);
    const int code = evaluate_strings(m, of->expression.of, groups, reterr);
    return code != 0 ? code : add_groups(of, groups, m->doc, &m->user, reterr);
}

static int map_uid(struct mapping *m, struct err *reterr)
{
    const struct oidc_claim *of = &m->issuer->uid;
    if (of->expression.count > 0)
        return evaluate_string(m, of->expression.of, &m->user.uid, reterr);
    if (of->name.size == 0)
        return 0;
    const struct json *uid = claim(m->claims, of->name);
    m->user.uid = json_string(uid);
    return json_type(uid) == JSON_STRING || json_type(uid) == JSON_NULL ? 0 : no_claim(of->name, reterr);
}

static int map_extra(struct mapping *m, struct err *reterr)
{
    const struct cel_configured_list *all = &m->issuer->extra;
    const struct slice id = json_string_at(m->claims, "jti");
    struct json *extra = json_new_object(m->doc);
    if (id.size > 0)
        member_append(m->doc, extra, "authentication.kubernetes.io/credential-id",
                      json_new_string(m->doc, prefixed(m->doc, SLICE("JTI="), id)));
    for (size_t i = 0; i < all->count; i++) {
        struct json *values = json_new_array(m->doc);
        const int code = evaluate_strings(m, &all->of[i], values, reterr);
        if (code != 0)
            return code;
        if (json_size(values) > 0)
            json_set_slice(m->doc, extra, all->of[i].note, values);
    }
    m->user.extra = json_size(extra) > 0 ? extra : NULL;
    return 0;
}

static int validate_claims(struct mapping *m, struct err *reterr)
{
    const struct cel_configured_list *rules = &m->issuer->claim_rules;
    return rules->count == 0 ? 0 : check_rules(m, rules, claims_variable(m), reterr);
}

static int validate_user(struct mapping *m, struct err *reterr)
{
    if (m->issuer->user_rules.count == 0)
        return 0;
    struct json_doc *d = m->doc;
    struct json *user = json_new_object(d);
    json_set_string(d, user, "username", m->user.name);
    json_set_string(d, user, "uid", m->user.uid.size > 0 ? m->user.uid : SLICE(""));
    json_set(d, user, "groups", user_groups(&m->user, d));
    json_set(d, user, "extra", m->user.extra == NULL ? json_new_object(d) : json_share(d, m->user.extra));
    const struct cel_value variable = cel_from_json(&m->run, user, cel_type_plain(CEL_DYN));
    return check_rules(m, &m->issuer->user_rules, &variable, reterr);
}

int oidc_user(const struct oidc_issuer *issuer, const struct json *claims, int64_t now_s, struct json_doc *d,
              struct user *ret, struct err *reterr)
{
    static int (*const steps[])(struct mapping *m, struct err *reterr) = {map_username, map_groups,      map_uid,
                                                                          map_extra,    validate_claims, validate_user};
    struct mapping m = {.issuer = issuer, .claims = claims, .doc = d, .variable = cel_null()};
    int code = oidc_check_validity(issuer, claims, now_s, reterr);
    code = code == 0 ? check_required(issuer, claims, reterr) : code;
    cel_run_begin(&m.run, &m.arena, CEL_COST_MAX);
    for (size_t i = 0; code == 0 && i < ARRAY_LEN(steps); i++)
        code = steps[i](&m, reterr);
    cel_run_end(&m.run);
    arena_clear(&m.arena);
    if (code == 0)
        *ret = m.user;
    return code;
}

void oidc_issuer_release(struct oidc_issuer *issuer)
{
    struct cel_configured_list *const lists[] = {&issuer->username.expression, &issuer->groups.expression,
                                                 &issuer->uid.expression,      &issuer->extra,
                                                 &issuer->claim_rules,         &issuer->user_rules};
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        cel_configured_release(lists[i]);
    tls_unref(issuer->tls);
    issuer->tls = NULL;
}
