/* The request with which a component deletes an API object. It names the version that the component judged, or the
 * reason why any version may go. tools/lint.sh keeps other callers away from kube_delete. */
#ifndef COMMON_KUBE_CLIENT_DELETION_H
#define COMMON_KUBE_CLIENT_DELETION_H

#include "common/base.h"
#include "common/kube/client/client.h"

struct kube_deletion {
    const char *uid, *version; /* the preconditions */
    const char *exception;     /* why one of them is NULL; required then */
    const char *propagation;   /* NULL: the kind's default */
    bool without_grace;
};

struct json *kube_deletion_options(struct json_doc *d, const struct kube_deletion *deletion);
void kube_deletion_send(struct kube_client *c, struct kube_call *call, const char *path,
                        const struct kube_deletion *deletion);

/* True if the response to a GET proves that the object does not exist. A 404 that names no object only says that the
 * server does not serve the path, as after a CRD has changed its versions. */
bool kube_proves_absence(int status, struct slice body);

#endif
