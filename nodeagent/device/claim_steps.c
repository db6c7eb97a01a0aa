/* The steps of a task that involve ResourceClaims; devices.c runs them, for one claim at a time.
 *
 *   devices_prepare   get and check ─▶ record ─▶ NodePrepareResources of each driver ─▶ record its devices
 *   devices_unprepare   for the last pod, NodeUnprepareResources of each driver ─▶ remove it from the record
 *
 * Both calls are idempotent, so after a failure or a restart they are repeated. */
#include "common/base.h"

#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "nodeagent/device/devices_parts.h"

#define CALL_TIMEOUT_MS 45000

static struct slice uid_of(const struct device_task *t) { return json_string_at(t->item, "uid"); }

static const char *driver_of(const struct device_task *t) /* NULL: all have been called */
{
    return json_string(json_element(json_get(t->item, "drivers"), t->driver)).data;
}

/* The current claim in the record of another pod, if `member` of it is set. */
static const struct json *shared_claim(const struct device_task *t, const char *member)
{
    const struct json *record;
    const char *pod;
    for (size_t i = 0; (record = device_records_next(&t->devices->records, &i, &pod)) != NULL;) {
        const struct json *claim = json_find(json_get(record, "claims"), "uid", uid_of(t));
        if (json_get(claim, member) != NULL && strcmp(pod, t->pod->uid) != 0)
            return claim;
    }
    return NULL;
}

/* Replaces the current claim in the pod's record, or removes it. */
static int claim_record(struct device_task *t, bool holds)
{
    const struct json *old = json_get(device_task_record(t), "claims");
    struct json *list = old == NULL ? json_new_array(t->doc) : json_copy(t->doc, old);
    (void)json_remove_all(list, "uid", uid_of(t));
    if (holds)
        json_append(list, json_copy(t->doc, t->item));
    return device_records_set(&t->devices->records, t->pod->uid, "claims", list, &t->why);
}

static int driver_check(struct device_task *t, const char *driver)
{
    return dra_drivers_find(t->devices->drivers, driver) != NULL
               ? 0
               : err_set(&t->why, ERR_UNAVAILABLE, "DRA driver %s is not registered", driver);
}

static void driver_call(struct device_task *t, bool prepares, device_step_fn *next)
{
    const struct dra_endpoint *e = dra_drivers_find(t->devices->drivers, driver_of(t));
    struct json *request = json_new_object(t->doc);
    json_append(json_ensure_array(t->doc, request, "claims"), json_copy(t->doc, t->item));
    device_task_query(t, e->socket, prepares ? &e->service->prepare : &e->service->unprepare, request, CALL_TIMEOUT_MS,
                      next);
}

static int result_get(struct device_task *t, const char *method, const struct json **ret)
{
    const struct json *results = json_get(t->response, "claims");
    if (t->status < 0)
        return err_wrap(&t->why, t->status, "%s", method);
    if (json_size(results) == 0)
        return err_set(&t->why, ERR_UNAVAILABLE, "%s skipped 1 ResourceClaims", method);
    for (struct json_iterator at = json_iterate(results); json_next(&at);)
        if (!slice_equal(json_string_at(at.value, "key"), uid_of(t)))
            return err_set(&t->why, ERR_UNAVAILABLE, "%s returned result for unknown claim UID %.64s", method,
                           device_text(at.value, "key"));
    const struct json *result = json_get(json_element(results, 0), "value");
    if (json_string_at(result, "error").size > 0)
        return err_set(&t->why, ERR_UNAVAILABLE, "%s failed for ResourceClaim %s: %s", method,
                       device_text(t->item, "name"), device_text(result, "error"));
    if (json_size(json_get(result, "devices")) > DEVICE_LIST_MAX)
        return err_set(&t->why, ERR_UNAVAILABLE, "%s returned more than %d devices", method, DEVICE_LIST_MAX);
    *ret = result;
    return 0;
}

/* --- preparing --- */

static device_step_fn prepare_next, prepare_driver;

static void prepare_failed(struct device_task *t)
{
    (void)err_wrap(&t->why, ERR_UNAVAILABLE, "Failed to prepare dynamic resources: prepare dynamic resources");
    device_task_finish(t, ERR_UNAVAILABLE);
}

static void prepared(struct device_task *t)
{
    if (claim_record(t, true) < 0) {
        prepare_failed(t);
        return;
    }
    (void)map_put(&t->devices->prepared, uid_of(t), t->devices);
    prepare_next(t);
}

static void on_prepared(struct device_task *t)
{
    const struct json *result = NULL;
    if (result_get(t, "NodePrepareResources", &result) < 0) {
        prepare_failed(t);
        return;
    }
    for (struct json_iterator at = json_iterate(json_get(result, "devices")); json_next(&at);) {
        struct json *device = json_copy(t->doc, at.value);
        json_set_str(t->doc, device, "driver_name", driver_of(t));
        json_append(json_get(t->item, "devices"), device);
    }
    t->driver++;
    prepare_driver(t);
}

static void prepare_driver(struct device_task *t)
{
    if (driver_of(t) == NULL)
        prepared(t);
    else if (driver_check(t, driver_of(t)) < 0)
        prepare_failed(t);
    else
        driver_call(t, true, on_prepared);
}

/* A driver may name its state after the claim, so the old one must be unprepared first. */
static int predecessor_check(struct device_task *t)
{
    const struct json *record;
    const char *pod;
    for (size_t i = 0; (record = device_records_next(&t->devices->records, &i, &pod)) != NULL;) {
        const struct json *old = json_find(json_get(record, "claims"), "name", json_string_at(t->item, "name"));
        if (slice_is(json_string_at(old, "namespace"), t->pod->namespace) &&
            !slice_equal(json_string_at(old, "uid"), uid_of(t)))
            return err_set(
                &t->why, ERR_UNAVAILABLE,
                "old ResourceClaim with same name %s and different UID %s still exists (previous pod force-deleted?!)",
                device_text(old, "name"), device_text(old, "uid"));
    }
    return 0;
}

/* Nothing is recorded without its drivers, or the pod could not be deleted until they return. */
static void prepare_claim(struct device_task *t)
{
    const struct json *own = json_find(json_get(device_task_record(t), "claims"), "uid", uid_of(t));
    const struct json *known = json_get(own, "devices") != NULL ? own : shared_claim(t, "devices");
    if (known != NULL && map_get(&t->devices->prepared, uid_of(t)) != NULL) {
        json_set(t->doc, t->item, "devices", json_copy(t->doc, json_get(known, "devices")));
        prepared(t);
        return;
    }
    int rv = predecessor_check(t);
    for (struct json_iterator at = json_iterate(json_get(t->item, "drivers")); rv == 0 && json_next(&at);)
        rv = driver_check(t, json_string(at.value).data);
    if (rv == 0 && own == NULL)
        rv = claim_record(t, true);
    (void)json_ensure_array(t->doc, t->item, "devices");
    if (rv < 0)
        prepare_failed(t);
    else
        prepare_driver(t);
}

static void on_claim(struct device_task *t)
{
    const int rv = t->status < 0 ? err_wrap(&t->why, t->status, "fetch ResourceClaim %s", device_text(t->item, "name"))
                                 : device_claim_accept(t->doc, t->pod, t->response,
                                                       json_bool_at(t->item, "owned", false), &t->item, &t->why);
    if (rv < 0)
        prepare_failed(t);
    else
        device_task_lock(t, device_text(t->item, "uid"), prepare_claim);
}

static void prepare_next(struct device_task *t)
{
    device_task_unlock(t);
    if (!device_task_take(t)) {
        device_task_finish(t, 0);
        return;
    }
    SCOPED_TEXT char *path = kube_path("/apis/resource.k8s.io/v1/namespaces/%s/resourceclaims/%s", t->pod->namespace,
                                       device_text(t->item, "name"));
    device_task_get(t, path, on_claim);
}

void claim_steps_prepare(struct device_task *t)
{
    t->call->reason = "FailedPrepareDynamicResources";
    if (device_claims_wanted(t->doc, t->pod, &t->work, &t->why) < 0)
        prepare_failed(t);
    else
        prepare_next(t);
}

/* --- releasing --- */

static device_step_fn release_next, release_driver;

static void release_failed(struct device_task *t)
{
    (void)err_wrap(&t->why, ERR_UNAVAILABLE, "unprepare dynamic resources");
    device_task_finish(t, ERR_UNAVAILABLE);
}

static void released(struct device_task *t)
{
    if (claim_record(t, false) < 0)
        release_failed(t);
    else
        release_next(t);
}

static void on_unprepared(struct device_task *t)
{
    const struct json *result;
    t->driver++;
    if (result_get(t, "NodeUnprepareResources", &result) < 0)
        release_failed(t);
    else
        release_driver(t);
}

static void release_driver(struct device_task *t)
{
    if (driver_of(t) == NULL)
        released(t);
    else if (driver_check(t, driver_of(t)) < 0)
        release_failed(t);
    else
        driver_call(t, false, on_unprepared);
}

static void release_claim(struct device_task *t)
{
    if (shared_claim(t, "uid") != NULL) {
        released(t);
        return;
    }
    (void)map_remove(&t->devices->prepared, uid_of(t));
    release_driver(t);
}

static void release_next(struct device_task *t)
{
    if (device_task_take(t)) {
        device_task_lock(t, device_text(t->item, "uid"), release_claim);
        return;
    }
    /* Also drops entries of a damaged record that have no UID. */
    const int rv = device_records_set(&t->devices->records, t->pod->uid, "claims", NULL, &t->why);
    devices_changed(t->devices);
    device_task_finish(t, rv);
}

void claim_steps_release(struct device_task *t)
{
    t->work = json_copy(t->doc, json_get(device_task_record(t), "claims"));
    release_next(t);
}
