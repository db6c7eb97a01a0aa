/* Runs a long command; see procedure.h. */
#include "common/base.h"
#include "tools/keelson/process/procedure.h"

#include <stdio.h>

#include "tools/keelson/process/clock.h"

#define PAUSE_MS_MIN 250
#define PAUSE_MS_MAX 1000

const struct phase_step *procedure_next(const struct procedure_phase *phases, struct procedure_place *at,
                                        unsigned facts)
{
    while (at->phase != PROCEDURE_END) {
        const struct procedure_phase *phase = &phases[at->phase];
        const bool is_skipped = at->done == 0 && (facts & phase->when) != phase->when;
        ASSERT(at->done < PHASE_STEPS_MAX);

        const struct phase_step *step = &phase->steps[at->done++];
        if (is_skipped || step->action == PROCEDURE_END)
            *at = (struct procedure_place){.phase = phase->after_success};
        else if (phase_step_applies(step, facts))
            return step;
    }
    return NULL;
}

static int step_run(struct procedure *p, const struct phase_step *step, struct err *reterr)
{
    for (uint64_t since_ms = monotonic_ms();;) {
        const int rv = p->act(p, step, reterr);
        (void)fflush(stdout);
        if (rv <= 0)
            return rv;

        ASSERT(IMPLIES(rv == STEP_WAITS, reterr->code < 0));
        if (rv == (STEP_WAITS | STEP_ADVANCES))
            sleep_ms(PAUSE_MS_MAX);

        if ((rv & STEP_ADVANCES) != 0)
            since_ms = monotonic_ms();
        else if (monotonic_ms() - since_ms >= step->wait_s * 1000ULL)
            return reterr->code;
        else
            sleep_ms(monotonic_ms() - since_ms < PAUSE_MS_MAX ? PAUSE_MS_MIN : PAUSE_MS_MAX);
    }
}

int procedure_run(struct procedure *p, unsigned phase, struct err *reterr)
{
    struct procedure_place at = {.phase = phase};
    const struct phase_step *step;
    p->failure.code = p->later_failure.code = 0;

    while ((step = procedure_next(p->phases, &at, p->facts(p))) != NULL) {
        struct err why = {0};
        const int rv = step_run(p, step, &why);
        if (rv == 0)
            continue;

        if (p->later_failure.code == 0)
            (void)err_set(p->failure.code == 0 ? &p->failure : &p->later_failure, rv, "%s", why.message);
        at = (struct procedure_place){.phase = p->phases[at.phase].after_failure};
    }
    return p->failure.code == 0 ? 0 : err_set(reterr, p->failure.code, "%s", p->failure.message);
}
