/* Obtains one certificate for a podCertificate source: makes a key, creates a PodCertificateRequest, and waits for the
 * signer's decision. It retries until there is one. worker_certificates.c calls it. */
#ifndef NODEAGENT_WORKER_CERTIFICATE_REQUEST_H
#define NODEAGENT_WORKER_CERTIFICATE_REQUEST_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "nodeagent/pod/pod_spec.h"
#include "nodeagent/worker/pod_keys.h"

struct certificate_request;

/* The callbacks never run inside certificate_request_new. */
struct certificate_request_options {
    struct kube_client *client;
    struct pod_keys *keys;
    const struct pod *pod;     /* needed during the call only */
    const struct json *source; /* the same */
    /* A step has failed and will be retried. With the code 0: the request is created. */
    void (*delayed)(void *arg, const struct err *why);
    /* `object` has a condition, and `key` is its private key. Both are borrowed. The request is freed afterwards. */
    void (*decided)(void *arg, const struct json *object, struct slice key);
    void *arg;
};

struct certificate_request *certificate_request_new(const struct certificate_request_options *o);
void certificate_request_cancel(struct certificate_request *r); /* no callback follows; accepts NULL */

#endif
