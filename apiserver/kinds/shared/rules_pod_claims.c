/* Validates the references to ResourceClaims in a pod's spec and status. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"
#include "common/mem.h"

#include <stdlib.h>

void check_pod_claim(struct check *c, const struct json *v)
{
    const bool named = json_get(v, "resourceClaimName") != NULL;
    if (named == (json_get(v, "resourceClaimTemplateName") != NULL))
        check_fail_struct(c, "", CHECK_INVALID, &type_pod_resource_claim, v,
                          named ? "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified"
                                : "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`");
}

/* --- containers --- */

struct pod_claims {
    struct elements all;
    struct buf known; /* the end of the message for an unknown name; made on first use */
};

static int by_text(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static const char *known_names(struct pod_claims *p)
{
    const size_t count = json_size(p->all.list);
    if (count == 0)
        return " which is empty";
    if (p->known.size > 0)
        return p->known.data;
    struct slice *names = mem_alloc(count * sizeof *names);
    for (struct json_iterator i = json_iterate(p->all.list); json_next(&i);)
        names[i.position - 1] = json_string_at(i.value, "name");
    qsort(names, count, sizeof *names, by_text);
    for (size_t i = 0; i < count; i++)
        buf_printf(&p->known, "%s%.*s", i == 0 ? ": " : ", ", SLICE_ARGS(names[i]));
    mem_free(names);
    return p->known.data;
}

/* A container names a claim once as a whole, or once for each of its requests. */
static void check_uses(struct check *c, const struct json *uses, struct pod_claims *p)
{
    struct names whole = {.count = 0}, any = {.count = 0};
    struct seen parts = {0};
    for (struct json_iterator i = json_iterate(uses); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name"), request = json_string_at(i.value, "request");
        const size_t mark = check_enter_item(c, "resources.claims", i.position - 1);
        const bool first = names_add(&any, name);
        SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(name), SLICE_ARGS(request));
        if (name.size == 0)
            check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
        else if (names_have(&whole, name) || (request.size == 0 && !first))
            check_fail_text(c, CHECK_DUPLICATE, name, "%s", "");
        else if (seen_text_before(&parts, slice_str(key)))
            check_fail_text(c, CHECK_DUPLICATE, slice_str(key), "%s", "");
        if (request.size == 0)
            (void)names_add(&whole, name); /* a duplicate has been reported */
        if (name.size > 0)
            check_member(c, i.value, "request", check_dns_label);
        if (name.size > 0 && elements_get(&p->all, name) == NULL)
            check_fail_text(c, CHECK_NOT_FOUND, name, "must be one of the names in pod.spec.resourceClaims%s",
                            known_names(p));
        check_leave(c, mark);
    }
    names_release(&whole);
    names_release(&any);
    seen_release(&parts);
}

void check_container_claims(struct check *c, const struct json *spec)
{
    static const char *const lists[] = {"containers", "initContainers", "ephemeralContainers"};
    struct pod_claims claims = {.known = {0}};
    elements_init(&claims.all, json_get(spec, "resourceClaims"), "name");
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        for (struct json_iterator i = json_iterate(json_get(spec, lists[l])); json_next(&i);) {
            const struct json *uses = json_get(json_get(i.value, "resources"), "claims");
            if (uses == NULL)
                continue;
            const size_t mark = check_enter_item(c, lists[l], i.position - 1);
            check_uses(c, uses, &claims);
            check_leave(c, mark);
        }
    }
    if (json_get(spec, "resources") != NULL)
        check_uses(c, json_at(spec, "resources.claims"), &claims);
    elements_release(&claims.all);
    buf_release(&claims.known);
}

/* --- the status --- */

static void check_mapping(struct check *c, const struct json *mapping, const struct json *container, bool repeated)
{
    static const char *const members[] = {"containerName", "resourceName", "requestName"};
    const struct slice resource = json_string_at(mapping, "resourceName");
    if (container == NULL)
        check_fail_text_at(c, "containerName", CHECK_INVALID, json_string_at(mapping, "containerName"),
                           "must match the name of an entry in spec.initContainers.name or spec.containers.name");
    else if (json_get_slice(json_at(container, "resources.requests"), resource) == NULL)
        check_fail_text_at(c, "resourceName", CHECK_INVALID, resource,
                           "must match the extended resource name of an entry in "
                           "spec.initContainers.resources.requests or spec.containers.resources.requests");
    for (size_t i = 0; i < ARRAY_LEN(members) && repeated; i++)
        check_fail_text_at(c, members[i], CHECK_DUPLICATE, json_string_at(mapping, members[i]), "%s", "");
}

static void check_extended_status(struct check *c, const struct json *status, const struct json *spec)
{
    struct elements containers, init_containers;
    struct seen seen = {0};
    const size_t outer = check_enter(c, "status.extendedResourceClaimStatus");
    elements_init(&containers, json_get(spec, "containers"), "name");
    elements_init(&init_containers, json_get(spec, "initContainers"), "name");
    if (json_size(json_get(status, "requestMappings")) == 0)
        check_fail_at(c, "requestMappings", CHECK_REQUIRED, NULL, "at least one request mapping is required");
    for (struct json_iterator i = json_iterate(json_get(status, "requestMappings")); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "containerName");
        const struct json *container = elements_get(&containers, name);
        check_member(c, i.value, "requestName", check_dns_label); /* Kubernetes' path has no index */
        const size_t mark = check_enter_item(c, "requestMappings", i.position - 1);
        check_mapping(c, i.value, container != NULL ? container : elements_get(&init_containers, name),
                      seen_before(&seen, i.value));
        check_leave(c, mark);
    }
    check_required(c, status, "resourceClaimName");
    if (json_string_at(status, "resourceClaimName").size > 0)
        check_member(c, status, "resourceClaimName", check_dns_subdomain);
    check_leave(c, outer);
    elements_release(&containers);
    elements_release(&init_containers);
    seen_release(&seen);
}

void check_claim_statuses(struct check *c, const struct json *pod)
{
    const struct json *extended = json_at(pod, "status.extendedResourceClaimStatus");
    struct elements claims;
    elements_init(&claims, json_at(pod, "spec.resourceClaims"), "name");
    for (struct json_iterator i = json_iterate(json_at(pod, "status.resourceClaimStatuses")); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name");
        const size_t mark = check_enter_item(c, "status.resourceClaimStatuses", i.position - 1);
        if (elements_get(&claims, name) == NULL)
            check_fail_text_at(c, "name", CHECK_INVALID, name,
                               "must match the name of an entry in `spec.resourceClaims`");
        check_member(c, i.value, "resourceClaimName", check_dns_subdomain);
        check_leave(c, mark);
    }
    elements_release(&claims);
    if (extended != NULL)
        check_extended_status(c, extended, json_get(pod, "spec"));
}
