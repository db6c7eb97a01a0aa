/* Makes the request for a registry's token from its challenge. Pure. registry.c calls this. */
#ifndef NODEAGENT_PULL_TOKEN_H
#define NODEAGENT_PULL_TOKEN_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

bool token_is_wanted(struct slice challenge); /* its scheme is Bearer */

struct token_request {
    struct buf url;
    struct buf form, authorization; /* empty: it has none */
};

/* For a token that may pull from the repository `path`; with NULL, only for the challenge's scope. `login` may be
 * NULL. With `needs_tls`, the URL has HTTPS even if the challenge names one with plain HTTP. */
struct token_request token_request_make(struct slice challenge, const char *path, const struct json *login,
                                        bool needs_tls);
void token_request_release(struct token_request *r);

#endif
