/* The authorization mode Webhook, which sends a SubjectAccessReview for each request. modes.c calls this. */
#ifndef APISERVER_ACCESS_WEBHOOK_H
#define APISERVER_ACCESS_WEBHOOK_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/buf.h"

/* `version`: "v1" or "v1beta1" of authorization.k8s.io. */
void access_review_make(const char *version, const struct user *u, const struct attributes *a, struct buf *out);
/* The decision in a returned review. Its reason or error is appended to the ruling. */
enum decision access_review_read(struct slice answer, struct ruling *r);

struct webhook;
enum decision access_webhook(struct webhook *w, const char *version, const struct user *u, const struct attributes *a,
                             struct ruling *r);

#endif
