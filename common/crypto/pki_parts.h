/* What the files pki*.c share. Private to them. */
#ifndef COMMON_CRYPTO_PKI_PARTS_H
#define COMMON_CRYPTO_PKI_PARTS_H

#include "common/base.h"
#include "common/err.h"

#include <openssl/x509.h>

/* For functions that read PEM. Without a password OpenSSL would prompt at the terminal. With this one, encrypted
 * input fails. */
#define PKI_NO_PASSWORD ((void *)(uintptr_t)"")
#define PKI_BACKDATED_S 300 /* tolerates verifiers whose clocks are behind */

/* ERR_TLS: `what`, and the reason that OpenSSL gives. */
int pki_tls_error(struct err *reterr, const char *what);
int pki_read_key(const char *file, EVP_PKEY **ret, struct err *reterr);
/* Loads a CA's certificate and key. The caller frees both, also after a failure. */
int pki_load_authority(const char *certificate_file, const char *key_file, X509 **ret_ca, EVP_PKEY **ret_key,
                       struct err *reterr);
/* A certificate with version, serial number, validity and public key; subject and extensions are the caller's. */
X509 *pki_begin_certificate(EVP_PKEY *key, int64_t from_s, int64_t until_s);
bool pki_seconds_of(const ASN1_TIME *time, int64_t *ret); /* since 1970 */
bool pki_add_name(X509_NAME *name, const char *field, const char *value);
bool pki_add_extension(X509 *certificate, X509 *issuer, int nid, const char *value);

#endif
