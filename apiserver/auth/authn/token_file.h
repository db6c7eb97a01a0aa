/* Static tokens (--token-auth-file), one per line: token,user,uid,"group,group". settings.c reads the file once, at
 * startup. */
#ifndef APISERVER_TOKEN_FILE_H
#define APISERVER_TOKEN_FILE_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

struct token_file; /* keeps hashes of the tokens only */

/* ERR_BAD_REQUEST names the line: fewer than three columns, an unterminated quote, too many groups, or an empty or
 * duplicate token. */
int token_file_parse(struct slice text, struct token_file **ret, struct err *reterr);
void token_file_free(struct token_file *f); /* accepts NULL */

/* Borrows from the file and `d`. False: an unknown token. */
bool token_file_user(const struct token_file *f, struct slice token, struct json_doc *d, struct user *ret);

#endif
