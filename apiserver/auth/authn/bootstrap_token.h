/* Bootstrap tokens have the form ID.SECRET, and are stored in the Secret kube-system/bootstrap-token-ID of type
 * bootstrap.kubernetes.io/token. A new node requests its certificate with one. credentials.c calls this. Pure. */
#ifndef APISERVER_BOOTSTRAP_TOKEN_H
#define APISERVER_BOOTSTRAP_TOKEN_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define BOOTSTRAP_ID_SIZE 6
#define BOOTSTRAP_SECRET_SIZE 16

/* [a-z0-9]{6}.[a-z0-9]{16} */
bool bootstrap_token_shaped(struct slice token);

/* The user of a token, given its Secret (NULL: not found). The user's strings are allocated in `d`. ERR_UNAUTHORIZED
 * with the reason. */
int bootstrap_token_user(const struct json *secret, struct slice token, int64_t now_us, struct json_doc *d,
                         struct user *ret, struct err *reterr);

#endif
