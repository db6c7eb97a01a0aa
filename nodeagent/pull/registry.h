/* Requests to one repository of a registry, with their logins and retries. They block. pull.c calls this. An error
 * names the URL that failed, which may be a token service or the target of a redirect. */
#ifndef NODEAGENT_PULL_REGISTRY_H
#define NODEAGENT_PULL_REGISTRY_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/pull/transfer.h"

struct registry {
    struct image_ref ref;
    const struct json *login; /* NULL: anonymous; a string: the name of a credential helper */
    bool is_last, is_plain, has_responded;
    struct buf authorization;
    struct transfer_client client;
};

/* Borrows from the job of pull.h. Each thread has its own. It needs a release even if it fails. */
int registry_init(struct registry *r, const struct json *job, struct err *reterr);
void registry_release(struct registry *r);

/* Sets `is_plain` for an insecure registry that is not served over HTTPS. */
void registry_choose_scheme(struct registry *r);

/* `name` is a tag or digest. The result is what the registry claims, or "". */
int registry_digest(struct registry *r, const char *name, char ret[IMAGE_DIGEST_SIZE], struct err *reterr);
int registry_manifest(struct registry *r, const char *name, struct buf *out, struct err *reterr); /* replaces `out` */
/* `fd` is empty, and open for appending. `bytes_max` 0: no limit. */
int registry_blob(struct registry *r, const char *digest, int fd, uint64_t bytes_max, struct err *reterr);

#endif
