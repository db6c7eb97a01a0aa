/* Does one step of a scenario, as the cluster's administrator and not through the proxy. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#include "common/kube/path.h"
#include "tools/keelson/api/discovery.h"
#include "tools/keelson/manifests/objects.h"

#define RETRY_MS 100
#define POLL_MS 10

static int path_of_target(struct tester *t, const struct scenario_step *step, struct buf *ret, struct err *reterr)
{
    struct discovery discovery = {.api = t->api, .d = t->doc, .responses = t->discovered};
    struct discovered all;
    const int rv = discovery_list(&discovery, &all, reterr);
    if (rv != 0)
        return rv;

    const struct json *resource = discovery_named(&all, step->resource);
    if (resource == NULL) {
        t->discovered = json_new_object(t->doc);
        return err_set(reterr, ERR_NOT_FOUND, "the API has no resource %s", step->resource);
    }

    discovery_path(json_string_at(resource, "groupVersion"), json_string_at(resource, "name"),
                   json_bool_at(resource, "namespaced", false) ? slice_str(step->namespace) : SLICE(""), ret);
    kube_path_append(ret, "/%s", step->name);
    return 0;
}

static int apply_objects(struct tester *t, const struct scenario_step *step, struct err *reterr)
{
    for (struct json_iterator i = json_iterate(step->value); json_next(&i);) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        struct objects objects = {.api = t->api, .d = d, .discovered = json_new_object(d)};
        struct json *object = json_copy(d, i.value);
        if (json_at(object, "metadata.namespace") == NULL)
            json_set_str(d, json_get(object, "metadata"), "namespace", scenario_namespace(t->scenario));

        const int rv = objects_apply(&objects, object, json_new_object(d), reterr);
        if (rv != 0)
            return rv;
    }
    return 0;
}

/* A later step may create another object of the same name, so the deletion is complete only when this one is gone. */
static int delete_object(struct tester *t, const char *path, struct buf *uid, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object = NULL, *response = NULL;
    int rv = api_get(t->api, path, d, &object, reterr);
    const struct slice found = json_string_at(object, "metadata.uid");
    if (rv == ERR_NOT_FOUND && (uid->size > 0 || t->is_ending))
        return 0;
    if (rv != 0 || (uid->size > 0 && !slice_equal(found, buf_slice(uid))))
        return rv;

    if (uid->size == 0)
        buf_append_slice(uid, found);
    if (json_at(object, "metadata.deletionTimestamp") == NULL) {
        const struct api_deletion evidence = {.judged = object, .exception = "the scenario names it"};
        rv = api_result(api_delete(t->api, path, evidence, d, &response, reterr), reterr);
    }
    return rv != 0 ? rv : err_set(reterr, ERR_BUSY, "the object still exists");
}

static int attempt_step(struct tester *t, const struct scenario_step *step, struct buf *uid, struct err *reterr)
{
    if (step->action == SCENARIO_APPLY)
        return apply_objects(t, step, reterr);
    if (step->action == SCENARIO_WAIT)
        return world_satisfies(&t->world, step->condition, NULL, reterr) ? 0
                                                                         : err_wrap(reterr, ERR_BUSY, "the condition");

    SCOPED(buf_release) struct buf path = {};
    const int rv = path_of_target(t, step, &path, reterr);
    if (rv != 0)
        return rv;
    if (step->action == SCENARIO_DELETE)
        return delete_object(t, path.data, uid, reterr);
    return api_result(api_send(t->api, "PATCH", path.data, step->value, reterr), reterr);
}

static int run_command(struct tester *t, const struct scenario_step *step, struct err *reterr)
{
    struct tester_process p = {};
    const uint64_t began_ms = tester_now(t);
    tester_spawn_command(t, &p, NULL, step->text, t->log, t->scenario->timeout_ms);
    tester_reap(&p);
    if (p.code == 0)
        return 0;

    if (tester_now(t) - began_ms >= t->scenario->timeout_ms)
        return err_set(reterr, ERR_TIMEOUT, "it has not finished within the timeout%s", tester_log_tail(t, t->log));
    return err_set(reterr, ERR_INVALID, "it has exited with %d%s", p.code, tester_log_tail(t, t->log));
}

/* A fault may delay the API, or the program that creates a step's object, so a request is repeated like a client's. */
int tester_step(struct tester *t, const struct scenario_step *step, struct err *reterr)
{
    if (step->action == SCENARIO_RUN)
        return run_command(t, step, reterr);

    SCOPED(buf_release) struct buf uid = {};
    uint64_t deadline_ms = tester_now(t) + t->scenario->timeout_ms;
    for (;;) {
        const int rv = attempt_step(t, step, &uid, reterr);
        if (!t->is_ending && !injections_are_idle(t))
            deadline_ms = tester_now(t) + t->scenario->timeout_ms;

        const bool may_pass = rv == ERR_BUSY || t->is_disturbed || t->has_scripted;
        if (rv == 0 || !may_pass || tester_now(t) >= deadline_ms ||
            !tester_pause(t, rv == ERR_BUSY ? POLL_MS : RETRY_MS))
            return rv;
    }
}
