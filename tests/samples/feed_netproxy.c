/* Takes Services, EndpointSlices and NetworkPolicies through netproxy's models and renderers: they come, change and go.
 * Nothing is sent to the kernel. */
#include "common/base.h"

#include "common/kube/client/netproxy_reduce.h"
#include "common/kube/client/reduce.h"
#include "tests/samples/samples.h"

#include "netproxy/services/backend.h"
#include "netproxy/services/rule_table.h"
#include "netproxy/dns/dns_zone.h"
#include "netproxy/services/iptables_rules.h"
#include "netproxy/services/ipvs_rules.h"
#include "netproxy/policy/index.h"
#include "netproxy/policy/nft.h"

static struct object *reduced_copy(const struct json *tree, void (*reduce)(struct slice json, struct buf *out))
{
    struct buf text = {0}, kept = {0};
    struct object *o = NULL;
    json_print(tree, &text);
    ASSERT(reduce_object(reduce, buf_slice(&text), &kept, &o, NULL) == 0);
    buf_release(&text);
    buf_release(&kept);
    return o;
}

/* --- Services --- */

#define POD_NETWORK "10.244.0.0/16"

struct proxy {
    struct rule_table book;
    struct dns_zone zone;
    struct backend *nftables;
    struct iptables_rules iptables;
    struct ipvs_rules ipvs;
    struct buf ipvs_script; /* the last one */
};

static void rule_changed(void *arg, const struct rule *before, const struct rule *after)
{
    struct proxy *p = arg;
    backend_change(p->nftables, before, after);
    iptables_rules_change(&p->iptables, before, after);
}

static void render(struct proxy *p)
{
    struct buf out = {0};
    backend_render(p->nftables);
    backend_applied(p->nftables);
    iptables_rules_write(&p->iptables, &p->book, &out);
    buf_reset(&p->ipvs_script);
    ipvs_rules_write(&p->ipvs, &p->book, &p->ipvs_script);
    buf_release(&out);
}

/* A new proxy reads the servers back from the kernel, which lists them in the form of the script's first part. */
static void restart_ipvs(struct proxy *p)
{
    struct slice servers = buf_slice(&p->ipvs_script);
    (void)slice_cut(&servers, '\n');
    servers.size = (size_t)(strstr(servers.data, "SERVERS\n") - servers.data);
    ipvs_rules_adopt(&p->ipvs, servers);
}

static void remove_every_other(struct json *list)
{
    bool removes = false;
    for (struct json_iterator i = json_iterate(list); json_next(&i); removes = !removes)
        if (removes)
            json_iterator_remove(&i);
}

static size_t slices_of(const struct object *service, const struct json *all, struct json_doc *d,
                        const struct json **ret)
{
    size_t count = 0;
    for (struct json_iterator i = json_iterate(all); json_next(&i);) {
        if (!slice_equal(json_string(json_get(json_at(i.value, "metadata.labels"), "kubernetes.io/service-name")),
                         service->name))
            continue;
        struct object *slice = reduced_copy(i.value, netproxy_reduce_endpoint_slice);
        ret[count++] = object_tree(slice, d);
        object_unref(slice);
    }
    return count;
}

enum round { ROUND_WHOLE, ROUND_HALF, ROUND_WHOLE_AGAIN, ROUND_GONE, ROUNDS };

static void feed_service(struct proxy *p, const struct json *tree, const struct json *all_slices, enum round round)
{
    struct json_doc *d = json_doc_new();
    struct object *o = reduced_copy(tree, netproxy_reduce_service);
    const struct json *service = object_tree(o, d),
                      **slices = mem_alloc((json_size(all_slices) + 1) * sizeof(struct json *));
    const size_t count = slices_of(o, all_slices, d, slices);
    const bool gone = round == ROUND_GONE;
    struct rules rules;
    for (size_t i = 0; round == ROUND_HALF && i < count; i++)
        remove_every_other(json_get(slices[i], "endpoints"));
    model_rules(&(struct model_input){&service, !gone, slices, count, "n1", NULL, "z1", IP_V4, NULL}, &rules);
    rule_table_put(&p->book, slice_str(o->key), &rules, rule_changed, p);
    dns_zone_put(&p->zone, slice_str(o->key), gone ? NULL : service, slices, count);
    mem_free(slices);
    object_unref(o);
    json_doc_free(d);
}

static void feed_services(const struct json *cluster)
{
    struct proxy p = {.iptables = {.cidr = POD_NETWORK},
                      .ipvs = {.cidr = POD_NETWORK, .node_ip = "10.0.0.1", .scheduler = "rr"}};
    ASSERT(backend_new(POD_NETWORK, &p.nftables, NULL) == 0);
    backend_begin(p.nftables);
    dns_zone_init(&p.zone, "cluster.local");
    for (enum round round = 0; round < ROUNDS; round++) {
        for (struct json_iterator i = json_iterate(json_get(cluster, "services")); json_next(&i);)
            feed_service(&p, i.value, json_get(cluster, "endpointslices"), round);
        render(&p);
        if (round == ROUND_WHOLE)
            restart_ipvs(&p);
    }
    buf_release(&p.ipvs_script);
    ipvs_rules_release(&p.ipvs);
    iptables_rules_release(&p.iptables);
    backend_free(p.nftables);
    dns_zone_release(&p.zone);
    rule_table_release(&p.book);
}

/* --- policies --- */

static void put_policy(struct policy_index *b, const struct object *o)
{
    ASSERT(policy_index_policy(b, o, NULL) == 0); /* netproxy can read whatever the API server accepts */
}

static void remove_policy(struct policy_index *b, const struct object *o)
{
    policy_index_no_policy(b, slice_str(o->key));
}

static void feed_policies(const struct json *cluster)
{
    static const struct {
        const char *plural;
        void (*reduce)(struct slice json, struct buf *out);
        void (*apply)(struct policy_index *b, const struct object *o);
    } steps[] = {
        {"pods", netproxy_reduce_pod, policy_index_pod},
        {"networkpolicies", netproxy_reduce_policy, put_policy},
        {"namespaces", netproxy_reduce_namespace, policy_index_namespace},
        {"networkpolicies", netproxy_reduce_policy, remove_policy},
    };
    struct policy_index book;
    struct policy_nft table = {.batch = {.family = IP_V4, .table = "policies"}};
    policy_index_init(&book, IP_V4, "n1", &policy_nft_table, &table);
    for (size_t k = 0; k < ARRAY_LEN(steps); k++)
        for (struct json_iterator i = json_iterate(json_get(cluster, steps[k].plural)); json_next(&i);) {
            struct object *o = reduced_copy(i.value, steps[k].reduce);
            steps[k].apply(&book, o);
            object_unref(o);
        }
    policy_index_release(&book);
    policy_nft_release(&table);
}

void sample_feed_netproxy(const struct json *cluster)
{
    feed_services(cluster);
    feed_policies(cluster);
}
