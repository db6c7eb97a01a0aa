/* keelson chaos: the frontend of jepsen/. It writes the cluster's inventory, and then becomes one of the scripts
 * there, which own the faults, the load, the question to the user and the report. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/health/injected.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/remote/remote.h"
#include "tools/keelson/scenario/campaign.h"

#define STATE "%s/pids/chaos"
#define EXIT_RUN_REFUSED 3 /* from a run, 1 means that the cluster lost data, and 2 that it could not decide */
#define ARGUMENTS_MAX 26
#define FAULT_MS 30000
#define DURATION_MAX_MS (6 * 3600 * 1000u) /* the checkers hold the whole history in memory */

enum action {
    PARTITION = 1,
    RUN = 2,
    HEAL = 4,
    INVENTORY = 8,
    RING = 16,
    HUNG_DISK = 32,
    SLOW_DISK = 64,
    SIGNAL = 128,
    RESTART = 256,
    STATUS = 512
};
#define ONE_FAULT (PARTITION | RING | HUNG_DISK | SLOW_DISK | SIGNAL | RESTART)

struct chaos {
    enum action action;
    const char *name, *directory, *inventory, *isolate, *direction, *member, *process, *pod, *faults, *workload, *out;
    struct inventory_access access;
    unsigned for_ms, time_ms, delay_ms;
    int64_t rate, seed;
    bool yes, allow_damage;
    struct campaign_options scenario;
    struct arena arena;
};

static const struct {
    const char *name;
    enum action action;
} actions[] = {{"partition", PARTITION}, {"ring", RING},           {"kill", SIGNAL},
               {"pause", SIGNAL},        {"restart", RESTART},     {"status", STATUS},
               {"slow-disk", SLOW_DISK}, {"hung-disk", HUNG_DISK}, {"run", RUN},
               {"heal", HEAL},           {"inventory", INVENTORY}};

/* The flags that only some actions take. */
static const struct {
    const char *flag;
    unsigned actions;
} restricted[] = {
    {"--isolate", PARTITION},
    {"--direction", PARTITION},
    {"--member", SIGNAL | RESTART | HUNG_DISK | SLOW_DISK},
    {"--process", SIGNAL | RESTART},
    {"--pod", SIGNAL | RESTART | RUN},
    {"--delay", SLOW_DISK},
    {"--for", (ONE_FAULT & ~RESTART) | RUN},
    {"--yes", ONE_FAULT | RUN | HEAL},
    {"--faults", RUN},
    {"--time", RUN},
    {"--workload", RUN},
    {"--rate", RUN},
    {"--seed", RUN},
    {"--out", RUN},
    {"--allow-damage", RUN},
    {"--runs", 0},
    {"--jobs", 0},
    {"--inventory", ONE_FAULT | RUN | HEAL},
};

static int check_flags(const struct chaos *x, struct keelson_args a, const struct cluster *c, struct err *reterr)
{
    for (int i = 1; i < a.argc; i++)
        for (size_t j = 0; j < ARRAY_LEN(restricted); j++)
            if (slice_is(slice_of(a.argv[i], strcspn(a.argv[i], "=")), restricted[j].flag) &&
                (restricted[j].actions & x->action) == 0)
                return err_set(reterr, ERR_BAD_REQUEST, "%s has no effect on this action: see keelson help chaos",
                               restricted[j].flag);
    if (x->for_ms != FLAG_MS_NONE && (x->for_ms == 0 || x->for_ms % 1000 != 0 || x->for_ms > DURATION_MAX_MS))
        return err_set(reterr, ERR_BAD_REQUEST, "--for must be whole seconds, from 1s to 6h");
    if (x->time_ms < 10000 || x->time_ms % 1000 != 0 || x->time_ms > DURATION_MAX_MS)
        return err_set(reterr, ERR_BAD_REQUEST, "--time must be whole seconds, from 10s to 6h");
    if (x->delay_ms < 1 || x->delay_ms > 20000) /* healing waits for a delay that has begun */
        return err_set(reterr, ERR_BAD_REQUEST, "--delay must be 1ms to 20s; for more, use hung-disk");
    if (strcmp(x->direction, "both") != 0 && strcmp(x->direction, "in") != 0 && strcmp(x->direction, "out") != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--direction must be both, in or out");
    if (x->pod[0] != '\0' && (x->member[0] != '\0' || x->process[0] != '\0'))
        return err_set(reterr, ERR_BAD_REQUEST, "--pod cannot be combined with --member or --process");
    if (x->rate != FLAG_INT_NONE && (x->rate < 1 || x->rate > 10000))
        return err_set(reterr, ERR_BAD_REQUEST, "--rate must be 1 to 10000");
    if (remote_has_flags(&x->access) && (!c->installed || x->inventory != NULL))
        return err_set(reterr, ERR_BAD_REQUEST, "--ssh-user, --ssh-options and --remote-dir have no effect %s",
                       c->installed ? "with --inventory" : "on a cluster of keelson up");
    return remote_check(c, &x->access, reterr);
}

/* A POSIX lock stays with the script that this process becomes, and not with the timers that the script starts. */
static int lock(struct chaos *x, const struct cluster *c, struct err *reterr)
{
    const char *state = arena_printf(&x->arena, STATE, c->directory), *path = arena_printf(&x->arena, "%s/lock", state);
    const int rv = directory_make(state, 0700, reterr);
    if (rv != 0)
        return rv;
    const int fd = open(path, O_RDWR | O_CREAT, 0600);
    if (fd < 0)
        return err_set_errno(reterr, errno, "open %s", path);
    if (lockf(fd, F_TLOCK, 0) != 0)
        return err_set(reterr, ERR_BUSY, "another keelson chaos is running on this host: wait for it, or interrupt it");
    return 0;
}

static bool has_unhealed_faults(struct chaos *x, const struct cluster *c)
{
    glob_t found;
    if (glob(arena_printf(&x->arena, "%s/" INJECTED_OF_INSTALLED "/*.undo", c->directory), 0, NULL, &found) != 0)
        return false;
    globfree(&found);
    return true;
}

static int inventory_fetch(const struct chaos *x, const struct cluster *c, struct buf *out, struct err *reterr)
{
    if (!c->installed) {
        inventory_of_local(c, out);
        return 0;
    }

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct inventory all;
    const int rv = remote_hosts(c, x->action == HEAL, d, &all, reterr);
    if (rv == 0)
        inventory_print(c, &x->access, &all, out);
    return rv;
}

/* Healing reuses the inventory of the faults, because a broken cluster may be unable to list its hosts. */
static int inventory_save(struct chaos *x, const struct cluster *c, const char *path, struct err *reterr)
{
    const bool may_reuse = x->action == HEAL && x->inventory == NULL && access(path, F_OK) == 0;
    struct buf text = {0};
    if (may_reuse && !remote_has_flags(&x->access) && has_unhealed_faults(x, c))
        return 0;
    int rv = x->inventory != NULL ? text_file_read(x->inventory, &text, reterr) : inventory_fetch(x, c, &text, reterr);
    if (rv == 0)
        rv = file_write(path, buf_slice(&text), 0600, reterr);
    else
        rv = may_reuse ? 0 : err_wrap(reterr, rv, "list the cluster's hosts");
    buf_release(&text);
    return rv;
}

static size_t run_arguments(struct chaos *x, const char *inventory, const char **ret)
{
    const struct {
        bool given;
        const char *flag, *value;
    } rows[] = {
        {true, "--inventory", inventory},
        {true, "--workload", x->workload},
        {true, "--nemesis", x->faults},
        {true, "--time", arena_printf(&x->arena, "%u", x->time_ms / 1000)},
        {true, "--seed", arena_printf(&x->arena, "%lld", (long long)x->seed)},
        {true, "--out", x->out},
        {x->rate != FLAG_INT_NONE, "--rate", arena_printf(&x->arena, "%lld", (long long)x->rate)},
        {x->for_ms != FLAG_MS_NONE, "--for", arena_printf(&x->arena, "%u", x->for_ms / 1000)},
        {x->pod[0] != '\0', "--pod", x->pod},
        {x->allow_damage, "--allow-damage", NULL},
        {x->yes, "--yes", NULL},
    };
    _Static_assert(2 * ARRAY_LEN(rows) + 2 <= ARGUMENTS_MAX, "the script's arguments fit");
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (rows[i].given)
            ret[count++] = rows[i].flag;
        if (rows[i].given && rows[i].value != NULL)
            ret[count++] = rows[i].value;
    }
    return count;
}

/* The scripts are next to installed programs, and three levels above those of a build. */
static char *script_path(const char *programs, const char *name)
{
    SCOPED_TEXT char *installed = mem_printf("%s/%s", programs, name),
                     *built = mem_printf("%s/../../../%s", programs, name);
    return mem_strdup(access(installed, X_OK) != 0 && access(built, X_OK) == 0 ? built : installed);
}

static int become(const char **argv, struct err *reterr)
{
    struct cluster own = {0}; /* the cluster may run another release than this command */
    const int rv = programs_find(&own, reterr);
    if (rv != 0)
        return rv;

    SCOPED_TEXT char *path = script_path(own.programs, argv[0]);
    argv[0] = path;
    if (setenv("KEELSON_BIN", own.programs, 1) == 0)
        (void)execv(path, (char *const *)argv);
    return err_set_errno(reterr, errno, "start %s", path);
}

/* Returns only if that fails. */
static int become_script(struct chaos *x, const struct cluster *c, struct err *reterr)
{
    const char *inventory = arena_printf(&x->arena, STATE "/inventory", c->directory), *argv[ARGUMENTS_MAX] = {0};
    int rv = lock(x, c, reterr);
    if (rv == 0)
        rv = inventory_save(x, c, inventory, reterr);
    if (rv != 0)
        return rv;
    argv[0] = x->action == RUN ? "jepsen/run" : "jepsen/chaos";
    if (x->action == RUN) {
        (void)run_arguments(x, inventory, argv + 1);
    } else {
        argv[1] = inventory;
        argv[2] = x->name;
    }
    if ((x->action & ONE_FAULT) != 0) {
        argv[3] = x->action == PARTITION ? x->isolate : x->member;
        argv[4] = arena_printf(&x->arena, "%u", (x->for_ms == FLAG_MS_NONE ? FAULT_MS : x->for_ms) / 1000);
        argv[5] = x->yes ? "yes" : "";
        argv[6] = x->action == PARTITION ? x->direction : arena_printf(&x->arena, "%u", x->delay_ms);
    }
    if ((x->action & (SIGNAL | RESTART)) != 0) {
        argv[6] = x->process;
        argv[7] = x->pod;
    }
    return become(argv, reterr);
}

static int inventory_show(const struct chaos *x, const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    const int rv = inventory_fetch(x, c, &text, reterr);
    if (rv == 0)
        (void)fputs(text.data, stdout);
    return rv;
}

static void fault_print(UNUSED void *arg, UNUSED const char *remedy, const char *problem) { (void)puts(problem); }

static int status_show(const struct cluster *c)
{
    if (injected_report(c, fault_print, NULL) > 0)
        return 3;
    (void)puts("no injected fault is active");
    return 0;
}

/* After a wrong flag, the action has not been parsed. */
static int refusal_code(const struct chaos *x, struct keelson_args a, int usual)
{
    for (int i = 1; x->name == NULL && i < a.argc; i++)
        if (strcmp(a.argv[i], "run") == 0)
            return EXIT_RUN_REFUSED;
    return x->name != NULL && strcmp(x->name, "run") == 0 ? EXIT_RUN_REFUSED : usual;
}

static int open_for_scenario(void *arg, struct cluster *ret, const char **ret_inventory, struct err *reterr)
{
    struct chaos *x = arg;
    int rv = cluster_check_choice(x->directory, reterr);
    if (rv == 0)
        rv = cluster_load(x->directory, ret, reterr);
    if (rv == 0)
        rv = remote_check(ret, &x->access, reterr);
    if (rv == 0)
        rv = lock(x, ret, reterr);
    if (rv != 0)
        return rv;

    *ret_inventory = arena_printf(&x->arena, STATE "/inventory", ret->directory);
    return inventory_save(x, ret, *ret_inventory, reterr);
}

/* Most scenarios start their own clusters, so none is loaded here. */
static int run_scenario(struct chaos *x, struct keelson_args a, const struct flag *flags)
{
    struct campaign_options *o = &x->scenario;
    struct cluster own = {0};
    struct err err;
    if (campaign_take_arguments(a, flags, o, &err) != 0 || programs_find(&own, &err) != 0) {
        (void)complain(&err);
        return CAMPAIGN_REFUSED;
    }

    SCOPED_TEXT char *scripts = script_path(own.programs, "jepsen/nemesis");
    o->programs = own.programs;
    o->scripts = scripts;
    o->out = x->out;
    o->seed = x->seed;
    o->yes = x->yes;
    o->allows_damage = x->allow_damage;
    o->open_cluster = open_for_scenario;
    o->arg = x;

    const int code = campaign_run(o);
    arena_clear(&x->arena);
    return code;
}

int keelson_chaos(struct keelson_args a)
{
    struct chaos x = {.directory = cluster_directory(),
                      .isolate = "leader",
                      .direction = "both",
                      .member = "",
                      .process = "",
                      .pod = "",
                      .delay_ms = 2000,
                      .faults = "partition,kill",
                      .workload = "api",
                      .out = "keelson-chaos",
                      .for_ms = FLAG_MS_NONE,
                      .time_ms = 5 * 60 * 1000,
                      .rate = FLAG_INT_NONE,
                      .scenario = {.runs = FLAG_INT_NONE, .jobs = FLAG_INT_NONE},
                      .seed = 1};
    const struct flag flags[] = {
        {"isolate", FLAG_TEXT, &x.isolate,
         "partition: hosts to cut off, separated by commas: names, leader, follower, minority, majority or node", 0,
         NULL},
        {"direction", FLAG_TEXT, &x.direction, "partition: packets of these hosts to drop: both, in or out", 0, NULL},
        {"member", FLAG_TEXT, &x.member,
         "kill, pause, restart, slow-disk, hung-disk: the hosts, separated by commas: names, leader, follower, one, "
         "two (the leader "
         "and a follower, of five), minority, majority or all; by default the leader, the active controllers or "
         "scheduler, or one node",
         0, NULL},
        {"process", FLAG_TEXT, &x.process,
         "kill, pause, restart: store (default), apiserver, controllers, scheduler, nodeagent, netproxy, or node with "
         "its pods",
         0, NULL},
        {"pod", FLAG_TEXT, &x.pod,
         "kill, pause, restart, run: NAMESPACE/NAME, or NAMESPACE/KEY=VALUE for one of the pods with these labels", 0,
         NULL},
        {"delay", FLAG_MS, &x.delay_ms, "slow-disk: time added to each write and each sync", 0, NULL},
        {"for", FLAG_MS, &x.for_ms,
         "duration of each fault; by default 30s for a single one, 3s to 7s for run, and 60s with statefulset", 0,
         NULL},
        {"faults", FLAG_TEXT, &x.faults,
         "run: faults, separated by commas: partition, ring, node, kill, kill-two, restart, pause, loss, slow-disk, "
         "one-slow-disk, hung-disk, slow-link, damage; kill-X, pause-X and restart-X for a --process or pod; or none",
         0, NULL},
        {"time", FLAG_MS, &x.time_ms, "run: duration of the load with faults", 0, NULL},
        {"workload", FLAG_TEXT, &x.workload, "run: api, statefulset, register, append, set, lease, lock or election", 0,
         NULL},
        {"rate", FLAG_INT, &x.rate, "run: operations per second; by default 100, and 10 with statefulset", 0, NULL},
        {"scenario", FLAG_TEXT, &x.scenario.file, "run: file with your own program, workload, checks and faults", 0,
         NULL},
        {"runs", FLAG_INT, &x.scenario.runs, "scenario, replay: number of runs, with consecutive seeds; by default 1",
         0, NULL},
        {"jobs", FLAG_INT, &x.scenario.jobs, "scenario, replay: runs at a time; by default six for each core", 0, NULL},
        {"seed", FLAG_INT, &x.seed, "run: seed of the order of faults", 0, NULL},
        {"out", FLAG_TEXT, &x.out, "run: directory for the report and the history", 0, NULL},
        {"allow-damage", FLAG_BOOL, &x.allow_damage, "run: permit the fault damage, which corrupts a follower's files",
         0, NULL},
        {"yes", FLAG_BOOL, &x.yes, "do not ask for confirmation", 0, NULL},
        REMOTE_FLAGS(x.access),
        {"inventory", FLAG_TEXT, &x.inventory, "file to use instead of the output of keelson chaos inventory", 0, NULL},
        {"dir", FLAG_TEXT, &x.directory, "directory of the cluster", 0, NULL},
        {0}};
    if (campaign_is_asked(a))
        return run_scenario(&x, a, flags);

    struct cluster c = {0};
    struct err err;
    int rv = cluster_open(a, flags, KEELSON_CHAOS_USAGE, &x.directory, &c, &x.name);
    if (rv >= 0)
        return refusal_code(&x, a, rv);
    for (size_t i = 0; i < ARRAY_LEN(actions); i++)
        if (strcmp(x.name, actions[i].name) == 0)
            x.action = actions[i].action;
    rv = x.action == 0 ? err_set(&err, ERR_BAD_REQUEST,
                                 "unknown action %s: use partition, ring, kill, pause, restart, slow-disk, hung-disk, "
                                 "run, replay, status, heal or inventory",
                                 x.name)
                       : check_flags(&x, a, &c, &err);
    if (rv != 0)
        return refusal_code(&x, a, complain_flags(&err));
    if (x.action == STATUS)
        return status_show(&c);
    rv = x.action == INVENTORY ? inventory_show(&x, &c, &err) : become_script(&x, &c, &err);
    arena_clear(&x.arena);
    return rv == 0 ? 0 : refusal_code(&x, a, complain(&err));
}
