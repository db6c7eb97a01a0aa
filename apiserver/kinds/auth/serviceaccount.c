/* ServiceAccount, core/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_service_account[] = {
    OBJECT_ROWS,
    {.name = "secrets",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_object_reference,
     .proto = 2,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .flags = FIELD_REPEATS,
     .doc = "Secrets that its pods may use."},
    {.name = "imagePullSecrets",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_local_object_reference,
     .proto = 3,
     .doc = "Secrets that its pods pull images with."},
    {.name = "automountServiceAccountToken",
     .type = FIELD_BOOL,
     .proto = 4,
     .flags = FIELD_POINTER,
     .doc = "Whether its token is mounted into its pods."},
    {.name = NULL},
};
static const struct type type_service_account = {
    .name = "ServiceAccount", .doc = "An identity with which pods authenticate to the API server.", .fields = fields_service_account};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Secrets", .type = "string", .doc = "Number of Secrets listed."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_int(out, (int64_t)json_size(json_get(o, "secrets")));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

/* Only the name of a secret's reference has a meaning. */
static void complete(struct json_doc *d, struct json *o, const struct json *old, int64_t now_us)
{
    (void)d, (void)old, (void)now_us;
    for (struct json_iterator secret = json_iterate(json_get(o, "secrets")); json_next(&secret);)
        for (struct json_iterator i = json_iterate(secret.value); json_next(&i);)
            if (!slice_is(i.key, "name"))
                json_iterator_remove(&i);
}

static const char *const short_names[] = {"sa", NULL};
static const struct subresource subresources[] = {
    {"token", "authentication.k8s.io", "v1", "TokenRequest", "create", CONNECTS_NOT},
    {.name = NULL},
};
const struct kind kind_serviceaccount = {
    .group = "",
    .version = "v1",
    .name = "ServiceAccount",
    .plural = "serviceaccounts",
    .singular = "serviceaccount",
    .short_names = short_names,
    .namespaced = true,
    .storage_prefix = "serviceaccounts",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_service_account,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .no_generation = true,
    .delete_answers_object = true,
    .complete = complete,
};
