/* What lets a host join: a bootstrap token of Kubernetes' own form, ID.SECRET. A master's has a third part, the key
 * that opens the cluster's authorities, which lie sealed beside the token and go with it. */
#ifndef TOOLS_KEELSON_TOKEN_H
#define TOOLS_KEELSON_TOKEN_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_plan.h"
#include "tools/keelson/cluster/keelson_api.h"

#define TOKEN_NODE_S (24 * 3600)
#define TOKEN_MASTER_S 3600

struct join_token {
    char id[7], secret[17], key[33]; /* key: "" of a node's */
};

/* ERR_BAD_REQUEST: it has not that form. */
int token_parse(const char *text, struct join_token *ret, struct err *reterr);
void token_print(const struct join_token *t, struct buf *out);

/* `a` is an administrator's. The authorities of a master's token are read from the cluster's folder. */
int token_create(struct api *a, const struct cluster *c, bool master, unsigned valid_s, struct join_token *ret,
                 struct err *reterr);

/* Writes the authorities into the folder of `c`, and the cluster's id into it. `a` has the token. */
int token_take_cas(struct api *a, const struct join_token *t, struct cluster *c, struct err *reterr);

#endif
