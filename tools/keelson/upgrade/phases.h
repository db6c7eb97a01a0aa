/* The procedures (process/procedure.h) of `keelson upgrade` and `keelson config apply`. Pure.
 *
 * Invariants:
 * - A host that serves begins to restart its store or API server only while all stores are healthy.
 * - An installed master does so only in its turn (turn.h), except to undo an interrupted change. A witness takes none.
 * - When a command is killed on an installed host, a durable record names its stopped or stale processes. In a local
 *   cluster, it names only one of several masters.
 * - Settings are published only after the processes of one master have started with them.
 * - No API server encrypts Secrets before all can read them. */
#ifndef TOOLS_KEELSON_UPGRADE_PHASES_H
#define TOOLS_KEELSON_UPGRADE_PHASES_H

#include "common/base.h"
#include "tools/keelson/process/procedure.h"

/* --- member.c: one member gets another release. The record is UNFINISHED_UPGRADE, or locally the draining file --- */

enum {
    UPGRADE_MEMBER = 1,
    UPGRADE_RESUME,
    UPGRADE_RELEASE,
    UPGRADE_LOCAL,
    UPGRADE_LOCAL_RESTART,
    UPGRADE_LOCAL_RESUME,
    UPGRADE_LOCAL_END
};

enum upgrade_action {
    UPGRADE_TAKE_TURN = 1,
    UPGRADE_CHECK_MASTERS,
    UPGRADE_CHECK_FORMATS,
    UPGRADE_PUBLISH_PERMISSIONS,
    UPGRADE_NOTE,
    UPGRADE_STOP,
    UPGRADE_START,
    UPGRADE_RELEASE_TURN,
    UPGRADE_AWAIT_STORES,
    UPGRADE_AWAIT_APIS,
    UPGRADE_LOCK,
    UPGRADE_UNLOCK,
    UPGRADE_DRAIN,
    UPGRADE_UNDRAIN,
};

enum {
    UPGRADE_IS_MASTER = 1 << 0,
    UPGRADE_HAS_STORE = 1 << 1,  /* a master or a witness */
    UPGRADE_HAS_OTHERS = 1 << 2, /* further masters in a local cluster */
    UPGRADE_HAS_TURN = 1 << 3,
    UPGRADE_STAYS = 1 << 4, /* it serves after an interruption, so it is restarted only in a new turn */
};

extern const struct procedure_phase upgrade_phases[];

/* --- reconfigure.c: this host gets other settings. The record is the previous settings, and the stale processes --- */

enum { CHANGE_PREPARE = 1, CHANGE_FORWARD, CHANGE_BACK, CHANGE_ABANDON };
enum { CHANGE_TO_WANTED, CHANGE_TO_OLD }; /* the parameter */

enum change_action {
    CHANGE_CHECK_MASTERS = 1,
    CHANGE_NOTE_PREVIOUS,
    CHANGE_UPDATE_OBJECTS,
    CHANGE_NOTE_STALE,
    CHANGE_WRITE_FILES,
    CHANGE_RESTART,
    CHANGE_FORGET_STALE,
    CHANGE_FORGET_PREVIOUS,
};

enum {
    CHANGE_INTERRUPTS = 1 << 0, /* it restarts the store or API server of a host that serves */
    CHANGE_IS_FIRST = 1 << 1,   /* no earlier change is uncommitted */
    CHANGE_HAS_STALE = 1 << 2,
};

extern const struct procedure_phase change_phases[];

/* --- rollout.c: all masters get other settings. The record is the published generation, and the base --- */

enum {
    ROLLOUT_HERE = 1, /* the command begins here */
    ROLLOUT_ROUND,
    ROLLOUT_ENCRYPTING_ROUND,
    ROLLOUT_REWRITING,
    ROLLOUT_ROUND_BACK,
    ROLLOUT_FOLLOW, /* a supervisor begins here */
    ROLLOUT_FOLLOW_CHANGE,
    ROLLOUT_FOLLOW_CONFIRM,
    ROLLOUT_FOLLOW_REFUSE,
    ROLLOUT_RECOVER, /* or here, after a command's interruption */
    ROLLOUT_RELEASE,
};

enum { PLAN_HERE, PLAN_FIRST_ROUND, PLAN_ENCRYPTING_ROUND, PLAN_ROUND_BACK, PLAN_PUBLISHED }; /* the parameter */

enum rollout_action {
    ROLLOUT_TAKE_TURN = 1,
    ROLLOUT_CHECK_SERVING,
    ROLLOUT_UNDO,
    ROLLOUT_FETCH,
    ROLLOUT_PLAN,
    ROLLOUT_CHANGE_HOST,
    ROLLOUT_PUBLISH,
    ROLLOUT_COMMIT,
    ROLLOUT_TAKE_GENERATION,
    ROLLOUT_REPORT_REFUSAL,
    ROLLOUT_RELEASE_TURN,
    ROLLOUT_AWAIT_MASTERS,
    ROLLOUT_FORGET_BASE,
    ROLLOUT_REWRITE_SECRETS,
};

enum {
    ROLLOUT_SERVED = 1 << 0, /* this master, at the beginning */
    ROLLOUT_SHARES = 1 << 1, /* a master was given settings of the cluster */
    ROLLOUT_IS_LOCAL =
        1 << 2, /* not both of those. A master that is down needs no turn, and the change may repair it */
    ROLLOUT_HAS_TURN = 1 << 3,
    ROLLOUT_PUBLISHES = 1 << 4,        /* the planned settings are not those of the published generation */
    ROLLOUT_ENCRYPTION_WAITS = 1 << 5, /* the planned round only gives the masters the key */
    ROLLOUT_REWRITES = 1 << 6,
    ROLLOUT_IS_REFUSED = 1 << 7, /* another master cannot use the settings */
    ROLLOUT_IS_BEHIND = 1 << 8,  /* the fetched generation is newer than this master's */
};

extern const struct procedure_phase rollout_phases[];

#endif
