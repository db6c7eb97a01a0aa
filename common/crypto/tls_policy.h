/* Kubernetes' flags --tls-min-version and --tls-cipher-suites, for a server's credentials. tls.c implements them. */
#ifndef COMMON_CRYPTO_TLS_POLICY_H
#define COMMON_CRYPTO_TLS_POLICY_H

#include "common/base.h"
#include "common/err.h"

#define TLS_MIN_VERSION_HELP                                                                                           \
    "oldest TLS version that the server accepts: VersionTLS12 or VersionTLS13; older ones stay off"
#define TLS_CIPHER_SUITES_HELP                                                                                         \
    "comma-separated IANA names of the cipher suites for TLS 1.2, of which 3DES and RC4 stay off; if not set, "        \
    "OpenSSL's defaults"

struct tls;

struct tls_policy {
    const char *min_version, *cipher_suites; /* NULL or "": the default */
};

/* Applies to the sessions that begin afterwards. Call it at most once. ERR_BAD_REQUEST names the flag. */
int tls_restrict(struct tls *t, const struct tls_policy *policy, struct err *reterr);

#endif
