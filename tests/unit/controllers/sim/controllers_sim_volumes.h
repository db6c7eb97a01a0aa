/* Claims and volumes: each claim has one volume and each volume one claim, nothing goes that is kept or in use, and a
 * volume for one node is attached to one. */
#ifndef TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_VOLUMES_H
#define TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_VOLUMES_H

#include "tests/unit/controllers/sim/controllers_sim.h"

#define DISKS 5 /* disk-0, …; a person deletes the last one now and then, and makes it anew */
#define NEEDS 6 /* claims that want one */
#define DISK                                                                                                           \
    "{'metadata':{'name':'disk-%d'},'spec':{'capacity':{'storage':'%dGi'},'accessModes':['ReadWriteOnce'],'hostPath':" \
    "{'path':'/d'},'storageClassName':'manual'}}"
#define CLAIM(size, more) "{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'" size "'}}" more "}"
#define POD_WITH(volume, node)                                                                                         \
    "{'metadata':{'name':'%s'},'spec':{'nodeSelector':{" node "},'volumes':[{'name':'v'," volume                       \
    "}],'containers':[{'name':'c','image':'i:1'}]}}"
#define STEADY "'steady':'yes'"

static void volumes_begin(struct world *w)
{
    post(w, "/apis/storage.k8s.io/v1/storageclasses",
         "{'metadata':{'name':'manual'},'provisioner':'kubernetes.io/no-provisioner','allowVolumeExpansion':true}");
    for (int i = 0; i < DISKS; i++)
        post(w, "/api/v1/persistentvolumes", DISK, i, i + 1);
    post(w, "/api/v1/persistentvolumes",
         "{'metadata':{'name':'net'},'spec':{'capacity':{'storage':'1Gi'},'accessModes':['ReadWriteOnce'],'csi':{'"
         "driver':'d.example',"
         "'volumeHandle':'h'},'storageClassName':'net'}}");
    post(w, CORE "/persistentvolumeclaims",
         "{'metadata':{'name':'shared'},'spec':" CLAIM("1Gi", ",'storageClassName':'net','volumeName':'net'") "}");
    post(w, APPS "/statefulsets",
         "{'metadata':{'name':'data'},'spec':{'replicas':2,'selector':{'matchLabels':{'app':'data'}},'template':{'"
         "metadata':{'labels':{"
         "'app':'data'}},'spec':{'nodeSelector':{" STEADY
         "},'containers':[{'name':'c','image':'i:1','volumeMounts':[{'name':'d','mountPath':'/d'}]}]}},"
         "'volumeClaimTemplates':[{'metadata':{'name':'d'},'spec':" CLAIM("1Gi", "") "}]}}");
}

static void change_claim(struct world *w)
{
    char body[512], name[16], line[96];
    const unsigned n = (unsigned)below(&w->sim, NEEDS), size = 1 + (unsigned)below(&w->sim, 4);
    (void)snprintf(body, sizeof body,
                   "{'metadata':{'name':'need-%u'},'spec':" CLAIM("%uGi", ",'storageClassName':'manual'") "}", n, size);
    if (try(w, body, "POST " CORE "/persistentvolumeclaims") == 409) {
        (void)snprintf(line, sizeof line, "PATCH " CORE "/persistentvolumeclaims/need-%u", n);
        (void)tell(&w->sim, line, "{'spec':{'resources':{'requests':{'storage':'%uGi'}}}}", size + 3); /* it may not */
        if (chance(w, 2))
            (void)try(w, "", "DELETE " CORE "/persistentvolumeclaims/need-%u", n);
    }
    (void)snprintf(name, sizeof name, "use-%u", n);
    (void)snprintf(body, sizeof body, POD_WITH("'persistentVolumeClaim':{'claimName':'need-%u'}", STEADY), name, n);
    if (try(w, body, "POST " CORE "/pods") == 409 && chance(w, 2))
        (void)try(w, "", "DELETE " CORE "/pods/%s", name);
}

static int make_ephemeral(struct world *w)
{
    char body[512];
    (void)snprintf(body, sizeof body,
                   POD_WITH("'ephemeral':{'volumeClaimTemplate':{'spec':" CLAIM("1Gi", "") "}}", STEADY), "tmp");
    return try(w, body, "POST " CORE "/pods");
}

static void volumes_change(struct world *w)
{
    char body[512];
    struct seen *o;
    for (int i = 0; i < 4; i++)
        change_claim(w);
    for (size_t at = 0; (o = next(w, VOLUMES, &at)) != NULL;)
        if (slice_is(json_string_at(o->tree, "status.phase"), "Released") && chance(w, 2))
            (void)try(w, "{'spec':{'claimRef':null}}", "PATCH /api/v1/persistentvolumes/%.*s", SLICE_ARGS(name_of(o)));
    (void)snprintf(body, sizeof body, DISK, DISKS - 1, DISKS);
    if (try(w, body, "POST /api/v1/persistentvolumes") == 409 && chance(w, 2))
        (void)try(w, "", "DELETE /api/v1/persistentvolumes/disk-%d", DISKS - 1);
    if (make_ephemeral(w) == 409 && chance(w, 2))
        (void)try(w, "", "DELETE " CORE "/pods/tmp");
    if (chance(w, 2)) {
        (void)try(w, "", "DELETE " CORE "/persistentvolumeclaims/d-data-1");
        (void)try(w, "", "DELETE " CORE "/pods/data-1");
    }
    for (int i = 0; i < 2; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "hop-%d", i);
        (void)snprintf(body, sizeof body,
                       POD_WITH("'persistentVolumeClaim':{'claimName':'shared'}", "'kubernetes.io/hostname':'n%d'"),
                       name, i);
        if (try(w, body, "POST " CORE "/pods") == 409 && chance(w, 2))
            (void)try(w, "", "DELETE " CORE "/pods/%s", name);
    }
}

static void volumes_finish(struct world *w)
{
    (void)try(w, "", "DELETE " CORE "/pods/hop-1");
    (void)make_ephemeral(w);
}

/* --- the agents and the driver --- */

static struct seen *attachment_on(struct world *w, struct slice node)
{
    struct seen *o;
    for (size_t at = 0; (o = next(w, ATTACHMENTS, &at)) != NULL;)
        if (slice_equal(json_string_at(o->tree, "spec.nodeName"), node))
            return o;
    return NULL;
}

static bool is_attached(const struct seen *attachment)
{
    return attachment != NULL && json_bool_at(attachment->tree, "status.attached", false);
}

static bool has_mounted(struct world *w, struct slice node)
{
    return json_size(json_at(find(w, MEMBERS, "%.*s", SLICE_ARGS(node))->tree, "status.volumesInUse")) > 0;
}

/* The agent tells what it has mounted before it begins a pod, and after the pod's end. */
static void tell_mounts(struct world *w, int i)
{
    char node[16];
    (void)snprintf(node, sizeof node, "n%d", i);
    const struct seen *pod = find(w, PODS, "default/hop-%d", i);
    const bool wants = pod != NULL && pod->placed > 0, has = has_mounted(w, slice_str(node));
    if (wants && !has && is_attached(attachment_on(w, slice_str(node))))
        (void)try(w, "{'status':{'volumesInUse':['kubernetes.io/csi/d.example^h']}}", "PATCH /api/v1/nodes/%s/status",
                  node);
    else if (!wants && has)
        (void)try(w, "{'status':{'volumesInUse':null}}", "PATCH /api/v1/nodes/%s/status", node);
}

static bool may_begin(struct world *w, const struct seen *pod)
{
    return !slice_has_prefix(name_of(pod), SLICE("hop-")) || has_mounted(w, json_string_at(pod->tree, "spec.nodeName"));
}

static void volumes_live(struct world *w)
{
    char names[16][80];
    size_t n = 0;
    struct seen *o;
    for (size_t at = 0; (o = next(w, ATTACHMENTS, &at)) != NULL && n < ARRAY_LEN(names);)
        if (!is_attached(o))
            (void)snprintf(names[n++], sizeof names[0], "%.*s", SLICE_ARGS(name_of(o)));
    while (n > 0)
        (void)try(w, "{'status':{'attached':true}}", "PATCH /apis/storage.k8s.io/v1/volumeattachments/%s/status",
                  names[--n]);
    for (size_t at = 0; (o = next(w, VOLUMES, &at)) != NULL && n < ARRAY_LEN(names);) {
        const struct json *held = json_at(o->tree, "metadata.finalizers");
        if (o->going > 0 && json_size(held) == 1 &&
            slice_is(json_string(json_element(held, 0)), "keelson.io/local-path"))
            (void)snprintf(names[n++], sizeof names[0], "%.*s", SLICE_ARGS(name_of(o)));
    }
    while (n > 0) /* the folder is removed */
        (void)try(w, "{'metadata':{'finalizers':null}}", "PATCH /api/v1/persistentvolumes/%s", names[--n]);
    for (int i = 0; i < 2; i++)
        tell_mounts(w, i);
}

/* --- judging --- */

static bool is_bound(const struct seen *o) { return slice_is(json_string_at(o->tree, "status.phase"), "Bound"); }

static bool uses(const struct seen *pod, const struct seen *claim)
{
    struct json_iterator i = json_iterate(json_at(pod->tree, "spec.volumes"));
    while (slice_equal(namespace_of(pod), namespace_of(claim)) && json_next(&i))
        if (slice_equal(json_string_at(i.value, "persistentVolumeClaim.claimName"), name_of(claim)))
            return true;
    return false;
}

static void judge_claim(struct world *w, const struct seen *o)
{
    struct seen *other;
    struct slice volume = json_string_at(o->tree, "spec.volumeName"),
                 before = json_string_at(o->before, "spec.volumeName");
    if (before.size > 0 && !slice_equal(before, volume))
        broken(&w->sim, "%.*s changes its volume", SLICE_ARGS(name_of(o)));
    for (size_t at = 0; !o->gone && is_bound(o) && (other = next(w, CLAIMS, &at)) != NULL;)
        if (other != o && is_bound(other) && slice_equal(json_string_at(other->tree, "spec.volumeName"), volume))
            broken(&w->sim, "%.*s and %.*s have one volume", SLICE_ARGS(name_of(o)), SLICE_ARGS(name_of(other)));
    for (size_t at = 0; o->gone && (other = next(w, PODS, &at)) != NULL;)
        if (other->placed > 0 && other->placed < o->going && uses(other, o))
            broken(&w->sim, "%.*s goes while %.*s uses it", SLICE_ARGS(name_of(o)), SLICE_ARGS(name_of(other)));
}

static void judge_volume(struct world *w, const struct seen *o)
{
    char last[16];
    struct seen *claim;
    (void)snprintf(last, sizeof last, "disk-%d", DISKS - 1);
    const bool made = slice_has_prefix(name_of(o), SLICE("pvc-"));
    if ((o->gone || o->going == w->version) && !made && !slice_is(name_of(o), last))
        broken(&w->sim, "%.*s is to be retained, and goes", SLICE_ARGS(name_of(o)));
    for (size_t at = 0; (o->gone || (made && o->going == w->version)) && (claim = next(w, CLAIMS, &at)) != NULL;)
        if (slice_equal(json_string_at(claim->tree, "spec.volumeName"), name_of(o)) && is_bound(claim))
            broken(&w->sim, "%.*s loses its volume", SLICE_ARGS(name_of(claim)));
}

static void judge_attachment(struct world *w, const struct seen *o)
{
    struct seen *other;
    struct slice node = json_string_at(o->tree, "spec.nodeName");
    for (size_t at = 0; o->before == NULL && (other = next(w, ATTACHMENTS, &at)) != NULL;)
        if (other != o)
            broken(&w->sim, "the volume is attached to %.*s and %.*s", SLICE_ARGS(node),
                   SLICE_ARGS(json_string_at(other->tree, "spec.nodeName")));
    if (o->gone && has_mounted(w, node))
        broken(&w->sim, "the volume is taken from %.*s, which has mounted it", SLICE_ARGS(node));
}

static void volumes_judge(struct world *w, enum kind kind, const struct seen *o)
{
    if (kind == CLAIMS)
        judge_claim(w, o);
    else if (kind == VOLUMES)
        judge_volume(w, o);
    else if (kind == ATTACHMENTS)
        judge_attachment(w, o);
}

static int64_t gigabytes(const struct json *tree, const char *path)
{
    return strtoll(json_string_at(tree, path).size > 0 ? json_string_at(tree, path).data : "0", NULL, 10);
}

static const char *claim_left(struct world *w, const struct seen *claim)
{
    struct slice name = name_of(claim);
    const struct seen *volume = find(w, VOLUMES, "%.*s", SLICE_ARGS(json_string_at(claim->tree, "spec.volumeName")));
    const int64_t wants = gigabytes(claim->tree, "spec.resources.requests.storage");
    struct seen *o;
    for (size_t at = 0; !is_bound(claim) && (o = next(w, VOLUMES, &at)) != NULL;)
        if (slice_is(json_string_at(o->tree, "status.phase"), "Available") &&
            slice_equal(json_string_at(o->tree, "spec.storageClassName"),
                        json_string_at(claim->tree, "spec.storageClassName")) &&
            gigabytes(o->tree, "spec.capacity.storage") >= wants)
            return because(w, "%.*s has no volume, and %.*s is free", SLICE_ARGS(name), SLICE_ARGS(name_of(o)));
    if (!is_bound(claim))
        return slice_has_prefix(name, SLICE("need-")) ? NULL : because(w, "%.*s has no volume", SLICE_ARGS(name));
    if (volume == NULL || !is_bound(volume) ||
        !slice_equal(json_string_at(volume->tree, "spec.claimRef.uid"), uid_of(claim)))
        return because(w, "%.*s does not have the volume that it names", SLICE_ARGS(name));
    if (claim->going > 0)
        return NULL; /* a pod holds it */
    if (gigabytes(claim->tree, "status.capacity.storage") < wants ||
        gigabytes(volume->tree, "spec.capacity.storage") < wants)
        return because(w, "%.*s has not grown", SLICE_ARGS(name));
    return NULL;
}

static const char *volumes_left(struct world *w)
{
    struct seen *o;
    const char *why = NULL;
    for (size_t at = 0; why == NULL && (o = next(w, CLAIMS, &at)) != NULL;)
        why = claim_left(w, o);
    for (size_t at = 0; why == NULL && (o = next(w, VOLUMES, &at)) != NULL;) {
        struct slice claim = json_string_at(o->tree, "spec.claimRef.name");
        const struct seen *its = find(w, CLAIMS, "default/%.*s", SLICE_ARGS(claim));
        if (is_bound(o) && (its == NULL || !slice_equal(json_string_at(its->tree, "spec.volumeName"), name_of(o))))
            why = because(w, "%.*s is kept for %.*s, which has another one", SLICE_ARGS(name_of(o)), SLICE_ARGS(claim));
        if (slice_has_prefix(name_of(o), SLICE("pvc-")) && !is_bound(o))
            why = because(w, "nobody uses %.*s", SLICE_ARGS(name_of(o)));
    }
    const struct seen *hop = find(w, PODS, "default/hop-0"), *tmp = find(w, PODS, "default/tmp");
    if (why == NULL &&
        ((hop != NULL) != (attachment_on(w, SLICE("n0")) != NULL) || attachment_on(w, SLICE("n1")) != NULL))
        why = "the volume is not attached to the one node that needs it";
    if (why == NULL && ((hop != NULL && !is_ready(hop)) || (tmp != NULL && !is_ready(tmp))))
        why = "a pod waits for its volume";
    return why;
}

static const struct subject subject_volumes = {.begin = volumes_begin,
                                               .change = volumes_change,
                                               .live = volumes_live,
                                               .judge = volumes_judge,
                                               .finish = volumes_finish,
                                               .left = volumes_left};

#endif
