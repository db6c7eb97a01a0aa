/* Tries and writes the steps of a plan; see session.h.
 *
 *   dry runs ──▶ delete ──▶ create and update ──▶ finish: owners, the end of interim states, field managers
 *
 * No write names an owner that is missing, because the garbage collector would delete the object. An object has
 * UNFINISHED_LABEL until its last write, so that the next run continues an interrupted one. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include "common/kube/fields.h"
#include "tools/keelson/settings/settings.h"

#define RACES_MAX 10
#define IRREPLACEABLE NAMESPACES " " CRDS " " VOLUMES
#define OVERTAKEN 1 /* instead of an HTTP status: the object is no longer as the plan saw it */

struct writing {
    struct undo_session *s;
    struct undo_graph *g;
    struct json_doc *d;
    bool is_dry_run;
    struct undo_request last;
    const struct undo_object *missing_owner; /* the last body lacks it; NULL: that has all */
};

static bool is_success(int status) { return status >= 200 && status < 300; }

static int request(struct writing *w, struct undo_object *o, struct undo_request r)
{
    w->last = r;
    w->last.is_dry_run = w->last.accepts_failure = w->is_dry_run;
    const int status = undo_send_for(w->s, o, &w->last, w->d);
    if (is_success(status) && !w->is_dry_run && r.body != NULL)
        undo_graph_set_live(w->g, o, w->last.response);
    return status;
}

/* 200 also if the object is gone. */
static int refresh(struct writing *w, struct undo_object *o)
{
    const int rv = undo_get(w->s, o, &w->last.why);
    if (rv == 0 && o->unavailable != NULL)
        return err_set(&w->last.why, ERR_UNAVAILABLE, "%s", o->unavailable);
    return rv == 0 ? 200 : rv;
}

/* --- bodies --- */

static struct json *body_of(struct writing *w, const struct undo_object *o, const struct json *desired, bool is_interim)
{
    struct json *body = json_copy(w->d, desired);
    w->missing_owner = NULL;
    for (struct json_iterator i = json_iterate(object_owners(body)); json_next(&i);) {
        const struct undo_object *owner = undo_graph_owner(w->g, i.value);
        const bool has_it = json_find(object_owners(o->live), "uid", json_string_at(i.value, "uid")) != NULL;
        if (owner == NULL || (has_it && !owner->step.is_lost))
            continue;

        if (undo_is_present(owner)) {
            json_set_string(w->d, i.value, "uid", object_uid(owner->live));
        } else {
            w->missing_owner = owner;
            json_iterator_remove(&i);
        }
    }

    object_set_owners(w->d, body, object_owners(body));
    object_set_unfinished(w->d, body, is_interim || w->missing_owner != NULL);
    return body;
}

static struct json *first_body(struct writing *w, const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    return body_of(w, o, s->interim != NULL ? s->interim : s->target, s->interim != NULL);
}

/* --- one write --- */

/* A new status is no conflict, although it changes the resourceVersion. Neither is a controller's work on an object
 * that it maintains, or on the owners of one that returns. */
static bool is_alike(struct writing *w, const struct undo_object *o, const struct json *a, const struct json *b)
{
    struct json *left = object_comparable(w->d, a), *right = object_comparable(w->d, b);
    if (o->step.is_lost) {
        object_set_owners(w->d, left, NULL);
        object_set_owners(w->d, right, NULL);
    }
    return json_equal(left, right) || (o->step.is_lost && o->step.first->role != ROLE_ORDINARY);
}

static int send_patch(struct writing *w, struct undo_object *o, struct json *patch, const char *precondition)
{
    /* The claim may have gone since the plan was made, which changes at most the volume's status. */
    const bool sets_delete = undo_is(o, VOLUMES) && !volume_is_retained(patch) && !w->is_dry_run;
    const int rv = sets_delete ? undo_confirm_claim(w->s, o, &w->last.why) : 0;
    if (rv != 0)
        return rv;

    json_set(w->d, json_ensure_object(w->d, patch, "metadata"), precondition,
             json_copy(w->d, json_get(json_get(o->live, "metadata"), precondition)));
    return request(w, o, (struct undo_request){.method = "PATCH", .body = patch});
}

static int update(struct writing *w, struct undo_object *o, const struct json *body)
{
    const struct json *judged = o->live;
    struct json *patch = object_merge_patch(w->d, object_desired_state(w->d, judged), body);
    for (int i = 1;; i++) {
        int status = send_patch(w, o, patch, w->is_dry_run ? "uid" : "resourceVersion");
        if ((status != 409 && status != 404) || w->is_dry_run || i == RACES_MAX)
            return status;

        status = refresh(w, o);
        if (status != 200)
            return status;
        if (!object_is_same(judged, o->live))
            return OVERTAKEN;
        if (!is_alike(w, o, judged, o->live))
            return is_alike(w, o, body, o->live) ? 200 : OVERTAKEN; /* a response may have been lost */
    }
}

static int delete_object(struct writing *w, struct undo_object *o)
{
    ASSERT(o->step.action == UNDO_DELETE || o->step.action == UNDO_REPLACE);

    const struct json *judged = o->live;
    for (int i = 1;; i++) {
        const struct api_deletion evidence = {.judged = o->live,
                                              .exception =
                                                  i == RACES_MAX ? "only its status changes, but constantly" : NULL,
                                              .orphans = o->step.orphans};
        int status = request(w, o, (struct undo_request){.method = "DELETE", .evidence = evidence});
        if (status != 409 || w->is_dry_run || i == RACES_MAX)
            return status == 404 ? 200 : status;

        status = refresh(w, o);
        if (status != 200 || !undo_is_present(o))
            return status;
        if (!object_is_same(judged, o->live) || !is_alike(w, o, judged, o->live))
            return OVERTAKEN;
    }
}

static bool refuses_field(const struct writing *w, const char *field)
{
    for (struct json_iterator i = json_iterate(json_at(w->last.response, "details.causes")); json_next(&i);)
        if (json_string_at(i.value, "field").size > 0 &&
            strcasestr(json_string_at(i.value, "field").data, field) != NULL)
            return true;
    return false;
}

/* The plan knows only the Services that the caller may list. The verification names a lost address. */
static bool gives_way(const struct writing *w, struct json *spec)
{
    const struct json *asked = json_copy(w->d, spec);
    if (refuses_field(w, "clusterIP") && !slice_is(json_string_at(spec, "clusterIP"), "None"))
        object_remove(spec, "clusterIP clusterIPs");
    if (refuses_field(w, "nodePort")) {
        object_remove(spec, "healthCheckNodePort");
        for (struct json_iterator i = json_iterate(json_get(spec, "ports")); json_next(&i);)
            object_remove(i.value, "nodePort");
    }
    return !json_same(asked, spec);
}

static int create(struct writing *w, struct undo_object *o)
{
    const struct json *original = o->step.original;
    struct json *body = first_body(w, o);
    json_set_str(w->d, body, "apiVersion", o->version);
    json_set_string(w->d, body, "kind", json_string_at(original, "kind"));

    /* Without the subresource, the status of a custom resource is data like any other. */
    if (resource_is_custom(o->resource) && json_get(original, "status") != NULL)
        json_set(w->d, body, "status", json_copy(w->d, json_get(original, "status")));

    int status;
    do
        status = request(w, o, (struct undo_request){.method = "POST", .body = body});
    while (status == 422 && undo_is(o, "services") && gives_way(w, json_get(body, "spec")));
    return status;
}

/* --- replacing an object --- */

/* The claim's own volume is retained only until the claim is back. */
static int retain_volume(struct writing *w, const struct undo_object *claim, struct undo_object *volume)
{
    const int status = refresh(w, volume);
    if (status != 200 || volume_is_retained(volume->live))
        return status;

    struct json *body = object_desired_state(w->d, volume->live);
    json_set_str(w->d, json_get(body, "spec"), "persistentVolumeReclaimPolicy", "Retain");
    object_set_unfinished(w->d, body, volume->step.claim == claim);
    return update(w, volume, body);
}

/* A pod of the plan has lost its controller if that is being replaced too. */
static bool may_restart(const struct undo_object *claim, const struct undo_object *pod)
{
    for (size_t i = 0; i < claim->step.takes.count; i++)
        if (claim->step.takes.items[i] == pod)
            return true;
    return controller_of(pod->live) != NULL;
}

/* The claim is read after the pods, so none of them uses its successor. */
static int restart_pods(struct writing *w, struct undo_object *claim, const struct json *going)
{
    const int rv = undo_list_pods(w->s, claim->namespace, &w->last.why);
    int status = rv != 0 ? rv : refresh(w, claim);
    UNDO_EACH (pod, w->g) {
        if (!is_success(status) || !object_is_same(claim->live, going))
            return status;
        if (!undo_uses_claim(pod, claim) || !undo_is_present(pod) || !may_restart(claim, pod) ||
            json_at(pod->live, "spec.nodeName") == NULL)
            continue;

        const struct api_deletion evidence = {.judged = pod->live, .exception = "a pod's volumes cannot change"};
        status = request(w, pod, (struct undo_request){.method = "DELETE", .evidence = evidence});
        status = status == 404 || status == 409 ? 200 : status;
        pod->live = NULL;
        pod->is_whole = false;
    }
    return status;
}

static int begin_removal(struct writing *w, struct undo_object *o)
{
    if (!undo_is_present(o))
        return 200;

    struct json *body = object_desired_state(w->d, o->live);
    object_set_unfinished(w->d, body, true);
    const int status = update(w, o, body);
    if (status == OVERTAKEN && o->live == NULL)
        return 200;
    return is_success(status) ? delete_object(w, o) : status;
}

static int remove_and_wait(struct writing *w, struct undo_object *o)
{
    const struct json *going = o->live;
    const uint64_t deadline_ms = undo_deadline(w->s);
    int status = begin_removal(w, o);
    while (is_success(status)) {
        status = undo_is(o, CLAIMS) ? restart_pods(w, o, going) : refresh(w, o);
        if (!is_success(status) || !object_is_same(o->live, going))
            break;
        if (!undo_pause(w->s, deadline_ms))
            return err_set(&w->last.why, ERR_TIMEOUT, "the present object is still being deleted");
    }
    return status;
}

static int vacate_claim(struct writing *w, struct undo_object *claim, struct undo_object *volume)
{
    int status = retain_volume(w, claim, volume);
    if (!is_success(status))
        return status;

    undo_say(w->s, "replacing %s: its volume %s is kept", undo_title(w->g, claim), volume->name);
    status = remove_and_wait(w, claim);
    if (!is_success(status) || volume->step.claim != claim || volume->live == NULL)
        return status;

    volume->step.target = object_reborn(w->d, VOLUMES, volume->step.wanted);
    undo_retain_meanwhile(w->g, volume);
    return update(w, volume, first_body(w, volume));
}

static int vacate(struct writing *w, struct undo_object *o)
{
    ASSERT(!w->is_dry_run);
    ASSERT(o->step.action == UNDO_REPLACE);

    const struct slice volume = json_string_at(o->live, "spec.volumeName");
    if (undo_is(o, CLAIMS) && volume.size > 0)
        return vacate_claim(w, o, undo_graph_object(w->g, VOLUMES, SLICE(""), volume));
    return remove_and_wait(w, o);
}

/* --- restoring an object --- */

/* After a lost response. An object without fields has no manager. */
static bool is_own_creation(struct writing *w, const struct undo_object *o)
{
    return object_is_managed_by_undo(o->live) ||
           (json_at(o->live, "metadata.managedFields") == NULL && is_alike(w, o, o->live, first_body(w, o)));
}

/* The controllers give a new namespace its ServiceAccount at once, and a StatefulSet its claims. */
static int take_over(struct writing *w, struct undo_object *o)
{
    const bool replaces = o->step.action == UNDO_REPLACE;
    if (!replaces && object_role(o->resource, o->live) == ROLE_ORDINARY && !undo_is_stray(w->g, o, o->live))
        return OVERTAKEN;
    if (o->step.first->role == ROLE_MEMBER || undo_is(o, STATEFULSETS)) /* its pods need a new plan */
        return OVERTAKEN;

    int status = 422;
    if (o->step.interim == NULL)
        status = update(w, o, body_of(w, o, undo_overlay(w->g, o, o->live), false));
    if (status != 422 || !replaces)
        return status == OVERTAKEN ? 409 : status;

    status = vacate(w, o);
    return is_success(status) || status == OVERTAKEN ? 409 : status;
}

static int restore(struct writing *w, struct undo_object *o)
{
    ASSERT(!w->is_dry_run);

    for (int i = 0; i < RACES_MAX; i++) {
        int status = create(w, o);
        if (status != 409)
            return status;

        status = refresh(w, o);
        if (status != 200 || (o->live != NULL && is_own_creation(w, o)))
            return status;

        status = o->live == NULL ? 409 : take_over(w, o);
        if (status != 409)
            return status;
    }
    return OVERTAKEN;
}

/* A claim goes only now that its old volume is reserved, because a StatefulSet creates the next one at once. */
static int take_step(struct writing *w, struct undo_object *o)
{
    ASSERT(undo_is_due(&w->s->plan, o));

    int status = 200;
    switch (o->step.action) {
    case UNDO_DELETE: return delete_object(w, o);
    case UNDO_UPDATE: return o->live == NULL ? OVERTAKEN : update(w, o, first_body(w, o));
    case UNDO_CREATE: return restore(w, o);
    case UNDO_REPLACE:
        if (undo_is(o, CLAIMS))
            status = vacate(w, o);
        return is_success(status) ? restore(w, o) : status;
    default: return status;
    }
}

/* --- finishing an object --- */

static bool has_settled(const struct undo_object *o)
{
    if (undo_is(o, VOLUMES))
        return !volume_is_released(o->live);
    return undo_has_original_status(o) && workload_is_observed(o->live);
}

/* After the deadline a Service's interim state ends too, and the verification names the difference. */
static int await_status(struct writing *w, struct undo_object *o, uint64_t deadline_ms)
{
    const struct json *written = o->live;
    int status = refresh(w, o);
    while (status == 200 && object_is_same(written, o->live) && !has_settled(o) && undo_pause(w->s, deadline_ms))
        status = refresh(w, o);

    if (status == 200 && !object_is_same(written, o->live))
        return OVERTAKEN;
    if (status == 200 && undo_is(o, STATEFULSETS) && !has_settled(o))
        return err_set(&w->last.why, ERR_TIMEOUT, "it keeps its earlier template until its controller has seen that");
    if (status == 200 && undo_is(o, VOLUMES) && !has_settled(o))
        return err_set(&w->last.why, ERR_TIMEOUT, "the volume keeps the policy Retain while it is Released");
    return status;
}

static int finish_fields(struct writing *w, struct undo_object *o)
{
    struct json *first = first_body(w, o);
    object_set_owners(w->d, first, object_owners(o->live));
    object_set_unfinished(w->d, first, true);

    struct json *last = body_of(w, o, o->step.target, false);
    (void)json_ensure_object(w->d, last, "metadata.labels"); /* so that the patch removes no other label */
    const int status = send_patch(w, o, object_merge_patch(w->d, first, last), "uid");
    const struct undo_object *owner = w->missing_owner;
    if (!is_success(status) || owner == NULL)
        return status;

    if (owner->unavailable != NULL)
        return err_set(&w->last.why, ERR_UNAVAILABLE, "it lacks an owner, because one cannot be read: %s",
                       owner->unavailable);
    return err_set(&w->last.why, ERR_NOT_FOUND, "its owner %s is not restored", undo_title(w->g, owner));
}

/* With its former managers, a later server-side apply meets no conflict. */
static int finish_managers(struct writing *w, struct undo_object *o)
{
    const struct json *managers = json_at(o->step.original, "metadata.managedFields");
    if (!o->step.restores_managers || json_same(managers, json_at(o->live, "metadata.managedFields")))
        return 200;

    struct json *patch = json_new_object(w->d);
    json_set(w->d, json_ensure_object(w->d, patch, "metadata"), "managedFields", json_copy(w->d, managers));
    return send_patch(w, o, patch, "uid");
}

static int finish_object(struct writing *w, struct undo_object *o, uint64_t deadline_ms)
{
    int status = 200;
    if (o->step.interim != NULL)
        status = await_status(w, o, deadline_ms);
    if (is_success(status) && object_is_unfinished(o->live))
        status = finish_fields(w, o);
    return is_success(status) ? finish_managers(w, o) : status;
}

/* The own volume of a replaced claim has no step. */
static int finish_step(struct writing *w, struct undo_object *o, uint64_t deadline_ms)
{
    ASSERT(o->attempt.result == ATTEMPT_WRITTEN);

    struct undo_object *volume = undo_is(o, CLAIMS) ? undo_graph_volume(w->g, o->step.target) : NULL;
    const int status = finish_object(w, o, deadline_ms);
    if (!is_success(status) || volume == NULL || volume->step.action != UNDO_NOTHING || volume->step.interim == NULL)
        return status;
    return finish_object(w, volume, deadline_ms);
}

/* --- all steps --- */

static bool succeeds(struct writing *w, struct undo_object *o, int status)
{
    if (is_success(status))
        return true;

    o->attempt = (struct undo_attempt){ATTEMPT_OVERTAKEN, "it has changed since the plan was made"};
    if (status != OVERTAKEN)
        o->attempt = (struct undo_attempt){ATTEMPT_FAILED, arena_strdup(&w->g->memory, slice_str(w->last.why.message))};
    undo_hold(o, HOLD_BLOCKED, o->attempt.reason);
    w->s->plan.has_failed = true;
    return false;
}

/* Controllers go before their pods, and all Services before any returns, because they may have swapped addresses. */
static void vacate_all(struct writing *w, struct undo_plan *p)
{
    for (size_t i = p->steps.count; i-- > 0;) {
        struct undo_object *o = p->steps.items[i];
        if (o->step.action == UNDO_REPLACE && !undo_is(o, CLAIMS) && undo_is_still_due(p, o, NULL))
            (void)succeeds(w, o, vacate(w, o)); /* otherwise it is held */
    }
}

size_t undo_write(struct undo_session *s)
{
    struct writing w = {.s = s, .g = &s->graph, .d = s->graph.doc};
    struct undo_plan *p = &s->plan;
    size_t written = 0;
    vacate_all(&w, p);

    for (size_t i = 0; i < p->steps.count; i++) {
        struct undo_object *o = p->steps.items[i];
        if (undo_is_still_due(p, o, i > 0 ? p->steps.items[i - 1] : NULL) && succeeds(&w, o, take_step(&w, o))) {
            o->attempt.result = ATTEMPT_WRITTEN;
            written++;
        }
    }

    const uint64_t deadline_ms = undo_deadline(s);
    for (size_t i = 0; i < p->steps.count; i++) {
        struct undo_object *o = p->steps.items[i];
        if (o->attempt.result == ATTEMPT_WRITTEN && o->step.action != UNDO_DELETE && o->live != NULL)
            (void)succeeds(&w, o, finish_step(&w, o, deadline_ms)); /* the verification reports it */
    }
    return written;
}

/* --- dry runs --- */

/* Nothing is deleted for an object that would then be refused. A quota still counts the present one. */
static int try_replacement(struct writing *w, struct undo_object *o)
{
    const int status = create(w, o);
    if (status != 409 && !is_success(status) && strstr(w->last.why.message, "exceeded quota") == NULL)
        return status;

    const int deletion = delete_object(w, o);
    return deletion == 409 ? 200 : deletion;
}

/* `is_certain`: no earlier step can change the response. */
static void try_step(struct writing *w, struct undo_object *o, bool is_certain)
{
    if (o->step.action == UNDO_REPLACE) {
        (void)succeeds(w, o, try_replacement(w, o)); /* the plan shows it */
        return;
    }

    const int status = o->step.action == UNDO_CREATE ? create(w, o) : take_step(w, o);
    if (status != 400 && status != 403 && status != 422)
        return;

    const char *doubt = UNDO_TEXT(&w->s->plan, "it is refused unless an earlier step helps: %s", w->last.why.message);
    if (is_certain) {
        (void)succeeds(w, o, status);
    } else if (o->step.adds_guard) { /* its failure would hold the namespace after the deletions */
        o->doubt = doubt;
        undo_hold(o, HOLD_CONFLICT, doubt);
    } else if (o->step.note == NULL) {
        o->step.note = doubt;
    }
}

void undo_rehearse(struct undo_session *s)
{
    struct writing w = {.s = s, .g = &s->graph, .d = s->graph.doc, .is_dry_run = true};
    struct undo_plan *p = &s->plan;
    undo_plan_make(p);
    UNDO_EACH (o, w.g)
        if (o->step.action == UNDO_UPDATE && o->step.is_lost && !list_has(IRREPLACEABLE, slice_str(o->resource)))
            o->is_immutable = update(&w, o, first_body(&w, o)) == 422 && !refuses_field(&w, "metadata.uid");
    undo_plan_make(p);

    bool is_certain = true;
    for (size_t i = 0; i < p->steps.count; i++) {
        struct undo_object *o = p->steps.items[i];
        if (!undo_is_due(p, o) || undo_action_of(undo_graph_namespace(w.g, o)) == UNDO_CREATE ||
            undo_action_of(undo_graph_crd(w.g, o)) == UNDO_CREATE)
            continue;

        try_step(&w, o, is_certain);
        is_certain &= o->step.action == UNDO_CREATE && !resource_admits(o->resource);
    }
    undo_check_relations(p);
}
