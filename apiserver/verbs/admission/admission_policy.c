/* Evaluates ValidatingAdmissionPolicies and their bindings. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission_policy.h"
#include "apiserver/verbs/admission/policy_binding.h"
#include "common/map.h"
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
    struct json *failures; /* failed validations of all bindings that have the action Audit */
    struct map *published; /* the audit annotations of all bindings, as KEY NUL VALUE */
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
    b->f->details_kind = k->plural;
    failure_cause(b->f, "", buf_slice(&why), (struct slice){NULL, 0});
    failure_set_text(b->f, code_of(reason), buf_slice(&whole));
    buf_release(&why);
    buf_release(&whole);
}

#define FAILURES_MAX 50 /* the annotation is printed again for each */
#define FAILURES "validation.policy.admission.k8s.io/validation_failure"

static void log_failure(const struct bound *b, size_t index, struct slice message)
{
    struct json_doc *d = b->remarks->doc;
    struct json *one = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    json_set_string(d, one, "message", message);
    json_set_string(d, one, "policy", name_of(b->policy));
    json_set_string(d, one, "binding", name_of(b->binding));
    json_set_int(d, one, "expressionIndex", (int64_t)index);
    json_set(d, one, "validationActions", json_copy(d, json_at(b->binding, "spec.validationActions")));
    json_append(b->failures, one);
    json_print(b->failures, &text);
    remark(b->remarks, FAILURES, buf_slice(&text));
}

static void take_effect(const struct bound *b)
{
    admission_uses(b->q->view, &kind_validatingadmissionpolicy, b->policy);
    admission_uses(b->q->view, &kind_validatingadmissionpolicybinding, b->binding);
}

/* `index` is that of the validation. */
static void object_to(const struct bound *b, size_t index, struct slice reason, struct slice message)
{
    take_effect(b);
    if (acts(b, "Audit") && b->remarks->all != NULL && json_size(b->failures) < FAILURES_MAX)
        log_failure(b, index, message);
    if (acts(b, "Warn") && b->notes != NULL)
        strict_note(b->notes,
                    mem_printf("Validation failed for ValidatingAdmissionPolicy '%.*s' with binding '%.*s': "
                               "%.*s",
                               SLICE_ARGS(name_of(b->policy)), SLICE_ARGS(name_of(b->binding)), SLICE_ARGS(message)));
    if (acts(b, "Deny"))
        deny(b, reason, message);
}

static bool errors_count(const struct bound *b)
{
    return !policy_ignores_errors(b->policy) &&
           !work_budget_exceeded(work_budget_current()); /* the stage is void then */
}

/* An error of a validation or a condition counts as a failed validation. */
static void fail_rule(const struct bound *b, size_t index, struct slice why)
{
    if (errors_count(b))
        object_to(b, index, (struct slice){NULL, 0}, why);
}

/* Any other error denies whatever the binding's actions are: nothing may pass without its warning or audit record. */
static void fail(const struct bound *b, struct slice why)
{
    if (!errors_count(b))
        return;
    take_effect(b);
    deny(b, (struct slice){NULL, 0}, why);
}

/* The messageExpression, else the message, else the rule itself. */
static void message_of(struct evaluation *e, const struct json *rule, struct buf *out)
{
    struct slice expression = json_string_at(rule, "messageExpression"), text = {NULL, 0};
    SCOPED(buf_release) struct buf why = {0};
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
}

/* Joins the distinct values that the bindings and parameters of a policy give to one key. */
static void publish(const struct bound *b, struct slice name, struct slice value)
{
    struct buf entry = {0}, all = {0};
    if (b->remarks->all == NULL || value.size == 0)
        return;

    buf_printf(&entry, "%.*s/%.*s", SLICE_ARGS(name_of(b->policy)), SLICE_ARGS(name));
    buf_append_char(&entry, '\0');
    const bool is_first = map_put(b->published, buf_slice(&entry), b->published) == NULL;
    buf_append(&entry, value.data, MIN(value.size, (size_t)ANNOTATION_MAX));
    const struct slice before = is_first ? SLICE("") : json_string(json_get(b->remarks->all, entry.data));

    if (before.size < ANNOTATION_MAX && map_put(b->published, buf_slice(&entry), b->published) == NULL) {
        buf_printf(&all, "%.*s%s", SLICE_ARGS(before), is_first ? "" : ", ");
        buf_append_slice(&all, slice_from(buf_slice(&entry), strlen(entry.data) + 1));
        remark(b->remarks, entry.data, buf_slice(&all));
    }
    buf_release(&entry);
    buf_release(&all);
}

/* An audit annotation that fails is an error of the policy, even without an audit log. */
static void evaluate_annotations(const struct bound *b, struct evaluation *e)
{
    e->budget = EVALUATION_COST_MAX;
    for (struct json_iterator i = json_iterate(json_at(b->policy, "spec.auditAnnotations")); json_next(&i);) {
        SCOPED(buf_release) struct buf text = {0};
        struct cel_value v;
        if (!evaluate(e, json_string_at(i.value, "valueExpression"), &v, &text))
            fail(b, buf_slice(&text));
        else if (v.kind == CEL_STRING)
            publish(b, json_string_at(i.value, "key"), go_trim(v.text));
    }
}

static void evaluate_rules(const struct bound *b, struct evaluation *e)
{
    struct json_iterator i = json_iterate(json_at(b->policy, "spec.validations"));
    while (json_next(&i)) {
        SCOPED(buf_release) struct buf text = {0};
        struct cel_value v = {.kind = CEL_NULL};
        if (!evaluate(e, json_string_at(i.value, "expression"), &v, &text)) {
            fail_rule(b, i.position - 1, buf_slice(&text));
        } else if (v.kind != CEL_BOOL || !v.boolean) {
            message_of(e, i.value, &text);
            object_to(b, i.position - 1, json_string_at(i.value, "reason"), buf_slice(&text));
        }
        if (e->budget == 0 && v.kind == CEL_ERROR)
            return;
    }
    evaluate_annotations(b, e);
}

static void evaluate_with(void *arg, const struct json *params)
{
    const struct bound *b = arg;
    struct evaluation e;
    SCOPED(buf_release) struct buf why = {0};
    evaluation_begin(&e, b->q, b->as, params);
    enum conditions met = review_conditions(&e, json_at(b->policy, "spec.matchConditions"), &why);
    if (met == CONDITIONS_ERROR)
        fail_rule(b, 0, buf_slice(&why));
    if (met == CONDITIONS_HOLD) {
        evaluation_add_variables(&e, json_at(b->policy, "spec.variables"));
        evaluate_rules(b, &e);
    }
    evaluation_end(&e);
}

/* Evaluates the policy once for each parameter object of the binding. */
static void evaluate_binding(struct bound *b)
{
    const char *why = policy_each_params(b->q, b->policy, b->binding, evaluate_with, b);
    if (why != NULL)
        fail(b, slice_str(why));
}

static void fail_conversion(const struct bound *b, const struct err *why)
{
    SCOPED_TEXT char *text =
        mem_printf("failed to configure binding: failed to convert object version: %s", why->message);
    fail(b, slice_str(text));
}

int admission_policies(const struct review *q, struct strict *notes, const struct remarks *remarks, struct failure *f)
{
    const struct json *const *bindings;
    struct map published = {0};
    struct json *failures = remarks->all == NULL ? NULL : json_new_array(remarks->doc);
    const size_t n = policy_bindings(q, &kind_validatingadmissionpolicybinding, &bindings);
    const size_t static_count = admission_static_count(q->view, &kind_validatingadmissionpolicybinding);
    for (size_t i = 0; i < n && !versions_wait(q->versions) && !work_budget_exceeded(work_budget_current()); i++) {
        struct bound b = {.q = q,
                          .binding = bindings[i],
                          .notes = notes,
                          .remarks = remarks,
                          .failures = failures,
                          .published = &published,
                          .f = f};
        b.policy = policy_of(q->view, &kind_validatingadmissionpolicy, b.binding, i < static_count);
        if (!policy_matches(q, b.policy, b.binding, &b.as))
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
    map_release(&published);
    return f->code;
}

void admission_check_expressions(struct check *c, const struct kind *k, const struct json *object)
{
    if (k == &kind_validatingadmissionpolicy || k == &kind_mutatingadmissionpolicy)
        expressions_check_policy(c, json_get(object, "spec"));
    for (struct json_iterator i = json_iterate(json_get(object, "webhooks")); json_next(&i);) {
        size_t mark = check_enter(c, "webhooks");
        (void)check_enter_index(c, i.position - 1); /* left together */
        expressions_check_conditions(c, json_get(i.value, "matchConditions"), "matchConditions");
        check_leave(c, mark);
    }
}

int admission_reserved_name(const struct admission *a, struct failure *f)
{
    static const char why[] = "names ending with \"" STATIC_SUFFIX "\" are reserved for static manifest-based "
                              "configurations and cannot be managed via the API";
    const struct kind *k = a->v->kind;
    if (a->v->view == NULL || a->v->subresource != NULL || strcmp(k->group, kind_validatingadmissionpolicy.group) != 0)
        return 0;
    const struct slice name = json_string_at(a->object, "metadata.name");
    if (!slice_has_suffix(name, SLICE(STATIC_SUFFIX)))
        return 0;

    if (a->old == NULL) {
        check_fail_text_at(&f->check, "metadata.name", CHECK_INVALID, name, "%s", why);
        return failure_invalid(f, k, name);
    }
    if (a->v->notes != NULL) /* an earlier release has stored it */
        strict_note(a->v->notes, mem_printf("metadata.name: %s", why));
    return 0;
}

/* Expressions that were stored before may stay unchanged. */
int admission_expressions(const struct admission *a, struct failure *f)
{
    const struct kind *k = a->v->kind;
    const bool policy = k == &kind_validatingadmissionpolicy || k == &kind_mutatingadmissionpolicy,
               hooks = k == &kind_validatingwebhookconfiguration || k == &kind_mutatingwebhookconfiguration,
               definition = k == &kind_customresourcedefinition && a->v->release.held_at != 0;
    const char *part = hooks ? "webhooks" : "spec";
    const struct json *now = json_get(a->object, part);
    if (a->v->view == NULL || a->v->subresource != NULL || !(policy || hooks || definition) ||
        (a->old != NULL && json_equal(now, json_get(a->old, part))))
        return 0;
    admission_check_expressions(&f->check, k, a->object);
    if (a->v->release.held_at != 0)
        expressions_hold_back(&f->check, a->object, a->old, a->v->release.held_at);
    return f->check.count == 0 ? 0 : failure_invalid(f, k, json_string_at(a->object, "metadata.name"));
}
