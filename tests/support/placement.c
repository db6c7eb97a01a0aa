#include "common/base.h"

#include "common/kube/amounts.h"
#include "common/kube/node_selector.h"
#include "common/kube/selector.h"
#include "common/kube/taint.h"
#include "tests/support/placement.h"

#include <stdio.h>

static struct slice name_of(const struct json *object) { return json_string_at(object, "metadata.name"); }
static struct slice namespace_of(const struct json *object) { return json_string_at(object, "metadata.namespace"); }
static const struct json *labels_of(const struct json *object) { return json_at(object, "metadata.labels"); }
static struct slice label(const struct json *object, struct slice key)
{
    return json_string(json_get_slice(labels_of(object), key));
}

static bool refuse(struct placement_reasons *r, bool final, const char *text)
{
    ASSERT(r->count < PLACEMENT_REASONS_MAX);
    (void)snprintf(r->texts[r->count++], PLACEMENT_REASON_SIZE, "%s", text);
    r->final |= final;
    return false;
}

/* --- the node alone --- */

static const struct json *untolerated(const struct json *pod, const struct json *node)
{
    struct json_iterator i = json_iterate(json_at(node, "spec.taints"));
    while (json_next(&i))
        if (!taint_has_effect(i.value, "PreferNoSchedule") &&
            taint_tolerated_by(i.value, json_at(pod, "spec.tolerations")) == NULL)
            return i.value;
    return NULL;
}

static bool tolerates_cordon(const struct json *pod)
{
    struct json_doc *d = json_doc_new();
    struct json *taint = json_new_object(d);
    json_set_str(d, taint, "key", "node.kubernetes.io/unschedulable");
    json_set_str(d, taint, "effect", "NoSchedule");
    const bool yes = taint_tolerated_by(taint, json_at(pod, "spec.tolerations")) != NULL;
    json_doc_free(d);
    return yes;
}

static bool selects_node(const struct json *pod, const struct json *node)
{
    const struct json *required =
        json_at(pod, "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution");
    return node_labels_match(json_at(pod, "spec.nodeSelector"), labels_of(node)) &&
           node_selector_matches(required, labels_of(node), name_of(node));
}

/* One that is for a node by its name alone, as a DaemonSet's are, is looked at there and nowhere else. */
static bool is_for_another(const struct json *pod, const struct json *node)
{
    const struct json *terms =
        json_at(pod, "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms");
    const struct json *fields = json_get(json_element(terms, 0), "matchFields"), *field = json_element(fields, 0);
    return json_size(terms) == 1 && json_size(fields) == 1 && slice_is(json_string_at(field, "operator"), "In") &&
           json_size(json_get(field, "values")) == 1 &&
           !slice_equal(json_string(json_element(json_get(field, "values"), 0)), name_of(node));
}

/* --- room --- */

static int64_t units(struct slice resource, struct quantity q)
{
    return slice_is(resource, "cpu") ? quantity_milli(q) : quantity_value(q);
}

static int64_t asks_for(const struct json *pod, struct slice resource)
{
    struct arena memory = {0};
    struct amounts all = pod_amounts(&memory, json_get(pod, "spec"), "requests", true);
    const struct quantity *q = amounts_get(&all, resource);
    const int64_t value = slice_is(resource, "pods") ? 1 : q == NULL ? 0 : units(resource, *q);
    arena_clear(&memory);
    return value;
}

static int64_t has_free(const struct placement *p, const struct json *node, struct slice resource)
{
    struct quantity q = {0};
    (void)quantity_parse(json_string(json_get_slice(json_at(node, "status.allocatable"), resource)), &q, NULL);
    int64_t room = units(resource, q);
    for (size_t i = 0; i < p->pod_count; i++)
        if (p->pods[i].node == node)
            room -= asks_for(p->pods[i].pod, resource);
    return room;
}

static bool has_capacity(const struct placement *p, const struct json *pod, const struct json *node,
                         struct placement_reasons *why)
{
    static const char *const resources[][2] = {{"cpu", "Insufficient cpu"},
                                               {"memory", "Insufficient memory"},
                                               {"ephemeral-storage", "Insufficient ephemeral-storage"},
                                               {"pods", "Too many pods"},
                                               {"example.com/gpu", "Insufficient example.com/gpu"}};
    bool fits = true;
    for (size_t i = 0; i < ARRAY_LEN(resources); i++) {
        const int64_t asked = asks_for(pod, slice_str(resources[i][0]));
        if (asked > 0 && asked > has_free(p, node, slice_str(resources[i][0])))
            fits = refuse(why, false, resources[i][1]);
    }
    return fits;
}

static bool ports_collide(const struct json *a, const struct json *b)
{
    const int64_t port = json_int_at(a, "hostPort", 0);
    struct slice ip_a = json_string_at(a, "hostIP"), ip_b = json_string_at(b, "hostIP");
    struct slice protocol_a = json_string_at(a, "protocol"), protocol_b = json_string_at(b, "protocol");
    protocol_a = protocol_a.size == 0 ? SLICE("TCP") : protocol_a;
    protocol_b = protocol_b.size == 0 ? SLICE("TCP") : protocol_b;
    return port > 0 && port == json_int_at(b, "hostPort", 0) && slice_equal(protocol_a, protocol_b) &&
           (ip_a.size == 0 || ip_b.size == 0 || slice_is(ip_a, "0.0.0.0") || slice_is(ip_b, "0.0.0.0") ||
            slice_equal(ip_a, ip_b));
}

static bool takes_port(const struct json *pod, const struct json *port)
{
    struct json_iterator c = json_iterate(json_at(pod, "spec.containers"));
    while (json_next(&c)) {
        struct json_iterator i = json_iterate(json_get(c.value, "ports"));
        while (json_next(&i))
            if (ports_collide(i.value, port))
                return true;
    }
    return false;
}

static bool has_ports(const struct placement *p, const struct json *pod, const struct json *node)
{
    struct json_iterator c = json_iterate(json_at(pod, "spec.containers"));
    while (json_next(&c)) {
        struct json_iterator i = json_iterate(json_get(c.value, "ports"));
        while (json_next(&i))
            for (size_t n = 0; n < p->pod_count; n++)
                if (p->pods[n].node == node && takes_port(p->pods[n].pod, i.value))
                    return false;
    }
    return true;
}

/* --- other pods --- */

static bool selects(const struct json *selector, const struct json *object)
{
    struct selector s = {0};
    const bool yes = selector_from_json(selector, &s, NULL) == 0 && selector_matches_json(&s, labels_of(object));
    selector_release(&s);
    return yes;
}

/* Of the keys that `own` has: does the other have the same values, or none of them? */
static bool agrees(const struct json *keys, const struct json *own, const struct json *other)
{
    struct json_iterator i = json_iterate(keys);
    while (json_next(&i)) {
        struct slice mine = label(own, json_string(i.value)), theirs = label(other, json_string(i.value));
        if (mine.data != NULL && (theirs.data == NULL || !slice_equal(mine, theirs)))
            return false;
    }
    return true;
}

static bool in_namespaces(const struct placement *p, const struct json *term, const struct json *asks,
                          const struct json *other)
{
    const struct json *names = json_get(term, "namespaces"), *selector = json_get(term, "namespaceSelector");
    if (json_size(names) == 0 && selector == NULL)
        return slice_equal(namespace_of(asks), namespace_of(other));
    struct json_iterator i = json_iterate(names);
    while (json_next(&i))
        if (slice_equal(json_string(i.value), namespace_of(other)))
            return true;
    for (size_t n = 0; n < p->namespace_count; n++)
        if (slice_equal(name_of(p->namespaces[n]), namespace_of(other)))
            return selects(selector, p->namespaces[n]);
    return false;
}

static bool term_means(const struct placement *p, const struct json *term, const struct json *asks,
                       const struct json *other)
{
    return selects(json_get(term, "labelSelector"), other) && in_namespaces(p, term, asks, other);
}

static const struct json *required_terms(const struct json *pod, const char *sort)
{
    return json_get(json_get(json_at(pod, "spec.affinity"), sort), "requiredDuringSchedulingIgnoredDuringExecution");
}

static bool means_all(const struct placement *p, const struct json *terms, const struct json *asks,
                      const struct json *other)
{
    struct json_iterator i = json_iterate(terms);
    while (json_next(&i))
        if (!term_means(p, i.value, asks, other))
            return false;
    return true;
}

static bool in_one_place(const struct json *a, const struct json *b, struct slice key)
{
    return a != NULL && b != NULL && label(a, key).data != NULL && label(b, key).data != NULL &&
           slice_equal(label(a, key), label(b, key));
}

/* Each term wants a pod in the node's place that all terms mean. The first of its own kind needs none. */
static bool has_company(const struct placement *p, const struct json *pod, const struct json *node)
{
    const struct json *terms = required_terms(pod, "podAffinity");
    bool all = true, anybody = false;
    struct json_iterator i = json_iterate(terms);
    while (json_next(&i)) {
        struct slice key = json_string_at(i.value, "topologyKey");
        bool beside = false;
        if (label(node, key).data == NULL)
            return false;
        for (size_t n = 0; n < p->pod_count; n++) {
            const struct json *there = p->pods[n].node;
            if (there == NULL || p->pods[n].nominated || !means_all(p, terms, pod, p->pods[n].pod))
                continue;
            anybody |= label(there, key).data != NULL;
            beside |= in_one_place(node, there, key);
        }
        all &= beside;
    }
    return all || (!anybody && means_all(p, terms, pod, pod));
}

/* Does `asks`, on or coming to `a`, want to be apart from `other` on `b`? */
static bool wants_apart(const struct placement *p, const struct json *asks, const struct json *a,
                        const struct json *other, const struct json *b)
{
    struct json_iterator i = json_iterate(required_terms(asks, "podAntiAffinity"));
    while (json_next(&i))
        if (in_one_place(a, b, json_string_at(i.value, "topologyKey")) && term_means(p, i.value, asks, other))
            return true;
    return false;
}

static bool gets_along(const struct placement *p, const struct json *pod, const struct json *node,
                       struct placement_reasons *why)
{
    if (!has_company(p, pod, node))
        return refuse(why, true, "node(s) didn't match pod affinity rules");
    for (size_t i = 0; i < p->pod_count; i++)
        if (wants_apart(p, pod, node, p->pods[i].pod, p->pods[i].node))
            return refuse(why, false, "node(s) didn't match pod anti-affinity rules");
    for (size_t i = 0; i < p->pod_count; i++)
        if (wants_apart(p, p->pods[i].pod, p->pods[i].node, pod, node))
            return refuse(why, false, "node(s) didn't satisfy existing pods anti-affinity rules");
    return true;
}

/* --- topology spread --- */

static bool is_hard(const struct json *constraint)
{
    return slice_is(json_string_at(constraint, "whenUnsatisfiable"), "DoNotSchedule");
}

/* Nodes that lack a key of any constraint are bypassed, and those that a policy leaves out. */
static bool counts_node(const struct json *constraint, const struct json *pod, const struct json *node)
{
    struct json_iterator i = json_iterate(json_at(pod, "spec.topologySpreadConstraints"));
    while (json_next(&i))
        if (is_hard(i.value) && label(node, json_string_at(i.value, "topologyKey")).data == NULL)
            return false;
    if (!slice_is(json_string_at(constraint, "nodeAffinityPolicy"), "Ignore") && !selects_node(pod, node))
        return false;
    return !slice_is(json_string_at(constraint, "nodeTaintsPolicy"), "Honor") || untolerated(pod, node) == NULL;
}

static int64_t matching_in(const struct placement *p, const struct json *constraint, const struct json *pod,
                           const struct json *place, bool nominees)
{
    int64_t count = 0;
    for (size_t i = 0; i < p->pod_count; i++) {
        const struct json *other = p->pods[i].pod, *there = p->pods[i].node;
        const bool is_empty =
            json_size(json_get(constraint, "labelSelector")) + json_size(json_get(constraint, "matchLabelKeys")) == 0;
        count += !is_empty && (nominees || !p->pods[i].nominated) &&
                 in_one_place(place, there, json_string_at(constraint, "topologyKey")) &&
                 counts_node(constraint, pod, there) && slice_equal(namespace_of(pod), namespace_of(other)) &&
                 json_at(other, "metadata.deletionTimestamp") == NULL &&
                 selects(json_get(constraint, "labelSelector"), other) &&
                 agrees(json_get(constraint, "matchLabelKeys"), pod, other);
    }
    return count;
}

static int64_t smallest(const struct placement *p, const struct json *constraint, const struct json *pod, bool nominees)
{
    struct slice key = json_string_at(constraint, "topologyKey");
    int64_t least = INT64_MAX, domains = 0;
    for (size_t i = 0; i < p->node_count; i++) {
        bool is_new = counts_node(constraint, pod, p->nodes[i]);
        for (size_t n = 0; n < i && is_new; n++)
            is_new = !counts_node(constraint, pod, p->nodes[n]) || !in_one_place(p->nodes[n], p->nodes[i], key);
        if (is_new)
            least = MIN(least, matching_in(p, constraint, pod, p->nodes[i], nominees));
        domains += is_new;
    }
    return domains < json_int_at(constraint, "minDomains", 1) ? 0 : least;
}

static bool spreads(const struct placement *p, const struct json *pod, const struct json *node,
                    struct placement_reasons *why)
{
    struct json_iterator i = json_iterate(json_at(pod, "spec.topologySpreadConstraints"));
    while (json_next(&i)) {
        if (!is_hard(i.value))
            continue;
        if (label(node, json_string_at(i.value, "topologyKey")).data == NULL)
            return refuse(why, true, "node(s) didn't match pod topology spread constraints (missing required label)");
        const int64_t self = selects(json_get(i.value, "labelSelector"), pod);
        for (int nominees = 0; nominees < 2; nominees++)
            if (matching_in(p, i.value, pod, node, nominees) + self - smallest(p, i.value, pod, nominees) >
                json_int_at(i.value, "maxSkew", 1))
                return refuse(why, false, "node(s) didn't match pod topology spread constraints");
    }
    return true;
}

/* --- all of it --- */

bool placement_fits(const struct placement *p, const struct json *pod, const struct json *node,
                    struct placement_reasons *ret)
{
    *ret = (struct placement_reasons){.count = 0};
    if (is_for_another(pod, node))
        return refuse(ret, true, "node(s) didn't match Pod's node affinity/selector");
    if (json_bool_at(node, "spec.unschedulable", false) && !tolerates_cordon(pod))
        return refuse(ret, true, "node(s) were unschedulable");
    if (untolerated(pod, node) != NULL)
        return refuse(ret, true, "node(s) had untolerated taint(s)");
    if (!selects_node(pod, node))
        return refuse(ret, true, "node(s) didn't match Pod's node affinity/selector");
    if (!has_ports(p, pod, node))
        return refuse(ret, false, "node(s) didn't have free ports for the requested pod ports");
    return has_capacity(p, pod, node, ret) && spreads(p, pod, node, ret) && gets_along(p, pod, node, ret);
}

/* Containers that ask for nothing count a little, so that they spread as well. */
static int64_t counts_as(const struct json *pod, struct slice resource, const char *little)
{
    static const char *const lists[] = {"spec.containers", "spec.initContainers"};
    struct json_doc *d = json_doc_new();
    struct json *copy = json_copy(d, pod);
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        for (struct json_iterator c = json_iterate(json_at(copy, lists[l])); json_next(&c);)
            if (json_get_slice(json_at(c.value, "resources.requests"), resource) == NULL)
                json_set_str(d, json_ensure_object(d, c.value, "resources.requests"), resource.data, little);
    const int64_t value = asks_for(copy, resource);
    json_doc_free(d);
    return value;
}

static double free_share(const struct placement *p, const struct json *pod, const struct json *node,
                         struct slice resource, const char *little)
{
    int64_t taken = 0;
    for (size_t i = 0; i <= p->pod_count; i++) {
        const struct json *one = i == p->pod_count ? pod : p->pods[i].pod;
        if (i < p->pod_count && p->pods[i].node != node)
            continue;
        taken += counts_as(one, resource, little);
    }
    const int64_t room = has_free(&(struct placement){.pod_count = 0}, node, resource);
    return taken >= room ? 0 : (double)(room - taken) * 100 / (double)room;
}

double placement_free_share(const struct placement *p, const struct json *pod, const struct json *node)
{
    return (free_share(p, pod, node, SLICE("cpu"), "100m") + free_share(p, pod, node, SLICE("memory"), "200Mi")) / 2;
}

int64_t placement_node_preference(const struct json *pod, const struct json *node)
{
    struct json_iterator i =
        json_iterate(json_at(pod, "spec.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution"));
    int64_t sum = 0;
    while (json_next(&i))
        if (node_term_matches(json_get(i.value, "preference"), labels_of(node), name_of(node)))
            sum += json_int_at(i.value, "weight", 0);
    return sum;
}

/* A name without a tag means the latest; a colon before the last slash is a port's. */
static bool is_image(struct slice stored, struct slice name)
{
    char whole[256];
    const char *slash = strrchr(name.data, '/'), *colon = strrchr(name.data, ':');
    const bool tagged = colon != NULL && (slash == NULL || colon > slash);
    (void)snprintf(whole, sizeof whole, "%s%s", name.data, tagged ? "" : ":latest");
    return slice_is(stored, whole);
}

static int64_t image_bytes(const struct json *container, const struct json *node)
{
    const struct slice image = json_string_at(container, "image");
    for (struct json_iterator i = json_iterate(json_at(node, "status.images")); image.size > 0 && json_next(&i);)
        if (is_image(json_string(json_element(json_get(i.value, "names"), 0)), image))
            return json_int_at(i.value, "sizeBytes", 0);
    return 0;
}

int64_t placement_image_score(const struct placement *p, const struct json *pod, const struct json *node)
{
    static const char *const lists[] = {"spec.containers", "spec.initContainers"};
    const int64_t least = 23 << 20;
    int64_t sum = 0, most = 0;
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        for (struct json_iterator c = json_iterate(json_at(pod, lists[l])); json_next(&c);) {
            double holders = 0;
            for (size_t n = 0; n < p->node_count; n++)
                holders += image_bytes(c.value, p->nodes[n]) > 0;
            sum += (int64_t)((double)image_bytes(c.value, node) * (holders / (double)p->node_count));
            most += 1000 << 20;
        }
    }
    return (MIN(MAX(sum, least), most) - least) * 100 / (most - least);
}
