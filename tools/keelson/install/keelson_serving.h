/* Nodes' server certificates, as an administrator sees them in their CertificateSigningRequests. */
#ifndef TOOLS_KEELSON_SERVING_H
#define TOOLS_KEELSON_SERVING_H

#include "common/base.h"
#include "tools/keelson/cmd/keelson_doctor.h"

/* Warns on standard error if a node's certificate is valid for this master's address, virtual address or --name. */
void serving_warn(struct api *a, const struct cluster *c);
/* Reports the same, and each node whose last request is pending. */
void doctor_serving(struct doctor *d);

#endif
