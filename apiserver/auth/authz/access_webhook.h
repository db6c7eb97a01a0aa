/* The authorization mode Webhook, which sends a SubjectAccessReview for each request that its conditions match.
 * modes.c calls this. */
#ifndef APISERVER_ACCESS_WEBHOOK_H
#define APISERVER_ACCESS_WEBHOOK_H

#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/remote/webhook.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/cel/configured.h"

#define ACCESS_AUTHORIZED_MS (5 * 60 * 1000)
#define ACCESS_UNAUTHORIZED_MS (30 * 1000)

/* Strings are borrowed. */
struct access_webhook {
    const char *name;
    const char *version; /* "v1" or "v1beta1" of authorization.k8s.io */
    struct endpoint endpoint;
    unsigned timeout_ms, authorized_ms, unauthorized_ms; /* the last two are cache TTLs; 0: not cached */
    bool denies_on_error;                                /* otherwise an error is no opinion */
    struct cel_configured_list conditions;
    struct webhook *client; /* servers.c sets and owns it */
};

extern const struct cel_configured_options access_condition; /* over `request` */

enum decision access_webhook_decide(const struct access_webhook *w, const struct user *u, const struct attributes *a,
                                    struct ruling *r);

#endif
