/* Requests for certificates (PKCS#10) that others made, and what an authority signs for them. OpenSSL's home together
 * with tls.c. */
#ifndef COMMON_CRYPTO_PKI_CSR_H
#define COMMON_CRYPTO_PKI_CSR_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/mem.h"

#define PKI_CSR_BYTES_MAX 65536

/* What a request asks for. The texts hold no NUL. */
struct pki_csr {
    const char *common_name; /* "" when there is none */
    const char **organizations;
    const char *dns_name, *address; /* the first alternative names of these sorts; NULL: none */
    size_t organization_count, dns_name_count, address_count, email_count, uri_count;
};

/* Reads a request in PEM and checks that its own key signed it. ERR_BAD_REQUEST with the reason, also for a subject
 * that could be read as two: with a second common name, or a NUL in a name. Texts live in `arena`. */
int pki_csr_read(struct slice pem, struct arena *arena, struct pki_csr *ret, struct err *reterr);

struct pki_signing {
    const char *ca_certificate_file, *ca_key_file; /* read anew each time: they may be replaced */
    struct slice request;                          /* PEM */
    const char *const *usages;                     /* as Kubernetes names them ("client auth"); NULL-terminated */
    int64_t duration_s;
    bool without_dns_names; /* the certificate gets only the request's other names */
};

/* Appends the certificate in PEM: the request's subject, names and key, no authority, valid from five minutes before
 * `now_s` and never for longer than the authority. Those errors of pki_csr_read; ERR_BAD_REQUEST for an unknown usage;
 * ERR_NOT_FOUND, ERR_PERMISSION and ERR_TLS about the authority. */
int pki_csr_sign(const struct pki_signing *s, int64_t now_s, struct buf *ret_pem, struct err *reterr);

/* When a certificate in PEM ends, in seconds since 1970. ERR_BAD_REQUEST. */
int pki_certificate_until(struct slice pem, int64_t *ret_s, struct err *reterr);

/* Would a client accept the certificate in PEM for `host`, a DNS name or an address? Only its names count. */
bool pki_certificate_covers(struct slice pem, const char *host);

#endif
