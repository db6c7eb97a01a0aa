/* The rules that the certificate kinds share with each other, and with pods' projected volumes. */
#ifndef APISERVER_KINDS_SHARED_CERTIFICATE_RULES_H
#define APISERVER_KINDS_SHARED_CERTIFICATE_RULES_H

#include "apiserver/fields/check.h"
#include "apiserver/fields/kind.h"
#include "common/base.h"

#define CERTIFICATE_SECONDS_MIN 3600

void check_signer_name(struct check *c, const struct json *v); /* NULL and "" are missing */
void check_signer_annotations(struct check *c, const struct json *v);
int64_t certificate_seconds_max(struct slice signer);
/* Why a ClusterTrustBundle of `signer`, which may be empty, cannot have this name. NULL: it can. The caller frees it. */
char *trust_bundle_name_fault(struct slice signer, struct slice name);
char *signer_with_colon(struct slice signer); /* as in names of objects and resources; the caller frees it */

extern const struct type type_cluster_trust_bundle_projection; /* volume_types.c */
void check_key_type(struct check *c, const struct json *v);
void check_trust_bundle_projection(struct check *c, const struct json *v);
void check_certificate_projection(struct check *c, const struct json *v);

#endif
