/* What the files that convert the Gateway API share: gateway.c and gateway_*.c. */
#ifndef NETPROXY_INGRESS_GATEWAY_GATEWAY_PARTS_H
#define NETPROXY_INGRESS_GATEWAY_GATEWAY_PARTS_H

#include "common/base.h"
#include "common/kube/selector.h"
#include "common/work_budget.h"
#include "netproxy/ingress/gateway/gateway.h"
#include "netproxy/ingress/gateway/route_rules.h"
#include "netproxy/ingress/model/rule_parts.h"

#define GATEWAY_ENTRY_BYTES 256 /* charged for a listener or a match, besides the user's text in it */
#define GATEWAY_PARENTS_MAX 32  /* these two are limits of the Gateway API, which a CRD may lack */
#define GATEWAY_HOSTNAMES_MAX 16

enum listener_protocol { LISTENER_OTHER, LISTENER_HTTP, LISTENER_HTTPS, LISTENER_TLS };

struct listener {
    const struct json *gateway, *spec;
    struct json *status; /* its entry in the Gateway's status */
    struct slice hostname;
    enum listener_protocol protocol;
    const char *refusal, *reason; /* why it is not accepted, or NULL */
    bool is_conflicted;
    bool good;      /* it serves its routes */
    unsigned kinds; /* a bit for each enum gateway_kind that it takes */
    unsigned door;  /* 0: the shared ports, or none yet */
    int64_t attached;
    struct selector namespaces;
    const struct listener *siblings; /* all listeners of the Gateway */
    uint64_t narrower;               /* a bit for each sibling that takes some of its hosts */
    struct json *ceded;              /* their hosts, for the router; NULL: none */
};

struct listeners { /* all belong to one Gateway */
    const struct json *gateway;
    bool is_dedicated;
    const char *client_file; /* its certificate for backends; NULL: it names none; "": that is unusable */
    size_t count;
    struct listener all[];
};

struct gateway_work {
    const struct gateway_input *in;
    struct model *model;
    struct json_doc *d;
    struct gateways *out;
    struct map listeners; /* "namespace/name" of a Gateway of this controller → struct listeners * */
    struct shares bytes;
    struct map grants;          /* "from-kind from-namespace to-kind to-namespace name"; an empty name stands for all */
    struct map policies;        /* "namespace/service" → struct policy_target * */
    struct map doors;           /* their ports */
    struct host_claim hostless; /* the oldest route or Ingress on the shared ports without a host */
    struct tls_policy *all_policies;
    size_t policy_count;
};

struct rule {
    struct json *action;  /* for the router */
    struct json *matches; /* their conditions, at least one */
};

/* A route that has a Gateway of this controller as a parent. */
struct attached {
    const struct json *route;
    enum gateway_kind kind;
    struct gateway_work *work;
    struct rule *rules; /* NULL: not read yet */
    size_t rule_count;
    const char *client_file; /* that of the Gateway for which they were read */
    const char *invalid;     /* why the route is rejected, or NULL */
    const char *note;        /* a warning for its author, or NULL */
    const char *unresolved;  /* a reference that cannot be resolved */
    const char *unresolved_reason;
    struct host_claim lost; /* the first host that it does not get; its object is NULL if there is none */
    bool awaits_record;     /* its status is not known yet */
    /* Each match is written once for each host and listener, so a small route can expand to gigabytes. */
    size_t copies, copies_bytes; /* their number, and the names that they add to a match */
    struct work_budget budget;   /* a unit of work is a copy of a match */
};

/* gateway_status.c. A condition that holds without a message has its type as the reason. */
void gateway_condition(struct gateway_work *w, struct json *status, const struct json *object, const char *type,
                       bool holds, const char *reason, const char *message);
struct json *gateway_status_for(struct gateway_work *w, enum gateway_kind kind, const struct json *object);
/* A copy of the entries of other controllers in the status's list. `*ret_was_ours`: it has one of this controller. */
struct json *gateway_foreign_entries(struct gateway_work *w, const struct json *object, const char *list,
                                     bool *ret_was_ours);

/* gateway_listeners.c */
struct slice gateway_namespace_of(const struct json *reference, const struct json *object);
/* Takes bytes from the share of the object's namespace. Returns why it cannot, or NULL. */
const char *gateway_charge(struct gateway_work *w, const struct json *object, size_t bytes);
/* Whether `pattern`, which may be a wildcard or empty, matches every host that `host` matches. */
bool gateway_host_includes(struct slice pattern, struct slice host);
void listeners_add_class(struct gateway_work *w, const struct json *class);
void listeners_add(struct gateway_work *w, const struct json *gateway);
struct listeners *listeners_find(const struct gateway_work *w, struct slice namespace, struct slice name); /* or NULL */
/* The same for an element of a route's parentRefs. */
struct listeners *listeners_of(const struct gateway_work *w, const struct json *parent, const struct json *route);
struct host_claim listener_claim(const struct listener *l, enum owner_kind kind, const struct json *object,
                                 struct slice host);
bool listener_allows(const struct gateway_work *w, const struct listener *l, const struct attached *a);
bool listener_cedes(const struct listener *l, struct slice host); /* a more specific sibling has all of its requests */
void listeners_finish(struct gateway_work *w);                    /* completes their statuses */

/* gateway_service.c: sets the doors of a dedicated Gateway's accepted listeners, and returns its addresses in the
 * format of an Ingress's status. */
const struct json *gateway_dedicate(struct gateway_work *w, struct listeners *of);

/* gateway_grants.c */
void grants_read(struct gateway_work *w);
bool grants_allow(struct gateway_work *w, enum gateway_kind kind, const struct json *from, const char *to_kind,
                  const struct json *reference);

/* gateway_rules.c: sets the rules. If it sets `invalid`, they only close the paths that a filter may guard. */
void gateway_read_rules(struct gateway_work *w, struct attached *a);

/* gateway_backend_tls.c */
void policies_read(struct gateway_work *w, const struct json *const *oldest_first);
/* Adds the TLS settings of the port's policy to `v`, if it has one. False: that policy, or the Gateway's certificate, is invalid. */
bool policies_apply(struct gateway_work *w, const struct attached *a, const struct json *reference,
                    const struct service_port *port, struct backend_variant *v);
void policies_finish(struct gateway_work *w); /* completes their statuses */

#endif
