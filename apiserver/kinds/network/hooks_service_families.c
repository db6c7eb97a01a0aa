/* Determines a Service's IP families from its spec, its cluster IPs and the cluster's CIDRs. Only ipFamilyPolicy
 * decides whether an address is added or released. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/network/service_networks.h"
#include "apiserver/kinds/shared/types.h"

static bool is_policy(const struct json *spec, const char *policy)
{
    return slice_is(json_string_at(spec, "ipFamilyPolicy"), policy);
}

/* Such a Service needs no cluster IP. */
static bool takes_any(const struct json *spec)
{
    return service_spec_is_headless(spec) && json_size(json_get(spec, "selector")) == 0;
}

/* If the cluster's families have changed, an existing Service keeps its addresses, and unrelated updates are still
 * accepted. */
static bool is_settled(const struct json *spec, const struct json *was)
{
    static const char *const fields[] = {"type", "ipFamilyPolicy", "clusterIPs", "ipFamilies"};
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (json_get(spec, fields[i]) == NULL || !json_equal(json_get(spec, fields[i]), json_get(was, fields[i])))
            return false;
    return true;
}

static void settle_policy(struct json_doc *d, struct json *spec, const struct json *was)
{
    const struct slice before = json_string_at(was, "ipFamilyPolicy");
    if (json_get(spec, "ipFamilyPolicy") == NULL)
        json_set_string(d, spec, "ipFamilyPolicy",
                        before.size > 0   ? before
                        : takes_any(spec) ? SLICE("RequireDualStack")
                                          : SLICE("SingleStack"));
}

static void fail_policy(struct check *c, const struct json *spec, const char *text)
{
    check_fail_at(c, "spec.ipFamilyPolicy", CHECK_INVALID, json_get(spec, "ipFamilyPolicy"), "%s", text);
}

/* SingleStack releases the second address. Without it, a shorter list is an error. */
static void release_second(struct json *spec, const struct json *was, struct check *c)
{
    static const struct {
        const char *field, *reduced, *several;
    } lists[] = {{"clusterIPs", "must be 'SingleStack' to release the secondary cluster IP",
                  "must be 'RequireDualStack' or 'PreferDualStack' when multiple cluster IPs are specified"},
                 {"ipFamilies", "must be 'SingleStack' to release the secondary IP family",
                  "must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified"}};
    const bool single = is_policy(spec, "SingleStack");
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        struct json *now = json_get(spec, lists[i].field);
        const struct json *then = json_get(was, lists[i].field);
        if (single && json_size(now) == 2 && json_equal(now, then))
            json_remove_element(now, 1);
        if (!single && json_size(now) > 0 && json_size(now) < json_size(then))
            fail_policy(c, spec, lists[i].reduced);
        if (single && json_size(now) == 2)
            fail_policy(c, spec, lists[i].several);
    }
}

static struct json *families_of(struct json_doc *d, struct json *spec)
{
    if (json_get(spec, "ipFamilies") == NULL)
        json_set(d, spec, "ipFamilies", json_new_array(d));
    return json_get(spec, "ipFamilies");
}

static void add_family(struct json_doc *d, struct json *families, enum ip_family f)
{
    json_append(families, json_new_str(d, ip_family_name(f)));
}

static void infer(struct json_doc *d, struct json *spec, const struct service_networks *n, struct check *c)
{
    const struct json *addresses = json_get(spec, "clusterIPs");
    struct json *families = families_of(d, spec);
    for (size_t i = json_size(families); i < json_size(addresses); i++) {
        struct ip address;
        if (!ip_read(json_string(json_element(addresses, i)), &address))
            return; /* "None" */
        if (service_network_of(n, ip_family(&address)) == NULL) {
            const size_t mark = check_enter(c, "spec.clusterIPs");
            (void)check_enter_index(c, i); /* check_leave(mark) undoes it */
            check_fail(c, CHECK_INVALID, addresses, "%s is not configured on this cluster",
                       ip_family_name(ip_family(&address)));
            check_leave(c, mark);
            return;
        }
        add_family(d, families, ip_family(&address));
    }
}

static enum ip_family family_named(const struct json *name)
{
    return slice_is(json_string(name), "IPv6") ? IP_V6 : IP_V4;
}

static void check_configured(const struct json *spec, const struct service_networks *n, struct check *c)
{
    struct json_iterator i = json_iterate(json_get(spec, "ipFamilies"));
    if (is_policy(spec, "RequireDualStack") && n->count < 2)
        fail_policy(c, spec, "this cluster is not configured for dual-stack services");
    while (json_next(&i)) {
        if (service_network_of(n, family_named(i.value)) != NULL)
            continue;
        const size_t mark = check_enter(c, "spec.ipFamilies");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        check_fail(c, CHECK_INVALID, i.value, "not configured on this cluster");
        check_leave(c, mark);
    }
}

void settle_service_families(struct json_doc *d, struct json *spec, const struct json *was,
                             const struct service_networks *n, struct check *c)
{
    if (service_spec_is_type(spec, "ExternalName") || is_settled(spec, was))
        return;
    settle_policy(d, spec, was);
    release_second(spec, was, c);
    if (c->count == 0)
        infer(d, spec, n, c);
    if (c->count == 0 && !takes_any(spec))
        check_configured(spec, n, c);
    if (c->count > 0)
        return;
    struct json *families = families_of(d, spec);
    if (json_size(families) == 0)
        add_family(d, families, ip_family(&n->list[0].all.first));
    if (json_size(families) == 1 && !is_policy(spec, "SingleStack") && (n->count == 2 || takes_any(spec)))
        add_family(d, families, family_named(json_element(families, 0)) == IP_V4 ? IP_V6 : IP_V4);
}
