/* Builds AdmissionReviews and reads their responses. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/webhook.h"
#include "common/encoding/base64.h"

#define SHOWN_BYTES_MAX 64

/* The webhook lists its versions by preference. */
static bool speaks_beta(const struct webhook_exchange *x)
{
    for (struct json_iterator i = json_iterate(json_get(x->webhook, "admissionReviewVersions")); json_next(&i);)
        if (slice_is(json_string(i.value), "v1") || slice_is(json_string(i.value), "v1beta1"))
            return !slice_is(json_string(i.value), "v1");
    return false;
}

void webhook_question(const struct review *q, const struct kind *as, const struct webhook_exchange *x, struct buf *out)
{
    struct json *review = json_new_object(q->d), *request = json_new_object(q->d), *rest = review_request(q, as);
    const struct json *object = q->object, *old = q->old;
    struct json_iterator i = json_iterate(rest);
    json_set_str(q->d, review, "kind", "AdmissionReview");
    json_set_str(q->d, review, "apiVersion", speaks_beta(x) ? "admission.k8s.io/v1beta1" : "admission.k8s.io/v1");
    json_set_str(q->d, request, "uid", x->uid);
    while (json_next(&i))
        json_set_slice(q->d, request, i.key, json_share(q->d, i.value));
    json_set(q->d, request, "object", object == NULL ? json_new_null(q->d) : json_share(q->d, object));
    json_set(q->d, request, "oldObject", old == NULL ? json_new_null(q->d) : json_share(q->d, old));
    json_set(q->d, review, "request", request);
    json_print(review, out);
}

static int read_patch(struct json_doc *d, struct slice text, const struct json **ret, struct err *reterr)
{
    struct buf plain = {0};
    struct json *operations = NULL;
    int code = base64_decode(text, &plain);
    if (code != 0)
        err_set(reterr, code, "webhook returned a response.patch that is not valid base64");
    else
        code = json_parse(d, buf_slice(&plain), &operations, reterr);
    buf_release(&plain);

    if (code != 0 || json_type(operations) == JSON_NULL) /* Go's nil slice */
        return code;
    if (json_type(operations) != JSON_ARRAY)
        return err_set(reterr, ERR_BAD_REQUEST, "webhook returned a response.patch that is not a list");
    *ret = json_size(operations) == 0 ? NULL : operations;
    return 0;
}

/* For a message, which a webhook must not fill. */
static struct slice shown(const struct json *o, const char *path)
{
    const struct slice text = json_string_at(o, path);
    return text.size == 0 ? SLICE("") : slice_of(text.data, MIN(text.size, (size_t)SHOWN_BYTES_MAX));
}

/* The version v1beta1 demands none of this. */
static int check_v1(const struct json *review, const struct webhook_exchange *x, struct err *reterr)
{
    const struct slice kind = shown(review, "kind"), version = shown(review, "apiVersion"),
                       uid = shown(review, "response.uid"), type = shown(review, "response.patchType");
    const bool has_patch = shown(review, "response.patch").size > 0;
    if (!slice_is(kind, "AdmissionReview") || !slice_is(version, "admission.k8s.io/v1"))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, got %.*s, Kind=%.*s",
                       SLICE_ARGS(version), SLICE_ARGS(kind));
    if (json_type(json_get(review, "response")) == JSON_OBJECT && !slice_is(uid, x->uid))
        return err_set(reterr, ERR_BAD_REQUEST, "expected response.uid=\"%s\", got \"%.*s\"", x->uid, SLICE_ARGS(uid));

    if (has_patch && !x->may_patch)
        return err_set(reterr, ERR_BAD_REQUEST, "validating webhook may not return response.patch");
    if (!has_patch && type.size > 0)
        return err_set(reterr, ERR_BAD_REQUEST, "webhook returned response.patchType but not response.patch");
    if (has_patch && !slice_is(type, "JSONPatch"))
        return err_set(reterr, ERR_BAD_REQUEST, "webhook returned invalid response.patchType of \"%.*s\"",
                       SLICE_ARGS(type));
    return 0;
}

int webhook_response_read(struct json_doc *d, int http_status, struct slice body, const struct webhook_exchange *x,
                          struct webhook_response *ret, struct err *reterr)
{
    struct json *review = NULL;
    if (http_status < 200 || http_status > 206)
        return err_set(reterr, ERR_BAD_REQUEST, "the server responded with status %d", http_status);
    int code = json_parse(d, body, &review, reterr);
    if (code == 0 && !speaks_beta(x))
        code = check_v1(review, x, reterr);
    if (code != 0)
        return code;

    const struct json *response = json_get(review, "response");
    if (json_type(response) != JSON_OBJECT)
        return err_set(reterr, ERR_BAD_REQUEST, "webhook response was absent");
    *ret = (struct webhook_response){.allowed = json_bool_at(response, "allowed", false),
                                     .warnings = json_get(response, "warnings"),
                                     .annotations = json_get(response, "auditAnnotations"),
                                     .status = json_get(response, "status")};

    /* A bad patch must not turn a denial into a failure, which the failurePolicy may ignore. */
    const struct slice patch = json_string_at(response, "patch");
    return ret->allowed && x->may_patch && patch.size > 0 ? read_patch(d, patch, &ret->patch, reterr) : 0;
}

/* The error for the Status of a webhook's denial. */
static int code_of(const struct json *status)
{
    static const int codes[] = {ERR_BAD_REQUEST,    ERR_UNAUTHORIZED, ERR_FORBIDDEN, ERR_NOT_FOUND,   ERR_METHOD,
                                ERR_NOT_ACCEPTABLE, ERR_CONFLICT,     ERR_EXPIRED,   ERR_TOO_LARGE,   ERR_MEDIA_TYPE,
                                ERR_INVALID,        ERR_BUSY,         ERR_INTERNAL,  ERR_UNAVAILABLE, ERR_TIMEOUT};
    const int64_t http = json_int_at(status, "code", 400);
    if (http == 409 && slice_is(json_string_at(status, "reason"), "AlreadyExists")) /* clients retry a conflict */
        return ERR_EXISTS;

    for (size_t i = 0; i < ARRAY_LEN(codes); i++)
        if (err_http(codes[i]) == http)
            return codes[i];
    return http >= 500 ? ERR_INTERNAL : ERR_BAD_REQUEST;
}

/* kubectl prints the causes of an invalid object, and operators read them. */
static void take_details(const struct json *details, const struct kind *k, struct failure *f)
{
    if (json_string_at(details, "kind").size > 0 || json_string_at(details, "name").size > 0)
        failure_about(f, k, json_string_at(details, "name"));
    for (struct json_iterator i = json_iterate(json_get(details, "causes")); json_next(&i);) {
        const struct slice reason = json_string_at(i.value, "reason");
        failure_cause(f, reason.size == 0 ? "" : reason.data, json_string_at(i.value, "message"),
                      json_string_at(i.value, "field"));
    }
}

int webhook_refuses(struct slice name, const struct kind *k, const struct webhook_response *a, struct failure *f)
{
    struct buf text = {0};
    if (f->code != 0) /* another webhook was faster */
        return f->code;

    struct slice why = json_string_at(a->status, "message");
    why = why.size > 0 ? why : json_string_at(a->status, "reason");
    buf_printf(&text, "admission webhook \"%.*s\" denied the request", SLICE_ARGS(name));
    buf_append_str(&text, why.size > 0 ? ": " : " without explanation");
    buf_append_slice(&text, why);

    take_details(json_get(a->status, "details"), k, f);
    const int code = failure_set_text(f, code_of(a->status), buf_slice(&text));
    buf_release(&text);
    return code;
}

int webhook_failed(struct slice name, const char *why, struct failure *f)
{
    return failure_set(f, ERR_INTERNAL, "Internal error occurred: failed calling webhook \"%.*s\": %s",
                       SLICE_ARGS(name), why);
}
