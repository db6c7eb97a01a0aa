/* --token-auth-file: users by tokens that stand in a file, one a line: token,user,uid,"group,group". Read once, at the
 * start. */
#ifndef APISERVER_TOKEN_FILE_H
#define APISERVER_TOKEN_FILE_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

struct token_file; /* keeps hashes of the tokens only */

/* ERR_BAD_REQUEST names the line: less than three columns, an open quote, too many groups, no token, or one that stands
 * twice. */
int token_file_parse(struct slice text, struct token_file **ret, struct err *reterr);
void token_file_free(struct token_file *f); /* NULL is fine */

/* Borrows from the file and `d`; false: it does not know the token. */
bool token_file_user(const struct token_file *f, struct slice token, struct json_doc *d, struct user *ret);

#endif
