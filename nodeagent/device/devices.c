/* The life cycle of the devices and of their tasks; see devices.h. Tasks that use the same resource or claim take
 * turns. A task holds one lock at a time, so a plugin that hangs delays only the pods that need it. */
#include "common/base.h"
#include "nodeagent/device/devices.h"

#include "nodeagent/device/devices_parts.h"
#include "nodeagent/host/host.h"

#define NOTICE_INTERVAL_MS 250
#define HELPER_TIMEOUT_MS 60000

/* --- tasks --- */

void device_task_then(struct device_task *t, device_step_fn *next)
{
    t->next = next;
    t->waits_for = DEVICE_RUNS;
    loop_defer(&t->devices->o.env->loop, &t->deferred);
}

/* The first other task with that key that is waiting for it, or that holds it. */
static struct device_task *rival_find(struct device_task *t, const char *key, bool waiting)
{
    LIST_FOR_EACH(link, &t->devices->tasks)
    {
        struct device_task *other = container_of(link, struct device_task, link);
        if (other != t && other->lock != NULL && strcmp(other->lock, key) == 0 &&
            (other->waits_for == DEVICE_FOR_LOCK) == waiting)
            return other;
    }
    return NULL;
}

void device_task_unlock(struct device_task *t)
{
    struct device_task *waiting = t->lock == NULL ? NULL : rival_find(t, t->lock, true);
    t->lock = NULL;
    if (waiting != NULL)
        device_task_then(waiting, waiting->next);
}

void device_task_lock(struct device_task *t, const char *key, device_step_fn *next)
{
    if (t->lock != NULL && strcmp(t->lock, key) != 0)
        device_task_unlock(t);
    t->lock = key;
    t->next = next;
    if (rival_find(t, key, false) == NULL)
        device_task_then(t, next);
    else
        t->waits_for = DEVICE_FOR_LOCK;
}

void device_task_finish(struct device_task *t, int status)
{
    struct devices_call *call = t->call;
    const struct err why = t->why;
    device_task_unlock(t);
    list_remove(&t->link);
    json_doc_free(t->doc);
    mem_free(t);
    call->impl = NULL;
    call->done(call, status, status == 0 ? NULL : &why);
}

static void on_deferred(struct deferred *d)
{
    struct device_task *t = container_of(d, struct device_task, deferred);
    if (t->canceled)
        device_task_finish(t, err_set(&t->why, ERR_CANCELED, "the operation was canceled"));
    else
        t->next(t);
}

static void responded(struct device_task *t, int status, const struct err *why, const struct json *response)
{
    t->status = status;
    t->response = response;
    if (status < 0 && why != &t->why)
        t->why = *why;
    device_task_then(t, t->next);
}

static void json_responded(struct device_task *t, struct slice text)
{
    struct json *tree = NULL;
    const int rv = json_parse(t->doc, text, &tree, &t->why);
    responded(t, rv, &t->why, tree);
}

static void on_queried(struct grpc_query *q, int status, const struct err *why)
{
    struct device_task *t = q->data;
    responded(t, status, why, json_copy(t->doc, q->response));
}

void device_task_query(struct device_task *t, const char *socket, const struct grpc_method *method,
                       const struct json *request, unsigned timeout_ms, device_step_fn *next)
{
    t->next = next;
    t->waits_for = DEVICE_FOR_PLUGIN;
    t->query = (struct grpc_query){.done = on_queried, .data = t};
    grpc_query_start(t->devices->o.env, &t->query, socket, method, request, timeout_ms);
}

static void on_got(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    if (status < 0)
        responded(call->data, status, why, NULL);
    else
        json_responded(call->data, body);
}

void device_task_get(struct device_task *t, const char *path, device_step_fn *next)
{
    t->next = next;
    t->waits_for = DEVICE_FOR_API;
    t->kube = (struct kube_call){.done = on_got, .data = t};
    kube_get(t->devices->o.client, &t->kube, path);
}

static void on_ran(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct device_task *t = run->data;
    if (status < 0)
        responded(t, status, &run->err, NULL);
    else if (exit->code != 0 || exit->signal != 0)
        responded(t, err_set(&t->why, ERR_UNAVAILABLE, "%s", run->errors.size > 0 ? run->errors.data : "timed out"),
                  &t->why, NULL);
    else
        json_responded(t, buf_slice(&run->output));
    buf_release(&run->output);
    buf_release(&run->errors);
}

void device_task_run(struct device_task *t, const char *const *argv, device_step_fn *next)
{
    t->next = next;
    t->waits_for = DEVICE_FOR_HELPER;
    t->run = (struct proc_run){
        .argv = argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = HELPER_TIMEOUT_MS, .done = on_ran, .data = t};
    proc_run(&t->devices->o.env->proc, &t->run);
}

bool device_task_take(struct device_task *t)
{
    t->item = json_copy(t->doc, json_element(t->work, 0));
    t->driver = 0;
    if (t->item != NULL)
        json_remove_element(t->work, 0);
    return t->item != NULL;
}

const struct json *device_task_record(const struct device_task *t)
{
    return device_records_get(&t->devices->records, t->pod->uid);
}

static void task_start(struct devices *d, struct devices_call *c, device_step_fn *first)
{
    struct device_task *t = NEW(struct device_task);
    *t = (struct device_task){.devices = d, .call = c, .pod = c->pod, .doc = json_doc_new()};
    t->work = json_new_array(t->doc);
    c->impl = t;
    list_push_back(&d->tasks, &t->link);
    deferred_init(&t->deferred, on_deferred);
    device_task_then(t, first);
}

void devices_prepare(struct devices *d, struct devices_call *c) { task_start(d, c, plugin_steps_allocate); }
void devices_edit(struct devices *d, struct devices_call *c) { task_start(d, c, plugin_steps_edit); }
void devices_unprepare(struct devices *d, struct devices_call *c) { task_start(d, c, plugin_steps_release); }

void devices_cancel(struct devices_call *c)
{
    struct device_task *t = c->impl;
    if (t == NULL || t->canceled)
        return;
    t->canceled = true;
    switch (t->waits_for) {
    case DEVICE_RUNS: break;
    case DEVICE_FOR_LOCK:
        t->lock = NULL;
        device_task_then(t, t->next);
        break;
    case DEVICE_FOR_API: kube_cancel(t->devices->o.client, &t->kube); break;
    case DEVICE_FOR_PLUGIN: grpc_query_cancel(&t->query); break;
    case DEVICE_FOR_HELPER: proc_run_kill(&t->devices->o.env->proc, &t->run); break;
    }
}

/* --- devices that pods hold --- */

bool devices_holds(const struct devices *d, const char *uid) { return device_records_get(&d->records, uid) != NULL; }

const char *devices_next_holder(const struct devices *d, size_t *index)
{
    const char *uid;
    return device_records_next(&d->records, index, &uid) == NULL ? NULL : uid;
}

/* --- life cycle --- */

static void on_notice(struct timer *timer)
{
    struct devices *d = container_of(timer, struct devices, notice);
    d->noticed_ms = clock_monotonic_ms(&d->o.env->clock);
    d->o.changed(d->o.arg);
}

void devices_changed(void *devices)
{
    struct devices *d = devices;
    const uint64_t since_ms = clock_monotonic_ms(&d->o.env->clock) - d->noticed_ms;
    if (!timer_armed(&d->notice) && !d->close.begun)
        loop_timer_start(&d->o.env->loop, &d->notice, NOTICE_INTERVAL_MS - MIN(since_ms, (uint64_t)NOTICE_INTERVAL_MS));
}

struct devices *devices_new(const struct devices_options *o)
{
    struct devices *d = NEW(struct devices);
    struct err err;
    d->o = *o;
    list_init(&d->tasks);
    timer_init(&d->notice, on_notice);
    device_records_init(&d->records, o->root, o->env->log);
    d->plugins = device_plugins_new(&d->o, devices_changed, d);
    d->drivers = dra_drivers_new(&d->o, devices_changed, d);
    const struct grpc_listener_options listener = {.env = o->env,
                                                   .directory = HOST_POD_RESOURCES,
                                                   .file = "kubelet.sock",
                                                   .handlers = pod_resources_handlers,
                                                   .arg = d};
    if (grpc_listener_new(&listener, &d->pod_resources, &err) < 0)
        log_warn(o->env->log, "the pod resources API is not served until the agent restarts", "why=%s", err.message);
    return d;
}

static void on_part_closed(void *arg)
{
    struct devices *d = arg;
    if (--d->open_parts > 0)
        return;
    device_records_release(&d->records);
    map_release(&d->prepared);
    closing_free(d->close, d);
}

/* The pod resources API reads both. */
static void on_listener_closed(void *arg)
{
    struct devices *d = arg;
    d->open_parts = 2;
    device_plugins_close(d->plugins, on_part_closed, d);
    dra_drivers_close(d->drivers, on_part_closed, d);
}

void devices_close(struct devices *d, void (*closed)(void *arg), void *arg)
{
    ASSERT(list_empty(&d->tasks));
    closing_begin(&d->close, closed, arg);
    loop_timer_stop(&d->o.env->loop, &d->notice);
    grpc_listener_close(d->pod_resources, on_listener_closed, d);
}
