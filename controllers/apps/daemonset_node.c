/* A DaemonSet's pod on one node; see daemonset.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/fields.h"
#include "common/kube/node_selector.h"
#include "common/kube/taint.h"
#include "controllers/apps/daemonset.h"

static const struct json *parse(struct json_doc *d, struct slice text)
{
    struct json *tree = NULL;
    return text.size > 0 && json_parse(d, text, &tree, NULL) == 0 ? tree : NULL;
}

enum daemon_place daemonset_place(struct json_doc *d, const struct json *spec, const struct object *node)
{
    static const char *const paths[] = {"metadata.labels", "spec.taints"};
    struct slice v[ARRAY_LEN(paths)] = {{NULL, 0}}, only = json_string_at(spec, "nodeName");
    if (only.size > 0 && !slice_equal(only, node->name))
        return DAEMON_NOWHERE;
    if (json_pick(bytes_slice(node->json), paths, ARRAY_LEN(paths), v, NULL) != 0)
        return DAEMON_NOWHERE;
    const struct json *labels = parse(d, v[0]), *taints = parse(d, v[1]), *tolerations = json_get(spec, "tolerations");
    const struct json *affinity = json_at(spec, "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution");
    if (!node_labels_match(json_get(spec, "nodeSelector"), labels) ||
        !node_selector_matches(affinity, labels, node->name) || !taints_tolerated(taints, tolerations, "NoExecute"))
        return DAEMON_NOWHERE;
    return taints_tolerated(taints, tolerations, "NoSchedule") ? DAEMON_RUNS : DAEMON_STAYS;
}

/* Replaces the template's own toleration of the same taint, which may be limited in time. */
static void tolerate(struct json *list, struct json *toleration)
{
    static const char *const same[] = {"key", "operator", "value", "effect"};
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        size_t k = 0;
        while (k < ARRAY_LEN(same) &&
               slice_equal(json_string_at(i.value, same[k]), json_string_at(toleration, same[k])))
            k++;
        if (k == ARRAY_LEN(same)) {
            json_replace_element(list, i.position - 1, toleration);
            return;
        }
    }
    json_append(list, toleration);
}

struct json *daemonset_spec(struct json_doc *d, const struct json *template)
{
    static const struct {
        const char *key, *effect;
        bool host_network; /* only for pods with hostNetwork */
    } always[] = {
        {"node.kubernetes.io/not-ready", "NoExecute", false},
        {"node.kubernetes.io/unreachable", "NoExecute", false},
        {"node.kubernetes.io/disk-pressure", "NoSchedule", false},
        {"node.kubernetes.io/memory-pressure", "NoSchedule", false},
        {"node.kubernetes.io/pid-pressure", "NoSchedule", false},
        {"node.kubernetes.io/unschedulable", "NoSchedule", false},
        {"node.kubernetes.io/network-unavailable", "NoSchedule", true},
    };
    struct json *spec = json_copy(d, json_get(template, "spec"));
    spec = spec != NULL ? spec : json_new_object(d);
    struct json *list = json_ensure_array(d, spec, "tolerations");
    for (size_t i = 0; i < ARRAY_LEN(always); i++) {
        if (always[i].host_network && !json_bool_at(spec, "hostNetwork", false))
            continue;
        struct json *toleration = json_new_object(d);
        json_set_str(d, toleration, "key", always[i].key);
        json_set_str(d, toleration, "operator", "Exists");
        json_set_str(d, toleration, "effect", always[i].effect);
        tolerate(list, toleration);
    }
    return spec;
}

/* Replaces the required node affinity, which was already checked. Preferences stay. */
void daemonset_pin(struct json_doc *d, struct json *spec, struct slice node)
{
    struct json *affinity = json_ensure_object(d, spec, "affinity.nodeAffinity"), *required = json_new_object(d);
    struct json *terms = json_new_array(d), *term = json_new_object(d), *fields = json_new_array(d);
    struct json *field = json_new_object(d), *values = json_new_array(d);
    json_append(values, json_new_string(d, node));
    json_set_str(d, field, "key", "metadata.name");
    json_set_str(d, field, "operator", "In");
    json_set(d, field, "values", values);
    json_append(fields, field);
    json_set(d, term, "matchFields", fields);
    json_append(terms, term);
    json_set(d, required, "nodeSelectorTerms", terms);
    json_set(d, affinity, "requiredDuringSchedulingIgnoredDuringExecution", required);
}

struct slice daemonset_node_of(struct json_doc *d, const struct object *pod)
{
    if (pod->node.size > 0)
        return pod->node;
    const struct json *terms =
        json_at(object_tree(pod, d), "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution"
                                     ".nodeSelectorTerms");
    for (struct json_iterator term = json_iterate(terms); json_next(&term);)
        for (struct json_iterator i = json_iterate(json_get(term.value, "matchFields")); json_next(&i);)
            if (slice_is(json_string_at(i.value, "operator"), "In")) /* the only key is metadata.name */
                return json_string(json_element(json_get(i.value, "values"), 0));
    return (struct slice){};
}
