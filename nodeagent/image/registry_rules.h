/* The rules of containers-registries.conf(5): mirrors, other locations, and insecure and blocked registries. Pure.
 * registry_files.c reads the files, and image_pull.c asks where an image comes from. */
#ifndef NODEAGENT_IMAGE_REGISTRY_RULES_H
#define NODEAGENT_IMAGE_REGISTRY_RULES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/image/image_ref.h"

#define REGISTRY_AUTH_FILES "containers-auth.json" /* the credential helper that means the user's files */

/* The caller sets `doc`, which owns everything, and zeroes the rest. */
struct registry_rules {
    struct json_doc *doc;
    struct json *by_prefix;
    const struct json *helpers; /* names of credential helpers; NULL: only REGISTRY_AUTH_FILES */
};

struct registry_source {
    struct image_ref ref;
    bool insecure;
    bool is_plain; /* it has only HTTP: "plain-http", which is keelson's own key for a mirror's scheme */
    struct registry_source *next;
};

/* Adds one file, whose tables replace earlier ones with the same prefix. ERR_INVALID. */
int registry_rules_add(struct registry_rules *r, struct slice text, struct err *reterr);
/* Returns at least one source, in the order in which they are tried. ERR_FORBIDDEN: all are blocked. ERR_INVALID. */
int registry_rules_sources(const struct registry_rules *r, const struct image_ref *ref, struct registry_source **ret,
                           struct err *reterr);

#endif
