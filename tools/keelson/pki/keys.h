/* The files in pki/ that cannot be issued again: the CAs, the ServiceAccount key and the encryption keys. init, up, join
 * and restore write them only through these functions, which never replace a file that the user has placed.
 *
 * On a host without cluster.json, a file that keelson writes is provisional: NAME.provisional has its hash. So the next
 * command can tell what an interrupted one has left from what the user has placed. */
#ifndef TOOLS_KEELSON_PKI_KEYS_H
#define TOOLS_KEELSON_PKI_KEYS_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

#define KEYS_ENCRYPTION "encryption.json"

/* For a new cluster or host: creates the subdirectories, and removes the provisional files. */
int keys_prepare(const struct cluster *c, struct err *reterr);
/* Checks the CAs and the ServiceAccount key that exist, and then creates the others. */
int keys_ensure_all(const struct cluster *c, struct err *reterr);
int keys_ensure_front_proxy(const struct cluster *c, struct err *reterr);
/* Writes pki/NAME from a token or a backup. ERR_EXISTS: the user has placed a different file on this new host. */
int keys_receive(const struct cluster *c, const char *name, struct slice text, unsigned mode, struct err *reterr);
int keys_remove_provisional(const struct cluster *c, struct err *reterr);
/* For a host without cluster.json: removes the certificates of all roles, with their keys. */
int keys_remove_issued(const struct cluster *c, struct err *reterr);
void keys_commit(const struct cluster *c);              /* once cluster.json exists */
const char *keys_find_private(const struct cluster *c); /* the name of a private key that may exist, or NULL */

#endif
