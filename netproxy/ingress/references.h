/* Watches the single Secrets and ConfigMaps that the last pass has asked for, so that the controller holds no others.
 * ingress.c owns this. */
#ifndef NETPROXY_INGRESS_REFERENCES_H
#define NETPROXY_INGRESS_REFERENCES_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "netproxy/ingress/certificates.h"
#include "netproxy/ingress/view.h"

#define REFERENCES_MAX 2048 /* a namespace may have as many as are still free */

struct references;

/* A Secret of another type than kubernetes.io/tls is also put into `certificates`. */
struct references *references_new(struct kube_client *client, struct certificates *certificates,
                                  void (*changed)(void *arg), void *arg);
/* Starts to watch the object if necessary. `*ret` lives until the next event-loop iteration, and as long as `d`.
 * ERR_NOT_FOUND, also while it has not been listed. ERR_TOO_LARGE. */
int references_get(struct references *r, enum reference_kind kind, struct slice key, struct json_doc *d,
                   struct reference *ret, struct err *reterr);
bool references_watch_secret(const struct references *r, struct slice key);
/* A new watch has not been listed yet. `changed` is called when it has, or after two seconds. */
bool references_are_pending(const struct references *r);
void references_sweep(struct references *r); /* ends the watches that nobody has asked for since the last call */
void references_close(struct references *r, void (*closed)(void *arg), void *arg);

#endif
