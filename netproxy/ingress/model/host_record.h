/* The text of the ConfigMap that records the owners of hosts. Pure. Its keys hold lines:
 *
 *   claims       "shop serves a.example.com". The other verbs are routes, listens and secures
 *   namespaces   "shop UID". A namespace without a line is the one that has the name now
 *   gateways     "shop a.example.com infra": the routes of infra's Gateways share that host
 *
 * 1.2.0 reads only `claims`. It also puts refused claims there, and adds the key `seen` whenever it writes. */
#ifndef NETPROXY_INGRESS_MODEL_HOST_RECORD_H
#define NETPROXY_INGRESS_MODEL_HOST_RECORD_H

#include "common/base.h"
#include "common/kube/ingress_names.h"
#include "netproxy/ingress/model/host_owners.h"

#define CLAIMS_NAMESPACE "kube-system"
#define CLAIMS_COLLECTION "/api/v1/namespaces/" CLAIMS_NAMESPACE "/configmaps"
#define CLAIMS_KEY "claims"

struct host_record {
    const struct json *data; /* the ConfigMap's; may be NULL */
    const struct map *gone;  /* the set of "NAME UID" whose absence the API has confirmed; may be NULL */
    struct map *ret_missing; /* gets the "NAME UID" that the record has and the cache lacks; may be NULL */
};

bool host_record_is_queue(const struct json *data); /* 1.2.0 has written it last */
/* False if it has no claims yet, or a bad line, which may have been meant to keep a host. `*ret_bad` is always set: the
 * first line of `claims` that is no claim, or "". */
bool host_record_is_usable(const struct json *data, struct slice *ret_bad);
/* Reads the record into `o`, and then decides the claims that `o` has. */
void host_record_settle(const struct host_record *r, struct host_owners *o);
/* A merge patch that makes `data` the record of `o`, or NULL if it is that already. Call it once. */
struct json *host_record_changes(struct host_owners *o, const struct json *data, struct json_doc *d);

#endif
