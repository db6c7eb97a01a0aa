/* What the files of a run share. tester.c and tester_sequence.c block. Everything else reacts on the event loop, which
 * turns whenever they wait. */
#ifndef TOOLS_KEELSON_SCENARIO_TESTER_PARTS_H
#define TOOLS_KEELSON_SCENARIO_TESTER_PARTS_H

#include "common/base.h"
#include "common/env/env.h"
#include "jepsen/proxy/proxy.h"
#include "raftstore/client.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/scenario/tester.h"
#include "tools/keelson/scenario/world.h"

#define TESTER_ARGUMENTS_MAX 40
#define TESTER_NOBODY (-1)
#define TESTER_TICK_MS 10

struct tester;

struct tester_process {
    struct tester *tester;
    struct proc_run run;
    const char *argv[TESTER_ARGUMENTS_MAX];
    int group; /* that is killed when it exits; 0: none */
    bool is_running;
    int code; /* 128 plus a signal; 127: it did not start */
};

struct tester_replica {
    struct tester_process process;
    char *variable; /* KUBECONFIG=… */
    int log;
    unsigned starts; /* identifies its process */
    unsigned exits;  /* in a row that no fault has caused */
    uint64_t may_start_ms;
    bool has_asked, is_killed, has_ended;
};

/* pending ─▶ due ─▶ starting ─▶ active ─▶ stopping ─▶ over. Only a script's fault has all of them. */
enum injection_state {
    INJECTION_PENDING,
    INJECTION_DUE,
    INJECTION_STARTING,
    INJECTION_ACTIVE,
    INJECTION_STOPPING,
    INJECTION_OVER
};

struct injection {
    const struct scenario_fault *fault;
    enum injection_state state;
    uint64_t began_ms;
    const char *resource; /* NULL: all */
    const char *did;      /* for the report; NULL: the fault's description */
    const char *reason;   /* why it did not run */
    bool ran;

    unsigned victims;       /* a bit for each replica */
    unsigned victim_starts; /* lost-lease: the process */
    uint64_t race_ms;       /* lost-lease: when the first candidate's write was held; 0: not yet */
    bool has_raced;
    uint64_t since_ms, delivered_ms; /* stale-restart: the program was last down, and has last got an event */
    struct tester_process script;
};

struct tester_probe {
    struct tester_process process;
    uint64_t succeeded_ms, next_ms, outage_ms; /* succeeded_ms 0: not yet */
    bool is_awaited, has_failed;
};

struct tester {
    const struct tester_setting *setting;
    const struct scenario *scenario;
    const struct tester_order *order;
    const char *directory;
    struct json_doc *doc;
    struct json *result;

    struct uv_env *uv;
    struct env *env;
    struct timer pause, tick;
    struct api_loop loop;
    bool is_ending; /* a result no longer interrupts waits */

    struct tester_process up; /* the throw-away cluster */
    struct cluster cluster;
    char endpoint[80];
    struct tls *admin;
    struct api *api;
    struct json *discovered; /* the responses of discovery so far */
    int log;                 /* the steps' output */

    struct store_client *store;
    struct store_watch watch;
    struct world world;
    int64_t first_revision, revision, changed_revision;
    struct buf last_write; /* with its revision and its author */

    struct fault_proxy *proxy;
    struct tls *proxy_tls;
    struct tester_replica replicas[SCENARIO_REPLICAS_MAX];
    int leader; /* the replica that has written a Lease last, while its process lives */
    int writer; /* the one that has written anything else last */

    struct injection injections[SCENARIO_FAULTS_MAX];
    struct tester_probe probes[SCENARIO_PROBES_MAX];
    int probe_log; /* 0: they have not started */
    bool has_scripted, is_healed;

    unsigned step, writes;                /* the workload's current step, and the program's writes in it */
    uint64_t step_began_ms, step_done_ms; /* 0: not yet */
    bool is_disturbed;                    /* a fault has begun since the objects last settled */
    uint64_t began_ms, ticked_ms;
    uint64_t active_ms; /* the last change of an object, a leader or a watch */
    uint64_t asked_ms;  /* the same, or any request of the program */
};

/* --- tester_loop.c --- */

uint64_t tester_now(const struct tester *t);
/* False: the run has its result, or is interrupted, and its sequence must end. */
bool tester_pause(struct tester *t, unsigned ms);
/* False as above, or after the time. */
bool tester_await(struct tester *t, bool (*is_done)(struct tester *t), unsigned timeout_ms);
bool tester_has_result(const struct tester *t);
void tester_touch(struct tester *t); /* sets active_ms */
/* The first result counts. Returns its cause, for more members, or else a detached object. `line` may be 0. */
struct json *tester_conclude(struct tester *t, const char *result, const char *kind, unsigned line, const char *format,
                             ...) PRINTF_ARGS(5, 6);
#define tester_fail(t, kind, line, ...) tester_conclude(t, "failed", kind, line, __VA_ARGS__)
#define tester_give_up(t, line, ...) ((void)tester_conclude(t, "undecided", "error", line, __VA_ARGS__), false)
/* Adds an event from `from_ms` until now to the timeline. */
void tester_note(struct tester *t, const char *lane, uint64_t from_ms, const char *format, ...) PRINTF_ARGS(4, 5);

const char *tester_path(struct tester *t, const char *name);
int tester_open_log(struct tester *t, const char *name); /* -1 after it has given up */
const char *tester_log_tail(struct tester *t, int log);  /* its last lines, each after a line break */
/* These start `p`, whose output goes to `log`, or with -1 into its buffers. A command's children end with it. */
void tester_spawn(struct tester *t, struct tester_process *p, int log, unsigned timeout_ms);
void tester_spawn_command(struct tester *t, struct tester_process *p, const char *variable, const char *command,
                          int log, unsigned timeout_ms);
void tester_signal(struct tester_process *p, int signal);
/* Waits for its end. If the run ends first, it kills a command, and lets a script finish. */
void tester_reap(struct tester_process *p);

/* --- tester_history.c --- */

bool tester_follow(struct tester *t); /* from now on, `always` is checked at each revision */
bool tester_catch_up(struct tester *t);
void tester_unfollow(struct tester *t);

/* --- tester_sequence.c --- */

bool tester_test(struct tester *t);
/* A step that fails gives the run this `result`, with a cause of this `kind`. */
bool tester_do_steps(struct tester *t, const struct scenario_steps *steps, const char *result, const char *kind);

/* --- tester_steps.c --- */

int tester_step(struct tester *t, const struct scenario_step *step, struct err *reterr);

/* --- tester_program.c --- */

bool program_start(struct tester *t);
bool program_is_up(struct tester *t);
bool program_is_busy(const struct tester *t); /* it runs, or waits for a core or for a response */
void program_tick(struct tester *t);
void program_kill(struct tester *t, unsigned replicas);
void program_save_logs(struct tester *t); /* its pods' logs */
void program_stop(struct tester *t);

/* --- tester_faults.c --- */

extern const struct fault_proxy_hooks injection_hooks;
bool injections_begin_step(struct tester *t);
void injections_end_step(struct tester *t);
void injections_tick(struct tester *t);
bool injections_await_write(const struct tester *t);  /* one is to begin at a later write of this step */
bool injections_outlast_step(const struct tester *t); /* one has begun, and lasts into the next step */
bool injections_are_idle(const struct tester *t);
unsigned injections_down(const struct tester *t); /* a bit for each replica that must not run now */
bool tester_is_calm(const struct tester *t);      /* the program has had its chance to react to the step */
void injection_finish(struct tester *t, struct injection *i, const char *reason);

/* --- tester_scripts.c --- */

bool scripts_prepare(struct tester *t);
bool scripts_plan(struct tester *t);
void scripts_tick(struct tester *t, struct injection *i);
bool scripts_heal(struct tester *t);

/* --- tester_probes.c --- */

bool probes_start(struct tester *t);
void probes_tick(struct tester *t);
bool probes_await_recovery(struct tester *t);
void probes_stop(struct tester *t);

#endif
