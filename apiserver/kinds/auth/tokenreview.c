/* TokenReview, authentication.k8s.io/v1: answered, never stored. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_token_review_spec[] = {
    {.name = "token", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "The token."},
    {.name = "audiences", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 2, .doc = "Audiences to validate the token for."},
    {.name = NULL},
};
static const struct type type_token_review_spec = {
    .name = "TokenReviewSpec", .doc = "The token to authenticate.", .fields = fields_token_review_spec};

static const struct field fields_token_review_status[] = {
    {.name = "authenticated", .type = FIELD_BOOL, .proto = 1, .doc = "Whether the token is valid."},
    {.name = "user",
     .type = FIELD_OBJECT,
     .object = &type_user_info,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "User that the token identifies."},
    {.name = "error", .type = FIELD_STRING, .proto = 3, .doc = "Why the token could not be checked."},
    {.name = "audiences",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 4,
     .doc = "Requested audiences that the token has."},
    {.name = NULL},
};
static const struct type type_token_review_status = {
    .name = "TokenReviewStatus", .doc = "The authentication result.", .fields = fields_token_review_status};

static const struct field fields_token_review[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_token_review_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_token_review_status, 3),
    {.name = NULL},
};
static const struct type type_token_review = {
    .name = "TokenReview", .doc = "Authenticates a token.", .fields = fields_token_review};

const struct kind kind_tokenreview = {
    .group = "authentication.k8s.io",
    .version = "v1",
    .name = "TokenReview",
    .plural = "tokenreviews",
    .singular = "tokenreview",
    .namespaced = false,
    .verbs = "create",
    .type = &type_token_review,
    .never_stored = true,
    .no_generation = true,
};
