/* The networking kinds, for the table in kinds.c, and the types and hooks that they share. */
#ifndef APISERVER_KINDS_NETWORK_NETWORK_H
#define APISERVER_KINDS_NETWORK_NETWORK_H

#include "apiserver/fields/kind.h"

extern const struct kind kind_endpoint_slice, kind_endpoints, kind_ingress, kind_ingressclass, kind_ipaddress,
    kind_networkpolicy, kind_service, kind_servicecidr;

/* hooks_service.c */
void fill_service_spec(struct json_doc *d, struct json *v);
void check_endpoint_ip(struct check *c, const struct json *v);
void check_affinity_timeout(struct check *c, const struct json *v);
void check_service_spec(struct check *c, const struct json *v);
void check_service_annotations(struct check *c, const struct json *v);
void check_service_status(struct check *c, const struct json *object, const struct json *old);
void fill_service(struct json_doc *d, struct json *v);
void check_service_update(struct check *c, const struct json *object, const struct json *old);
/* `spec` is a Service's. */
bool service_spec_is_type(const struct json *spec, const char *type);
bool service_spec_is_headless(const struct json *spec);
void service_spec_set_list(struct json_doc *d, struct json *spec, const char *key,
                           struct slice only); /* a list of one string */

/* hooks_service_families.c */
/* Defaults the IP families of a Service. `was` is its previous spec, or NULL. */
void settle_service_families(struct json_doc *d, struct json *spec, const struct json *was,
                             const struct service_networks *n, struct check *c);

/* hooks_service_ranges.c */
void prepare_service_update(struct json_doc *d, struct json *o, const struct json *old);
void claim_service(const struct service_networks *n, const struct json *o, struct claims *out);
int allocate_service(struct json_doc *d, struct json *o, const struct json *old, const struct allocator *a,
                     struct check *c, struct err *reterr);
void prepare_service_create(struct json_doc *d, struct json *o);
/* A load balancer asks each node on this port whether it has pods of the Service. */
bool service_needs_health_port(const struct json *spec);

#endif
