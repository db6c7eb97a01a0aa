/* The users' own DNS records: the keys `hosts` and `aliases` of the ConfigMap kube-dns. Pure. The zone looks them up,
 * and dns_config.c reports their errors. */
#ifndef NETPROXY_DNS_DNS_RECORDS_H
#define NETPROXY_DNS_DNS_RECORDS_H

#include "common/base.h"
#include "common/err.h"
#include "netproxy/dns/dns_zone.h"

#define DNS_RECORDS_MAX 5000 /* pairs of a name with an address or a target */

/* Those of one name, or of one address, in the order of their lines. */
struct dns_record_list {
    enum dns_type type;
    const char *data;
    struct dns_record_list *next, *last; /* `last` is set in the first one */
};

/* A zeroed struct is empty. */
struct dns_records {
    struct map names;     /* name → struct dns_record_list *: A and AAAA records, or one CNAME */
    struct map addresses; /* the bytes of an address → the same: PTR records */
    struct arena arena;
};

/* Fills the empty `r` from the ConfigMap's data, which may be NULL. It skips invalid lines, and then returns
 * ERR_BAD_REQUEST with their number and the first ones. `domain` is the cluster domain. */
int dns_records_parse(struct dns_records *r, const struct json *data, const char *domain, struct err *reterr);
void dns_records_release(struct dns_records *r);

#endif
