/* Parses certificate requests (PKCS#10) and signs them with a CA, for the API server, the controllers and `keelson`. */
#ifndef COMMON_CRYPTO_PKI_CSR_H
#define COMMON_CRYPTO_PKI_CSR_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/mem.h"

#define PKI_CSR_BYTES_MAX 65536

/* The contents of a request. The texts contain no NUL. */
struct pki_csr {
    const char *common_name; /* "" when there is none */
    const char **organizations;
    const char *dns_name, *address; /* the first alternative name of each type; NULL: none */
    size_t organization_count, dns_name_count, address_count, email_count, uri_count;
};

/* Reads a request in PEM and checks that its own key signed it. Returns ERR_BAD_REQUEST with the reason, also for an
 * ambiguous subject: a second common name, or a NUL in a name. Texts live in `arena`. */
int pki_csr_read(struct slice pem, struct arena *arena, struct pki_csr *ret, struct err *reterr);

struct pki_signing {
    const char *ca_certificate_file, *ca_key_file; /* read for each request, so they may be replaced */
    struct slice request;                          /* PEM */
    const char *const *usages;                     /* as Kubernetes names them ("client auth"); NULL-terminated */
    int64_t duration_s;
    bool without_dns_names; /* the certificate gets only the request's other names */
};

/* Appends a certificate in PEM with the request's subject, names and key. It is not a CA. It is valid from five
 * minutes before `now_s`, and never longer than the CA. Errors: those of pki_csr_read; ERR_BAD_REQUEST for an
 * unknown usage; ERR_NOT_FOUND, ERR_PERMISSION and ERR_TLS for the CA's files. */
int pki_csr_sign(const struct pki_signing *s, int64_t now_s, struct buf *ret_pem, struct err *reterr);

/* The expiry of a certificate in PEM, in seconds since 1970. ERR_BAD_REQUEST. */
int pki_certificate_until(struct slice pem, int64_t *ret_s, struct err *reterr);

/* Would a client accept the certificate in PEM for `host`, a DNS name or an address? Only its names count. */
bool pki_certificate_covers(struct slice pem, const char *host);

#endif
