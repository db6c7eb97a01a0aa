/* Reads the host's files about registries, where Podman and CRI-O have them. Each pull reads them again, so a change
 * needs no restart. A file that exists and cannot be read is an error. */
#ifndef NODEAGENT_IMAGE_REGISTRY_FILES_H
#define NODEAGENT_IMAGE_REGISTRY_FILES_H

#include "common/base.h"
#include "common/buf.h"
#include "nodeagent/image/registry_rules.h"

/* containers-registries.conf(5) with its drop-in files. `path` replaces the main file, unless it is NULL. */
int registry_files_rules(const char *path, struct registry_rules *rules, struct err *reterr);

/* containers-certs.d(5). Appends the registry's CAs followed by the system's, and a client certificate with its key.
 * Each stays empty if the registry has none. */
int registry_files_certificates(const char *registry, struct buf *cas, struct buf *client, struct err *reterr);

/* containers-auth.json(5). Appends the logins of the agent's user to the array. A string among them is the name of a
 * credential helper. */
int registry_files_logins(struct json_doc *d, const struct image_ref *ref, struct json *logins, struct err *reterr);

#endif
