/* Builds ConversionReviews and validates their responses. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/convert.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/conversion.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/shared/types.h"
#include "common/encoding/json.h"

#define REVIEW_VERSION "apiextensions.k8s.io/v1"
#define BETA_MARK "onlyV1beta1" /* our own member of the copied clientConfig */
#define SHOWN_MAX 100           /* bytes of a webhook's text that an error quotes */
#define SHOWN(s) (int)MIN((s).size, (size_t)SHOWN_MAX), (s).size == 0 ? "" : (s).data

struct json *conversion_client(struct json_doc *d, const struct json *webhook)
{
    const struct json *versions = json_get(webhook, "conversionReviewVersions");
    struct json *client = json_copy(d, json_get(webhook, "clientConfig"));
    if (client != NULL && json_has(versions, "v1beta1") && !json_has(versions, "v1"))
        json_set_bool(d, client, BETA_MARK, true);
    return client;
}

static bool speaks_beta(const struct kind *k) { return json_bool_at(k->webhook, BETA_MARK, false); }

void conversion_question(const struct kind *to, const char *uid, const struct slice *objects, size_t n, struct buf *out)
{
    char version[API_VERSION_MAX];
    buf_printf(out,
               "{\"kind\":\"ConversionReview\",\"apiVersion\":\"" REVIEW_VERSION "%s\",\"request\":{\"uid\":\"%s\","
               "\"desiredAPIVersion\":\"%s\",\"objects\":[",
               speaks_beta(to) ? "beta1" : "", uid, kinds_api_version(to, version));
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            buf_append_char(out, ',');
        buf_append_slice(out, objects[i]);
    }
    buf_append_str(out, "]}}");
}

int conversion_failed(const struct kind *from, const char *why, struct err *reterr)
{
    return err_set(reterr, ERR_UNEXPLAINED, "conversion webhook for %s/%s, Kind=%s failed: %s", from->group,
                   from->version, from->name, why);
}

/* The list of converted objects, or NULL with the error set. A response in v1beta1 need not repeat the kind and the UID. */
static const struct json *read_response(const struct json *review, const char *uid, bool beta, struct err *why)
{
    const struct json *response = json_get(review, "response"), *result = json_get(response, "result");
    struct slice kind = json_string_at(review, "kind"), version = json_string_at(review, "apiVersion"),
                 back = json_string_at(response, "uid"), status = json_string_at(result, "status"),
                 message = json_string_at(result, "message");
    if (!beta && (!slice_is(kind, "ConversionReview") || !slice_is(version, REVIEW_VERSION)))
        err_set(why, ERR_UNEXPLAINED,
                "expected webhook response of " REVIEW_VERSION ", Kind=ConversionReview, got %.*s, Kind=%.*s",
                SHOWN(version), SHOWN(kind));
    else if (json_type(response) != JSON_OBJECT)
        err_set(why, ERR_UNEXPLAINED, "no response provided");
    else if (!beta && !slice_is(back, uid))
        err_set(why, ERR_UNEXPLAINED, "expected response.uid=\"%s\", got \"%.*s\"", uid, SHOWN(back));
    else if (!slice_is(status, "Success") && message.size > 0)
        err_set(why, ERR_UNEXPLAINED, "%.*s", (int)MIN(message.size, (size_t)300), message.data);
    else if (!slice_is(status, "Success"))
        err_set(why, ERR_UNEXPLAINED, "response.result.status was '%.*s', not 'Success'", SHOWN(status));
    else
        return response;
    return NULL;
}

static int check_same(const struct json *in, const struct json *out, struct err *why)
{
    static const char *const paths[][2] = {
        {"kind", "kind"}, {"metadata.name", "name"}, {"metadata.namespace", "namespace"}, {"metadata.uid", "UID"}};
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        struct slice a = json_string_at(in, paths[i][0]), b = json_string_at(out, paths[i][0]);
        if (a.size != b.size || (a.size > 0 && !slice_equal(a, b)))
            return err_set(why, ERR_UNEXPLAINED, "must have the same %s: %.*s != %.*s", paths[i][1], SHOWN(a),
                           SHOWN(b));
    }
    return 0;
}

static bool are_texts(const struct json *map)
{
    struct json_iterator i = json_iterate(map);
    bool good = map == NULL || json_type(map) == JSON_OBJECT || json_type(map) == JSON_NULL;
    while (good && json_next(&i))
        good = json_type(i.value) == JSON_STRING;
    return good;
}

struct text_map {
    const char *name;
    void (*check)(struct check *c, const struct json *v);
};

/* Nothing validates the object again before it is stored. */
static int check_changed(const struct text_map *m, const struct json *map, const struct json *before, struct err *why)
{
    struct check c = {.count = 0};
    if (!are_texts(map))
        return err_set(why, ERR_UNEXPLAINED, "metadata.%s: must be a map of strings", m->name);
    if (json_size(map) > 0 && !json_equal(map, before))
        m->check(&c, map);
    const int code = c.count == 0 ? 0 : err_set(why, ERR_UNEXPLAINED, "metadata.%s: %s", m->name, c.errors[0].body);
    check_clear(&c);
    return code;
}

static int keep_metadata(struct json_doc *d, const struct json *in, struct json *out, struct err *why)
{
    static const struct text_map theirs[] = {{"labels", check_labels}, {"annotations", check_annotations}};
    struct json *kept = json_copy(d, json_get(in, "metadata"));
    if (json_type(kept) != JSON_OBJECT) /* an apply that removes all of it leaves null */
        kept = json_new_object(d);
    for (size_t i = 0; i < ARRAY_LEN(theirs); i++) {
        const struct json *map = json_get(json_get(out, "metadata"), theirs[i].name);
        const int code = check_changed(&theirs[i], map, json_get(kept, theirs[i].name), why);
        if (code != 0)
            return code;
        (void)json_remove(kept, theirs[i].name); /* it may have none */
        if (json_size(map) > 0)
            json_set(d, kept, theirs[i].name, json_copy(d, map));
    }
    json_set(d, out, "metadata", kept);
    return 0;
}

/* Validates one converted object and prints it in canonical form. */
static int take(const struct kind *to, struct json_doc *d, struct slice object, const struct json *converted,
                struct buf *ret, struct err *why)
{
    char version[API_VERSION_MAX];
    struct json *in = NULL, *out = json_copy(d, converted), *made = NULL;
    struct slice got = json_string_at(converted, "apiVersion");
    int code = json_parse(d, object, &in, why);
    if (code == 0 && !slice_is(got, kinds_api_version(to, version)))
        code = err_set(why, ERR_UNEXPLAINED, "invalid groupVersion (expected %s, received %.*s)", version, SHOWN(got));
    if (code == 0)
        code = check_same(in, out, why);
    if (code == 0)
        code = keep_metadata(d, in, out, why);
    if (code == 0)
        code = convert_prune(to, d, out, &made, why);
    if (code == 0)
        json_print(made, ret);
    return code;
}

int conversion_response(const struct kind *from, const struct kind *to, const char *uid, const struct slice *objects,
                        size_t n, int http_status, struct slice body, struct buf *ret, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *review = NULL;
    const struct json *response = NULL;
    struct err why;
    int code = 0;
    if (http_status < 200 || http_status > 206)
        err_set(&why, ERR_UNEXPLAINED, "the server responded with status %d", http_status);
    else if (json_parse(d, body, &review, &why) == 0)
        response = read_response(review, uid, speaks_beta(to), &why);
    const struct json *list = json_get(response, "convertedObjects");
    if (response == NULL)
        code = conversion_failed(from, why.message, reterr);
    else if (json_size(list) != n)
        code =
            err_set(reterr, ERR_UNEXPLAINED, "conversion webhook for %s/%s, Kind=%s returned %zu objects, expected %zu",
                    from->group, from->version, from->name, json_size(list), n);
    struct json_iterator i = json_iterate(list);
    for (size_t at = 0; code == 0 && json_next(&i); at++)
        if (take(to, d, objects[at], i.value, &ret[at], &why) != 0)
            code = err_set(reterr, ERR_UNEXPLAINED,
                           "conversion webhook for %s/%s, Kind=%s returned invalid converted object at index %zu: %s",
                           from->group, from->version, from->name, at, why.message);
    return code;
}
