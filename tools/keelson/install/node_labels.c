/* Sets the labels and taints of this host's Node; see node_labels.h. */
#include "common/base.h"
#include "tools/keelson/install/node_labels.h"

#include "common/kube/merge_patch.h"
#include "common/kube/node_cloud.h"
#include "common/kube/path.h"
#include "common/mem.h"

#define CONFLICTS_MAX 10 /* the agent and the controllers write the Node too */

/* With `removes`, the values are null, as a merge patch needs them. */
static void put_labels(struct json_doc *d, struct json *node, const char *labels, bool removes)
{
    SCOPED(buf_release) struct buf item = {0};
    for (struct slice rest = slice_str(labels); list_next(&rest, &item);) {
        struct slice value = buf_slice(&item);
        const struct slice key = slice_cut(&value, '=');
        json_set_slice(d, json_ensure_object(d, node, "metadata.labels"), key,
                       removes ? json_new_null(d) : json_new_string(d, value));
    }
}

static struct json *taints_of(struct json_doc *d, const char *taints)
{
    struct json *list = json_new_array(d);
    SCOPED(buf_release) struct buf item = {0};
    for (struct slice rest = slice_str(taints); list_next(&rest, &item);) {
        struct json *taint = json_new_object(d);
        struct slice effect = buf_slice(&item), value = slice_cut(&effect, ':');
        json_set_string(d, taint, "key", slice_cut(&value, '='));
        if (value.size > 0)
            json_set_string(d, taint, "value", value);
        json_set_string(d, taint, "effect", effect);
        json_append(list, taint);
    }
    return list;
}

static bool agree(const struct json *a, const struct json *b, const char *member)
{
    return slice_equal(json_string_at(a, member), json_string_at(b, member));
}

/* The key and the effect identify a taint. */
static bool has_taint(const struct json *list, const struct json *taint, bool with_value)
{
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        if (agree(i.value, taint, "key") && agree(i.value, taint, "effect") &&
            (!with_value || agree(i.value, taint, "value")))
            return true;
    return false;
}

/* Returns the Node's new taints, or NULL if they stay as they are. */
static struct json *change_taints(struct json_doc *d, const struct json *now, const char *before, const char *after)
{
    const struct json *old = taints_of(d, before), *wanted = taints_of(d, after);
    struct json *result = json_new_array(d);
    bool changed = false;
    for (struct json_iterator i = json_iterate(now); json_next(&i);)
        if (has_taint(wanted, i.value, true) || (!has_taint(old, i.value, false) && !has_taint(wanted, i.value, false)))
            json_append(result, json_copy(d, i.value));
        else
            changed = true;
    for (struct json_iterator i = json_iterate(wanted); json_next(&i);)
        if (!has_taint(result, i.value, false)) {
            json_append(result, json_copy(d, i.value));
            changed = true;
        }
    return changed ? result : NULL;
}

/* Returns the HTTP status, or an error. */
static int patch(struct api *a, const struct cluster *before, const struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *node, *change = json_new_object(d);
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", c->host.name);
    int status = api_request(a, "GET", path, NULL, d, &node, reterr);
    struct json *taints = change_taints(d, json_at(node, "spec.taints"), before->taints, c->taints);
    put_labels(d, change, before->labels, true);
    put_labels(d, change, c->labels, false);
    if (status == 200 && taints != NULL) {
        json_set(d, json_ensure_object(d, change, "spec"), "taints", taints);
        json_set_string(d, json_ensure_object(d, change, "metadata"), "resourceVersion",
                        json_string_at(node, "metadata.resourceVersion"));
    }
    if (status == 200 && merge_patch_changes(change, node))
        status = api_request(a, "PATCH", path, change, d, &node, reterr);
    if (status == 403 && taints != NULL)
        status = err_set(reterr, ERR_FORBIDDEN,
                         "node.taints: a node may not change its own taints: make the same change with kubectl taint "
                         "node %s, and then run this again",
                         c->host.name);
    return status;
}

int node_labels_update(struct api *a, const struct cluster *before, const struct cluster *c, struct err *reterr)
{
    int status = 409;
    for (int i = 0; status == 409 && i < CONFLICTS_MAX; i++)
        status = patch(a, before, c, reterr);
    return api_result(status, reterr);
}

/* The agent's flags for a new Node, which it does not create on an installed host. */
static void put_cloud(struct json_doc *d, struct json *node, const struct cluster *c)
{
    const struct slice id = list_flag_value(c->nodeagent_arguments, "provider-id");
    if (id.size > 0)
        json_set_string(d, json_ensure_object(d, node, "spec"), "providerID", id);
    if (slice_is(list_flag_value(c->nodeagent_arguments, "cloud-provider"), "external"))
        node_leave_to_cloud(d, node, c->members[0].address);
}

int node_labels_create_node(struct api *a, const struct cluster *c, const char *body, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *node, *response;
    int status = json_parse(d, slice_str(body), &node, reterr);
    if (status == 0) {
        put_labels(d, node, c->labels, false);
        if (c->taints[0] != '\0')
            json_set(d, json_ensure_object(d, node, "spec"), "taints", taints_of(d, c->taints));
        put_cloud(d, node, c);
        status = api_create(a, "/api/v1/nodes", node, d, &response, reterr);
    }
    if (status != 409)
        return api_result(status, reterr);
    return c->labels[0] == '\0' && c->taints[0] == '\0' ? 0 : node_labels_update(a, c, c, reterr);
}
