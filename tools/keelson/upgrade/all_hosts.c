/* Upgrades the hosts of a cluster in batches; see all_hosts.h.
 *
 * pids/upgrade has the progress: HOST.begun, HOST.done, and the plan that they belong to. */
#include "common/base.h"
#include "tools/keelson/upgrade/all_hosts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/process/version.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/caller/cli.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/health/host_health.h"
#include "tools/keelson/install/configure.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/upgrade/package.h"

#define PROGRESS "pids/upgrade"
#define QUESTIONS_MAX 16 /* at the same time */
#define HEALTHY_MS 10000

/* The order of the hosts. This host is the last master. */
enum rank { RANK_BEGUN, RANK_EARLY_NODE, RANK_MEMBER, RANK_SELF, RANK_NODE, RANK_DONE };

struct target {
    const struct inventory_host *host;
    const char *directory;
    const char *begun, *done;      /* the names of its files */
    const struct package *package; /* NULL: it keeps its installed release */
    const char *release;           /* its supervisor's, which restarts last; empty: it reports none */
    struct slice settings;         /* its cluster.json */
    enum rank rank;
    pid_t worker;
};

struct upgrade {
    const struct all_hosts *o;
    const struct cluster *c;
    struct arena memory;
    struct json_doc *doc;
    struct inventory all;

    struct package *packages;
    size_t package_count;
    const char *plan; /* identifies the direction and the packages */

    struct target *targets;
    size_t count;
};

/* --- packages --- */

static int check_versions(const struct upgrade *u, struct err *reterr)
{
    const char *version = u->packages[0].version;
    for (size_t i = 1; i < u->package_count; i++)
        if (strcmp(u->packages[i].version, version) != 0)
            return err_set(reterr, ERR_BAD_REQUEST, "the packages have different versions: %s and %s", version,
                           u->packages[i].version);

    if (!u->o->rolls_back && version_is_older(version, keelson_version))
        return err_set(reterr, ERR_BAD_REQUEST, "%s is older than %s: add --roll-back, which changes the nodes first",
                       version, keelson_version);
    if (u->o->rolls_back && version_is_older(keelson_version, version))
        return err_set(reterr, ERR_BAD_REQUEST, "%s is newer than %s: leave out --roll-back", version, keelson_version);
    return review_target(version, reterr) == 0 ? 0 : err_wrap(reterr, ERR_BAD_REQUEST, "--package");
}

static int read_packages(struct upgrade *u, struct err *reterr)
{
    size_t capacity = 0;
    u->plan = u->o->rolls_back ? "back" : "forward";

    for (struct slice rest = buf_slice(&u->o->packages); rest.size > 0;) {
        ARENA_GROW(&u->memory, u->packages, u->package_count, capacity, 4);
        struct package *p = &u->packages[u->package_count++];
        const int rv = package_read(arena_strdup(&u->memory, slice_cut(&rest, ',')), p, reterr);
        if (rv != 0)
            return rv;

        u->plan = arena_printf(&u->memory, "%s %s", u->plan, p->sha256);
    }
    return u->package_count == 0 ? 0 : check_versions(u, reterr);
}

/* --- hosts --- */

static int mark_skipped(const struct inventory *all, struct slice name, bool *is_skipped, struct err *reterr)
{
    size_t i = 0;
    while (i < all->count && !slice_is(name, all->hosts[i].name))
        i++;

    if (i == all->count)
        return err_set(reterr, ERR_BAD_REQUEST, "--skip %.*s: the cluster has no such host", SLICE_ARGS(name));
    if (all->hosts[i].kind != MEMBER_NODE)
        return err_set(
            reterr, ERR_BAD_REQUEST,
            "--skip %.*s: masters restart only while all members of the store are healthy; repair or remove it",
            SLICE_ARGS(name));

    is_skipped[i] = true;
    return 0;
}

static void add_target(struct upgrade *u, const struct inventory_host *h)
{
    if (h->kind == MEMBER_NODE && node_has_kubelet(h->node)) {
        (void)printf("%s is left out, because it runs a kubelet\n", h->name);
        return;
    }

    SCOPED(buf_release) struct buf directory = {0};
    inventory_directory(u->c, &u->o->access, h, &directory);
    u->targets[u->count++] = (struct target){.host = h,
                                             .directory = arena_strdup(&u->memory, buf_slice(&directory)),
                                             .begun = arena_printf(&u->memory, PROGRESS "/%s.begun", h->name),
                                             .done = arena_printf(&u->memory, PROGRESS "/%s.done", h->name)};
}

static int choose_targets(struct upgrade *u, struct err *reterr)
{
    if (remote_hosts(u->c, false, u->doc, &u->all, reterr) != 0)
        return err_wrap(reterr, ERR_UNAVAILABLE, "list the cluster's hosts");

    bool *is_skipped = arena_alloc(&u->memory, u->all.count * sizeof *is_skipped);
    for (struct slice rest = buf_slice(&u->o->skipped); rest.size > 0;)
        if (mark_skipped(&u->all, slice_cut(&rest, ','), is_skipped, reterr) != 0)
            return ERR_BAD_REQUEST;

    u->targets = arena_alloc(&u->memory, u->all.count * sizeof *u->targets);
    for (size_t i = 0; i < u->all.count; i++)
        if (!is_skipped[i])
            add_target(u, &u->all.hosts[i]);
    return 0;
}

static struct remote_call on(const struct upgrade *u, const struct target *t)
{
    return (struct remote_call){.access = &u->o->access, .host = t->host};
}

static int choose_package(struct upgrade *u, struct target *t, struct remote_call *question, struct err *reterr)
{
    if (remote_wait(question, reterr) != 0) {
        const int rv = remote_reach(&u->o->access, t->host, reterr);
        return rv != 0 ? rv : err_wrap(reterr, ERR_BAD_REQUEST, "%s", t->host->name);
    }

    struct slice lines[3] = {0}; /* the last ones, because a login script may print something before them */
    for (struct slice rest = buf_slice(question->output); rest.size > 0;) {
        memmove(lines, lines + 1, 2 * sizeof *lines);
        lines[2] = slice_cut(&rest, '\n');
    }
    t->settings = arena_slice(&u->memory, lines[0]);
    t->release = arena_strdup(&u->memory, lines[1]);

    const struct slice installed = lines[2];
    for (size_t i = 0; i < u->package_count; i++)
        if (slice_is(installed, arena_printf(&u->memory, "%s %s", u->packages[i].format, u->packages[i].architecture)))
            t->package = &u->packages[i];

    if (u->package_count > 0 && t->package == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "no --package fits %s, which was installed as: %.*s", t->host->name,
                       SLICE_ARGS(installed));
    return 0;
}

static int inspect(struct upgrade *u, struct target *targets, size_t count, struct err *reterr)
{
    struct remote_call questions[QUESTIONS_MAX];
    struct buf outputs[QUESTIONS_MAX] = {0};
    for (size_t i = 0; i < count; i++) {
        questions[i] = package_question(on(u, &targets[i]), targets[i].directory);
        questions[i].output = &outputs[i];
        remote_start(&questions[i]);
    }

    int rv = 0;
    for (size_t i = 0; i < count; i++) {
        struct err why;
        if (choose_package(u, &targets[i], &questions[i], &why) != 0) {
            (void)complain(&why);
            rv = err_set(reterr, why.code, "nothing was changed. To leave out a node that is down, add --skip NAME");
        }
        buf_release(&outputs[i]);
    }
    return rv;
}

/* A host whose upgrade has begun may need this very run to become healthy. */
static int check_health(const struct upgrade *u, const struct target *t, struct err *reterr)
{
    const struct host_health h = {u->c, &u->o->access, &u->all, t->host, .has_restarted = false};
    struct err why;

    if (state_exists(u->c, t->begun) || host_health_await(&h, HEALTHY_MS, &why) == 0)
        return 0;
    return err_set(reterr, ERR_UNAVAILABLE, "stopped at %s: %s. See keelson doctor there", t->host->name, why.message);
}

/* A master would find this only after its package is installed. */
static int check_admission(const struct upgrade *u, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(u->c, reterr);
    const int rv = a == NULL ? ERR_TLS : permissions_try(a, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "nothing was changed");
}

/* The supervisor of a host whose upgrade has begun may be stopped. */
static int review(struct upgrade *u, bool is_resumed, struct err *reterr)
{
    const struct target *end = u->targets + u->count;
    int rv = 0;
    for (const struct target *t = u->targets; rv == 0 && t < end; t++)
        rv = review_settings(t->host->name, t->settings, t->host->is_self, reterr);
    if (rv == 0)
        rv = review_cluster(u->c, u->o->mode.is_forced || is_resumed, reterr);

    for (const struct target *t = u->targets; t < end; t++)
        if (!state_exists(u->c, t->begun) &&
            review_running(arena_printf(&u->memory, "the supervisor of %s", t->host->name), t->release, reterr) != 0)
            return ERR_FORMAT;
    return rv;
}

/* --- a rollback --- */

static int check_arguments(const struct upgrade *u, const struct target *t, const char *tree, struct err *reterr)
{
    struct cluster host;
    const int rv = plan_parse(t->settings, &host, reterr);
    if (rv != 0)
        return err_wrap(reterr, rv, "read the settings of %s", t->host->name);

    (void)snprintf(host.programs, sizeof host.programs, "%s/" PACKAGE_PROGRAMS, tree);
    if (configure_check_arguments(&(struct config){0}, &host, reterr) == 0)
        return 0;
    return err_wrap(reterr, ERR_BAD_REQUEST, "nothing was changed, because %s would not start on %s with this setting",
                    u->packages[0].version, t->host->name);
}

/* An older release stops its processes before it finds that they refuse an argument. */
static int check_rollback(struct upgrade *u, struct err *reterr)
{
    const char *tree = arena_printf(&u->memory, "%s/" PROGRESS "/older", u->c->directory);
    const struct package *own = &u->packages[0];
    for (size_t i = 0; i < u->count; i++)
        if (u->targets[i].host->is_self)
            own = u->targets[i].package;

    struct err why;
    directory_remove(tree);
    const bool runs = directory_make(tree, 0700, &why) == 0 && package_unpack(own, tree, &why) == 0;
    if (!runs)
        (void)fprintf(stderr, "keelson: warning: the hosts' arguments are not checked: %s\n", why.message);

    int rv = 0;
    for (size_t i = 0; runs && rv == 0 && i < u->count; i++)
        rv = check_arguments(u, &u->targets[i], tree, reterr);
    directory_remove(tree);
    return rv;
}

/* --- the plan --- */

static void forget_progress(struct upgrade *u)
{
    for (size_t i = 0; i < u->all.count; i++)
        state_remove(u->c, arena_printf(&u->memory, PROGRESS "/%s.done", u->all.hosts[i].name));
    state_remove(u->c, PROGRESS "/plan");
}

static bool resumes(const struct upgrade *u)
{
    return u->package_count > 0 && state_holds(u->c, PROGRESS "/plan", slice_str(u->plan));
}

static enum rank rank_of(const struct upgrade *u, const struct target *t)
{
    if (resumes(u) && state_exists(u->c, t->done))
        return RANK_DONE;
    if (state_exists(u->c, t->begun))
        return RANK_BEGUN;
    if (t->host->kind == MEMBER_NODE)
        return u->o->rolls_back ? RANK_EARLY_NODE : RANK_NODE;
    return t->host->is_self ? RANK_SELF : RANK_MEMBER;
}

static int by_rank(const void *a, const void *b)
{
    const struct target *one = a, *other = b;
    return one->rank != other->rank ? (int)one->rank - (int)other->rank : (int)(one->host - other->host);
}

static int make_plan(struct upgrade *u, struct err *reterr)
{
    int rv = read_packages(u, reterr);
    if (rv == 0)
        rv = choose_targets(u, reterr);
    for (size_t i = 0; rv == 0 && i < u->count; i += QUESTIONS_MAX)
        rv = inspect(u, &u->targets[i], MIN(u->count - i, (size_t)QUESTIONS_MAX), reterr);
    for (size_t i = 0; rv == 0 && i < u->count; i++)
        rv = check_health(u, &u->targets[i], reterr);
    if (rv == 0 && u->o->rolls_back && u->package_count > 0)
        rv = check_rollback(u, reterr);
    if (rv == 0 && !u->o->rolls_back)
        rv = review(u, resumes(u), reterr);
    if (rv == 0 && !u->o->rolls_back && !resumes(u))
        rv = check_admission(u, reterr);
    if (rv != 0)
        return rv;

    if (!resumes(u) && !u->o->mode.is_dry_run)
        forget_progress(u);
    for (size_t i = 0; i < u->count; i++)
        u->targets[i].rank = rank_of(u, &u->targets[i]);
    qsort(u->targets, u->count, sizeof *u->targets, by_rank);
    return 0;
}

/* The size of the batch that starts with this target; 0 after the last batch. */
static size_t batch_size(const struct upgrade *u, size_t first)
{
    const enum rank rank = first < u->count ? u->targets[first].rank : RANK_DONE;
    if (rank != RANK_NODE && rank != RANK_EARLY_NODE)
        return rank != RANK_DONE;

    size_t size = 1;
    while (size < (size_t)u->o->batch && first + size < u->count && u->targets[first + size].rank == rank)
        size++;
    return size;
}

/* Returns the number of batches. */
static size_t print_plan(const struct upgrade *u)
{
    (void)printf("This ");
    if (u->package_count > 0)
        (void)printf("installs keelson %s on these hosts, and ", u->packages[0].version);
    (void)printf("restarts their processes with the installed release. Containers keep running.\n");

    size_t batches = 0;
    for (size_t first = 0, size; (size = batch_size(u, first)) > 0; first += size, batches++) {
        for (size_t i = 0; i < size; i++)
            (void)printf("%s%s", i == 0 ? "  " : " ", u->targets[first + i].host->name);
        (void)printf("\n");
    }
    return batches;
}

/* --- the upgrade --- */

static int back_up(struct upgrade *u, struct err *reterr)
{
    char stamp[BACKUP_STAMP_SIZE];
    backup_stamp(time(NULL), stamp);
    const char *file = arena_printf(&u->memory, "%s/backups/before-upgrade-%s", u->c->directory, stamp);

    if (directories_make_for(file, 0755, reterr) != 0 || backup_save(u->c, file, reterr) != 0)
        return err_wrap(reterr, ERR_IO, "no backup could be taken, so nothing was changed");

    (void)printf("saved: %s\nrestoring it requires the key in %s/backup.key\n", file, u->c->directory);
    return state_write(u->c, PROGRESS "/plan", slice_str(u->plan), reterr);
}

static int upgrade_one(const struct upgrade *u, const struct target *t, struct buf *log, struct err *reterr)
{
    const struct host_health h = {u->c, &u->o->access, &u->all, t->host, .has_restarted = true};
    const uint64_t began_ms = monotonic_ms();

    int rv = state_write(u->c, t->begun, SLICE(""), reterr);
    if (rv == 0)
        rv = package_install(t->package, on(u, t), t->directory, log, reterr);
    if (rv == 0 && host_health_await(&h, u->o->timeout_ms, reterr) != 0)
        rv = err_wrap(reterr, ERR_TIMEOUT, "%s is not healthy after %u s", t->host->name, u->o->timeout_ms / 1000);
    if (rv != 0)
        return rv;

    state_remove(u->c, t->begun);
    (void)printf("  %s is healthy after %u s\n", t->host->name, (unsigned)(monotonic_ms() - began_ms) / 1000);
    return state_write(u->c, t->done, SLICE(""), reterr);
}

static void start_worker(const struct upgrade *u, struct target *t)
{
    struct buf log = {0};
    struct err why;

    (void)fflush(stdout);
    t->worker = fork();
    if (t->worker < 0)
        (void)fprintf(stderr, "keelson: start the upgrade of %s: %s\n", t->host->name, strerror(errno));
    if (t->worker != 0)
        return;

    const int rv = upgrade_one(u, t, &log, &why);
    if (rv != 0)
        (void)fprintf(stderr, "keelson: %s\n%s", why.message, log.size > 0 ? log.data : "");
    (void)fflush(stdout);
    _exit(rv != 0);
}

static const char *role_of(const struct inventory_host *h)
{
    if (h->kind == MEMBER_MASTER)
        return h->node != NULL ? "master and node" : "master";
    return h->kind == MEMBER_WITNESS ? "witness" : "node";
}

static int upgrade_batch(const struct upgrade *u, struct target *first, const struct target *end, struct err *reterr)
{
    for (const struct target *t = first; t < end; t++)
        (void)printf("%s (%s, %s)%s", t->host->name, role_of(t->host), t->host->address, t + 1 < end ? ", " : "\n");
    (void)fflush(stdout);

    for (const struct target *t = u->targets; t < u->targets + u->count; t++)
        if ((t->host->kind != MEMBER_NODE || (t >= first && t < end)) && check_health(u, t, reterr) != 0)
            return ERR_UNAVAILABLE;

    for (struct target *t = first; t < end; t++)
        start_worker(u, t);

    int rv = 0, status;
    for (const struct target *t = first; t < end; t++)
        if (t->worker < 0 || waitpid(t->worker, &status, 0) < 0 || status != 0)
            rv = err_set(reterr, ERR_IO,
                         "stopped; later hosts were not changed. Run this command again, or with --roll-back and the "
                         "older package");
    return rv;
}

static void print_result(const struct upgrade *u)
{
    if (u->package_count > 0)
        (void)printf("%zu %s keelson %s", u->count, u->count == 1 ? "host runs" : "hosts run", u->packages[0].version);
    else
        (void)printf("%zu %s installed release", u->count, u->count == 1 ? "host runs its" : "hosts run their");

    if (u->o->skipped.size > 0)
        (void)printf("; skipped: %s", u->o->skipped.data);
    (void)printf("\n");
}

static int carry_out(struct upgrade *u, struct err *reterr)
{
    const size_t batches = print_plan(u);
    if (u->o->mode.is_dry_run) {
        (void)printf(DRY_RUN_PASSED);
        return 0;
    }

    int rv = ask_to_continue(u->o->yes, reterr);
    if (rv == 0 && !resumes(u))
        rv = back_up(u, reterr);

    for (size_t number = 1, first = 0; rv == 0 && number <= batches; number++, first += batch_size(u, first)) {
        (void)printf("[%zu/%zu] ", number, batches);
        rv = upgrade_batch(u, &u->targets[first], &u->targets[first + batch_size(u, first)], reterr);
    }
    if (rv != 0)
        return rv;

    forget_progress(u);
    print_result(u);
    return 0;
}

static int exit_code_of(const struct err *err)
{
    (void)complain(err);
    if (err->code == ERR_BAD_REQUEST || err->code == ERR_CANCELED)
        return 2;
    return err->code == ERR_CONNECT ? 4 : 1;
}

int all_hosts_upgrade(const struct all_hosts *o, const struct cluster *c)
{
    struct upgrade u = {.o = o, .c = c, .doc = json_doc_new()};
    const char *progress = arena_printf(&u.memory, "%s/" PROGRESS, c->directory);
    struct err err;

    int rv = directory_make(progress, 0700, &err);
    if (rv == 0)
        rv = cluster_lock(progress, &err);
    if (rv == ERR_BUSY)
        (void)err_set(&err, rv, "another keelson upgrade --all is running on this host");
    if (rv == 0)
        rv = make_plan(&u, &err);
    if (rv == 0)
        rv = carry_out(&u, &err);

    json_doc_free(u.doc);
    arena_clear(&u.memory);
    return rv == 0 ? 0 : exit_code_of(&err);
}
