/* The phases of a command: the plan of the cluster's faults, two runs without faults, the runs with faults, and the
 * search for the fewest faults that still fail. */
#include "common/base.h"
#include "tools/keelson/scenario/campaign.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/plural.h"
#include "common/uv/uv_siblings.h"
#include "tools/keelson/caller/cli.h"
#include "tools/keelson/manifests/documents.h"
#include "tools/keelson/process/clock.h"
#include "tools/keelson/scenario/pool.h"
#include "tools/keelson/scenario/reader.h"
#include "tools/keelson/scenario/report.h"
#include "tools/keelson/scenario/schedule.h"
#include "tools/keelson/state/files.h"

#define REPLAY_FILE "replay.yaml"
#define JOBS_PER_CORE 6 /* a run mostly waits */
#define JOB_BYTES (256 * 1024 * 1024)
#define RUNS_MAX 100000
#define PROGRESS_MS 10000
#define VARYING_SHOWN 8

struct campaign {
    const struct campaign_options *options;
    struct scenario scenario;
    struct cluster cluster;
    struct tester_setting setting;
    struct pool pool;
    struct expected expected;
    struct schedule_places places;

    struct json_doc *doc;
    struct json *summary;
    struct json *surveys[2];
    struct json_doc *shown_doc;
    struct json *shown; /* the run that the report is about; its directory stays */
    struct scenario_faults shown_faults;

    size_t run_count, done_count, failed_count, skipped_count;
    unsigned ran[SCENARIO_FAULTS_MAX]; /* for each named fault, in how many runs */
    const char *reasons[SCENARIO_FAULTS_MAX];
    uint64_t began_ms, told_ms;
};

static bool is_result(const struct json *run, const char *result)
{
    return slice_is(json_string_at(run, "result"), result);
}
static bool has_verdict(const struct campaign *c) { return json_get(c->summary, "result") != NULL; }
static const char *file_of(const struct campaign *c) { return json_string_at(c->summary, "scenario").data; }

static void set_undecided(struct campaign *c, const char *kind, unsigned line, const char *message)
{
    struct json *cause = json_new_object(c->doc);
    json_set_str(c->doc, cause, "kind", kind);
    json_set_str(c->doc, cause, "message", message);
    if (line > 0)
        json_set_int(c->doc, cause, "line", line);

    json_set_str(c->doc, c->summary, "result", "undecided");
    json_set(c->doc, c->summary, "cause", cause);
}

/* --- the file --- */

static int load_manifests(struct campaign *c, struct scenario_steps *steps, struct err *reterr)
{
    for (struct scenario_step *step = steps->of; step < steps->of + steps->count; step++) {
        if (step->action != SCENARIO_APPLY || step->text == NULL)
            continue;

        SCOPED(buf_release) struct buf text = {};
        SCOPED_TEXT char *path = mem_printf("%s/%s", step->text[0] == '/' ? "" : c->setting.directory, step->text);
        int rv = text_file_read(path, &text, reterr);
        if (rv == 0 && (rv = documents_parse(c->scenario.doc, buf_slice(&text), &step->value, reterr)) != 0)
            (void)err_wrap(reterr, rv, "%s", step->text);
        if (rv == 0 && json_size(step->value) == 0)
            rv = err_set(reterr, ERR_BAD_REQUEST, "%s has no objects", step->text);
        if (rv != 0)
            return err_wrap(reterr, rv, "line %u", step->line);
    }
    return 0;
}

static int find_directory(struct campaign *c, struct err *reterr)
{
    const char *file = file_of(c), *slash = strrchr(file, '/'), *given = c->scenario.directory;
    const int size = slash == NULL || given[0] == '/' ? 0 : (int)(slash + 1 - file);
    SCOPED_TEXT char *path = mem_printf("%.*s%s", size, file, given);
    SCOPED_TEXT char *absolute = realpath(path, NULL);
    if (absolute == NULL)
        return err_set_errno(reterr, errno, "its key directory: %s", path);

    c->setting.directory = scenario_printf(c->doc, "%s", absolute);
    return 0;
}

static int load_scenario(struct campaign *c, struct err *reterr)
{
    const char *file = c->options->file, *saved = scenario_printf(c->doc, "%s/" REPLAY_FILE, file);
    if (c->options->replays && access(saved, F_OK) == 0)
        file = saved;
    json_set_str(c->doc, c->summary, "scenario", file);

    SCOPED(buf_release) struct buf text = {};
    int rv = text_file_read(file, &text, reterr);
    if (rv != 0)
        return rv;

    struct scenario *s = &c->scenario;
    struct scenario_steps *const lists[] = {&s->setup, &s->workload, &s->check, &s->cleanup};
    rv = scenario_parse(buf_slice(&text), s, reterr);
    if (rv == 0)
        rv = find_directory(c, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(lists); i++)
        rv = load_manifests(c, lists[i], reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "%s", file);
}

static int check_options(const struct campaign *c, struct err *reterr)
{
    const struct campaign_options *o = c->options;
    const struct scenario *s = &c->scenario;
    if (o->replays && s->mode != SCENARIO_GIVEN)
        return err_set(reterr, ERR_BAD_REQUEST, "%s has no list of faults to replay: use run --scenario", file_of(c));
    if (o->names_seed && s->mode != SCENARIO_RANDOM)
        return err_set(reterr, ERR_BAD_REQUEST, "--seed has no effect, because %s has no key random", file_of(c));
    if (o->runs != FLAG_INT_NONE && (o->runs < 1 || o->runs > RUNS_MAX || s->mode == SCENARIO_EXPLORE))
        return err_set(reterr, ERR_BAD_REQUEST, "--runs must be 1 to %d, and needs the key faults or random", RUNS_MAX);
    if (o->jobs != FLAG_INT_NONE && (o->jobs < 1 || o->jobs > (s->uses_existing_cluster ? 1 : POOL_JOBS_MAX)))
        return err_set(reterr, ERR_BAD_REQUEST, "--jobs must be 1 to %d, and 1 on an existing cluster", POOL_JOBS_MAX);
    if (o->names_cluster && !s->uses_existing_cluster)
        return err_set(
            reterr, ERR_BAD_REQUEST,
            "%s starts throw-away clusters: add \"cluster: existing\" to it, or omit the flags that name one",
            file_of(c));

    for (const struct scenario_fault *f = s->faults.of; f < s->faults.of + s->faults.count; f++) {
        const bool damages = strstr(f->name, " flip-") != NULL || strstr(f->name, " truncate-") != NULL;
        if (damages && s->uses_existing_cluster && !o->allows_damage)
            return err_set(reterr, ERR_BAD_REQUEST, "%s: line %u: this corrupts a store's files: add --allow-damage",
                           file_of(c), f->line);
    }
    return 0;
}

static unsigned default_jobs(const struct scenario *s)
{
    const struct cgroup_limits limits = uv_siblings_resources();
    const uint64_t by_cores = limits.cpu_milli * (s->masters > 1 ? 1 : JOBS_PER_CORE) / 1000;
    const uint64_t jobs = MIN(by_cores, MIN(limits.memory_bytes / JOB_BYTES, (uint64_t)POOL_JOBS_MAX));
    return s->uses_existing_cluster ? 1 : MAX((unsigned)jobs, 1u);
}

static int make_directory(struct campaign *c, struct err *reterr)
{
    char stamp[32];
    struct tm parts;
    (void)strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%S", gmtime_r(&(time_t){time(NULL)}, &parts));

    const char *path = scenario_printf(c->doc, "%s/%s-scenario-%d", c->options->out, stamp, (int)getpid());
    int rv = directories_make_for(path, 0755, reterr);
    if (rv == 0)
        rv = directory_make(path, 0755, reterr);

    SCOPED_TEXT char *absolute = rv == 0 ? realpath(path, NULL) : NULL;
    if (absolute == NULL)
        return rv != 0 ? rv : err_set_errno(reterr, errno, "%s", path);
    c->pool.directory = scenario_printf(c->doc, "%s", absolute);
    return 0;
}

/* --- results --- */

static void remove_run(const struct campaign *c, const struct json *run)
{
    SCOPED_TEXT char *path = mem_printf("%s/%s", c->pool.directory, json_string_at(run, "directory").data);
    directory_remove(path);
}

static const char *name_of(struct campaign *c, const char *prefix, const struct scenario_faults *faults)
{
    SCOPED(buf_release) struct buf name = {};
    buf_printf(&name, "%s%s", prefix, faults->count == 0 ? "no fault" : "");
    for (size_t i = 0; i < faults->count; i++) {
        buf_append_str(&name, i > 0 ? "; " : "");
        scenario_fault_describe(&faults->of[i], &name);
    }
    return scenario_printf(c->doc, "%s", name.data);
}

static void show(struct campaign *c, const struct json *run, const struct scenario_faults *faults, const char *name)
{
    if (c->shown != NULL)
        remove_run(c, c->shown);
    json_doc_free(c->shown_doc);

    c->shown_doc = json_doc_new();
    c->shown = json_copy(c->shown_doc, run);
    c->shown_faults = *faults;
    json_set_str(c->shown_doc, c->shown, "name", name);
    if (is_result(run, "passed") || is_result(run, "skipped"))
        return;

    json_set(c->doc, c->summary, "result", json_copy(c->doc, json_get(run, "result")));
    json_set(c->doc, c->summary, "cause", json_copy(c->doc, json_get(run, "cause")));
    json_set(c->doc, c->summary, "faults", json_copy(c->doc, json_get(run, "faults")) ?: json_new_array(c->doc));
}

static void warn_of_remains(const struct campaign *c, const struct json *run)
{
    if (c->setting.existing != NULL && json_bool_at(run, "unhealed", false))
        (void)printf("WARNING: the cluster has not recovered: run keelson chaos heal, and keelson doctor\n");
    if (c->setting.existing != NULL && json_bool_at(run, "uncleaned", false))
        (void)printf("WARNING: a step of cleanup has failed, so objects of the scenario may be left\n");
}

/* Adds the run to the summary. The first one that does not pass decides, unless a later one fails. */
static void record(struct campaign *c, const struct json *run, const struct scenario_faults *faults, const char *prefix)
{
    static const char *const kept[] = {"result", "cause", "faults", "probes", "duration"};
    struct json *entry = json_new_object(c->doc);
    const char *name = name_of(c, prefix, faults);
    json_set_str(c->doc, entry, "name", name);
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        if (json_get(run, kept[i]) != NULL)
            json_set(c->doc, entry, kept[i], json_copy(c->doc, json_get(run, kept[i])));
    json_append(json_get(c->summary, "runs"), entry);

    warn_of_remains(c, run);
    if (!has_verdict(c) || (is_result(run, "failed") && !is_result(c->summary, "failed")))
        show(c, run, faults, name);
    else
        remove_run(c, run);
}

/* --- the plan --- */

static struct tester_order plan_order(void *arg, UNUSED size_t index)
{
    return (struct tester_order){TESTER_PLAN, ((struct campaign *)arg)->scenario.faults};
}

static bool see_plan(void *arg, UNUSED size_t index, struct json *run)
{
    struct campaign *c = arg;
    c->surveys[0] = json_copy(c->doc, run);
    remove_run(c, run);
    return true;
}

static int confirm(struct campaign *c, size_t repeats, struct err *reterr)
{
    bool has_scripts = false;
    for (size_t i = 0; i < c->scenario.faults.count; i++)
        has_scripts |= c->scenario.faults.of[i].kind == SCENARIO_CLUSTER;
    if (has_scripts)
        pool_run(&c->pool, &(struct pool_batch){1, plan_order, see_plan, c});

    const struct json *plan = c->surveys[0];
    if (has_scripts && !is_result(plan, "passed")) {
        SCOPED(buf_release) struct buf cause = {};
        scenario_report_cause(c->summary, json_get(plan, "cause"), &cause);
        return err_set(reterr, ERR_BAD_REQUEST, "%.*s", SLICE_ARGS(buf_slice(&cause)));
    }
    if (c->setting.existing == NULL)
        return 0;

    (void)printf("This runs the steps of %s %zu time%s on the cluster in %s, as its administrator.\n", file_of(c),
                 repeats, plural_s(repeats), c->cluster.directory);
    for (struct json_iterator i = json_iterate(json_get(plan, "plan")); json_next(&i);)
        (void)printf("  %s\n", json_string(i.value).data);
    if (has_scripts)
        (void)printf(
            "  The cluster's users are affected. If this command dies, a timer on each host heals its fault.\n");
    return ask_to_continue(c->options->yes, reterr);
}

/* --- runs without faults --- */

static struct tester_order survey_order(UNUSED void *arg, UNUSED size_t index)
{
    return (struct tester_order){.purpose = TESTER_SURVEY};
}

static bool see_survey(void *arg, size_t index, struct json *run)
{
    struct campaign *c = arg;
    c->surveys[index] = json_copy(c->doc, json_get(run, "survey"));
    record(c, run, &(struct scenario_faults){}, index == 0 ? "first run: " : "second run: ");
    return !has_verdict(c);
}

static void tell_survey(const struct campaign *c)
{
    size_t writes = 0, shown = 0;
    for (struct json_iterator i = json_iterate(json_get(c->surveys[0], "writes")); json_next(&i);)
        writes += json_size(i.value);
    (void)printf("without faults: %zu step%s, %zu write%s of the program\n", c->scenario.workload.count,
                 plural_s(c->scenario.workload.count), writes, plural_s(writes));

    const struct map_entry *path;
    for (size_t at = 0; (path = map_next(&c->expected.varying, &at)) != NULL; shown++) {
        json_append(json_get(c->summary, "varying"), json_new_string(c->doc, map_key(path)));
        if (shown < VARYING_SHOWN)
            (void)printf("  not compared, because it varies: %s\n", path->key);
    }
    if (shown > VARYING_SHOWN)
        (void)printf("  and %zu more in result.json\n", shown - VARYING_SHOWN);
}

static void survey(struct campaign *c)
{
    pool_run(&c->pool, &(struct pool_batch){ARRAY_LEN(c->surveys), survey_order, see_survey, c});
    if (has_verdict(c) || c->pool.is_interrupted)
        return;

    struct err why;
    if (expected_learn(json_get(c->surveys[0], "states"), json_get(c->surveys[1], "states"), c->scenario.ignored,
                       &c->expected, &why) != 0) {
        set_undecided(c, "unstable", 0,
                      scenario_printf(c->doc,
                                      "%s. The program may have a race. If it is only slow, raise settle or add a wait "
                                      "step. Otherwise list the resource under ignore",
                                      why.message));
        return;
    }

    c->setting.expected = &c->expected;
    c->setting.writes = json_get(c->surveys[0], "writes");
    c->places = schedule_explore(&c->scenario, c->surveys[0]);
    tell_survey(c);
}

/* --- runs with faults --- */

static uint64_t seed_of(const struct campaign *c, size_t index) { return (uint64_t)c->options->seed + index; }

static struct tester_order test_order(void *arg, size_t index)
{
    const struct campaign *c = arg;
    if (c->scenario.mode == SCENARIO_EXPLORE)
        return (struct tester_order){.faults = {.of = {c->places.of[index]}, .count = 1}};
    if (c->scenario.mode == SCENARIO_RANDOM)
        return (struct tester_order){.faults = schedule_random(&c->scenario, c->places, seed_of(c, index))};
    return (struct tester_order){.faults = c->scenario.faults};
}

/* A given fault must run at its place. Any other may run anywhere. */
static void count_faults(struct campaign *c, const struct json *run)
{
    for (struct json_iterator i = json_iterate(json_get(run, "faults")); json_next(&i);)
        for (size_t named = 0; named < c->scenario.faults.count; named++) {
            if (c->scenario.mode == SCENARIO_GIVEN
                    ? named + 1 != i.position
                    : !slice_is(json_string_at(i.value, "fault"), c->scenario.faults.of[named].name))
                continue;

            const struct slice reason = json_string_at(run, "cause.message");
            if (is_result(run, "skipped"))
                c->reasons[named] = scenario_printf(c->doc, "%s", reason.data);
            else if (json_bool_at(i.value, "ran", false))
                c->ran[named]++;
            else
                c->reasons[named] = scenario_printf(c->doc, "%s", json_string_at(i.value, "reason").data);
        }
}

/* A run in which no fault has run has tested nothing. */
static void mark_skipped(struct json_doc *d, struct json *run)
{
    const struct json *faults = json_get(run, "faults");
    for (struct json_iterator i = json_iterate(faults); json_next(&i);)
        if (json_bool_at(i.value, "ran", false))
            return;
    if (json_size(faults) == 0 || !is_result(run, "passed"))
        return;

    json_set_str(d, run, "result", "skipped");
    json_set_string(d, json_ensure_object(d, run, "cause"), "message",
                    json_string_at(json_element(faults, 0), "reason"));
}

static bool see_test(void *arg, size_t index, struct json *run)
{
    struct campaign *c = arg;
    const struct tester_order order = test_order(c, index);
    const bool is_seeded = c->scenario.mode == SCENARIO_RANDOM;
    mark_skipped(c->doc, run);
    count_faults(c, run);
    record(c, run, &order.faults, is_seeded ? scenario_printf(c->doc, "seed %" PRIu64 ": ", seed_of(c, index)) : "");

    c->done_count++;
    c->failed_count += is_result(run, "failed");
    c->skipped_count += is_result(run, "skipped");
    if (monotonic_ms() >= c->told_ms + PROGRESS_MS && c->done_count < c->run_count) {
        c->told_ms = monotonic_ms();
        (void)printf("%4" PRIu64 " s  %zu of %zu runs\n", (c->told_ms - c->began_ms) / 1000, c->done_count,
                     c->run_count);
    }
    return !has_verdict(c) || (c->options->replays && is_result(c->summary, "failed") && c->setting.existing == NULL);
}

static void require_faults(struct campaign *c)
{
    const struct scenario *s = &c->scenario;
    for (size_t i = 0; i < s->faults.count; i++) {
        const char *reason = c->reasons[i] != NULL ? c->reasons[i] : "the program does nothing that it could disturb";
        if (c->ran[i] > 0)
            (void)printf("  %s: %u run%s\n", s->faults.of[i].name, c->ran[i], plural_s(c->ran[i]));
        else
            (void)printf("  %s: NOT RUN\n", s->faults.of[i].name);

        if (c->ran[i] == 0 && s->names_faults && !has_verdict(c))
            set_undecided(c, "not-run", s->faults.of[i].line,
                          scenario_printf(c->doc, "the fault %s has not run: %s", s->faults.of[i].name, reason));
    }

    if (!s->names_faults && (c->ran[SCENARIO_CRASH] == 0 || c->ran[SCENARIO_LOST_RESPONSE] == 0))
        set_undecided(c, "not-run", s->program_line, "the program writes nothing, so there is nothing to explore");
}

/* --- the fewest faults --- */

struct shrinking {
    struct campaign *campaign;
    struct scenario_faults faults;
    bool has_shrunk;
};

static struct tester_order smaller_order(void *arg, size_t index)
{
    return (struct tester_order){.faults = schedule_without(&((struct shrinking *)arg)->faults, index)};
}

static bool see_smaller(void *arg, size_t index, struct json *run)
{
    struct shrinking *s = arg;
    const struct tester_order order = smaller_order(s, index);
    warn_of_remains(s->campaign, run);
    if (!is_result(run, "failed")) {
        remove_run(s->campaign, run);
        return true;
    }

    s->has_shrunk = true;
    show(s->campaign, run, &order.faults, name_of(s->campaign, "", &order.faults));
    return false;
}

static void shrink(struct campaign *c)
{
    for (struct shrinking s = {c, {}, true}; s.has_shrunk && c->shown_faults.count > 0;) {
        s = (struct shrinking){c, c->shown_faults, false};
        if (s.faults.count > 1)
            (void)printf("a run with %zu faults has failed: trying fewer\n", s.faults.count);
        pool_run(&c->pool, &(struct pool_batch){s.faults.count, smaller_order, see_smaller, &s});
    }

    if (c->shown_faults.count == 0 && slice_is(json_string_at(c->summary, "cause.kind"), "difference"))
        set_undecided(c, "unstable", (unsigned)json_int_at(c->summary, "cause.line", 0),
                      scenario_printf(c->doc,
                                      "the result varies even without faults. The program may have a race. If not, "
                                      "raise settle, or list these fields under ignore. %s",
                                      json_string_at(c->summary, "cause.message").data));
}

static void test_all(struct campaign *c)
{
    if (c->scenario.mode == SCENARIO_EXPLORE)
        c->run_count = c->places.count;
    (void)printf("%zu run%s, %zu at a time\n", c->run_count, plural_s(c->run_count),
                 MIN(c->run_count, (size_t)c->pool.jobs));

    c->told_ms = monotonic_ms();
    pool_run(&c->pool, &(struct pool_batch){c->run_count, test_order, see_test, c});
    if (c->options->replays && c->done_count > 1)
        (void)printf("%zu of %zu runs have failed\n", c->failed_count, c->done_count);

    if (!has_verdict(c) && !c->pool.is_interrupted)
        require_faults(c);
    else if (is_result(c->summary, "failed") && !c->options->replays && c->setting.existing == NULL)
        shrink(c); /* an existing cluster gets no more faults than its owner has confirmed */
}

/* --- the verdict --- */

static int write_output(const struct campaign *c, const char *name, struct buf *text, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/%s", c->pool.directory, name);
    const int rv = file_write(path, buf_slice(text), 0644, reterr);
    buf_reset(text);
    return rv;
}

static void list_logs(struct campaign *c)
{
    struct json *logs = json_new_array(c->shown_doc);
    json_set(c->shown_doc, c->shown, "logs", logs);

    glob_t found;
    SCOPED_TEXT char *pattern = mem_printf("%s/{*,cluster/*}.log", json_string_at(c->shown, "directory").data);
    if (chdir(c->pool.directory) != 0 || glob(pattern, GLOB_BRACE, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        json_append(logs, json_new_str(c->shown_doc, found.gl_pathv[i]));
    globfree(&found);
}

static int write_outputs(struct campaign *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {};
    json_set_int(c->doc, c->summary, "duration", (int64_t)(monotonic_ms() - c->began_ms));
    json_print_pretty(c->summary, &text);
    buf_append_char(&text, '\n');
    int rv = write_output(c, "result.json", &text, reterr);

    scenario_report_junit(c->summary, &text);
    rv = rv != 0 ? rv : write_output(c, "junit.xml", &text, reterr);

    if (c->shown != NULL)
        list_logs(c);
    scenario_report_page(c->summary, c->shown, &text);
    rv = rv != 0 ? rv : write_output(c, "report.html", &text, reterr);

    scenario_print(&c->scenario, &c->shown_faults, c->setting.directory, &text);
    return rv != 0 || !is_result(c->summary, "failed") ? rv : write_output(c, REPLAY_FILE, &text, reterr);
}

static void tell_probes(const struct campaign *c)
{
    for (size_t i = 0; i < c->scenario.probe_count; i++) {
        int64_t outage_ms = 0;
        for (struct json_iterator run = json_iterate(json_get(c->summary, "runs")); json_next(&run);)
            outage_ms = MAX(outage_ms, json_int_at(json_element(json_get(run.value, "probes"), i), "outage", 0));
        (void)printf("the probe of line %u: at most %.1f s between successes\n", c->scenario.probes[i].line,
                     (double)outage_ms / 1000);
    }
}

static void tell_faults(const struct campaign *c)
{
    (void)printf("faults: %s\n", json_string_at(c->shown, "name").data);
    for (struct json_iterator i = json_iterate(json_get(c->shown, "faults")); json_next(&i);)
        if (!json_bool_at(i.value, "ran", false))
            (void)printf("  %s has not run: %s\n", json_string_at(i.value, "fault").data,
                         json_string_at(i.value, "reason").data);
    (void)printf("replay: keelson chaos replay %s\n", c->pool.directory);
}

static int conclude(struct campaign *c)
{
    if (c->pool.is_interrupted && !is_result(c->summary, "failed"))
        set_undecided(c, "interrupted", 0, "it was interrupted");
    if (!has_verdict(c))
        json_set_str(c->doc, c->summary, "result", "passed");

    SCOPED(buf_release) struct buf cause = {};
    scenario_report_cause(c->summary, json_get(c->summary, "cause"), &cause);
    const bool has_passed = is_result(c->summary, "passed"), has_failed = is_result(c->summary, "failed");
    if (has_passed) {
        tell_probes(c);
        (void)printf("PASSED: %zu run%s, %zu skipped, in %" PRIu64 " s\n", c->done_count, plural_s(c->done_count),
                     c->skipped_count, (monotonic_ms() - c->began_ms) / 1000);
    } else {
        (void)printf("%s: %.*s\n", has_failed ? "FAILED" : "UNDECIDED", SLICE_ARGS(buf_slice(&cause)));
    }
    if (has_failed)
        tell_faults(c);

    struct err why;
    const int rv = write_outputs(c, &why);
    if (rv == 0)
        (void)printf("report: %s/report.html\n", c->pool.directory);
    else
        (void)complain(&why);

    if (has_failed)
        return CAMPAIGN_FAILED;
    return has_passed && rv == 0 ? CAMPAIGN_PASSED : CAMPAIGN_UNDECIDED;
}

static int prepare(struct campaign *c, struct err *reterr)
{
    const struct campaign_options *o = c->options;
    int rv = load_scenario(c, reterr);
    if (rv == 0)
        rv = check_options(c, reterr);
    if (rv == 0 && c->scenario.uses_existing_cluster) {
        c->setting.existing = &c->cluster;
        rv = o->open_cluster(o->arg, &c->cluster, &c->setting.inventory, reterr);
        if (rv == 0 && !cluster_has_master(&c->cluster))
            rv = err_set(reterr, ERR_BAD_REQUEST, "this host is no master: run the scenario on one");
    }
    if (rv == 0)
        rv = make_directory(c, reterr);
    if (rv != 0)
        return rv;

    c->run_count = o->runs == FLAG_INT_NONE ? 1 : (size_t)o->runs;
    c->pool.jobs = o->jobs == FLAG_INT_NONE ? default_jobs(&c->scenario) : (unsigned)o->jobs;
    rv = confirm(c, c->run_count, reterr);
    if (rv != 0)
        directory_remove(c->pool.directory);
    return rv;
}

static void campaign_release(struct campaign *c)
{
    mem_free(c->places.of);
    expected_release(&c->expected);
    scenario_release(&c->scenario);
    json_doc_free(c->shown_doc);
    json_doc_free(c->doc);
}

int campaign_run(const struct campaign_options *o)
{
    SCOPED(campaign_release) struct campaign c = {.options = o, .doc = json_doc_new(), .began_ms = monotonic_ms()};
    c.setting = (struct tester_setting){.scenario = &c.scenario, .programs = o->programs, .scripts = o->scripts};
    c.pool.setting = &c.setting;
    c.summary = json_new_object(c.doc);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);

    struct err why;
    if (prepare(&c, &why) != 0) {
        (void)complain(&why);
        return CAMPAIGN_REFUSED;
    }

    json_set(c.doc, c.summary, "varying", json_new_array(c.doc));
    json_set(c.doc, c.summary, "runs", json_new_array(c.doc));
    if (c.setting.existing == NULL)
        survey(&c);
    if (!has_verdict(&c) && !c.pool.is_interrupted)
        test_all(&c);
    return conclude(&c);
}
