/* References between pods and ResourceClaims; see resource_claim.h. */
#include "common/base.h"

#include "common/kube/resource_claim.h"

#include "common/kube/fields.h"
#include "common/map.h"

void resource_claim_references(const struct json *pod, void (*each)(void *arg, const struct claim_reference *r),
                               void *arg)
{
    SCOPED(map_release) struct map statuses = {0};
    for (struct json_iterator i = json_iterate(json_at(pod, "status.resourceClaimStatuses")); json_next(&i);)
        (void)map_put(&statuses, json_string_at(i.value, "name"), i.value); /* a name has one status */
    for (struct json_iterator i = json_iterate(json_at(pod, "spec.resourceClaims")); json_next(&i);) {
        struct claim_reference r = {.alias = json_string_at(i.value, "name"),
                                    .name = json_string_at(i.value, "resourceClaimName")};
        if (r.name.size == 0) {
            const struct json *status = map_get(&statuses, r.alias);
            r.template = json_string_at(i.value, "resourceClaimTemplateName");
            r.name = json_string_at(status, "resourceClaimName");
            r.awaited = status == NULL;
        }
        each(arg, &r);
    }
}

struct slice resource_claim_extended(const struct json *pod)
{
    return json_string_at(pod, "status.extendedResourceClaimStatus.resourceClaimName");
}

bool resource_claim_is_reserved_for(const struct json *claim, const char *pod_uid)
{
    return json_find(json_at(claim, "status.reservedFor"), "uid", slice_str(pod_uid)) != NULL;
}

void resource_claim_reserve(struct json_doc *d, struct json *status, struct slice pod_name, const char *pod_uid)
{
    struct json *consumer = json_new_object(d);
    json_set_str(d, consumer, "resource", "pods");
    json_set_string(d, consumer, "name", pod_name);
    json_set_str(d, consumer, "uid", pod_uid);
    json_append(json_ensure_array(d, status, "reservedFor"), consumer);
}

/* Without blockOwnerDeletion: a pod that is deleted in the foreground would wait for a claim that waits for the pod. */
struct json *resource_claim_owners(struct json_doc *d, struct slice pod_name, const char *pod_uid)
{
    struct json *owners = json_new_array(d), *owner = json_new_object(d);
    json_set_str(d, owner, "apiVersion", "v1");
    json_set_str(d, owner, "kind", "Pod");
    json_set_string(d, owner, "name", pod_name);
    json_set_str(d, owner, "uid", pod_uid);
    json_set_bool(d, owner, "controller", true);
    json_append(owners, owner);
    return owners;
}

static bool rule_allows(const struct json *spec, const char *member, struct slice value)
{
    const struct json *selector = json_get(spec, "deviceSelector"), *wanted = json_get(selector, member);
    return json_type(selector) == JSON_OBJECT && (wanted == NULL || slice_equal(json_string(wanted), value));
}

bool device_rule_selects_pool(const struct json *spec, struct slice driver, struct slice pool)
{
    return rule_allows(spec, "driver", driver) && rule_allows(spec, "pool", pool);
}

bool device_rule_selects_name(const struct json *spec, struct slice device)
{
    return rule_allows(spec, "device", device);
}
