/* A controller starts when the caches that it needs are filled: then it looks at every object once, a share of each
 * loop turn, and from then on at what changes.
 *
 * A standby only fills the caches of the built-in resources. After its promotion, a controller starts when its caches
 * have caught up, and looks at the latest changes before all others. */
#include "common/base.h"

#include "common/closing.h"
#include "common/env/beat.h"
#include "common/kube/client/informer.h"
#include "common/kube/client/informer_accept.h"
#include "common/kube/client/informer_catch_up.h"
#include "common/kube/client/share.h"
#include "common/kube/client/workqueue.h"
#include "common/kube/lean_watch.h"
#include "common/list.h"
#include "controllers/apps/apps.h"
#include "controllers/auth/auth.h"
#include "controllers/autoscaling/autoscaler.h"
#include "controllers/autoscaling/autoscaling.h"
#include "controllers/batch/batch.h"
#include "controllers/devices/devices.h"
#include "controllers/engine/dependents.h"
#include "controllers/engine/executor.h"
#include "controllers/engine/metadata_stream.h"
#include "controllers/engine/discovery.h"
#include "controllers/engine/poll.h"
#include "controllers/engine/recent.h"
#include "controllers/framework/removed_kinds.h"
#include "controllers/framework/resource.h"
#include "controllers/engine/runtime.h"
#include "controllers/framework/shared.h"
#include "controllers/lifecycle/lifecycle.h"
#include "controllers/network/network.h"
#include "controllers/node/node.h"
#include "controllers/storage/storage.h"

#include <stdlib.h>

#define API_SERVICES "apiservices.apiregistration.k8s.io"
#define AUTOSCALERS "horizontalpodautoscalers.autoscaling"
#define EARLY_ROUND_MS 200 /* after an autoscaler's change, so that its target and siblings are there too */
#define EARLY_GAP_MS 1000 /* between two early rounds, and EARLY_EACH_MS more for each autoscaler: a round reads for all */
#define EARLY_EACH_MS 10
#define JOBS_MAX 128      /* plans of one controller under way at once; one namespace gets half */
#define RESYNC_MS 600000  /* between two looks at every object */
/* A key whose reconcile took so long rests: for forty times as long while that is less than anybody feels, and for ten
 * times as long at least. So a set whose pods change by the thousand is not counted anew for each of them. */
#define COSTLY_NS 250000
#define REST_UNFELT_MS 100
#define GATHER_MS 250 /* see controller_watch.gathers: about as long as a plan waits in a crowd */
#define TIMER_SLACK_MS 2000 /* timers that follow times in objects are set up to a second late */
#define CLOCK_STEP_MS 500 /* a smaller step of the wall clock leaves the timers alone */
#define DISCOVERING_MS_MAX 30000 /* a resource that never loads must not block all foreground deletions */
#define HURRY_ALL_MS 250 /* between two restarts of all watches that lag */
#define POLLING_MAX_MS 10000 /* a key that is reconciled so often needs no watch, such as a node that waits for its zone */
#define RESOURCES_MAX 128
#define EXTRA_BEGIN_MS 10 /* the same, of resources that were discovered: there may be a thousand */
#define LOOKED_PER_MS 10 /* objects: the pause between two looks at all of them, while CRDs keep coming */
#define BEGIN_MS 2       /* between the beginnings of two caches: without HTTP/2, each has a connection of its own to make */
#define FIRST_LOOK_MS 1000 /* after a promotion, unless all controllers have started: it would slow the catching up */
#define FIRST_LOOK_SOON_MS 100 /* after they have: the latest changes are dealt with by then */
#define INTERESTS_MAX 64 /* watches of one resource */

/* The table: one row each. */
static const struct controller *const controllers_table[] = {
    &controller_attach_detach,
    &controller_attributes_class_protection,
    &controller_bootstrap_signer,
    &controller_claim_template,
    &controller_clusterrole_aggregation,
    &controller_cronjob,
    &controller_csr_approving,
    &controller_csr_cleaner,
    &controller_csr_signing,
    &controller_daemonset,
    &controller_deployment,
    &controller_device_taint_eviction,
    &controller_device_taint_rule,
    &controller_disruption,
    &controller_endpoints,
    &controller_endpointslice,
    &controller_endpointslice_mirror,
    &controller_ephemeral_volume,
    &controller_garbage,
    &controller_horizontalpodautoscaler,
    &controller_job,
    &controller_dns_endpoints,
    &controller_load_balancer,
    &controller_node_balancer,
    &controller_node_port_conflicts,
    &controller_local_path,
    &controller_namespace,
    &controller_node_ipam,
    &controller_node_lifecycle,
    &controller_node_ttl,
    &controller_overlapping_budgets,
    &controller_persistentvolume_binder,
    &controller_persistentvolume_expander,
    &controller_pod_certificate_cleaner,
    &controller_pod_gc,
    &controller_replicaset,
    &controller_replication_controller,
    &controller_resource_claim,
    &controller_resourcequota,
    &controller_root_ca,
    &controller_service_account,
    &controller_service_account_token,
    &controller_serving_bundle,
    &controller_stale_disruption,
    &controller_statefulset,
    &controller_storage_migration,
    &controller_storage_protection,
    &controller_taint_eviction,
    &controller_terminated_pod_gc,
    &controller_token_cleaner,
    &controller_ttl_after_finished,
};

const struct controller *controller_at(size_t index) { return index < ARRAY_LEN(controllers_table) ? controllers_table[index] : NULL; }

struct runner {
    struct controller_runtime *runtime;
    const struct controller *controller;
    struct workqueue *queue;
    struct map failures; /* key → those of its last plan, as text; of keys whose last one went well there is none */
    size_t missing; /* caches that it needs and that are not filled */
    bool started;
    uint64_t recent_at;  /* the recent changes before it are still to be looked at */
    size_t resource, at; /* where its look at every object is; watched_count(): at its end */
    struct deferred look;
};

/* Who watches a resource, and by which row. */
struct interest {
    struct runner *runner;
    const struct controller_watch *watch;
};

struct watched {
    struct controller_runtime *runtime;
    const struct resource *resource;
    size_t index; /* of resource_at; not of a discovered one */
    struct interest interests[INTERESTS_MAX];
    size_t count;
    enum { CACHE_UNUSED, CACHE_AWAITED, CACHE_USABLE } state; /* in this term; not of a discovered one */
    uint64_t first_version; /* at which it became usable */
    bool catches_up; /* for a plan */
};

/* A resource that was discovered. */
struct extra {
    struct discovered *discovered;
    struct informer *informer;
    struct watched watched;
    bool is_custom; /* its CRD was seen; otherwise an aggregated server has it */
};

struct controller_runtime {
    struct env *env;
    struct kube_client *client;
    struct informer *informers[RESOURCES_MAX]; /* by index of resource_at; NULL: not cached */
    struct poll *polls[RESOURCES_MAX];         /* of those that are not watched */
    struct watched watched[RESOURCES_MAX];
    struct runner runners[ARRAY_LEN(controllers_table)];
    bool leads, is_paused;
    uint64_t term_version; /* a cache is usable when it has reached it */
    bool postpones;        /* it stands by, or was just promoted: changes go into `recent`, and no look begins */
    struct recent recent;
    struct resource_discovery *discovery; /* only while it leads, as is the metadata stream */
    struct metadata_stream *metadata_stream; /* feeds what was discovered */
    size_t replacing; /* caches that hold a part of a new list */
    size_t filling; /* discovered ones whose caches are not filled yet */
    struct dependents dependents; /* among what was discovered */
    struct removed_kinds removed;
    struct map orphaning; /* UID → the first cached version that is deleted with the policy Orphan */
    uint64_t hurry_all_ms; /* not before */
    struct executor *executor;
    struct view view;
    struct timeline timeline;
    unsigned jumps; /* of its clock, at the last resync */
    int64_t offset_ms; /* of the wall clock at its last reading */
    bool has_stepped;  /* since the last tick */
    struct timer resync, begin, extras_look, tick, early_round;
    uint64_t early_round_ms; /* when the next one may begin */
    uint64_t filling_since_ms; /* when `filling` last rose from 0 */
    uint64_t extras_look_ms; /* not before */
    size_t begun; /* resources whose caches have begun to fill */
    size_t informers_open; /* polls, too */
    struct deferred closed_turn;
    struct closing close;
};

/* One reconcile whose plan is under way. */
struct job {
    struct execution execution;
    struct runner *runner;
    char *key;
};

/* The table's come first, then the discovered ones. */
static size_t watched_count(const struct controller_runtime *r) { return resource_cache_count() + (r->leads ? resource_discovery_rows(r->discovery)->count : 0); }

static struct extra *extra_at(const struct controller_runtime *r, size_t index)
{
    return resource_discovery_rows(r->discovery)->list[index - resource_cache_count()]->data;
}

static const struct watched *watched_at(const struct controller_runtime *r, size_t index)
{
    return index < resource_cache_count() ? &r->watched[index] : &extra_at(r, index)->watched;
}

static struct informer *informer_at(const struct controller_runtime *r, size_t index)
{
    return index < resource_cache_count() ? r->informers[index] : extra_at(r, index)->informer;
}

static struct extra *extra_named(const struct controller_runtime *r, const char *resource)
{
    const struct discovered *found = r->leads ? map_get(&r->view.resources->by_name, slice_str(resource)) : NULL;
    return found == NULL ? NULL : found->data;
}

/* NULL: it has not begun, or the resource went meanwhile. */
static struct informer *discovered_informer(const struct controller_runtime *r, const char *resource)
{
    const struct extra *e = extra_named(r, resource);
    return e == NULL ? NULL : e->informer;
}

static struct cache *view_cache(const struct view *v, const char *resource)
{
    struct controller_runtime *r = v->impl;
    if (resource_find(resource) == NULL) {
        struct informer *discovered = discovered_informer(r, resource);
        return discovered == NULL ? NULL : informer_cache(discovered);
    }
    size_t index = resource_index(resource);
    struct informer *i = r->informers[index];
    if (r->polls[index] != NULL)
        return poll_cache(r->polls[index]);
    return i == NULL ? NULL : informer_cache(i);
}

static uint64_t view_version(const struct view *v, const char *resource)
{
    const struct controller_runtime *r = v->impl;
    const bool is_built_in = resource_find(resource) != NULL;
    const struct informer *i = is_built_in ? r->informers[resource_index(resource)] : discovered_informer(r, resource);
    const uint64_t version = i == NULL ? 0 : informer_version(i);
    return is_built_in && version < r->term_version ? 0 : version; /* one that has not caught up counts as not filled */
}

static uint64_t view_first_version(const struct view *v, const char *resource)
{
    const struct controller_runtime *r = v->impl;
    return r->watched[resource_index(resource)].first_version;
}

static void view_owning(const struct view *v, struct slice owner_uid, view_resource_fn *each, void *arg)
{
    const struct controller_runtime *r = v->impl;
    dependents_each(&r->dependents, owner_uid, each, arg);
}

static bool has_reached(const struct controller_runtime *r, size_t index, uint64_t version)
{
    const struct informer *cache = informer_at(r, index);
    const struct resource *resource = watched_at(r, index)->resource;
    if (resource->seen == NULL || !resource_is_stored(resource))
        return true;
    if (cache == NULL || !informer_synced(cache))
        return cache != NULL && informer_is_absent(cache);
    const bool has_own_versions = index >= resource_cache_count() && !informer_is_fed(cache); /* an aggregated server */
    return has_own_versions || informer_version(cache) >= version;
}

static const char *view_lags_behind(const struct view *v, const struct object *owner, uint64_t *ret_version)
{
    const struct controller_runtime *r = v->impl;
    *ret_version = (uintptr_t)map_get(&r->orphaning, slice_str(owner->uid));
    for (size_t i = 0; i < watched_count(r); i++) /* first, because one that does not load holds up the metadata stream */
        if (!has_reached(r, i, 0))
            return watched_at(r, i)->resource->name;
    for (size_t i = 0; i < watched_count(r); i++)
        if (!has_reached(r, i, *ret_version))
            return watched_at(r, i)->resource->name;
    return v->resources_state == RESOURCES_CURRENT ? NULL : DEFINITIONS_RESOURCE;
}

/* --- changes → keys --- */

static bool is_orphaning(const struct object *o) { return o != NULL && o->deleting && o->orphan; }

/* The caches could never reach the latest version of an owner that changes constantly, so the first one counts. */
static void note_orphaning(const struct watched *w, const struct object *old, const struct object *new)
{
    struct controller_runtime *r = w->runtime;
    const bool is_in_store = w->index < resource_count() || (w->index == SIZE_MAX && container_of(w, struct extra, watched)->is_custom);
    if (!is_in_store || (is_orphaning(old) && is_orphaning(new) && strcmp(old->uid, new->uid) == 0))
        return;
    if (is_orphaning(old))
        (void)map_remove(&r->orphaning, slice_str(old->uid));
    if (is_orphaning(new))
        (void)map_put(&r->orphaning, slice_str(new->uid), (void *)(uintptr_t)strtoull(new->resource_version, NULL, 10));
}

static void add_to_queue(void *arg, struct slice key) { workqueue_add(arg, key); }

static void add_unhurried(void *arg, struct slice key) { workqueue_add_unhurried(arg, key); }

static void gather_in_queue(void *arg, struct slice key)
{
    struct runner *runner = arg;
    if (executor_is_crowded(runner->runtime->executor, key))
        workqueue_add_after(runner->queue, key, GATHER_MS);
    else
        workqueue_add(runner->queue, key);
}

static void add_keys(const struct view *v, const struct controller_watch *w, const struct resource *resource, struct object *o,
                     struct controller_adder a)
{
    if (w->keys_of != NULL)
        w->keys_of(v, resource->name, o, a.add, a.arg);
    else if (w->keys != NULL)
        w->keys(v, o, a.add, a.arg);
    else
        a.add(a.arg, slice_str(o->key));
}

static void tell(struct controller_runtime *r, const struct interest *i, const struct resource *resource, struct object *o)
{
    add_keys(&r->view, i->watch, resource, o, i->watch->gathers ? (struct controller_adder){gather_in_queue, i->runner} : (struct controller_adder){add_to_queue, i->runner->queue});
}

/* What an object was leads to other keys than what it is: another owner, other labels, another claim. */
static bool has_moved(const struct object *old, const struct object *new)
{
    if (old->labels_hash != new->labels_hash || old->owner_count != new->owner_count ||
        old->claim_count > new->claim_count)
        return true;
    for (size_t i = 0; i < old->claim_count; i++)
        if (!slice_equal(old->claims[i].name, new->claims[i].name) ||
            !slice_equal(old->claims[i].namespace, new->claims[i].namespace))
            return true;
    for (size_t i = 0; i < old->owner_count; i++)
        if (!slice_equal(old->owners[i].uid, new->owners[i].uid))
            return true;
    return false;
}

static bool begins_deletion(const struct object *old, const struct object *new)
{
    return new != NULL && new->deleting && (old == NULL || !old->deleting || strcmp(old->uid, new->uid) != 0);
}

/* Reads the metrics before their period is over, so that a new or changed autoscaler acts at once. */
static void begin_early_round(struct timer *t)
{
    struct controller_runtime *r = container_of(t, struct controller_runtime, early_round);
    struct poll *first = r->polls[resource_index(AUTOSCALER_SCALES)];
    bool is_busy = first == NULL;
    for (size_t i = 0; i < resource_count(); i++)
        is_busy |= r->polls[i] != NULL && poll_is_busy(r->polls[i]);
    if (is_busy) {
        loop_timer_start(&r->env->loop, t, EARLY_ROUND_MS);
        return;
    }

    const size_t autoscalers = view_cache(&r->view, AUTOSCALERS)->objects.size;
    r->early_round_ms = clock_monotonic_ms(&r->env->clock) + EARLY_GAP_MS + EARLY_EACH_MS * autoscalers;
    poll_begin_early(first);
}

static void begin_early_round_soon(struct controller_runtime *r)
{
    const uint64_t now_ms = clock_monotonic_ms(&r->env->clock);
    r->early_round_ms = r->early_round_ms > now_ms ? r->early_round_ms : now_ms + EARLY_ROUND_MS;
    loop_timer_start(&r->env->loop, &r->early_round, r->early_round_ms - now_ms);
}

static void changed(void *arg, struct object *old, struct object *new)
{
    struct watched *w = arg;
    struct controller_runtime *r = w->runtime;
    if (r->close.begun)
        return;
    note_orphaning(w, old, new);
    bool moved = old != NULL && (new == NULL || strcmp(old->uid, new->uid) != 0 || has_moved(old, new));
    if (r->postpones && w->index < resource_cache_count() && informer_synced(r->informers[w->index])) {
        const uint64_t now_ms = clock_monotonic_ms(&r->env->clock);
        if (moved)
            recent_add(&r->recent, w->index, old, now_ms);
        if (new != NULL)
            recent_add(&r->recent, w->index, new, now_ms);
    }
    if (!r->leads)
        return;
    const bool is_definition = strcmp(w->resource->name, DEFINITIONS_RESOURCE) == 0;
    struct extra *defined = is_definition && new != NULL ? extra_named(r, new->key) : NULL;
    if (defined != NULL)
        defined->is_custom = true; /* discovery was ahead of this cache */
    if (is_definition || strcmp(w->resource->name, API_SERVICES) == 0)
        resource_discovery_refresh(r->discovery);
    if (new != NULL && strcmp(w->resource->name, AUTOSCALERS) == 0 && (old == NULL || moved || controller_on_generation(old, new)))
        begin_early_round_soon(r);
    if (begins_deletion(old, new) && strcmp(w->resource->name, "namespaces") == 0)
        resource_discovery_cover(r->discovery, new->name); /* the watch of the CRDs may lag behind this one */
    for (size_t n = 0; n < w->count; n++) {
        const struct interest *i = &w->interests[n];
        if (!i->runner->started ||
            (old != NULL && new != NULL && !moved && i->watch->matters != NULL && !i->watch->matters(old, new)))
            continue;
        if (moved)
            tell(r, i, w->resource, old);
        if (new != NULL)
            tell(r, i, w->resource, new);
    }
    executor_caches_moved(r->executor);
}

static void scales_needed(const struct view *v, struct poll *p)
{
    struct map paths = {0};
    struct map_entry *e;
    autoscaler_scales(v, &paths);
    disruption_scales(v, &paths);
    for (size_t at = 0; (e = map_next(&paths, &at)) != NULL;)
        poll_add(p, e->key, NULL);
    map_release(&paths);
}

/* Where there is an object that needs them; everywhere when that is more than a few namespaces. */
static void namespaces_needed(const struct watched *w, struct poll *p)
{
    const struct informer *i = w->runtime->informers[resource_index(w->resource->seen->needed_for)];
    struct map namespaces = {0};
    struct arena arena = {0};
    struct map_entry *e;
    for (size_t at = 0; i != NULL && (e = map_next(informer_objects(i), &at)) != NULL;)
        (void)map_put(&namespaces, ((const struct object *)e->value)->namespace, p); /* several may be in one */
    if (namespaces.size > POLL_LISTS_MAX)
        poll_add(p, resource_path(&arena, w->resource, (struct slice){0}, (struct slice){0}, NULL), NULL);
    else
        for (size_t at = 0; (e = map_next(&namespaces, &at)) != NULL;)
            poll_add(p, resource_path(&arena, w->resource, map_key(e), (struct slice){0}, NULL), NULL);
    map_release(&namespaces);
    arena_clear(&arena);
}

static void add_reading(void *poll, const char *path, const char *autoscaler) { poll_add(poll, path, autoscaler); }

static void lists_needed(void *arg, struct poll *p)
{
    const struct watched *w = arg;
    if (strcmp(w->resource->name, AUTOSCALER_SCALES) == 0)
        scales_needed(&w->runtime->view, p);
    else if (strcmp(w->resource->name, AUTOSCALER_READINGS) == 0)
        autoscaler_readings(&w->runtime->view, add_reading, p);
    else
        namespaces_needed(w, p);
}

static void polled(void *arg, const char *owner)
{
    const struct watched *w = arg;
    struct object *o = owner == NULL ? NULL : view_get(&w->runtime->view, w->resource->seen->needed_for, slice_str(owner));
    const struct poll *first = w->runtime->polls[resource_index(AUTOSCALER_SCALES)];
    w->runtime->view.is_early_round = first != NULL && poll_is_early(first);
    for (size_t n = 0; n < w->count && (owner == NULL || o != NULL); n++)
        if (w->interests[n].runner->started)
            tell(w->runtime, &w->interests[n], w->resource, o);
}

static void begin_following(void *arg)
{
    const struct watched *w = arg;
    for (size_t i = 0; i < resource_count(); i++) {
        const char *after = w->runtime->polls[i] == NULL ? NULL : resource_at(i)->seen->after;
        if (after != NULL && strcmp(after, w->resource->name) == 0)
            poll_begin(w->runtime->polls[i]);
    }
}

/* --- a look at every object --- */

/* The newest first. False: the time slice is over. */
static bool look_at_recent(struct runner *runner, const struct share *share)
{
    struct controller_runtime *r = runner->runtime;
    for (const struct recent_change *c; (c = recent_before(&r->recent, &runner->recent_at)) != NULL;) {
        const struct watched *w = &r->watched[c->resource];
        bool watches = false;
        for (size_t n = 0; n < w->count; n++)
            if (w->interests[n].runner == runner) {
                tell(r, &w->interests[n], w->resource, c->object);
                watches = true;
            }
        if (watches && share_is_over(share))
            return false;
    }
    return true;
}

static void look_at_all(struct deferred *d)
{
    struct runner *runner = container_of(d, struct runner, look);
    struct controller_runtime *r = runner->runtime;
    struct share share = share_begin(r->env);
    if (!look_at_recent(runner, &share)) {
        loop_defer(&r->env->loop, &runner->look);
        return;
    }
    for (; !r->postpones && runner->resource < watched_count(r); runner->resource++, runner->at = 0) {
        const struct watched *w = watched_at(r, runner->resource);
        const struct informer *cache = informer_at(r, runner->resource);
        struct map_entry *e;
        bool watches = false;
        for (size_t n = 0; cache != NULL && n < w->count; n++) /* one that it can spare may not have begun */
            watches = watches || w->interests[n].runner == runner;
        /* An object that comes or goes meanwhile is told of by itself. */
        while (watches && (e = map_next(informer_objects(cache), &runner->at)) != NULL) {
            for (size_t n = 0; n < w->count; n++)
                if (w->interests[n].runner == runner)
                    add_keys(&r->view, w->interests[n].watch, w->resource, e->value, (struct controller_adder){add_unhurried, runner->queue});
            if (share_is_over(&share)) {
                loop_defer(&r->env->loop, &runner->look);
                return;
            }
        }
    }
}

static void begin_look(struct runner *runner)
{
    runner->resource = runner->at = 0;
    loop_defer(&runner->runtime->env->loop, &runner->look);
}

static int64_t read_wall_us(struct controller_runtime *r)
{
    const int64_t wall_ms = steady_clock_ms(&r->timeline.clock, &r->env->clock);
    const int64_t offset_ms = r->timeline.clock.offset_ms;

    r->has_stepped |= r->offset_ms != 0 && llabs(offset_ms - r->offset_ms) > CLOCK_STEP_MS;
    r->offset_ms = offset_ms;
    return wall_ms * 1000;
}

static void resync(struct timer *t)
{
    struct controller_runtime *r = container_of(t, struct controller_runtime, resync);
    r->postpones = !r->leads;
    for (size_t i = 0; i < ARRAY_LEN(controllers_table); i++)
        if (r->runners[i].started)
            begin_look(&r->runners[i]);
    timeline_sweep(&r->timeline);
    removed_kinds_expire(&r->removed, read_wall_us(r) - RESYNC_MS * 1000LL);
    loop_timer_start(&r->env->loop, &r->resync, RESYNC_MS);
}

/* Timers count monotonic time, so those that follow times in objects are wrong after a step of the clock. */
static void tick(struct timer *t)
{
    struct controller_runtime *r = container_of(t, struct controller_runtime, tick);
    (void)read_wall_us(r); /* for its state */
    recent_expire(&r->recent, clock_monotonic_ms(&r->env->clock));
    if (r->jumps != r->timeline.clock.jumps) {
        log_warn(r->env->log, "the host's clock has jumped, and the controllers follow it", "jumps=%u", r->timeline.clock.jumps);
        r->jumps = r->timeline.clock.jumps;
    }
    if (r->has_stepped) {
        r->has_stepped = false;
        resync(&r->resync);
    }
    loop_timer_start(&r->env->loop, t, beat_delay_ms(&r->env->clock, CONTROLLER_TICK_MS, 0));
}

static void update_pause(struct runner *runner)
{
    workqueue_pause(runner->queue, runner->runtime->is_paused || runner->runtime->replacing > 0 || !runner->started);
}

static void start_runner(struct runner *runner)
{
    struct controller_runtime *r = runner->runtime;
    size_t started = 0;
    runner->started = true;
    runner->recent_at = r->recent.end;
    update_pause(runner);
    begin_look(runner);
    for (size_t i = 0; i < ARRAY_LEN(controllers_table); i++)
        started += r->runners[i].started;
    log_debug(r->env->log, "controller starts", "controller=%s", runner->controller->name);
    if (started < ARRAY_LEN(controllers_table))
        return;
    log_info(r->env->log, "caches are synced, all controllers are running", "controllers=%zu", started);
    if (r->postpones)
        loop_timer_start(&r->env->loop, &r->resync, FIRST_LOOK_SOON_MS);
}

/* All masters have been upgraded, so other resources are new as well. */
static void appeared(const struct watched *w)
{
    resource_discovery_refresh(w->runtime->discovery);
    for (size_t n = 0; n < w->count; n++)
        if (w->interests[n].runner->started)
            begin_look(w->interests[n].runner);
    executor_caches_moved(w->runtime->executor);
}

/* The cache has caught up. Also when the resource is not served: no controller waits for it then. */
static void usable(void *arg)
{
    struct watched *w = arg;
    if (w->state == CACHE_USABLE && informer_synced(w->runtime->informers[w->index]))
        appeared(w);
    if (w->state != CACHE_AWAITED)
        return;
    w->state = CACHE_USABLE;
    w->first_version = informer_version(w->runtime->informers[w->index]);
    for (size_t n = 0; n < w->count; n++) {
        struct runner *runner = w->interests[n].runner;
        if (!w->interests[n].watch->spare && --runner->missing == 0)
            start_runner(runner);
    }
    executor_caches_moved(w->runtime->executor);
}

static void await_cache(struct controller_runtime *r, size_t index)
{
    struct informer *cache = r->informers[index];
    r->watched[index].state = CACHE_AWAITED;
    if (informer_is_absent(cache) && !informer_synced(cache))
        usable(&r->watched[index]);
    informer_catch_up(cache, r->term_version, usable);
}

static void replacing(void *arg, bool begins)
{
    struct controller_runtime *r = ((const struct watched *)arg)->runtime;
    r->replacing = begins ? r->replacing + 1 : r->replacing - 1;
    for (size_t i = 0; i < ARRAY_LEN(controllers_table); i++)
        update_pause(&r->runners[i]);
}

/* --- keys → plans --- */

static void end_if_closed(struct controller_runtime *r)
{
    if (r->close.begun && r->informers_open == 0 && executor_is_idle(r->executor))
        loop_defer(&r->env->loop, &r->closed_turn);
}

static void reconciled(struct runner *runner, struct slice key, const struct plan *plan, bool failed)
{
    struct controller_runtime *r = runner->runtime;
    const bool had_failures = map_get(&runner->failures, key) != NULL; /* this plan may have put them into a status */
    mem_free(plan->failures.size > 0 ? map_put(&runner->failures, key, mem_slice_dup(buf_slice(&plan->failures)))
                                     : map_remove(&runner->failures, key));
    if (!r->close.begun && plan->again_ms > 0 && !failed)
        workqueue_add_after(runner->queue, key, plan->again_ms);
    workqueue_done(runner->queue, key, !failed && !plan->is_ahead_of_cache);
    if (!r->close.begun && (plan->cut || had_failures) && !failed)
        workqueue_add(runner->queue, key);
}

static void job_done(struct execution *x, bool failed)
{
    struct job *job = x->data;
    struct controller_runtime *r = job->runner->runtime;
    reconciled(job->runner, slice_str(job->key), x->plan, failed);
    plan_free(x->plan);
    mem_free(job->key);
    mem_free(job);
    end_if_closed(r);
}

static bool is_discovering(const struct controller_runtime *r)
{
    return !resource_discovery_rows(r->discovery)->loaded ||
           (r->filling > 0 && clock_monotonic_ms(&r->env->clock) - r->filling_since_ms < DISCOVERING_MS_MAX);
}

static void caught_up(void *arg) { ((struct watched *)arg)->catches_up = false; }

/* A quiet cache would otherwise learn of a newer version only from its next bookmark, a minute later. */
static void hurry_cache(struct controller_runtime *r, const char *resource, uint64_t version)
{
    struct watched *w = &r->watched[resource_index(resource)];
    if (w->catches_up || w->state != CACHE_USABLE || view_version(&r->view, resource) == 0)
        return;
    w->catches_up = true;
    informer_catch_up(r->informers[w->index], version, caught_up);
}

static void hurry_all_caches(struct controller_runtime *r, uint64_t version)
{
    const uint64_t now_ms = clock_monotonic_ms(&r->env->clock);
    if (now_ms < r->hurry_all_ms)
        return;
    r->hurry_all_ms = now_ms + HURRY_ALL_MS;
    for (size_t i = 0; i < resource_cache_count(); i++)
        hurry_cache(r, resource_at(i)->name, version);
    metadata_stream_catch_up(r->metadata_stream, version);
}

static void work(void *arg, struct slice key)
{
    struct runner *runner = arg;
    struct controller_runtime *r = runner->runtime;
    struct plan *plan = plan_new();
    plan->resources = r->view.resources;
    plan->is_terse = executor_is_crowded(r->executor, key);
    r->view.wall_us = read_wall_us(r);
    r->view.discovering = is_discovering(r);
    r->view.resources_state = !resource_discovery_rows(r->discovery)->loaded ? RESOURCES_UNKNOWN
                              : resource_discovery_is_due(r->discovery)      ? RESOURCES_OUTDATED
                                                                             : RESOURCES_CURRENT;
    const char *failures = map_get(&runner->failures, key);
    r->view.failures = slice_str(failures == NULL ? "" : failures);
    uint64_t began_ns = clock_monotonic_ns(&r->env->clock);
    runner->controller->reconcile(&r->view, key, plan);
    if (plan->lagging != NULL && strcmp(plan->lagging, "*") == 0)
        hurry_all_caches(r, plan->lagging_version);
    else if (plan->lagging != NULL)
        hurry_cache(r, plan->lagging, plan->lagging_version);
    uint64_t took_ns = clock_monotonic_ns(&r->env->clock) - began_ns;
    if (took_ns >= COSTLY_NS)
        workqueue_rest(runner->queue, key, MAX(took_ns / 100000, MIN(took_ns / 25000, (uint64_t)REST_UNFELT_MS)));
    if (plan->count == 0) {                           /* most often there is nothing to do */
        char *copy = arena_strdup(&plan->arena, key); /* the queue's own goes with the end of the work */
        reconciled(runner, slice_str(copy), plan, false);
        plan_free(plan);
        return;
    }
    struct job *job = NEW(struct job);
    job->runner = runner;
    job->key = mem_slice_dup(key);
    job->execution = (struct execution){
        .controller = runner->controller->name, .key = job->key, .plan = plan, .done = job_done, .data = job};
    executor_run(r->executor, &job->execution);
}

/* --- what a resync would do --- */

struct audit {
    struct runner *runner;
    struct map seen; /* keys */
    struct buf *out;
};

/* A terminating namespace repeats its last steps by a timer, because no cache shows all of its content. */
static bool is_a_change(enum plan_kind kind) { return kind != PLAN_EVENT && kind != PLAN_DELETE_COLLECTION && kind != PLAN_FINALIZE; }

static void audit_key(void *arg, struct slice key)
{
    struct audit *a = arg;
    struct controller_runtime *r = a->runner->runtime;
    if (map_put(&a->seen, key, a) != NULL || workqueue_is_pending(a->runner->queue, key, TIMER_SLACK_MS))
        return;
    struct plan *plan = plan_new();
    plan->resources = r->view.resources;
    a->runner->controller->reconcile(&r->view, key, plan);
    const bool polls = plan->again_ms > 0 && (plan->again_ms <= POLLING_MAX_MS || a->runner->controller->polls); /* its timer is checked below */
    for (size_t i = 0; i < plan->count && !polls; i++)
        if (is_a_change(plan->actions[i].kind)) {
            buf_printf(a->out, "%s %.*s: would send to %s ", a->runner->controller->name, SLICE_ARGS(key), plan->actions[i].path);
            json_print(plan->actions[i].body, a->out);
            buf_append_char(a->out, '\n');
        }
    if (plan->again_ms > 0 && !workqueue_is_pending(a->runner->queue, key, plan->again_ms + TIMER_SLACK_MS))
        buf_printf(a->out, "%s %.*s: has no timer for its next step\n", a->runner->controller->name, SLICE_ARGS(key));
    plan_free(plan);
}

void controller_runtime_audit(struct controller_runtime *r, struct buf *out)
{
    r->view.wall_us = read_wall_us(r);
    r->view.failures = SLICE("");
    for (struct runner *runner = r->runners; runner < r->runners + ARRAY_LEN(r->runners); runner++) {
        struct audit a = {.runner = runner, .out = out};
        for (size_t i = 0; runner->started && runner->resource >= watched_count(r) && i < watched_count(r); i++) {
            const struct watched *w = watched_at(r, i);
            const struct informer *cache = informer_at(r, i);
            struct map_entry *e;
            for (size_t n = 0; cache != NULL && n < w->count; n++)
                for (size_t at = 0; w->interests[n].runner == runner && (e = map_next(informer_objects(cache), &at)) != NULL;)
                    add_keys(&r->view, w->interests[n].watch, w->resource, e->value, (struct controller_adder){audit_key, &a});
        }
        map_release(&a.seen);
    }
}

/* --- beginning and end --- */

static void find_interests(struct runner *runner, struct watched *w)
{
    const char *name = w->resource->name;
    bool discovered = w->index >= resource_cache_count(); /* nobody waits for it */
    for (const struct controller_watch *row = runner->controller->watches; row->resource != NULL; row++) {
        const bool any = strcmp(row->resource, "*") == 0 && (discovered || w->index < resource_count()) && resource_is_stored(w->resource);
        if (strcmp(row->resource, name) != 0 && !any)
            continue;
        ASSERT(w->count < INTERESTS_MAX);
        w->interests[w->count++] = (struct interest){runner, row};
        runner->missing += !row->spare && !discovered;
    }
}

static void start_informer(struct controller_runtime *r, size_t index)
{
    const struct resource *resource = resource_at(index);
    struct arena arena = {0};
    struct informer_options o = {
        .path = resource_path(&arena, resource, (struct slice){0}, (struct slice){0}, NULL),
        .newest = true, /* what the leader before us did must be in it */
        .indexed = true,
        .field_selector = resource->seen->fields,
        .metadata_only = resource->seen->metadata_only,
        .selects = resource->seen->selects,
        .reduce = resource->seen->reduce,
        .outline = resource->seen->outline,
        .changed = changed,
        .replacing = replacing,
        .absent = resource->seen->late ? usable : NULL,
        .references = resource->seen->references,
        .arg = &r->watched[index],
    };
    r->informers_open++;
    r->informers[index] = informer_new_accepting(r->client, &o, o.metadata_only ? NULL : LEAN_WATCH_ACCEPT);
    arena_clear(&arena);
}

/* --- what is discovered meanwhile --- */

static size_t cached_objects(const struct controller_runtime *r)
{
    size_t objects = 0;
    for (size_t i = 0; i < watched_count(r); i++)
        objects += informer_at(r, i) == NULL ? 0 : informer_objects(informer_at(r, i))->size;
    return objects;
}

/* Who watches everything may have passed by an owner of a new kind, or a dependent. */
static void look_for_extras(struct timer *t)
{
    struct controller_runtime *r = container_of(t, struct controller_runtime, extras_look);
    r->extras_look_ms = clock_monotonic_ms(&r->env->clock) + cached_objects(r) / LOOKED_PER_MS;
    for (struct runner *runner = r->runners; runner < r->runners + ARRAY_LEN(r->runners); runner++)
        for (const struct controller_watch *row = runner->controller->watches; row->resource != NULL; row++)
            if (runner->started && !row->spare && strcmp(row->resource, "*") == 0)
                begin_look(runner);
}

static void look_for_extras_soon(struct controller_runtime *r)
{
    const uint64_t now_ms = clock_monotonic_ms(&r->env->clock);
    loop_timer_start(&r->env->loop, &r->extras_look, MAX(r->extras_look_ms, now_ms) - now_ms);
}

static void extra_synced(void *arg)
{
    const struct watched *w = arg;
    struct controller_runtime *r = w->runtime;
    if (r->close.begun || --r->filling > 0)
        return;
    look_for_extras_soon(r);
    executor_caches_moved(r->executor);
}

static void extra_changed(void *arg, struct object *old, struct object *new)
{
    const struct watched *w = arg;
    dependents_add(&w->runtime->dependents, w->resource, new);
    dependents_remove(&w->runtime->dependents, w->resource, old);
    changed(arg, old, new);
}

/* Its cache begins when its turn has come: a thousand connections at once would leave the leader's lease waiting. */
static void resource_added(void *arg, struct discovered *l)
{
    struct controller_runtime *r = arg;
    struct extra *e = l->data = NEW(struct extra);
    e->discovered = l;
    e->watched = (struct watched){.runtime = r, .resource = &l->resource, .index = SIZE_MAX};
    for (size_t n = 0; n < ARRAY_LEN(controllers_table); n++)
        find_interests(&r->runners[n], &e->watched);
    if (r->filling++ == 0)
        r->filling_since_ms = clock_monotonic_ms(&r->env->clock);
    if (!timer_armed(&r->begin))
        loop_timer_start(&r->env->loop, &r->begin, EXTRA_BEGIN_MS);
}

static void start_extra(struct controller_runtime *r, struct extra *e)
{
    struct arena arena = {0};
    e->is_custom = informer_get(r->informers[resource_index(DEFINITIONS_RESOURCE)], slice_str(e->watched.resource->name)) != NULL;
    struct informer_options o = {
        .path = resource_path(&arena, e->watched.resource, (struct slice){0}, (struct slice){0}, NULL),
        .newest = true,
        .optional = true,
        .indexed = true,
        .fed = e->is_custom, /* the stream has nothing of aggregated servers */
        .metadata_only = true,
        .changed = extra_changed,
        .synced = extra_synced,
        .arg = &e->watched,
    };
    r->informers_open++;
    e->informer = informer_new(r->client, &o);
    metadata_stream_add(r->metadata_stream, e->watched.resource->name, e->informer);
    arena_clear(&arena);
}

static void begin_extra(struct controller_runtime *r)
{
    const struct discovered_rows *rows = resource_discovery_rows(r->discovery);
    bool connects = !informer_synced(r->informers[resource_index(DEFINITIONS_RESOURCE)]); /* not known yet: later */
    size_t i = 0;
    for (; i < rows->count && !connects; i++) {
        struct extra *e = rows->list[i]->data;
        if (e->informer != NULL)
            continue;
        start_extra(r, e);
        connects = !informer_is_fed(e->informer);
    }
    if (i < rows->count)
        loop_timer_start(&r->env->loop, &r->begin, EXTRA_BEGIN_MS);
}

static void extra_free(struct extra *e)
{
    discovered_free(e->discovered);
    mem_free(e);
}

static void extra_closed(void *arg)
{
    struct extra *e = arg;
    struct controller_runtime *r = e->watched.runtime;
    extra_free(e);
    r->informers_open--;
    end_if_closed(r);
}

static void resource_removed(void *arg, struct discovered *l)
{
    struct controller_runtime *r = arg;
    struct extra *e = l->data;
    r->filling -= e->informer != NULL && informer_synced(e->informer) ? 0 : 1;
    removed_kinds_forget(&r->removed, &l->resource);
    if (e->informer == NULL) {
        extra_free(e);
        return;
    }
    struct map_entry *held;
    bool may_stay = !e->is_custom || !informer_synced(e->informer);
    for (size_t at = 0; !r->close.begun && (held = map_next(informer_objects(e->informer), &at)) != NULL;) {
        const struct object *o = held->value;
        may_stay |= o->finalizers; /* it outlasts a CRD whose own finalizer was removed by hand */
        dependents_remove(&r->dependents, &l->resource, o);
        note_orphaning(&e->watched, o, NULL);
    }
    if (!r->close.begun && !may_stay) {
        removed_kinds_add(&r->removed, &l->resource, read_wall_us(r));
        look_for_extras_soon(r);
    }
    metadata_stream_remove(r->metadata_stream, l->resource.name);
    informer_close(e->informer, extra_closed, e);
}

static void namespace_covered(void *arg, struct slice name)
{
    struct controller_runtime *r = arg;
    for (struct runner *runner = r->runners; runner < r->runners + ARRAY_LEN(r->runners); runner++)
        if (runner->controller == &controller_namespace && runner->started)
            workqueue_add(runner->queue, name);
}

static void part_closed(void *arg)
{
    struct controller_runtime *r = arg;
    r->informers_open--;
    end_if_closed(r);
}

static void start_poll(struct controller_runtime *r, size_t index)
{
    const struct resource_seen *seen = resource_at(index)->seen;
    struct poll_options o = {
        .every_ms = seen->after == NULL ? seen->every_ms : 0,
        .timeout_ms = seen->timeout_ms,
        .ended = begin_following,
        .lists = lists_needed,
        .read = polled,
        .arg = &r->watched[index],
    };
    r->informers_open++;
    r->polls[index] = poll_new(r->env, r->client, &o);
}

/* Starts the resource's cache, and its catching up if this process leads. False: there was nothing to do. */
static bool begin_cache(struct controller_runtime *r, size_t index)
{
    if (resource_at(index)->seen == NULL)
        return false;
    if (!resource_is_stored(resource_at(index))) {
        if (r->leads)
            start_poll(r, index);
        return false;
    }
    const bool is_new = r->informers[index] == NULL, awaits = r->leads && r->watched[index].state == CACHE_UNUSED;
    if (is_new)
        start_informer(r, index);
    if (awaits)
        await_cache(r, index);
    return is_new || awaits;
}

static void begin_next(struct timer *t)
{
    struct controller_runtime *r = container_of(t, struct controller_runtime, begin);
    bool began = begin_cache(r, resource_index("pods")); /* first, because their list is the longest */
    while (!began && r->begun < resource_cache_count())
        began = begin_cache(r, r->begun++);
    if (began)
        loop_timer_start(&r->env->loop, &r->begin, BEGIN_MS);
    else if (r->leads)
        begin_extra(r);
}

static void runtime_free(struct deferred *d)
{
    struct controller_runtime *r = container_of(d, struct controller_runtime, closed_turn);
    for (size_t i = 0; i < ARRAY_LEN(controllers_table); i++) {
        MAP_RELEASE_WITH(&r->runners[i].failures, mem_free);
        workqueue_free(r->runners[i].queue);
    }
    executor_free(r->executor);
    timeline_release(&r->timeline);
    dependents_release(&r->dependents);
    removed_kinds_release(&r->removed);
    map_release(&r->orphaning);
    recent_release(&r->recent);
    if (r->leads)
        resource_discovery_free(r->discovery);
    closing_free(r->close, r);
}

/* Discovered resources are listed only now, so they need no catching up. */
static void begin_term(struct controller_runtime *r, uint64_t version)
{
    ASSERT(!r->leads);
    r->leads = true;
    r->term_version = version;
    r->timeline.term_us = (int64_t)clock_monotonic_ms(&r->env->clock) * 1000;
    const struct resource_discovery_hooks hooks = {
        .added = resource_added, .removed = resource_removed, .covered = namespace_covered, .arg = r};
    r->discovery = resource_discovery_new(r->env, r->client, &hooks);
    r->view.resources = &resource_discovery_rows(r->discovery)->resources; /* also of groups whose server is away */
    r->metadata_stream = metadata_stream_new(r->client);
    r->informers_open += 2;
    r->begun = 0;
    loop_timer_start(&r->env->loop, &r->begin, 0);
}

void controller_runtime_promote(struct controller_runtime *r, uint64_t version)
{
    begin_term(r, version);
    loop_timer_start(&r->env->loop, &r->resync, FIRST_LOOK_MS);
}

void controller_runtime_pause(struct controller_runtime *r, bool is_paused)
{
    r->is_paused = is_paused;
    r->timeline.term_us = (int64_t)clock_monotonic_ms(&r->env->clock) * 1000; /* nodes could not write either */
    for (size_t i = 0; i < ARRAY_LEN(controllers_table); i++)
        update_pause(&r->runners[i]);
}

struct controller_runtime *controller_runtime_new(struct env *env, const struct controller_runtime_options *o)
{
    ASSERT(resource_cache_count() <= RESOURCES_MAX);
    struct controller_runtime *r = NEW(struct controller_runtime);
    r->env = env;
    r->client = o->client;
    r->view = (struct view){.cache = view_cache, .version = view_version, .owning = view_owning, .lags_behind = view_lags_behind, .root_ca = o->root_ca, .signer = o->signer, .pool = o->pool, .pod_networks = o->pod_networks, .finished_pods = o->finished_pods, .impl = r};
    r->view.first_version = view_first_version;
    r->view.node_grace_ms = o->node_grace_ms;
    r->view.node_startup_grace_ms = o->node_startup_grace_ms;
    r->timeline.clock = o->clock;
    r->jumps = o->clock.jumps;
    r->view.timeline = &r->timeline;
    r->view.removed = &r->removed;
    r->executor = executor_new(env, o->client, r->informers, &r->timeline.clock);
    timer_init(&r->tick, tick);
    loop_timer_start(&env->loop, &r->tick, 0);
    timer_init(&r->resync, resync);
    timer_init(&r->early_round, begin_early_round);
    timer_init(&r->extras_look, look_for_extras);
    deferred_init(&r->closed_turn, runtime_free);
    for (size_t i = 0; i < ARRAY_LEN(controllers_table); i++) {
        struct runner *runner = &r->runners[i];
        *runner = (struct runner){.runtime = r, .controller = controllers_table[i], .resource = SIZE_MAX};
        runner->queue = workqueue_new(env, JOBS_MAX, work, runner);
        workqueue_share(runner->queue);
        workqueue_pause(runner->queue, true);
        deferred_init(&runner->look, look_at_all);
    }
    for (size_t i = 0; i < resource_cache_count(); i++) {
        r->watched[i].runtime = r;
        r->watched[i].index = i;
        r->watched[i].resource = resource_at(i);
        for (size_t n = 0; resource_at(i)->seen != NULL && n < ARRAY_LEN(controllers_table); n++)
            find_interests(&r->runners[n], &r->watched[i]);
    }
    timer_init(&r->begin, begin_next);
    loop_timer_start(&env->loop, &r->begin, 0);
    loop_timer_start(&env->loop, &r->resync, RESYNC_MS);
    r->postpones = o->stands_by;
    if (!o->stands_by)
        begin_term(r, 0); /* its lists are newer than the term */
    return r;
}

void controller_runtime_trust(struct controller_runtime *r, struct slice root_ca)
{
    r->view.root_ca = root_ca;
    loop_timer_start(&r->env->loop, &r->resync, 0);
}

/* Every controller has seen all objects, and has no key that is due. */
static bool is_idle(const struct controller_runtime *r)
{
    for (const struct runner *runner = r->runners; runner < r->runners + ARRAY_LEN(controllers_table); runner++) {
        const struct workqueue_stats *queue = workqueue_stats(runner->queue);
        if (!runner->started || !list_empty(&runner->look.link) || queue->depth > 0 || queue->active > 0)
            return false;
    }
    return !r->postpones && !is_discovering(r);
}

void controller_runtime_metrics(const struct controller_runtime *r, struct buf *out)
{
    struct named_queue queues[ARRAY_LEN(controllers_table)];
    for (size_t i = 0; i < ARRAY_LEN(queues); i++)
        queues[i] = (struct named_queue){r->runners[i].controller->name, workqueue_stats(r->runners[i].queue)};
    workqueue_metrics(queues, ARRAY_LEN(queues), clock_monotonic_ns(&r->env->clock), out);
    buf_printf(out, "# TYPE controllers_cached_objects gauge\ncontrollers_cached_objects %zu\n", cached_objects(r));
    buf_printf(out, "# TYPE controllers_idle gauge\ncontrollers_idle %d\n", is_idle(r));
    executor_metrics(r->executor, out);
}

void controller_runtime_close(struct controller_runtime *r, void (*closed)(void *arg), void *arg)
{
    closing_begin(&r->close, closed, arg);
    loop_timer_stop(&r->env->loop, &r->resync);
    loop_timer_stop(&r->env->loop, &r->early_round);
    loop_timer_stop(&r->env->loop, &r->begin);
    loop_timer_stop(&r->env->loop, &r->tick);
    loop_timer_stop(&r->env->loop, &r->extras_look);
    for (size_t i = 0; i < ARRAY_LEN(controllers_table); i++) {
        workqueue_pause(r->runners[i].queue, true);
        loop_undefer(&r->env->loop, &r->runners[i].look);
    }
    executor_stop(r->executor);
    if (r->leads) {
        for (size_t i = 0; i < resource_discovery_rows(r->discovery)->count; i++)
            resource_removed(r, resource_discovery_rows(r->discovery)->list[i]);
        resource_discovery_close(r->discovery, part_closed, r);
        metadata_stream_close(r->metadata_stream, part_closed, r);
    }
    for (size_t i = 0; i < resource_cache_count(); i++) {
        if (r->informers[i] != NULL)
            informer_close(r->informers[i], part_closed, r);
        if (r->polls[i] != NULL)
            poll_close(r->polls[i], part_closed, r);
    }
    end_if_closed(r);
}
