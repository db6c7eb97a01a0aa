/* Signs and verifies the ServiceAccount tokens that are stored in Secrets. */
#include "common/base.h"

#include "apiserver/auth/authn/secret_token.h"
#include "apiserver/request/request.h"
#include "common/encoding/base64.h"
#include "common/crypto/jwt.h"
#include "common/kube/fields.h"

#define TYPE "kubernetes.io/service-account-token"
#define NAME_ANNOTATION "kubernetes.io/service-account.name"
#define UID_ANNOTATION "kubernetes.io/service-account.uid"
#define INVALID_LABEL "kubernetes.io/legacy-token-invalid-since"
#define CLAIM "kubernetes.io/serviceaccount/"

static const struct json *find(struct api_request *r, const struct kind *k, struct slice namespace, struct slice name)
{
    const struct cached *o = request_find(r, k, namespace, name);
    struct json *tree = NULL;
    return o != NULL && !o->deleting && json_parse(r->doc, bytes_slice(o->json), &tree, NULL) == 0 ? tree : NULL;
}

static const struct json *find_account(struct api_request *r, struct slice namespace, struct slice name,
                                       struct slice uid)
{
    const struct json *account = name.size == 0 ? NULL : find(r, &kind_serviceaccount, namespace, name);
    return uid.size > 0 && slice_equal(json_string_at(account, "metadata.uid"), uid) ? account : NULL;
}

bool secret_token_make(struct api_request *r, const struct json *secret, struct buf *ret_token)
{
    const struct json *annotations = json_at(secret, "metadata.annotations");
    struct slice namespace = json_string_at(secret, "metadata.namespace"),
                 name = json_string(json_get(annotations, NAME_ANNOTATION)),
                 uid = json_string(json_get(annotations, UID_ANNOTATION));
    if (r->api->token_key == NULL || !slice_is(json_string_at(secret, "type"), TYPE) ||
        json_string_at(secret, "data.token").size > 0 || find_account(r, namespace, name, uid) == NULL)
        return false;
    struct json *claims = json_new_object(r->doc);
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "system:serviceaccount:%.*s:%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    json_set_str(r->doc, claims, "iss", SECRET_TOKEN_ISSUER);
    json_set_string(r->doc, claims, CLAIM "namespace", namespace);
    json_set_string(r->doc, claims, CLAIM "secret.name", json_string_at(secret, "metadata.name"));
    json_set_string(r->doc, claims, CLAIM "service-account.name", name);
    json_set_string(r->doc, claims, CLAIM "service-account.uid", uid);
    json_set_string(r->doc, claims, "sub", buf_slice(&text));
    buf_reset(&text);
    json_print(claims, &text);
    int code = jwt_sign(r->api->token_key, buf_slice(&text), ret_token, NULL);
    return code == 0;
}

/* A Secret that was re-created under the same name invalidates the old token. */
static bool holds(const struct json *secret, struct slice token)
{
    SCOPED(buf_release) struct buf own = {0};
    return slice_is(json_string_at(secret, "type"), TYPE) &&
           base64_decode(json_string_at(secret, "data.token"), &own) == 0 && slice_equal(buf_slice(&own), token);
}

int secret_token_check(struct api_request *r, struct slice token, const struct json *claims, struct json **ret,
                       struct err *reterr)
{
    struct slice namespace = json_string(json_get(claims, CLAIM "namespace")),
                 secret = json_string(json_get(claims, CLAIM "secret.name")),
                 name = json_string(json_get(claims, CLAIM "service-account.name")),
                 uid = json_string(json_get(claims, CLAIM "service-account.uid"));
    const struct json *stored = find(r, &kind_secret, namespace, secret);
    if (!holds(stored, token))
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: its Secret no longer contains it");
    const struct json *owner = find_account(r, namespace, name, uid);
    if (owner == NULL)
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: its serviceaccount no longer exists");
    if (json_string(json_get(json_at(stored, "metadata.labels"), INVALID_LABEL)).size > 0)
        return err_set(
            reterr, ERR_UNAUTHORIZED,
            "invalid bearer token: it has been marked invalid; use another, or remove the label " INVALID_LABEL
            " from the Secret %.*s/%.*s",
            SLICE_ARGS(namespace), SLICE_ARGS(secret));

    struct json *own = json_new_object(r->doc), *account = json_ensure_object(r->doc, own, "serviceaccount");
    json_set_string(r->doc, own, "namespace", namespace);
    json_set_string(r->doc, account, "name", name);
    json_set_string(r->doc, account, "uid", uid);
    struct json *source = json_ensure_object(r->doc, own, "secret");
    json_set_string(r->doc, source, "name", secret);
    json_set_bool(r->doc, source, "isListed", json_find(json_get(owner, "secrets"), "name", secret) != NULL);
    *ret = own;
    return 0;
}
