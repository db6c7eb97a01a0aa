/* Certificates: authorities and what they sign. ECDSA P-256, PEM files, keys readable by their owner only. OpenSSL's
 * home together with tls.c. */
#ifndef COMMON_PKI_H
#define COMMON_PKI_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"


struct pki_request {
    const char *ca_certificate_file, *ca_key_file; /* who signs */
    const char *common_name;
    const char *const *organizations; /* NULL-terminated, or NULL */
    const char *const *dns_names;     /* subject alternative names; NULL-terminated, or NULL */
    const char *const *addresses;     /* numeric IPv4 or IPv6; NULL-terminated, or NULL */
    bool server, client;              /* extended key usages */
    int64_t now_s;                    /* wall clock; valid from five minutes before it */
    unsigned days;
    int64_t seconds;                  /* beside the days */
    const char *certificate_file, *key_file; /* written, replacing what was there */
};

/* A new self-signed authority. ERR_PERMISSION, ERR_NO_SPACE, ERR_IO; the message names the file. */
int pki_make_ca(const char *common_name, int64_t now_s, unsigned days, const char *certificate_file,
                const char *key_file, struct err *reterr);

/* A key and a certificate for it. Also ERR_NOT_FOUND and ERR_TLS about the authority's files, ERR_BAD_REQUEST for a bad
 * address. */
int pki_issue(const struct pki_request *r, struct err *reterr);

/* Appends the certificate of another authority (`pem`), signed by this one, to *ret: whoever trusts this one alone can follow
 * it to what the other has signed. Valid as long as this one is. */
int pki_cross_sign(const char *certificate_file, const char *key_file, struct slice pem, struct buf *ret,
                   struct err *reterr);

/* Can these files sign? The errors of pki_issue about them. */
int pki_check_authority(const char *certificate_file, const char *key_file, struct err *reterr);

/* A new P-256 private key alone: what signs tokens. */
int pki_make_key(const char *key_file, struct err *reterr);

/* Do certificate and private key, in PEM, belong together? ERR_TLS: no, with the reason as Go words it. */
int pki_check_pair(struct slice certificate, struct slice key, struct err *reterr);

bool pki_has_address(struct slice certificate, const char *address); /* numeric, among its alternative names */
/* Was a certificate signed by that authority, the first one in its text? Both in PEM. */
bool pki_is_signed_by(struct slice certificate, struct slice authority);

#endif
