/* Runs the MutatingAdmissionPolicies of a write; see mutations.h. */
#include "common/base.h"

#include "apiserver/write/mutations.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/verbs/admission/policy_binding.h"
#include "apiserver/verbs/managed/managed.h"
#include "apiserver/verbs/subresource.h"
#include "apiserver/write/snapshot.h"
#include "common/encoding/json_budget.h"

bool mutations_have_object(const struct api_request *r)
{
    return r->write->result.draft != NULL || review_body_type(r->write) != NULL;
}

/* Reviews are exempt, as in Kubernetes. */
bool mutations_possible(const struct api_request *r)
{
    const struct kind *k = r->route.kind;
    return mutations_have_object(r) && view_has(r, &kind_mutatingadmissionpolicybinding) && r->write->unstored != k &&
           admission_plugin_runs(r->api->plugins, "MutatingAdmissionPolicy");
}

static void fail(struct api_request *r, const struct review *q, const struct invocation *v, const char *why)
{
    struct buf text = {0};
    if (policy_ignores_errors(v->policy) || r->failure.code != 0)
        return;
    buf_printf(&text, "policy '%.*s' with binding '%.*s' denied request: %s",
               SLICE_ARGS(json_string_at(v->policy, "metadata.name")),
               SLICE_ARGS(json_string_at(v->binding, "metadata.name")), why);
    failure_about(&r->failure, q->kind, q->name);
    failure_cause(&r->failure, "", buf_slice(&text), (struct slice){NULL, 0});
    failure_set_text(&r->failure, ERR_FORBIDDEN, buf_slice(&text));
    buf_release(&text);
}

struct listing {
    struct arena *memory;
    struct invocation next, *all;
    size_t count, capacity;
};

static void add(void *arg, const struct json *params)
{
    struct listing *l = arg;
    l->next.params = params;
    ARENA_GROW(l->memory, l->all, l->count, l->capacity, 4);
    l->all[l->count++] = l->next;
}

size_t mutations_list(struct api_request *r, struct invocation **ret)
{
    const struct admission_view *view = &r->write->view;
    const struct json *const *bindings;
    struct listing l = {.memory = &r->write->memory};
    struct review q;
    review_make(r, r->doc, &q);
    const size_t count = policy_bindings(&q, &kind_mutatingadmissionpolicybinding, &bindings);
    const size_t static_count = admission_static_count(view, &kind_mutatingadmissionpolicybinding);
    for (size_t i = 0; i < count; i++) {
        l.next.binding = bindings[i];
        l.next.policy = policy_of(view, &kind_mutatingadmissionpolicy, bindings[i], i < static_count);
        if (!policy_matches(&q, l.next.policy, l.next.binding, &l.next.as))
            continue;
        admission_uses(view, &kind_mutatingadmissionpolicy, l.next.policy);
        admission_uses(view, &kind_mutatingadmissionpolicybinding, l.next.binding);
        const char *why = policy_each_params(&q, l.next.policy, l.next.binding, add, &l);
        if (why != NULL)
            fail(r, &q, &l.next, why);
    }
    *ret = l.all;
    return l.count;
}

static bool scales(const struct write *w) { return w->kind == WRITE_SCALE || w->kind == WRITE_SCALE_PATCH; }

/* The kind of the object that a review shows. */
static const struct kind *shown_kind(const struct write *w, const struct kind *as)
{
    return scales(w) ? &kind_scale : w->unstored != NULL ? w->unstored : as;
}

static const struct type *shown_type(const struct write *w, const struct kind *as)
{
    return review_body_type(w) != NULL ? review_body_type(w) : shown_kind(w, as)->type;
}

/* A patch may change managedFields, but not damage them. */
static void repair_managers(struct json_doc *d, struct json *patched, const struct json *before)
{
    struct managed m = {.list = NULL};
    if (managed_read(&m, json_at(patched, "metadata.managedFields"), NULL) != 0)
        member_keep(d, json_get(patched, "metadata"), json_get(before, "metadata"), "managedFields");
    managed_release(&m);
}

/* Keeps only the newest draft, however many mutations there are. */
static struct json *replace_mutated(struct write *w, const struct json *draft)
{
    struct json_doc *d = json_doc_new();
    struct json *copy = json_copy(d, draft);
    json_doc_free(w->mutated);
    w->mutated = d;
    return copy;
}

static void refuse_change(struct check *c, const char *path, const struct json *patched, const struct json *before,
                          bool may_remove)
{
    const struct slice now = json_string_at(patched, path);
    if (!slice_equal(now, json_string_at(before, path)) && (now.size > 0 || !may_remove))
        check_fail_text_at(c, path, CHECK_INVALID, now, "field is immutable");
}

/* The draft keeps its identity anyway, but a mutation that has no effect must not pass unnoticed. An error is recorded. */
static void check_identity(struct api_request *r, const struct review *q, const struct json *patched)
{
    const struct write *w = r->write;
    const struct slice namespace = json_string_at(patched, "metadata.namespace");
    struct check *c = &r->failure.check;
    if (w->unstored != NULL || q->subresource != NULL || r->failure.code != 0)
        return;

    if (q->kind->namespaced && namespace.size > 0 && !slice_equal(namespace, q->namespace)) {
        failure_set(&r->failure, ERR_BAD_REQUEST,
                    "the namespace of the provided object does not match the namespace sent on the request");
        return;
    }
    if (w->creating)
        return;

    refuse_change(c, "metadata.name", patched, q->object, false);
    refuse_change(c, "metadata.uid", patched, q->object, true);
    if (json_at(q->object, "metadata.deletionTimestamp") == NULL)
        refuse_change(c, "metadata.deletionTimestamp", patched, q->object, true);
    if (c->count > 0)
        failure_invalid(&r->failure, q->kind, q->name);
}

static int keep_body(struct write *w, const struct review *q, const struct json *patched, struct strict *unknown,
                     struct mutations *m, struct err *reterr)
{
    struct json *body = NULL, *before = NULL;
    int code = schema_decode(q->d, review_body_type(w), patched, unknown, &body, reterr);
    if (code == 0)
        code = schema_decode(q->d, review_body_type(w), q->object, NULL, &before, reterr);
    if (code != 0 || json_equal(body, before))
        return code;

    w->patched_body = replace_mutated(w, body);
    m->changes++;
    return 0;
}

int mutations_keep(struct api_request *r, const struct review *q, const struct kind *as, const struct json *patched,
                   struct strict *unknown, struct mutations *m, struct err *reterr)
{
    struct write *w = r->write;
    if (review_body_type(w) != NULL)
        return keep_body(w, q, patched, unknown, m, reterr);

    const struct mutation_target t = {shown_kind(w, as), w->kind == WRITE_CREATE, unknown};
    struct json *draft = NULL;
    bool changed = false;
    const int code = mutation_draft(q, &t, patched, &draft, &changed, reterr);
    if (code != 0)
        return code;
    check_identity(r, q, patched);
    repair_managers(q->d, draft, q->object);
    if (scales(w))
        scale_set_replicas(r->doc, w->result.draft, r->route.kind, json_int_at(draft, "spec.replicas", 0));
    else
        w->result.draft = q->d == r->doc ? draft : replace_mutated(w, draft);
    m->patched = true;
    m->changes += changed;
    return 0;
}

/* As in Kubernetes, a result that cannot be decoded fails the request whatever the failurePolicy. Unknown fields of a
 * custom resource are pruned. */
static void keep_or_fail(struct api_request *r, const struct review *q, const struct invocation *v,
                         const struct json *patched, struct mutations *m)
{
    struct strict unknown = {.count = 0};
    SCOPED(buf_release) struct buf why = {0};
    struct err bad;
    if (mutations_keep(r, q, v->as, patched, shown_type(r->write, v->as)->rules == NULL ? &unknown : NULL, m, &bad) !=
        0) {
        buf_append_str(&why, bad.message);
    } else if (unknown.count > 0) {
        buf_append_str(&why, "strict decoding error: ");
        strict_message(&unknown, &why);
    }
    if (why.size > 0)
        failure_set(&r->failure, ERR_INTERNAL, "Internal error occurred: %s (after the mutation of policy '%.*s')",
                    why.data, SLICE_ARGS(json_string_at(v->policy, "metadata.name")));
    m->by_policy = true;
    strict_release(&unknown);
}

static void mutate(struct api_request *r, const struct invocation *v, const struct json *mutation, struct mutations *m)
{
    SCOPED_DOC struct json_doc *d = json_doc_new_scratch();
    SCOPED(buf_release) struct buf why = {0};
    struct review q;
    struct err bad;
    review_make(r, d, &q);
    if (review_in(&q, v->as, &q, &bad) != 0) { /* no webhook converts: the caller's review has done that */
        failure_from(&r->failure, &bad);
    } else if (q.object != NULL) {
        const struct json *patched = mutation_apply(&q, v, mutation, shown_type(r->write, v->as), &why);
        if (patched == NULL)
            fail(r, &q, v, why.data);
        else
            keep_or_fail(r, &q, v, patched, m);
    }
}

bool mutations_run(struct api_request *r, const struct review *q, const struct invocation *v, struct mutations *m)
{
    SCOPED(buf_release) struct buf why = {0};
    const enum conditions met = mutation_conditions(q, v, &why);
    if (met == CONDITIONS_ERROR)
        fail(r, q, v, why.data);
    struct json_iterator i = json_iterate(json_at(v->policy, "spec.mutations"));
    while (met == CONDITIONS_HOLD && r->failure.code == 0 && !r->write->left.exceeded && json_next(&i))
        mutate(r, v, i.value, m);
    return met == CONDITIONS_HOLD;
}
