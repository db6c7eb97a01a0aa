/* Changes the address, the masters or the pod range of an installed host; see rejoin.h. */
#include "common/base.h"
#include "tools/keelson/install/rejoin.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/settings/config.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/install/names.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/pki/certificates.h"

#define BALANCER_MS 15000
#define PROBE_MS 3000
#define MASTER_MS 60000

/* --- all kinds of hosts --- */

int rejoin_stop(const struct cluster *c, struct err *reterr)
{
    int rv = 0;
    for (size_t i = c->member_count; rv == 0 && i > 0; i--)
        rv = member_end(c, &c->members[i - 1], SIGTERM, false, reterr);
    return rv;
}

static int record_move(const struct cluster *c, struct err *reterr)
{
    SCOPED_TEXT char *arguments = mem_printf("join --address %s", c->members[0].address);
    const int rv = unfinished_begin(c, arguments, reterr);
    if (rv == 0)
        (void)printf("moving this host to %s\n", c->members[0].address);
    return rv;
}

static int await_api(struct api *a, unsigned timeout_ms, struct err *reterr)
{
    const int rv = api_await(a, "/readyz", NULL, timeout_ms, NULL, NULL, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "wait for the API (keelson doctor shows why it does not respond)");
}

int rejoin_pod_range(struct api *a, struct cluster *c, struct err *reterr)
{
    const struct cluster before = *c;
    int rv = install_claim_pods(a, c, reterr);
    if (rv != 0 || before.host.pod_cidr[0] == '\0' || strcmp(before.host.pod_cidr, c->host.pod_cidr) == 0)
        return rv;
    (void)printf("this node's pod range changes from %s to %s, so its pods restart\n", before.host.pod_cidr,
                 c->host.pod_cidr);
    rv = member_end(&before, plan_find(&before, "node"), SIGKILL, true, reterr);
    if (rv == 0)
        network_remove(&before);
    return rv;
}

/* --- a node --- */

/* The approver compares the address with the request's source, which a load balancer such as the virtual address
 * would replace. */
int rejoin_serving_certificate(const struct cluster *c, struct api *balancer, struct err *reterr)
{
    SCOPED_API struct api *direct = NULL;
    int64_t since_s;
    for (struct slice rest = slice_str(c->host.apiservers); direct == NULL && rest.size > 0;) {
        SCOPED_TEXT char *address = mem_slice_dup(slice_cut(&rest, ','));
        direct = cluster_api(c, "node", address, 0, reterr);
        if (direct != NULL && api_text(direct, "/readyz", NULL, reterr) != 200) {
            api_close(direct);
            direct = NULL;
        }
    }
    return node_certificate(direct != NULL ? direct : balancer, c, "kubelet-node", true, &since_s, reterr);
}

/* The agent stops first, so that only another host can renew the Node's Lease. */
static int move_node(struct cluster *c, struct api *a, struct err *reterr)
{
    int rv = member_end(c, &c->members[0], SIGTERM, false, reterr);
    if (rv == 0)
        rv = names_check_node(a, c, reterr);
    if (rv == 0)
        rv = record_move(c, reterr);
    return rv == 0 ? rejoin_serving_certificate(c, a, reterr) : rv;
}

/* The load balancer finds new masters by itself as long as it reaches one. */
static bool balancer_is_lost(const struct cluster *c, uint64_t epoch)
{
    struct err why;
    return epoch > epoch_seen(c) || epoch_corrects(epoch, epoch_seen(c)) ||
           api_probe(cluster_api(c, "node", NULL, PROBE_MS, &why), "/readyz", NULL, &why) != 200;
}

static int update_node(struct cluster *c, const struct rejoin_options *o, struct api *a, struct err *reterr)
{
    int rv = await_api(a, BALANCER_MS, reterr);
    if (rv == 0)
        rv = install_learn_masters(a, c, reterr);
    c->host.stores[0] = '\0';
    if (rv == 0 && o->from != NULL)
        rv = move_node(c, a, reterr);
    if (rv == 0)
        rv = rejoin_pod_range(a, c, reterr);
    if (rv == 0 && o->master != NULL && balancer_is_lost(c, o->epoch))
        rv = install_reset_balancer(c, o->epoch, reterr);
    return rv == 0 ? cluster_save(c, reterr) : rv;
}

static int rejoin_node(struct cluster *c, const struct rejoin_options *o, struct err *reterr)
{
    struct api *a = cluster_api(c, "node", o->master, 0, reterr);
    if (a == NULL)
        return ERR_TLS;
    int rv = o->master != NULL ? 0 : member_start(c, plan_find(c, "balance"), reterr);
    if (rv == 0)
        rv = update_node(c, o, a, reterr);
    api_close(a);
    return rv;
}

/* --- a master or a witness --- */

static void list_masters(struct cluster *c)
{
    struct own_store own;
    SCOPED(buf_release) struct buf all = {0};
    char address[80];
    own_store_read(c, &own);
    ip_host_port(slice_str(c->members[0].address), 6443, address, sizeof address);
    buf_append_str(&all, address);
    for (const struct member_state *m = own.members.list; m < own.members.list + own.members.count; m++) {
        ip_host_port(membership_host(slice_str(m->address)), 6443, address, sizeof address);
        if (m->id != own.id && !m->witness && all.size + strlen(address) + 1 < sizeof c->host.apiservers)
            buf_printf(&all, ",%s", address);
    }
    (void)snprintf(c->host.apiservers, sizeof c->host.apiservers, "%s", all.data);
}

static int move_store(struct cluster *c, const char *from, struct err *reterr)
{
    int rv = kubelets_check_address(c, from, reterr);
    if (rv == 0)
        rv = names_check_copy(c, reterr);
    if (rv == 0)
        rv = record_move(c, reterr);
    if (rv == 0)
        rv = rejoin_stop(c, reterr);
    const int lock = rv == 0 ? certificates_lock(c, reterr) : -1;
    if (lock < 0)
        return rv != 0 ? rv : ERR_IO;
    rv = certificates_issue(c, reterr);
    (void)close(lock);
    if (rv != 0 || c->host.witness)
        return rv == 0 ? cluster_save(c, reterr) : rv;
    list_masters(c);
    return files_make(c, reterr);
}

static int update_master(struct cluster *c, const char *from, bool has_moved, struct err *reterr)
{
    struct api *a = cluster_admin(c, reterr);
    int rv = a == NULL ? ERR_TLS : await_api(a, MASTER_MS, reterr);
    if (rv == 0 && from != NULL) /* after an interruption, a supervisor does this */
        rv = membership_forget_tunnel(a, slice_str(from), reterr);
    if (rv == 0 && has_moved) /* it may name the old address */
        rv = install_publish_ca(a, c, reterr);
    if (rv == 0 && has_moved)
        rv = install_await_masters(a, reterr);
    if (rv == 0 && c->host.pod_cidr[0] != '\0')
        rv = rejoin_pod_range(a, c, reterr);
    api_close(a);
    return rv == 0 ? cluster_save(c, reterr) : rv;
}

static bool is_moving(const struct cluster *c)
{
    SCOPED(buf_release) struct buf arguments = {0};
    return unfinished_read(c, &arguments) && strstr(arguments.data, "--address") != NULL;
}

static int rejoin_store(struct cluster *c, const struct rejoin_options *o, struct err *reterr)
{
    int rv = o->from != NULL ? move_store(c, o->from, reterr) : 0;
    const bool has_moved = is_moving(c);
    if (rv == 0)
        rv = member_start(c, &c->members[0], reterr);
    if (rv == 0)
        rv = member_start(c, plan_find(c, "balance"), reterr);
    if (rv == 0 && has_moved)
        rv = membership_move(c, reterr);
    if (rv == 0 && has_moved && cluster_has_master(c) && strchr(c->host.apiservers, ',') == NULL)
        (void)printf("this is the only master, so nodes do not find it at its new address: run the command that "
                     "keelson token prints on each node%s\n",
                     config_is_from_kubeadm(c) ? " with keelson's agent. For those with a kubelet, " AFTER_THE_MOVE
                                               : "");
    return rv == 0 && cluster_has_master(c) ? update_master(c, o->from, has_moved, reterr) : rv;
}

int rejoin(struct cluster *c, const struct rejoin_options *o, struct err *reterr)
{
    const int rv = cluster_has_store(c) ? rejoin_store(c, o, reterr) : rejoin_node(c, o, reterr);
    return rv == 0 ? install_start(c, reterr) : rv;
}
