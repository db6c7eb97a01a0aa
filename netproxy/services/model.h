/* The pure model of the service proxy: Services and EndpointSlices in, rules of one IP family out. Backends (nftables
 * first) render and apply them. */
#ifndef NETPROXY_MODEL_H
#define NETPROXY_MODEL_H

#include "common/base.h"
#include "common/ip.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "common/mem.h"

#define MODEL_ENDPOINTS_MAX 65536 /* per rule: as many as a /16 network of pods holds */
#define MODEL_NODE_ANNOTATION "keelson.io/load-balancer-node"
#define MODEL_RANGES_ANNOTATION "service.beta.kubernetes.io/load-balancer-source-ranges"

enum rule_protocol { RULE_TCP, RULE_UDP, RULE_SCTP };

/* Where new connections go. */
enum rule_verdict {
    RULE_FORWARD,
    RULE_REJECT, /* nothing serves: the client is told at once */
    RULE_DROP, /* a Local policy, and what serves is on other nodes: whoever balances in front must time out and move on
                */
};

enum model_hint { MODEL_NO_HINT, MODEL_HINTED_HERE, MODEL_HINTED_ELSEWHERE };
enum model_hint_scope { MODEL_FOR_NODE, MODEL_FOR_ZONE, MODEL_HINT_SCOPES }; /* in the order of preference */

struct rule_endpoint {
    char address[IP_TEXT_MAX]; /* numeric */
    uint16_t port;
    bool local; /* on this node */
    enum model_hint hints[MODEL_HINT_SCOPES]; /* whether it should serve this node, and this node's zone */
    bool only_local;      /* it serves only clients that must stay on this node: it is terminating, or hinted elsewhere */
    bool nodeless;        /* it names no node, as Endpoints written by hand usually do not */
};

/* `stays_local`: a Local policy keeps the client on this node. */
static inline bool model_serves(const struct rule_endpoint *e, bool stays_local) { return stays_local ? e->local : !e->only_local; }

/* Such an endpoint needs a hairpin rule. `pods`: the network of all pods. */
bool model_may_be_own_pod(const struct rule_endpoint *e, const struct ip_range *pods);

/* One virtual address and port, or one node port (address empty), and where it leads. */
struct rule {
    char address[IP_TEXT_MAX];
    uint16_t port;
    enum rule_protocol protocol;
    enum rule_verdict verdict;
    bool external;                   /* a node port, external IP or balancer address, not the cluster address */
    bool external_local;             /* from outside the cluster only endpoints of this node; from inside all of them */
    bool internal_local;             /* the cluster address leads to endpoints of this node alone */
    bool on_node;                    /* an address of this node, to which the pods of other nodes send too */
    unsigned affinity_seconds;       /* 0: none */
    struct rule_endpoint *endpoints; /* sorted by address and port */
    size_t endpoint_count;           /* 0 unless the verdict is RULE_FORWARD */
    struct rule_endpoint *bypassed;  /* of UDP, sorted: other serving endpoints. They get no new flows, but keep theirs */
    size_t bypassed_count;
    bool restricted;                 /* only clients with one of these addresses get in, none of them twice */
    struct ip_range *clients;
    size_t client_count;
    const char *comment;             /* "namespace/service:port" */
    struct rule *next_claim;         /* the book's (rule_table.h) */
};

size_t model_count_serving(const struct rule *r, bool stays_local);

struct rules {
    struct rule *rules; /* sorted by protocol, address, port: equal input gives equal output; no two for one triple */
    size_t count;
    struct arena arena; /* owns all of it */
};

#define MODEL_NODE_ADDRESSES_MAX 8

/* This node's addresses, and the ports of a LoadBalancer Service that are served on them. */
struct model_node_ports {
    struct ip addresses[MODEL_NODE_ADDRESSES_MAX];
    size_t address_count;
    struct map ports;
};
void model_node_ports_add(struct model_node_ports *p, uint16_t port, enum rule_protocol protocol);
/* The members "port" and "protocol" of an object; false: they are invalid. */
bool model_read_port(const struct json *object, uint16_t *ret_port, enum rule_protocol *ret_protocol);

/* `services` and `slices` are arrays of object trees. Malformed objects are left out, never fatal. A service whose
 * cluster address is `skip_address` is somebody else's to serve (the node's own DNS); NULL: none. */
struct model_input {
    const struct json *const *services;
    size_t service_count;
    const struct json *const *slices;
    size_t slice_count;
    const char *node_name;
    const char *skip_address;
    const char *zone; /* of the node; "" or NULL: it says none */
    enum ip_family family;
    const struct model_node_ports *on_node; /* of the only Service; NULL: none */
};
void model_rules(const struct model_input *in, struct rules *ret);
void rules_release(struct rules *r);

/* Of struct rule_endpoint, by address and port. */
int model_endpoint_order(const void *a, const void *b);
/* Of struct rule, by protocol, address and port. */
int model_triple_order(const void *a, const void *b);

/* Numeric IPv4 address, as bytes it takes in a set: no IPv6, no white space, nothing a rule language could misread. */
bool model_ipv4(struct slice text);
bool model_address(struct slice text, uint32_t *ret); /* the same, as a number in host order */
/* An address of that family in its usual form, which is one text for each; false: it is none. */
bool model_is_of(struct slice text, enum ip_family family, char ret[IP_TEXT_MAX]);
#define MODEL_RANGE_TEXT_MAX (2 * IP_TEXT_MAX)
void model_range_print(const struct ip_range *r, char text[MODEL_RANGE_TEXT_MAX]); /* "10.0.0.0-10.0.0.7" */
/* Its cluster address of that family; data NULL: it has none. */
struct slice model_cluster_address(const struct json *service, enum ip_family family);
/* The proxy leaves headless, external-name and foreign services alone: true when it does. */
bool model_service_ignored(const struct json *service);
/* Fills an empty spec.loadBalancerSourceRanges from the annotation, if a built-in load balancer serves the Service.
 * Returns `service`. */
struct json *model_adopt_source_ranges(struct json_doc *d, struct json *service);
/* True if some of its external addresses or source ranges get no rules (common/kube/service_limits.h). */
bool model_service_exceeds(const struct json *service);
#define MODEL_SMALL_SERVICE_BYTES 1024 /* no shorter JSON has enough ports, addresses and ranges for that */

#endif
