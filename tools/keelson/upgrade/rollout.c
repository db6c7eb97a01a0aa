/* Changes the cluster's settings on all masters, one at a time: the actions of rollout_phases (phases.h).
 *
 *   the command:      change this master ──▶ publish ──▶ wait for the others ──one fails──▶ the same with the old settings
 *   each supervisor:  sees a newer generation ──▶ change this master ──▶ confirm it, or report the error
 *
 * Encryption at rest takes two such rounds. The first gives every apiserver the key, and the second lets it write. */
#include "common/base.h"
#include "tools/keelson/upgrade/reconfigure.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/kube/path.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/upgrade/phases.h"
#include "tools/keelson/upgrade/turn.h"
#include "tools/keelson/install/configure.h"
#include "tools/keelson/install/cluster_settings.h"
#include "tools/keelson/install/network_parts.h"
#include "tools/keelson/process/task.h"

#define FOLLOW_S 5                     /* between two looks of a supervisor */
#define UNDO_S 20                      /* for which a supervisor leaves an interrupted change to the operator */
#define BASE_FILE "pids/settings.base" /* `base`, until all masters have completed the round */

struct rollout {
    struct procedure procedure;
    struct cluster *c;
    const struct config *g; /* NULL in a supervisor */
    struct turn turn;
    unsigned facts; /* those that steps have established */

    struct json_doc *d;
    struct cluster_settings published;
    struct cluster base, wanted; /* the settings before and after the current round */
    unsigned generation;         /* the one that `wanted` will have */
    struct buf awaited;          /* the masters that were last printed */
};

static void fact_set(struct rollout *r, unsigned fact, bool holds)
{
    r->facts = holds ? r->facts | fact : r->facts & ~fact;
}

static unsigned facts(const struct procedure *p)
{
    const struct rollout *r = container_of(p, struct rollout, procedure);
    const bool rewrites =
        r->g != NULL && r->c->encrypt_secrets && config_value(r->g, setting_find("encryptSecrets")) != NULL;
    return r->facts | (r->turn.is_held ? ROLLOUT_HAS_TURN : 0u) | (rewrites ? ROLLOUT_REWRITES : 0u);
}

/* --- the other masters --- */

static int fetch(struct rollout *r, struct err *reterr)
{
    json_doc_free(r->d);
    r->d = json_doc_new();

    const int rv = cluster_settings_fetch(r->turn.api, r->c, r->d, &r->published, reterr);
    fact_set(r, ROLLOUT_IS_BEHIND, rv == 0 && cluster_settings_are_newer(&r->published, r->c));
    return rv;
}

/* Appends the masters that lack the published settings, as a list. ERR_INVALID: one could not take them. */
static int find_pending(const struct cluster *c, const struct cluster_settings *published, bool needs_all,
                        struct buf *out, struct err *reterr)
{
    struct members_state masters;
    const int rv = members_fetch(c, &masters, reterr);
    for (size_t i = 0; rv == 0 && i < masters.count; i++) {
        const struct member_state *m = &masters.list[i];
        char id[17];
        (void)snprintf(id, sizeof id, "%016llx", (unsigned long long)m->id);
        const enum cluster_settings_progress progress =
            m->witness ? CLUSTER_SETTINGS_TAKEN : cluster_settings_progress_of(published, id, reterr);
        if (progress == CLUSTER_SETTINGS_FAILED)
            return err_wrap(reterr, ERR_INVALID, "on %s", m->name);
        if (progress == CLUSTER_SETTINGS_PENDING && (m->responds || needs_all))
            list_append(out, slice_str(m->name[0] == '\0' ? id : m->name));
    }
    return rv;
}

/* A master that is down is left to its supervisor, unless the encryption waits for it. */
static int await_masters(struct rollout *r, struct err *reterr)
{
    struct buf pending = {0};
    int rv = fetch(r, reterr);
    if (rv == 0 && r->published.generation != r->c->host.generation)
        rv = err_set(reterr, ERR_CONFLICT, "another keelson config apply has changed the settings: run this one again");
    if (rv == 0)
        rv = find_pending(r->c, &r->published, r->facts & ROLLOUT_ENCRYPTION_WAITS, &pending, reterr);
    fact_set(r, ROLLOUT_IS_REFUSED, rv == ERR_INVALID);

    if (rv == 0 && pending.size > 0) {
        rv = slice_equal(buf_slice(&pending), buf_slice(&r->awaited)) ? STEP_WAITS : STEP_ADVANCES;
        if (rv == STEP_ADVANCES)
            (void)printf("waiting for the masters: %s\n", pending.data);
        (void)err_set(reterr, ERR_TIMEOUT,
                      "these masters have not taken the settings: %s. Their supervisors must run, and be of this "
                      "release (keelson doctor, keelson upgrade); then run this again",
                      pending.data);
    } else if (rv != 0 && rv != ERR_INVALID && rv != ERR_CONFLICT && rv != ERR_CANCELED) {
        buf_release(&pending);
        return STEP_WAITS;
    }
    buf_release(&r->awaited);
    r->awaited = pending;
    return rv;
}

/* --- plans --- */

static bool needs_publishing(const struct cluster *wanted, const struct cluster_settings *published, struct json_doc *d)
{
    struct json *own = json_new_object(d);
    SCOPED(buf_release) struct buf unused = {0};
    struct err why;
    shared_settings_print(wanted, d, own);
    json_set_int(d, own, "generation", published->generation);
    return published->settings == NULL || !json_equal(own, published->settings) ||
           published->generation < wanted->host.generation ||
           find_pending(wanted, published, false, &unused, &why) == ERR_INVALID;
}

/* If an interrupted run of this command has published its change, the way back leads to the settings before that. */
static int keep_base(struct cluster *base, struct err *reterr)
{
    struct cluster earlier = *base;
    if (reconfigure_load(&earlier, BASE_FILE) && earlier.host.generation + 1 >= base->host.generation) {
        earlier.host.generation = base->host.generation;
        *base = earlier;
    }
    return reconfigure_save(base, BASE_FILE, reterr);
}

static int plan_round(struct rollout *r, unsigned round, struct err *reterr)
{
    if (round != PLAN_ROUND_BACK)
        r->base = *r->c;
    int rv = round == PLAN_ROUND_BACK ? 0 : cluster_settings_take_newer(&r->published, &r->base, reterr);
    r->wanted = r->base;
    if (rv == 0 && round != PLAN_ROUND_BACK)
        config_overlay(r->g, &r->wanted);

    const bool waits = round == PLAN_FIRST_ROUND && r->wanted.encrypt_secrets && !r->base.encrypt_secrets;
    r->wanted.encrypt_secrets &= !waits;
    r->wanted.host.generation = r->c->host.generation;
    const bool publishes = needs_publishing(&r->wanted, &r->published, r->d);
    r->generation = MAX(r->c->host.generation, r->published.generation) + publishes;

    fact_set(r, ROLLOUT_ENCRYPTION_WAITS, waits);
    fact_set(r, ROLLOUT_PUBLISHES, publishes);
    return rv == 0 && round != PLAN_ROUND_BACK ? keep_base(&r->base, reterr) : rv;
}

static int plan_published(struct rollout *r, struct err *reterr)
{
    r->generation = r->published.generation;
    (void)printf("taking generation %u of the cluster's settings\n", r->generation);

    const int rv = cluster_settings_take_newer(&r->published, &r->wanted, reterr);
    r->wanted.host.generation = r->c->host.generation;
    return rv == 0 ? configure_check(&(struct config){0}, &r->wanted, reterr) : rv;
}

static int plan(struct rollout *r, unsigned kind, struct err *reterr)
{
    r->wanted = *r->c;
    if (kind == PLAN_HERE) {
        config_overlay(r->g, &r->wanted);
        r->wanted.encrypt_secrets &= r->c->encrypt_secrets; /* that needs the other masters */
        return 0;
    }

    if (kind == PLAN_ENCRYPTING_ROUND)
        (void)printf("all masters can read encrypted Secrets: turning on the encryption\n");
    if (kind == PLAN_ROUND_BACK)
        (void)printf("a master cannot use the settings: restoring the previous ones on all masters\n");
    return kind == PLAN_PUBLISHED ? plan_published(r, reterr) : plan_round(r, kind, reterr);
}

/* --- this host --- */

int rollout_undo(struct cluster *c, struct err *reterr)
{
    struct cluster previous;
    int rv = 0;
    if (reconfigure_previous(c, &previous)) {
        (void)printf("restoring the settings from before an interrupted change\n");
        (void)fflush(stdout);
        rv = reconfigure(c, &previous, reterr);
    }
    if (rv == 0)
        reconfigure_commit(c);
    return rv;
}

void rollout_forget(const struct cluster *c) { state_remove(c, BASE_FILE); }

static int check_serving(struct rollout *r, struct err *reterr)
{
    if (reconfigure_host_serves(r->c))
        return 0;
    return err_set(reterr, ERR_UNAVAILABLE,
                   "this master does not serve, so the other masters lack the settings, and encryption is not turned "
                   "on: run this again once it is ready");
}

/* --- the published settings --- */

static int take_generation(struct rollout *r, struct err *reterr)
{
    r->c->host.generation = r->generation;
    int rv = network_parts_publish(r->turn.api, r->c, reterr);
    if (rv == 0) /* for nodes that join later */
        rv = cluster_settings_network_publish(r->turn.api, r->c, reterr);
    if (rv == 0)
        rv = cluster_save(r->c, reterr);
    return rv == 0 ? cluster_settings_confirm(r->turn.api, r->c, r->generation, NULL, reterr) : rv;
}

/* Without a report, the supervisor tries the change again. */
static int report_refusal(struct rollout *r, struct err *reterr)
{
    if (r->procedure.failure.code == ERR_UNAVAILABLE || r->procedure.failure.code == ERR_CANCELED)
        return 0;
    return cluster_settings_confirm(r->turn.api, r->c, r->generation, &r->procedure.failure, reterr);
}

/* --- Secrets that were stored before the encryption --- */

/* The apiserver stores an unchanged object again if another provider has written it. */
static int rewrite_secret(void *api, const struct json *secret, struct err *reterr)
{
    SCOPED_TEXT char *path =
        kube_path("/api/v1/namespaces/%.*s/secrets/%.*s", SLICE_ARGS(json_string_at(secret, "metadata.namespace")),
                  SLICE_ARGS(json_string_at(secret, "metadata.name")));
    const int status = api_send(api, "PUT", path, secret, reterr);
    return status == 404 || status == 409 ? 0 : api_result(status, reterr); /* another client has written it */
}

static int rewrite_secrets(struct rollout *r, struct err *reterr)
{
    const int rv = api_each(r->turn.api, "/api/v1/secrets?limit=20", rewrite_secret, r->turn.api, reterr);
    if (rv != 0)
        return err_wrap(reterr, rv, "new Secrets are encrypted, but not all older ones; run this again");
    (void)printf("all Secrets are encrypted\n");
    return 0;
}

/* --- the command --- */

static int act(struct procedure *p, const struct phase_step *step, struct err *reterr)
{
    struct rollout *r = container_of(p, struct rollout, procedure);
    switch ((enum rollout_action)step->action) {
    case ROLLOUT_TAKE_TURN: return turn_take(&r->turn, reterr);
    case ROLLOUT_CHECK_SERVING: return check_serving(r, reterr);
    case ROLLOUT_UNDO: return rollout_undo(r->c, reterr);
    case ROLLOUT_FETCH: return fetch(r, reterr);
    case ROLLOUT_PLAN: return plan(r, step->parameter, reterr);
    case ROLLOUT_CHANGE_HOST: return reconfigure(r->c, &r->wanted, reterr);
    case ROLLOUT_PUBLISH:
        r->wanted.host.generation = r->generation;
        return cluster_settings_publish(r->turn.api, &r->wanted, reterr);
    case ROLLOUT_COMMIT: reconfigure_commit(r->c); break;
    case ROLLOUT_TAKE_GENERATION: return take_generation(r, reterr);
    case ROLLOUT_REPORT_REFUSAL: return report_refusal(r, reterr);
    case ROLLOUT_RELEASE_TURN: turn_release(&r->turn); break;
    case ROLLOUT_AWAIT_MASTERS: return await_masters(r, reterr);
    case ROLLOUT_FORGET_BASE: rollout_forget(r->c); break;
    case ROLLOUT_REWRITE_SECRETS: return rewrite_secrets(r, reterr);
    }
    return 0;
}

static int run(struct rollout *r, unsigned phase, struct err *reterr)
{
    r->procedure = (struct procedure){.phases = rollout_phases, .act = act, .facts = facts};
    int rv = turn_open(&r->turn, r->c, reterr);
    r->turn.is_held = phase == ROLLOUT_RECOVER && r->turn.api != NULL;
    if (rv == 0 || phase == ROLLOUT_RECOVER)
        rv = procedure_run(&r->procedure, phase, reterr);

    turn_close(&r->turn);
    json_doc_free(r->d);
    buf_release(&r->awaited);
    return rv;
}

static bool gives_shared_settings(const struct config *g)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->scope == SCOPE_CLUSTER && !s->fixed && config_value(g, s) != NULL)
            return true;
    return g->ends_trial;
}

int rollout_apply(struct cluster *c, const struct config *g, struct err *reterr)
{
    struct rollout r = {.c = c, .g = g};
    const bool serves = cluster_has_master(c) && reconfigure_host_serves(c),
               shares = cluster_has_master(c) && gives_shared_settings(g);
    fact_set(&r, ROLLOUT_SERVED, serves);
    fact_set(&r, ROLLOUT_SHARES, shares);
    fact_set(&r, ROLLOUT_IS_LOCAL, !serves || !shares);

    const int rv = run(&r, ROLLOUT_HERE, reterr);
    if (r.procedure.later_failure.code != 0)
        (void)fprintf(stderr, "keelson: not all masters have the previous settings again: %s\n",
                      r.procedure.later_failure.message);
    return rv;
}

/* --- the supervisor --- */

/* TASK_PENDING: a command has the host's lock, or another master the turn. */
static int run_locked(const char *directory, unsigned phase, struct err *reterr)
{
    struct cluster c;
    struct rollout r = {.c = &c};
    const int lock = cluster_try_lock(directory);
    if (lock < 0)
        return TASK_PENDING;

    int rv = cluster_load(directory, &c, reterr);
    if (rv == 0 && (phase == ROLLOUT_FOLLOW || reconfigure_is_unproven(&c)))
        rv = run(&r, phase, reterr);
    (void)close(lock);
    return rv < 0 && r.turn.has_failed ? TASK_PENDING : rv;
}

int64_t rollout_undo_due_s(const struct cluster *c) { return reconfigure_is_unproven(c) ? time(NULL) + UNDO_S : 0; }

int rollout_undo_run(const struct cluster *c, struct err *reterr)
{
    return reconfigure_is_unproven(c) ? MIN(run_locked(c->directory, ROLLOUT_RECOVER, reterr), 0) : 0;
}

int64_t rollout_due_s(const struct cluster *c) { return cluster_has_master(c) ? time(NULL) + FOLLOW_S : 0; }

static int follow(const struct cluster *c, struct err *reterr)
{
    const int rv = run_locked(c->directory, ROLLOUT_FOLLOW, reterr);
    return rv == 0 ? TASK_PENDING : rv; /* the next look checks the result */
}

int rollout_follow(const struct cluster *c, struct err *reterr)
{
    struct turn turn;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct cluster_settings published = {0};
    int rv = turn_open(&turn, c, reterr);
    if (rv == 0)
        rv = cluster_settings_fetch(turn.api, c, d, &published, reterr);
    if (rv != 0 || published.settings == NULL) {
        rv = rv == ERR_CORRUPT || rv == 0 ? rv : TASK_PENDING; /* other checks report an API that is down */
    } else {
        const enum cluster_settings_progress own =
            cluster_settings_progress_of(&published, c->members[0].store_id, reterr);
        if (own == CLUSTER_SETTINGS_FAILED && cluster_settings_are_newer(&published, c))
            rv = err_wrap(reterr, ERR_INVALID, "this master needs another keelson config apply");
        else if (cluster_settings_are_newer(&published, c))
            rv = follow(c, reterr);
        else if (published.generation == c->host.generation &&
                 own != CLUSTER_SETTINGS_TAKEN) /* it has joined with them */
            rv = cluster_settings_confirm(turn.api, c, c->host.generation, NULL, reterr);
    }
    turn_close(&turn);
    return rv;
}
