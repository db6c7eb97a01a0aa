/* The authority that certificates are signed by, as the flags name it. */
#ifndef CONTROLLERS_FRAMEWORK_SIGNER_H
#define CONTROLLERS_FRAMEWORK_SIGNER_H

#include "common/base.h"
#include "common/err.h"

struct signer {
    const char *certificate_file, *key_file;
    int64_t duration_s; /* of a certificate, at most */
};

/* Of the flags' texts, borrowed for its life; `duration` as "8760h0m0s". ERR_BAD_REQUEST, or why the files cannot be
 * used. */
int signer_init(struct signer *s, const char *certificate_file, const char *key_file, const char *duration,
                struct err *reterr);

#endif
