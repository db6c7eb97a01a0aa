/* The keys, requests and certificates of PodCertificateRequests and ClusterTrustBundles, for the API server and the
 * node agent. Requests and certificates are in DER format. It uses no file, so any thread may call it. */
#ifndef COMMON_CRYPTO_PKI_POD_H
#define COMMON_CRYPTO_PKI_POD_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

/* Appends a new private key (PKCS #8 in PEM), and a PKCS #10 request without names that it has signed. `type` is a
 * projected source's keyType. An RSA key can take seconds. ERR_INVALID: the type is unknown. ERR_TLS. */
int pki_pod_key_make(const char *type, struct buf *ret_key, struct buf *ret_request, struct err *reterr);

/* Checks the request's type of key and its signature. ERR_INVALID with Kubernetes' message. If the curve or the size is
 * wrong, `ret_key` names it. */
int pki_pod_request_check(struct slice request, struct buf *ret_key, struct err *reterr);

struct pki_facts {
    bool is_ca;
    int64_t from_s, until_s; /* since 1970 */
};

/* False: it is not a certificate. */
bool pki_facts_read(struct slice certificate, struct pki_facts *ret);
bool pki_has_requested_key(struct slice certificate, struct slice request);
/* Calls `see` with each DNS name and e-mail address of the certificate. */
void pki_text_names(struct slice certificate, void (*see)(void *arg, bool is_email, struct slice name), void *arg);

#endif
