/* Checks that a joining host's name is its own; see names.h. */
#include "common/base.h"
#include "tools/keelson/install/names.h"

#include <stdio.h>

#include "common/kube/path.h"
#include "common/mem.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/install/claim.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/membership/reserved.h"
#include "tools/keelson/settings/settings.h"

#define RENEWAL_MS 20000 /* twice the interval at which an agent renews its Lease */
#define LOOK_MS 500

/* The address at which the Node's agent may run. Empty if it has fallen silent, or if that address is this host's. */
static struct slice running_elsewhere(const struct json *node)
{
    const bool is_silent = slice_is(json_string_at(condition_of(node, "Ready"), "status"), "Unknown");
    for (struct json_iterator i = json_iterate(json_at(node, "status.addresses")); json_next(&i);) {
        const struct slice address = json_string_at(i.value, "address");
        if (!is_silent && address.size > 0 && slice_is(json_string_at(i.value, "type"), "InternalIP"))
            return install_has_address(address.data) ? (struct slice){0} : address;
    }
    return (struct slice){0};
}

/* Returns 1 if the Lease is renewed while this waits. A Node stays Ready for a while after its host has died. */
static int is_renewed(struct api *a, const char *name, struct json_doc *d, struct err *reterr)
{
    SCOPED_TEXT char *path = kube_path(NODE_LEASES "/%s", name);
    const uint64_t end_ms = monotonic_ms() + RENEWAL_MS;
    struct slice first = {0};
    int rv = 0;
    for (bool is_first = true; rv == 0 && monotonic_ms() < end_ms; is_first = false) {
        struct json *lease;
        sleep_ms(is_first ? 0 : LOOK_MS);
        const int status = api_request(a, "GET", path, NULL, d, &lease, reterr);
        const struct slice renewed = json_string_at(lease, "spec.renewTime");
        if (status != 200 && status != 404)
            rv = api_result(status, reterr);
        else if (is_first)
            first = renewed;
        else
            rv = renewed.size > 0 && !slice_equal(renewed, first);
    }
    return rv;
}

int names_check_node(struct api *a, const struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *node;
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", c->host.name);
    const int status = api_request(a, "GET", path, NULL, d, &node, reterr);
    const struct slice address = status == 200 ? running_elsewhere(node) : (struct slice){0};
    int rv = status == 404 ? 0 : api_result(status, reterr);
    if (address.size > 0) {
        (void)printf("the node %s is at %.*s: checking whether it still runs there\n", c->host.name,
                     SLICE_ARGS(address));
        (void)fflush(stdout);
        rv = is_renewed(a, c->host.name, d, reterr);
    }
    if (rv == 1)
        rv = err_set(reterr, ERR_EXISTS,
                     "a node named %s is running at %.*s: stop that host, or choose another name with --host. On a "
                     "clone of an installed host, run keelson down first",
                     c->host.name, SLICE_ARGS(address));
    return rv;
}

int names_check_master(const struct cluster *c, struct err *reterr)
{
    struct members_state s;
    const int rv = membership_fetch_others(c, &s, reterr);
    if (rv != 0)
        return err_set(reterr, rv, "no master's store responds (%s): open the ports 2379 and 2380 between the masters",
                       c->host.stores);
    return membership_name_is_free(&s, c->host.name, c->members[0].address, reterr);
}

int names_check_copy(const struct cluster *c, struct err *reterr)
{
    struct members_state s;
    struct own_store own;
    own_store_read(c, &own);
    const struct member_state *m = membership_fetch_others(c, &s, NULL) == 0 ? membership_own(&s, &own) : NULL;
    if (m == NULL || !m->responds)
        return 0;
    SCOPED_TEXT char *host = mem_slice_dup(membership_host(slice_str(m->address)));
    return install_has_address(host)
               ? 0
               : err_set(reterr, ERR_EXISTS,
                         "this host is a clone of the master %s, which is running at %s: run keelson down here, "
                         "and join under another name",
                         m->name, host);
}

/* A witness reserves its names before it is a member, and cannot repeat that. It holds the claim until it is one. */
static int free_under_claim(struct api *a, const struct cluster *c, const char *name, struct err *reterr)
{
    struct cluster former = *c;
    (void)snprintf(former.host.name, sizeof former.host.name, "%s", name); /* a master has written it */
    int rv = claim_take(a, &former, reterr);
    if (rv == 0)
        rv = reserved_remove_if_former(a, c, name, reterr);
    claim_release(a, &former);
    return rv;
}

int names_free_former(struct api *a, const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf names = {};
    SCOPED(buf_release) struct buf name = {};
    int rv = reserved_list_former(a, c, &names, reterr);
    for (struct slice rest = buf_slice(&names); (rv == 0 || rv == ERR_EXISTS) && list_next(&rest, &name);) {
        const int freed = free_under_claim(a, c, name.data, reterr);
        rv = freed != 0 ? freed : rv;
    }
    return rv;
}
