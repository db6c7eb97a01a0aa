/* Static pod manifests and mirror pods; see manifest.h. */
#include "common/base.h"
#include "nodeagent/node/manifest.h"

#include <stdio.h>

#include "apiserver/static_pod.h"
#include "common/env/clock.h"
#include "common/mem.h"
#include "common/crypto/sha256.h"
#include "common/encoding/yaml.h"
#include "common/hex.h"
#include "common/kube/fields.h"
#include "nodeagent/pod/pod_spec.h"

#define SOURCE "kubernetes.io/config.source"
#define SEEN "kubernetes.io/config.seen"
#define HASH "kubernetes.io/config.hash"
#define UID_BYTES 16

static void uid_of(const struct json *pod, const struct manifest_source *s, char ret_uid[2 * UID_BYTES + 1])
{
    struct sha256 *hash = sha256_new();
    SCOPED(buf_release) struct buf text = {0};
    uint8_t sum[SHA256_SIZE];
    json_print(pod, &text);
    sha256_add(hash, slice_str(s->where));
    sha256_add(hash, slice_of("", 1));
    sha256_add(hash, buf_slice(&text));
    sha256_end(hash, sum);
    hex_print(sum, UID_BYTES, ret_uid);
}

/* A static pod tolerates all NoExecute taints, because no controller would re-create it elsewhere. */
static void tolerate_all(struct json_doc *d, struct json *spec)
{
    struct json *list = json_ensure_array(d, spec, "tolerations"), *all = json_new_object(d);
    json_set_str(d, all, "operator", "Exists");
    json_set_str(d, all, "effect", "NoExecute");
    json_append(list, all);
}

/* These defaults of the API decide the pod's OOM score, and which other pods the node admits. */
static void default_container(struct json_doc *d, struct json *container, bool host_network)
{
    for (struct json_iterator at = json_iterate(json_at(container, "resources.limits")); json_next(&at);) {
        struct json *requests = json_ensure_object(d, container, "resources.requests");
        if (at.key.size > 0 && json_get_slice(requests, at.key) == NULL)
            json_set_slice(d, requests, at.key, json_copy(d, at.value));
    }

    for (struct json_iterator at = json_iterate(json_get(container, "ports")); host_network && json_next(&at);)
        if (json_int_at(at.value, "hostPort", 0) == 0 && json_int_at(at.value, "containerPort", 0) > 0)
            json_set_int(d, at.value, "hostPort", json_int_at(at.value, "containerPort", 0));
}

static void default_spec(struct json_doc *d, struct json *spec)
{
    static const char *const lists[] = {"initContainers", "containers"};
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (struct json_iterator at = json_iterate(json_get(spec, lists[i])); json_next(&at);)
            default_container(d, at.value, json_bool_at(spec, "hostNetwork", false));

    for (struct json_iterator at = json_iterate(json_get(spec, "volumes")); json_next(&at);)
        if (json_size(at.value) == 1 && json_get(at.value, "name") != NULL)
            (void)json_ensure_object(d, at.value, "emptyDir");
}

/* A manifest that cannot run must not replace one that does. */
static int check_parses(const struct json *pod, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    struct pod *p = NULL;
    json_print(pod, &text);

    const int rv = pod_parse(buf_slice(&text), &p, reterr);
    pod_free(p);
    return rv;
}

/* Completes `pod` as written in the manifest. Items of a PodList may omit kind and apiVersion. */
static int complete(struct json_doc *d, struct json *pod, bool listed, const struct manifest_source *s, char *ret_uid,
                    struct err *reterr)
{
    if (listed && json_get(pod, "kind") == NULL && json_type(pod) == JSON_OBJECT) {
        json_set_str(d, pod, "apiVersion", "v1");
        json_set_str(d, pod, "kind", "Pod");
    }
    struct json *meta = json_get(pod, "metadata"), *spec = json_get(pod, "spec");
    const struct slice name = json_string(json_get(meta, "name"));
    char seen[TIME_TEXT_MAX];
    if (!slice_is(json_string(json_get(pod, "kind")), "Pod") ||
        !slice_is(json_string(json_get(pod, "apiVersion")), "v1"))
        return err_set(reterr, ERR_INVALID, "the object is not a v1 Pod");
    if (name.size == 0 || json_size(json_get(spec, "containers")) == 0)
        return err_set(reterr, ERR_INVALID, "a pod must have a name and a container");
    uid_of(pod, s, ret_uid);
    char *whole = mem_printf("%.*s-%s", SLICE_ARGS(name), s->node);
    json_set_str(d, meta, "name", whole);
    mem_free(whole);
    if (json_string(json_get(meta, "namespace")).size == 0)
        json_set_str(d, meta, "namespace", "default");
    json_set_str(d, meta, "uid", ret_uid);
    time_format(s->now_us, 6, seen);
    struct json *notes = json_get(meta, "annotations");
    if (json_type(notes) != JSON_OBJECT) {
        notes = json_new_object(d);
        json_set(d, meta, "annotations", notes);
    }
    json_set_str(d, notes, HASH, ret_uid);
    json_set_str(d, notes, SOURCE, s->kind);
    json_set_str(d, notes, SEEN, seen);
    json_set_str(d, spec, "nodeName", s->node);
    if (json_get(spec, "enableServiceLinks") == NULL) /* it must start without the API server */
        json_set_bool(d, spec, "enableServiceLinks", false);
    tolerate_all(d, spec);
    default_spec(d, spec);
    (void)json_remove(pod, "status");

    const int rv = static_pod_check(pod, reterr);
    return rv < 0 ? rv : check_parses(pod, reterr);
}

static void deliver(const struct json *pod, const char *uid, manifest_pod_fn *each, void *arg)
{
    SCOPED(buf_release) struct buf json = {0};
    const struct json *meta = json_get(pod, "metadata");
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(json_string(json_get(meta, "namespace"))),
                                       SLICE_ARGS(json_string(json_get(meta, "name"))));
    json_print(pod, &json);
    each(arg, key, uid, buf_slice(&json));
}

int manifest_read(struct slice text, const struct manifest_source *s, manifest_pod_fn *each, void *arg,
                  struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf json = {0};
    struct json *tree = NULL, *list = json_new_array(d);
    char (*uids)[2 * UID_BYTES + 1] = NULL;
    int rv = yaml_to_json(text, &json, reterr);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&json), &tree, reterr);
    const bool several = json_type(json_get(tree, "items")) == JSON_ARRAY;
    if (rv == 0 && !several)
        json_append(list, json_copy(d, tree));
    const struct json *pods = several ? json_get(tree, "items") : list;
    uids = mem_zalloc((json_size(pods) + 1) * sizeof *uids);
    struct json_iterator i = json_iterate(pods);
    while (rv == 0 && json_next(&i))
        rv = complete(d, i.value, several, s, uids[i.position - 1], reterr);
    i = json_iterate(pods);
    while (rv == 0 && json_next(&i))
        deliver(i.value, uids[i.position - 1], each, arg);
    mem_free(uids);
    return rv;
}

static struct json *parsed(struct json_doc *d, struct slice json)
{
    struct json *pod = NULL;
    const int rv = json_parse(d, json, &pod, NULL);
    ASSERT(rv == 0); /* we printed it ourselves */
    return pod;
}

void manifest_mirror(struct slice json, const char *node, struct slice node_uid, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *pod = parsed(d, json), *meta = json_get(pod, "metadata");
    struct json *owner = json_new_object(d), *owners = json_new_array(d);
    json_set_string(d, json_get(meta, "annotations"), MANIFEST_MIRROR, json_string(json_get(meta, "uid")));
    (void)json_remove(meta, "uid");
    json_set_str(d, owner, "apiVersion", "v1");
    json_set_str(d, owner, "kind", "Node");
    json_set_str(d, owner, "name", node);
    json_set_string(d, owner, "uid", node_uid);
    json_set_bool(d, owner, "controller", true);
    json_append(owners, owner);
    json_set(d, meta, "ownerReferences", owners);
    json_print(pod, out);
}

void manifest_ended(struct slice json, int64_t now_us, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *pod = parsed(d, json);
    json_set_time(d, json_get(pod, "metadata"), "deletionTimestamp", now_us);
    json_print(pod, out);
}
