/* One row for each kind that needs more than clean metadata; see declaration.h. */
#include "common/base.h"
#include "tools/keelson/manifests/declaration.h"

#include "common/encoding/base64.h"
#include "tools/keelson/manifests/documents.h"

static void drop(struct json *parent, const char *key)
{
    if (json_type(parent) == JSON_OBJECT)
        (void)json_remove(parent, key); /* it may be absent */
}

/* No manager owns the keys that come from stringData, so one that left the file would stay. The server refuses a value
 * that is no string. */
static void encode_secret(struct json_doc *d, struct json *secret)
{
    struct json *texts = json_get(secret, "stringData");
    if (json_type(texts) != JSON_OBJECT)
        return;

    SCOPED(buf_release) struct buf encoded = {0};
    for (struct json_iterator i = json_iterate(texts); json_next(&i);) {
        if (json_type(i.value) != JSON_STRING)
            continue;

        buf_reset(&encoded);
        base64_append(&encoded, json_string(i.value));
        json_set_slice(d, json_ensure_object(d, secret, "data"), i.key, json_new_string(d, buf_slice(&encoded)));
        json_iterator_remove(&i);
    }

    if (json_size(texts) == 0)
        drop(secret, "stringData");
}

static void drop_aggregated_rules(struct json_doc *d UNUSED, struct json *role)
{
    if (json_type(json_get(role, "aggregationRule")) == JSON_OBJECT)
        drop(role, "rules");
}

static void drop_revision(struct json_doc *d UNUSED, struct json *workload)
{
    drop(json_at(workload, "metadata.annotations"), "deployment.kubernetes.io/revision");
    drop(json_at(workload, "metadata.annotations"), "deprecated.daemonset.template.generation");
}

/* Add-ons ship an empty value or a newline, and inject their CA later. */
static void drop_placeholder(struct json *client)
{
    const struct slice bundle = json_string_at(client, "caBundle");
    if (bundle.size == 0 || slice_is(bundle, "Cg=="))
        drop(client, "caBundle");
}

static void drop_placeholders(struct json_doc *d UNUSED, struct json *object)
{
    drop_placeholder(json_get(object, "spec"));
    drop_placeholder(json_at(object, "spec.conversion.webhook.clientConfig"));
    for (struct json_iterator i = json_iterate(json_get(object, "webhooks")); json_next(&i);)
        drop_placeholder(json_get(i.value, "clientConfig"));
}

static const struct {
    const char *group, *kind;
    void (*reduce)(struct json_doc *d, struct json *object);
} reducers[] = {
    {"", "Secret", encode_secret},
    {"apps", "Deployment", drop_revision},
    {"apps", "DaemonSet", drop_revision},
    {"rbac.authorization.k8s.io", "ClusterRole", drop_aggregated_rules},
    {"admissionregistration.k8s.io", "MutatingWebhookConfiguration", drop_placeholders},
    {"admissionregistration.k8s.io", "ValidatingWebhookConfiguration", drop_placeholders},
    {"apiextensions.k8s.io", "CustomResourceDefinition", drop_placeholders},
    {"apiregistration.k8s.io", "APIService", drop_placeholders},
};

struct json *declaration_of(struct json_doc *d, const struct json *object)
{
    static const char *const of_server[] = {
        "uid",      "resourceVersion", "generation",        "creationTimestamp",
        "selfLink", "managedFields",   "deletionTimestamp", "deletionGracePeriodSeconds"};
    struct json *copy = json_last_of_each(d, object, false); /* kubectl allows repeated keys */

    for (size_t i = 0; i < ARRAY_LEN(of_server); i++)
        drop(json_get(copy, "metadata"), of_server[i]);
    drop(json_at(copy, "metadata.annotations"), "kubectl.kubernetes.io/last-applied-configuration");

    for (size_t i = 0; i < ARRAY_LEN(reducers); i++)
        if (documents_is_kind(copy, reducers[i].group, reducers[i].kind))
            reducers[i].reduce(d, copy);
    return copy;
}

bool declaration_runs_once(const struct json *object)
{
    return documents_is_kind(object, "batch", "Job") &&
           json_type(json_at(object, "spec.ttlSecondsAfterFinished")) == JSON_NUMBER;
}
