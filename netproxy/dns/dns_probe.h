/* Sends the node's DNS server a real query, so that readiness does not rest on the process's own word. netproxy.c owns
 * this. */
#ifndef NETPROXY_DNS_DNS_PROBE_H
#define NETPROXY_DNS_DNS_PROBE_H

#include "common/base.h"
#include "common/env/env.h"

struct dns_probe;

/* `address` is the server's, without a port. */
struct dns_probe *dns_probe_new(struct env *env, const char *address, const char *domain);
void dns_probe_send(struct dns_probe *p, const char *server); /* ADDRESS:PORT */
bool dns_probe_has_begun(const struct dns_probe *p);
/* Two queries in a row got no answer before the next, although an earlier one did. A firewall may block all of the
 * host's queries, and still pass those of pods. */
bool dns_probe_fails(const struct dns_probe *p);
void dns_probe_close(struct dns_probe *p, void (*closed)(void *arg), void *arg);

#endif
