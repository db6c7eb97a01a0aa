/* Follows the ServiceCIDRs; see service_ranges.h. A dropped connection is retried by its client, so it succeeds once a
 * new Service's rules have arrived. */
#include "common/base.h"

#include "common/closing.h"
#include "common/kube/client/informer.h"
#include "common/mem.h"
#include "common/nft/nft_rule.h"
#include "netproxy/services/service_ranges.h"

#define UNTRANSLATED "untranslated"
#define AFTER_REJECTS (NFT_AT_FILTER + 10) /* a Service without endpoints is rejected first */

struct service_ranges {
    struct env *env;
    struct nft_keeper *keeper;
    struct informer *informer;
    struct closing close;
};

static struct nft_batch table(struct nft_keeper *keeper)
{
    return (struct nft_batch){.table = SERVICE_RANGES_TABLE, .inet = true, .keeper = keeper};
}

/* Connections that never were a Service's go on. So a range that covers the hosts by mistake leaves the node its
 * connection to the API, over which the range can be deleted. A Service's connection stops if a flush has removed its
 * translation. */
static void drop_range(struct nft_batch *b, const struct ip_range *range)
{
    char cidr[IP_NETWORK_TEXT_MAX];
    ip_network_print(range, cidr);
    b->family = ip_family(&range->first);

    nft_rule(b, UNTRANSLATED);
    nft_if_network(b, NFT_DADDR, NFT_IS, cidr);
    nft_if_any_bit(b, NFT_CONNECTION_STATE, NFT_STATE_ESTABLISHED | NFT_STATE_RELATED);
    nft_if_bits(b, NFT_CONNECTION_STATUS, NFT_STATUS_DNAT, 0);
    nft_then_accept(b);
    nft_rule(b, UNTRANSLATED);
    nft_if_network(b, NFT_DADDR, NFT_IS, cidr);
    nft_do_count(b);
    nft_then_drop(b);
}

static void drop_ranges_of(struct nft_batch *b, const struct object *service_cidr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct ip_range range;
    for (struct json_iterator i = json_iterate(json_at(object_tree(service_cidr, d), "spec.cidrs")); json_next(&i);)
        if (ip_network_read(json_string(i.value), &range))
            drop_range(b, &range);
}

/* The DNS address, and in the ipvs mode every cluster IP, is an address of the node itself. */
static void add_hook(struct nft_batch *b, const char *chain, enum nft_hook hook)
{
    nft_add_base_chain(b, chain, "filter", hook, AFTER_REJECTS);
    nft_rule(b, chain);
    nft_if_interface(b, NFT_OIFNAME, NFT_IS_NOT, "lo");
    nft_then_goto(b, UNTRANSLATED);
}

static void write_table(void *arg)
{
    const struct service_ranges *s = arg;
    struct nft_batch b = table(s->keeper);
    const struct map_entry *e;
    struct err why;

    nft_replace_guard_table(&b, "packets for addresses without a Service stay on this node");
    nft_add_chain(&b, UNTRANSLATED);
    nft_rule(&b, UNTRANSLATED); /* a node port's client may be in another network with the same addresses */
    nft_if_number(&b, NFT_CONNECTION_DIRECTION, NFT_IS, NFT_DIRECTION_REPLY);
    nft_then_accept(&b);
    for (size_t at = 0; (e = map_next(informer_objects(s->informer), &at)) != NULL;)
        drop_ranges_of(&b, e->value);
    add_hook(&b, "forward", NFT_FORWARD);
    add_hook(&b, "output", NFT_OUTPUT);

    if (nft_keeper_put(&b, &why) != 0) /* nft_keeper_restore tries again */
        log_error(s->env->log, "cannot guard the Service ranges", "reason=\"%s\"", why.message);
}

static void changed(void *arg, struct object *, struct object *)
{
    const struct service_ranges *s = arg;
    if (informer_synced(s->informer))
        write_table(arg);
}

/* An API of Kubernetes 1.32 or older has no ServiceCIDRs. */
static void absent(void *) {}

struct service_ranges *service_ranges_new(struct env *env, struct kube_client *client, struct nft_keeper *keeper)
{
    struct service_ranges *s = NEW(struct service_ranges);
    *s = (struct service_ranges){.env = env, .keeper = keeper};
    s->informer = informer_new(client, &(struct informer_options){.path = "/apis/networking.k8s.io/v1/servicecidrs",
                                                                  .changed = changed,
                                                                  .synced = write_table,
                                                                  .absent = absent,
                                                                  .arg = s});
    return s;
}

static void informer_closed(void *arg)
{
    struct service_ranges *s = arg;
    closing_free(s->close, s);
}

void service_ranges_close(struct service_ranges *s, void (*closed)(void *arg), void *arg)
{
    closing_begin(&s->close, closed, arg);
    informer_close(s->informer, informer_closed, s);
}

int service_ranges_remove(struct nft_keeper *keeper, struct err *reterr)
{
    struct nft_batch b = table(keeper);
    nft_delete_table(&b);
    return nft_keeper_put(&b, reterr);
}
