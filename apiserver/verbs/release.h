/* Keeps writes compatible with masters of an older Kubernetes version. Pure. verbs.c calls this with the
 * facts that cluster/release.c has established. */
#ifndef APISERVER_VERBS_RELEASE_H
#define APISERVER_VERBS_RELEASE_H

#include "apiserver/verbs/admission/facts.h"

/* An older master drops the fields that it does not know at its next write. So while there is one, such a field is an
 * error, or is removed if it is part of the status or has its default. `old` may be NULL. */
void release_hold_back(const struct verb_facts *v, struct check *c, struct json *o, const struct json *old);

/* Before 1.34, templates had `creationTimestamp: null`. Older controllers replace all pods if that changes, so objects
 * that have it keep it, and all objects get it while there is an older master. */
void release_keep_nulls(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old);

/* Sets a StatefulSet's default maxUnavailable of 1, which the controller assumes anyway. A Parallel set does not get it:
 * after a rollback, the controller of 1.2.0 could not replace its broken pods. Nor does a set that was stored without
 * it, so that an unchanged manifest makes no new generation. */
void release_default(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old);

#endif
