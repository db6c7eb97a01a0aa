/* The CA that signs certificate requests, as the flags configure it. */
#ifndef CONTROLLERS_FRAMEWORK_SIGNER_H
#define CONTROLLERS_FRAMEWORK_SIGNER_H

#include "common/base.h"
#include "common/err.h"

struct signer {
    const char *certificate_file, *key_file;
    int64_t duration_s; /* the longest validity of a certificate */
};

/* Borrows the flags' texts for its lifetime. `duration` is such as "8760h0m0s". Returns ERR_BAD_REQUEST, or the
 * reason why the files cannot be used. */
int signer_init(struct signer *s, const char *certificate_file, const char *key_file, const char *duration,
                struct err *reterr);

#endif
