/* Reads the names for which a TLS server would present a certificate. Pure. */
#ifndef COMMON_CRYPTO_SERVER_NAMES_H
#define COMMON_CRYPTO_SERVER_NAMES_H

#include "common/base.h"
#include "common/buf.h"

/* Appends the DNS names and the common name of the first certificate in `pem`, in lower case, each on a line. They are
 * not validated. */
void server_names_read(struct slice pem, struct buf *out);

#endif
