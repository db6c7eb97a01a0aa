/* Serves /logs/: the files and directory listings of the node's /var/log. A helper process reads them, so a slow disk
 * never blocks the event loop. nodeagent.c owns it, and server.c calls it for authorized requests. */
#ifndef NODEAGENT_SERVER_SYSTEM_LOGS_H
#define NODEAGENT_SERVER_SYSTEM_LOGS_H

#include "common/env/env.h"
#include "common/env/http.h"

#define SYSTEM_LOGS_READS_MAX 16 /* at a time; further requests get 429 */

struct system_logs;

/* `self` is the agent's executable. Both strings are copied. */
struct system_logs *system_logs_new(struct env *env, const char *self, const char *directory);
/* `path` is what follows "/logs". `s` NULL: the endpoint is disabled. */
void system_logs_serve(struct system_logs *s, struct http_exchange *x, struct slice path);
void system_logs_close(struct system_logs *s, void (*closed)(void *arg), void *arg); /* frees it; NULL is fine */

#endif
