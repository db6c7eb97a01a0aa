/* What the kinds of admissionregistration.k8s.io share: rules, match conditions, clients of webhooks. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/shared/types.h"

#define MATCH_CONDITIONS_MAX 64

static const char *const operations[] = {"*", "CONNECT", "CREATE", "DELETE", "UPDATE", NULL};
static const char *const scopes[] = {"*", "Cluster", "Namespaced", NULL};
const char *const match_policies[] = {"Equivalent", "Exact", NULL};
const char *const side_effects[] = {"None", "NoneOnDryRun", NULL};

static void check_operations(struct check *c, const struct json *v);
static void check_groups(struct check *c, const struct json *v);
static void check_versions(struct check *c, const struct json *v);
static void check_rule_resources(struct check *c, const struct json *v);
static void check_client_config(struct check *c, const struct json *v);
static void check_rule(struct check *c, const struct json *v);
static void check_expression(struct check *c, const struct json *v);

const struct field fields_webhook_service[] = {
    {.name = "namespace",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .doc = "Namespace of the Service."},
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .doc = "Name of the Service."},
    {.name = "path", .type = FIELD_STRING, .proto = 3, .flags = FIELD_POINTER, .doc = "URL path of the requests."},
    {.name = "port",
     .type = FIELD_INT32,
     .proto = 4,
     .flags = FIELD_POINTER,
     .fallback = "443",
     .doc = "Port of the Service, 443 by default."},
    {.name = NULL},
};
static const struct type type_service_reference = {
    .name = "ServiceReference",
    .doc = "A Service that serves a webhook.",
    .fields = fields_webhook_service,
    .check = check_webhook_service,
};

static const struct field fields_webhook_client_config[] = {
    {.name = "service",
     .type = FIELD_OBJECT,
     .object = &type_service_reference,
     .proto = 1,
     .doc = "A Service in the cluster. Excludes `url`."},
    {.name = "caBundle",
     .type = FIELD_BYTES,
     .proto = 2,
     .doc = "CA certificates in PEM that verify the webhook."},
    {.name = "url",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .check = check_webhook_url,
     .doc = "URL, https://host[:port]/path. Excludes `service`."},
    {.name = NULL},
};
const struct type type_webhook_client_config = {
    .name = "WebhookClientConfig",
    .doc = "How to connect to a webhook: by URL or Service.",
    .fields = fields_webhook_client_config,
    .check = check_client_config,
};

static const struct field fields_match_condition[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_qualified,
     .doc = "Name of the condition, unique within its list."},
    {.name = "expression",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "CEL expression that yields true or false."},
    {.name = NULL},
};
const struct type type_match_condition = {
    .name = "MatchCondition",
    .doc = "A condition that a request must meet.",
    .fields = fields_match_condition,
    .check = check_expression,
};

static const struct field fields_rule[] = {
    {.name = "apiGroups",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .check = check_groups,
     .doc = "Groups of the resources; '*' for all."},
    {.name = "apiVersions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .check = check_versions,
     .doc = "Versions of the groups; '*' for all."},
    {.name = "resources",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .check = check_rule_resources,
     .doc = "Names of the resources, with '/' and a name for subresources; '*' for all."},
    {.name = "scope",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .fallback = "\"*\"",
     .one_of = scopes,
     .doc = "Cluster, Namespaced, or '*' for both."},
    {.name = NULL},
};
static const struct type type_rule = {
    .name = "Rule",
    .doc = "Resources to match.",
    .fields = fields_rule,
};

static const struct field fields_rule_with_operations[] = {
    {.name = "operations",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .check = check_operations,
     .published = operations,
     .doc = "CREATE, UPDATE, DELETE, CONNECT, or '*' for all."},
    {.name = "", .type = FIELD_OBJECT, .object = &type_rule, .proto = 2, .flags = FIELD_INLINE},
    {.name = NULL},
};
const struct type type_rule_with_operations = {
    .name = "RuleWithOperations",
    .doc = "Resources and operations to match.",
    .fields = fields_rule_with_operations,
    .check = check_rule,
};

static const struct field fields_named_rule_with_operations[] = {
    {.name = "resourceNames",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .check = check_each_once,
     .each = check_path_segment,
     .doc = "Names of the objects to match. Default: all."},
    {.name = "", .type = FIELD_OBJECT, .object = &type_rule_with_operations, .proto = 2, .flags = FIELD_INLINE},
    {.name = NULL},
};
static const struct type type_named_rule_with_operations = {
    .name = "NamedRuleWithOperations",
    .doc = "Resources, operations, and names of objects.",
    .atomic = true,
    .fields = fields_named_rule_with_operations,
};

static const struct field fields_match_resources[] = {
    {.name = "namespaceSelector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 1,
     .fallback = "{}",
     .doc = "Matches only objects in namespaces with these labels."},
    {.name = "objectSelector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 2,
     .fallback = "{}",
     .doc = "Matches only objects with these labels."},
    {.name = "resourceRules",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_named_rule_with_operations,
     .proto = 3,
     .doc = "Resources and operations to match."},
    {.name = "excludeResourceRules",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_named_rule_with_operations,
     .proto = 4,
     .doc = "Requests to exclude, even if a rule matches."},
    {.name = "matchPolicy",
     .type = FIELD_STRING,
     .proto = 7,
     .flags = FIELD_POINTER,
     .fallback = "\"Equivalent\"",
     .one_of = match_policies,
     .doc = "Equivalent also matches other versions of a resource. Exact matches only the listed ones."},
    {.name = NULL},
};
const struct type type_match_resources = {
    .name = "MatchResources",
    .doc = "Requests that the policy applies to.",
    .atomic = true,
    .fields = fields_match_resources,
};

static void check_operations(struct check *c, const struct json *v)
{
    check_star_alone(c, v, "operations");
    check_each_of(c, v, operations);
}

static void check_groups(struct check *c, const struct json *v) { check_star_alone(c, v, "API groups"); }

static void check_filled(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        size_t mark = check_enter_index(c, i.position - 1);
        if (json_string(i.value).size == 0)
            check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
        check_leave(c, mark);
    }
}

static void check_versions(struct check *c, const struct json *v)
{
    check_filled(c, v);
    check_star_alone(c, v, "API versions");
}

/* "*" stands for everything without subresources, "*" "/" "*" for all, "pods/" "*" for all of pods. As in
 * Kubernetes, the order counts: an entry is refused only after the wildcard that covers it. */
static void check_rule_resources(struct check *c, const struct json *v)
{
    bool plain = false; /* the last entry without a subresource */
    struct names whole = {.count = 0}, everywhere = {.count = 0};
    struct json_iterator i = json_iterate(v);
    check_filled(c, v);
    while (json_next(&i)) {
        struct slice sub = json_string(i.value), resource = slice_cut(&sub, '/');
        if (sub.data == NULL) {
            plain = resource.size == 0 ? plain : !slice_is(resource, "*");
            continue;
        }
        size_t mark = check_enter_index(c, i.position - 1);
        if (names_have(&whole, resource))
            check_fail(c, CHECK_INVALID, i.value, "if '%.*s/*' is present, must not specify %.*s", SLICE_ARGS(resource),
                       SLICE_ARGS(json_string(i.value)));
        if (names_have(&everywhere, sub))
            check_fail(c, CHECK_INVALID, i.value, "if '*/%.*s' is present, must not specify %.*s", SLICE_ARGS(sub),
                       SLICE_ARGS(json_string(i.value)));
        check_leave(c, mark);
        if (slice_is(sub, "*"))
            (void)names_add(&whole, resource); /* a repetition is reported above */
        if (slice_is(resource, "*"))
            (void)names_add(&everywhere, sub); /* likewise */
    }
    names_release(&whole);
    names_release(&everywhere);
    if (json_size(v) > 1 && json_has(v, "*/*"))
        check_fail(c, CHECK_INVALID, v, "if '*/*' is present, must not specify other resources");
    if (plain && json_has(v, "*"))
        check_fail(c, CHECK_INVALID, v, "if '*' is present, must not specify other resources without subresources");
}

static void check_rule(struct check *c, const struct json *v)
{
    static const char *const needed[] = {"operations", "apiGroups", "apiVersions", "resources"};
    for (size_t i = 0; i < ARRAY_LEN(needed); i++)
        if (json_size(json_get(v, needed[i])) == 0)
            check_fail_at(c, needed[i], CHECK_REQUIRED, NULL, "%s", "");
}

static void check_client_config(struct check *c, const struct json *v)
{
    if ((json_get(v, "url") != NULL) != (json_get(v, "service") != NULL))
        return;
    check_supersede(c, "");
    check_fail(c, CHECK_REQUIRED, NULL, "exactly one of url or service is required");
}

/* Whether it compiles is for admission to say. */
static void check_expression(struct check *c, const struct json *v)
{
    if (is_blank(json_string_at(v, "expression")))
        check_fail_at(c, "expression", CHECK_REQUIRED, NULL, "%s", "");
}

void check_match_conditions(struct check *c, const struct json *v)
{
    if (json_size(v) > MATCH_CONDITIONS_MAX)
        check_fail(c, CHECK_TOO_MANY, NULL, "%zu: must have at most %d items", json_size(v), MATCH_CONDITIONS_MAX);
}

static void check_name(struct check *c, const struct json *v)
{
    struct err why;
    struct slice rest = json_string(v);
    size_t parts = 0;
    if (name_check_subdomain(rest, &why) != 0) {
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
        return;
    }
    for (; rest.data != NULL; parts++)
        (void)slice_cut(&rest, '.');
    if (parts < 3)
        check_fail(c, CHECK_INVALID, v, "should be a domain with at least three segments separated by dots");
}

void check_webhook_name(struct check *c, const struct json *v)
{
    if (json_string(v).size > 0)
        check_name(c, v);
}

void check_webhook_timeout(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 1 || json_int_or(v, 0) > 30)
        check_fail(c, CHECK_INVALID, v, "the timeout value must be between 1 and 30 seconds");
}

/* Of AdmissionReview or ConversionReview: names of versions, one of which this server speaks. */
void check_review_versions(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    struct seen seen = {0};
    bool known = false;
    while (json_next(&i)) {
        size_t mark = check_enter_index(c, i.position - 1);
        if (seen_before(&seen, i.value))
            check_fail(c, CHECK_INVALID, i.value, "duplicate version");
        struct err why;
        if (name_check_label1035(json_string(i.value), &why) != 0)
            check_fail(c, CHECK_INVALID, i.value, "%s", why.message);
        check_leave(c, mark);
        known |= slice_is(json_string(i.value), "v1") || slice_is(json_string(i.value), "v1beta1");
    }
    seen_release(&seen);
    if (!known && json_size(v) > 0)
        check_fail(c, CHECK_INVALID, v, "must include at least one of v1, v1beta1");
}

const struct column webhook_columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Webhooks", .type = "integer", .doc = "Number of webhooks."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

void webhook_row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_int(out, (int64_t)json_size(json_get(o, "webhooks")));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const char *const failure_policies[] = {"Fail", "Ignore", NULL};
const char *const api_extensions[] = {"api-extensions", NULL};
