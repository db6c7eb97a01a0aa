/* Writes the CSINode and the Node's metadata; see csi_node.h. It starts after a change, and periodically.
 *
 *   RESTING ──▶ FIND the Node's UID ──▶ PATCH the CSINode ─────────────────────▶ LABEL the Node ──▶ RESTING
 *                                        │   ▲    └──(not found)──▶ CREATE ──────────▲
 *                              (invalid) ▼   │
 *                                        CLEAR
 *
 * LABEL is left out if it would change nothing.
 * CLEAR empties the list of drivers, because an existing entry is immutable. Any other failure leads to RESTING,
 * and the next attempt starts over. */
#include "common/base.h"
#include "nodeagent/volume/csi_node.h"

#include <stdlib.h>

#include "common/closing.h"
#include "common/kube/merge_patch.h"
#include "common/kube/path.h"
#include "common/mem.h"

#define CSI_NODES "/apis/storage.k8s.io/v1/csinodes"

enum node_state { RESTING, FIND, PATCH, CREATE, CLEAR, LABEL, NODE_STATE_COUNT };

static const bool moves[NODE_STATE_COUNT][NODE_STATE_COUNT] = {
    [RESTING] = {[FIND] = true},
    [FIND] = {[PATCH] = true, [RESTING] = true},
    [PATCH] = {[LABEL] = true, [CREATE] = true, [CLEAR] = true, [RESTING] = true},
    [CREATE] = {[LABEL] = true, [RESTING] = true},
    [CLEAR] = {[PATCH] = true, [RESTING] = true},
    [LABEL] = {[RESTING] = true},
};

struct csi_node {
    struct env *env;
    struct kube_client *client;
    const struct csi_drivers *drivers;
    char *name, *uid;
    struct buf metadata; /* the Node's at FIND, as JSON */
    enum node_state state;
    bool changed, cleared; /* changed: since the current write was built */
    struct kube_call call;
    struct timer timer;
    struct closing close;
};

/* --- pure --- */

static int by_text(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* Sorted, so that equal sets give equal lists. */
static struct json *keys_of(struct json_doc *doc, const struct json *topology)
{
    struct json *list = json_new_array(doc);
    struct json_iterator at = json_iterate(topology);
    size_t count = 0;
    struct slice *keys = mem_alloc((json_size(topology) + 1) * sizeof *keys);
    while (json_next(&at))
        keys[count++] = at.key;
    qsort(keys, count, sizeof *keys, by_text);
    for (size_t i = 0; i < count; i++)
        json_append(list, json_new_string(doc, keys[i]));
    mem_free(keys);
    return list;
}

struct json *csi_node_drivers(struct json_doc *doc, const struct csi_drivers *d)
{
    struct json *list = json_new_array(doc);
    const struct csi_driver *driver;
    for (size_t i = 0; (driver = csi_drivers_next(d, &i)) != NULL;) {
        struct json *entry = json_new_object(doc);
        json_set_str(doc, entry, "name", driver->name);
        json_set_str(doc, entry, "nodeID", driver->node_id);
        json_set(doc, entry, "topologyKeys", keys_of(doc, driver->topology));
        if (driver->volumes_max > 0 && driver->volumes_max <= INT32_MAX)
            json_set_int(doc, json_ensure_object(doc, entry, "allocatable"), "count", driver->volumes_max);
        json_append(list, entry);
    }
    return list;
}

/* The labels of removed drivers stay, because the node affinity of volumes may still use them. */
struct json *csi_node_metadata(struct json_doc *doc, const struct csi_drivers *d)
{
    struct json *meta = json_new_object(doc), *ids = json_new_object(doc);
    struct json *annotations = json_ensure_object(doc, meta, "annotations");
    const struct csi_driver *driver;
    SCOPED(buf_release) struct buf text = {0};
    for (size_t i = 0; (driver = csi_drivers_next(d, &i)) != NULL;) {
        struct json_iterator at = json_iterate(driver->topology);
        json_set_str(doc, ids, driver->name, driver->node_id);
        while (json_next(&at))
            json_set_slice(doc, json_ensure_object(doc, meta, "labels"), at.key, json_copy(doc, at.value));
    }
    json_print(ids, &text);
    json_set(doc, annotations, CSI_NODE_IDS,
             json_size(ids) == 0 ? json_new_null(doc) : json_new_string(doc, buf_slice(&text)));
    return meta;
}

static struct json *object_of(const struct csi_node *n, struct json_doc *d)
{
    struct json *o = json_new_object(d), *meta = json_ensure_object(d, o, "metadata");
    struct json *owners = json_new_array(d), *owner = json_new_object(d);
    json_set_str(d, o, "apiVersion", "storage.k8s.io/v1");
    json_set_str(d, o, "kind", "CSINode");
    json_set_str(d, meta, "name", n->name);
    json_set_str(d, owner, "apiVersion", "v1");
    json_set_str(d, owner, "kind", "Node");
    json_set_str(d, owner, "name", n->name);
    json_set_str(d, owner, "uid", n->uid);
    json_append(owners, owner);
    json_set(d, meta, "ownerReferences", owners);
    json_set(d, json_ensure_object(d, o, "spec"), "drivers",
             n->state == CLEAR ? json_new_array(d) : csi_node_drivers(d, n->drivers));
    return o;
}

/* --- driver --- */

static void step(struct csi_node *n);

static void move(struct csi_node *n, enum node_state to)
{
    ASSERT(moves[n->state][to]);
    n->state = to;
}

static void finish_close(struct csi_node *n)
{
    mem_free(n->name);
    buf_release(&n->metadata);
    mem_free(n->uid);
    closing_free(n->close, n);
}

static void rest(struct csi_node *n, uint64_t how_long_ms)
{
    move(n, RESTING);
    loop_timer_start(&n->env->loop, &n->timer, n->changed ? 0 : how_long_ms);
}

static void node_take(struct csi_node *n, struct slice body)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *node = NULL;
    (void)json_parse(d, body, &node, NULL); /* without a UID the next request is rejected */
    struct slice uid = json_string_at(node, "metadata.uid");
    mem_free(n->uid);
    n->uid = mem_slice_dup(uid.data == NULL ? SLICE("") : uid);
    buf_reset(&n->metadata);
    if (json_at(node, "metadata") != NULL)
        json_print(json_at(node, "metadata"), &n->metadata);
}

static void on_done(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    static const enum node_state next[] = {[FIND] = PATCH, [PATCH] = LABEL, [CREATE] = LABEL, [CLEAR] = PATCH};
    struct csi_node *n = call->data;
    if (n->close.begun) {
        finish_close(n);
        return;
    }
    if (status == 0 && n->state == FIND)
        node_take(n, body);
    if (status == 0 && n->state == LABEL) {
        rest(n, CSI_NODE_RENEW_MS);
        return;
    }
    if (status == 0)
        move(n, next[n->state]);
    else if (status == ERR_NOT_FOUND && n->state == PATCH)
        move(n, CREATE);
    else if (status == ERR_INVALID && n->state == PATCH && !n->cleared) {
        n->cleared = true;
        move(n, CLEAR);
    } else {
        if (status != ERR_NOT_FOUND) /* NotFound: the node is not registered yet */
            log_warn(n->env->log, "cannot publish this node's CSI drivers; retrying", "why=%s", why->message);
        rest(n, CSI_NODE_RETRY_MS);
        return;
    }
    step(n);
}

/* A label may have changed since its driver registered, or the Node was not known then. */
static struct json *metadata_patch(const struct csi_node *n, struct json_doc *d, const struct json *stored)
{
    struct json *meta = csi_node_metadata(d, n->drivers), *labels = json_get(meta, "labels");
    for (struct json_iterator at = json_iterate(json_get(stored, "labels")); json_next(&at);) {
        const struct json *wanted = json_get_slice(labels, at.key);
        if (wanted == NULL || json_equal(wanted, at.value))
            continue;
        log_warn(n->env->log, "a CSI driver's topology differs from a label of the Node; keeping the label", "label=%s",
                 at.key.data);
        (void)json_remove(labels, at.key.data);
    }
    return meta;
}

static void label(struct csi_node *n, struct json_doc *d, const char *path)
{
    struct json *patch = json_new_object(d), *stored = NULL;
    (void)json_parse(d, buf_slice(&n->metadata), &stored, NULL); /* our own text, or empty */
    json_set(d, patch, "metadata", metadata_patch(n, d, stored));
    if (!metadata_patch_changes(json_get(patch, "metadata"), stored)) {
        rest(n, CSI_NODE_RENEW_MS);
        return;
    }

    SCOPED(buf_release) struct buf body = {0};
    json_print(patch, &body);
    kube_patch(n->client, &n->call, path, KUBE_PATCH_MERGE, buf_slice(&body));
}

static void step(struct csi_node *n)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf body = {0};
    SCOPED_TEXT char *node = kube_path("/api/v1/nodes/%s", n->name), *own = kube_path(CSI_NODES "/%s", n->name);
    n->call = (struct kube_call){.done = on_done, .data = n};
    if (n->state != FIND && n->state != LABEL)
        json_print(object_of(n, d), &body);
    switch (n->state) {
    case FIND: kube_get(n->client, &n->call, node); break;
    case CREATE: kube_create(n->client, &n->call, CSI_NODES, buf_slice(&body)); break;
    case LABEL: label(n, d, node); break;
    default: kube_patch(n->client, &n->call, own, KUBE_PATCH_MERGE, buf_slice(&body));
    }
}

static void on_timer(struct timer *t)
{
    struct csi_node *n = container_of(t, struct csi_node, timer);
    n->changed = n->cleared = false;
    move(n, FIND);
    step(n);
}

void csi_node_changed(struct csi_node *n)
{
    n->changed = true;
    if (n->state == RESTING && !n->close.begun)
        loop_timer_start(&n->env->loop, &n->timer, 0);
}

struct csi_node *csi_node_new(struct env *env, struct kube_client *client, const char *name,
                              const struct csi_drivers *d)
{
    struct csi_node *n = NEW(struct csi_node);
    n->env = env;
    n->client = client;
    n->drivers = d;
    n->name = mem_strdup(name);
    timer_init(&n->timer, on_timer);
    return n;
}

void csi_node_close(struct csi_node *n, void (*closed)(void *arg), void *arg)
{
    closing_begin(&n->close, closed, arg);
    loop_timer_stop(&n->env->loop, &n->timer);
    if (n->state == RESTING)
        finish_close(n);
    else
        kube_cancel(n->client, &n->call);
}
