/* Builds AdmissionReviews and reads their responses. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/webhook.h"
#include "common/encoding/base64.h"

void webhook_question(const struct review *q, const struct kind *as, const char *uid, struct buf *out)
{
    struct json *review = json_new_object(q->d), *request = json_new_object(q->d), *rest = review_request(q, as);
    const struct json *object = q->object, *old = q->old;
    struct json_iterator i = json_iterate(rest);
    json_set_str(q->d, review, "kind", "AdmissionReview");
    json_set_str(q->d, review, "apiVersion", "admission.k8s.io/v1");
    json_set_str(q->d, request, "uid", uid);
    while (json_next(&i))
        json_set_slice(q->d, request, i.key, json_share(q->d, i.value));
    json_set(q->d, request, "object", object == NULL ? json_new_null(q->d) : json_share(q->d, object));
    json_set(q->d, request, "oldObject", old == NULL ? json_new_null(q->d) : json_share(q->d, old));
    json_set(q->d, review, "request", request);
    json_print(review, out);
}

static int read_patch(struct json_doc *d, const struct json *response, const struct json **ret, struct err *reterr)
{
    struct slice text = json_string_at(response, "patch"), type = json_string_at(response, "patchType");
    struct buf plain = {0};
    struct json *operations = NULL;
    if (text.size == 0)
        return type.size == 0
                   ? 0
                   : err_set(reterr, ERR_BAD_REQUEST, "webhook returned response.patchType but not response.patch");
    if (!slice_is(type, "JSONPatch"))
        return err_set(reterr, ERR_BAD_REQUEST, "webhook returned invalid response.patchType of \"%.*s\"",
                       (int)MIN(type.size, (size_t)64), type.size == 0 ? "" : type.data);
    int code = base64_decode(text, &plain);
    if (code != 0)
        err_set(reterr, code, "webhook returned a response.patch that is not valid base64");
    else
        code = json_parse(d, buf_slice(&plain), &operations, reterr);
    buf_release(&plain);
    const bool none = json_type(operations) == JSON_NULL || /* Go's nil slice */
                      (json_type(operations) == JSON_ARRAY && json_size(operations) == 0);
    *ret = none ? NULL : operations;
    return code;
}

int webhook_response_read(struct json_doc *d, int http_status, struct slice body, const char *uid,
                          struct webhook_response *ret, struct err *reterr)
{
    struct json *review = NULL;
    struct webhook_response a = {.allowed = false};
    if (http_status != 200)
        return err_set(reterr, ERR_BAD_REQUEST, "the server responded with status %d", http_status);
    int code = json_parse(d, body, &review, reterr);
    if (code != 0)
        return code;
    const struct json *response = json_get(review, "response");
    struct slice kind = json_string_at(review, "kind"), version = json_string_at(review, "apiVersion");
    if (!slice_is(kind, "AdmissionReview") || !slice_is(version, "admission.k8s.io/v1"))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, got %.*s, Kind=%.*s",
                       (int)MIN(version.size, (size_t)64), version.size == 0 ? "" : version.data,
                       (int)MIN(kind.size, (size_t)64), kind.size == 0 ? "" : kind.data);
    if (json_type(response) != JSON_OBJECT)
        return err_set(reterr, ERR_BAD_REQUEST, "webhook response was absent");
    if (!slice_is(json_string_at(response, "uid"), uid))
        return err_set(reterr, ERR_BAD_REQUEST, "expected response.uid=\"%s\", got \"%.*s\"", uid,
                       (int)MIN(json_string_at(response, "uid").size, (size_t)64),
                       json_string_at(response, "uid").size == 0 ? "" : json_string_at(response, "uid").data);
    a.allowed = json_bool_at(response, "allowed", false);
    a.warnings = json_get(response, "warnings");
    a.annotations = json_get(response, "auditAnnotations");
    a.status = json_get(response, "status");
    code = read_patch(d, response, &a.patch, reterr);
    if (code == 0)
        *ret = a;
    return code;
}

/* The error for the status code of a webhook's denial, if that is an error code. */
static int code_of(int64_t http)
{
    static const int codes[] = {ERR_BAD_REQUEST, ERR_UNAUTHORIZED, ERR_FORBIDDEN, ERR_NOT_FOUND, ERR_CONFLICT,
                                ERR_TOO_LARGE,   ERR_INVALID,      ERR_BUSY,      ERR_INTERNAL,  ERR_UNAVAILABLE};
    for (size_t i = 0; i < ARRAY_LEN(codes); i++)
        if (err_http(codes[i]) == http)
            return codes[i];
    return http >= 500 ? ERR_INTERNAL : ERR_BAD_REQUEST;
}

int webhook_refuses(struct slice name, const struct webhook_response *a, struct failure *f)
{
    struct buf text = {0};
    struct slice why = json_string_at(a->status, "message");
    why = why.size > 0 ? why : json_string_at(a->status, "reason");
    buf_printf(&text, "admission webhook \"%.*s\" denied the request", SLICE_ARGS(name));
    buf_append_str(&text, why.size > 0 ? ": " : " without explanation");
    buf_append_slice(&text, why);
    int code = failure_set_text(f, code_of(json_int_at(a->status, "code", 400)), buf_slice(&text));
    buf_release(&text);
    return code;
}

int webhook_failed(struct slice name, const char *why, struct failure *f)
{
    return failure_set(f, ERR_INTERNAL, "Internal error occurred: failed calling webhook \"%.*s\": %s",
                       SLICE_ARGS(name), why);
}
