/* The admission plugin OwnerReferencesPermissionEnforcement, which is disabled by default. Owners decide when an
 * object is deleted, so changing them requires permission to delete it. Setting blockOwnerDeletion requires
 * permission on the owner's finalizers. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/verbs/admission/admission.h"
#include "apiserver/write/write_parts.h"

static bool may_delete(const struct api_request *r)
{
    const struct kind *k = r->route.kind;
    struct attributes a = {.is_resource = true,
                           .verb = SLICE("delete"),
                           .group = slice_str(k->group),
                           .version = slice_str(k->version),
                           .resource = slice_str(k->plural),
                           .namespace = r->route.namespace,
                           .name = buf_slice(&r->write->name)};
    return authorizer_allows(r->api->authorizer, &r->user, &a, NULL);
}

static const struct kind *kind_of(struct api_request *r, const struct json *owner)
{
    struct slice version = json_string_at(owner, "apiVersion"), group = slice_cut(&version, '/');
    if (version.data == NULL) {
        version = group;
        group = SLICE("");
    }
    for (const struct kind *const *k = definitions_kinds(r->api); *k != NULL; k++)
        if (slice_is(group, (*k)->group) && slice_is(version, (*k)->version) &&
            slice_is(json_string_at(owner, "kind"), (*k)->name))
            return *k;
    definitions_missed(r);
    return NULL;
}

/* Such a user may name an owner whose kind is not served yet, as a restore does. */
static bool may_finalize_anything(const struct api_request *r)
{
    const struct slice any = SLICE("*");
    const struct attributes a = {.is_resource = true,
                                 .verb = SLICE("update"),
                                 .group = any,
                                 .version = any,
                                 .resource = any,
                                 .subresource = SLICE("finalizers"),
                                 .name = any};
    return authorizer_allows(r->api->authorizer, &r->user, &a, NULL);
}

static int check_blocking(struct api_request *r, const struct json *owner)
{
    if (may_finalize_anything(r))
        return 0;

    const struct kind *k = kind_of(r, owner);
    if (k == NULL) {
        struct slice version = json_string_at(owner, "apiVersion"), name = json_string_at(owner, "kind");
        return request_forbid(
            r, buf_slice(&r->write->name),
            "cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion %.*s Kind %.*s: "
            "no matches for kind \"%.*s\" in version \"%.*s\"",
            SLICE_ARGS(version), SLICE_ARGS(name), SLICE_ARGS(name), SLICE_ARGS(version));
    }
    struct attributes a = {.is_resource = true,
                           .verb = SLICE("update"),
                           .group = slice_str(k->group),
                           .version = slice_str(k->version),
                           .resource = slice_str(k->plural),
                           .subresource = SLICE("finalizers"),
                           .namespace = k->namespaced ? r->route.namespace : SLICE(""),
                           .name = json_string_at(owner, "name")};
    return authorizer_allows(r->api->authorizer, &r->user, &a, NULL)
               ? 0
               : request_forbid(r, buf_slice(&r->write->name),
                                "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set "
                                "finalizers on: , <nil>");
}

/* The object was blocking this owner before. */
static bool blocked_before(const struct json *old, const struct json *owner)
{
    struct json_iterator i = json_iterate(json_at(old, "metadata.ownerReferences"));
    while (json_next(&i))
        if (slice_equal(json_string_at(i.value, "uid"), json_string_at(owner, "uid")) &&
            json_bool_at(i.value, "blockOwnerDeletion", false))
            return true;
    return false;
}

int owners_check(struct api_request *r, const struct json *object, const struct json *old)
{
    const struct json *now = json_at(object, "metadata.ownerReferences"),
                      *was = json_at(old, "metadata.ownerReferences");
    struct json_iterator i = json_iterate(now);
    int code = 0;
    if (!admission_plugin_runs(r->api->plugins, "OwnerReferencesPermissionEnforcement") ||
        (json_size(now) == 0 && json_size(was) == 0) || (json_size(now) == json_size(was) && json_equal(now, was)))
        return 0;
    if (old != NULL && !may_delete(r))
        return request_forbid(r, buf_slice(&r->write->name),
                              "cannot set an ownerRef on a resource you can't delete: , <nil>");
    while (code == 0 && json_next(&i))
        if (json_bool_at(i.value, "blockOwnerDeletion", false) && !blocked_before(old, i.value))
            code = check_blocking(r, i.value);
    return code;
}
