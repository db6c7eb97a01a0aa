/* storage-version-migrator: rewrites the objects of the resource that a StorageVersionMigration names.
 *
 *   waiting ──it is its resource's oldest──▶ Running ──▶ with a resourceVersion ──rewrite.h──▶ Succeeded or Failed */
#include "common/base.h"

#include "common/env/clock.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/rewrite.h"
#include "controllers/framework/shared.h"

#define RELOAD_MS 4000     /* API servers load a key within three seconds, and a timestamp may have lost one */
#define DISCOVERY_MS 60000 /* for a resource to appear, as in Kubernetes */
#define DISCOVERY_LOOK_MS 2000

static void all_keys(const struct view *v, UNUSED struct object *o, controller_add_fn *add, void *arg)
{
    view_each(v, MIGRATIONS, controller_add_key, &(struct controller_adder){add, arg});
}

static const struct controller_watch watches[] = {{.resource = MIGRATIONS, .keys = all_keys}, {0}};

static bool holds(const struct json *migration, const char *type)
{
    return slice_is(json_string_at(condition_find(json_get(migration, "status"), type), "status"), "True");
}

static bool is_over(const struct json *migration)
{
    return holds(migration, "Succeeded") || holds(migration, "Failed");
}

struct queue {
    struct json_doc *d;
    const struct json *own;
    bool waits;
};

static void see_other(void *arg, struct object *o)
{
    struct queue *q = arg;
    const struct json *other = object_tree(o, q->d);
    if (is_over(other) || !json_equal(json_get(other, "spec"), json_get(q->own, "spec")))
        return;

    const int age = slice_compare(json_string_at(other, "metadata.creationTimestamp"),
                                  json_string_at(q->own, "metadata.creationTimestamp"));
    q->waits |= holds(other, "Running") || age < 0 ||
                (age == 0 && slice_compare(o->name, json_string_at(q->own, "metadata.name")) < 0);
}

static void set_running(const struct view *v, struct json_doc *d, struct json *status, const char *message)
{
    (void)condition_set(d, status, "Running", "True", "MigrationRunning", message, v->wall_us); /* it is in `status` */
}

static void set_stopped(const struct view *v, struct json_doc *d, struct json *status)
{
    (void)condition_set(d, status, "Running", "False", "MigrationCompleted", "Migration completed", v->wall_us);
}

static void set_failed(const struct view *v, struct json_doc *d, struct json *status, const char *message)
{
    set_stopped(v, d, status);
    (void)condition_set(d, status, "Failed", "True", "StorageVersionMigrationFailed", message, v->wall_us);
}

/* The object may change while the rewrite runs, but it must stay the same one. */
static void patch_status(struct plan *plan, const struct object *o, struct json *status)
{
    plan_patch_status(plan, MIGRATIONS, o, status);
    json_set_str(plan->doc, json_ensure_object(plan->doc, plan->actions[plan->count - 1].body, "metadata"), "uid",
                 o->uid);
    plan_waits(plan);
}

static void plan_run(const struct view *v, struct plan *plan, const struct object *o, const struct resource *r,
                     int64_t running_ms)
{
    struct json *done = json_new_object(plan->doc);
    plan_rewrite(plan, MIGRATIONS, rewrite_new(&plan->arena, r, o, v->wall_us - running_ms * 1000));
    set_stopped(v, plan->doc, done);
    (void)condition_set(plan->doc, done, "Succeeded", "True", "StorageVersionMigrationSucceeded", "Migration completed",
                        v->wall_us); /* it is in `done` */
    patch_status(plan, o, done);
}

static int64_t running_ms(const struct view *v, const struct object *o, const struct json *status)
{
    int64_t since = v->wall_us;
    (void)time_parse(json_string_at(condition_find(status, "Running"), "lastTransitionTime"), &since); /* it is valid */
    return (v->wall_us - view_since_us(v, o, since)) / 1000;
}

static const struct resource *resource_of(const struct view *v, const struct json *migration)
{
    const struct slice group = json_string_at(migration, "spec.resource.group");
    SCOPED_TEXT char *name = mem_printf("%.*s%s%.*s", SLICE_ARGS(json_string_at(migration, "spec.resource.resource")),
                                        group.size > 0 ? "." : "", SLICE_ARGS(group));
    const struct resource *r =
        resources_find(v->resources, strcmp(name, "events.events.k8s.io") == 0 ? "events" : name);
    return r != NULL && resource_is_stored(r) ? r : NULL;
}

/* Changes `status`, or plans the rewrite. */
static void advance(const struct view *v, struct plan *plan, const struct object *o, const struct json *migration,
                    struct json *status)
{
    const struct resource *r = resource_of(v, migration);
    const int64_t ms = running_ms(v, o, status);
    const char *failure = arena_strdup(&plan->arena, slice_trim(v->failures));
    if (ms < RELOAD_MS) {
        plan->again_ms = (uint64_t)(RELOAD_MS - ms);
    } else if (r == NULL && (ms < DISCOVERY_MS || v->resources_state != RESOURCES_CURRENT)) {
        plan->again_ms = DISCOVERY_LOOK_MS;
    } else if (r == NULL) {
        set_failed(v, plan->doc, status, "resource does not exist in discovery");
    } else if (json_string_at(status, "resourceVersion").size == 0) {
        json_set_str(plan->doc, status, "resourceVersion", o->resource_version);
    } else if (strstr(failure, REWRITE_REFUSED) != NULL) {
        set_failed(v, plan->doc, status, failure);
    } else {
        if (failure[0] != '\0')
            set_running(v, plan->doc, status, failure);
        plan_status(plan, MIGRATIONS, migration, status);
        plan_run(v, plan, o, r, ms);
    }
}

static void reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, MIGRATIONS, key);
    if (o == NULL)
        return;
    const struct json *migration = object_tree(o, plan->doc), *old = json_get(migration, "status");
    struct json *status = old == NULL ? json_new_object(plan->doc) : json_copy(plan->doc, old);
    struct queue q = {.d = plan->doc, .own = migration};

    if (is_over(migration) && holds(migration, "Running")) {
        set_stopped(v, plan->doc, status);
    } else if (holds(migration, "Running")) {
        advance(v, plan, o, migration, status);
    } else if (!is_over(migration)) {
        view_each(v, MIGRATIONS, see_other, &q);
        if (!q.waits)
            set_running(v, plan->doc, status, "The migration is running");
    }

    if (plan->count == 0 && !q.waits)
        plan_status(plan, MIGRATIONS, migration, status);
}

const struct controller controller_storage_migration = {
    .name = "storage-version-migrator",
    .watches = watches,
    .reconcile = reconcile,
};
