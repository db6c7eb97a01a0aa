/* The keys and certificates of a pod's podCertificate sources. The pod's worker obtains them (worker_certificates.h),
 * and volume_files.c puts them into the volumes. The pod's tmpfs has a copy of each, so that the next agent continues
 * with them while the signer is down. */
#ifndef NODEAGENT_POD_POD_CERTIFICATES_H
#define NODEAGENT_POD_POD_CERTIFICATES_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/map.h"

struct pod_credential {
    struct buf key, chain;              /* PEM; empty: none is issued yet */
    int64_t renew_at_ms, expires_at_ms; /* wall */
    uint64_t renew_by_ms;               /* monotonic, for a wall clock that is behind the signer's */
};

struct pod_certificate {
    struct pod_credential credential;
    struct err delay; /* why the present request has no result; its code is 0 if it only waits for the signer */
};

/* Zero-initialised is empty. */
struct pod_certificates {
    struct map by_name; /* pod_certificate_name → struct pod_certificate, which the worker owns */
    bool is_recalled;   /* pod_certificates_keep has run */
};

void pod_credential_release(struct pod_credential *c);
char *pod_certificate_name(const char *volume, size_t source_index); /* the caller frees it */

/* ERR_UNAVAILABLE with the reason if none is issued. `all` may be NULL. */
int pod_certificates_get(const struct pod_certificates *all, const char *volume, size_t source_index,
                         const struct pod_credential **ret, struct err *reterr);
/* Saves each credential in the pod's tmpfs at `memory`, and loads those that are missing from there. */
void pod_certificates_keep(struct pod_certificates *all, const char *memory);

#endif
