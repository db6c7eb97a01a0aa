/* An informer that asks for another form of its objects. informer.c implements it. */
#ifndef COMMON_KUBE_CLIENT_INFORMER_ACCEPT_H
#define COMMON_KUBE_CLIENT_INFORMER_ACCEPT_H

#include "common/base.h"
#include "common/kube/client/informer.h"

/* `accept` is the Accept header of its lists and watches, and must outlive it. NULL: as informer_new. */
struct informer *informer_new_accepting(struct kube_client *c, const struct informer_options *o, const char *accept);

#endif
