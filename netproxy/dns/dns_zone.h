/* The pure model of cluster DNS: Services and EndpointSlices in, names and records out (the DNS specification of
 * Kubernetes, schema 1.1.0). Names are lower-case, without the last dot. What a service has is put and taken away by
 * itself, so that a change costs what its service is large, whatever else there is. */
#ifndef NETPROXY_DNS_ZONE_H
#define NETPROXY_DNS_ZONE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/ip.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "common/mem.h"

#define DNS_TTL_S 5
#define DNS_NAME_MAX 254

enum dns_type {
    DNS_A = 1,
    DNS_NS = 2,
    DNS_CNAME = 5,
    DNS_SOA = 6,
    DNS_PTR = 12,
    DNS_TXT = 16,
    DNS_AAAA = 28,
    DNS_SRV = 33,
    DNS_ANY = 255
};

struct dns_record {
    const char *name;
    enum dns_type type;
    const char *data; /* an address; a name; "priority weight port name" */
};

struct dns_records;

struct dns_zone {
    const char *domain;       /* "cluster.local" */
    struct ip server_address; /* of this DNS, for the NS record; its owner sets it. Size 0: unknown */
    const struct dns_records *records; /* the users' own; its owner sets it. NULL: none */
    struct dns_record soa;
    const char *server;    /* "ns.dns.cluster.local" */
    struct map services;   /* "namespace/name" → struct dns_service * */
    struct map names;      /* "name.namespace" → the same */
    struct map namespaces; /* those with Services → size_t *: how many */
    struct map addresses;  /* bytes of an address → the first cluster address or endpoint that has it */
    struct arena texts;
    struct arena made;     /* the records of the last question */
    struct buf additional; /* const struct dns_record *, of it too */
};

enum dns_outcome {
    DNS_FOUND,   /* records, or none of that type: NOERROR either way */
    DNS_NO_NAME, /* NXDOMAIN */
    DNS_FOREIGN, /* not a name of the cluster: ask elsewhere */
};

/* `domain` is borrowed and must outlive the zone. */
void dns_zone_init(struct dns_zone *z, const char *domain);
void dns_zone_release(struct dns_zone *z);

/* Puts all names of one service in the place of those that it had. `service` NULL: it is gone. `slices`: its own. */
void dns_zone_put(struct dns_zone *z, struct slice key, const struct json *service, const struct json *const *slices,
                  size_t slice_count);

#define DNS_ANSWERS_MAX 4096 /* more addresses do not fit into a message, over TCP either */

bool dns_name_valid(struct slice name); /* lower-case, without the last dot */
bool dns_name_within(const char *name, const char *domain); /* is it the domain or a name below it? */

bool dns_zone_has(const struct dns_zone *z, const char *name); /* the name is in the domain, or has a user's record */

/* What a question has as answer: at most `max` records, borrowed from the zone until the next question or change. An
 * alias is followed within the cluster. */
enum dns_outcome dns_zone_find(struct dns_zone *z, const char *name, unsigned type, const struct dns_record **ret,
                               size_t max, size_t *ret_count);
/* For the additional section of the last question: the addresses of the targets of its SRV or NS records. */
const struct dns_record *const *dns_zone_additional(const struct dns_zone *z, size_t *ret_count);

#endif
