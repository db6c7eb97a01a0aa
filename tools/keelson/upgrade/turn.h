/* Masters restart their processes in turns, even if a command runs on several at once: each must hold a Lease, and
 * none begins while another master is unhealthy. */
#ifndef TOOLS_KEELSON_UPGRADE_TURN_H
#define TOOLS_KEELSON_UPGRADE_TURN_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/plan.h"

struct turn {
    const struct cluster *c;
    struct api *api; /* an administrator on this master; NULL: the host is none */
    bool is_held;    /* or may be, after an interruption */
    bool has_failed; /* the last turn_take */
    char awaited[64];
};

int turn_open(struct turn *t, const struct cluster *c, struct err *reterr);
void turn_close(struct turn *t);

int turn_take(struct turn *t, struct err *reterr); /* STEP_WAITS: another master has it */
void turn_release(struct turn *t);                 /* if this host holds the Lease; a failure is only a warning */

/* Checks that all stores respond and have caught up. ERR_UNAVAILABLE names one that has not. */
int masters_check_health(const struct cluster *c, struct err *reterr);

#endif
