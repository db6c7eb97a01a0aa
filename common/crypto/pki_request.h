/* What a host that joins a cluster asks for: a key of its own, and the request for its certificate (PKCS#10); and how
 * it knows the cluster's authority by the hash that it was told. OpenSSL's home together with tls.c. */
#ifndef COMMON_CRYPTO_PKI_REQUEST_H
#define COMMON_CRYPTO_PKI_REQUEST_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

struct pki_wanted {
    const char *common_name, *organization;
    const char *dns_name, *address; /* alternative names; NULL: none */
    const char *key_file;           /* the key is read from there, or made there when the file is absent */
};

/* Appends the request in PEM. ERR_PERMISSION, ERR_NO_SPACE, ERR_IO and ERR_TLS about the key's file. */
int pki_request_make(const struct pki_wanted *w, struct buf *ret_pem, struct err *reterr);

#define PKI_HASH_TEXT 65
/* SHA-256 of the public key of a certificate in PEM, as kubeadm prints it behind "sha256:". ERR_TLS: no certificate. */
int pki_key_hash(struct slice certificate_pem, char ret[PKI_HASH_TEXT], struct err *reterr);

/* When a certificate in PEM was made, in seconds since 1970: by the clock of who signed it. ERR_TLS. */
int pki_certificate_since(struct slice certificate_pem, int64_t *ret_s, struct err *reterr);

#endif
