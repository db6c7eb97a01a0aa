/* The webhook configurations, or the policies and bindings, that one admission plugin reads from its
 * staticManifestsDir. A set is immutable; only the loop counts its references. admission_config.c reads them, and
 * snapshot.c offers them to writes. */
#ifndef APISERVER_WRITE_STATIC_MANIFESTS_H
#define APISERVER_WRITE_STATIC_MANIFESTS_H

#include "apiserver/fields/kind.h"

struct static_manifests;

/* `binding` is NULL for webhooks. An error names the file and the field. ERR_BUSY: the files are being changed. */
int static_manifests_read(const char *directory, const struct kind *kind, const struct kind *binding,
                          struct static_manifests **ret, struct err *reterr);
struct static_manifests *static_manifests_ref(struct static_manifests *m); /* accepts NULL, like the next two */
void static_manifests_unref(struct static_manifests *m);
/* The objects of that kind, ordered by name. They have no uid. */
size_t static_manifests_of(const struct static_manifests *m, const struct kind *k, const struct json *const **ret);

#endif
