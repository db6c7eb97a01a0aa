/* Derives the version, ranges and domain of a cluster from its objects; see rsctl_kubernetes.h.
 * The clues are read from the most to the least reliable, and the first value of each setting counts. */
#include "common/base.h"
#include "tools/rsctl/rsctl_kubernetes.h"

#include <stdlib.h>

#include "common/encoding/yaml.h"
#include "common/ip.h"
#include "common/kube/fields.h"

#define NODES "/registry/minions/"
#define KUBEADM_CONFIG "/registry/configmaps/kube-system/kubeadm-config"
#define SERVICE_CIDR "/registry/servicecidrs/kubernetes"
#define API_SERVICE "/registry/services/specs/default/kubernetes"

struct origin {
    const struct map *clues;
    struct json_doc *d;
    struct json *all, *settings;
};

bool origin_is_clue(struct slice key)
{
    return slice_has_prefix(key, SLICE(NODES)) || slice_is(key, KUBEADM_CONFIG) || slice_is(key, SERVICE_CIDR) ||
           slice_is(key, API_SERVICE);
}

static const struct json *parse(struct origin *o, const char *text)
{
    struct json *tree = NULL;
    if (text != NULL)
        (void)json_parse(o->d, slice_str(text), &tree, NULL); /* it then reveals nothing */
    return tree;
}

static void offer(struct origin *o, const char *setting, struct slice value)
{
    if (value.size > 0 && json_get(o->settings, setting) == NULL)
        json_set_string(o->d, o->settings, setting, value);
}

/* `version` is like v1.34.3+k3s1. The newest one counts. */
static void offer_version(struct origin *o, struct slice version)
{
    const int64_t minor = slice_has_prefix(version, SLICE("v1.")) ? strtol(version.data + 3, NULL, 10) : 0;
    if (minor > json_int_at(o->all, "minor", 0))
        json_set_int(o->d, o->all, "minor", minor);
}

/* Guesses the ranges around these addresses or subnets: a /16 for IPv4. */
static void offer_around(struct origin *o, const char *setting, const struct json *parts, unsigned ipv6_bits)
{
    SCOPED(buf_release) struct buf ranges = {0};
    for (struct json_iterator i = json_iterate(parts); json_next(&i);) {
        struct slice part = json_string(i.value);
        const struct slice address = slice_cut(&part, '/');
        const bool is_ipv6 = slice_find(address, ':') < address.size;
        char *wide = mem_printf("%.*s/%u", SLICE_ARGS(address), is_ipv6 ? ipv6_bits : 16), text[IP_NETWORK_TEXT_MAX];

        struct ip_range range;
        if (ip_network_read(slice_str(wide), &range)) {
            ip_network_print(&range, text);
            buf_printf(&ranges, "%s%s", ranges.size > 0 ? "," : "", text);
        }
        mem_free(wide);
    }

    offer(o, setting, buf_slice(&ranges));
}

static void read_service_cidr(struct origin *o)
{
    const struct json *object = parse(o, map_get(o->clues, SLICE(SERVICE_CIDR)));
    SCOPED(buf_release) struct buf ranges = {0};
    for (struct json_iterator i = json_iterate(json_at(object, "spec.cidrs")); json_next(&i);)
        buf_printf(&ranges, "%s%.*s", ranges.size > 0 ? "," : "", SLICE_ARGS(json_string(i.value)));

    offer(o, "serviceCIDR", buf_slice(&ranges));
}

static void read_kubeadm(struct origin *o)
{
    const struct json *map = parse(o, map_get(o->clues, SLICE(KUBEADM_CONFIG))), *config = NULL;
    const struct slice yaml = json_string_at(map, "data.ClusterConfiguration");
    struct buf text = {0};
    if (yaml.size > 0 && yaml_to_json(yaml, &text, NULL) == 0)
        config = parse(o, text.data);
    buf_release(&text);
    if (config == NULL)
        return;

    json_set_str(o->d, o->all, "distribution", "kubeadm");
    offer_version(o, json_string_at(config, "kubernetesVersion"));
    offer(o, "serviceCIDR", json_string_at(config, "networking.serviceSubnet"));
    offer(o, "clusterCIDR", json_string_at(config, "networking.podSubnet"));
    offer(o, "clusterDomain", json_string_at(config, "networking.dnsDomain"));

    const struct json *ports =
        json_find(json_at(config, "apiServer.extraArgs"), "name", SLICE("service-node-port-range"));
    offer(o, "nodePortRange", json_string_at(ports, "value"));
}

/* k3s records its command line in its Node, with each flag and each value as one element. */
static void read_k3s(struct origin *o, const struct json *node)
{
    static const char *const flags[][2] = {{"--cluster-cidr", "clusterCIDR"},
                                           {"--service-cidr", "serviceCIDR"},
                                           {"--cluster-domain", "clusterDomain"},
                                           {"--service-node-port-range", "nodePortRange"}};
    const struct json *arguments =
        parse(o, json_string(json_get(json_at(node, "metadata.annotations"), "k3s.io/node-args")).data);
    if (arguments != NULL)
        json_set_str(o->d, o->all, "distribution", "k3s");

    for (struct json_iterator i = json_iterate(arguments); json_next(&i);)
        for (size_t n = 0; n < ARRAY_LEN(flags); n++)
            if (slice_is(json_string(i.value), flags[n][0]))
                offer(o, flags[n][1], json_string(json_element(arguments, i.position)));
}

static void read_nodes(struct origin *o)
{
    const bool has_version = json_get(o->all, "minor") != NULL;
    const struct json *subnets = NULL;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(o->clues, &at)) != NULL;) {
        if (!slice_has_prefix(map_key(e), SLICE(NODES)))
            continue;

        const struct json *node = parse(o, e->value);
        read_k3s(o, node);
        if (!has_version)
            offer_version(o, json_string_at(node, "status.nodeInfo.kubeletVersion"));
        if (subnets == NULL)
            subnets = json_at(node, "spec.podCIDRs");
    }
    offer_around(o, "clusterCIDR", subnets, 56);
}

struct json *origin_describe(const struct map *clues, struct json_doc *d)
{
    struct origin o = {.clues = clues, .d = d, .all = json_new_object(d)};
    o.settings = json_ensure_object(d, o.all, "settings");

    read_service_cidr(&o);
    read_kubeadm(&o);
    read_nodes(&o);
    offer_around(&o, "serviceCIDR", json_at(parse(&o, map_get(clues, SLICE(API_SERVICE))), "spec.clusterIPs"), 112);
    return o.all;
}
