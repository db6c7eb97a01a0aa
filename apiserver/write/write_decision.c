/* Moves the scheduler's decision out of an event and into a key of its own (explain/decision.h). */
#include "common/base.h"

#include "apiserver/explain/decision.h"
#include "apiserver/write/write_parts.h"
#include "common/kube/decision.h"

static bool is_event(const struct api_request *r) { return kinds_stored(r->route.kind) == &kind_event; }

void decision_take(struct api_request *r)
{
    struct write *w = r->write;
    struct json *annotations = is_event(r) ? json_at(w->body, "metadata.annotations") : NULL;
    const struct slice text = json_string(json_get(annotations, SCHEDULER_DECISION));
    if (text.size == 0)
        return;
    w->decision = json_string(json_new_string(r->doc, text));
    (void)json_remove(annotations, SCHEDULER_DECISION); /* it exists */
}

static void join(struct api_request *r, struct write_txn *t)
{
    const struct write *w = r->write;
    const bool deletes = w->result.action == VERB_DELETE;
    if (!is_event(r) || (!deletes && w->decision.size == 0))
        return;
    SCOPED(buf_release) struct buf text = {0};
    decision_key(r->route.namespace, buf_slice(&w->name), &text);
    const struct slice key = arena_slice(&t->memory, buf_slice(&text));
    if (deletes)
        txn_do(t, (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = {key, {NULL, 0}}}});
    else
        txn_do(t, (struct kv_op){.kind = KV_OP_PUT, .put = {.key = key, .value = w->decision, .lease = w->lease}});
}

static bool lost(struct api_request *r, const struct kv_range_result *seen)
{
    (void)r;
    (void)seen;
    return false; /* it compares nothing */
}

const struct write_condition condition_decision = {join, lost};
