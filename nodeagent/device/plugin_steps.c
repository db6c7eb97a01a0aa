/* The steps of a task that involve device plugins; devices.c runs them.
 *
 *   devices_prepare   for each resource and container: choose ─▶ GetPreferredAllocation ─▶ Allocate ─▶ record
 *   devices_edit      for each assignment: PreStartContainer; then the edits, and those of CDI devices
 *
 * A pod that is prepared again, as after a reboot, keeps its devices. Allocate is repeated, because what it has set up
 * on the host may be gone. */
#include "common/base.h"

#include "common/kube/fields.h"
#include "nodeagent/device/devices_parts.h"

#define ALLOCATE_TIMEOUT_MS 120000
#define PRE_START_TIMEOUT_MS 30000

static const char *resource_of(const struct device_task *t) { return device_text(t->item, "resource"); }
static const struct json *assignments_of(const struct device_task *t)
{
    return json_get(device_task_record(t), "assignments");
}
static const struct pod_container *container_of_item(const struct device_task *t)
{
    return &t->pod->containers[json_int_at(t->item, "index", 0)];
}

static const struct device_plugin *plugin_of(const struct device_task *t)
{
    return device_plugins_find(t->devices->plugins, slice_str(resource_of(t)));
}

static int presence_check(struct device_task *t)
{
    const struct device_plugin *plugin = plugin_of(t);
    if (plugin == NULL || plugin->presence == DEVICE_PLUGIN_EXPIRED)
        return err_set(&t->why, ERR_INVALID, "no healthy devices present; cannot allocate unhealthy devices %s",
                       resource_of(t));
    if (plugin->presence == DEVICE_PLUGIN_AWAITED)
        return err_set(&t->why, ERR_UNAVAILABLE, "the device plugin for %s is not connected", resource_of(t));
    return 0;
}

/* --- allocation --- */

static device_step_fn allocate_next;

/* A plugin that has exited during the call may return. One that refuses or hangs fails the pod. */
static void call_failed(struct device_task *t)
{
    const bool has_exited =
        t->query.call.code == GRPC_STATUS_NONE && t->status != ERR_TIMEOUT && t->status != ERR_TOO_LARGE;
    device_task_finish(t, has_exited ? ERR_UNAVAILABLE : ERR_INVALID);
}

static struct json *for_one_container(struct json_doc *d, struct json *one)
{
    struct json *request = json_new_object(d);
    json_append(json_ensure_array(d, request, "containers"), one);
    return request;
}

static int assignment_record(struct device_task *t, const struct json *response)
{
    struct json *list = assignments_of(t) == NULL ? json_new_array(t->doc) : json_copy(t->doc, assignments_of(t));
    struct json *one = device_assignment_find(list, container_of_item(t)->name, resource_of(t));
    if (one == NULL) {
        one = json_new_object(t->doc);
        json_append(list, one);
    }
    json_set_str(t->doc, one, "container", container_of_item(t)->name);
    json_set_str(t->doc, one, "resource", resource_of(t));
    json_set(t->doc, one, "ids", json_copy(t->doc, t->choice.chosen));
    json_set_bool(t->doc, one, "preStart", plugin_of(t)->wants_pre_start);
    json_set(t->doc, one, "response", json_copy(t->doc, response));
    return device_records_set(&t->devices->records, t->pod->uid, "assignments", list, &t->why);
}

static void on_allocated(struct device_task *t)
{
    const struct json *response = json_element(json_get(t->response, "containers"), 0);
    if (t->status < 0)
        call_failed(t);
    else if (device_allocation_check(response, &t->why) < 0)
        device_task_finish(t, ERR_INVALID);
    else if (assignment_record(t, response) < 0)
        device_task_finish(t, ERR_UNAVAILABLE);
    else
        allocate_next(t);
}

static void allocate(struct device_task *t)
{
    struct json *one = json_new_object(t->doc);
    const int rv = presence_check(t);
    json_set(t->doc, one, "ids", json_copy(t->doc, t->choice.chosen));
    if (rv < 0)
        device_task_finish(t, rv);
    else
        device_task_query(t, plugin_of(t)->socket, &device_allocate, for_one_container(t->doc, one),
                          ALLOCATE_TIMEOUT_MS, on_allocated);
}

static void on_preferred(struct device_task *t)
{
    if (t->status < 0) {
        (void)err_wrap(&t->why, t->status, "device plugin GetPreferredAllocation rpc failed with err");
        call_failed(t);
        return;
    }
    device_choice_finish(&t->choice, t->doc, json_get(json_element(json_get(t->response, "containers"), 0), "ids"));
    allocate(t);
}

static void preference_ask(struct device_task *t)
{
    struct json *one = json_new_object(t->doc), *all = json_copy(t->doc, t->choice.available);
    for (struct json_iterator at = json_iterate(t->choice.chosen); json_next(&at);)
        json_append(all, json_copy(t->doc, at.value));
    json_set(t->doc, one, "available", all);
    json_set(t->doc, one, "must_include", json_copy(t->doc, t->choice.chosen));
    json_set_int(t->doc, one, "size", (int64_t)t->choice.count);
    device_task_query(t, plugin_of(t)->socket, &device_preference, for_one_container(t->doc, one), ALLOCATE_TIMEOUT_MS,
                      on_preferred);
}

/* `with_leaving` false: as if terminating pods had released their devices. */
static int choice_begin(struct device_task *t, bool with_leaving)
{
    const struct devices *d = t->devices;
    const struct json *record;
    const char *uid;
    SCOPED(map_release) struct map taken = {0};
    for (size_t i = 0; (record = device_records_next(&d->records, &i, &uid)) != NULL;) {
        if (!with_leaving && d->o.is_leaving(d->o.arg, uid))
            continue;
        for (struct json_iterator one = json_iterate(json_get(record, "assignments")); json_next(&one);) {
            const bool counts = slice_is(json_string_at(one.value, "resource"), resource_of(t));
            for (struct json_iterator id = json_iterate(json_get(one.value, "ids")); counts && json_next(&id);)
                (void)map_put(&taken, json_string(id.value), id.value);
        }
    }
    t->choice.count = (size_t)device_count_wanted(container_of_item(t), slice_str(resource_of(t)));
    return device_choice_begin(&t->choice, t->doc, resource_of(t), plugin_of(t)->healthy, &taken,
                               device_reusable(t->doc, container_of_item(t), resource_of(t), assignments_of(t)),
                               &t->why);
}

static int choice_keep(struct device_task *t, const struct json *ids)
{
    t->choice = (struct device_choice){.count = json_size(ids), .chosen = json_copy(t->doc, ids)};
    for (struct json_iterator at = json_iterate(ids); json_next(&at);)
        if (!device_is_healthy(map_get(&plugin_of(t)->devices, json_string(at.value))))
            return err_set(&t->why, ERR_INVALID,
                           "previously allocated devices are no longer healthy; cannot allocate unhealthy devices %s",
                           resource_of(t));
    return 0;
}

static void choose(struct device_task *t)
{
    const struct json *ids =
        json_get(device_assignment_find(assignments_of(t), container_of_item(t)->name, resource_of(t)), "ids");
    int rv = presence_check(t);
    if (rv == 0 && ids != NULL)
        rv = choice_keep(t, ids);
    else if (rv == 0 && (rv = choice_begin(t, true)) < 0 && choice_begin(t, false) == 0)
        rv = err_set(&t->why, ERR_UNAVAILABLE, "terminating pods still have the devices of %s", resource_of(t));
    if (rv < 0) {
        device_task_finish(t, rv);
    } else if (json_size(t->choice.chosen) < t->choice.count && plugin_of(t)->has_preference) {
        preference_ask(t);
    } else {
        device_choice_finish(&t->choice, t->doc, NULL);
        allocate(t);
    }
}

static void allocate_next(struct device_task *t)
{
    if (device_task_take(t)) {
        device_task_lock(t, resource_of(t), choose);
        return;
    }
    device_task_unlock(t);
    claim_steps_prepare(t);
}

static void work_add(struct device_task *t, const char *resource)
{
    if (json_find(t->work, "resource", slice_str(resource)) != NULL)
        return;
    for (size_t i = 0; i < t->pod->own_count; i++) {
        if (device_count_wanted(&t->pod->containers[i], slice_str(resource)) == 0)
            continue;
        struct json *item = json_new_object(t->doc);
        json_set_str(t->doc, item, "resource", resource);
        json_set_int(t->doc, item, "index", (int64_t)i);
        json_append(t->work, item);
    }
}

void plugin_steps_allocate(struct device_task *t)
{
    const struct device_plugin *plugin;
    t->call->reason = "WaitingForDevices";
    for (struct json_iterator at = json_iterate(assignments_of(t)); json_next(&at);)
        work_add(t, device_text(at.value, "resource"));
    for (size_t i = 0; (plugin = device_plugins_next(t->devices->plugins, &i)) != NULL;)
        work_add(t, plugin->resource);
    allocate_next(t);
}

void plugin_steps_release(struct device_task *t)
{
    t->call->reason = "FailedReleaseDevices";
    if (device_records_set(&t->devices->records, t->pod->uid, "assignments", NULL, &t->why) < 0) {
        device_task_finish(t, ERR_UNAVAILABLE);
        return;
    }
    claim_steps_release(t);
}

/* --- the start of a container --- */

static void edits_deliver(struct device_task *t)
{
    t->call->doc = json_doc_new();
    t->call->edits = json_copy(t->call->doc, t->item);
    device_task_finish(t, 0);
}

static void on_resolved(struct device_task *t)
{
    if (t->status < 0) {
        (void)err_wrap(&t->why, t->status, "CDI device injection failed");
        device_task_finish(t, ERR_UNAVAILABLE);
        return;
    }
    (void)json_remove(t->item, "cdi_devices");
    json_set(t->doc, t->item, "cdi", json_copy(t->doc, t->response));
    edits_deliver(t);
}

static void edits_build(struct device_task *t)
{
    if (device_edits_build(t->doc, &t->pod->containers[t->call->index], device_task_record(t), &t->item, &t->why) < 0) {
        device_task_finish(t, ERR_INVALID);
        return;
    }
    const struct json *names = json_get(t->item, "cdi_devices");
    if (names == NULL || t->call->runtime_has_cdi) {
        edits_deliver(t);
        return;
    }
    const char **argv = json_doc_alloc(t->doc, (json_size(names) + 3) * sizeof *argv);
    argv[0] = t->devices->o.self;
    argv[1] = "cdi";
    for (struct json_iterator at = json_iterate(names); json_next(&at);)
        argv[1 + at.position] = json_string(at.value).data;
    device_task_run(t, argv, on_resolved);
}

static void pre_start_next(struct device_task *t)
{
    if (t->status < 0) {
        (void)err_wrap(&t->why, t->status, "device plugin PreStartContainer rpc failed with err");
        device_task_finish(t, ERR_INVALID);
    } else if (!device_task_take(t)) {
        edits_build(t);
    } else if (presence_check(t) < 0) {
        device_task_finish(t, ERR_INVALID);
    } else { /* the request takes the assignment's "ids" */
        device_task_query(t, plugin_of(t)->socket, &device_pre_start, t->item, PRE_START_TIMEOUT_MS, pre_start_next);
    }
}

void plugin_steps_edit(struct device_task *t)
{
    for (struct json_iterator at = json_iterate(assignments_of(t)); json_next(&at);)
        if (slice_is(json_string_at(at.value, "container"), t->pod->containers[t->call->index].name) &&
            json_bool_at(at.value, "preStart", false))
            json_append(t->work, json_copy(t->doc, at.value));
    pre_start_next(t);
}
