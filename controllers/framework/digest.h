/* What caches keep of objects that are many or large: the parts that controllers read. It has the shape of the object,
 * so that it is read as one, but is never written back: changes go by patches. */
#ifndef CONTROLLERS_FRAMEWORK_DIGEST_H
#define CONTROLLERS_FRAMEWORK_DIGEST_H

#include "common/base.h"
#include "common/buf.h"

/* Metadata without managers and most annotations, where it runs and how it is, its tolerations and claims, and of
 * containers ports and requests. */
void digest_pod(struct slice json, struct buf *out);
/* The metadata; the data, too, of the ones that this process writes. */
void digest_config_map(struct slice json, struct buf *out);

/* Of a Secret for an account's token: all but the token, of which it is said whether it is there. */
void digest_account_token(struct slice json, struct buf *out);
/* Of one for a bootstrap token: metadata and when it ends. */
void digest_bootstrap_token(struct slice json, struct buf *out);

#endif
