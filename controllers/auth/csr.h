/* Shared by the controllers of CertificateSigningRequests: conditions, the embedded request, and the rules of the
 * built-in signers. */
#ifndef CONTROLLERS_AUTH_CSR_H
#define CONTROLLERS_AUTH_CSR_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/crypto/pki_csr.h"

#define CSRS "certificatesigningrequests.certificates.k8s.io"
#define CSR_CLIENT_SIGNER "kubernetes.io/kube-apiserver-client"
#define CSR_KUBELET_SIGNER "kubernetes.io/kube-apiserver-client-kubelet"
#define CSR_SERVING_SIGNER "kubernetes.io/kubelet-serving"

/* The reason of an approval that covers only the request's address. The signer leaves the DNS name out. */
#define CSR_APPROVED_ADDRESS "AutoApprovedAddressOnly"

bool csr_is(const struct json *csr, const char *condition); /* "Approved", "Denied", "Failed" */
bool csr_is_issued(const struct json *csr);

/* True for the built-in signers, whose certificates the API servers and their clients trust. Other signers are
 * external. */
bool csr_signer_is_ours(struct slice signer);

/* Appends the PEM to `ret_pem` and reads it. ERR_BAD_REQUEST with the reason. */
int csr_read(const struct json *csr, struct arena *arena, struct buf *ret_pem, struct pki_csr *ret, struct err *reterr);

/* Checks the request against the rules of its signer. ERR_INVALID with Kubernetes' message. */
int csr_validate(const struct json *csr, const struct pki_csr *asked, struct err *reterr);

#endif
