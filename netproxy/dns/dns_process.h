/* netproxy parses pods' DNS queries in a child process that has no capabilities and no API credentials. The child
 * (dns_child.c) binds the port, drops its privileges and runs dns.c. This is the parent's side.
 *
 *   starting ──"listening"──▶ listening ──"complete"──▶ serving        from any state: exited
 *
 * To the child, on its standard input: a 32-bit big-endian size, then one of these JSON objects.
 *   {"key": "NAMESPACE/NAME", "service": {…} or null, "slices": […]}
 *   {"forwarding": the data of the ConfigMap kube-dns, or null}
 *   {"upstreams": "ADDRESS:PORT,…"}
 *   {"listen": "ADDRESS:PORT", "pods": CIDR}   for dns_serve_cluster
 *   {"client": ADDRESS, "allowed": true or false}
 *   {"complete": true}      all Services have been sent
 * From the child, on its standard output, one line each:
 *   listening | complete | in-use MESSAGE | failed MESSAGE | metrics TEXT, with a tab for each line break */
#ifndef NETPROXY_DNS_DNS_PROCESS_H
#define NETPROXY_DNS_DNS_PROCESS_H

#include "common/base.h"
#include "common/env/env.h"
#include "netproxy/dns/dns.h"
#include "netproxy/services/changed_services.h"

#define DNS_CHILD_FLAG "--dns-child" /* followed by LISTEN DOMAIN OWN ADDRESS [UPSTREAM…] */
#define DNS_CHILD_METRICS_MS 1000    /* metrics are also the child's heartbeat */

struct dns_process;

struct dns_process_options {
    struct dns_options server;
    const char *own, *address;    /* the address that clients use: with the port, and without */
    void (*listening)(void *arg); /* the owner now sends every Service and the forwarding, then dns_process_complete */
    /* The process is freed before this call. ERR_ADDRESS_IN_USE: another program has the port. */
    void (*exited)(void *arg, const struct err *why);
    void *arg;
};

/* Strings are copied. The program must call dns_child_main when its first argument is DNS_CHILD_FLAG. */
struct dns_process *dns_process_new(struct env *env, const struct dns_process_options *o);
/* These six do nothing until the child listens. */
void dns_process_put(struct dns_process *p, struct slice key, const struct changed_service *s);
void dns_process_forward(struct dns_process *p, struct slice data); /* valid for dns_config_parse; empty: none */
void dns_process_set_upstreams(struct dns_process *p, const char *const upstreams[DNS_UPSTREAMS_MAX]);
void dns_process_serve_cluster(struct dns_process *p, const char *listen, const char *pods);
void dns_process_allow(struct dns_process *p, struct slice address, bool allowed);
void dns_process_complete(struct dns_process *p);
bool dns_process_serves(const struct dns_process *p); /* the child has read all Services */
void dns_process_metrics(const struct dns_process *p, struct buf *out);
void dns_process_close(struct dns_process *p, void (*closed)(void *arg), void *arg); /* `exited` is not called */

int dns_child_main(int argc, char **argv); /* the exit code */

#endif
