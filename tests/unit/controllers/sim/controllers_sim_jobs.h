/* CronJobs and the end of Jobs: no time has two Jobs, none is left out, and what is over goes when it should. */
#ifndef TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_JOBS_H
#define TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_JOBS_H

#include "tests/unit/controllers/sim/controllers_sim.h"

#define DEADLINE_S 50 /* of `tick`: later than that a Job must not begin */
#define TTL_S 20
#define TASK                                                                                                           \
    "{'backoffLimit':0,'template':{'metadata':{'labels':{'task':'%s'}},'spec':{'restartPolicy':'Never','containers':[" \
    "{'name':'c','image':'i:1'}]}}%s}"

static void jobs_begin(struct world *w)
{
    static const struct {
        const char *name, *policy, *task, *more;
    } all[] = {
        {"tick", "Allow", "short", ",'startingDeadlineSeconds':50,'successfulJobsHistoryLimit':2"},
        {"solo", "Forbid", "long", ""},
        {"swap", "Replace", "long", ""},
    };
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        post(w, BATCH "/cronjobs",
             "{'metadata':{'name':'%s'},'spec':{'schedule':'* * * * "
             "*','concurrencyPolicy':'%s'%s,'jobTemplate':{'spec':" TASK "}}}",
             all[i].name, all[i].policy, all[i].more, all[i].task, "");
}

static void jobs_change(struct world *w)
{
    post(w, BATCH "/jobs", "{'metadata':{'name':'brief-%u'},'spec':" TASK "}", w->round, "short",
         ",'ttlSecondsAfterFinished':20");
}

static void jobs_finish(struct world *w)
{
    static const char *const names[] = {"tick", "solo", "swap"};
    w->scheduled_until_us = now_us(w);
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        (void)try(w, "{'spec':{'suspend':true}}", "PATCH " BATCH "/cronjobs/%s", names[i]);
}

static struct slice cronjob_of(const struct seen *job)
{
    const struct json *owner = json_element(json_at(job->tree, "metadata.ownerReferences"), 0);
    return slice_is(json_string_at(owner, "kind"), "CronJob") ? json_string_at(owner, "name") : SLICE("");
}

/* When it ended; 0: it goes on. */
static int64_t job_end_us(const struct seen *job)
{
    const struct json *end = condition_in(job->tree, "Complete");
    end = end != NULL ? end : condition_in(job->tree, "Failed");
    return end == NULL ? 0 : time_at(end, "lastTransitionTime");
}

static void judge_run(struct world *w, const struct seen *job)
{
    struct slice cronjob = cronjob_of(job), at = annotation_of(job, "batch.kubernetes.io/cronjob-scheduled-timestamp");
    char key[128];
    int64_t us = 0;
    struct seen *other;
    if (cronjob.size == 0)
        return;
    (void)snprintf(key, sizeof key, "%.*s/%.*s", SLICE_ARGS(cronjob), SLICE_ARGS(at));
    if (map_put(&w->runs, slice_str(key), w) != NULL)
        broken(&w->sim, "%s has a second Job", key);
    if (time_parse(at, &us) != 0 || us > now_us(w))
        broken(&w->sim, "%s begins before its time", key);
    if (slice_is(cronjob, "tick") && now_us(w) - us > (DEADLINE_S + 2) * 1000000)
        broken(&w->sim, "%s begins after its deadline", key);
    for (size_t i = 0; !slice_is(cronjob, "tick") && (other = next(w, JOBS, &i)) != NULL;)
        if (other != job && slice_equal(cronjob_of(other), cronjob) && job_end_us(other) == 0 && other->going == 0)
            broken(&w->sim, "%s begins beside %.*s", key, SLICE_ARGS(name_of(other)));
}

static void jobs_judge(struct world *w, enum kind kind, const struct seen *o)
{
    if (kind != JOBS)
        return;
    if (o->before == NULL)
        judge_run(w, o);
    const bool goes = o->gone || (o->going > 0 && json_at(o->before, "metadata.deletionTimestamp") == NULL);
    if (goes && json_at(o->tree, "spec.ttlSecondsAfterFinished") != NULL &&
        (job_end_us(o) == 0 || now_us(w) < job_end_us(o) + TTL_S * 1000000))
        broken(&w->sim, "%.*s goes before its time", SLICE_ARGS(name_of(o)));
}

static const char *jobs_left(struct world *w)
{
    static const struct {
        const char *name, *end;
        unsigned most;
    } kept[] = {{"tick", "Complete", 2}, {"tick", "Failed", 1}, {"solo", "Complete", 3}, {"swap", "Failed", 1}};
    struct seen *o;
    for (size_t i = 0; i < ARRAY_LEN(kept); i++) {
        unsigned n = 0;
        for (size_t at = 0; (o = next(w, JOBS, &at)) != NULL;)
            n += slice_is(cronjob_of(o), kept[i].name) && holds_condition(o->tree, kept[i].end);
        if (n > kept[i].most)
            return because(w, "%s keeps %u Jobs that are %s", kept[i].name, n, kept[i].end);
    }
    for (size_t at = 0; (o = next(w, JOBS, &at)) != NULL;)
        if (json_at(o->tree, "spec.ttlSecondsAfterFinished") != NULL)
            return because(w, "%.*s is still there", SLICE_ARGS(name_of(o)));
    const int64_t minute = 60 * 1000000LL;
    for (int64_t us =
             (time_at(find(w, CRONJOBS, "default/tick")->tree, "metadata.creationTimestamp") / minute + 1) * minute;
         us < w->scheduled_until_us - 10 * 1000000; us += minute) {
        char time[TIME_TEXT_MAX], key[128];
        time_format(us, 0, time);
        (void)snprintf(key, sizeof key, "tick/%s", time);
        if (map_get(&w->runs, slice_str(key)) == NULL)
            return because(w, "%s has no Job", key);
    }
    return NULL;
}

static const struct subject subject_jobs = {
    .begin = jobs_begin, .change = jobs_change, .judge = jobs_judge, .finish = jobs_finish, .left = jobs_left};

#endif
