/* keelson why: reads a pod and its events, and prints the scheduler's recorded decision. For a ResourceClaim
 * without devices, it explains a pod that waits for the claim. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include <stdio.h>

#include "common/env/clock.h"
#include "common/process/flags.h"
#include "common/encoding/json.h"
#include "common/kube/decision.h"
#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "common/kube/resource_claim.h"
#include "common/mem.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/cmd/decision.h"
#include "tools/keelson/state/files.h"

#define REQUEST_MS 5000
#define HOSTNAME_LABEL "kubernetes.io/hostname"

/* *ret is NULL after an error. */
static int ask(struct api *a, const char *path, struct json_doc *d, struct json **ret, struct err *reterr)
{
    const int rv = api_get(a, path, d, ret, reterr);
    if (rv != 0)
        *ret = NULL;
    return rv;
}

/* Frees `path`. NULL: there is no such object, or a warning names the error. */
static struct json *ask_or_warn(struct api *a, char *path, struct json_doc *d)
{
    struct json *object;
    struct err why;
    const int rv = ask(a, path, d, &object, &why);
    if (rv != 0 && rv != ERR_NOT_FOUND)
        (void)fprintf(stderr, "keelson: warning: %s\n", why.message);
    mem_free(path);
    return object;
}

/* Leaves *ret NULL for an event without a decision. */
static int read_decision(struct api *a, const struct json *event, struct json_doc *d, struct json **ret,
                         struct err *reterr)
{
    SCOPED_TEXT char *path = kube_path(SCHEDULER_DECISION_PATH "/api/v1/namespaces/%.*s/events/%.*s",
                                       SLICE_ARGS(json_string_at(event, "metadata.namespace")),
                                       SLICE_ARGS(json_string_at(event, "metadata.name")));
    const int rv = ask(a, path, d, ret, reterr);
    return rv == ERR_NOT_FOUND ? 0 : rv;
}

/* An ephemeral volume's claim is named after the pod and the volume. NULL: the volume has no claim. */
static char *claim_path(const struct json *pod, const struct json *volume)
{
    const struct slice namespace = json_string_at(pod, "metadata.namespace");
    const struct slice name = json_string_at(volume, "persistentVolumeClaim.claimName");
    if (name.size > 0)
        return kube_path("/api/v1/namespaces/%.*s/persistentvolumeclaims/%.*s", SLICE_ARGS(namespace),
                         SLICE_ARGS(name));
    if (json_get(volume, "ephemeral") == NULL)
        return NULL;
    return kube_path("/api/v1/namespaces/%.*s/persistentvolumeclaims/%.*s-%.*s", SLICE_ARGS(namespace),
                     SLICE_ARGS(json_string_at(pod, "metadata.name")), SLICE_ARGS(json_string_at(volume, "name")));
}

/* The scheduler's event names a claim that is missing. */
static struct json *read_volume_claims(struct api *a, const struct json *pod, struct json_doc *d)
{
    struct json *claims = json_new_array(d);
    for (struct json_iterator i = json_iterate(json_at(pod, "spec.volumes")); json_next(&i);) {
        char *path = claim_path(pod, i.value);
        struct json *claim = path == NULL ? NULL : ask_or_warn(a, path, d);
        if (claim != NULL)
            json_append(claims, claim);
    }
    return claims;
}

/* Empty unless the volume is tied to one node, as a local-path volume is. */
static struct slice host_of(const struct json *volume)
{
    const struct json *terms = json_at(volume, "spec.nodeAffinity.required.nodeSelectorTerms");
    const struct json *rule =
        json_find(json_get(json_element(terms, 0), "matchExpressions"), "key", SLICE(HOSTNAME_LABEL));
    const struct json *values = json_get(rule, "values");
    const bool is_tied =
        json_size(terms) == 1 && json_size(values) == 1 && slice_is(json_string_at(rule, "operator"), "In");
    return is_tied ? json_string(json_element(values, 0)) : SLICE("");
}

/* NULL: the claim's volume is not tied to a node, or that is unknown. */
static struct json *read_volume_node(struct api *a, const struct json *claim, struct json_doc *d)
{
    const struct slice volume = json_string_at(claim, "spec.volumeName");
    if (volume.size == 0)
        return NULL;
    const struct slice host =
        host_of(ask_or_warn(a, kube_path("/api/v1/persistentvolumes/%.*s", SLICE_ARGS(volume)), d));
    if (host.size == 0)
        return NULL;
    const struct json *list =
        ask_or_warn(a, kube_path("/api/v1/nodes?labelSelector=" HOSTNAME_LABEL "%%3D%.*s", SLICE_ARGS(host)), d);
    if (list == NULL)
        return NULL;

    const struct json *node = json_element(json_get(list, "items"), 0);
    struct json *found = json_new_object(d);
    json_set_string(d, found, "name", host);
    json_set_bool(d, found, "exists", node != NULL);
    json_set_bool(d, found, "ready", node_is_ready(node));
    return found;
}

static struct json *read_volume_nodes(struct api *a, const struct json *claims, struct json_doc *d)
{
    struct json *all = json_new_object(d);
    for (struct json_iterator i = json_iterate(claims); json_next(&i);) {
        struct json *node = read_volume_node(a, i.value, d);
        if (node != NULL)
            json_set_slice(d, all, json_string_at(i.value, "metadata.name"), node);
    }
    return all;
}

static int look(struct api *a, struct slice namespace, struct slice name)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *pod = NULL, *events = NULL, *decision = NULL;
    SCOPED(buf_release) struct buf path = {0}, text = {0};
    struct err err;
    kube_path_append(&path, "/api/v1/namespaces/%.*s/pods/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    int rv = ask(a, path.data, d, &pod, &err);
    if (rv == 0) {
        buf_reset(&path);
        kube_path_append(&path, "/api/v1/namespaces/%.*s/events?fieldSelector=involvedObject.uid%%3D%.*s",
                         SLICE_ARGS(namespace), SLICE_ARGS(json_string_at(pod, "metadata.uid")));
        rv = ask(a, path.data, d, &events, &err);
    }
    const struct json *event = rv == 0 ? decision_event(pod, events) : NULL;
    if (event != NULL)
        rv = read_decision(a, event, d, &decision, &err);
    if (pod != NULL && events != NULL) {
        struct decision_facts facts = {.pod = pod, .event = event, .decision = decision};
        if (json_string_at(pod, "spec.nodeName").size == 0)
            facts.volume_claims = read_volume_claims(a, pod, d);
        facts.volume_nodes = read_volume_nodes(a, facts.volume_claims, d);
        decision_print(&facts, (int64_t)clock_wall_ms(api_clock(a)) * 1000, &text);
        (void)fputs(text.data, stdout);
    }
    return rv == 0 ? 0 : complain(&err);
}

/* Leaves *ret NULL if no unscheduled pod uses the claim. */
static int find_waiting(struct api *a, const struct json *claim, struct json_doc *d, const struct json **ret,
                        struct err *reterr)
{
    struct json *page = NULL;
    int rv;
    do {
        char *path = kube_path("/api/v1/namespaces/%.*s/pods?fieldSelector=spec.nodeName%%3D&limit=200&continue=%.*s",
                               SLICE_ARGS(json_string_at(claim, "metadata.namespace")),
                               SLICE_ARGS(json_string_at(page, "metadata.continue")));
        rv = ask(a, path, d, &page, reterr);
        mem_free(path);
        for (struct json_iterator i = json_iterate(json_get(page, "items")); *ret == NULL && json_next(&i);)
            *ret = decision_pod_uses(i.value, claim) ? i.value : NULL;
    } while (*ret == NULL && json_string_at(page, "metadata.continue").size > 0);
    return rv;
}

static int look_at_claim(struct api *a, struct slice namespace, struct slice name)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *claim = NULL;
    const struct json *pod = NULL;
    SCOPED(buf_release) struct buf text = {0};
    struct err err;
    SCOPED_TEXT char *path =
        kube_path(RESOURCE_API "/namespaces/%.*s/resourceclaims/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    int rv = ask(a, path, d, &claim, &err);
    if (rv == 0 && !decision_print_claim(claim, &text)) {
        rv = find_waiting(a, claim, d, &pod, &err);
        buf_append_str(&text,
                       pod != NULL ? "This pod waits for it:\n\n"
                       : rv == 0 ? "No pending pod uses it. A claim gets its devices when its first pod is scheduled.\n"
                                 : "");
    }
    if (text.size > 0)
        (void)fputs(text.data, stdout);
    return rv != 0 ? complain(&err) : pod != NULL ? look(a, namespace, json_string_at(pod, "metadata.name")) : 0;
}

/* Accepts "pod/web-0", as kubectl does, or the name alone. Returns an empty name for any other kind. */
static struct slice pod_name(const char *argument)
{
    static const char *const kinds[] = {"pod", "pods", "po"};
    struct slice rest = slice_str(argument);
    if (strchr(argument, '/') == NULL)
        return rest;
    struct slice kind = slice_cut(&rest, '/');
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (slice_is(kind, kinds[i]))
            return rest;
    return SLICE("");
}

int keelson_why(struct keelson_args a)
{
    const char *directory = cluster_directory_to_read(), *namespace = "default";
    const struct flag flags[] = {
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "directory of the cluster"},
        {.name = "namespace",
         .letter = 'n',
         .type = FLAG_TEXT,
         .target = &namespace,
         .help = "namespace of the pod or claim"},
        {0}};
    struct cluster c = {0};
    const char *wanted = NULL;
    int rv = cluster_open(a, flags, KEELSON_WHY_USAGE, &directory, &c, &wanted);
    if (rv >= 0)
        return rv;
    struct slice rest = slice_str(wanted);
    const struct slice kind = slice_cut(&rest, '/');
    const bool of_claim = rest.size > 0 && (slice_is(kind, "resourceclaim") || slice_is(kind, "resourceclaims"));
    const struct slice name = of_claim ? rest : pod_name(wanted);
    if (name.size == 0)
        return complain_usage(KEELSON_WHY_USAGE);
    struct api *api = cluster_api(&c, "admin", NULL, REQUEST_MS, NULL);
    if (api == NULL) {
        (void)fprintf(stderr, "keelson: cannot read the administrator's certificate in %s/pki\n", c.directory);
        return 1;
    }
    const int status = (of_claim ? look_at_claim : look)(api, slice_str(namespace), name);
    api_close(api);
    return status;
}
