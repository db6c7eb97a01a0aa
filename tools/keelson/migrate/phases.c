/* The phases of a move; see phases.h. */
#include "common/base.h"
#include "tools/keelson/migrate/phases.h"

#define STEPS_MAX 7

enum { ON_FIRST = 1, ON_OTHERS = (1 << MOVE_MASTERS_MAX) - 2, ON_EACH = ON_FIRST | ON_OTHERS };

static const struct {
    enum move_phase after_success;
    enum move_phase after_failure; /* the same phase: the other masters continue */
    struct {
        enum move_action action;
        unsigned masters; /* 0 after the last step */
    } steps[STEPS_MAX];
} phases[PHASES] = {
    [PHASE_ENTER] = {PHASE_JOIN,
                     PHASE_RETREAT,
                     {{MOVE_PREPARE, ON_EACH},
                      {MOVE_STOP_KUBE_API, ON_EACH},
                      {MOVE_SAVE_ETCD, ON_FIRST},
                      {MOVE_STOP_ETCD, ON_EACH},
                      {MOVE_IMPORT, ON_FIRST},
                      {MOVE_START_STORE, ON_FIRST}}},
    [PHASE_RETREAT] = {PHASE_KUBEADM,
                       PHASE_RETREAT,
                       {{MOVE_STOP_STORE, ON_EACH},
                        {MOVE_START_OLD_ETCD, ON_EACH},
                        {MOVE_START_KUBE_API, ON_EACH},
                        {MOVE_UNINSTALL, ON_EACH}}},
    [PHASE_JOIN] = {PHASE_KEELSON,
                    PHASE_LEAVE,
                    {{MOVE_START_KEELSON, ON_FIRST}, {MOVE_START_STORE, ON_OTHERS}, {MOVE_START_KEELSON, ON_OTHERS}}},
    /* An earlier attempt may have left its etcd running. */
    [PHASE_LEAVE] = {PHASE_RETURN,
                     PHASE_STAY,
                     {{MOVE_STOP_ETCD, ON_EACH},
                      {MOVE_STOP_KEELSON, ON_EACH},
                      {MOVE_EXPORT, ON_FIRST},
                      {MOVE_RESTORE_ETCD, ON_EACH},
                      {MOVE_STOP_STORE, ON_EACH},
                      {MOVE_START_NEW_ETCD, ON_EACH}}},
    [PHASE_STAY] = {PHASE_KEELSON,
                    PHASE_STAY,
                    {{MOVE_STOP_ETCD, ON_EACH}, {MOVE_START_STORE, ON_EACH}, {MOVE_START_KEELSON, ON_EACH}}},
    [PHASE_RETURN] = {PHASE_KUBEADM,
                      PHASE_RETURN,
                      {{MOVE_START_KUBE_API, ON_EACH}, {MOVE_TIDY, ON_FIRST}, {MOVE_UNINSTALL, ON_EACH}}},
};

unsigned move_phase_length(enum move_phase c)
{
    ASSERT(c < PHASES);
    unsigned length = 0;
    while (phases[c].steps[length].masters != 0)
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
    unsigned owing[STEPS_MAX]; /* by step */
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
            if (m->is_lost || move_phase_admit(&m->record, &step) != STEP_IS_DONE)
                s.owing[step.done - 1] |= phases[step.phase].steps[step.done - 1].masters & 1u << i;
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
