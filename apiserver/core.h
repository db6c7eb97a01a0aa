/* What apiserver.c needs of the dispatcher, core.c. */
#ifndef APISERVER_CORE_H
#define APISERVER_CORE_H

#include "apiserver/request/server.h"

extern const struct api_hooks core_hooks;

/* Sets `begin` in the registry entries of the kinds that have a handler of their own. */
void api_set_begins(struct registry *registry);

#endif
