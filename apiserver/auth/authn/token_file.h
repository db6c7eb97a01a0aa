/* Static tokens (--token-auth-file), one per line: token,user,uid,"group,group". settings.c reads the file once, at
 * startup. */
#ifndef APISERVER_TOKEN_FILE_H
#define APISERVER_TOKEN_FILE_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

struct token_file; /* keeps hashes of the tokens only */

/* ERR_BAD_REQUEST names the line: fewer than three columns, an unterminated quote, too many groups, an empty user
 * name or a duplicate token. A line with an empty token is skipped, as in Kubernetes. */
int token_file_parse(struct slice text, struct token_file **ret, struct err *reterr);
int token_file_skipped_line(const struct token_file *f); /* the first such line, or 0; accepts NULL */
void token_file_free(struct token_file *f);              /* accepts NULL */

/* Borrows from the file and `d`. False: an unknown token. */
bool token_file_user(const struct token_file *f, struct slice token, struct json_doc *d, struct user *ret);

#endif
