/* Checks the nodes' server certificates in their CertificateSigningRequests, for the installer and `keelson doctor`. */
#ifndef TOOLS_KEELSON_PKI_SERVING_CERTIFICATES_H
#define TOOLS_KEELSON_PKI_SERVING_CERTIFICATES_H

#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/plan.h"

/* Warns on standard error if a node's certificate is valid for this master's address, virtual address or --name. */
void serving_certificates_warn(struct api *a, const struct cluster *c);
/* Calls `report` for each such certificate, and for each node whose latest request is pending. `a` may be NULL. */
void serving_certificates_check(struct api *a, const struct cluster *c,
                                void (*report)(void *arg, const char *remedy, const char *problem), void *arg);

#endif
