/* TokenRequest, authentication.k8s.io/v1: answered, never stored. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_bound_object_reference[] = {
    {.name = "kind", .type = FIELD_STRING, .proto = 1, .doc = "Kind of the object: Pod, Secret or Node."},
    {.name = "apiVersion", .type = FIELD_STRING, .proto = 2, .doc = "Group and version of the object."},
    {.name = "name", .type = FIELD_STRING, .proto = 3, .doc = "Name of the object."},
    {.name = "uid", .type = FIELD_STRING, .proto = 4, .doc = "UID of the object."},
    {.name = NULL},
};
static const struct type type_bound_object_reference = {.name = "BoundObjectReference",
                                                        .doc = "Object that the token is bound to.",
                                                        .fields = fields_bound_object_reference};

static const struct field fields_token_request_spec[] = {
    {.name = "audiences",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .flags = FIELD_OPTIONAL | FIELD_ZERO,
     .doc = "Intended audiences of the token."},
    {.name = "boundObjectRef",
     .type = FIELD_OBJECT,
     .object = &type_bound_object_reference,
     .proto = 3,
     .doc = "Object that the token is bound to."},
    {.name = "expirationSeconds",
     .type = FIELD_INT64,
     .proto = 4,
     .flags = FIELD_POINTER,
     .fallback = "3600",
     .doc = "Requested validity in seconds."},
    {.name = "attestations",
     .type = FIELD_RAW,
     .shape = FIELD_MAP,
     .proto = 5,
     .since = SINCE_DISABLED,
     .doc = "Claims that the token attests. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_token_request_spec = {
    .name = "TokenRequestSpec", .doc = "Parameters of the requested token.", .fields = fields_token_request_spec};

static const struct field fields_token_request_status[] = {
    {.name = "token", .type = FIELD_STRING, .proto = 1, .flags = FIELD_OPTIONAL | FIELD_ZERO, .doc = "The token itself."},
    {.name = "expirationTimestamp",
     .type = FIELD_TIME,
     .proto = 2,
     .flags = FIELD_OPTIONAL | FIELD_ALWAYS | FIELD_ZERO,
     .doc = "When the token expires."},
    {.name = NULL},
};
static const struct type type_token_request_status = {
    .name = "TokenRequestStatus", .doc = "The token.", .fields = fields_token_request_status};

static const struct field fields_token_request[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_token_request_spec, FIELD_ALWAYS),
    STATUS_ROW(type_token_request_status, 3),
    {.name = NULL},
};
static const struct type type_token_request = {
    .name = "TokenRequest", .doc = "Requests a ServiceAccount token.", .fields = fields_token_request};

const struct kind kind_tokenrequest = {
    .group = "authentication.k8s.io",
    .version = "v1",
    .name = "TokenRequest",
    .plural = "",
    .singular = "",
    .namespaced = true,
    .verbs = "create",
    .type = &type_token_request,
    .never_stored = true,
    .no_generation = true,
};
