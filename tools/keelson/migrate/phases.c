/* The phases of a move; see phases.h. */
#include "common/base.h"
#include "tools/keelson/migrate/phases.h"

#include "tools/keelson/process/procedure.h"

enum { IS_FIRST = 1 << 0 }; /* a master's only fact */

/* Where a failure leads to the same phase, the other masters continue. */
static const struct procedure_phase phases[PHASES] = {
    [PHASE_ENTER] = {.after_success = PHASE_JOIN,
                     .after_failure = PHASE_RETREAT,
                     .steps = {{.action = MOVE_PREPARE},
                               {.action = MOVE_STOP_KUBE_API},
                               {MOVE_SAVE_ETCD, .when = IS_FIRST},
                               {.action = MOVE_STOP_ETCD},
                               {MOVE_IMPORT, .when = IS_FIRST},
                               {MOVE_START_STORE, .when = IS_FIRST}}},
    [PHASE_RETREAT] = {.after_success = PHASE_KUBEADM,
                       .after_failure = PHASE_RETREAT,
                       .steps = {{.action = MOVE_STOP_STORE},
                                 {.action = MOVE_START_OLD_ETCD},
                                 {.action = MOVE_START_KUBE_API},
                                 {.action = MOVE_UNINSTALL}}},
    [PHASE_JOIN] = {.after_success = PHASE_KEELSON,
                    .after_failure = PHASE_LEAVE,
                    .steps = {{MOVE_START_KEELSON, .when = IS_FIRST},
                              {MOVE_START_STORE, .unless = IS_FIRST},
                              {MOVE_START_KEELSON, .unless = IS_FIRST}}},
    /* An earlier attempt may have left its etcd running. */
    [PHASE_LEAVE] = {.after_success = PHASE_RETURN,
                     .after_failure = PHASE_STAY,
                     .steps = {{.action = MOVE_STOP_ETCD},
                               {.action = MOVE_STOP_KEELSON},
                               {MOVE_EXPORT, .when = IS_FIRST},
                               {.action = MOVE_RESTORE_ETCD},
                               {.action = MOVE_STOP_STORE},
                               {.action = MOVE_START_NEW_ETCD}}},
    [PHASE_STAY] = {.after_success = PHASE_KEELSON,
                    .after_failure = PHASE_STAY,
                    .steps = {{.action = MOVE_STOP_ETCD},
                              {.action = MOVE_START_STORE},
                              {.action = MOVE_START_KEELSON}}},
    [PHASE_RETURN] = {.after_success = PHASE_KUBEADM,
                      .after_failure = PHASE_RETURN,
                      .steps = {{.action = MOVE_START_KUBE_API},
                                {MOVE_TIDY, .when = IS_FIRST},
                                {.action = MOVE_UNINSTALL}}},
};

unsigned move_phase_length(enum move_phase c)
{
    ASSERT(c < PHASES);
    unsigned length = 0;
    while (phases[c].steps[length].action != PROCEDURE_END)
        length++;
    return length;
}

enum move_action move_phase_action(const struct move_record *step)
{
    ASSERT(step->done >= 1);
    ASSERT(step->done <= move_phase_length(step->phase));
    return phases[step->phase].steps[step->done - 1].action;
}

static bool leads_to_kubeadm(enum move_phase c)
{
    return c == PHASE_KUBEADM || c == PHASE_RETREAT || c == PHASE_RETURN;
}

bool move_record_is_free(const struct move_record *r)
{
    return leads_to_kubeadm(r->phase) && r->done == move_phase_length(r->phase);
}

bool move_record_is_settled(const struct move_record *r)
{
    return (r->phase == PHASE_KEELSON || phases[r->phase].after_success == PHASE_KEELSON) &&
           r->done == move_phase_length(r->phase);
}

enum move_phase move_phase_towards(enum move_phase current, enum move_phase goal)
{
    if (goal == PHASE_KEELSON && current == PHASE_KUBEADM)
        return PHASE_ENTER;
    if (goal == PHASE_KEELSON)
        return current == PHASE_LEAVE ? PHASE_STAY : current;

    ASSERT(goal == PHASE_KUBEADM);
    if (current == PHASE_ENTER)
        return PHASE_RETREAT;
    return leads_to_kubeadm(current) ? current : PHASE_LEAVE;
}

enum move_admission move_phase_admit(const struct move_record *own, const struct move_record *step)
{
    if (step->turn < own->turn)
        return STEP_IS_STALE;
    if (strcmp(step->first, own->first) != 0)
        return move_record_is_free(own) ? STEP_IS_DUE : STEP_IS_STALE;
    return step->turn == own->turn && step->done <= own->done ? STEP_IS_DONE : STEP_IS_DUE;
}

/* --- the next step --- */

/* Each has one bit for a master. */
struct sets {
    unsigned lost, failed, with_kube_api;
    unsigned owing[PHASE_STEPS_MAX]; /* by step */
};

static struct sets sort_masters(const struct move_view *masters, size_t count)
{
    struct move_record step = masters[0].record;
    struct sets s = {0};

    for (size_t i = 0; i < count; i++) {
        const struct move_view *m = &masters[i];
        s.lost |= (unsigned)m->is_lost << i;
        s.failed |= (unsigned)(m->is_lost || m->has_failed) << i;
        s.with_kube_api |= (unsigned)(!m->is_lost && m->has_kube_api) << i;

        for (step.done = 1; step.done <= move_phase_length(step.phase); step.done++)
            if (phase_step_applies(&phases[step.phase].steps[step.done - 1], i == 0 ? IS_FIRST : 0) &&
                (m->is_lost || move_phase_admit(&m->record, &step) != STEP_IS_DONE))
                s.owing[step.done - 1] |= 1u << i;
    }
    return s;
}

/* An operator may put the manifests back after an interruption. Then etcd gets writes that its snapshot lacks. */
static unsigned with_revived_kube_api(enum move_phase c, const struct sets *s)
{
    for (unsigned i = 0; i < move_phase_length(c); i++)
        if (phases[c].steps[i].action == MOVE_STOP_KUBE_API)
            return s->with_kube_api & ~s->owing[i];

    return leads_to_kubeadm(c) ? 0 : s->with_kube_api;
}

static struct move_next turn_to(enum move_phase c) { return (struct move_next){NEXT_PHASE, .record = {.phase = c}}; }

struct move_next move_phase_next(const struct move_view *masters, size_t count)
{
    ASSERT(count >= 1);
    ASSERT(count <= MOVE_MASTERS_MAX);
    const struct move_next stuck = {.kind = NEXT_STUCK};
    if (masters[0].is_lost)
        return stuck;

    struct move_record step = masters[0].record;
    const enum move_phase c = step.phase;
    if (move_phase_length(c) == 0)
        return (struct move_next){.kind = NEXT_REST};

    const struct sets s = sort_masters(masters, count);
    const unsigned revived = with_revived_kube_api(c, &s);
    if (revived != 0)
        return c == PHASE_ENTER ? turn_to(PHASE_RETREAT) : (struct move_next){NEXT_CONFLICT, .masters = revived};

    const bool would_fail_too = phases[c].after_failure == PHASE_LEAVE && s.lost != 0;
    if (s.failed != 0 && phases[c].after_failure != c && !would_fail_too)
        return turn_to(phases[c].after_failure);

    for (step.done = 1; step.done <= move_phase_length(c); step.done++)
        if ((s.owing[step.done - 1] & ~s.failed) != 0)
            return (struct move_next){NEXT_STEP, step, s.owing[step.done - 1] & ~s.failed};

    return s.failed != 0 ? stuck : turn_to(phases[c].after_success);
}
