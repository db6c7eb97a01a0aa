/* Recognizes a cluster across CA rotations, by the hash of its first CA. Hosts keep that hash in pki/ca.first when they join or rotate, and cluster-info has it as an annotation. It only prevents accidents: the hash in a join command is what authenticates a cluster. */
#ifndef TOOLS_KEELSON_PKI_LINEAGE_H
#define TOOLS_KEELSON_PKI_LINEAGE_H

#include "common/base.h"
#include "common/crypto/pki_request.h"
#include "tools/keelson/settings/plan.h"

#define LINEAGE_ANNOTATION "keelson.io/first-ca"

void lineage_read(const struct cluster *c, char ret[PKI_HASH_TEXT]);              /* "": the host has no CA */
int lineage_save(const struct cluster *c, struct slice hash, struct err *reterr); /* any other text removes the file */
/* Moves the first certificate of a PEM text to `ret`. False: none is left. */
bool lineage_next_ca(struct slice *rest, struct slice *ret);
/* True if one of this host's certificates is signed by none of the CAs that the cluster trusts. */
bool lineage_is_revoked(const struct cluster *c, struct slice trusted);

#endif
