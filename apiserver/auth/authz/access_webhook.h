/* The authorization mode Webhook: a SubjectAccessReview is made of what somebody wants to do, and its status is read.
 */
#ifndef APISERVER_ACCESS_WEBHOOK_H
#define APISERVER_ACCESS_WEBHOOK_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/buf.h"

/* `version`: "v1" or "v1beta1" of authorization.k8s.io. */
void access_review_make(const char *version, const struct user *u, const struct attributes *a, struct buf *out);
/* What a review that came back says; its reason, or an error, is appended to the ruling. */
enum decision access_review_read(struct slice answer, struct ruling *r);

struct webhook;
enum decision access_webhook(struct webhook *w, const char *version, const struct user *u, const struct attributes *a,
                             struct ruling *r);

#endif
