/* ValidatingWebhookConfiguration, admissionregistration.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/kinds/extension/webhook_rows.h"

static const struct field fields_validating_webhook[] = {
    WEBHOOK_ROWS,
    WEBHOOK_CHOICE_ROWS(10, 11),
    {.name = NULL},
};
static const struct type type_validating_webhook = {
    .name = "ValidatingWebhook",
    .doc = "An admission webhook that may reject objects.",
    .fields = fields_validating_webhook,
};

static const struct field fields_validating_webhook_configuration[] = {
    OBJECT_ROWS,
    {.name = "webhooks",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_validating_webhook,
     .proto = 2,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "The webhooks, all of which must admit the request."},
    {.name = NULL},
};
static const struct type type_validating_webhook_configuration = {
    .name = "ValidatingWebhookConfiguration",
    .doc = "Admission webhooks that may reject objects.",
    .fields = fields_validating_webhook_configuration,
};

const struct kind kind_validatingwebhookconfiguration = {
    .group = "admissionregistration.k8s.io",
    .version = "v1",
    .name = "ValidatingWebhookConfiguration",
    .plural = "validatingwebhookconfigurations",
    .singular = "validatingwebhookconfiguration",
    .categories = api_extensions,
    .storage_prefix = "validatingwebhookconfigurations",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_validating_webhook_configuration,
    .columns = webhook_columns,
    .row = webhook_row,
    .update_needs_version = true,
};
