/* The procedure of `keelson pki rotate-ca`; see rotation_phases.h. */
#include "common/base.h"
#include "tools/keelson/pki/rotation_phases.h"

#include "tools/keelson/pki/rotation.h"

/* The CA is published after each step, because `keelson token` prints the new one's hash on a master that has taken
 * the next step. */
#define ALL_HOSTS(step)                                                                                                \
    {ROTATE_ANNOUNCE, .parameter = step}, {ROTATE_ADVANCE_MASTERS, step, .wait_s = ROTATION_WAIT_S},                   \
        {ROTATE_ADVANCE_NODES, step, .wait_s = ROTATION_WAIT_S},                                                       \
    {                                                                                                                  \
        .action = ROTATE_PUBLISH_CA                                                                                    \
    }

const struct procedure_phase rotation_phases[] = {
    [ROTATE_RENEW] = {.steps = {{ROTATE_CREATE_SECRET, .unless = ROTATE_HAS_RECORD},
                                {ROTATE_CREATE_RECORD, .unless = ROTATE_HAS_RECORD},
                                ALL_HOSTS(ROTATION_TRUST),
                                ALL_HOSTS(ROTATION_ISSUE),
                                {ROTATE_NOTE_TIME, .unless = ROTATE_HAS_TIME}}},
    [ROTATE_FINISH] = {.steps = {{.action = ROTATE_CHECK_RENEWED},
                                 ALL_HOSTS(ROTATION_ALONE),
                                 {.action = ROTATE_CLEAR_WITNESSES},
                                 {.action = ROTATE_DELETE_SECRET},
                                 {.action = ROTATE_DELETE_RECORD}}},
};
