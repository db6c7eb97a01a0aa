/* The procedures of `keelson upgrade` and `keelson config apply`; see phases.h. */
#include "common/base.h"
#include "tools/keelson/upgrade/phases.h"

#define TURN_S 900
#define FOLLOW_TURN_S 20 /* a waiting supervisor blocks its host's commands */
#define MASTER_S 240     /* for one master: a restart, the restart with its old settings, and a lost Lease */
#define HEALTHY_S 5      /* for stores that should already be healthy */
#define RESTARTED_S 60
#define READY_S 60 /* for each API server */
#define LOCK_S 3

const struct procedure_phase upgrade_phases[] = {
    [UPGRADE_MEMBER] = {.after_success = UPGRADE_RELEASE,
                        .after_failure = UPGRADE_RELEASE,
                        .steps = {{UPGRADE_TAKE_TURN, .when = UPGRADE_IS_MASTER, .wait_s = TURN_S},
                                  {UPGRADE_CHECK_MASTERS, .when = UPGRADE_HAS_STORE},
                                  {UPGRADE_CHECK_FORMATS, .when = UPGRADE_IS_MASTER},
                                  {UPGRADE_PUBLISH_PERMISSIONS, .when = UPGRADE_IS_MASTER},
                                  {.action = UPGRADE_NOTE},
                                  {.action = UPGRADE_STOP},
                                  {.action = UPGRADE_START}}},
    /* Processes may still be exiting, so they are stopped first. */
    [UPGRADE_RESUME] = {.after_success = UPGRADE_RELEASE,
                        .steps = {{UPGRADE_STOP, .unless = UPGRADE_STAYS}, {.action = UPGRADE_START}}},
    [UPGRADE_RELEASE] = {.steps = {{UPGRADE_RELEASE_TURN, .when = UPGRADE_HAS_TURN}}},

    /* Without the lock, the draining file may be another command's. The other release takes the lock for its start. */
    [UPGRADE_LOCAL] = {.after_success = UPGRADE_LOCAL_RESTART,
                       .steps = {{UPGRADE_AWAIT_STORES, .when = UPGRADE_IS_MASTER, .wait_s = HEALTHY_S},
                                 {UPGRADE_AWAIT_APIS, .when = UPGRADE_IS_MASTER, .wait_s = READY_S},
                                 {UPGRADE_LOCK, .wait_s = LOCK_S}}},
    [UPGRADE_LOCAL_RESTART] = {.after_success = UPGRADE_LOCAL_END,
                               .after_failure = UPGRADE_LOCAL_END,
                               .steps = {{UPGRADE_DRAIN, .when = UPGRADE_IS_MASTER | UPGRADE_HAS_OTHERS},
                                         {.action = UPGRADE_STOP},
                                         {.action = UPGRADE_UNLOCK},
                                         {.action = UPGRADE_START},
                                         {UPGRADE_AWAIT_STORES, .when = UPGRADE_IS_MASTER, .wait_s = RESTARTED_S},
                                         {UPGRADE_AWAIT_APIS, .when = UPGRADE_IS_MASTER, .wait_s = READY_S}}},
    [UPGRADE_LOCAL_RESUME] = {.after_failure = UPGRADE_LOCAL_END,
                              .steps = {{UPGRADE_START, .when = UPGRADE_IS_MASTER},
                                        {.action = UPGRADE_UNDRAIN},
                                        {UPGRADE_AWAIT_STORES, .when = UPGRADE_IS_MASTER, .wait_s = RESTARTED_S},
                                        {UPGRADE_AWAIT_STORES, .unless = UPGRADE_IS_MASTER, .wait_s = HEALTHY_S},
                                        {UPGRADE_AWAIT_APIS, .wait_s = READY_S}}},
    [UPGRADE_LOCAL_END] = {.steps = {{.action = UPGRADE_UNLOCK}, {.action = UPGRADE_UNDRAIN}}},
};

const struct procedure_phase change_phases[] = {
    [CHANGE_PREPARE] = {.after_success = CHANGE_FORWARD,
                        .after_failure = CHANGE_ABANDON,
                        .steps = {{CHANGE_CHECK_MASTERS, .when = CHANGE_INTERRUPTS},
                                  {CHANGE_NOTE_PREVIOUS, .when = CHANGE_IS_FIRST},
                                  {CHANGE_UPDATE_OBJECTS, .parameter = CHANGE_TO_WANTED},
                                  {.action = CHANGE_NOTE_STALE}}},
    [CHANGE_FORWARD] = {.after_failure = CHANGE_BACK,
                        .steps = {{CHANGE_WRITE_FILES, .parameter = CHANGE_TO_WANTED},
                                  {CHANGE_RESTART, .parameter = CHANGE_TO_WANTED},
                                  {.action = CHANGE_FORGET_STALE}}},
    [CHANGE_BACK] = {.after_success = CHANGE_ABANDON,
                     .steps = {{CHANGE_WRITE_FILES, .parameter = CHANGE_TO_OLD},
                               {CHANGE_RESTART, .parameter = CHANGE_TO_OLD},
                               {CHANGE_UPDATE_OBJECTS, .parameter = CHANGE_TO_OLD},
                               {.action = CHANGE_FORGET_STALE}}},
    [CHANGE_ABANDON] = {.steps = {{CHANGE_FORGET_PREVIOUS, .when = CHANGE_IS_FIRST, .unless = CHANGE_HAS_STALE}}},
};

/* The generation is taken last, so that a supervisor repeats a change that was interrupted. */
#define ROUND(plan)                                                                                                    \
    {ROLLOUT_TAKE_TURN, .wait_s = TURN_S}, {.action = ROLLOUT_FETCH}, {ROLLOUT_PLAN, .parameter = plan},               \
        {.action = ROLLOUT_CHANGE_HOST}, {ROLLOUT_PUBLISH, .when = ROLLOUT_PUBLISHES}, {.action = ROLLOUT_COMMIT},     \
        {.action = ROLLOUT_TAKE_GENERATION}, {.action = ROLLOUT_RELEASE_TURN},                                         \
    {                                                                                                                  \
        ROLLOUT_AWAIT_MASTERS, .wait_s = MASTER_S                                                                      \
    }

const struct procedure_phase rollout_phases[] = {
    [ROLLOUT_HERE] = {.when = ROLLOUT_IS_LOCAL,
                      .after_success = ROLLOUT_ROUND,
                      .after_failure = ROLLOUT_RELEASE,
                      .steps = {{ROLLOUT_TAKE_TURN, .when = ROLLOUT_SERVED, .wait_s = TURN_S},
                                {ROLLOUT_PLAN, .parameter = PLAN_HERE},
                                {.action = ROLLOUT_CHANGE_HOST},
                                {.action = ROLLOUT_COMMIT},
                                {ROLLOUT_RELEASE_TURN, .when = ROLLOUT_HAS_TURN},
                                {ROLLOUT_CHECK_SERVING, .when = ROLLOUT_SHARES}}},
    [ROLLOUT_ROUND] = {.when = ROLLOUT_SHARES,
                       .after_success = ROLLOUT_ENCRYPTING_ROUND,
                       .after_failure = ROLLOUT_ROUND_BACK,
                       .steps = {ROUND(PLAN_FIRST_ROUND), {.action = ROLLOUT_FORGET_BASE}}},
    [ROLLOUT_ENCRYPTING_ROUND] = {.when = ROLLOUT_ENCRYPTION_WAITS,
                                  .after_success = ROLLOUT_REWRITING,
                                  .after_failure = ROLLOUT_ROUND_BACK,
                                  .steps = {ROUND(PLAN_ENCRYPTING_ROUND), {.action = ROLLOUT_FORGET_BASE}}},
    [ROLLOUT_REWRITING] = {.when = ROLLOUT_SHARES | ROLLOUT_REWRITES, .steps = {{.action = ROLLOUT_REWRITE_SECRETS}}},
    [ROLLOUT_ROUND_BACK] = {.when = ROLLOUT_IS_REFUSED,
                            .after_success = ROLLOUT_RELEASE,
                            .after_failure = ROLLOUT_RELEASE,
                            .steps = {ROUND(PLAN_ROUND_BACK)}},

    /* The settings are fetched again, because they may have changed before the turn. */
    [ROLLOUT_FOLLOW] = {.after_success = ROLLOUT_FOLLOW_CHANGE,
                        .after_failure = ROLLOUT_RELEASE,
                        .steps = {{ROLLOUT_TAKE_TURN, .wait_s = FOLLOW_TURN_S},
                                  {.action = ROLLOUT_UNDO},
                                  {.action = ROLLOUT_FETCH}}},
    [ROLLOUT_FOLLOW_CHANGE] = {.when = ROLLOUT_IS_BEHIND,
                               .after_success = ROLLOUT_FOLLOW_CONFIRM,
                               .after_failure = ROLLOUT_FOLLOW_REFUSE,
                               .steps = {{ROLLOUT_PLAN, .parameter = PLAN_PUBLISHED}, {.action = ROLLOUT_CHANGE_HOST}}},
    [ROLLOUT_FOLLOW_CONFIRM] = {.when = ROLLOUT_IS_BEHIND,
                                .after_success = ROLLOUT_RELEASE,
                                .after_failure = ROLLOUT_RELEASE,
                                .steps = {{.action = ROLLOUT_COMMIT}, {.action = ROLLOUT_TAKE_GENERATION}}},
    [ROLLOUT_FOLLOW_REFUSE] = {.after_success = ROLLOUT_RELEASE,
                               .after_failure = ROLLOUT_RELEASE,
                               .steps = {{.action = ROLLOUT_REPORT_REFUSAL}}},

    [ROLLOUT_RECOVER] = {.after_success = ROLLOUT_RELEASE, .steps = {{.action = ROLLOUT_UNDO}}},
    [ROLLOUT_RELEASE] = {.steps = {{ROLLOUT_RELEASE_TURN, .when = ROLLOUT_HAS_TURN}}},
};
