/* Parses an AuthorizationConfiguration file. */
#include "common/base.h"

#include "apiserver/auth/authorization_config.h"
#include "apiserver/auth/authz/access_webhook.h"
#include "apiserver/auth/authz/modes.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"
#include "common/kube/names.h"

#include <ctype.h>

#define CONDITIONS_MAX 64

/* InClusterConfig needs a pod's ServiceAccount, which kube-apiserver does not use either. */
static const struct config_field connection_fields[] = {
    {.name = "type", .required = true, .values = "KubeConfigFile"}, {.name = "kubeConfigFile", .required = true}, {0}};
static const struct config_field condition_fields[] = {{.name = "expression", .required = true}, {0}};
static const struct config_field webhook_fields[] = {
    {.name = "timeout", .type = CONFIG_DURATION, .required = true},
    {.name = "authorizedTTL", .type = CONFIG_DURATION},
    {.name = "unauthorizedTTL", .type = CONFIG_DURATION},
    {.name = "cacheAuthorizedRequests", .type = CONFIG_BOOL},
    {.name = "cacheUnauthorizedRequests", .type = CONFIG_BOOL},
    {.name = "subjectAccessReviewVersion", .required = true, .values = "v1, v1beta1"},
    {.name = "matchConditionSubjectAccessReviewVersion", .values = "v1"},
    {.name = "failurePolicy", .required = true, .values = "NoOpinion, Deny"},
    {.name = "connectionInfo", .type = CONFIG_OBJECT, .required = true, .fields = connection_fields},
    {.name = "matchConditions", .type = CONFIG_OBJECTS, .fields = condition_fields},
    {0},
};
static const struct config_field authorizer_fields[] = {
    {.name = "type", .required = true, .values = "Node, RBAC, Webhook, AlwaysAllow, AlwaysDeny"},
    {.name = "name", .required = true},
    {.name = "webhook", .type = CONFIG_OBJECT, .fields = webhook_fields},
    {0},
};
static const struct config_field root_fields[] = {
    {.name = "authorizers", .type = CONFIG_OBJECTS, .required = true, .fields = authorizer_fields}, {0}};
static const struct config_kind file_kind = {"AuthorizationConfiguration", CONFIG_VERSIONS, root_fields};

static int take_conditions(struct access_webhook *to, const struct json *webhook, struct err *reterr)
{
    const struct json *conditions = json_get(webhook, "matchConditions");
    int code = 0;
    if (json_size(conditions) > CONDITIONS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "matchConditions: must have at most %d items", CONDITIONS_MAX);
    if (json_size(conditions) > 0 && json_string_at(webhook, "matchConditionSubjectAccessReviewVersion").size == 0)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "matchConditionSubjectAccessReviewVersion: required if match conditions are specified");
    for (struct json_iterator i = json_iterate(conditions); code == 0 && json_next(&i);) {
        code = cel_configured_add(&to->conditions, &access_condition, json_string_at(i.value, "expression"), SLICE(""),
                                  reterr);
        if (code != 0)
            (void)err_wrap(reterr, code, "matchConditions[%zu].expression", i.position - 1); /* the same code */
    }
    return code;
}

static int take_webhook(struct access_webhook *to, const struct json *webhook, struct err *reterr)
{
    const char *kubeconfig = json_string_at(webhook, "connectionInfo.kubeConfigFile").data;
    to->version = json_string_at(webhook, "subjectAccessReviewVersion").data;
    to->denies_on_error = slice_is(json_string_at(webhook, "failurePolicy"), "Deny");
    to->timeout_ms = config_ms(json_get(webhook, "timeout"), 0);
    if (json_bool_at(webhook, "cacheAuthorizedRequests", true))
        to->authorized_ms = config_ms(json_get(webhook, "authorizedTTL"), ACCESS_AUTHORIZED_MS);
    if (json_bool_at(webhook, "cacheUnauthorizedRequests", true))
        to->unauthorized_ms = config_ms(json_get(webhook, "unauthorizedTTL"), ACCESS_UNAUTHORIZED_MS);
    if (to->timeout_ms == 0 || to->timeout_ms > WEBHOOK_CALL_MS)
        return err_set(reterr, ERR_BAD_REQUEST, "timeout: must be > 0s and <= 30s");
    int code = take_conditions(to, webhook, reterr);
    if (code != 0)
        return code;
    code = kubeconfig[0] == '/' ? endpoint_read(kubeconfig, &to->endpoint, reterr)
                                : err_set(reterr, ERR_BAD_REQUEST, "must be an absolute path");
    return code == 0 ? 0 : err_wrap(reterr, code, "connectionInfo.kubeConfigFile");
}

static int check_plain_name(struct slice type, struct slice name, struct err *reterr)
{
    SCOPED_TEXT char *expected = mem_slice_dup(type);
    for (char *c = expected; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return slice_is(name, expected)
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST, "name: expected name %s for authorizer %s instead of %s", expected,
                         type.data, name.data);
}

static int take_authorizer(struct modes *m, const struct json *all, const struct json *one, struct err *reterr)
{
    const struct slice type = json_string_at(one, "type"), name = json_string_at(one, "name");
    const struct json *webhook = json_get(one, "webhook");
    if (slice_is(type, "Webhook") != (webhook != NULL))
        return err_set(reterr, ERR_BAD_REQUEST, "webhook: %s when type=Webhook",
                       webhook == NULL ? "required" : "may only be specified");
    if (json_find(all, "name", name) != one)
        return err_set(reterr, ERR_BAD_REQUEST, "name: Duplicate value: \"%s\"", name.data);
    struct mode *mode = modes_add(m, type);
    ASSERT(mode != NULL); /* the type and the number of authorizers were checked */
    if (webhook == NULL)
        return check_plain_name(type, name, reterr);
    if (name_check_subdomain(name, reterr) != 0) {
        (void)err_wrap(reterr, ERR_BAD_REQUEST, "name"); /* the code is replaced */
        return ERR_BAD_REQUEST;
    }
    mode->webhook->name = name.data;
    return config_inside(reterr, take_webhook(mode->webhook, webhook, reterr), "webhook");
}

static int take(struct modes *m, struct json *root, struct err *reterr)
{
    int code = config_file_check(&file_kind, root, reterr);
    const struct json *all = json_get(root, "authorizers");
    if (code == 0 && json_size(all) > AUTHZ_MODES_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "authorizers: must have at most %d items", AUTHZ_MODES_MAX);
    for (struct json_iterator i = json_iterate(all); code == 0 && json_next(&i);)
        code = config_inside(reterr, take_authorizer(m, all, i.value, reterr), "authorizers[%zu]", i.position - 1);
    return code;
}

int authorization_config_read(const char *file, struct modes *ret, struct err *reterr)
{
    struct modes m = {.doc = json_doc_new()};
    struct json *root = NULL;
    int code = config_file_read(m.doc, file, &root, reterr);
    if (code == 0 && (code = take(&m, root, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", file); /* the code stays */
    if (code == 0)
        *ret = m;
    else
        modes_release(&m);
    return code;
}
