/* Matches a request against the rules and selectors of policies and webhooks. */
#include "common/base.h"

#include "apiserver/fields/convert.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/review.h"
#include "common/kube/selector.h"

bool review_is_exempt(const struct kind *k)
{
    return k == &kind_validatingadmissionpolicy || k == &kind_validatingadmissionpolicybinding ||
           k == &kind_mutatingadmissionpolicy || k == &kind_mutatingadmissionpolicybinding;
}

/* --- rules --- */

/* "pods", "pods/status", "pods/" "*", "*" without subresources, "*" "/" "*". */
static bool names_resource(const struct json *list, const struct kind *k, const char *subresource)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        struct slice sub = json_string(i.value), resource = slice_cut(&sub, '/');
        if ((slice_is(resource, "*") || slice_is(resource, k->plural)) &&
            (slice_is(sub, "*") ||
             slice_is(sub.data == NULL ? SLICE("") : sub, subresource == NULL ? "" : subresource)))
            return true;
    }
    return false;
}

static bool has_name(const struct json *list, struct slice name)
{
    return json_size(list) == 0 || json_has_slice(list, name);
}

static bool rule_matches(const struct review *q, const struct json *rule, const struct kind *k)
{
    struct slice scope = json_string_at(rule, "scope");
    bool here = scope.size == 0 || slice_is(scope, "*") || slice_is(scope, k->namespaced ? "Namespaced" : "Cluster");
    return here && list_allows(json_get(rule, "operations"), slice_str(q->operation)) &&
           list_allows(json_get(rule, "apiGroups"), slice_str(k->group)) &&
           list_allows(json_get(rule, "apiVersions"), slice_str(k->version)) &&
           names_resource(json_get(rule, "resources"), k, q->subresource) &&
           has_name(json_get(rule, "resourceNames"), q->name);
}

static bool is_equivalent(const struct review *q, const struct kind *k)
{
    return kinds_stored(k) == kinds_stored(q->kind) &&
           (q->subresource == NULL || kinds_subresource(k, slice_str(q->subresource)) != NULL);
}

/* Tries the requested version first, then with matchPolicy Equivalent the kind's other versions, rule by rule. */
static const struct kind *any_rule(const struct review *q, const struct json *rules, bool equivalent)
{
    const struct kind *const *all = q->kind->versions != NULL ? q->kind->versions : kinds_all();
    struct json_iterator i = json_iterate(rules);
    while (json_next(&i))
        if (rule_matches(q, i.value, q->kind))
            return q->kind;
    for (i = json_iterate(rules); equivalent && json_next(&i);)
        for (size_t k = 0; all[k] != NULL; k++)
            if (is_equivalent(q, all[k]) && rule_matches(q, i.value, all[k]))
                return all[k];
    return NULL;
}

/* --- selectors --- */

static bool is_empty(const struct json *selector)
{
    return json_size(json_get(selector, "matchLabels")) + json_size(json_get(selector, "matchExpressions")) == 0;
}

static struct slice namespace_label(void *arg, struct slice key)
{
    const struct review *q = arg;
    char name[512];
    if (key.size >= sizeof name)
        return (struct slice){NULL, 0};
    memcpy(name, key.data, key.size);
    name[key.size] = '\0';
    return q->view->label(q->view, q->namespace, name);
}

/* A cluster-scoped object always matches, except a Namespace, whose own labels are used. */
static bool in_namespace(const struct review *q, const struct json *selector)
{
    struct selector s = {0};
    bool is = true;
    if (is_empty(selector) || (q->kind != &kind_namespace && q->namespace.size == 0) ||
        selector_from_json(selector, &s, NULL) != 0)
        return true;
    /* Only a write of the Namespace itself is matched by its new labels. */
    const bool by_new_labels = q->object != NULL && q->subresource == NULL;
    if (q->kind == &kind_namespace)
        is = selector_matches_json(&s, json_at(by_new_labels ? q->object : q->old, "metadata.labels"));
    else
        is = selector_matches(&s, namespace_label, (void *)(uintptr_t)q);
    selector_release(&s);
    return is;
}

/* The old or the new object may match, so that a label change cannot evade a rule. */
static bool selects(const struct review *q, const struct json *selector)
{
    struct selector s = {0};
    if (is_empty(selector) || selector_from_json(selector, &s, NULL) != 0)
        return true;
    bool is = (q->object != NULL && selector_matches_json(&s, json_at(q->object, "metadata.labels"))) ||
              (q->old != NULL && selector_matches_json(&s, json_at(q->old, "metadata.labels")));
    selector_release(&s);
    return is;
}

bool review_matches(const struct review *q, const struct json *criteria, const char *rules, const struct kind **ret_as)
{
    const struct json *wanted = json_get(criteria, rules), *except = json_get(criteria, "excludeResourceRules");
    bool equivalent = !slice_is(json_string_at(criteria, "matchPolicy"), "Exact");
    *ret_as = json_size(wanted) == 0 ? q->kind : any_rule(q, wanted, equivalent);
    return *ret_as != NULL && any_rule(q, except, equivalent) == NULL &&
           in_namespace(q, json_get(criteria, "namespaceSelector")) && selects(q, json_get(criteria, "objectSelector"));
}

/* --- the AdmissionRequest --- */

static int show(const struct review *q, const struct kind *as, const struct json **object, struct err *reterr)
{
    const struct kind *from = convert_version_named(q->kind, json_string_at(*object, "apiVersion"));
    struct json *shown = NULL;
    int code = 0;
    if (*object == NULL || q->body != NULL)
        return 0;
    if (from != NULL && from != as)
        code = versions_convert(q->versions, q->d, *object, from, as, &shown, reterr);
    else if (as->from_stored != NULL)
        code = convert_from_stored(as, q->d, *object, &shown, reterr);
    if (shown != NULL)
        *object = shown;
    return code;
}

int review_in(const struct review *q, const struct kind *as, struct review *ret, struct err *reterr)
{
    struct review shown = *q;
    int code = show(q, as, &shown.old, reterr);
    if (code == 0)
        code = show(q, as, &shown.object, reterr);
    if (code == 0)
        *ret = shown;
    return code;
}

static struct json *triple(const struct review *q, const char *group, const char *version, const char *name,
                           const char *value)
{
    struct json *o = json_new_object(q->d);
    json_set_str(q->d, o, "group", group);
    json_set_str(q->d, o, "version", version);
    json_set_str(q->d, o, name, value);
    return o;
}

/* The kind of the objects, such as "autoscaling/v1 Scale" for a subresource with its own body. */
static struct json *kind_of(const struct review *q, const struct kind *as)
{
    struct slice rest = slice_str(q->body), version = slice_cut(&rest, ' '), group = SLICE("");
    if (q->body == NULL)
        return triple(q, as->group, as->version, "kind", as->name);
    if (slice_find(version, '/') < version.size)
        group = slice_cut(&version, '/');
    struct json *o = json_new_object(q->d);
    json_set_string(q->d, o, "group", group);
    json_set_string(q->d, o, "version", version);
    json_set_string(q->d, o, "kind", rest);
    return o;
}

struct slice review_namespace(const struct review *q) { return q->kind == &kind_namespace ? q->name : q->namespace; }

struct json *review_request(const struct review *q, const struct kind *as)
{
    struct json_doc *d = q->d;
    struct json *o = json_new_object(d);
    json_set(d, o, "kind", kind_of(q, as));
    json_set(d, o, "resource", triple(q, as->group, as->version, "resource", as->plural));
    if (q->subresource != NULL)
        json_set_str(d, o, "subResource", q->subresource);
    json_set(d, o, "requestKind", kind_of(q, q->kind));
    json_set(d, o, "requestResource", triple(q, q->kind->group, q->kind->version, "resource", q->kind->plural));
    if (q->subresource != NULL)
        json_set_str(d, o, "requestSubResource", q->subresource);
    if (q->name.size > 0)
        json_set_string(d, o, "name", q->name);
    const struct slice namespace = review_namespace(q);
    if (namespace.size > 0)
        json_set_string(d, o, "namespace", namespace);
    json_set_str(d, o, "operation", q->operation);
    if (q->user != NULL)
        json_set(d, o, "userInfo", json_share(d, q->user));
    json_set_bool(d, o, "dryRun", q->dry_run);
    if (q->options != NULL)
        json_set(d, o, "options", json_share(d, q->options));
    return o;
}
