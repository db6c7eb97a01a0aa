/* What the files pki*.c share. Private to them. */
#ifndef COMMON_CRYPTO_PKI_PARTS_H
#define COMMON_CRYPTO_PKI_PARTS_H

#include "common/base.h"
#include "common/err.h"

#include <openssl/x509.h>

/* For what reads PEM: without a password OpenSSL would ask for one at the terminal, and wait. What is encrypted fails.
 */
#define PKI_NO_PASSWORD ((void *)(uintptr_t)"")
#define PKI_BACKDATED_S 300 /* clocks of those who judge a certificate may be so late */

/* ERR_TLS: `what`, and the reason that OpenSSL gives. */
int pki_tls_error(struct err *reterr, const char *what);
int pki_read_key(const char *file, EVP_PKEY **ret, struct err *reterr);
/* An authority's certificate and key; what was read before a failure is the caller's to free, too. */
int pki_load_authority(const char *certificate_file, const char *key_file, X509 **ret_ca, EVP_PKEY **ret_key,
                       struct err *reterr);
/* A certificate with version, serial number, validity and public key; subject and extensions are the caller's. */
X509 *pki_begin_certificate(EVP_PKEY *key, int64_t from_s, int64_t until_s);
bool pki_add_name(X509_NAME *name, const char *field, const char *value);
bool pki_add_extension(X509 *certificate, X509 *issuer, int nid, const char *value);

#endif
