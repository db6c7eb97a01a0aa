/* Finds the leaders of the store, the controllers and the scheduler, for `keelson status`. */
#ifndef TOOLS_KEELSON_STORE_LEADERS_H
#define TOOLS_KEELSON_STORE_LEADERS_H

#include "tools/keelson/settings/plan.h"

/* A name is empty if no leader was reported within two seconds. */
struct leaders {
    char store[32], controllers[64], scheduler[64];
};

void leaders_find(const struct cluster *c, struct leaders *ret);

#endif
