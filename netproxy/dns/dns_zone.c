/* A Service is kept as its addresses, ports and ready endpoints, and records are made for each question. Stored as
 * records, the names of every endpoint of every Service would cost each node several times as much memory.
 *
 *   [ENDPOINT | _PORT._PROTOCOL] . SERVICE . NAMESPACE . svc . DOMAIN
 *                                  ADDRESS . NAMESPACE . pod . DOMAIN
 *
 * Where the specification is silent, CoreDNS is followed: tests/differential/dns compares the two. */
#include "common/base.h"

#include "netproxy/dns/dns_records.h"
#include "netproxy/dns/dns_zone.h"

#include <stdio.h>
#include <stdlib.h>

#define LABEL_MAX 63
#define LABELS_MAX 5 /* below the domain */
#define ALIAS_DEPTH_MAX 8
#define REVERSE ".in-addr.arpa"
#define REVERSE6 ".ip6.arpa" /* a label for each half of a byte, the last one first */

struct port {
    const char *name, *protocol;
    uint16_t number;
};

struct ports {
    struct port *list;
    size_t count;
};

/* A cluster address, or an address of an endpoint. */
struct host {
    struct ip address;
    bool is_endpoint;
    const char *hostname;      /* of an endpoint; NULL: its address names it */
    const struct ports *ports; /* shared by the endpoints of a slice */
    const struct dns_service *service;
    struct host *next_same, *previous_same; /* with this address, of any Service */
};

struct dns_service {
    struct arena arena;
    const char *name;      /* in full: "web.ns.svc.cluster.local" */
    const char *short_name, *namespace; /* "web.ns", "ns" */
    const char *alias;     /* of an ExternalName; else NULL */
    struct host *hosts;    /* the cluster addresses, then the endpoints by address */
    size_t own_count, count;
    size_t reverse_count;  /* the first hosts, which reverse lookups find */
};

/* One label: what Kubernetes names may be. Anything else stays out of the zone. */
static bool label_valid(struct slice s)
{
    if (s.size == 0 || s.size > LABEL_MAX)
        return false;
    for (size_t i = 0; i < s.size; i++) {
        char c = s.data[i];
        if (!((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_'))
            return false;
    }
    return true;
}

bool dns_name_valid(struct slice s)
{
    if (s.size == 0 || s.size >= DNS_NAME_MAX || s.data[s.size - 1] == '.')
        return false;
    while (s.size > 0)
        if (!label_valid(slice_cut(&s, '.')))
            return false;
    return true;
}

bool dns_name_within(const char *name, const char *domain)
{
    size_t n = strlen(name), d = strlen(domain);
    return n >= d && strcmp(name + n - d, domain) == 0 && (n == d || name[n - d - 1] == '.');
}

/* --- services --- */

static struct slice key_of(const struct ip *address) { return slice_of(address->bytes, address->size); }

static void host_link(struct dns_zone *z, struct host *h)
{
    h->next_same = map_put(&z->addresses, key_of(&h->address), h);
    if (h->next_same != NULL)
        h->next_same->previous_same = h;
}

static void host_unlink(struct dns_zone *z, const struct host *h)
{
    if (h->next_same != NULL)
        h->next_same->previous_same = h->previous_same;
    if (h->previous_same != NULL)
        h->previous_same->next_same = h->next_same;
    else if (h->next_same != NULL)
        map_put(&z->addresses, key_of(&h->address), h->next_same);
    else
        (void)map_remove(&z->addresses, key_of(&h->address)); /* it is `h` */
}

static void count_namespace(struct dns_zone *z, const char *namespace, bool more)
{
    size_t *count = map_get(&z->namespaces, slice_str(namespace));
    if (count == NULL) {
        count = NEW(size_t);
        map_put(&z->namespaces, slice_str(namespace), count);
    }
    *count = more ? *count + 1 : *count - 1;
    if (*count == 0)
        mem_free(map_remove(&z->namespaces, slice_str(namespace)));
}

static void service_free(struct dns_zone *z, struct dns_service *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->reverse_count; i++)
        host_unlink(z, &s->hosts[i]);
    (void)map_remove(&z->names, slice_str(s->short_name)); /* it is `s` */
    count_namespace(z, s->namespace, false);
    arena_clear(&s->arena);
    mem_free(s);
}

static const struct ports *read_ports(struct arena *arena, const struct json *list)
{
    struct ports *ports = arena_alloc(arena, sizeof *ports);
    *ports = (struct ports){.list = arena_alloc(arena, (json_size(list) + 1) * sizeof *ports->list)};
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const struct slice protocol = json_string_at(i.value, "protocol");
        const int64_t number = json_int_at(i.value, "port", 0);
        if (number >= 1 && number <= UINT16_MAX)
            ports->list[ports->count++] =
                (struct port){arena_strdup(arena, json_string_at(i.value, "name")),
                              slice_is(protocol, "UDP") ? "udp" : slice_is(protocol, "SCTP") ? "sctp" : "tcp", (uint16_t)number};
    }
    return ports;
}

static void add_host(struct dns_service *s, struct slice address, struct host h)
{
    h.service = s;
    if (ip_read(address, &h.address))
        s->hosts[s->count++] = h;
}

static void add_endpoints(struct dns_service *s, const struct json *slice)
{
    const struct ports *ports = read_ports(&s->arena, json_get(slice, "ports"));
    for (struct json_iterator i = json_iterate(json_get(slice, "endpoints")); json_next(&i);) {
        const struct slice hostname = json_string_at(i.value, "hostname");
        if (!json_bool_at(i.value, "conditions.ready", true))
            continue;
        const struct host h = {.is_endpoint = true, .ports = ports, .hostname = label_valid(hostname) ? arena_strdup(&s->arena, hostname) : NULL};
        for (struct json_iterator a = json_iterate(json_get(i.value, "addresses")); json_next(&a);)
            add_host(s, json_string(a.value), h);
    }
}

static int by_address(const void *a, const void *b)
{
    return ip_order(&((const struct host *)a)->address, &((const struct host *)b)->address);
}

static void add_hosts(struct dns_service *s, const struct json *service, const struct json *const *slices, size_t count)
{
    size_t most = IP_FAMILIES;
    for (size_t i = 0; i < count; i++)
        for (struct json_iterator e = json_iterate(json_get(slices[i], "endpoints")); json_next(&e);)
            most += json_size(json_get(e.value, "addresses"));
    s->hosts = arena_alloc(&s->arena, most * sizeof *s->hosts);
    const struct host own = {.ports = read_ports(&s->arena, json_at(service, "spec.ports"))};
    add_host(s, json_string_at(service, "spec.clusterIP"), own); /* "None" is no address */
    add_host(s, json_string(json_element(json_at(service, "spec.clusterIPs"), 1)), own);
    s->own_count = s->count;
    for (size_t i = 0; i < count; i++)
        add_endpoints(s, slices[i]);
    qsort(s->hosts + s->own_count, s->count - s->own_count, sizeof *s->hosts, by_address);
}

void dns_zone_put(struct dns_zone *z, struct slice key, const struct json *service, const struct json *const *slices,
                  size_t slice_count)
{
    const struct slice name = json_string_at(service, "metadata.name"), namespace = json_string_at(service, "metadata.namespace");
    struct slice alias = json_string_at(service, "spec.externalName");
    struct ip address;
    service_free(z, map_remove(&z->services, key));
    if (!label_valid(name) || !label_valid(namespace) || name.size + namespace.size + strlen("..svc.") + strlen(z->domain) + LABEL_MAX + 1 >= DNS_NAME_MAX)
        return;
    struct dns_service *s = NEW(struct dns_service);
    s->short_name = arena_printf(&s->arena, "%.*s.%.*s", SLICE_ARGS(name), SLICE_ARGS(namespace));
    s->namespace = s->short_name + name.size + 1;
    s->name = arena_printf(&s->arena, "%s.svc.%s", s->short_name, z->domain);
    alias.size -= slice_has_suffix(alias, SLICE("."));
    if (!slice_is(json_string_at(service, "spec.type"), "ExternalName"))
        add_hosts(s, service, slices, slice_count);
    else if (dns_name_valid(alias) && !ip_read(alias, &address)) /* no resolver takes a CNAME for an address */
        s->alias = arena_strdup(&s->arena, alias);
    /* The endpoints of this DNS are nodes, whose addresses keep the names that the upstream servers have. */
    s->reverse_count = s->own_count > 0 && ip_order(&s->hosts[0].address, &z->server_address) == 0 ? s->own_count : s->count;
    for (size_t i = 0; i < s->reverse_count; i++)
        host_link(z, &s->hosts[i]);
    count_namespace(z, s->namespace, true);
    map_put(&z->names, slice_str(s->short_name), s);
    map_put(&z->services, key, s);
}

void dns_zone_init(struct dns_zone *z, const char *domain)
{
    *z = (struct dns_zone){.domain = domain};
    z->server = arena_printf(&z->texts, "ns.dns.%s", domain);
    z->soa = (struct dns_record){domain, DNS_SOA, arena_printf(&z->texts, "%s hostmaster.%s 1 7200 1800 86400 %d", z->server, domain, DNS_TTL_S)};
}

void dns_zone_release(struct dns_zone *z)
{
    struct map_entry *e;
    if (z == NULL)
        return;
    for (size_t at = 0; (e = map_next(&z->services, &at)) != NULL;)
        service_free(z, e->value);
    map_release(&z->services);
    map_release(&z->names);
    map_release(&z->namespaces);
    map_release(&z->addresses);
    arena_clear(&z->texts);
    arena_clear(&z->made);
    buf_release(&z->additional);
    *z = (struct dns_zone){0};
}

/* --- records --- */

struct search {
    struct dns_zone *zone;
    const char *name; /* that is asked for, or that an alias has led to */
    unsigned type;
    const struct dns_record **found;
    size_t count, max;
    struct map seen;   /* an endpoint may be in two slices, while a controller moves it or with other ports */
    const char *alias; /* what `name` points to; NULL: it is no alias */
};

static bool wants(const struct search *q, enum dns_type type) { return q->type == type || q->type == DNS_ANY; }

static const struct dns_record *make(struct search *q, const char *name, enum dns_type type, const char *data)
{
    return arena_dup(&q->zone->made, &(struct dns_record){name, type, data}, sizeof(struct dns_record));
}

static void add(struct search *q, enum dns_type type, const char *data)
{
    if (q->count < q->max)
        q->found[q->count++] = make(q, q->name, type, data);
}

static bool is_new(struct search *q, const char *text) { return map_put(&q->seen, slice_str(text), q) == NULL; }

static enum dns_type type_of(const struct ip *address) { return ip_family(address) == IP_V6 ? DNS_AAAA : DNS_A; }

static char *text_of(struct search *q, const struct ip *address)
{
    char text[IP_TEXT_MAX];
    ip_print(address, text);
    return arena_strdup(&q->zone->made, slice_str(text));
}

static void add_address(struct search *q, const struct ip *address)
{
    if (wants(q, type_of(address)))
        add(q, type_of(address), text_of(q, address));
}

static void add_additional(struct search *q, const char *name, const struct ip *address)
{
    const struct dns_record *r = make(q, name, type_of(address), text_of(q, address));
    buf_append(&q->zone->additional, &r, sizeof(const struct dns_record *));
}

static const char *name_of(struct search *q, const struct host *h)
{
    if (!h->is_endpoint)
        return h->service->name;
    char *dashed = h->hostname == NULL ? text_of(q, &h->address) : NULL;
    for (char *at = dashed; at != NULL && *at != '\0'; at++)
        *at = *at == '.' || *at == ':' ? '-' : *at;
    return arena_printf(&q->zone->made, "%s.%s", dashed == NULL ? h->hostname : dashed, h->service->name);
}

/* "10-244-1-2", "fd00--2". */
static bool read_dashed(struct slice label, struct ip *ret)
{
    char text[IP_TEXT_MAX];
    if (label.size >= sizeof text || slice_find(label, ':') < label.size)
        return false;
    for (size_t family = 0; family < IP_FAMILIES; family++) {
        for (size_t i = 0; i < label.size; i++)
            text[i] = (char)(label.data[i] != '-' ? label.data[i] : family == IP_V4 ? '.' : ':');
        if (ip_read(slice_of(text, label.size), ret))
            return true;
    }
    return false;
}

/* --- names of services --- */

/* The labels before a Service's own name. */
struct selection {
    struct slice endpoint, port, protocol; /* empty: any */
    struct ip endpoint_address;            /* that `endpoint` spells; size 0: none */
};

static bool port_matches(const struct selection *s, const struct port *p)
{
    return (s->port.size == 0 || slice_is(s->port, p->name)) && (s->protocol.size == 0 || slice_is(s->protocol, p->protocol));
}

/* 0: the host is not meant. One without ports counts once. */
static size_t matches(const struct selection *s, const struct host *h)
{
    size_t count = h->ports->count == 0 && s->port.size + s->protocol.size == 0;
    if (s->endpoint.size > 0 && (h->hostname != NULL ? !slice_is(s->endpoint, h->hostname) : ip_order(&s->endpoint_address, &h->address) != 0))
        return 0;
    for (size_t i = 0; i < h->ports->count; i++)
        count += port_matches(s, &h->ports->list[i]);
    return count;
}

static void add_srv(struct search *q, const struct selection *s, const struct host *h, size_t total)
{
    struct arena *arena = &q->zone->made;
    const char *target = name_of(q, h);
    for (size_t i = 0; i < h->ports->count && q->count < q->max; i++) {
        const struct port *p = &h->ports->list[i];
        if (!port_matches(s, p))
            continue;
        const char *data = arena_printf(arena, "0 %zu %u %s", MAX(100 / total, (size_t)1), p->number, target);
        if (is_new(q, data))
            add(q, DNS_SRV, data);
        if (is_new(q, arena_printf(arena, "%s %s", target, text_of(q, &h->address))))
            add_additional(q, target, &h->address);
    }
}

/* A headless Service without ready endpoints has no name. */
static bool find_service(struct search *q, const struct dns_service *service, const struct selection *s)
{
    const bool own = service->own_count > 0 && s->endpoint.size == 0;
    const size_t first = own ? 0 : service->own_count, end = own ? service->own_count : service->count;
    const struct host *last = NULL;
    size_t total = 0;
    if (service->alias != NULL && s->endpoint.size + s->port.size + s->protocol.size == 0) {
        q->alias = service->alias;
        add(q, DNS_CNAME, service->alias);
        return true;
    }
    for (size_t i = first; i < end; i++)
        total += matches(s, &service->hosts[i]);
    for (size_t i = first; i < end && total > 0 && q->count < q->max; i++) {
        const struct host *h = &service->hosts[i];
        if (matches(s, h) == 0)
            continue;
        if (q->type == DNS_SRV)
            add_srv(q, s, h, total);
        else if (last == NULL || ip_order(&last->address, &h->address) != 0)
            add_address(q, &h->address);
        last = h;
    }
    return total > 0;
}

static struct slice without_underscore(struct slice label)
{
    return label.size > 0 && label.data[0] == '_' ? slice_from(label, 1) : label;
}

/* `labels`: those before "svc", at least the Service and the namespace. */
static bool find_in_svc(struct search *q, const struct slice *labels, size_t count)
{
    const struct slice service = labels[count - 2], namespace = labels[count - 1];
    const struct dns_service *found = map_get(&q->zone->names, slice_of(service.data, service.size + 1 + namespace.size));
    struct selection s = {.endpoint = {NULL, 0}};
    if (count == 3) {
        s.endpoint = labels[0];
        if (!read_dashed(labels[0], &s.endpoint_address))
            s.endpoint_address = (struct ip){.size = 0};
    } else if (count == 4) {
        s.port = without_underscore(labels[0]);
        s.protocol = without_underscore(labels[1]);
    }
    return found != NULL && find_service(q, found, &s);
}

/* --- other names --- */

/* The name spells the address, whether or not there is such a pod. Labels before the address are ignored. */
static bool find_in_pod(struct search *q, const struct slice *labels, size_t count)
{
    const char *name = labels[count - 2].data;
    struct ip address;
    if (!dns_name_valid(slice_str(name)) || !read_dashed(labels[count - 2], &address))
        return false;
    add_address(q, &address);
    if (q->type == DNS_SRV) {
        add(q, DNS_SRV, arena_printf(&q->zone->made, "0 100 0 %s", name));
        add_additional(q, name, &address);
    }
    return true;
}

static void find_apex(struct search *q)
{
    struct dns_zone *z = q->zone;
    if (wants(q, DNS_SOA))
        add(q, DNS_SOA, z->soa.data);
    if (wants(q, DNS_NS))
        add(q, DNS_NS, z->server);
    if (q->type == DNS_NS && z->server_address.size > 0)
        add_additional(q, z->server, &z->server_address);
}

static bool find_in_domain(struct search *q)
{
    struct dns_zone *z = q->zone;
    struct slice labels[LABELS_MAX], rest = slice_str(q->name);
    size_t count = 0;
    rest.size -= MIN(rest.size, strlen(z->domain) + 1);
    if (slice_is(rest, "dns-version") && wants(q, DNS_TXT))
        add(q, DNS_TXT, "\"1.1.0\"");
    if (slice_is(rest, "ns.dns") && z->server_address.size > 0)
        add_address(q, &z->server_address);
    if (rest.size == 0)
        find_apex(q);
    if (rest.size == 0 || slice_is(rest, "dns-version") || slice_is(rest, "ns.dns") || slice_is(rest, "svc") || slice_is(rest, "pod"))
        return true;
    while (rest.size > 0 && count < LABELS_MAX)
        labels[count++] = slice_cut(&rest, '.');
    const bool in_svc = slice_is(labels[count - 1], "svc"), in_pod = slice_is(labels[count - 1], "pod");
    if (rest.size > 0 || (!in_svc && !in_pod))
        return false;
    if (count == 2)
        return map_get(&z->namespaces, labels[0]) != NULL;
    if (in_svc)
        return find_in_svc(q, labels, count - 1);
    return find_in_pod(q, labels, count - 1);
}

static bool read_reverse(struct slice name, struct ip *ret)
{
    char text[IP_TEXT_MAX] = "";
    const bool six = slice_has_suffix(name, SLICE(REVERSE6));
    size_t size = 0, count = 0;
    if (!six && !slice_has_suffix(name, SLICE(REVERSE)))
        return false;
    name.size -= strlen(six ? REVERSE6 : REVERSE);
    for (size_t end = name.size; end > 0 && count < (six ? 32 : 4); count++) {
        size_t begin = end;
        while (begin > 0 && name.data[begin - 1] != '.')
            begin--;
        if (end - begin > (six ? 1 : 3))
            return false;
        size += (size_t)snprintf(text + size, sizeof text - size, "%s%.*s", count == 0 || (six && count % 4 != 0) ? "" : six ? ":" : ".",
                                 (int)(end - begin), name.data + begin);
        name.size = end = begin - (begin > 0);
    }
    return name.size == 0 && count == (six ? 32 : 4) && ip_read(slice_str(text), ret) && (ip_family(ret) == IP_V6) == six;
}

static const struct dns_record_list *records_of(const struct dns_zone *z, const char *name)
{
    return z->records == NULL ? NULL : map_get(&z->records->names, slice_str(name));
}

bool dns_zone_has(const struct dns_zone *z, const char *name) { return dns_name_within(name, z->domain) || records_of(z, name) != NULL; }

/* As with CoreDNS' hosts plugin, they come before the cluster's, and a name has no records of other types. */
static bool find_in_records(struct search *q)
{
    const struct dns_record_list *first = records_of(q->zone, q->name);
    struct ip address;
    if (first == NULL && q->zone->records != NULL && wants(q, DNS_PTR) && read_reverse(slice_str(q->name), &address))
        first = map_get(&q->zone->records->addresses, key_of(&address));
    for (const struct dns_record_list *r = first; r != NULL; r = r->next) {
        if (r->type == DNS_CNAME)
            q->alias = r->data;
        if (r->type == DNS_CNAME || wants(q, r->type))
            add(q, r->type, r->data);
    }
    return first != NULL;
}

/* A cluster address has the name of its Service only. */
static bool find_reverse(struct search *q)
{
    struct ip address;
    const struct host *first = wants(q, DNS_PTR) && read_reverse(slice_str(q->name), &address) ? map_get(&q->zone->addresses, key_of(&address)) : NULL;
    bool is_own = false;
    for (const struct host *h = first; h != NULL; h = h->next_same)
        is_own = is_own || !h->is_endpoint;
    for (const struct host *h = first; h != NULL && q->count < q->max; h = h->next_same)
        if (h->is_endpoint != is_own && is_new(q, name_of(q, h)))
            add(q, DNS_PTR, name_of(q, h));
    return first != NULL;
}

static bool has_passed(const struct search *q, const char *name)
{
    for (size_t i = 0; i < q->count; i++)
        if (strcmp(q->found[i]->name, name) == 0)
            return true;
    return false;
}

enum dns_outcome dns_zone_find(struct dns_zone *z, const char *name, unsigned type, const struct dns_record **ret,
                               size_t max, size_t *ret_count)
{
    arena_clear(&z->made);
    buf_reset(&z->additional);
    struct search q = {.zone = z, .name = arena_strdup(&z->made, slice_str(name)), .type = type, .found = ret, .max = max};
    const bool ours = dns_name_within(name, z->domain), exists = ours ? find_in_domain(&q) : find_in_records(&q) || find_reverse(&q);
    for (unsigned depth = 1; depth < ALIAS_DEPTH_MAX && q.alias != NULL && type != DNS_CNAME && type != DNS_ANY &&
                             dns_zone_has(z, q.alias) && !has_passed(&q, q.alias); depth++) {
        q.name = q.alias;
        q.alias = NULL;
        if (!find_in_records(&q))
            (void)find_in_domain(&q); /* an alias to nothing is a response all the same */
    }
    map_release(&q.seen);
    *ret_count = q.count;
    return exists ? DNS_FOUND : ours ? DNS_NO_NAME : DNS_FOREIGN;
}

const struct dns_record *const *dns_zone_additional(const struct dns_zone *z, size_t *ret_count)
{
    *ret_count = z->additional.size / sizeof(const struct dns_record *);
    return (const struct dns_record *const *)(const void *)z->additional.data;
}
