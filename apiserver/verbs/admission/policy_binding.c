/* Resolves an admission policy's binding; see policy_binding.h. */
#include "common/base.h"

#include "apiserver/verbs/admission/policy_binding.h"
#include "apiserver/kinds/kinds.h"
#include "common/kube/selector.h"

#define TERM_WORK 32

size_t policy_bindings(const struct review *q, const struct kind *binding_kind, const struct json *const **ret)
{
    const size_t count = q->view->list(q->view, binding_kind, (struct slice){NULL, 0}, NULL, ret);
    return review_is_exempt(q->kind) ? admission_static_count(q->view, binding_kind) : count;
}

const struct json *policy_of(const struct admission_view *view, const struct kind *policy_kind,
                             const struct json *binding, bool is_static)
{
    const struct slice name = json_string_at(binding, "spec.policyName");
    const struct json *const *all;
    if (!is_static)
        return view->get(view, policy_kind, (struct slice){NULL, 0}, name);

    (void)view->list(view, policy_kind, (struct slice){NULL, 0}, NULL, &all); /* only the first ones count */
    for (size_t i = 0; i < admission_static_count(view, policy_kind); i++)
        if (slice_equal(json_string_at(all[i], "metadata.name"), name))
            return all[i];
    return NULL;
}

bool policy_matches(const struct review *q, const struct json *policy, const struct json *binding,
                    const struct kind **ret_as)
{
    const struct kind *as;
    return policy != NULL && review_matches(q, json_at(policy, "spec.matchConstraints"), "resourceRules", ret_as) &&
           review_matches(q, json_at(binding, "spec.matchResources"), "resourceRules", &as);
}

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

const char *policy_each_params(const struct review *q, const struct json *policy, const struct json *binding,
                               void (*each)(void *arg, const struct json *params), void *arg)
{
    const struct json *param = json_at(policy, "spec.paramKind"), *ref = json_at(binding, "spec.paramRef");
    if (param == NULL || ref == NULL) {
        each(arg, NULL);
        return NULL;
    }
    const struct kind *k = param_kind(q->view, param);
    struct slice namespace = json_string_at(ref, "namespace"), name = json_string_at(ref, "name");
    if (k == NULL)
        return "failed to configure policy: failed to find resource referenced by paramKind";
    namespace = !k->namespaced ? SLICE("") : namespace.size > 0 ? namespace : review_namespace(q);
    if (k->namespaced && namespace.size == 0)
        return "failed to configure binding: cannot use namespaced paramRef in policy binding that matches "
               "cluster-scoped resources";
    const struct json *one = name.size == 0 ? NULL : q->view->get(q->view, k, namespace, name), *const *all = &one;
    struct selector s = {0};
    size_t count = one != NULL, found = 0;
    if (name.size == 0 && selector_from_json(json_get(ref, "selector"), &s, NULL) == 0)
        count = q->view->list(q->view, k, namespace, NULL, &all);
    for (size_t i = 0; i < count && work_budget_spend(work_budget_current(), (s.count + 1) * TERM_WORK, 0); i++) {
        if (name.size > 0 || selector_matches_json(&s, json_at(all[i], "metadata.labels"))) {
            found++;
            each(arg, all[i]);
        }
    }
    selector_release(&s);
    if (found > 0 || slice_is(json_string_at(ref, "parameterNotFoundAction"), "Allow"))
        return NULL;
    return "failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction";
}
