/* Validates a write to a pod's status. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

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

static void check_condition_names(struct check *c, const struct json *v)
{
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const size_t mark = check_enter_item(c, "metadata.conditions", i.position - 1); /* Kubernetes' path */
        (void)check_enter(c, "Type");                                                   /* `mark` undoes it */
        check_qualified(c, json_get(i.value, "type"));
        check_leave(c, mark);
    }
}

/* A container that has ended and will not be restarted stays terminated. Sidecars are always restarted. */
static void check_transitions(struct check *c, const struct json *pod, const struct json *old, const char *list,
                              struct slice policy)
{
    struct elements statuses, init_containers;
    if (slice_is(policy, "Always"))
        return;
    elements_init(&statuses, json_at(pod, list), "name");
    elements_init(&init_containers, json_at(old, "spec.initContainers"), "name");
    for (struct json_iterator i = json_iterate(json_at(old, list)); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name");
        const struct json *ended = json_at(i.value, "state.terminated"), *now = elements_get(&statuses, name);
        const bool restarts = json_get(elements_get(&init_containers, name), "restartPolicy") != NULL ||
                              (slice_is(policy, "OnFailure") && json_int_at(ended, "exitCode", 0) != 0);
        const size_t mark = check_enter_item(c, list, i.position - 1);
        if (ended != NULL && !restarts && now != NULL && json_at(now, "state.terminated") == NULL)
            check_fail_at(c, "state", CHECK_FORBIDDEN, NULL, "may not be transitioned to non-terminated state");
        check_leave(c, mark);
    }
    elements_release(&statuses);
    elements_release(&init_containers);
}

void check_pod_status(struct check *c, const struct json *pod, const struct json *old)
{
    const struct json *class = json_at(pod, "status.qosClass"),
                      *first = json_get(json_element(json_at(pod, "status.hostIPs"), 0), "ip");
    const struct slice policy = json_string_at(old, "spec.restartPolicy");
    check_condition_names(c, json_at(pod, "status.conditions"));
    check_member(c, pod, "status.nominatedNodeName", check_dns_subdomain);
    if (json_at(old, "status.qosClass") != NULL && !json_equal(class, json_at(old, "status.qosClass")))
        check_fail_at(c, "status.qosClass", CHECK_INVALID, class, "field is immutable");
    check_transitions(c, pod, old, "status.containerStatuses", policy);
    check_transitions(c, pod, old, "status.initContainerStatuses", policy);
    check_transitions(c, pod, old, "status.ephemeralContainerStatuses", SLICE("Never"));
    check_member(c, pod, "status.podIPs", check_addresses);
    check_member(c, pod, "status.hostIPs", check_addresses);
    if (first != NULL && !slice_equal(json_string(first), json_string_at(pod, "status.hostIP")))
        check_fail_at(c, "status.hostIPs[0].ip", CHECK_INVALID, first, "must be equal to `hostIP`");
}
