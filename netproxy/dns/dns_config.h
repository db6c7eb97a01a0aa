/* The cluster-wide configuration of the DNS: the ConfigMap kube-system/kube-dns, in kube-dns's format, with the keys
 * of dns_records.h added. netproxy.c owns the watch; the DNS process gets each valid configuration. */
#ifndef NETPROXY_DNS_DNS_CONFIG_H
#define NETPROXY_DNS_DNS_CONFIG_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "netproxy/dns/dns.h"

#define DNS_STUB_DOMAINS_MAX 1000

/* Pure. `data` is the ConfigMap's data, or NULL if it is missing. `domain` is the cluster domain, and `own` the
 * address and port of the cluster DNS. ERR_BAD_REQUEST names the first error, and leaves `ret` empty. */
int dns_config_parse(const struct json *data, const char *domain, const char *own, struct dns_forwarding *ret,
                     struct err *reterr);

struct dns_config;

/* `domain` is borrowed until dns_config_close is called. An invalid ConfigMap is reported in the log, a metric and
 * an Event, and the last valid one stays in effect. */
struct dns_config *dns_config_new(struct kube_client *client, const char *domain, const char *own,
                                  void (*configured)(void *arg), void *arg);
/* The data of the last valid ConfigMap as JSON, until the next call of `configured`. Empty: there is none. */
struct slice dns_config_data(const struct dns_config *c);
void dns_config_metrics(const struct dns_config *c, struct buf *out);
void dns_config_close(struct dns_config *c, void (*closed)(void *arg), void *arg);

#endif
