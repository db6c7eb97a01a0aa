/* For a host that joins a cluster: creates its key and certificate request (PKCS#10), and computes the hash by which
 * it recognizes the cluster's CA. `keelson` calls it. */
#ifndef COMMON_CRYPTO_PKI_REQUEST_H
#define COMMON_CRYPTO_PKI_REQUEST_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

struct pki_wanted {
    const char *common_name, *organization;
    const char *dns_name, *address; /* alternative names; NULL: none */
    const char *key_file;           /* the key is read from it, or generated if it is absent */
};

/* Appends the request in PEM. ERR_PERMISSION, ERR_NO_SPACE, ERR_IO and ERR_TLS about the key's file. */
int pki_request_make(const struct pki_wanted *w, struct buf *ret_pem, struct err *reterr);

#define PKI_HASH_TEXT 65
/* The SHA-256 of the public key of a certificate in PEM, as kubeadm prints it after "sha256:". ERR_TLS: not a
 * certificate. */
int pki_key_hash(struct slice certificate_pem, char ret[PKI_HASH_TEXT], struct err *reterr);

/* When a certificate in PEM was issued, in seconds since 1970 by the signer's clock. ERR_TLS. */
int pki_certificate_since(struct slice certificate_pem, int64_t *ret_s, struct err *reterr);

/* Calls `see` with each DNS name and IP address of a certificate in PEM. ERR_TLS. */
int pki_certificate_names(struct slice certificate_pem, void (*see)(void *arg, const char *name), void *arg,
                          struct err *reterr);

/* True if the first certificate in the PEM text is self-signed, and may sign certificates. */
bool pki_is_root_ca(struct slice certificate_pem);

#endif
