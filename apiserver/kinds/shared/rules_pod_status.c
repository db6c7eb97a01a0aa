/* Validates a write to a pod's status. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

#define HEALTH_MESSAGE_BYTES_MAX 1024

static void check_addresses(struct check *c, const struct json *v)
{
    unsigned char bytes[IP_BYTES_MAX];
    size_t sizes = 0;
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const size_t mark = check_enter_index(c, i.position - 1);
        check_ip(c, json_get(i.value, "ip"));
        sizes += ip_parse(json_string_at(i.value, "ip"), bytes);
        check_leave(c, mark);
    }
    if (json_size(v) > 2 || (json_size(v) == 2 && sizes != 4 + 16))
        check_fail(c, CHECK_INVALID, v, "may specify no more than one IP for each IP family");
}

static void check_generation(struct check *c, const struct json *v)
{
    if (json_int_at(v, "observedGeneration", 0) < 0)
        check_fail_at(c, "observedGeneration", CHECK_INVALID, json_get(v, "observedGeneration"),
                      "must be a non-negative integer");
}

static void check_condition(struct check *c, const struct json *v)
{
    check_generation(c, v);
    const size_t mark = check_enter(c, "Type"); /* Kubernetes' path */
    check_qualified(c, json_get(v, "type"));
    check_leave(c, mark);
}

static void check_nomination(struct check *c, const struct json *pod, const struct json *old)
{
    const struct slice name = json_string_at(pod, "status.nominatedNodeName");
    check_member(c, pod, "status.nominatedNodeName", check_dns_subdomain);
    if (name.size > 0 && json_string_at(old, "spec.nodeName").size > 0 &&
        !slice_equal(name, json_string_at(old, "status.nominatedNodeName")))
        check_fail_at(c, "status.nominatedNodeName", CHECK_FORBIDDEN, NULL,
                      "may not be set on pods that are already bound to a node");
}

/* An image may name a user that a pod's spec cannot. */
static void check_reported_uid(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 0 || json_int_or(v, 0) > UINT32_MAX)
        check_fail(c, CHECK_INVALID, v, "must be between 0 and %u, inclusive", UINT32_MAX);
}

static void check_user(struct check *c, const struct json *v)
{
    check_member(c, v, "uid", check_reported_uid);
    check_member(c, v, "gid", check_id);
    check_items(c, v, "supplementalGroups", check_id);
}

static void check_health(struct check *c, const struct json *v)
{
    const char *const *const states = WORDS("Healthy", "Unhealthy", "Unknown");
    const struct json *state = json_get(v, "health"), *message = json_get(v, "message");
    const size_t mark = check_enter(c, "health");
    if (!is_one_of(json_string(state), states))
        check_fail_one_of_text(c, state == NULL ? SLICE("") : json_string(state), states);
    check_leave(c, mark);
    if (message != NULL && json_string(message).size == 0)
        check_fail_at(c, "message", CHECK_REQUIRED, NULL, "must be non-empty if specified");
    check_text_size(c, v, "message", HEALTH_MESSAGE_BYTES_MAX);
}

static void check_devices(struct check *c, const struct json *v) { check_items(c, v, "resources", check_health); }

static void check_container_status(struct check *c, const struct json *v)
{
    check_member(c, v, "user.linux", check_user);
    check_items(c, v, "allocatedResourcesStatus", check_devices);
}

/* A container that has ended and will not be restarted stays terminated. `containers` is their list in the spec;
 * NULL: they never restart. */
static void check_transitions(struct check *c, const struct json *pod, const struct json *old, const char *list,
                              const char *containers)
{
    const struct json *spec = json_get(old, "spec");
    struct elements statuses, specs;
    check_items(c, pod, list, check_container_status);
    if (containers != NULL && has_restart_all_rule(spec))
        return;
    elements_init(&statuses, json_at(pod, list), "name");
    elements_init(&specs, containers == NULL ? NULL : json_get(spec, containers), "name");
    for (struct json_iterator i = json_iterate(json_at(old, list)); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name");
        const struct json *ended = json_at(i.value, "state.terminated"), *now = elements_get(&statuses, name);
        if (ended == NULL || now == NULL || json_at(now, "state.terminated") != NULL ||
            (containers != NULL &&
             exit_causes_restart(spec, elements_get(&specs, name), json_int_at(ended, "exitCode", 0))))
            continue;
        const size_t mark = check_enter_item(c, list, i.position - 1);
        check_fail_at(c, "state", CHECK_FORBIDDEN, NULL, "may not be transitioned to non-terminated state");
        check_leave(c, mark);
    }
    elements_release(&statuses);
    elements_release(&specs);
}

void check_pod_status(struct check *c, const struct json *pod, const struct json *old)
{
    const struct json *class = json_at(pod, "status.qosClass"),
                      *first = json_get(json_element(json_at(pod, "status.hostIPs"), 0), "ip");
    check_items(c, pod, "status.conditions", check_condition);
    check_nomination(c, pod, old);
    check_pod_annotations(c, pod); /* a write to the status can change them too */
    check_member(c, pod, "status", check_generation);
    if (json_at(old, "status.qosClass") != NULL && !json_equal(class, json_at(old, "status.qosClass")))
        check_fail_at(c, "status.qosClass", CHECK_INVALID, class, "field is immutable");
    check_transitions(c, pod, old, "status.containerStatuses", "containers");
    check_transitions(c, pod, old, "status.initContainerStatuses", "initContainers");
    check_transitions(c, pod, old, "status.ephemeralContainerStatuses", NULL);
    check_claim_statuses(c, pod);
    check_member(c, pod, "status.podIPs", check_addresses);
    check_member(c, pod, "status.hostIPs", check_addresses);
    if (first != NULL && !slice_equal(json_string(first), json_string_at(pod, "status.hostIP")))
        check_fail_at(c, "status.hostIPs[0].ip", CHECK_INVALID, first, "must be equal to `hostIP`");
}
