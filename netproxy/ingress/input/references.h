/* Watches the single Secrets and ConfigMaps that the last pass has asked for, so that the controller holds no others.
 * ingress.c owns this. */
#ifndef NETPROXY_INGRESS_INPUT_REFERENCES_H
#define NETPROXY_INGRESS_INPUT_REFERENCES_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "netproxy/ingress/model/certificates.h"
#include "netproxy/ingress/model/view.h"

#define REFERENCES_MAX 2048 /* a namespace may have as many as are still free */

struct references;

/* A snapshot of the watched objects, which notes those that are asked for. A zeroed struct is empty. */
struct referents {
    struct map watched[REFERENCE_CONFIG_MAP + 1], wanted[REFERENCE_CONFIG_MAP + 1]; /* by key */
};

void referents_want(struct referents *s, enum reference_kind kind, struct slice key);
/* Also wants the object. `*ret` lacks `own`, and lives as long as `s` and `d`. ERR_NOT_FOUND, also if it has not been
 * listed. ERR_TOO_LARGE: it has no watch, which is final unless references_watch starts one. */
int referents_get(struct referents *s, enum reference_kind kind, struct slice key, struct json_doc *d,
                  struct reference *ret, struct err *reterr);
void referents_release(struct referents *s);

/* A Secret of another type than kubernetes.io/tls is also put into `certificates`. */
struct references *references_new(struct kube_client *client, struct certificates *certificates,
                                  void (*changed)(void *arg), void *arg);
void references_copy(const struct references *r, struct referents *ret);    /* into an empty one */
void references_watch(struct references *r, const struct referents *asked); /* starts the missing watches */
/* A new watch has not been listed yet. `changed` is called when it has, or after two seconds. */
bool references_are_pending(const struct references *r);
void references_sweep(struct references *r); /* ends the watches that nobody has asked for since the last call */
void references_close(struct references *r, void (*closed)(void *arg), void *arg);

#endif
