/* Tracks the DRA drivers of this node; see dra_drivers.h. Each endpoint is asked for its stream of device health, and
 * again whenever that ends. A driver without this service responds with an error, so the call also shows whether the
 * driver is alive. */
#include "common/base.h"
#include "nodeagent/device/dra_drivers.h"

#include "common/closing.h"
#include "common/encoding/utf8.h"
#include "common/kube/client/deletion.h"
#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "nodeagent/device/device_records.h"
#include "nodeagent/device/device_rules.h"

#define NAMES_FILE "drivers"
#define DRIVERS_MAX 256
#define DRIVER_NAME_MAX 63
#define REPORTS_MAX 16384 /* devices of one driver with a known health */
#define KEY_BYTES_MAX 320 /* a pool's and a device's name */
#define MESSAGE_BYTES_MAX 1024
#define HEALTH_TIMEOUT_S 30
#define SWEEP_LEAST_MS 1000
#define WATCH_AGAIN_MS 5000
#define WIPE_AFTER_MS 30000

struct report {
    struct dra_health health;
    uint64_t until_ms;
};

struct driver {
    struct dra_drivers *all;
    char *name;
    struct list instances; /* the newest first */
    struct map reports;    /* by "POOL/DEVICE" */
    struct timer sweep, wipe;
    struct kube_call call;
    bool is_wiping;
    bool may_have_slices;
};

struct instance {
    struct dra_endpoint endpoint;
    struct driver *driver;
    struct list link; /* in no list once it is gone: it is then freed after its call */
    const struct grpc_method *watch;
    struct grpc_query query;
    struct timer timer;
    bool is_watching, is_down, has_reported;
};

struct dra_drivers {
    const struct devices_options *o;
    void (*changed)(void *arg);
    void *arg;
    struct map drivers;
    size_t calls;
    struct closing close;
};

static void check_closed(struct dra_drivers *all);

static struct instance *responding(struct driver *d)
{
    LIST_FOR_EACH(link, &d->instances)
    if (!container_of(link, struct instance, link)->is_down)
        return container_of(link, struct instance, link);
    return NULL;
}

const struct dra_endpoint *dra_drivers_find(const struct dra_drivers *all, const char *driver)
{
    struct driver *d = map_get(&all->drivers, slice_str(driver));
    const struct instance *i = d == NULL ? NULL : responding(d);
    if (i == NULL && d != NULL)
        i = LIST_FIRST(&d->instances, struct instance, link);
    return i == NULL ? NULL : &i->endpoint;
}

/* --- ResourceSlices --- */

static void names_write(const struct dra_drivers *all)
{
    struct map_entry *e;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *names = json_new_array(d);
    for (size_t i = 0; (e = map_next(&all->drivers, &i)) != NULL;)
        if (((const struct driver *)e->value)->may_have_slices)
            json_append(names, json_new_str(d, e->key));
    device_names_write(all->o->root, NAMES_FILE, names, all->o->env->log);
}

/* The delay lets a driver restart without losing its slices. */
static void wipe_plan(struct driver *d)
{
    struct loop *loop = &d->all->o->env->loop;
    if (responding(d) == NULL) {
        if (d->may_have_slices && !d->is_wiping && !timer_armed(&d->wipe))
            loop_timer_start(loop, &d->wipe, WIPE_AFTER_MS);
        return;
    }
    loop_timer_stop(loop, &d->wipe);
    if (!d->may_have_slices) {
        d->may_have_slices = true;
        names_write(d->all);
    }
}

static void on_wiped(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct driver *d = call->data;
    struct dra_drivers *all = d->all;
    (void)body;
    d->is_wiping = false;
    all->calls--;
    if (all->close.begun) {
        check_closed(all);
        return;
    }
    if (status == 0 || status == ERR_NOT_FOUND) {
        log_info(all->o->env->log, "removed the ResourceSlices of a DRA driver that has gone", "driver=%s", d->name);
        d->may_have_slices = false;
        names_write(all);
    } else {
        log_warn(all->o->env->log, "cannot remove the ResourceSlices of a DRA driver; retrying later",
                 "driver=%s why=%s", d->name, why->message);
    }
    wipe_plan(d);
}

static void on_wipe(struct timer *t)
{
    struct driver *d = container_of(t, struct driver, wipe);
    SCOPED_TEXT char *selector = mem_printf("spec.nodeName=%s,spec.driver=%s", d->all->o->node, d->name);
    SCOPED_TEXT char *path = kube_path("/apis/resource.k8s.io/v1/resourceslices?fieldSelector=%s", selector);
    d->is_wiping = true;
    d->all->calls++;
    d->call = (struct kube_call){.done = on_wiped, .data = d};
    kube_deletion_send(
        d->all->o->client, &d->call, path,
        &(struct kube_deletion){.exception = "all slices go with their driver, which publishes them again"});
}

/* --- health --- */

struct dra_health dra_drivers_health(const struct dra_drivers *all, const char *driver, const char *pool,
                                     const char *device)
{
    const struct driver *d = map_get(&all->drivers, slice_str(driver));
    SCOPED_TEXT char *key = mem_printf("%s/%s", pool, device);
    const struct report *r = d == NULL ? NULL : map_get(&d->reports, slice_str(key));
    return r == NULL ? (struct dra_health){.state = "Unknown"} : r->health;
}

static void report_free(struct report *r)
{
    if (r != NULL)
        mem_free(r->health.message);
    mem_free(r);
}

/* A report that is not renewed in time no longer counts. */
static void on_sweep(struct timer *t)
{
    struct driver *d = container_of(t, struct driver, sweep);
    struct env *env = d->all->o->env;
    const uint64_t now_ms = clock_monotonic_ms(&env->clock);
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&d->reports, &i)) != NULL;) {
        if (((const struct report *)e->value)->until_ms > now_ms)
            continue;
        report_free(map_remove(&d->reports, map_key(e)));
        d->all->changed(d->all->arg);
    }
    if (d->reports.size > 0)
        loop_timer_start(&env->loop, t, SWEEP_LEAST_MS);
}

/* The cut does not split a character. */
static char *message_of(const char *text)
{
    if (strlen(text) <= MESSAGE_BYTES_MAX)
        return *text == '\0' ? NULL : mem_strdup(text);
    return mem_printf("%.*s...", (int)utf8_cut(slice_str(text), MESSAGE_BYTES_MAX - strlen("...")), text);
}

static void report_take(struct driver *d, const char *key, const struct json *given)
{
    const int64_t state = json_int_at(given, "health", 0), timeout_s = json_int_at(given, "timeout_seconds", 0);
    struct report *r = NEW(struct report);
    r->health.state = state == 1 ? "Healthy" : state == 2 ? "Unhealthy" : "Unknown";
    r->health.message = message_of(device_text(given, "message"));
    r->until_ms = clock_monotonic_ms(&d->all->o->env->clock) +
                  (uint64_t)(timeout_s > 0 ? MIN(timeout_s, (int64_t)INT32_MAX) : HEALTH_TIMEOUT_S) * 1000;
    struct report *old = map_put(&d->reports, slice_str(key), r);
    if (old == NULL || strcmp(old->health.state, r->health.state) != 0 ||
        !slice_equal(slice_str(old->health.message), slice_str(r->health.message)))
        d->all->changed(d->all->arg);
    report_free(old);
}

static void down_set(struct instance *i, bool is_down)
{
    i->is_down = is_down;
    wipe_plan(i->driver);
}

static void on_health(struct grpc_query *q)
{
    struct instance *i = q->data;
    struct driver *d = i->driver;
    i->has_reported = true;
    down_set(i, false);
    for (struct json_iterator at = json_iterate(json_get(q->response, "devices")); json_next(&at);) {
        SCOPED_TEXT char *key =
            mem_printf("%s/%s", device_text(at.value, "device.pool_name"), device_text(at.value, "device.device_name"));
        if (strlen(key) <= KEY_BYTES_MAX &&
            (d->reports.size < REPORTS_MAX || map_get(&d->reports, slice_str(key)) != NULL))
            report_take(d, key, at.value);
    }
    if (!timer_armed(&d->sweep))
        loop_timer_start(&d->all->o->env->loop, &d->sweep, SWEEP_LEAST_MS);
}

static void instance_free(struct instance *i)
{
    mem_free(i->endpoint.socket);
    mem_free(i);
}

static void on_watch_ended(struct grpc_query *q, int status, const struct err *why)
{
    struct instance *i = q->data;
    struct dra_drivers *all = i->driver->all;
    (void)why; /* many drivers do not report health */
    all->calls--;
    i->is_watching = false;
    if (i->has_reported) {
        MAP_RELEASE_WITH(&i->driver->reports, report_free);
        all->changed(all->arg);
    }
    i->has_reported = false;
    if (list_empty(&i->link)) {
        instance_free(i);
        check_closed(all);
        return;
    }
    down_set(i, q->call.code == GRPC_STATUS_NONE && status != ERR_TOO_LARGE && status != ERR_BAD_REQUEST);
    loop_timer_start(&all->o->env->loop, &i->timer, WATCH_AGAIN_MS);
}

/* A stream that is still open when the timer fires has reached the driver. */
static void on_timer(struct timer *t)
{
    struct instance *i = container_of(t, struct instance, timer);
    struct env *env = i->driver->all->o->env;
    if (i->is_watching) {
        down_set(i, false);
        return;
    }
    i->is_watching = true;
    i->driver->all->calls++;
    i->query = (struct grpc_query){.on_message = on_health, .done = on_watch_ended, .data = i};
    grpc_query_start(env, &i->query, i->endpoint.socket, i->watch, NULL, 0);
    loop_timer_start(&env->loop, t, WATCH_AGAIN_MS);
}

/* --- registration --- */

/* NULL: there are too many, or the name could alter a field selector. */
static struct driver *driver_ensure(struct dra_drivers *all, const char *name)
{
    struct driver *d = map_get(&all->drivers, slice_str(name));
    const size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-");
    if (d != NULL || all->drivers.size == DRIVERS_MAX || size == 0 || size > DRIVER_NAME_MAX || name[size] != '\0')
        return d;
    d = NEW(struct driver);
    *d = (struct driver){.all = all, .name = mem_strdup(name)};
    list_init(&d->instances);
    timer_init(&d->sweep, on_sweep);
    timer_init(&d->wipe, on_wipe);
    (void)map_put(&all->drivers, slice_str(name), d);
    return d;
}

static void on_found(void *arg, struct plugin *p, const struct json *versions)
{
    struct dra_drivers *all = arg;
    const struct dra_service *service = NULL;
    for (size_t k = 0; k < ARRAY_LEN(dra_services) && service == NULL; k++)
        if (json_has(versions, dra_services[k].name))
            service = &dra_services[k];
    struct driver *d = service == NULL ? NULL : driver_ensure(all, p->name);
    if (d == NULL) {
        plugin_decide(p, service == NULL ? "the driver supports neither v1.DRAPlugin nor v1beta1.DRAPlugin"
                                         : "the name is not a valid DRA driver name, or the node has too many drivers");
        return;
    }
    struct instance *i = NEW(struct instance);
    *i = (struct instance){.endpoint = {mem_strdup(p->endpoint), service}, .driver = d};
    i->watch = json_has(versions, "v1.DRAResourceHealth") ? &dra_watch_health : &dra_watch_health_alpha;
    p->data = i;
    list_push_front(&d->instances, &i->link);
    timer_init(&i->timer, on_timer);
    on_timer(&i->timer);
    wipe_plan(d);
    plugin_decide(p, NULL);
    all->changed(all->arg);
}

static void instance_drop(struct instance *i)
{
    list_remove(&i->link);
    loop_timer_stop(&i->driver->all->o->env->loop, &i->timer);
    if (i->is_watching)
        grpc_query_cancel(&i->query);
    else
        instance_free(i);
}

static void on_lost(void *arg, struct plugin *p)
{
    struct driver *d = ((struct instance *)p->data)->driver;
    (void)arg;
    instance_drop(p->data);
    wipe_plan(d);
}

/* --- life cycle --- */

struct dra_drivers *dra_drivers_new(const struct devices_options *o, void (*changed)(void *arg), void *arg)
{
    struct dra_drivers *all = NEW(struct dra_drivers);
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    *all = (struct dra_drivers){.o = o, .changed = changed, .arg = arg};
    for (struct json_iterator at = json_iterate(device_names_read(o->root, NAMES_FILE, doc)); json_next(&at);) {
        struct driver *d = json_type(at.value) == JSON_STRING ? driver_ensure(all, json_string(at.value).data) : NULL;
        if (d == NULL)
            continue;
        d->may_have_slices = true; /* it may have gone while no agent ran */
        wipe_plan(d);
    }
    plugin_registry_add(o->registry,
                        &(struct plugin_type){.name = "DRAPlugin", .found = on_found, .lost = on_lost, .arg = all});
    return all;
}

static void driver_free(struct driver *d)
{
    MAP_RELEASE_WITH(&d->reports, report_free);
    mem_free(d->name);
    mem_free(d);
}

static void check_closed(struct dra_drivers *all)
{
    if (!all->close.begun || all->calls > 0)
        return;
    MAP_RELEASE_WITH(&all->drivers, driver_free);
    closing_free(all->close, all);
}

void dra_drivers_close(struct dra_drivers *all, void (*closed)(void *arg), void *arg)
{
    struct map_entry *e;
    closing_begin(&all->close, closed, arg);
    for (size_t i = 0; (e = map_next(&all->drivers, &i)) != NULL;) {
        struct driver *d = e->value;
        loop_timer_stop(&all->o->env->loop, &d->sweep);
        loop_timer_stop(&all->o->env->loop, &d->wipe);
        if (d->is_wiping)
            kube_cancel(all->o->client, &d->call);
        LIST_FOR_EACH(link, &d->instances)
        instance_drop(container_of(link, struct instance, link));
    }
    check_closed(all);
}
