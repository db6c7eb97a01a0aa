/* Issues ServiceAccount tokens. core.c calls it for POST serviceaccounts/NAME/token. */
#include "common/base.h"

#include "apiserver/audit/audit.h"
#include "apiserver/auth/authn/authn.h"
#include "apiserver/write/write.h"
#include "apiserver/write/write_parts.h"
#include "common/crypto/jwt.h"

#define TOKEN_SECONDS_MIN 600
#define TOKEN_SECONDS_MAX 4294967296
#define POD_TOKEN_SECONDS 3607 /* only the volume that admission adds to pods asks for this odd number */
#define EXTENDED_SECONDS (INT64_C(365) * 24 * 3600)

static int token_invalid(struct api_request *r, const char *field, const struct json *bad, const char *text)
{
    check_fail_at(&r->failure.check, field, CHECK_INVALID, bad, "%s", text);
    return failure_invalid(&r->failure, &kind_tokenrequest, (struct slice){NULL, 0});
}

static void add_about(struct json_doc *d, struct json *own, const char *field, const struct json *object)
{
    struct json *about = json_ensure_object(d, own, field);
    json_set_string(d, about, "name", json_string_at(object, "metadata.name"));
    json_set_string(d, about, "uid", json_string_at(object, "metadata.uid"));
}

/* Binds the token to an object, which must exist. A pod must run as this ServiceAccount. */
static int bind_token(struct api_request *r, const struct json *ref, struct json *own)
{
    struct slice kind = json_string_at(ref, "kind"), name = json_string_at(ref, "name"),
                 uid = json_string_at(ref, "uid");
    const struct kind *k = slice_is(kind, "Pod")      ? &kind_pod
                           : slice_is(kind, "Secret") ? &kind_secret
                           : slice_is(kind, "Node")   ? &kind_node
                                                      : NULL;
    struct slice version = json_string_at(ref, "apiVersion");
    bool core = slice_find(version, '/') == version.size; /* no group before the version */
    if (k == NULL || !core)
        return failure_set(&r->failure, ERR_BAD_REQUEST, "cannot bind token to object of type %s%.*s, Kind=%.*s",
                           core ? "/" : "", SLICE_ARGS(version), SLICE_ARGS(kind));
    const struct json *object = request_find_tree(r, k, r->route.namespace, name);
    if (object == NULL)
        return failure_not_found(&r->failure, k, name);
    if (uid.size > 0 && !slice_equal(uid, json_string_at(object, "metadata.uid")))
        return failure_conflict_with(&r->failure, k, name,
                                     ": the UID in the bound object reference (%.*s) does not match the UID in record. "
                                     "The object might have been deleted and then recreated",
                                     SLICE_ARGS(uid));
    struct slice account = json_string_at(object, "spec.serviceAccountName"),
                 node = json_string_at(object, "spec.nodeName");
    if (k == &kind_pod && !slice_equal(account, r->route.name))
        return failure_set(
            &r->failure, ERR_BAD_REQUEST,
            "cannot bind token for serviceaccount \"%.*s\" to pod running with different serviceaccount name.",
            SLICE_ARGS(r->route.name));
    add_about(r->doc, own, k == &kind_pod ? "pod" : k == &kind_secret ? "secret" : "node", object);
    if (k != &kind_pod || node.size == 0)
        return 0;

    const struct json *host = request_find_tree(r, &kind_node, r->route.namespace, node);
    if (host != NULL)
        add_about(r->doc, own, "node", host);
    else /* policies that confine a pod to its node read this name */
        json_set_string(r->doc, json_ensure_object(r->doc, own, "node"), "name", node);
    return 0;
}

/* Some programs read their pod's token only once. It still ends with its pod, which only this API can check. */
static void extend_pod_token(struct api_request *r, struct json *claims, struct json *own)
{
    const struct json *audiences = json_get(claims, "aud");
    const int64_t from = json_int_at(claims, "iat", 0), until = json_int_at(claims, "exp", 0);
    if (!r->api->extends_tokens || until - from != POD_TOKEN_SECONDS || json_get(own, "pod") == NULL ||
        json_size(authn_common_audiences(r, NULL, audiences)) != json_size(audiences))
        return;

    json_set_int(r->doc, own, "warnafter", until);
    json_set_int(r->doc, claims, "exp", from + EXTENDED_SECONDS);
}

static int claims_make(struct api_request *r, const struct json *o, const struct json *account, struct json *claims)
{
    struct json_doc *d = r->doc;
    struct json *audiences = json_at(o, "spec.audiences");
    int64_t now = clock_wall_ms(&r->api->env->clock) / 1000, seconds = json_int_at(o, "spec.expirationSeconds", 3600);
    char id[UUID_TEXT_SIZE];
    struct buf subject = {0};
    if (seconds < TOKEN_SECONDS_MIN)
        return token_invalid(r, "spec.expirationSeconds", json_at(o, "spec.expirationSeconds"),
                             "may not specify a duration less than 10 minutes");
    if (seconds > TOKEN_SECONDS_MAX)
        return token_invalid(r, "spec.expirationSeconds", json_at(o, "spec.expirationSeconds"),
                             "may not specify a duration larger than 2^32 seconds");
    random_uuid(&r->api->env->random, id);
    json_set(d, claims, "aud",
             json_size(audiences) > 0 ? json_copy(d, audiences) : authn_common_audiences(r, NULL, NULL));
    json_set_int(d, claims, "exp", now + seconds);
    json_set_int(d, claims, "iat", now);
    struct slice issuers = slice_str(r->api->issuer);
    json_set_string(d, claims, "iss", slice_cut(&issuers, ','));
    json_set_str(d, claims, "jti", id);
    struct json *own = json_new_object(d);
    json_set_string(d, own, "namespace", r->route.namespace);
    int code = 0;
    const struct json *ref = json_at(o, "spec.boundObjectRef");
    if (ref != NULL)
        code = bind_token(r, ref, own);
    add_about(d, own, "serviceaccount", account);
    extend_pod_token(r, claims, own);
    json_set(d, claims, "kubernetes.io", own);
    json_set_int(d, claims, "nbf", now);
    buf_printf(&subject, ACCOUNT_PREFIX "%.*s:%.*s", SLICE_ARGS(r->route.namespace), SLICE_ARGS(r->route.name));
    json_set_string(d, claims, "sub", buf_slice(&subject));
    buf_release(&subject);
    return code;
}

/* Later requests with the token carry the same ID, so the audit log shows who obtained it. */
static void log_issue(struct api_request *r, const struct json *claims)
{
    const struct remarks remarks = audit_remarks(r);
    SCOPED(buf_release) struct buf id = {0};
    buf_printf(&id, "JTI=%.*s", SLICE_ARGS(json_string_at(claims, "jti")));
    remark(&remarks, "authentication.kubernetes.io/issued-credential-id", buf_slice(&id));
}

static int token_issue(struct api_request *r, const struct json *account, struct json *o)
{
    struct json *claims = json_new_object(r->doc);
    struct buf text = {0}, token = {0};
    struct err why;
    char until[TIME_TEXT_MAX];
    const struct slice uid = json_string_at(o, "metadata.uid"), own = json_string_at(account, "metadata.uid");
    if (uid.size > 0 && !slice_equal(uid, own))
        return failure_set(
            &r->failure, ERR_CONFLICT,
            "Operation cannot be fulfilled on TokenRequest.authentication.k8s.io \"%.*s\": the UID in the token "
            "request (%.*s) does not match the UID of the service account (%.*s)",
            SLICE_ARGS(r->route.name), SLICE_ARGS(uid), SLICE_ARGS(own));
    int code = claims_make(r, o, account, claims);
    json_print(claims, &text);
    if (code == 0 && jwt_sign(r->api->token_key, buf_slice(&text), &token, &why) != 0)
        code = failure_from(&r->failure, &why);
    if (code == 0) {
        struct json *status = json_ensure_object(r->doc, o, "status");
        const int64_t renew_by_s =
            json_int_at(json_get(claims, "kubernetes.io"), "warnafter", json_int_at(claims, "exp", 0));
        time_format(renew_by_s * 1000000, 0, until);
        json_set_string(r->doc, status, "token", buf_slice(&token));
        json_set_str(r->doc, status, "expirationTimestamp", until);
        json_set(r->doc, json_ensure_object(r->doc, o, "spec"), "audiences",
                 json_copy(r->doc, json_get(claims, "aud")));
        struct json *meta = json_ensure_object(r->doc, o, "metadata");
        time_format(json_int_at(claims, "iat", 0) * 1000000, 0, until);
        json_set_str(r->doc, meta, "creationTimestamp", until);
        log_issue(r, claims);
    }
    buf_release(&text);
    buf_release(&token);
    return code;
}

static void token_admitted(struct api_request *r)
{
    struct json *o = unstored_object(r);
    struct err why;
    struct buf out = {0};
    const struct json *account = request_find_tree(r, &kind_serviceaccount, r->route.namespace, r->route.name);
    int code = account == NULL ? failure_not_found(&r->failure, &kind_serviceaccount, r->route.name)
                               : token_issue(r, account, o);
    if (code == 0 && schema_decode(r->doc, kind_tokenrequest.type, o, NULL, &o, &why) != 0)
        code = decode_failure(&r->failure, &kind_tokenrequest, &why);
    if (code != 0) {
        request_fail(r);
        return;
    }
    json_print(o, &out);
    buf_append_char(&out, '\n');
    request_answer(r, 201, "application/json", buf_slice(&out));
    buf_release(&out);
}

static int check_name(struct api_request *r)
{
    const struct json *given = json_at(unstored_object(r), "metadata.name");
    if (json_string(given).size == 0 || slice_equal(json_string(given), r->route.name))
        return 0;
    check_fail_at(&r->failure.check, "metadata.name", CHECK_INVALID, given,
                  "must match the service account name if specified");
    return failure_invalid(&r->failure, &kind_tokenrequest, r->route.name);
}

/* Webhooks and policies see the request with its defaults. */
static void token_admit(struct api_request *r)
{
    struct json *o = unstored_object(r), *meta = json_ensure_object(r->doc, o, "metadata");
    struct json *spec = json_ensure_object(r->doc, o, "spec");
    json_set_string(r->doc, meta, "name", r->route.name);
    json_set_string(r->doc, meta, "namespace", r->route.namespace);
    if (json_size(json_get(spec, "audiences")) == 0)
        json_set(r->doc, spec, "audiences", authn_common_audiences(r, NULL, NULL));
    schema_default(r->doc, kind_tokenrequest.type, o);
    unstored_admit(r, token_admitted);
}

void token_begin(struct api_request *r)
{
    if (r->api->token_key == NULL) {
        request_fail_with(r, ERR_UNAVAILABLE,
                          "this apiserver cannot issue tokens: it has no --service-account-key-file");
    } else if (unstored_parse(r, &kind_tokenrequest) != 0 || check_name(r) != 0 ||
               node_restriction_token(r, unstored_object(r)) != 0) {
        request_fail(r);
    } else {
        token_admit(r);
    }
}
