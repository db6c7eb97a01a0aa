/* Blocking access to the KMS plugins of an encryption configuration, for rsctl_kubernetes.c. The plugins have an event
 * loop of their own, because an import checks values inside the callbacks of rsctl's. */
#ifndef TOOLS_RSCTL_KMS_H
#define TOOLS_RSCTL_KMS_H

#include "apiserver/encryption/providers.h"
#include "common/base.h"

struct plugins {
    struct uv_env *uv; /* NULL: there are none */
    struct plugin *list;
    size_t count, open_count;
};

void plugins_bind(struct plugins *all, struct providers *p);
void plugins_release(struct plugins *all);
void plugins_await_seeds(struct plugins *all); /* those that providers_ready has asked for */
/* Waits for each plugin's first status. Returns the socket of one that is not healthy, or NULL. */
const char *plugins_find_failing(struct plugins *all);

#endif
