/* The planner's rules for the kinds whose identity is more than their fields: a claim's volume, a Service's addresses,
 * a token, and the versions that a rollout runs; see plan.h. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include "common/kube/archive_api.h"
#include "tools/keelson/settings/settings.h"

static void replace(struct undo_object *o)
{
    o->step.action = UNDO_REPLACE;
    o->step.target = o->step.wanted;
}

static bool is_created_by_undo(const struct undo_object *o)
{
    return o->step.creation != NULL && o->step.creation->is_undo;
}
static bool gets_new_uid(const struct undo_object *o)
{
    return o != NULL && (o->step.action == UNDO_CREATE || o->step.action == UNDO_REPLACE);
}

/* True if both have the field, with different values. */
static bool differ_in(const struct json *a, const struct json *b, const char *path)
{
    return json_at(a, path) != NULL && json_at(b, path) != NULL && !json_same(json_at(a, path), json_at(b, path));
}

/* --- claims and volumes --- */

static bool has_data(struct undo_plan *p, const struct undo_object *volume)
{
    const struct undo_change *deletion = &volume->changes[volume->count - 1];
    if (volume_is_retained(deletion->previous))
        return true;
    if (map_get(&p->graph->removed, slice_str(volume->name)) != NULL)
        return false;

    /* The controllers annotate every volume. A node of 1.2.0 has removed one without the annotation at once. */
    const bool is_kept = volume_is_local(deletion->previous) &&
                         json_get(json_at(deletion->previous, "metadata.annotations"), KEEP_DELETED_ANNOTATION) != NULL;
    const int64_t keep_s = is_kept ? volume_keep_deleted_s(deletion->previous) : 0;
    return keep_s > 0 && p->now_ms < deletion->time_ms + keep_s * 1000; /* this clock may be behind the master's */
}

/* A node forgets data that has expired, and then takes the volume for an unused one. */
static bool has_returned_late(const struct undo_object *volume)
{
    const struct undo_change *creation = volume->step.creation;
    if (creation == NULL || creation == volume->changes)
        return false;

    const struct undo_change *deletion = creation - 1;
    return !volume_is_retained(deletion->previous) &&
           creation->time_ms >= deletion->time_ms + volume_keep_deleted_s(deletion->previous) * 1000;
}

static bool name_one_claim(const struct json *a, const struct json *b)
{
    return json_same(json_get(a, "namespace"), json_get(b, "namespace")) &&
           json_same(json_get(a, "name"), json_get(b, "name"));
}

/* A claimRef with the UID of no live claim releases the volume, and the policy Delete then deletes its data. */
static void limit_binding(struct undo_plan *p, struct undo_object *volume)
{
    const struct undo_step *s = &volume->step;
    struct json *spec = json_get(s->wanted, "spec"), *former = json_get(spec, "claimRef");
    const struct json *present = json_at(volume->live, "spec.claimRef");
    const struct json *original = json_at(s->original, "spec.claimRef");
    const struct undo_object *claim = undo_graph_live_owner(p->graph, original);

    /* A claim that has outlived its volume accepts only a volume with its UID. */
    if (s->is_lost && undo_is_present(claim) && undo_graph_volume(p->graph, claim->live) == volume) {
        former = json_copy(p->graph->doc, original);
        json_set(p->graph->doc, spec, "claimRef", former);
    }
    if (json_get(former, "uid") == NULL)
        return;

    if (json_get(former, "name") == NULL) /* only what the controllers have added to a reservation is left */
        object_remove(spec, "claimRef");
    else if (!s->is_lost && name_one_claim(former, present) && json_get(present, "uid") != NULL)
        json_set(p->graph->doc, spec, "claimRef", json_copy(p->graph->doc, present));
    else if (s->is_lost || !volume_is_retained(s->wanted) || undo_has_lost_owner(p->graph, former))
        object_remove(former, "uid resourceVersion");
}

/* A host's report of an early removal may be late, unreadable or absent, so the node is asked. */
static void limit_volume(struct undo_plan *p, struct undo_object *volume)
{
    struct undo_step *s = &volume->step;
    struct json_doc *d = p->graph->doc;
    limit_binding(p, volume);
    if (volume->live == NULL && !has_data(p, volume))
        *s = (struct undo_step){.is_planned = true, .shortfall = "its data has been deleted"};
    if (!s->is_lost || !volume_is_local(s->wanted) || volume_is_retained(undo_loss(volume)->previous))
        return;

    json_set_str(d, json_at(s->wanted, "metadata.annotations"), KEPT_DATA_ANNOTATION, KEPT_DATA_UNKNOWN);
    if (slice_is(volume_kept_data(volume->live), KEPT_DATA_MISSING))
        s->shortfall = "its node does not have its data, so no pod starts with it";
    else if (has_returned_late(volume))
        s->shortfall = "its data had expired when it was restored, so it may be empty";
}

/* A provisioner does not stop a deletion that it has begun, and nothing in the API shows whether it has. */
static bool is_offered_for_deletion(const struct json *volume)
{
    return volume_is_released(volume) && !volume_is_retained(volume) && !volume_is_local(volume);
}

/* Returns why a volume that exists or returns may lack its data, or NULL. */
static const char *find_doubt(const struct undo_graph *g, const struct undo_object *volume)
{
    bool was_offered = is_offered_for_deletion(volume->live);
    UNDO_EACH_CHANGE (c, volume)
        was_offered |= is_offered_for_deletion(c->previous);
    if (was_offered)
        return "its volume was Released with the policy Delete, so the driver may be deleting it: check the data";

    const struct undo_change *loss = undo_loss(volume);
    if (loss != NULL && !volume_is_retained(loss->previous) && map_get(&g->removed, slice_str(volume->name)) != NULL)
        return "its node has removed its volume's data early";
    return NULL;
}

/* An interrupted undo has reserved the volume, but has not given it its policy back. */
static void resume_reservation(struct undo_plan *p, struct undo_object *volume)
{
    struct json_doc *d = p->graph->doc;
    const struct json *reference = json_at(volume->live, "spec.claimRef");
    if (!object_is_unfinished(volume->live) || volume->step.is_lost || reference == NULL)
        return;

    json_set(d, json_get(volume->step.wanted, "spec"), "claimRef", json_copy(d, reference));
    volume->step.is_planned = true;
}

/* The volume is reserved for the claim's name, so any claim of that name gets it. */
static void reserve_volume(struct undo_plan *p, struct undo_object *claim, struct undo_object *volume)
{
    const struct json *reference = json_at(volume->live, "spec.claimRef");
    const struct slice uid = json_string_at(reference, "uid");
    if (volume->step.wanted == NULL)
        return;
    if (uid.size == 0 || slice_equal(uid, object_uid(claim->live))) {
        resume_reservation(p, volume);
        return;
    }

    if (!slice_is(json_string_at(reference, "namespace"), claim->namespace) ||
        !slice_is(json_string_at(reference, "name"), claim->name)) {
        undo_hold(claim, claim->live == NULL ? HOLD_CONFLICT : HOLD_BLOCKED,
                  UNDO_TEXT(p, "its volume %s is bound to another claim", volume->name));
        return;
    }

    struct json *reserved = object_reborn(p->graph->doc, VOLUMES, volume->step.wanted);
    volume->step = (struct undo_step){.is_planned = true, .wanted = reserved, .claim = claim};
}

static void limit_claim(struct undo_plan *p, struct undo_object *claim)
{
    struct undo_step *s = &claim->step;
    struct undo_object *volume = undo_graph_volume(p->graph, s->wanted);
    if (!s->is_lost || volume == NULL)
        return;

    volume->step.claim = claim;
    if (volume->unavailable != NULL) {
        if (!slice_is(json_string_at(claim->live, "status.phase"), "Bound"))
            s->shortfall = UNDO_TEXT(p, "it stays Pending until an administrator restores or releases the volume %s",
                                     volume->name);
    } else if (volume->live == NULL && !volume->step.is_lost) {
        object_remove(json_get(s->wanted, "spec"), "volumeName");
        object_remove(json_at(s->wanted, "metadata.annotations"), "volume.kubernetes.io/selected-node");
        s->shortfall = "its volume is gone, so it gets a new, empty one";
    } else {
        reserve_volume(p, claim, volume);
        if (s->shortfall == NULL)
            s->shortfall = find_doubt(p->graph, volume);
    }
}

/* A claim goes only after its pods. Their controllers create them again, and so does the plan for its own. */
static void restart_users(struct undo_plan *p, struct undo_object *claim)
{
    UNDO_EACH (pod, p->graph) {
        if (!undo_uses_claim(pod, claim) || !undo_is_present(pod) || pod->step.action >= UNDO_REPLACE)
            continue;

        if (controller_of(pod->live) != NULL)
            undo_list_add(p->graph, &claim->step.takes, pod);
        else if (pod->step.is_lost && pod->step.wanted != NULL)
            replace(pod);
        else
            undo_hold(claim, HOLD_BLOCKED,
                      UNDO_TEXT(p, "it is used by %s, which no controller would create again: delete that pod first",
                                undo_title(p->graph, pod)));
    }
}

static void keep_present_volume(struct undo_plan *p, struct undo_object *claim)
{
    struct undo_object *volume = undo_graph_volume(p->graph, claim->live);
    if (volume == NULL)
        return;

    if (volume->unavailable != NULL)
        undo_hold(claim, HOLD_BLOCKED, UNDO_TEXT(p, "its present volume cannot be retained: %s", volume->unavailable));
    if (object_is_terminating(volume->live))
        undo_hold(claim, HOLD_BLOCKED,
                  "its volume is being deleted too: give that the policy Retain, and delete the pods");
    if (volume->step.claim != claim)
        claim->step.note = UNDO_TEXT(p, "its present volume %s stays, with the policy Retain", volume->name);
    volume->step = (struct undo_step){.wanted = volume->step.wanted, .claim = volume->step.claim};
}

static void refine_claim(struct undo_plan *p, struct undo_object *claim)
{
    struct undo_step *s = &claim->step;
    const struct undo_object *holder = undo_find_holder(p->graph, claim);
    if (s->action == UNDO_DELETE && json_at(claim->live, "spec.volumeName") != NULL)
        s->note = "this deletes its volume's data, unless the volume is retained";
    if (!s->is_lost)
        return;

    if (holder != NULL) {
        replace(claim);
        undo_hold_for(p, claim, HOLD_CONFLICT, "its deletion waits for", holder);
    } else if (undo_is_present(claim) && differ_in(s->wanted, claim->live, "spec.volumeName")) {
        replace(claim);
        undo_hold(claim, HOLD_CONFLICT, "it was created again, with another volume");
    }

    if (s->action == UNDO_REPLACE) {
        undo_hold(claim, HOLD_CONFLICT, "the present claim has to be deleted first");
        keep_present_volume(p, claim);
        restart_users(p, claim);
    }
}

void undo_retain_meanwhile(struct undo_graph *g, struct undo_object *volume)
{
    struct undo_step *s = &volume->step;
    if (volume_is_retained(s->target))
        return;

    s->interim = json_copy(g->doc, s->target);
    json_set_str(g->doc, json_get(s->interim, "spec"), "persistentVolumeReclaimPolicy", "Retain");
}

bool undo_exposes_volume(const struct undo_object *o)
{
    if (o == NULL || o->step.action != UNDO_UPDATE || !volume_is_retained(o->live) ||
        volume_is_retained(o->step.target))
        return false;

    const struct json *next = json_at(o->step.target, "spec.claimRef");
    return json_get(next, "uid") != NULL || json_get(next, "name") == NULL; /* its claim binds a free volume again */
}

/* For an update that gives a retained volume the policy Delete. The phase lags, so only the claim shows a binding. */
static void guard_policy(struct undo_plan *p, struct undo_object *volume)
{
    const struct json *reference = json_at(volume->live, "spec.claimRef");
    const struct undo_object *claim = undo_graph_live_owner(p->graph, reference);
    const bool stays_bound = json_at(volume->step.target, "spec.claimRef.uid") != NULL;
    if (!stays_bound)
        undo_retain_meanwhile(p->graph, volume);
    if (!undo_exposes_volume(volume) || (!stays_bound && claim == NULL))
        return;

    if (volume_is_released(volume->live) || (claim != NULL && claim->step.action == UNDO_DELETE))
        volume->step = (struct undo_step){.note = "it has no claim, so its former policy would delete its data"};
    else if (claim == NULL)
        undo_hold(volume, HOLD_BLOCKED, "its claim is gone or unreadable, so its former policy could delete its data");
    else if (object_is_terminating(claim->live))
        undo_hold(volume, HOLD_BLOCKED, "its claim is being deleted, so its former policy would delete its data");
}

/* For an update that may take a volume from its claim. The binding is a controller's write, so no change shows it. */
static void guard_binding(struct undo_plan *p, struct undo_object *volume)
{
    struct json *next = json_at(volume->step.target, "spec.claimRef");
    const struct json *present = json_at(volume->live, "spec.claimRef");
    if (json_get(present, "uid") == NULL || name_one_claim(next, present))
        return;

    if (json_same(json_get(next, "uid"), json_get(present, "uid")))
        object_remove(next, "uid resourceVersion");
    undo_retain_meanwhile(p->graph, volume);
    if (!volume_is_released(volume->live))
        undo_hold(volume, HOLD_CONFLICT, "it is bound to another claim now");
}

bool undo_saves_volume(const struct undo_object *o)
{
    return o != NULL && undo_is(o, VOLUMES) && o->step.action == UNDO_UPDATE && !volume_is_released(o->live) &&
           !volume_is_retained(o->live) && (o->step.interim != NULL || volume_is_retained(o->step.target));
}

static void refine_volume(struct undo_plan *p, struct undo_object *volume)
{
    const struct undo_step *s = &volume->step;
    if (s->action == UNDO_UPDATE)
        guard_binding(p, volume);
    if (s->action == UNDO_UPDATE && volume_is_retained(volume->live) && !volume_is_retained(s->target))
        guard_policy(p, volume);
    if ((s->action == UNDO_UPDATE && s->claim != NULL && is_offered_for_deletion(volume->live)) ||
        (s->action == UNDO_CREATE && json_at(s->target, "spec.claimRef.uid") != NULL))
        undo_retain_meanwhile(p->graph, volume);

    const bool is_kept = s->undo != NULL && s->undo->cause == 0 && !volume_is_retained(s->undo->previous);
    if (s->action == UNDO_DELETE && is_kept && volume_is_retained(volume->live))
        volume->step = (struct undo_step){.note = "it keeps the data of a replaced claim"};
}

/* Only its status names the content, and that is bound to the former UID. */
static void limit_snapshot(UNUSED struct undo_plan *p, struct undo_object *o)
{
    if (o->step.is_lost && json_at(o->step.original, "status.boundVolumeSnapshotContentName") != NULL)
        o->step.shortfall = "it does not get its former content back, and may take a new snapshot under the old name";
}

/* --- addresses of Services and Nodes --- */

static bool has_cluster_ip(const struct json *service, const struct json *address)
{
    return json_same(json_at(service, "spec.clusterIP"), address) && !slice_is(json_string(address), "None");
}

static bool has_external_address(const struct json *service, const struct json *address)
{
    return slice_equal(service_external_address(service), json_string(address));
}

static bool has_node_port(const struct json *service, const struct json *port)
{
    for (struct json_iterator i = json_iterate(json_at(service, "spec.ports")); json_next(&i);)
        if (json_same(json_get(i.value, "nodePort"), port))
            return true;
    return json_same(json_at(service, "spec.healthCheckNodePort"), port);
}

/* True if another Service will have the value. Without a list of all, only an earlier run's result shows that. */
static bool is_occupied(struct undo_plan *p, struct undo_object *service, const char *what, const struct json *value,
                        bool (*has)(const struct json *service, const struct json *value))
{
    if (value == NULL || has(service->live, value))
        return false;

    const char *taker = NULL;
    if (is_created_by_undo(service) && !object_is_unfinished(service->live) &&
        map_get(&p->graph->unlisted, SLICE("services")) != NULL && has(service->step.original, value))
        taker = "another Service";
    UNDO_EACH (o, p->graph)
        if (undo_is(o, "services") && has(o->live, value) && (!o->step.is_planned || has(o->step.original, value)))
            taker = undo_title(p->graph, o);

    if (taker != NULL)
        service->step.shortfall = UNDO_TEXT(p, "%s is taken by %s, so it gets another one", what, taker);
    return taker != NULL;
}

static void keep_live_members(struct json_doc *d, struct json *wanted, const struct json *live, const char *names)
{
    object_remove(wanted, names);
    for (struct json_iterator i = json_iterate(live); json_next(&i);)
        if (list_has(names, i.key))
            json_set_slice(d, wanted, i.key, json_copy(d, i.value));
}

static void limit_service(struct undo_plan *p, struct undo_object *o)
{
    struct json_doc *d = p->graph->doc;
    struct json *spec = json_get(o->step.wanted, "spec");
    const struct json *live = json_get(o->live, "spec");

    if (is_occupied(p, o, "a node port", json_get(spec, "healthCheckNodePort"), has_node_port))
        keep_live_members(d, spec, live, "healthCheckNodePort");
    for (struct json_iterator i = json_iterate(json_get(spec, "ports")); json_next(&i);)
        if (is_occupied(p, o, "a node port", json_get(i.value, "nodePort"), has_node_port))
            keep_live_members(d, i.value, json_element(json_get(live, "ports"), i.position - 1), "nodePort");

    if (is_occupied(p, o, "its address", json_get(spec, "clusterIP"), has_cluster_ip))
        keep_live_members(d, spec, live, "clusterIP clusterIPs");
}

/* A load balancer gives out a requested address, and leaves it when the request is withdrawn. */
static void refine_service(struct undo_plan *p, struct undo_object *o)
{
    struct undo_step *s = &o->step;
    struct json_doc *d = p->graph->doc;
    if (s->is_lost && undo_is_present(o) && differ_in(s->wanted, o->live, "spec.clusterIP"))
        replace(o);

    const struct slice address = service_external_address(s->original);
    if (address.size == 0 || !slice_is(json_string_at(s->target, "spec.type"), "LoadBalancer") ||
        (!gets_new_uid(o) && undo_has_original_status(o)))
        return;
    if (is_occupied(p, o, "its external address", json_new_string(d, address), has_external_address))
        return;
    if (json_at(s->target, "spec.loadBalancerIP") != NULL || (s->action == UNDO_NOTHING && s->undo != NULL))
        return;

    s->interim = json_copy(d, s->target);
    json_set_string(d, json_get(s->interim, "spec"), "loadBalancerIP", address);
    s->note = UNDO_TEXT(p, "it asks for its external address %s again", address.data);
    if (s->action == UNDO_NOTHING)
        s->action = UNDO_UPDATE;
}

/* Hand-written Endpoints go with their Service. */
static void refine_endpoints(struct undo_plan *p, struct undo_object *o)
{
    if (o->step.is_lost && undo_is_present(o) && undo_action_of(undo_graph_service(p->graph, o)) == UNDO_REPLACE)
        replace(o);
}

/* A Node that has registered again keeps its new range, which cannot change. */
static void limit_node(struct undo_plan *p, struct undo_object *o)
{
    struct json_doc *d = p->graph->doc;
    if (o->step.is_lost && json_at(o->live, "spec.podCIDR") != NULL)
        keep_live_members(d, json_ensure_object(d, o->step.wanted, "spec"), json_get(o->live, "spec"),
                          "podCIDR podCIDRs");
}

/* --- tokens --- */

static void limit_secret(struct undo_plan *p, struct undo_object *o)
{
    const struct slice uid = token_account_uid(o->step.wanted);
    const struct undo_object *account =
        undo_graph_find(p->graph, "serviceaccounts", o->namespace, token_account_name(o->step.wanted));
    if (!o->step.is_lost || !slice_is(json_string_at(o->step.wanted, "type"), "kubernetes.io/service-account-token"))
        return;
    if (undo_is_present(account) && slice_equal(object_uid(account->live), uid))
        return;

    token_drop(o->step.wanted);
    if (o->live == NULL)
        o->step.note = "it gets a new token, because the ServiceAccount of the old one is gone or cannot be read";
}

/* --- rollouts --- */

bool undo_has_original_status(const struct undo_object *o)
{
    const struct json *original = o->step.original;
    if (undo_is(o, "services"))
        return slice_equal(service_external_address(original), service_external_address(o->live));
    return json_same(json_at(original, "status.currentRevision"), json_at(o->live, "status.currentRevision"));
}

static bool is_scaled_to_zero(const struct undo_object *set) { return json_int_at(set->live, "spec.replicas", 1) == 0; }

/* A StatefulSet that is new or has no pods takes its template for the current revision. So it first gets the old
 * template, and replaces no pod meanwhile. */
static void resume_rollout(struct undo_plan *p, struct undo_object *set)
{
    struct undo_step *s = &set->step;
    struct json_doc *d = p->graph->doc;
    const struct undo_object *revision = undo_graph_find(p->graph, "controllerrevisions.apps", set->namespace,
                                                         json_string_at(s->original, "status.currentRevision"));
    struct json *template =
        revision == NULL ? NULL : json_copy(d, json_at(revision->step.wanted, "data.spec.template"));
    if (template == NULL) {
        undo_hold(set, HOLD_CONFLICT, "its earlier revision is unknown, so all of its pods would get the newest one");
        return;
    }

    object_remove(template, "$patch");
    s->interim = json_copy(d, s->target);
    json_set(d, json_get(s->interim, "spec"), "template", template);
    if (!gets_new_uid(set) && is_scaled_to_zero(set)) {
        json_set_int(d, json_get(s->interim, "spec"), "replicas", 0);
        return;
    }

    object_remove(json_get(s->interim, "spec"), "updateStrategy");
    json_set_str(d, json_ensure_object(d, s->interim, "spec.updateStrategy"), "type", "OnDelete");
}

static void refine_rollout(struct undo_plan *p, struct undo_object *set)
{
    struct undo_step *s = &set->step;
    const bool has_moved_on = undo_is_present(set) && !undo_has_original_status(set);
    const bool is_partitioned = json_int_at(s->target, "spec.updateStrategy.rollingUpdate.partition", 0) > 0;
    if (s->is_lost && has_moved_on && !is_created_by_undo(set))
        replace(set);

    if (gets_new_uid(set) || (has_moved_on && object_is_unfinished(set->live)) ||
        (is_partitioned && s->action == UNDO_UPDATE && is_scaled_to_zero(set)))
        resume_rollout(p, set);
    else if (is_partitioned && has_moved_on)
        s->shortfall = "its rollout has gone on, so the pods below its partition have another revision";
}

static void refine_statefulset(struct undo_plan *p, struct undo_object *set)
{
    struct undo_step *s = &set->step;
    if (s->wanted != NULL && workload_is_rolling(s->original))
        refine_rollout(p, set);
    if (s->action != UNDO_UPDATE || !statefulset_drops_claims(set->live, s->target))
        return;

    s->note = "this deletes the claims of the replicas that it removes";
    if (!statefulset_deletes_claims(set->live, "whenScaled"))
        undo_hold(set, HOLD_CONFLICT, "its present policy retains those claims");
}

bool undo_has_reverted_template(const struct undo_object *set)
{
    const struct undo_step *s = &set->step;
    bool was_changed = false;
    UNDO_EACH_CHANGE (c, set)
        was_changed |= c->cause != 0 && differ_in(c->object, set->live, "spec.template");
    return (undo_is(set, STATEFULSETS) || undo_is(set, "daemonsets.apps")) && was_changed && s->is_planned &&
           s->wanted != NULL && s->action == UNDO_NOTHING;
}

/* A StatefulSet's rolling update waits until the broken pod is ready, as in Kubernetes. An outline has no conditions. */
bool undo_is_stale_pod(const struct undo_object *set, const struct undo_object *pod)
{
    if (!undo_is(pod, "pods") || !undo_is_present(pod) || object_is_older_than(pod->live, set->step.first->time_ms) ||
        !json_same(json_get(controller_of(pod->live), "uid"), json_at(set->live, "metadata.uid")))
        return false;

    const struct json *labels = json_at(pod->live, "metadata.labels");
    const bool is_manual = slice_is(json_string_at(set->live, "spec.updateStrategy.type"), "OnDelete");
    if (!undo_is(set, STATEFULSETS))
        return is_manual && !json_same(json_get(labels, "pod-template-generation"),
                                       json_get(json_at(set->live, "metadata.annotations"),
                                                "deprecated.daemonset.template.generation"));

    const struct json *revision = json_get(labels, "controller-revision-hash");
    return !json_same(revision, json_at(set->live, "status.updateRevision")) &&
           !json_same(revision, json_at(set->step.original, "status.currentRevision")) &&
           (is_manual || !object_has_condition(pod->live, "Ready"));
}

/* Once a pod or a revision is back with its controller, that may delete it. */
static void refine_controlled(struct undo_plan *p, struct undo_object *o)
{
    struct undo_step *s = &o->step;
    const bool is_member = s->first->role == ROLE_MEMBER;
    const bool has_new_controller = gets_new_uid(undo_graph_owner(p->graph, controller_of(s->original)));

    if (is_member && has_new_controller && undo_is_present(o) && !is_created_by_undo(o))
        replace(o);
    if (s->action == UNDO_CREATE && !has_new_controller && (is_member || s->undo != NULL))
        *s = (struct undo_step){.is_left_out = true};
}

/* --- versions of custom resources --- */

/* Only a CRD's webhook knows how its versions differ, and it converts no request for a version that is not served. */
static void check_version(struct undo_plan *p, struct undo_object *o)
{
    const struct slice stored = json_string_at(o->step.original, "apiVersion");
    const struct undo_object *crd = undo_graph_crd(p->graph, o);
    if (o->step.action == UNDO_NOTHING || stored.size == 0 || slice_is(stored, o->version) || crd == NULL)
        return;

    const struct json *definition = crd->live != NULL ? crd->live : crd->step.wanted;
    if (definition == NULL)
        undo_hold(o, HOLD_CONFLICT, UNDO_TEXT(p, "it was stored as %s, and may need a conversion", stored.data));
    else if (slice_is(json_string_at(definition, "spec.conversion.strategy"), "Webhook"))
        undo_hold(o, HOLD_BLOCKED,
                  UNDO_TEXT(p, "only a webhook can convert it: serve %s during the undo", stored.data));
}

/* --- all kinds --- */

/* In the order in which they apply. Each function may be NULL. */
static const struct kind_rule {
    const char *resource;
    void (*limit)(struct undo_plan *p, struct undo_object *o);
    void (*refine)(struct undo_plan *p, struct undo_object *o);
} kind_rules[] = {
    {VOLUMES, limit_volume, refine_volume},
    {CLAIMS, limit_claim, refine_claim},
    {"volumesnapshots.snapshot.storage.k8s.io", limit_snapshot, NULL},
    {"services", limit_service, refine_service},
    {"endpoints", NULL, refine_endpoints},
    {"nodes", limit_node, NULL},
    {"secrets", limit_secret, NULL},
    {STATEFULSETS, NULL, refine_statefulset},
};

void undo_limit_wanted(struct undo_plan *p)
{
    for (const struct kind_rule *rule = kind_rules; rule < kind_rules + ARRAY_LEN(kind_rules); rule++)
        UNDO_EACH (o, p->graph)
            if (rule->limit != NULL && o->step.is_planned && o->step.wanted != NULL && undo_is(o, rule->resource))
                rule->limit(p, o);
}

static void follow_replaced_owner(struct undo_plan *p, struct undo_object *o)
{
    for (struct json_iterator i = json_iterate(object_owners(o->step.target)); json_next(&i);)
        if (o->step.action == UNDO_NOTHING && gets_new_uid(undo_graph_live_owner(p->graph, i.value)))
            o->step.action = UNDO_UPDATE;
}

void undo_refine_actions(struct undo_plan *p)
{
    for (const struct kind_rule *rule = kind_rules; rule < kind_rules + ARRAY_LEN(kind_rules); rule++)
        UNDO_EACH (o, p->graph)
            if (rule->refine != NULL && o->step.is_planned && undo_is(o, rule->resource))
                rule->refine(p, o);

    UNDO_EACH (o, p->graph) {
        if (!o->step.is_planned)
            continue;
        if (o->step.is_lost && o->step.first->role != ROLE_ORDINARY)
            refine_controlled(p, o);
        follow_replaced_owner(p, o);
        check_version(p, o);
    }
}
