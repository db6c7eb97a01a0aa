/* Evaluates ValidatingAdmissionPolicies and their bindings. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission_policy.h"
#include "common/kube/selector.h"
#include "common/mem.h"

#define ANNOTATION_MAX (10 * 1024)
#define MESSAGE_MAX (5 * 1024) /* a longer result of a messageExpression is ignored */

/* One policy with one binding. */
struct bound {
    const struct review *q;
    const struct json *policy, *binding;
    const struct kind *as;
    struct strict *notes;
    const struct remarks *remarks;
    struct json *failures; /* of all bindings that have the action Audit */
    struct failure *f;
};

static struct slice name_of(const struct json *o) { return json_string_at(o, "metadata.name"); }

static bool acts(const struct bound *b, const char *action)
{
    return json_has_slice(json_at(b->binding, "spec.validationActions"), slice_str(action));
}

static int code_of(struct slice reason)
{
    static const struct {
        const char *reason;
        int code;
    } codes[] = {
        {"Forbidden", ERR_FORBIDDEN}, {"Unauthorized", ERR_UNAUTHORIZED}, {"RequestEntityTooLarge", ERR_TOO_LARGE}};
    for (size_t i = 0; i < ARRAY_LEN(codes); i++)
        if (slice_is(reason, codes[i].reason))
            return codes[i].code;
    return ERR_INVALID;
}

static void deny(const struct bound *b, struct slice reason, struct slice message)
{
    struct buf why = {0}, whole = {0};
    const struct kind *k = b->q->kind;
    if (b->f->code != 0)
        return;
    buf_printf(&why, "ValidatingAdmissionPolicy '%.*s' with binding '%.*s' denied request: %.*s",
               SLICE_ARGS(name_of(b->policy)), SLICE_ARGS(name_of(b->binding)), SLICE_ARGS(message));
    kind_resource_text(k, &whole);
    buf_printf(&whole, " \"%.*s\" is forbidden: %s", SLICE_ARGS(b->q->name), why.data);
    failure_about(b->f, k, b->q->name);
    b->f->names_resource = true;
    failure_cause(b->f, "", buf_slice(&why), (struct slice){NULL, 0});
    failure_set_text(b->f, code_of(reason), buf_slice(&whole));
    buf_release(&why);
    buf_release(&whole);
}

#define FAILURES "validation.policy.admission.k8s.io/validation_failure"

static void log_failure(const struct bound *b, struct slice message)
{
    struct json_doc *d = b->remarks->doc;
    struct json *one = json_new_object(d);
    struct buf text = {0};
    json_set_string(d, one, "message", message);
    json_set_string(d, one, "policy", name_of(b->policy));
    json_set_string(d, one, "binding", name_of(b->binding));
    json_set(d, one, "validationActions", json_copy(d, json_at(b->binding, "spec.validationActions")));
    json_append(b->failures, one);
    json_print(b->failures, &text);
    remark(b->remarks, FAILURES, buf_slice(&text));
    buf_release(&text);
}

static void object_to(const struct bound *b, struct slice reason, struct slice message)
{
    if (acts(b, "Audit") && b->remarks->all != NULL)
        log_failure(b, message);
    if (acts(b, "Warn") && b->notes != NULL)
        strict_note(b->notes,
                    mem_printf("Validation failed for ValidatingAdmissionPolicy '%.*s' with binding '%.*s': "
                               "%.*s",
                               SLICE_ARGS(name_of(b->policy)), SLICE_ARGS(name_of(b->binding)), SLICE_ARGS(message)));
    if (acts(b, "Deny"))
        deny(b, reason, message);
}

/* An error of the policy itself, which failurePolicy handles. */
static void fail(const struct bound *b, struct slice why)
{
    if (!slice_is(json_string_at(b->policy, "spec.failurePolicy"), "Ignore"))
        object_to(b, (struct slice){NULL, 0}, why);
}

/* The messageExpression, else the message, else the rule itself. */
static void message_of(struct evaluation *e, const struct json *rule, struct buf *out)
{
    struct slice expression = json_string_at(rule, "messageExpression"), text = {NULL, 0};
    struct buf why = {0};
    struct cel_value v;
    if (expression.size > 0 && evaluate(e, expression, &v, &why) && v.kind == CEL_STRING) {
        text = go_trim(v.text);
        if (text.size > MESSAGE_MAX || slice_find(text, '\n') < text.size)
            text = (struct slice){NULL, 0};
    }
    if (text.size == 0)
        text = go_trim(json_string_at(rule, "message"));
    if (text.size == 0)
        buf_append_str(out, "failed expression: ");
    buf_append_slice(out, text.size > 0 ? text : go_trim(json_string_at(rule, "expression")));
    buf_release(&why);
}

static void evaluate_rules(const struct bound *b, struct evaluation *e)
{
    struct json_iterator i = json_iterate(json_at(b->policy, "spec.validations"));
    while (json_next(&i)) {
        struct buf text = {0};
        struct cel_value v = {.kind = CEL_NULL};
        if (!evaluate(e, json_string_at(i.value, "expression"), &v, &text)) {
            fail(b, buf_slice(&text));
        } else if (v.kind != CEL_BOOL || !v.boolean) {
            message_of(e, i.value, &text);
            object_to(b, json_string_at(i.value, "reason"), buf_slice(&text));
        }
        buf_release(&text);
    }
    /* An audit annotation that fails is an error of the policy, even without an audit log. */
    i = json_iterate(json_at(b->policy, "spec.auditAnnotations"));
    while (json_next(&i)) {
        struct buf text = {0};
        struct cel_value v;
        char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(name_of(b->policy)), SLICE_ARGS(json_string_at(i.value, "key")));
        if (!evaluate(e, json_string_at(i.value, "valueExpression"), &v, &text))
            fail(b, buf_slice(&text));
        else if (v.kind == CEL_STRING && v.text.size > 0)
            remark(b->remarks, key, slice_of(v.text.data, MIN(v.text.size, (size_t)ANNOTATION_MAX)));
        mem_free(key);
        buf_release(&text);
    }
}

static void evaluate_with(const struct bound *b, const struct json *params)
{
    struct evaluation e;
    struct buf why = {0};
    evaluation_begin(&e, b->q, b->as, params);
    enum conditions met = review_conditions(&e, json_at(b->policy, "spec.matchConditions"), &why);
    if (met == CONDITIONS_ERROR)
        fail(b, buf_slice(&why));
    if (met == CONDITIONS_HOLD) {
        struct json_iterator i = json_iterate(json_at(b->policy, "spec.variables"));
        while (json_next(&i))
            evaluation_add(&e, json_string_at(i.value, "name"), json_string_at(i.value, "expression"));
        evaluate_rules(b, &e);
    }
    buf_release(&why);
    evaluation_end(&e);
}

/* --- parameters --- */

static const struct kind *param_kind(const struct admission_view *view, const struct json *param)
{
    struct slice version = json_string_at(param, "apiVersion"), group = SLICE("");
    if (slice_find(version, '/') < version.size)
        group = slice_cut(&version, '/');
    const struct kind *k = kinds_find_name(group, version, json_string_at(param, "kind"));
    if (k != NULL && k->stored_as == NULL)
        return k->never_stored ? NULL : k;
    return view->open == NULL ? NULL : view->open(view, group, version, json_string_at(param, "kind"));
}

static size_t evaluate_selected(const struct bound *b, const struct kind *k, struct slice namespace,
                                const struct json *selector)
{
    const struct json *const *all;
    struct selector s = {0};
    size_t found = 0;
    if (selector_from_json(selector, &s, NULL) != 0)
        return 0;
    size_t n = b->q->view->list(b->q->view, k, namespace, NULL, &all);
    for (size_t i = 0; i < n; i++) {
        if (!selector_matches_json(&s, json_at(all[i], "metadata.labels")))
            continue;
        found++;
        evaluate_with(b, all[i]);
    }
    selector_release(&s);
    return found;
}

/* Evaluates the policy once for each parameter object of the binding. */
static void evaluate_binding(const struct bound *b)
{
    const struct json *param = json_at(b->policy, "spec.paramKind"), *ref = json_at(b->binding, "spec.paramRef");
    if (param == NULL || ref == NULL) {
        evaluate_with(b, NULL);
        return;
    }
    const struct kind *k = param_kind(b->q->view, param);
    struct slice namespace = json_string_at(ref, "namespace"), name = json_string_at(ref, "name");
    if (k == NULL) {
        fail(b, SLICE("failed to configure policy: failed to find resource referenced by paramKind"));
        return;
    }
    namespace = !k->namespaced ? SLICE("") : namespace.size > 0 ? namespace : b->q->namespace;
    if (k->namespaced && namespace.size == 0) {
        fail(b, SLICE("failed to configure binding: cannot use namespaced paramRef in policy binding that matches "
                      "cluster-scoped resources"));
        return;
    }
    const struct json *one = name.size == 0 ? NULL : b->q->view->get(b->q->view, k, namespace, name);
    size_t found = one != NULL;
    if (one != NULL)
        evaluate_with(b, one);
    else if (name.size == 0)
        found = evaluate_selected(b, k, namespace, json_get(ref, "selector"));
    if (found == 0 && !slice_is(json_string_at(ref, "parameterNotFoundAction"), "Allow"))
        fail(b, SLICE("failed to configure binding: no params found for policy binding with `Deny` "
                      "parameterNotFoundAction"));
}

static void fail_conversion(const struct bound *b, const struct err *why)
{
    char *text = mem_printf("failed to configure binding: failed to convert object version: %s", why->message);
    fail(b, slice_str(text));
    mem_free(text);
}

int admission_policies(const struct review *q, struct strict *notes, const struct remarks *remarks, struct failure *f)
{
    const struct json *const *bindings;
    const struct kind *as;
    if (review_is_exempt(q))
        return 0;
    struct json *failures = remarks->all == NULL ? NULL : json_new_array(remarks->doc);
    size_t n = q->view->list(q->view, &kind_validatingadmissionpolicybinding, (struct slice){NULL, 0}, NULL, &bindings);
    for (size_t i = 0; i < n && !versions_wait(q->versions); i++) {
        struct bound b = {
            .q = q, .binding = bindings[i], .notes = notes, .remarks = remarks, .failures = failures, .f = f};
        b.policy = q->view->get(q->view, &kind_validatingadmissionpolicy, (struct slice){NULL, 0},
                                json_string_at(b.binding, "spec.policyName"));
        if (b.policy == NULL ||
            !review_matches(q, json_at(b.policy, "spec.matchConstraints"), "resourceRules", &b.as) ||
            !review_matches(q, json_at(b.binding, "spec.matchResources"), "resourceRules", &as))
            continue;
        struct review shown;
        struct err why;
        if (review_in(q, b.as, &shown, &why) == 0) {
            b.q = &shown;
            evaluate_binding(&b);
        } else if (!versions_wait(q->versions)) {
            fail_conversion(&b, &why);
        }
    }
    return f->code;
}

/* Expressions that were stored before may stay unchanged. */
int admission_expressions(const struct admission *a, struct failure *f)
{
    const struct kind *k = a->v->kind;
    bool policy = k == &kind_validatingadmissionpolicy;
    const char *part = policy ? "spec" : "webhooks";
    const struct json *now = json_get(a->object, part);
    if (a->v->view == NULL || a->v->subresource != NULL ||
        !(policy || k == &kind_validatingwebhookconfiguration || k == &kind_mutatingwebhookconfiguration) ||
        (a->old != NULL && json_equal(now, json_get(a->old, part))))
        return 0;
    if (policy)
        expressions_check_policy(&f->check, now);
    struct json_iterator i = json_iterate(policy ? NULL : now);
    while (json_next(&i)) {
        size_t mark = check_enter(&f->check, part);
        (void)check_enter_index(&f->check, i.position - 1); /* left together */
        expressions_check_conditions(&f->check, json_get(i.value, "matchConditions"), "matchConditions");
        check_leave(&f->check, mark);
    }
    return f->check.count == 0 ? 0 : failure_invalid(f, k, json_string_at(a->object, "metadata.name"));
}
