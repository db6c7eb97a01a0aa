/* The cluster's settings in the API. `keelson config apply` publishes them, and the other masters' supervisors and
 * joining hosts take them.
 *
 * The ConfigMap kube-system/keelson-settings exists after the first change:
 *   settings    the JSON of shared_settings_print, encrypted with backup.key. It decides what runs on the masters, so
 *               the permission to write a ConfigMap must not be enough to change it
 *   master.ID   for that store member, the generation that it has, or "GENERATION ERROR" if it could not take one
 * The ConfigMap kube-public/keelson-network has what a joining node needs: the ranges and the domain. */
#ifndef TOOLS_KEELSON_SHARED_H
#define TOOLS_KEELSON_SHARED_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_api.h"
#include "tools/keelson/cluster/keelson_settings.h"

#define SHARED_SETTINGS_NAME "keelson-settings"
#define SHARED_NETWORK_NAME "keelson-network"

struct shared {
    const struct json *settings; /* NULL: none are published */
    unsigned generation;         /* theirs, or 0 */
    const struct json *data;     /* of the ConfigMap */
};

enum shared_progress { SHARED_PENDING, SHARED_TAKEN, SHARED_FAILED };

/* `a` is an administrator. */
int shared_fetch(struct api *a, const struct cluster *c, struct json_doc *d, struct shared *ret, struct err *reterr);
int shared_publish(struct api *a, const struct cluster *c, struct err *reterr);
/* Records that this master has taken that generation, or has failed to. `failure` may be NULL. */
int shared_confirm(struct api *a, const struct cluster *c, unsigned generation, const struct err *failure,
                   struct err *reterr);
/* How far the master with that store ID is with the published generation. `why` is set for SHARED_FAILED. */
enum shared_progress shared_progress_of(const struct shared *s, const char *store_id, struct err *why);
/* Copies the published settings into `c`, if they are newer than its own. */
int shared_take_newer(const struct shared *s, struct cluster *c, struct err *reterr);

int shared_network_publish(struct api *a, const struct cluster *c, struct err *reterr);
/* `a` has a node's token. Older masters publish nothing, and have the defaults. */
int shared_network_learn(struct api *a, struct cluster *c, struct err *reterr);

#endif
