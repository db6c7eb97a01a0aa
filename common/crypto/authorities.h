/* Reads the CA certificates and revocation lists of a user's PEM text. Pure. */
#ifndef COMMON_CRYPTO_AUTHORITIES_H
#define COMMON_CRYPTO_AUTHORITIES_H

#include "common/base.h"
#include "common/buf.h"

/* Appends its certificates, or with `revocations` its CRLs, as PEM without anything else. It appends nothing if one of
 * them is damaged. */
void authorities_read(struct slice pem, bool revocations, struct buf *out);

#endif
