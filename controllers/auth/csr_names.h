/* Which names a node's server certificate may have. One CA signs for nodes and apiservers, so a certificate with
 * another party's name would let the node impersonate that party. Pure. */
#ifndef CONTROLLERS_AUTH_CSR_NAMES_H
#define CONTROLLERS_AUTH_CSR_NAMES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/crypto/pki_csr.h"
#include "controllers/framework/view.h"

/* Accepts at most the node's name and one address. Each needs evidence that it is the node's, and the cluster must know
 * no other use of it. The evidence is the request's source address, or an administrator's entry in HOST_NODE_NAMES. The
 * node's own status is none, because the node writes it. ERR_FORBIDDEN with the reason. */
int csr_names_check(const struct view *v, struct slice node, const struct json *csr, const struct pki_csr *asked,
                    struct err *reterr);

#endif
