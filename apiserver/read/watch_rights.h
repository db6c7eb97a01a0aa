/* The objects that allowed a watch: bindings, roles, and those to which its token is bound. A watch of Secrets ends
 * when one of them grants less, so that its client is authorized again before it gets another value. */
#ifndef APISERVER_READ_WATCH_RIGHTS_H
#define APISERVER_READ_WATCH_RIGHTS_H

#include "common/base.h"

struct basis;
struct watch_rights;

/* The basis must have only caches of built-in kinds. NULL: it has no object. */
struct watch_rights *watch_rights_new(const struct basis *b);
/* False if the caches show that the right may have been revoked. True for NULL. */
bool watch_rights_hold(struct watch_rights *w);
void watch_rights_free(struct watch_rights *w);

#endif
