/* keelson node drain cordons a node and evicts its pods, respecting disruption budgets. DaemonSet pods and static
 * pods stay, as with kubectl drain. keelson node resume uncordons it. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"
#include "tools/keelson/api/api.h"

#include <stdio.h>

#include "common/kube/path.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"

#define DRAIN_S 600
#define MIRROR "kubernetes.io/config.mirror"

static int cordon(struct api *a, const char *name, bool closed, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *node, *response;
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", name);
    int status = 409;
    for (int tries = 0; status == 409 && tries < 10; tries++) { /* the node's status updates cause conflicts */
        status = api_request(a, "GET", path, NULL, d, &node, reterr);
        if (status != 200)
            break;
        json_set_bool(d, json_ensure_object(d, node, "spec"), "unschedulable", closed);
        status = api_request(a, "PUT", path, node, d, &response, reterr);
    }
    return api_result(status, reterr);
}

static bool stays(const struct json *pod)
{
    struct json_iterator i = json_iterate(json_at(pod, "metadata.ownerReferences"));
    struct slice phase = json_string_at(pod, "status.phase");
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "kind"), "DaemonSet"))
            return true;
    return json_get(json_at(pod, "metadata.annotations"), MIRROR) != NULL || slice_is(phase, "Succeeded") ||
           slice_is(phase, "Failed");
}

/* Evicts each pod that is not terminating yet. Returns the number of pods that remain, or ERR_*. */
static int evict_all(struct api *a, const char *name, struct buf *last, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list, *response;
    int left = 0;
    SCOPED_TEXT char *path = kube_path("/api/v1/pods?fieldSelector=spec.nodeName%%3D%s", name);
    int status = api_request(a, "GET", path, NULL, d, &list, reterr);
    struct json_iterator i = json_iterate(json_get(list, "items"));
    buf_reset(last); /* an earlier obstacle may be gone */
    while (status == 200 && json_next(&i)) {
        struct slice pod = json_string_at(i.value, "metadata.name"), ns = json_string_at(i.value, "metadata.namespace");
        struct err why;
        if (stays(i.value))
            continue;
        left++;
        if (json_string_at(i.value, "metadata.deletionTimestamp").size > 0) {
            if (last->size == 0)
                buf_printf(last, "%.*s/%.*s is still terminating", SLICE_ARGS(ns), SLICE_ARGS(pod));
            continue;
        }
        SCOPED_TEXT char *evictions =
            kube_path("/api/v1/namespaces/%.*s/pods/%.*s/eviction", SLICE_ARGS(ns), SLICE_ARGS(pod));
        struct json *eviction = json_new_object(d), *metadata = json_ensure_object(d, eviction, "metadata");
        json_set_str(d, eviction, "apiVersion", "policy/v1");
        json_set_str(d, eviction, "kind", "Eviction");
        json_set_string(d, metadata, "name", pod);
        json_set_string(d, metadata, "namespace", ns);
        int responded = api_request(a, "POST", evictions, eviction, d, &response, &why);
        if (responded >= 200 && responded < 300) {
            (void)printf("%.*s/%.*s evicted\n", SLICE_ARGS(ns), SLICE_ARGS(pod));
        } else if (responded != 404) { /* usually a disruption budget; retried */
            buf_reset(last);
            buf_printf(last, "%.*s/%.*s cannot be evicted: %s", SLICE_ARGS(ns), SLICE_ARGS(pod), why.message);
        }
    }
    return status == 200 ? left : status < 0 ? status : reterr->code;
}

static int drain(struct api *a, const char *name, struct err *reterr)
{
    SCOPED(buf_release) struct buf last = {0};
    const uint64_t end_ms = monotonic_ms() + DRAIN_S * 1000ULL;
    int left = cordon(a, name, true, reterr);
    if (left == 0)
        (void)printf("%s is cordoned\n", name);
    while (left >= 0 && (left = evict_all(a, name, &last, reterr)) > 0) {
        (void)fflush(stdout);
        if (monotonic_ms() >= end_ms)
            left = err_set(reterr, ERR_TIMEOUT, "%d %s left on %s after %d minutes%s%s", left,
                           left == 1 ? "pod is" : "pods are", name, DRAIN_S / 60, last.size == 0 ? "" : ": ",
                           last.size == 0 ? "" : last.data);
        else
            sleep_ms(1000);
    }
    return left;
}

int keelson_node(struct keelson_args a)
{
    const bool drains = a.argc > 1 && strcmp(a.argv[1], "drain") == 0,
               resumes = a.argc > 1 && strcmp(a.argv[1], "resume") == 0;
    struct cluster c = {0};
    const char *name = NULL;
    struct err err;
    if (!drains && !resumes && a.description == NULL)
        return complain_usage(KEELSON_NODE_USAGE);
    int rv = cluster_args((struct keelson_args){a.argc - 1, a.argv + 1, a.description}, KEELSON_NODE_USAGE,
                          cluster_directory(), &c, &name);
    if (rv >= 0)
        return rv;
    struct api *api = cluster_api(&c, "admin", NULL, 0, NULL);
    if (api == NULL) {
        (void)fprintf(stderr, "keelson: this needs an administrator's certificate: run it on a master\n");
        return 1;
    }
    rv = drains ? drain(api, name, &err) : cordon(api, name, false, &err);
    api_close(api);
    if (rv != 0)
        return complain(&err);
    (void)printf(drains ? "%s is drained: keelson node resume %s makes it schedulable again\n"
                        : "%s is schedulable again\n",
                 name, name);
    return 0;
}
