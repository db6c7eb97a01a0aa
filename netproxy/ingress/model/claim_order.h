/* The order in which namespaces have claimed hosts. An object's age does not give it, because an old object can gain a
 * host at any time. So a ConfigMap records the order, with a line for each claim. Claims that it lacks follow by age.
 * Pure. */
#ifndef NETPROXY_INGRESS_MODEL_CLAIM_ORDER_H
#define NETPROXY_INGRESS_MODEL_CLAIM_ORDER_H

#include "common/base.h"
#include "common/kube/ingress_names.h"
#include "netproxy/ingress/model/host_owners.h"

#define CLAIMS_NAMESPACE "kube-system"
#define CLAIMS_COLLECTION "/api/v1/namespaces/" CLAIMS_NAMESPACE "/configmaps"
#define CLAIMS_KEY "claims"
#define CLAIMS_BYTES_MAX ((size_t)900 * 1024) /* a ConfigMap holds 1 MiB */

/* Notes a claim for each line, so that it owns its host even if the caches lack its object. */
void claim_order_note_lines(struct host_owners *o, struct json_doc *d, struct slice record);

/* Notes a claim for each host that one of `o->orphans` had from a listener. The record has a line for each such pair:
 * "NAMESPACE inherits HOST ROUTE GATEWAY_NAMESPACE". */
void claim_order_note_orphans(struct host_owners *o, struct json_doc *d, struct slice record);

/* Decides again between all claims that `o` has noted, in the order of `record`. */
void claim_order_settle(struct host_owners *o, struct slice record);

/* Prints the next record. If that is too long, the namespaces with the most claims lose their latest lines. Then
 * `ret_omitted` maps each of them to the object of its first missing line. */
void claim_order_print(const struct host_owners *o, struct buf *out, struct map *ret_omitted);

/* The rank of the first listener or certificate of the object's namespace with that pattern, or SIZE_MAX. */
size_t claim_order_tls_rank(const struct host_owners *o, const struct json *object, struct slice pattern);

#endif
