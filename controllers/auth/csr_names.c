/* Checks the names in a node's server certificate; see csr_names.h. */
#include "common/base.h"

#include "controllers/auth/csr_names.h"

#include "common/ip.h"
#include "common/encoding/json_scan.h"
#include "common/kube/host_names.h"
#include "controllers/framework/address_pool.h"
#include "controllers/framework/pod_networks.h"

#include <strings.h>

struct search {
    struct slice node;
    struct slice name;          /* empty: the request has none */
    struct ip address;          /* size 0: the request has none */
    const struct object *found; /* the first object that uses one of them */
};

/* `text` is a DNS name, an address or a network. */
static bool covers(const struct search *s, struct slice text)
{
    struct ip_range network;
    struct ip address;
    if (ip_read(text, &address))
        return ip_order(&address, &s->address) == 0;
    if (ip_network_read(text, &network))
        return s->address.size > 0 && ip_range_has(&network, &s->address);
    text.size -= text.size > 0 && text.data[text.size - 1] == '.';

    struct slice name = s->name;
    if (slice_has_prefix(text, SLICE("*."))) { /* it stands for one label */
        text = slice_from(text, 2);
        (void)slice_cut(&name, '.');
    }
    return text.size > 0 && text.size == name.size && strncasecmp(text.data, name.data, text.size) == 0;
}

/* --- names and addresses that no host has --- */

static bool is_special_address(const struct ip *a)
{
    static const char *const networks[] = {"0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/4",
                                           "::/96",     "fe80::/10",   "ff00::/8"};
    struct ip_range network;
    for (size_t i = 0; i < ARRAY_LEN(networks); i++)
        if (ip_network_read(slice_str(networks[i]), &network) && ip_range_has(&network, a))
            return true;
    return false;
}

static bool is_cluster_address(const struct view *v, const struct ip *a)
{
    for (size_t i = 0; v->pod_networks != NULL && i < v->pod_networks->count; i++)
        if (ip_range_has(&v->pod_networks->list[i].all, a))
            return true;
    return v->pool != NULL && address_pool_has(v->pool, a);
}

static bool is_within(struct slice name, const char *domain)
{
    for (; name.size > 0; (void)slice_cut(&name, '.'))
        if (slice_is(name, domain))
            return true;
    return false;
}

/* A pod's search path completes SERVICE.NAMESPACE and SERVICE.NAMESPACE.svc, whatever the cluster's domain is. */
static bool is_special_name(const struct view *v, struct slice name)
{
    struct ip address;
    struct slice rest = name;
    if (slice_is(name, "kubernetes") || is_within(name, "localhost") || is_within(name, "cluster.local") ||
        ip_read(name, &address))
        return true;
    (void)slice_cut(&rest, '.');
    if (rest.size > 0 && view_get(v, "namespaces", rest) != NULL)
        return true;
    (void)slice_cut(&rest, '.');
    while (rest.size > 0)
        if (slice_is(slice_cut(&rest, '.'), "svc"))
            return true;
    return false;
}

/* --- objects that use them --- */

/* `member` NULL: the list holds strings. */
static bool list_covers(const struct search *s, const struct object *o, const char *path, const char *member)
{
    struct slice list, one, text;
    if (json_pick(bytes_slice(o->json), &path, 1, &list, NULL) != 0 || list.size == 0)
        return false;
    for (size_t at = 0; json_pick_element(list, &at, &one);) {
        text = one;
        if ((member == NULL || json_pick(one, &member, 1, &text, NULL) == 0) && text.size > 2 &&
            memchr(text.data, '/', text.size) == NULL && covers(s, json_unquoted(text)))
            return true;
    }
    return false;
}

static void search_node(void *arg, struct object *node)
{
    struct search *s = arg;
    if (s->found == NULL && !slice_equal(node->name, s->node) && list_covers(s, node, "status.addresses", "address"))
        s->found = node;
}

/* External addresses do not count: they are often a node's, and any user could block a renewal with them. */
static void search_service(void *arg, struct object *service)
{
    struct search *s = arg;
    if (s->found == NULL && (slice_equal(service->name, s->name) || list_covers(s, service, "spec.clusterIPs", NULL)))
        s->found = service;
}

static bool is_apiserver(const struct view *v, const struct search *s, struct json_doc *d)
{
    static const char *const lists[] = {"addresses", "notReadyAddresses"};
    const struct object *o = view_get(v, "endpoints", SLICE("default/kubernetes"));
    struct json_iterator subsets = json_iterate(o == NULL ? NULL : json_get(object_tree(o, d), "subsets"));
    while (json_next(&subsets))
        for (size_t n = 0; n < ARRAY_LEN(lists); n++)
            for (struct json_iterator i = json_iterate(json_get(subsets.value, lists[n])); json_next(&i);)
                if (covers(s, json_string_at(i.value, "ip")))
                    return true;
    return false;
}

static bool words_cover(const struct search *s, struct slice lines)
{
    while (lines.size > 0)
        for (struct slice words = slice_cut(&lines, '\n'); words.size > 0;)
            if (covers(s, slice_trim(slice_cut(&words, ' '))))
                return true;
    return false;
}

/* The Endpoints lack a master while it is down, and never have the virtual address or the masters' DNS name. */
static bool is_reserved(const struct view *v, const struct search *s, struct json_doc *d)
{
    const struct object *o = view_get(v, "configmaps", SLICE("kube-system/" HOST_RESERVED_NAMES));
    struct json_iterator i = json_iterate(o == NULL ? NULL : json_get(object_tree(o, d), "data"));
    while (json_next(&i))
        if (words_cover(s, json_string(i.value)))
            return true;
    return false;
}

static int check_unused(const struct view *v, struct search *s, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    const bool apiserver = is_apiserver(v, s, d), reserved = is_reserved(v, s, d);
    json_doc_free(d);
    if (apiserver)
        return err_set(reterr, ERR_FORBIDDEN, "the address belongs to an API server");
    if (reserved)
        return err_set(reterr, ERR_FORBIDDEN,
                       "the ConfigMap kube-system/" HOST_RESERVED_NAMES " reserves the name or the address");
    view_each(v, "nodes", search_node, s);
    if (s->found != NULL)
        return err_set(reterr, ERR_FORBIDDEN, "the name or address belongs to the Node %s", s->found->key);
    view_each(v, "services", search_service, s);
    /* Nodes read these messages, and may read all Services. */
    return s->found == NULL
               ? 0
               : err_set(reterr, ERR_FORBIDDEN, "the name or address belongs to the Service %s", s->found->key);
}

/* --- evidence that they are the node's --- */

/* Without port and brackets. Empty: the request does not record it. */
static struct slice source_of(const struct json *csr)
{
    struct slice host = json_string(json_element(json_get(json_at(csr, "spec.extra"), HOST_SOURCE_EXTRA), 0));
    if (!slice_has_prefix(host, SLICE("[")))
        return host.size == 0 ? SLICE("") : slice_cut(&host, ':');
    const struct slice mapped = SLICE("[::ffff:"); /* an IPv4 client of a dual-stack listener */
    host = slice_from(host, slice_has_prefix(host, mapped) && slice_find(host, '.') < host.size ? mapped.size : 1);
    return slice_cut(&host, ']');
}

static bool is_confirmed(const struct view *v, const struct search *s)
{
    const struct object *o = view_get(v, "configmaps", SLICE("kube-system/" HOST_NODE_NAMES));
    SCOPED_DOC struct json_doc *d = json_doc_new();
    return o != NULL && words_cover(s, json_string(json_get_slice(json_get(object_tree(o, d), "data"), s->node)));
}

#define CONFIRM "to confirm it, add it to the node's key in the ConfigMap kube-system/" HOST_NODE_NAMES

static int check_evidence(const struct view *v, const struct search *s, const struct json *csr, struct err *reterr)
{
    const struct search address = {.node = s->node, .address = s->address}, name = {.node = s->node, .name = s->name};
    const struct slice source = source_of(csr);
    char text[IP_TEXT_MAX];
    if (s->address.size > 0 && !covers(&address, source) && !is_confirmed(v, &address)) {
        ip_print(&s->address, text);
        return err_set(reterr, ERR_FORBIDDEN, "the request for %s came from %.*s; " CONFIRM, text,
                       SLICE_ARGS(source.size > 0 ? source : SLICE("an unknown address")));
    }
    if (s->name.size > 0 && !is_confirmed(v, &name))
        return err_set(reterr, ERR_FORBIDDEN, "the node chose its name itself; " CONFIRM);
    return 0;
}

int csr_names_check(const struct view *v, struct slice node, const struct json *csr, const struct pki_csr *requested,
                    struct err *reterr)
{
    struct search s = {.node = node, .name = requested->dns_name == NULL ? SLICE("") : slice_str(requested->dns_name)};
    if (view_get(v, "nodes", node) == NULL)
        return err_set(reterr, ERR_FORBIDDEN, "the Node does not exist");
    if (requested->address_count > 1 || requested->dns_name_count > 1 ||
        (s.name.size > 0 && !slice_equal(s.name, node)))
        return err_set(reterr, ERR_FORBIDDEN, "the request has more than the node's name and one address");
    /* ip_read refuses ::ffff:10.96.0.1, which Go's TLS accepts for 10.96.0.1. */
    if (requested->address != NULL && (!ip_read(slice_str(requested->address), &s.address) ||
                                       is_special_address(&s.address) || is_cluster_address(v, &s.address)))
        return err_set(reterr, ERR_FORBIDDEN, "%s is not the address of a host", requested->address);
    if (s.name.size > 0 && is_special_name(v, s.name))
        return err_set(reterr, ERR_FORBIDDEN, "%s is not the name of a host", requested->dns_name);
    const int rv = check_unused(v, &s, reterr);
    return rv != 0 ? rv : check_evidence(v, &s, csr, reterr);
}
