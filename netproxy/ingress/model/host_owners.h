/* Decides which namespace a host belongs to: the one that first served it. Pure. host_record.c reads the owners from
 * their record, and prints the next one. A new owner serves nothing until it has been read from there.
 *
 * A pattern is a host name, ".example.com" for one more label, or "*.example.com" for one or more. A request belongs to
 * the owner of its most specific pattern. */
#ifndef NETPROXY_INGRESS_MODEL_HOST_OWNERS_H
#define NETPROXY_INGRESS_MODEL_HOST_OWNERS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/list.h"
#include "common/map.h"
#include "common/mem.h"

/* Parts of an owner's text in the route table. */
#define OWNER_NONE "*"
#define OWNER_NAMESPACE "/%.*s/"
#define OWNER_GATEWAYS "@%.*s@" /* all routes of this namespace's Gateways share the host */

/* On the owner's oldest object for a host: the namespaces whose Ingresses may use it too, or "*". */
#define OWNER_SHARES_ANNOTATION "keelson.io/share-hosts"
/* All that a ConfigMap holds. Under 1.2.0 one namespace could take 900 KiB, and the others need the rest. */
#define OWNERS_BYTES_MAX ((size_t)1024 * 1024)

/* A listener only keeps the routes of other namespaces' Gateways away. A certificate owns nothing: its line tells
 * whether it is older than a host's owner. */
enum owner_kind { OWNER_INGRESS, OWNER_LISTENER, OWNER_ROUTE, OWNER_CERTIFICATE };

/* An object's wish for a pattern. */
struct host_claim {
    enum owner_kind kind;
    struct slice pattern, namespace;
    const struct json *object; /* NULL: only a line of 1.2.0 is known */
    struct slice gateway;      /* the namespace of a route's or a listener's Gateway */
    bool is_idle;              /* the object is not served, so it gains no host */

    /* host_owners_add sets these. */
    struct slice key;
    size_t sequence;
};

/* One namespace of a name. */
struct host_tenant {
    struct slice name, uid;
    bool is_present; /* otherwise the cache lacks it: it keeps its hosts, and serves none */
    bool is_full;    /* a line has exceeded its share */
    size_t bytes;
};

/* A line of the record. */
struct host_owner {
    enum owner_kind kind;
    struct slice pattern, key; /* "serves *.example.com" */
    struct host_tenant *tenant;
    struct host_tenant *gateway; /* the routes of its Gateways share the host; may be NULL */
    const struct json *object;   /* the tenant's oldest one for the pattern; may be NULL */
    bool is_new;                 /* the record lacks it */
    size_t rank;                 /* its place in the record */
    struct list link;
};

struct host_owners {
    struct arena arena;
    const struct map *namespaces; /* name → struct object *; NULL: every namespace exists */
    const char *record_fault;     /* why no line can be added; may be NULL */
    struct host_claim *claims;
    size_t claim_count, claim_capacity, bytes;
    struct list lines;
    struct map tenants;                    /* name → struct host_tenant * */
    struct map by_key;                     /* → struct host_owner *, as are the next four */
    struct map by_pattern;                 /* the owners that count for requests */
    struct map planned, served, listeners; /* these include the new lines: both kinds, and each alone */
};

enum host_verdict { HOST_SERVED, HOST_TAKEN, HOST_UNRECORDED, HOST_NO_ROOM };

void host_owners_init(struct host_owners *o, const struct map *namespaces);
void host_owners_release(struct host_owners *o);

/* --- deciding --- */

struct host_claim host_claim_of(enum owner_kind kind, const struct json *object, struct slice pattern);
struct slice host_claim_key(const struct host_claim *c, struct arena *arena);
/* `o` may be NULL. It keeps the claim's object and namespaces until its release. */
void host_owners_add(struct host_owners *o, struct host_claim c);
struct host_tenant *host_owners_tenant(struct host_owners *o, struct slice name);
/* Counts the bytes, unless the tenant would have more than is still free. */
bool host_owners_charge(struct host_owners *o, struct host_tenant *t, size_t bytes);
/* Adds a line that the record has, before `next` or at the end. NULL: its key has one already. */
struct host_owner *host_owners_restore(struct host_owners *o, const struct host_claim *c, struct host_owner *next);
void host_owners_sort(struct host_owners *o); /* the claims: served ones first, then by age */
/* The line before which the claim's own belongs, or NULL for the end. */
struct host_owner *host_owners_place(const struct host_owners *o, const struct host_claim *c);
/* Gives the lines their objects, and adds a line for each sorted claim that does not yield. */
void host_owners_grant(struct host_owners *o);
void host_owners_assume_written(struct host_owners *o); /* for a preview */

/* --- results; `o` may be NULL, and then no host has an owner and all are served --- */

const struct host_owner *host_owners_find(const struct host_owners *o, struct slice pattern); /* or NULL */
enum host_verdict host_owners_judge(const struct host_owners *o, const struct host_claim *c);
const char *host_owners_explain(const struct host_owners *o, const struct host_claim *c, struct arena *arena);
/* The rank of the first listener or certificate of the object's namespace with that pattern, or SIZE_MAX. */
size_t host_owners_tls_rank(const struct host_owners *o, const struct json *object, struct slice pattern);

bool host_tenant_is(const struct host_tenant *t, struct slice namespace); /* `t` may be NULL */
/* Whether the owner has precedence over the claim. It may still admit an Ingress to the remaining paths. */
bool host_owner_precedes(const struct host_owner *owner, const struct host_claim *c);
/* Whether it is the owner's namespace, or one with which the owner shares its hosts. */
bool host_owner_admits(const struct host_owner *owner, struct slice namespace);
const char *host_owner_tenants(const struct host_owner *owner, struct arena *arena); /* those: "/shop/blog/" or "*" */
const char *host_owner_name(const struct host_owner *owner, struct arena *arena);    /* "Ingress shop/web" */
const char *host_owner_text(const struct host_owner *owner, struct arena *arena);

#endif
