/* keelson keep: the supervisor, which runs next to the API load balancer. It restarts any process of the cluster that
 * exits unexpectedly, and on an installed host it runs the periodic tasks.
 *
 *   running ──exits──▶ waiting ──back-off expires──▶ restarted ──▶ running
 *
 * A process that `keelson stop` or `keelson kill` stopped has no pid file, and is not restarted. Nothing is restarted
 * while another keelson command holds the cluster's lock. Nor is anything in a cluster with a directory `nemesis`,
 * because the fault scripts restart what they kill. */
#include "common/base.h"
#include "tools/keelson/install/keelson_address.h"
#include "tools/keelson/install/keelson_report.h"
#include "tools/keelson/install/keelson_rotation.h"
#include "tools/keelson/install/keelson_standing.h"
#include "tools/keelson/install/keelson_backup.h"
#include "tools/keelson/pki/keelson_certificates.h"
#include "tools/keelson/install/keelson_identities.h"
#include "tools/keelson/cluster/keelson_sandbox.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/process/flags.h"
#include "common/mem.h"
#include "tools/keelson/cluster/keelson_files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cmd/keelson_commands.h"
#include "tools/keelson/cmd/keelson_reconfigure.h"

#define LOOK_MS 250
#define COPIES_MS 1000 /* between two refreshes of the units' credentials */
#define BACKOFF_MIN_MS 1000
#define BACKOFF_MAX_MS 60000
#define TASK_RETRY_S 4           /* after the first failure; then doubled each time, up to about a minute */
#define TASK_FAILURES_REPORTED 3 /* in sequence; fewer are normal while masters restart */
#define OLDER_NODES_S 10         /* the longest that a rolled-back node waits for its permissions */
#define STABLE_MS 60000          /* after running this long, a process starts with the shortest back-off again */

struct kept {
    uint64_t due_ms;   /* 0: it is running, or was stopped */
    uint64_t began_ms; /* when it was last restarted */
    unsigned backoff_ms;
};

static void restart(const struct cluster *c, const struct member *m, const struct process_plan *p, struct kept *k)
{
    struct err err;
    int lock = cluster_try_lock(c->directory);
    if (lock < 0)
        return;                                               /* retried at the next check */
    if (process_state(c, m, p->name, NULL) == PROCESS_DIED) { /* checked again under the lock */
        unsigned count = restarts_add(c, m, p->name);
        int rv = process_start(c, m, p, &err);
        (void)fprintf(stderr, "%s of %s exited: %s (%u times so far)\n", p->name, m->name,
                      rv == 0 ? "restarted" : err.message, count);
    }
    (void)close(lock);
    k->began_ms = monotonic_ms();
    k->due_ms = 0;
}

static void look(const struct cluster *c, const struct member *m, const struct process_plan *p, struct kept *k)
{
    uint64_t now = monotonic_ms();
    if (process_state(c, m, p->name, NULL) != PROCESS_DIED) {
        k->due_ms = 0;
        return;
    }
    if (k->due_ms == 0) {
        bool well = k->began_ms == 0 || now - k->began_ms >= STABLE_MS;
        k->backoff_ms = well ? BACKOFF_MIN_MS : MIN(k->backoff_ms * 2, (unsigned)BACKOFF_MAX_MS);
        k->due_ms = now + k->backoff_ms;
    }
    if (now >= k->due_ms)
        restart(c, m, p, k);
}

/* --- periodic tasks --- */

/* A task runs in its own process, because it may block and must not delay restarts. */
struct task {
    const char *name;
    int64_t (*due_s)(const struct cluster *c); /* 0: nothing to do at present */
    int (*run)(const struct cluster *c, struct err *reterr);
    int64_t pause_s; /* after it has succeeded; 0: due_s decides */
    bool if_retired; /* it also runs on an obsolete or removed master */
    int64_t next_s;  /* 0: call due_s */
    unsigned failures;
    pid_t pid; /* 0: not running */
};

static void task_check(const struct cluster *c, struct task *w)
{
    if (w->pid != 0)
        return;
    if (w->next_s == 0)
        w->next_s = w->due_s(c);
    if (w->next_s == 0 || time(NULL) < w->next_s)
        return;
    if (!w->if_retired && standing_known(c) != STANDING_MEMBER) {
        w->next_s = time(NULL) + STANDING_LOOK_S;
        return;
    }
    w->pid = fork();
    if (w->pid == 0) {
        struct err err;
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* otherwise it could write into a directory that is being removed */
        int rv = w->run(c, &err);
        report_task(c, w->name, rv != 0 && w->failures + 1 >= TASK_FAILURES_REPORTED ? &err : NULL);
        _exit(rv == 0 ? 0 : complain(&err));
    }
    w->pid = MAX(w->pid, 0); /* if fork failed, the next check retries */
}

static void task_exited(struct task *w, int status)
{
    const bool failed = !WIFEXITED(status) || WEXITSTATUS(status) != 0;
    w->pid = 0;
    w->failures = failed ? w->failures + 1 : 0;
    const int64_t pause_s = failed ? TASK_RETRY_S << MIN(w->failures - 1, 4u) : w->pause_s;
    w->next_s = pause_s > 0 ? time(NULL) + pause_s : 0;
}

static void reap(struct task *tasks, size_t count)
{
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) /* restarted processes are children too */
        for (size_t i = 0; i < count; i++)
            if (tasks[i].pid == pid)
                task_exited(&tasks[i], status);
}

/* Not a task: it is too frequent for its own process, and a back-off would delay a renewed certificate. */
static void refresh_copies(const struct cluster *c, bool *failing)
{
    struct err err;
    const bool failed = sandboxes_refresh(c, &err) != 0;
    if (failed && !*failing)
        (void)complain(&err);
    *failing = failed;
}

static bool broken_on_purpose(const struct cluster *c)
{
    char *path = mem_printf("%s/nemesis", c->directory);
    bool there = access(path, F_OK) == 0;
    mem_free(path);
    return there;
}

int keelson_keep(struct keelson_args a)
{
    struct cluster c = {0};
    struct kept kept[KEELSON_MEMBERS_MAX][KEELSON_PROCESSES_MAX] = {0};
    struct task tasks[] = {
        {.name = "standing",
         .due_s = standing_due_s,
         .run = standing_run,
         .pause_s = STANDING_LOOK_S,
         .if_retired = true},
        {.name = "certificates", .due_s = renewal_due_s, .run = renewal_run, .if_retired = true},
        {.name = "rotation", .due_s = rotation_due_s, .run = rotation_follow},
        {.name = "virtual-address", .due_s = virtual_address_due_s, .run = virtual_address_run},
        {.name = "identities", .due_s = identities_due_s, .run = identities_run},
        {.name = "permissions", .due_s = permissions_due_s, .run = permissions_publish_run, .pause_s = INT32_MAX},
        {.name = "older-nodes", .due_s = permissions_due_s, .run = permissions_follow_run, .pause_s = OLDER_NODES_S},
        {.name = "backup", .due_s = backup_due_s, .run = backup_run},
        {.name = "settings", .due_s = rollout_due_s, .run = rollout_follow},
        {.name = "report", .due_s = report_due_s, .run = report_run},
    };
    int rv = cluster_args(a, "keep [--dir DIR]", &c, NULL);
    if (rv >= 0)
        return rv;
    for (size_t i = 0; c.installed && i < ARRAY_LEN(tasks); i++)
        report_task(&c, tasks[i].name, NULL);
    bool copies_fail = false, file_is_wrong = false;
    for (unsigned looks = 0;; looks++) {
        sleep_ms(LOOK_MS);
        reap(tasks, ARRAY_LEN(tasks));
        if (broken_on_purpose(&c))
            continue;
        struct err err;
        struct cluster now = {0};
        rv = cluster_load(c.directory, &now, &err);
        if (rv == ERR_NOT_FOUND)
            return 0;
        if (rv != 0 && !file_is_wrong)
            (void)complain(&err);
        file_is_wrong = rv != 0;
        if (file_is_wrong) /* it is being edited, so the last valid version stays in use */
            now = c;
        c = now;
        now.exists = true;
        if (looks % (COPIES_MS / LOOK_MS) == 0)
            refresh_copies(&now, &copies_fail);
        for (size_t i = 0; now.installed && i < ARRAY_LEN(tasks); i++)
            task_check(&now, &tasks[i]);
        for (size_t i = 0; now.kept && i < now.member_count; i++) {
            struct process_plan plans[KEELSON_PROCESSES_MAX];
            size_t count = plan_processes(&now, &now.members[i], plans);
            for (size_t j = 0; j < count; j++) {
                look(&now, &now.members[i], &plans[j], &kept[i][j]);
                plan_release(&plans[j]);
            }
        }
    }
}
