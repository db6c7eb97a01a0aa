/* The requests of the task that keeps the manifests applied. */
#include "common/base.h"
#include "tools/keelson/manifests/objects.h"

#include "common/kube/path.h"
#include "common/mem.h"
#include "tools/keelson/api/discovery.h"
#include "tools/keelson/manifests/documents.h"

#define ESTABLISHED_MS 10000

/* Keeps only the server's message of a refusal, because the caller names the object. */
static int result_of(struct objects *o, int status, const struct json *response, struct err *why)
{
    const struct slice message = json_string_at(response, "message");
    o->is_down |= status < 0;
    if (status >= 300 && message.size > 0)
        return err_set(why, ERR_BAD_REQUEST, "%.*s", SLICE_ARGS(message));
    return api_result(status, why);
}

/* ERR_NOT_FOUND: the kind is not served. */
static int find_path(struct objects *o, const struct json *reference, bool in_any_version, struct buf *out,
                     struct err *reterr)
{
    if (o->is_down)
        return err_set(reterr, ERR_UNAVAILABLE, "the API does not respond");

    const struct slice version = json_string_at(reference, "apiVersion"), kind = json_string_at(reference, "kind");
    struct discovery discovery = {.api = o->api, .d = o->d, .responses = o->discovered};
    const struct json *resource;
    const int rv = in_any_version ? discovery_find_in_group(&discovery, version, "kind", kind, &resource, reterr)
                                  : discovery_find(&discovery, version, "kind", kind, &resource, reterr);
    o->is_down |= discovery.status < 0;
    if (rv != 0)
        return rv;

    const bool is_namespaced = json_bool_at(resource, "namespaced", false);
    discovery_path(json_string_at(resource, "groupVersion"), json_string_at(resource, "name"),
                   is_namespaced ? json_string_at(reference, "namespace") : SLICE(""), out);
    kube_path_append(out, "/%.*s", SLICE_ARGS(json_string_at(reference, "name")));
    return 0;
}

static bool is_established(const struct json *crd)
{
    return slice_is(json_string_at(condition_of(crd, "Established"), "status"), "True");
}

#define AS_MANAGER "?fieldManager=" OBJECTS_MANAGER "&fieldValidation=Strict"

static int patch_or_create(struct api *a, const char *path, const struct json *object, struct json_doc *d,
                           struct json **ret, struct err *why)
{
    SCOPED_TEXT char *item = mem_printf("%s" AS_MANAGER, path);
    SCOPED_TEXT char *collection = mem_printf("%.*s" AS_MANAGER, (int)(strrchr(path, '/') - path), path);

    int status = api_request(a, "PATCH", item, object, d, ret, why);
    if (status == 404)
        status = api_request(a, "POST", collection, object, d, ret, why);

    return status;
}

/* kubectl's own apply takes a repeated variable or port, and the server's does not. */
static bool refuses_repetition(int status, const struct json *response)
{
    const struct slice message = json_string_at(response, "message");
    return status >= 300 && message.size > 0 && strstr(message.data, "duplicate entries for key") != NULL;
}

static struct slice namespace_of(const struct json *object)
{
    const struct slice namespace = json_string_at(object, "metadata.namespace");
    return namespace.size > 0 ? namespace : SLICE("default");
}

int objects_namespace_uid(struct objects *o, const struct json *object, struct buf *out, struct err *reterr)
{
    if (o->is_down)
        return err_set(reterr, ERR_UNAVAILABLE, "the API does not respond");

    struct json *response = NULL;
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%.*s", SLICE_ARGS(namespace_of(object)));
    const int status = api_request(o->api, "GET", path, NULL, o->d, &response, reterr);

    buf_append_slice(out, json_string_at(response, "metadata.uid"));
    return result_of(o, status, response, reterr);
}

int objects_apply(struct objects *o, const struct json *object, struct json *reference, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *response = NULL;
    SCOPED(buf_release) struct buf path = {0};
    json_set_string(o->d, reference, "apiVersion", json_string_at(object, "apiVersion"));
    json_set_string(o->d, reference, "kind", json_string_at(object, "kind"));
    json_set_string(o->d, reference, "namespace", namespace_of(object));
    json_set_string(o->d, reference, "name", json_string_at(object, "metadata.name"));
    int rv = find_path(o, reference, false, &path, reterr);
    if (rv == 0) {
        int status = api_apply(o->api, path.data, OBJECTS_MANAGER, object, d, &response, reterr);
        if (refuses_repetition(status, response))
            status = patch_or_create(o->api, path.data, object, d, &response, reterr);
        rv = result_of(o, status, response, reterr);
    }
    if (rv == 0)
        json_set_string(o->d, reference, "uid", json_string_at(response, "metadata.uid"));
    if (rv == 0 && documents_is_crd(object) && !is_established(response) &&
        (rv = api_await(o->api, path.data, is_established, ESTABLISHED_MS, d, &response, reterr)) != 0)
        (void)err_wrap(reterr, rv, "it is not Established");
    return rv;
}

int objects_exist(struct objects *o, const struct json *reference, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *response = NULL;
    SCOPED(buf_release) struct buf path = {0};
    int rv = find_path(o, reference, true, &path, reterr);
    if (rv == 0) {
        const int status = api_request(o->api, "GET", path.data, NULL, d, &response, reterr);
        rv = status == 404 ? ERR_NOT_FOUND : result_of(o, status, response, reterr);
    }

    const bool exists = rv == 0 && json_same(json_at(response, "metadata.uid"), json_get(reference, "uid"));
    return rv == 0 || rv == ERR_NOT_FOUND ? exists : rv;
}

int objects_delete(struct objects *o, const struct json *reference, struct err *reterr)
{
    struct json *applied = json_new_object(o->d), *response;
    json_set_string(o->d, json_ensure_object(o->d, applied, "metadata"), "uid", json_string_at(reference, "uid"));
    const struct api_deletion evidence = {applied, .exception = "the files were judged, not the object's content"};

    SCOPED(buf_release) struct buf path = {0};
    int rv = find_path(o, reference, true, &path, reterr);
    if (rv == 0) {
        const int status = api_delete(o->api, path.data, evidence, o->d, &response, reterr);
        rv = status == 404 || status == 409 ? ERR_NOT_FOUND : result_of(o, status, response, reterr);
    }
    if (rv == ERR_NOT_FOUND)
        return 0;
    return rv == 0 ? 1 : rv;
}
