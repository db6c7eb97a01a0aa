/* The courses of a move; see course.h. */
#include "common/base.h"
#include "tools/keelson/migrate/course.h"

#define STEPS_MAX 7

enum { ON_FIRST = 1, ON_OTHERS = (1 << MOVE_MASTERS_MAX) - 2, ON_EACH = ON_FIRST | ON_OTHERS };

static const struct {
    enum course after_success;
    enum course after_failure; /* the same course: the other masters continue */
    struct {
        enum move_action action;
        unsigned masters; /* 0 after the last step */
    } steps[STEPS_MAX];
} courses[COURSES] = {
    [COURSE_ENTER] = {COURSE_JOIN,
                      COURSE_RETREAT,
                      {{MOVE_PREPARE, ON_EACH},
                       {MOVE_STOP_KUBE_API, ON_EACH},
                       {MOVE_SAVE_ETCD, ON_FIRST},
                       {MOVE_STOP_ETCD, ON_EACH},
                       {MOVE_IMPORT, ON_FIRST},
                       {MOVE_START_STORE, ON_FIRST}}},
    [COURSE_RETREAT] = {COURSE_KUBEADM,
                        COURSE_RETREAT,
                        {{MOVE_STOP_STORE, ON_EACH},
                         {MOVE_START_OLD_ETCD, ON_EACH},
                         {MOVE_START_KUBE_API, ON_EACH},
                         {MOVE_UNINSTALL, ON_EACH}}},
    [COURSE_JOIN] = {COURSE_KEELSON,
                     COURSE_LEAVE,
                     {{MOVE_START_KEELSON, ON_FIRST}, {MOVE_START_STORE, ON_OTHERS}, {MOVE_START_KEELSON, ON_OTHERS}}},
    /* An earlier attempt may have left its etcd running. */
    [COURSE_LEAVE] = {COURSE_RETURN,
                      COURSE_STAY,
                      {{MOVE_STOP_ETCD, ON_EACH},
                       {MOVE_STOP_KEELSON, ON_EACH},
                       {MOVE_EXPORT, ON_FIRST},
                       {MOVE_RESTORE_ETCD, ON_EACH},
                       {MOVE_STOP_STORE, ON_EACH},
                       {MOVE_START_NEW_ETCD, ON_EACH}}},
    [COURSE_STAY] = {COURSE_KEELSON,
                     COURSE_STAY,
                     {{MOVE_STOP_ETCD, ON_EACH}, {MOVE_START_STORE, ON_EACH}, {MOVE_START_KEELSON, ON_EACH}}},
    [COURSE_RETURN] = {COURSE_KUBEADM,
                       COURSE_RETURN,
                       {{MOVE_START_KUBE_API, ON_EACH}, {MOVE_TIDY, ON_FIRST}, {MOVE_UNINSTALL, ON_EACH}}},
};

unsigned course_length(enum course c)
{
    ASSERT(c < COURSES);
    unsigned length = 0;
    while (courses[c].steps[length].masters != 0)
        length++;
    return length;
}

enum move_action course_action(const struct move_record *step)
{
    ASSERT(step->done >= 1);
    ASSERT(step->done <= course_length(step->course));
    return courses[step->course].steps[step->done - 1].action;
}

static bool leads_to_kubeadm(enum course c) { return c == COURSE_KUBEADM || c == COURSE_RETREAT || c == COURSE_RETURN; }

bool move_record_is_free(const struct move_record *r)
{
    return leads_to_kubeadm(r->course) && r->done == course_length(r->course);
}

enum course course_towards(enum course current, enum course goal)
{
    if (goal == COURSE_KEELSON && current == COURSE_KUBEADM)
        return COURSE_ENTER;
    if (goal == COURSE_KEELSON)
        return current == COURSE_LEAVE ? COURSE_STAY : current;

    ASSERT(goal == COURSE_KUBEADM);
    if (current == COURSE_ENTER)
        return COURSE_RETREAT;
    return leads_to_kubeadm(current) ? current : COURSE_LEAVE;
}

enum move_admission course_admit(const struct move_record *own, const struct move_record *step)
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

        for (step.done = 1; step.done <= course_length(step.course); step.done++)
            if (m->is_lost || course_admit(&m->record, &step) != STEP_IS_DONE)
                s.owing[step.done - 1] |= courses[step.course].steps[step.done - 1].masters & 1u << i;
    }
    return s;
}

/* An operator may put the manifests back after an interruption. Then etcd gets writes that its snapshot lacks. */
static unsigned with_revived_kube_api(enum course c, const struct sets *s)
{
    for (unsigned i = 0; i < course_length(c); i++)
        if (courses[c].steps[i].action == MOVE_STOP_KUBE_API)
            return s->with_kube_api & ~s->owing[i];

    return leads_to_kubeadm(c) ? 0 : s->with_kube_api;
}

static struct move_next turn_to(enum course c) { return (struct move_next){NEXT_COURSE, .record = {.course = c}}; }

struct move_next course_next(const struct move_view *masters, size_t count)
{
    ASSERT(count >= 1);
    ASSERT(count <= MOVE_MASTERS_MAX);
    const struct move_next stuck = {.kind = NEXT_STUCK};
    if (masters[0].is_lost)
        return stuck;

    struct move_record step = masters[0].record;
    const enum course c = step.course;
    if (course_length(c) == 0)
        return (struct move_next){.kind = NEXT_REST};

    const struct sets s = sort_masters(masters, count);
    const unsigned revived = with_revived_kube_api(c, &s);
    if (revived != 0)
        return c == COURSE_ENTER ? turn_to(COURSE_RETREAT) : (struct move_next){NEXT_CONFLICT, .masters = revived};

    const bool would_fail_too = courses[c].after_failure == COURSE_LEAVE && s.lost != 0;
    if (s.failed != 0 && courses[c].after_failure != c && !would_fail_too)
        return turn_to(courses[c].after_failure);

    for (step.done = 1; step.done <= course_length(c); step.done++)
        if ((s.owing[step.done - 1] & ~s.failed) != 0)
            return (struct move_next){NEXT_STEP, step, s.owing[step.done - 1] & ~s.failed};

    return s.failed != 0 ? stuck : turn_to(courses[c].after_success);
}
