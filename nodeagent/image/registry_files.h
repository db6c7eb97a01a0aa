/* Reads the host's files about registries, where Podman and CRI-O have them. Each pull reads them again, so a change
 * needs no restart. Rules and certificates that cannot be read are errors. */
#ifndef NODEAGENT_IMAGE_REGISTRY_FILES_H
#define NODEAGENT_IMAGE_REGISTRY_FILES_H

#include "common/base.h"
#include "common/buf.h"
#include "nodeagent/image/credential_providers.h"
#include "nodeagent/image/registry_rules.h"

/* containers-registries.conf(5) with its drop-in files. `path` replaces the main file, unless it is NULL. */
int registry_files_rules(const char *path, struct registry_rules *rules, struct err *reterr);

/* containers-certs.d(5). Appends the registry's CAs followed by the system's, and a client certificate with its key.
 * Each stays empty if the registry has none. */
int registry_files_certificates(const char *registry, struct buf *cas, struct buf *client, struct err *reterr);

/* Returns the logins to try: those of credentials_lookup, and then those of the agent's user in
 * containers-auth.json(5), unless the node has a config.json. An empty object means no login. A string is the name of
 * a credential helper, and occurs only with `rules`, which may be NULL. A damaged file is logged, noted in `q`
 * and skipped. */
struct json *registry_files_logins(struct json_doc *d, struct credential_query *q, const struct image_ref *ref,
                                   const struct registry_rules *rules);

#endif
