/* Builds the key of a scheduling decision, and serves it. */
#include "common/base.h"

#include "apiserver/explain/decision.h"

#include "apiserver/auth/authz/authz.h"
#include "apiserver/request/request.h"

/* Shaped like a custom resource's key, so that an encryption rule for "*.*" covers it. No plural has an underscore. */
#define KEY_PREFIX "/registry/keelson.io/_decisions/"

void decision_key(struct slice namespace, struct slice event, struct buf *out)
{
    buf_append_str(out, KEY_PREFIX);
    buf_append_slice(out, namespace);
    buf_append_char(out, '/');
    buf_append_slice(out, event);
}

static void loaded(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct json *parsed; /* any writer of events can send any text */
    if (status != 0)
        request_fail_store(r, status, why);
    else if (call->range.kv_count == 0 || json_parse(r->doc, call->range.kvs[0].value, &parsed, NULL) != 0)
        request_fail_with(r, ERR_NOT_FOUND, "no scheduling decision is stored for the event \"%.*s\"",
                          SLICE_ARGS(r->route.name));
    else
        request_answer(r, 200, "application/json", call->range.kvs[0].value);
}

static bool may_list_all(const struct api_request *r, const struct kind *k)
{
    return authorizer_may_read(r->api->authorizer, &r->user, "list", k, SLICE(""), SLICE(""));
}

void decision_begin(struct api_request *r)
{
    if (kinds_stored(r->route.kind) != &kind_event) {
        request_fail_with(r, ERR_NOT_FOUND, "only events have a scheduling decision");
        return;
    }
    /* Free resources and scores are computed from the pods of all namespaces. */
    if (!may_list_all(r, &kind_node) || !may_list_all(r, &kind_pod)) {
        request_fail_with(
            r, ERR_FORBIDDEN,
            "reading a scheduling decision requires the verb list on nodes and on the pods of all namespaces");
        return;
    }
    SCOPED(buf_release) struct buf key = {0};
    decision_key(r->route.namespace, r->route.name, &key);
    struct kv_range range = {.span = {buf_slice(&key), {NULL, 0}}};
    store_range(r->api->store, &request_op(r, loaded)->call, &range, STORE_TIMEOUT_MS);
}
