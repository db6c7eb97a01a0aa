/* Decides when a Job is finished, and applies its podFailurePolicy, for job.c. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/saturate.h"
#include "controllers/batch/job.h"

#include <inttypes.h>

/* --- failed pods --- */

static bool holds(const struct json *codes, int64_t code)
{
    struct json_iterator i = json_iterate(json_get(codes, "values"));
    bool listed = false;
    while (json_next(&i))
        listed = listed || json_int_or(i.value, -1) == code;
    return listed == slice_is(json_string_at(codes, "operator"), "In");
}

/* These two return what matched, or NULL. */
static const char *exits_match(struct arena *arena, const struct json *codes, const struct json *statuses,
                               const char *pod)
{
    struct slice only = json_string_at(codes, "containerName");
    struct json_iterator i = json_iterate(statuses);
    while (json_next(&i)) {
        const struct json *code = json_at(i.value, "state.terminated.exitCode");
        struct slice name = json_string_at(i.value, "name");
        int64_t exit_code = json_int_or(code, 0);
        if (exit_code == 0 || (only.size > 0 && !slice_equal(only, name)) || !holds(codes, exit_code))
            continue; /* a successful container never matches */
        return arena_printf(arena, "Container %.*s for pod %s failed with exit code %" PRId64, SLICE_ARGS(name), pod,
                            exit_code);
    }
    return NULL;
}

static const char *conditions_match(struct arena *arena, const struct json *patterns, const struct json *status,
                                    const char *pod)
{
    struct json_iterator i = json_iterate(patterns);
    while (json_next(&i)) {
        struct slice type = json_string_at(i.value, "type"), is = json_string_at(i.value, "status");
        struct json_iterator k = json_iterate(json_get(status, "conditions"));
        while (json_next(&k))
            if (slice_equal(json_string_at(k.value, "type"), type) &&
                slice_equal(json_string_at(k.value, "status"), is.size > 0 ? is : SLICE("True")))
                return arena_printf(arena, "Pod %s has condition %.*s", pod, SLICE_ARGS(type));
    }
    return NULL;
}

enum job_failure job_failure_of(const struct job *j, const struct object *pod, const char **ret_why)
{
    struct arena *arena = &j->plan->arena;
    const struct json *rules = json_at(j->spec, "podFailurePolicy.rules");
    const struct json *status = rules == NULL ? NULL : json_get(object_tree(pod, j->plan->doc), "status");
    for (struct json_iterator i = json_iterate(rules); json_next(&i);) {
        const struct json *codes = json_get(i.value, "onExitCodes");
        const struct slice action = json_string_at(i.value, "action");
        const char *match = codes != NULL
                                ? exits_match(arena, codes, json_get(status, "containerStatuses"), pod->key)
                                : conditions_match(arena, json_get(i.value, "onPodConditions"), status, pod->key);
        if (match == NULL && codes != NULL)
            match = exits_match(arena, codes, json_get(status, "initContainerStatuses"), pod->key);
        if (match == NULL)
            continue;
        if (ret_why != NULL)
            *ret_why =
                arena_printf(arena, "%s matching %.*s rule at index %zu", match, SLICE_ARGS(action), i.position - 1);
        return slice_is(action, "Ignore")      ? JOB_FAILURE_IGNORED
               : slice_is(action, "FailIndex") ? JOB_FAILURE_ENDS_INDEX
               : slice_is(action, "FailJob")   ? JOB_FAILURE_ENDS_JOB
                                               : JOB_FAILURE_COUNTS;
    }
    return JOB_FAILURE_COUNTS;
}

/* --- the end --- */

static void end(struct job *j, const char *type, const char *reason, const char *message)
{
    j->end_type = type;
    j->end_reason = reason;
    j->end_message = message;
}

/* successPolicy: finds the first rule whose indexes, or enough of them, have succeeded. */
static bool is_success_by_rule(struct job *j)
{
    struct json_iterator i = json_iterate(json_at(j->spec, "successPolicy.rules"));
    while (json_next(&i)) {
        const struct json *indexes = json_get(i.value, "succeededIndexes"),
                          *enough = json_get(i.value, "succeededCount");
        struct index_set wanted = {0};
        int64_t size = j->succeeded, done = j->succeeded;
        if (indexes != NULL) {
            index_set_parse(json_string(indexes), j->completions, &wanted);
            size = index_set_size(&wanted);
            done = 0;
            for (size_t r = 0; r < wanted.count; r++)
                for (int64_t index = wanted.ranges[r].first; index <= wanted.ranges[r].last; index++)
                    done += index_set_has(&j->completed, index);
        }
        index_set_release(&wanted);
        if (done >= json_int_or(enough, size)) {
            end(j, "Complete", "SuccessPolicy",
                arena_printf(&j->plan->arena, "Matched rules at index %zu", i.position - 1));
            return true;
        }
    }
    return false;
}

/* Container restarts also count as failures. */
static bool restarts_too_often(const struct job *j)
{
    int64_t restarts = 0;
    if (!slice_is(json_string_at(j->spec, "template.spec.restartPolicy"), "OnFailure"))
        return false;
    for (size_t i = 0; i < j->count; i++)
        restarts += j->pods[i].object->ended ? 0 : job_pod_restarts(j->pods[i].object);
    return j->backoff_limit == 0 ? restarts > 0 : restarts >= j->backoff_limit;
}

static bool is_past_deadline(struct job *j)
{
    const struct json *deadline = json_get(j->spec, "activeDeadlineSeconds");
    int64_t started_us;
    if (deadline == NULL || j->suspended || time_parse(json_string_at(j->status, "startTime"), &started_us) != 0)
        return false;
    int64_t left_us =
        view_since_us(j->view, j->object, started_us) + saturate_us(json_int_or(deadline, 0)) - j->view->wall_us;
    if (left_us > 0) {
        uint64_t left_ms = (uint64_t)left_us / 1000 + 1;
        j->plan->again_ms = j->plan->again_ms == 0 ? left_ms : MIN(j->plan->again_ms, left_ms);
    }
    return left_us <= 0;
}

bool job_ends_as(const struct job *j, const char *type)
{
    return j->end_type != NULL && strcmp(j->end_type, type) == 0;
}

void job_decide_end(struct job *j)
{
    int64_t given_up = index_set_size(&j->given_up);
    if (j->end_type != NULL)
        return;
    if (j->object->deleting && j->object->orphan)
        return; /* it is losing pods that still run, which would look like the end of its work */
    if (j->failed > j->backoff_limit || restarts_too_often(j))
        end(j, "Failed", "BackoffLimitExceeded", "Job has reached the specified backoff limit");
    else if (is_past_deadline(j))
        end(j, "Failed", "DeadlineExceeded", "Job was active longer than specified deadline");
    else if (j->failed_indexes_max >= 0 && given_up > j->failed_indexes_max)
        end(j, "Failed", "MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes");
    else if (given_up > 0 && given_up + j->succeeded >= j->completions)
        end(j, "Failed", "FailedIndexes", "Job has failed indexes");
    else if (!is_success_by_rule(j) && j->active == 0 && j->succeeded >= (j->completions >= 0 ? j->completions : 1))
        end(j, "Complete", "CompletionsReached", "Reached expected number of succeeded pods");
}
