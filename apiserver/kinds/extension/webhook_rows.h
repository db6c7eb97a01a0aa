/* What both kinds of webhooks say, row for row; the mutating one has a field of its own between them, which moves the
 * numbers of those behind it. */
#ifndef APISERVER_KINDS_WEBHOOK_ROWS_H
#define APISERVER_KINDS_WEBHOOK_ROWS_H

/* The formatter knows no lists in macros. */
/* clang-format off */

#define WEBHOOK_ROWS \
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .check = check_webhook_name, \
     .doc = "Name of the webhook: a domain with at least three parts."}, \
    {.name = "clientConfig", .type = FIELD_OBJECT, .object = &type_webhook_client_config, .proto = 2, \
     .flags = FIELD_REQUIRED | FIELD_ALWAYS, .doc = "How to connect to the webhook."}, \
    {.name = "rules", .type = FIELD_OBJECT, .shape = FIELD_LIST, .object = &type_rule_with_operations, \
     .proto = 3, .doc = "Resources and operations that the webhook is called for."}, \
    {.name = "failurePolicy", .type = FIELD_STRING, .proto = 4, .flags = FIELD_POINTER, .fallback = "\"Fail\"", \
     .one_of = failure_policies, .doc = "Action if the call fails: Fail or Ignore."}, \
    {.name = "namespaceSelector", .type = FIELD_OBJECT, .object = &type_label_selector, .proto = 5, \
     .fallback = "{}", .doc = "Matches only objects in namespaces with these labels."}, \
    {.name = "sideEffects", .type = FIELD_STRING, .proto = 6, .flags = FIELD_REQUIRED | FIELD_POINTER, \
     .required = "must specify one of None, NoneOnDryRun", .one_of = side_effects, \
     .published = WORDS("None", "NoneOnDryRun", "Some", "Unknown"), \
     .doc = "Whether a call has side effects: None or NoneOnDryRun."}, \
    {.name = "timeoutSeconds", .type = FIELD_INT32, .proto = 7, .flags = FIELD_POINTER, .fallback = "10", \
     .check = check_webhook_timeout, .doc = "Timeout of a call, 1 to 30 seconds."}, \
    {.name = "admissionReviewVersions", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 8, \
     .flags = FIELD_REQUIRED, .required = "must specify one of v1, v1beta1", .check = check_review_versions, \
     .doc = "Supported AdmissionReview versions, in order of preference."}, \
    {.name = "matchPolicy", .type = FIELD_STRING, .proto = 9, .flags = FIELD_POINTER, \
     .fallback = "\"Equivalent\"", .one_of = match_policies, \
     .doc = "Equivalent also matches other versions of a resource. Exact matches only the listed ones."}

#define WEBHOOK_CHOICE_ROWS(SELECTOR, CONDITIONS) \
    {.name = "objectSelector", .type = FIELD_OBJECT, .object = &type_label_selector, .proto = SELECTOR, \
     .fallback = "{}", .doc = "Matches only objects with these labels."}, \
    {.name = "matchConditions", .type = FIELD_OBJECT, .shape = FIELD_LIST, .object = &type_match_condition, \
     .proto = CONDITIONS, .list = LIST_MAP, .list_keys = "name", .patch = PATCH_MERGE, .merge_key = "name", \
     .check = check_match_conditions, .doc = "Conditions that a request must meet for the webhook to be called."}

/* clang-format on */

#endif
