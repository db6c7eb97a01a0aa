/* Pod affinity terms; see terms.h. */
#include "common/base.h"

#include "common/kube/object.h"
#include "common/mem.h"
#include "scheduler/state/terms.h"

const struct json *selector_with_own(const struct json *selector, const struct json *keys, const struct json *labels,
                                     struct json_doc *d)
{
    struct json *all = NULL;
    struct json_iterator i = json_iterate(keys);
    while (json_next(&i)) {
        const struct json *own = json_get_slice(labels, json_string(i.value));
        if (own == NULL || selector == NULL)
            continue;
        if (all == NULL) {
            all = json_copy(d, selector);
            if (json_get(all, "matchExpressions") == NULL)
                json_set(d, all, "matchExpressions", json_new_array(d));
        }
        struct json *one = json_new_object(d), *values = json_new_array(d);
        json_set_string(d, one, "key", json_string(i.value));
        json_set_str(d, one, "operator", "In");
        json_append(values, json_copy(d, own));
        json_set(d, one, "values", values);
        json_append(json_get(all, "matchExpressions"), one);
    }
    return all != NULL ? all : selector;
}

/* An invalid selector matches every pod for anti-affinity, and no pod for affinity. matchLabelKeys is not read: the API server has merged it into the selector, with the labels that the pod had at its creation. */
static struct pod_term read_term(const struct json *tree, const struct json *term, bool apart)
{
    const struct json *selector = json_get(term, "labelSelector");
    struct pod_term t = {
        .key = json_string_at(term, "topologyKey"),
        .own_namespace = json_string_at(tree, "metadata.namespace"),
        .namespaces = json_get(term, "namespaces"),
        .apart = apart,
    };
    const struct json *spaces = json_get(term, "namespaceSelector");
    t.nobody =
        !(apart ? selector_from_json_or_all(selector, &t.pods) : selector_from_json(selector, &t.pods, NULL) == 0);
    t.selects_namespaces = apart ? selector_from_json_or_all(spaces, &t.of_namespaces)
                                 : selector_from_json(spaces, &t.of_namespaces, NULL) == 0;
    return t;
}

static void read_terms(const struct json *tree, const char *path, bool apart, struct pod_terms *to)
{
    const struct json *both = json_at(tree, path);
    struct json_iterator required = json_iterate(json_get(both, "requiredDuringSchedulingIgnoredDuringExecution"));
    struct json_iterator preferred = json_iterate(json_get(both, "preferredDuringSchedulingIgnoredDuringExecution"));
    const size_t more = json_size(required.container) + json_size(preferred.container);
    if (more == 0)
        return;
    to->all = mem_realloc(to->all, (to->count + more) * sizeof to->all[0]);
    while (json_next(&required))
        to->all[to->count++] = read_term(tree, required.value, apart);
    while (json_next(&preferred)) {
        struct pod_term *t = &to->all[to->count++];
        *t = read_term(tree, json_get(preferred.value, "podAffinityTerm"), apart);
        t->weight = (int32_t)MIN(json_int_at(preferred.value, "weight", 1), (int64_t)100);
    }
}

struct pod_terms pod_terms_read(const struct json *tree)
{
    struct pod_terms t = {0};
    read_terms(tree, "spec.affinity.podAffinity", false, &t);
    read_terms(tree, "spec.affinity.podAntiAffinity", true, &t);
    return t;
}

void pod_terms_release(struct pod_terms *t)
{
    for (size_t i = 0; i < t->count; i++) {
        selector_release(&t->all[i].pods);
        selector_release(&t->all[i].of_namespaces);
    }
    mem_free(t->all);
    *t = (struct pod_terms){0};
}

bool pod_term_crosses_namespaces(const struct pod_term *t)
{
    for (struct json_iterator i = json_iterate(t->namespaces); json_next(&i);)
        if (!slice_equal(json_string(i.value), t->own_namespace))
            return true;
    return t->selects_namespaces;
}

size_t pod_term_work(const struct pod_term *t)
{
    return pod_selector_work(&t->pods) + pod_selector_work(&t->of_namespaces) + 4 * json_size(t->namespaces);
}

static bool covers(const struct pod_term *t, const struct map *namespaces, struct slice namespace)
{
    struct json_iterator i = json_iterate(t->namespaces);
    while (json_next(&i))
        if (slice_equal(json_string(i.value), namespace))
            return true;
    if (!t->selects_namespaces)
        return i.position == 0 && slice_equal(namespace, t->own_namespace);
    const struct object *o = namespaces == NULL ? NULL : map_get(namespaces, namespace);
    return t->of_namespaces.count == 0 || (o != NULL && object_matches(o, &t->of_namespaces));
}

bool pod_term_matches(const struct pod_term *t, const struct map *namespaces, struct slice namespace,
                      const struct json *labels)
{
    return !t->nobody && selector_matches_json(&t->pods, labels) && covers(t, namespaces, namespace);
}
