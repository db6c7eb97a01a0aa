/* Runs a long command from a table of phases. A phase is a list of steps, and names the phases that follow its success
 * and its failure. The choice of the next step is pure, so keelson_procedures_test can try every history of a table.
 *
 * The place in the table is not stored. A command has steps that write its durable record, and an interrupted command
 * starts again from that record. So each step must be repeatable. */
#ifndef TOOLS_KEELSON_PROCESS_PROCEDURE_H
#define TOOLS_KEELSON_PROCESS_PROCEDURE_H

#include "common/base.h"
#include "common/err.h"

#define PHASE_STEPS_MAX 16
#define PROCEDURE_END 0 /* as a phase or an action; tables begin at 1 */

/* `when` and `unless` are sets of the command's facts. All of the first must hold, and none of the second. */
struct phase_step {
    unsigned action, parameter;
    unsigned when, unless;
    unsigned wait_s; /* for which the action may return STEP_WAITS in a row */
};

static inline bool phase_step_applies(const struct phase_step *step, unsigned facts)
{
    return (facts & step->when) == step->when && (facts & step->unless) == 0;
}

struct procedure_phase {
    unsigned when; /* otherwise it counts as a success. Checked only at its beginning */
    unsigned after_success, after_failure;
    struct phase_step steps[PHASE_STEPS_MAX];
};

struct procedure_place {
    unsigned phase, done;
};

/* Moves `at` past the next step, and returns that. NULL: the procedure has ended. */
const struct phase_step *procedure_next(const struct procedure_phase *phases, struct procedure_place *at,
                                        unsigned facts);

/* An action returns 0, an error, or one of these to be called again. With both, the pause is the longest. */
enum {
    STEP_WAITS = 1 << 0,    /* after a pause. It has set the error that applies if the time is over */
    STEP_ADVANCES = 1 << 1, /* its time begins anew */
};

/* A command embeds it in its state. */
struct procedure {
    const struct procedure_phase *phases;
    int (*act)(struct procedure *p, const struct phase_step *step, struct err *reterr);
    unsigned (*facts)(const struct procedure *p);
    struct err failure;       /* the first; code 0: none */
    struct err later_failure; /* the first in the phases that followed it */
};

int procedure_run(struct procedure *p, unsigned phase, struct err *reterr); /* returns the first failure */

#endif
