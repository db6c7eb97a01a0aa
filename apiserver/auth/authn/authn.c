#include "common/base.h"

#include "apiserver/auth/authn/authn.h"
#include "apiserver/auth/authn/secret_token.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/request/request.h"
#include "common/env/clock.h"
#include "common/crypto/jwt.h"
#include "common/mem.h"
#include "common/separated.h"

#define TOKEN_SKEW_SECONDS 60 /* clocks of masters may differ so much */

static bool names_audience(const struct json *list, struct slice value)
{
    return json_has_slice(list, value) || (json_type(list) == JSON_STRING && slice_equal(json_string(list), value));
}

static bool is_for(const struct api_request *r, const struct json *own, struct slice audience)
{
    return own != NULL ? names_audience(own, audience) : separated_has(slice_str(r->api->audiences), ',', audience);
}

struct json *authn_common_audiences(struct api_request *r, const struct json *own, const struct json *wanted)
{
    struct json *common = json_new_array(r->doc);
    for (struct slice rest = slice_str(r->api->audiences); json_size(wanted) == 0 && rest.size > 0;) {
        const struct slice audience = slice_cut(&rest, ',');
        if (is_for(r, own, audience))
            json_append(common, json_new_string(r->doc, audience));
    }
    for (struct json_iterator i = json_iterate(wanted); json_next(&i);)
        if (is_for(r, own, json_string(i.value)))
            json_append(common, json_copy(r->doc, i.value));
    return common;
}

/* A finalizer must not keep a token alive. A pod's deletionTimestamp is the end of its grace period. */
static bool deleted_long_ago(const struct api_request *r, const struct json *object)
{
    int64_t deleted_us;
    return time_parse(json_string_at(object, "metadata.deletionTimestamp"), &deleted_us) == 0 &&
           deleted_us / 1000000 + TOKEN_SKEW_SECONDS < clock_wall_ms(&r->api->env->clock) / 1000;
}

/* The object `kind` called `name` exists with this uid and is not gone. */
static bool lives(struct api_request *r, const struct kind *k, struct slice namespace, const struct json *about)
{
    struct slice uid = json_string_at(about, "uid");
    const struct json *tree = request_find_tree(r, k, namespace, json_string_at(about, "name"));
    return uid.size > 0 && slice_equal(json_string_at(tree, "metadata.uid"), uid) && !deleted_long_ago(r, tree);
}

static int check_bound(struct api_request *r, const struct json *own, struct err *reterr)
{
    static const struct {
        const char *name;
        const struct kind *kind;
    } bound[] = {
        {"serviceaccount", &kind_serviceaccount}, {"pod", &kind_pod}, {"secret", &kind_secret}, {"node", &kind_node}};
    struct slice namespace = json_string_at(own, "namespace");
    for (size_t i = 0; i < ARRAY_LEN(bound); i++) {
        const struct json *about = json_get(own, bound[i].name);
        if (bound[i].kind == &kind_node && json_get(own, "pod") != NULL)
            continue; /* the token is bound to the pod, and only names its node */
        if ((about != NULL || i == 0) && !lives(r, bound[i].kind, namespace, about))
            return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: its %s no longer exists",
                           bound[i].name);
    }
    return 0;
}

static int check_claims(struct api_request *r, const struct json *claims, const struct json *audiences,
                        struct err *reterr)
{
    int64_t now = clock_wall_ms(&r->api->env->clock) / 1000;
    if (!separated_has(slice_str(r->api->issuer), ',', json_string_at(claims, "iss")))
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: it is from another issuer");
    if (json_int_at(claims, "exp", 0) <= now - TOKEN_SKEW_SECONDS)
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: it has expired");
    if (json_int_at(claims, "nbf", 0) > now + TOKEN_SKEW_SECONDS)
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: it is not valid yet");
    if (json_get(claims, "aud") == NULL || json_size(authn_common_audiences(r, json_get(claims, "aud"), audiences)) == 0)
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: it is for another audience");
    return check_bound(r, json_get(claims, "kubernetes.io"), reterr);
}

static struct json *one_text(struct json_doc *d, struct slice text)
{
    struct json *list = json_new_array(d);
    json_append(list, json_new_string(d, text));
    return list;
}

/* Extra information about the user, as Kubernetes names it. */
static struct json *extra_of(struct api_request *r, const struct json *claims, const struct json *own)
{
    struct json *extra = json_new_object(r->doc);
    static const struct {
        const char *path, *name;
    } copied[] = {{"node.name", "authentication.kubernetes.io/node-name"},
                  {"node.uid", "authentication.kubernetes.io/node-uid"},
                  {"pod.name", "authentication.kubernetes.io/pod-name"},
                  {"pod.uid", "authentication.kubernetes.io/pod-uid"}};
    struct buf id = {0};
    buf_printf(&id, "JTI=%.*s", SLICE_ARGS(json_string_at(claims, "jti")));
    if (json_get(claims, "jti") != NULL) /* those of Secrets have none */
        json_set(r->doc, extra, "authentication.kubernetes.io/credential-id", one_text(r->doc, buf_slice(&id)));
    buf_release(&id);
    for (size_t i = 0; i < ARRAY_LEN(copied); i++) {
        struct slice text = json_string_at(own, copied[i].path);
        if (text.size > 0)
            json_set(r->doc, extra, copied[i].name, one_text(r->doc, text));
    }
    return extra;
}

/* Administrators search the audit log for these, to find the clients that do not renew their tokens. */
static struct json *remarks_of(struct api_request *r, const struct json *claims, const struct json *own)
{
    const int64_t now = clock_wall_ms(&r->api->env->clock) / 1000, late = now - json_int_at(own, "warnafter", now);
    const struct slice subject = json_string_at(claims, "sub"), secret = json_string_at(own, "secret.name");
    const bool is_legacy = slice_is(json_string_at(claims, "iss"), SECRET_TOKEN_ISSUER);
    if (!is_legacy && late <= 0)
        return NULL;

    struct json *all = json_new_object(r->doc);
    if (is_legacy) {
        json_set_string(r->doc, all, "authentication.k8s.io/legacy-token", subject);
        json_set_string(r->doc, all,
                        json_bool_at(own, "secret.isListed", false) ? "authentication.k8s.io/legacy-token-autogenerated-secret"
                                                                    : "authentication.k8s.io/legacy-token-manual-secret",
                        secret);
    } else {
        char *text = mem_printf("subject: %.*s, seconds after warning threshold: %lld", SLICE_ARGS(subject), (long long)late);
        json_set_str(r->doc, all, "authentication.k8s.io/stale-token", text);
        mem_free(text);
    }
    return all;
}

static void user_of(struct api_request *r, const struct json *claims, const struct json *own, struct user *ret)
{
    struct slice namespace = json_string_at(own, "namespace"), name = json_string_at(own, "serviceaccount.name");
    struct buf text = {0};
    buf_printf(&text, ACCOUNT_PREFIX "%.*s:%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    *ret = (struct user){.name = json_string(json_new_string(r->doc, buf_slice(&text))),
                         .uid = json_string_at(own, "serviceaccount.uid"),
                         .extra = extra_of(r, claims, own),
                         .remarks = remarks_of(r, claims, own),
                         .audiences = json_get(claims, "aud")};
    buf_reset(&text);
    buf_printf(&text, "system:serviceaccounts:%.*s", SLICE_ARGS(namespace));
    user_add_group(ret, r->doc, SLICE("system:serviceaccounts"));
    user_add_group(ret, r->doc, json_string(json_new_string(r->doc, buf_slice(&text))));
    user_add_group(ret, r->doc, SLICE("system:authenticated"));
    buf_release(&text);
}

int account_token(struct api_request *r, struct slice token, const struct json *audiences, struct user *ret,
                  struct err *reterr)
{
    struct buf text = {0};
    struct json *claims = NULL, *own = NULL;
    int code = r->api->token_key == NULL
                   ? err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: this apiserver has no --service-account-key-file")
                   : jwt_verify(r->api->token_key, token, &text, reterr);
    if (code == 0 && json_parse(r->doc, buf_slice(&text), &claims, reterr) != 0)
        code = err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: its claims are malformed");
    if (code == 0 && slice_is(json_string_at(claims, "iss"), SECRET_TOKEN_ISSUER)) {
        code = json_size(authn_common_audiences(r, NULL, audiences)) > 0
                   ? secret_token_check(r, token, claims, &own, reterr)
                   : err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: it is for another audience");
    } else if (code == 0) {
        code = check_claims(r, claims, audiences, reterr);
        own = json_get(claims, "kubernetes.io");
    }
    if (code == 0)
        user_of(r, claims, own, ret);
    buf_release(&text);
    return code;
}
