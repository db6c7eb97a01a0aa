/* Moves the clients of the Service `kubernetes` away from a master that has failed. netproxy.c owns it.
 *
 * The Service drops such an endpoint only after about 15 seconds, and client-go keeps a silent connection for 45. Both
 * exceed the 10 seconds in which a leader must renew its Lease. So each node probes the masters to which it has
 * connections, takes a failed one out of its own rules, and then resets those connections. */
#ifndef NETPROXY_SERVICES_API_FAILOVER_H
#define NETPROXY_SERVICES_API_FAILOVER_H

#include "common/base.h"
#include "common/env/env.h"
#include "netproxy/services/model.h"

#define API_FAILOVER_SERVICE "default/kubernetes"

struct api_failover;
struct relays;
struct tls;

struct api_failover_options {
    struct env *env;
    struct tls *tls;            /* outlives it */
    struct relays *relays;      /* they carry the connections of IPv4; NULL: the kernel does */
    void (*changed)(void *arg); /* the Service's rules must be made again */
    void *arg;
};

struct api_failover *api_failover_new(const struct api_failover_options *o);
/* Learns the masters from that Service's rules of one family, and removes those that new connections must avoid. */
void api_failover_filter(struct api_failover *f, enum ip_family family, struct rules *rules);
/* Has a key "SERVICE:PORT MASTER:PORT" for each master whose connections must end. It lives as long as `f`. */
const struct map *api_failover_abandoned(const struct api_failover *f);
void api_failover_applied(struct api_failover *f); /* the kernel has all rules */
void api_failover_close(struct api_failover *f, void (*closed)(void *arg), void *arg);

#endif
