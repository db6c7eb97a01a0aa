/* Requests and renews the certificates of a pod's podCertificate sources, and posts their Events.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_CERTIFICATES_H
#define NODEAGENT_WORKER_WORKER_CERTIFICATES_H

#include "common/base.h"
#include "nodeagent/pod/pod_certificates.h"

struct pod_worker;

struct worker_certificates {
    struct pod_certificates all;
    bool has_news; /* a certificate was issued since the last worker_certificates_follow */
};

/* Before each decision. It needs no timer, because the refresh of the pod's volumes causes one every 45 seconds. */
void worker_certificates_follow(struct pod_worker *w);
void worker_certificates_cancel(struct pod_worker *w);
void worker_certificates_release(struct pod_worker *w);

#endif
