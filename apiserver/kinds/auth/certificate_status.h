/* Validates a signer's write to the status of a PodCertificateRequest. write/signers.c calls it for every user. Pure. */
#ifndef APISERVER_KINDS_AUTH_CERTIFICATE_STATUS_H
#define APISERVER_KINDS_AUTH_CERTIFICATE_STATUS_H

#include "apiserver/fields/check.h"
#include "common/base.h"

/* The status must differ from the old one, and `c` must have no error yet. */
void check_certificate_status(struct check *c, const struct json *object, const struct json *old, int64_t now_us);

#endif
