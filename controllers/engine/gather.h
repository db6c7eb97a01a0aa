/* Feeds the informers of custom resources from one stream, so that a thousand definitions are not a thousand
 * connections. Where the apiserver has no such stream, as one of an older release, each informer lists and watches by
 * itself until there is one. */
#ifndef CONTROLLERS_ENGINE_GATHER_H
#define CONTROLLERS_ENGINE_GATHER_H

#include "common/kube/client/client.h"
#include "common/kube/client/informer.h"

struct gather;

struct gather *gather_new(struct kube_client *c); /* asks for nothing before somebody is to be fed */
/* `resource`: "widgets.example.com". The informer is borrowed until gather_remove; it may have begun by itself. */
void gather_add(struct gather *g, const char *resource, struct informer *i);
void gather_remove(struct gather *g, const char *resource);
void gather_close(struct gather *g, void (*closed)(void *arg), void *arg); /* frees it */

#endif
