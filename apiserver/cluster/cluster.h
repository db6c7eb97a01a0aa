/* The background work of an API server, which apiserver.c starts and stops, and the handlers of kinds that are
 * computed instead of stored. */
#ifndef APISERVER_CLUSTER_CLUSTER_H
#define APISERVER_CLUSTER_CLUSTER_H

#include "common/base.h"
#include "common/buf.h"
#include "common/ip.h"

struct api_request;
struct apiserver;
struct bootstrap;
struct cached;
struct compaction;
struct components;
struct definitions;
struct extension;
struct extensions;
struct crd_services;
struct flow_status;
struct identity;
struct ip_addresses;
struct service_cidrs;
struct policy_status;
struct masters;
struct old_events;
struct usages;

/* bootstrap.c: the system namespaces, default roles and bindings, and the Service `kubernetes`. */
void bootstrap_start(struct apiserver *a);
bool bootstrap_has(const struct apiserver *a, const char *kind); /* readiness awaits no object of this kind */
void bootstrap_stop(struct apiserver *a);
void bootstrap_free(struct bootstrap *b);

/* masters.c: the live API servers, and the endpoints of the Service `kubernetes`. */
void masters_start(struct apiserver *a);
void masters_wake(struct apiserver *a); /* the bootstrap is over, so the endpoints can be written */
void masters_stop(struct apiserver *a);
void masters_free(struct masters *m);
bool masters_have_another(const struct apiserver *a); /* that was alive when this one last renewed its registration */
/* Why some master may not encrypt with the keys that this one has, if the keys were last changed at least `age_ms` ago.
 * NULL: all do. */
const char *masters_doubt_keys(const struct apiserver *a, int64_t age_ms);
void masters_service_address(const struct apiserver *a, char ret[IP_TEXT_MAX]); /* the cluster IP of that Service */

/* service_cidrs.c and ip_addresses.c: these kinds' objects. They start after the bootstrap. `_wake`: the served release
 * has changed. */
void service_cidrs_start(struct apiserver *a);
void service_cidrs_wake(struct apiserver *a);
void service_cidrs_consult(
    struct api_request *r); /* gives the allocator the cached ranges, and adds them to the basis */
void service_cidrs_stop(struct apiserver *a);
void service_cidrs_free(struct service_cidrs *s);
void ip_addresses_start(struct apiserver *a);
void ip_addresses_wake(struct apiserver *a);
void ip_addresses_stop(struct apiserver *a);
void ip_addresses_free(struct ip_addresses *s);
/* True if an IPAddress stands for a cluster IP. Any other reserves its address. */
bool ip_address_is_managed(const struct cached *o);

/* identity.c: this API server's Lease. It starts after the bootstrap. */
void identity_start(struct apiserver *a);
void identity_stop(struct apiserver *a);
void identity_free(struct identity *s);

/* crd_services.c: the APIServices of CRDs' groups. It starts after the bootstrap. */
void crd_services_start(struct apiserver *a);
void crd_services_stop(struct apiserver *a);
void crd_services_free(struct crd_services *s);

/* flow_status.c: the Dangling condition of FlowSchemas. It starts after the bootstrap. */
void flow_status_start(struct apiserver *a);
void flow_status_stop(struct apiserver *a);
void flow_status_free(struct flow_status *s);

/* policy_status.c: status.typeChecking of ValidatingAdmissionPolicies. It starts after the bootstrap. */
void policy_status_start(struct apiserver *a);
void policy_status_stop(struct apiserver *a);
void policy_status_free(struct policy_status *s);

/* definitions.c: serves CRDs, writes their status and deletes their objects. */
void definitions_start(struct apiserver *a);
void definitions_stop(struct apiserver *a);
void definitions_free(struct definitions *s);
/* Finds the request's kind among the cached CRDs, and adds its CRD to the basis, or all of them if it has none. */
void definitions_consult(struct api_request *r);
/* The served kinds, as registry_kinds. A caller that finds none adds all CRDs to the basis with definitions_missed. */
const struct kind *const *definitions_kinds(struct apiserver *a);
void definitions_missed(struct api_request *r);
/* All CRDs up to this revision are served; 0 while changes are being applied. */
int64_t definitions_served(const struct apiserver *a);

/* extensions.c: aggregated servers, their availability and their resources. */
void extensions_start(struct apiserver *a);
void extensions_stop(struct apiserver *a);
void extensions_free(struct extensions *s);
void extensions_print_metrics(const struct apiserver *a, struct buf *out);
void extensions_consult(struct api_request *r); /* serves the cached APIServices, and adds them to the basis */
/* The server of a path, borrowed; NULL: this server. */
const struct extension *extensions_find(const struct apiserver *a, struct slice path);
/* All servers, the highest priority first, borrowed: at most EXTENSIONS_MAX. */
size_t extensions_list(const struct apiserver *a, const struct extension **ret);

/* old_events.c: deletes expired Events that are attached to no lease. */
void old_events_start(struct apiserver *a);
void old_events_stop(struct apiserver *a);
void old_events_free(struct old_events *o);

/* compaction.c: compacts revisions that are older than `age_ms` (0: never). A small store keeps the newest `keeps`. */
void compaction_start(struct apiserver *a, unsigned age_ms, int64_t keeps);
void compaction_stop(struct apiserver *a);
bool compaction_expired(const struct apiserver *a, int64_t revision); /* it was superseded over `age_ms` ago */
void compaction_free(struct compaction *c);

/* ComponentStatuses, and the resource metrics of nodes and pods. `_leave` detaches a request that is being freed; its calls in
 * flight complete by themselves. */
void components_begin(struct api_request *r);
void components_leave(struct components *c);
void usages_begin(struct api_request *r);
void usages_leave(struct usages *u);
void usages_forget_speeds(struct apiserver *a);

#endif
