/* Changes the cluster's settings on all masters, one at a time; see reconfigure.h. Each master holds the Lease
 * of `keelson upgrade` while it restarts processes.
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

#include "common/crypto/tls.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/upgrade/upgrade.h"
#include "tools/keelson/install/configure.h"
#include "tools/keelson/install/cluster_settings.h"
#include "tools/keelson/install/network_parts.h"
#include "tools/keelson/process/task.h"

#define FOLLOW_S 5         /* between two looks of a supervisor */
#define FOLLOW_LEASE_S 20  /* for which a supervisor waits for the Lease, while it blocks its host's commands */
#define PROGRESS_MS 240000 /* for one master: a restart, the restart with its old settings, and a lost Lease */
#define LOOK_MS 500
#define UNDO_S 20                      /* for which a supervisor leaves an interrupted change to the operator */
#define BASE_FILE "pids/settings.base" /* `base`, until all masters have completed the round */

struct rollout {
    struct cluster *c;
    struct api *a;        /* an administrator on this master */
    struct cluster *base; /* the settings before the current round */
};

/* A master that serves restarts nothing unless all others could take over. */
static int change_host(struct cluster *c, const struct cluster *wanted, struct err *reterr)
{
    struct buf names = {0};
    reconfigure_processes(c, wanted, &names);
    const bool interrupts =
        names.size > 0 && (list_has(names.data, SLICE("raftstore")) || list_has(names.data, SLICE("apiserver")));
    buf_release(&names);
    const int rv = interrupts && reconfigure_host_serves(c) ? masters_check_health(c, reterr) : 0;
    return rv == 0 ? reconfigure(c, wanted, reterr) : rv;
}

/* The generation is saved last, so that a supervisor repeats a change that was interrupted. */
static int take_generation(struct api *a, struct cluster *c, unsigned generation, struct err *reterr)
{
    reconfigure_commit(c);
    c->generation = generation;
    int rv = network_parts_publish(a, c, reterr);
    if (rv == 0) /* for nodes that join later */
        rv = cluster_settings_network_publish(a, c, reterr);
    if (rv == 0)
        rv = cluster_save(c, reterr);
    return rv == 0 ? cluster_settings_confirm(a, c, generation, NULL, reterr) : rv;
}

/* --- interrupted changes --- */

int rollout_undo(struct cluster *c, struct err *reterr)
{
    struct cluster previous;
    int rv = 0;
    if (reconfigure_previous(c, &previous)) {
        (void)printf("restoring the settings from before an interrupted change\n");
        (void)fflush(stdout);
        rv = change_host(c, &previous, reterr);
    }
    if (rv == 0)
        reconfigure_commit(c);
    return rv;
}

void rollout_forget(const struct cluster *c) { state_remove(c, BASE_FILE); }

int64_t rollout_undo_due_s(const struct cluster *c) { return reconfigure_is_unproven(c) ? time(NULL) + UNDO_S : 0; }

int rollout_undo_run(const struct cluster *c, struct err *reterr)
{
    struct cluster now;
    struct tls *tls = NULL;
    const int lock = reconfigure_is_unproven(c) ? cluster_try_lock(c->directory) : -1;
    if (lock < 0)
        return 0;
    int rv = cluster_load(c->directory, &now, reterr);
    if (rv == 0)
        rv = rollout_undo(&now, reterr);
    struct api *a = rv == 0 && c->masters > 0 ? cluster_admin(c, &tls, NULL) : NULL;
    if (a != NULL)
        upgrade_lease_release(a, c);
    api_close(a);
    tls_unref(tls);
    (void)close(lock);
    return rv;
}

/* --- the supervisor --- */

static int follow(struct api *a, struct cluster *c, struct json_doc *d, struct err *reterr)
{
    struct cluster_settings published;
    struct cluster wanted = *c;
    struct err why;
    int rv =
        cluster_settings_fetch(a, c, d, &published, reterr); /* again, because it may have changed before the Lease */
    if (rv != 0 || !cluster_settings_are_newer(&published, c))
        return rv;
    (void)printf("taking generation %u of the cluster's settings\n", published.generation);
    rv = cluster_settings_take_newer(&published, &wanted, reterr);
    wanted.generation = c->generation;
    if (rv == 0)
        rv = configure_check(&(struct config){0}, &wanted, reterr);
    if (rv == 0)
        rv = change_host(c, &wanted, reterr);
    (void)fflush(stdout);
    if (rv == 0)
        return take_generation(a, c, published.generation, reterr);
    if (rv != ERR_UNAVAILABLE && rv != ERR_CANCELED) /* those may pass, so they are retried */
        (void)cluster_settings_confirm(a, c, published.generation, reterr,
                                       &why); /* otherwise the change is tried again */
    return rv;
}

static int follow_in_turn(struct api *a, const char *directory, struct json_doc *d, struct err *reterr)
{
    struct cluster c;
    const int lock = cluster_try_lock(directory);
    if (lock < 0)
        return TASK_PENDING;
    int rv = cluster_load(directory, &c, reterr);
    if (rv == 0 && upgrade_lease_acquire(a, &c, FOLLOW_LEASE_S, reterr) == 0) {
        rv = rollout_undo(&c, reterr);
        if (rv == 0)
            rv = follow(a, &c, d, reterr);
        upgrade_lease_release(a, &c);
    }
    (void)close(lock);
    return rv == 0 ? TASK_PENDING : rv; /* another master may have had the Lease */
}

int64_t rollout_due_s(const struct cluster *c) { return c->masters > 0 ? time(NULL) + FOLLOW_S : 0; }

int rollout_follow(const struct cluster *c, struct err *reterr)
{
    struct tls *tls = NULL;
    struct api *a = cluster_admin(c, &tls, reterr);
    struct json_doc *d = json_doc_new();
    struct cluster_settings published = {0};
    int rv = a == NULL ? ERR_TLS : cluster_settings_fetch(a, c, d, &published, reterr);
    if (rv != 0 || published.settings == NULL) {
        rv = rv == ERR_CORRUPT || rv == 0 ? rv : TASK_PENDING; /* other checks report an API that is down */
    } else {
        const enum cluster_settings_progress own =
            cluster_settings_progress_of(&published, c->members[0].store_id, reterr);
        if (own == CLUSTER_SETTINGS_FAILED && cluster_settings_are_newer(&published, c))
            rv = err_wrap(reterr, ERR_INVALID, "this master needs another keelson config apply");
        else if (cluster_settings_are_newer(&published, c))
            rv = follow_in_turn(a, c->directory, d, reterr);
        else if (published.generation == c->generation && own != CLUSTER_SETTINGS_TAKEN) /* it has joined with them */
            rv = cluster_settings_confirm(a, c, c->generation, NULL, reterr);
    }
    json_doc_free(d);
    api_close(a);
    tls_unref(tls);
    return rv;
}

/* --- waiting for the other masters --- */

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

static int look(const struct rollout *r, bool needs_all, struct buf *pending, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct cluster_settings published;
    int rv = cluster_settings_fetch(r->a, r->c, d, &published, reterr);
    if (rv == 0 && published.generation != r->c->generation)
        rv = err_set(reterr, ERR_CONFLICT, "another keelson config apply has changed the settings: run this one again");
    if (rv == 0)
        rv = find_pending(r->c, &published, needs_all, pending, reterr);
    json_doc_free(d);
    return rv;
}

/* Without `needs_all`, a master that is down is left to its supervisor. */
static int await_masters(const struct rollout *r, bool needs_all, struct err *reterr)
{
    struct buf pending = {0}, printed = {0};
    int rv;
    for (uint64_t end_ms = monotonic_ms() + PROGRESS_MS;; sleep_ms(LOOK_MS)) {
        buf_reset(&pending);
        rv = look(r, needs_all, &pending, reterr);
        if ((rv == 0 && pending.size == 0) || rv == ERR_INVALID || rv == ERR_CONFLICT || rv == ERR_CANCELED)
            break;
        if (rv == 0 && !slice_equal(buf_slice(&pending), buf_slice(&printed))) {
            (void)printf("waiting for the masters: %s\n", pending.data);
            (void)fflush(stdout);
            buf_reset(&printed);
            buf_append_slice(&printed, buf_slice(&pending));
            end_ms = monotonic_ms() + PROGRESS_MS;
        }
        if (monotonic_ms() < end_ms)
            continue;
        if (rv == 0)
            rv = err_set(reterr, ERR_TIMEOUT,
                         "these masters have not taken the settings: %s. Their supervisors must run, and be of this "
                         "release (keelson doctor, keelson upgrade); then run this again",
                         pending.data);
        break;
    }
    buf_release(&pending);
    buf_release(&printed);
    return rv;
}

/* --- rounds --- */

static bool needs_publishing(const struct cluster *wanted, const struct cluster_settings *published, struct json_doc *d)
{
    struct json *own = json_new_object(d);
    struct buf unused = {0};
    struct err why;
    shared_settings_print(wanted, d, own);
    json_set_int(d, own, "generation", published->generation);
    const bool needs = published->settings == NULL || !json_equal(own, published->settings) ||
                       published->generation < wanted->generation ||
                       find_pending(wanted, published, false, &unused, &why) == ERR_INVALID;
    buf_release(&unused);
    return needs;
}

static int change_and_publish(const struct rollout *r, struct cluster *wanted, const struct cluster_settings *published,
                              struct json_doc *d, struct err *reterr)
{
    wanted->generation = r->c->generation;
    const bool publishes = needs_publishing(wanted, published, d);
    int rv = change_host(r->c, wanted, reterr);
    wanted->generation = MAX(wanted->generation, published->generation) + publishes;
    if (rv == 0 && publishes)
        rv = cluster_settings_publish(r->a, wanted, reterr);
    return rv == 0 ? take_generation(r->a, r->c, wanted->generation, reterr) : rv;
}

enum round { ROUND_FIRST, ROUND_ENCRYPT, ROUND_BACK };

/* If an interrupted run of this command has published its change, the way back leads to the settings before that. */
static int keep_base(struct cluster *base, struct err *reterr)
{
    struct cluster earlier = *base;
    if (reconfigure_load(&earlier, BASE_FILE) && earlier.generation + 1 >= base->generation) {
        earlier.generation = base->generation;
        *base = earlier;
    }
    return reconfigure_save(base, BASE_FILE, reterr);
}

/* Returns 1 if encryption has to wait for the next round. */
static int plan_round(const struct rollout *r, const struct config *g, enum round round,
                      const struct cluster_settings *published, struct cluster *ret, struct err *reterr)
{
    *ret = *r->base;
    if (round == ROUND_BACK)
        return 0;
    *r->base = *r->c;
    int rv = cluster_settings_take_newer(published, r->base, reterr);
    *ret = *r->base;
    config_overlay(g, ret);
    const bool waits = round == ROUND_FIRST && ret->encrypt_secrets && !r->base->encrypt_secrets;
    ret->encrypt_secrets &= !waits;
    if (rv == 0)
        rv = keep_base(r->base, reterr);
    return rv != 0 ? rv : waits;
}

/* Changes this master, and publishes the settings. Returns 1 as plan_round does. */
static int begin_round(const struct rollout *r, const struct config *g, enum round round, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct cluster_settings published;
    struct cluster wanted;
    int waits = 0, rv = upgrade_lease_acquire(r->a, r->c, UPGRADE_WAIT_S, reterr);
    if (rv == 0) {
        rv = cluster_settings_fetch(r->a, r->c, d, &published, reterr);
        waits = rv == 0 ? plan_round(r, g, round, &published, &wanted, reterr) : rv;
        rv = waits < 0 ? waits : change_and_publish(r, &wanted, &published, d, reterr);
        upgrade_lease_release(r->a, r->c);
    }
    json_doc_free(d);
    return rv == 0 ? waits : rv;
}

static int run_round(const struct rollout *r, const struct config *g, enum round round, struct err *reterr)
{
    struct err why;
    const int waits = begin_round(r, g, round, reterr);
    if (waits < 0)
        return waits;
    const int rv = await_masters(r, waits == 1, reterr);
    if (rv == 0)
        rollout_forget(r->c);
    if (rv != ERR_INVALID)
        return rv == 0 ? waits : rv;
    (void)printf("a master cannot use the settings: restoring the previous ones on all masters\n");
    if (begin_round(r, g, ROUND_BACK, &why) != 0 || await_masters(r, false, &why) != 0)
        (void)fprintf(stderr, "keelson: not all masters have the previous settings again: %s\n", why.message);
    return rv;
}

/* --- Secrets that were stored before the encryption --- */

/* The apiserver stores an unchanged object again if another provider has written it. */
static int rewrite_page(struct api *a, struct buf *token, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *page, *response;
    char *list = kube_path("/api/v1/secrets?limit=20&continue=%s", token->size > 0 ? token->data : "");
    int rv = api_result(api_request(a, "GET", list, NULL, d, &page, reterr), reterr);
    for (struct json_iterator i = json_iterate(json_get(page, "items")); rv == 0 && json_next(&i);) {
        char *path =
            kube_path("/api/v1/namespaces/%.*s/secrets/%.*s", SLICE_ARGS(json_string_at(i.value, "metadata.namespace")),
                      SLICE_ARGS(json_string_at(i.value, "metadata.name")));
        const int status = api_request(a, "PUT", path, i.value, d, &response, reterr);
        rv = status == 404 || status == 409 ? 0 : api_result(status, reterr); /* another client has written it */
        mem_free(path);
    }
    buf_reset(token);
    buf_append_slice(token, json_string_at(page, "metadata.continue"));
    mem_free(list);
    json_doc_free(d);
    return rv;
}

static int rewrite_secrets(struct api *a, struct err *reterr)
{
    struct buf token = {0};
    int rv;
    do
        rv = rewrite_page(a, &token, reterr);
    while (rv == 0 && token.size > 0);
    buf_release(&token);
    if (rv != 0)
        return err_wrap(reterr, rv, "new Secrets are encrypted, but not all older ones; run this again");
    (void)printf("all Secrets are encrypted\n");
    return 0;
}

/* --- the command --- */

static bool gives_shared_settings(const struct config *g)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->scope == SCOPE_CLUSTER && !s->fixed && config_value(g, s) != NULL)
            return true;
    return g->ends_trial;
}

/* `a` NULL: without the Lease. */
static int apply_here(struct cluster *c, const struct config *g, struct api *a, struct err *reterr)
{
    struct cluster wanted = *c;
    config_overlay(g, &wanted);
    wanted.encrypt_secrets &= c->encrypt_secrets; /* that needs the other masters */
    int rv = a == NULL ? 0 : upgrade_lease_acquire(a, c, UPGRADE_WAIT_S, reterr);
    if (rv != 0)
        return rv;
    rv = change_host(c, &wanted, reterr);
    if (rv == 0)
        reconfigure_commit(c);
    if (a != NULL)
        upgrade_lease_release(a, c);
    return rv;
}

static int apply_everywhere(const struct rollout *r, const struct config *g, struct err *reterr)
{
    int rv = run_round(r, g, ROUND_FIRST, reterr);
    if (rv == 1) {
        (void)printf("all masters can read encrypted Secrets: turning on the encryption\n");
        rv = run_round(r, g, ROUND_ENCRYPT, reterr);
    }
    return rv == 0 && r->c->encrypt_secrets && config_value(g, setting_find("encryptSecrets")) != NULL
               ? rewrite_secrets(r->a, reterr)
               : rv;
}

int rollout_apply(struct cluster *c, const struct config *g, struct err *reterr)
{
    if (c->masters == 0)
        return apply_here(c, g, NULL, reterr);
    struct tls *tls = NULL;
    struct cluster base = *c;
    const struct rollout r = {c, cluster_admin(c, &tls, reterr), &base};
    const bool serves = reconfigure_host_serves(c), shares = gives_shared_settings(g);
    int rv = r.a == NULL ? ERR_TLS : 0;
    if (rv == 0 && (!serves || !shares)) /* a master that is down needs no turn, and the change may repair it */
        rv = apply_here(c, g, serves ? r.a : NULL, reterr);
    if (rv == 0 && shares && !serves && !reconfigure_host_serves(c))
        rv = err_set(reterr, ERR_UNAVAILABLE,
                     "this master does not serve, so the other masters lack the settings, and encryption is not turned "
                     "on: run this again once it is ready");
    if (rv == 0 && shares)
        rv = apply_everywhere(&r, g, reterr);
    api_close(r.a);
    tls_unref(tls);
    return rv;
}
