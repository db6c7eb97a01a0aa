/* Matches requests against FlowSchemas. */
#include "common/base.h"

#include "apiserver/flow/match.h"
#include "common/map.h"

#define ACCOUNT_PREFIX "system:serviceaccount:"

/* --- reading --- */

static struct flow_words words_read(const struct json *list, struct arena *arena)
{
    struct slice *all = arena_alloc(arena, (json_size(list) + 1) * sizeof *all);
    struct flow_words w = {.list = all};
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        all[w.count] = json_string(i.value);
        w.all |= slice_is(all[w.count++], "*");
    }
    return w;
}

static struct flow_subject subject_read(const struct json *v)
{
    struct slice kind = json_string_at(v, "kind");
    struct flow_subject s = {.kind = FLOW_USER, .name = json_string_at(v, "user.name")};
    if (slice_is(kind, "Group"))
        s = (struct flow_subject){.kind = FLOW_GROUP, .name = json_string_at(v, "group.name")};
    else if (slice_is(kind, "ServiceAccount"))
        s = (struct flow_subject){.kind = FLOW_ACCOUNT,
                                  .name = json_string_at(v, "serviceAccount.name"),
                                  .namespace = json_string_at(v, "serviceAccount.namespace")};
    s.all = slice_is(s.name, "*");
    return s;
}

static struct flow_rule rule_read(const struct json *v, struct arena *arena)
{
    const struct json *subjects = json_get(v, "subjects"), *resources = json_get(v, "resourceRules"),
                      *paths = json_get(v, "nonResourceRules");
    struct flow_subject *s = arena_alloc(arena, (json_size(subjects) + 1) * sizeof *s);
    struct flow_resources *r = arena_alloc(arena, (json_size(resources) + 1) * sizeof *r);
    struct flow_paths *p = arena_alloc(arena, (json_size(paths) + 1) * sizeof *p);
    struct flow_rule rule = {.subjects = s, .resources = r, .paths = p};
    for (struct json_iterator i = json_iterate(subjects); json_next(&i);)
        s[rule.subject_count++] = subject_read(i.value);
    for (struct json_iterator i = json_iterate(resources); json_next(&i);)
        r[rule.resource_count++] =
            (struct flow_resources){.verbs = words_read(json_get(i.value, "verbs"), arena),
                                    .groups = words_read(json_get(i.value, "apiGroups"), arena),
                                    .resources = words_read(json_get(i.value, "resources"), arena),
                                    .namespaces = words_read(json_get(i.value, "namespaces"), arena),
                                    .cluster = json_bool_at(i.value, "clusterScope", false)};
    for (struct json_iterator i = json_iterate(paths); json_next(&i);)
        p[rule.path_count++] = (struct flow_paths){.verbs = words_read(json_get(i.value, "verbs"), arena),
                                                   .paths = words_read(json_get(i.value, "nonResourceURLs"), arena)};
    return rule;
}

void flow_schema_read(const struct json *object, struct arena *arena, struct flow_schema *ret)
{
    const struct json *rules = json_at(object, "spec.rules");
    struct slice by = json_string_at(object, "spec.distinguisherMethod.type");
    struct flow_rule *all = arena_alloc(arena, (json_size(rules) + 1) * sizeof *all);
    *ret = (struct flow_schema){
        .name = json_string_at(object, "metadata.name"),
        .uid = json_string_at(object, "metadata.uid"),
        .level = json_string_at(object, "spec.priorityLevelConfiguration.name"),
        .precedence = json_int_at(object, "spec.matchingPrecedence", 1000),
        .by = slice_is(by, "ByUser")        ? FLOW_BY_USER
              : slice_is(by, "ByNamespace") ? FLOW_BY_NAMESPACE
                                            : FLOW_BY_NOTHING,
        .rules = all,
    };
    for (struct json_iterator i = json_iterate(rules); json_next(&i);)
        all[ret->rule_count++] = rule_read(i.value, arena);
}

int flow_schema_compare(const void *a, const void *b)
{
    const struct flow_schema *x = a, *y = b;
    return x->precedence != y->precedence ? (x->precedence > y->precedence) - (x->precedence < y->precedence)
                                          : slice_compare(x->name, y->name);
}

/* --- matching --- */

static bool names(const struct flow_words *w, struct slice word)
{
    bool found = w->all;
    for (size_t i = 0; !found && i < w->count; i++)
        found = slice_equal(w->list[i], word);
    return found;
}

/* "pods", or "pods/status" for a subresource. */
static bool names_resource(const struct flow_words *w, const struct route *r)
{
    if (w->all || r->subresource.size == 0)
        return names(w, r->resource);
    for (size_t i = 0; i < w->count; i++) {
        struct slice rest = w->list[i], resource = slice_cut(&rest, '/');
        if (slice_equal(resource, r->resource) && slice_equal(rest, r->subresource))
            return true;
    }
    return false;
}

/* A path also names all that lies below it, with or without a final '*'. */
static bool names_path(const struct flow_words *w, struct slice path)
{
    if (names(w, path))
        return true;
    for (size_t i = 0; i < w->count; i++) {
        struct slice one = w->list[i];
        one.size -= slice_has_suffix(one, SLICE("*"));
        one.size -= slice_has_suffix(one, SLICE("/"));
        if (slice_has_prefix(path, one) && path.size > one.size && path.data[one.size] == '/')
            return true;
    }
    return false;
}

static bool is_subject(const struct flow_subject *s, const struct user *u)
{
    struct slice rest = u->name;
    switch (s->kind) {
    case FLOW_USER: return s->all || slice_equal(s->name, u->name);
    case FLOW_GROUP: return s->all || user_in_group(u, s->name);
    case FLOW_ACCOUNT:
        if (!slice_has_prefix(rest, SLICE(ACCOUNT_PREFIX)))
            return false;
        rest = slice_from(rest, strlen(ACCOUNT_PREFIX));
        return slice_equal(slice_cut(&rest, ':'), s->namespace) && (s->all || slice_equal(rest, s->name));
    }
    return false;
}

static bool is_requested(const struct flow_rule *rule, const struct route *r, struct slice verb, struct slice path)
{
    for (size_t i = 0; r->is_resource && i < rule->resource_count; i++) {
        const struct flow_resources *one = &rule->resources[i];
        if (names(&one->verbs, verb) && names(&one->groups, r->group) && names_resource(&one->resources, r) &&
            (r->namespace.size > 0 ? names(&one->namespaces, r->namespace) : one->cluster))
            return true;
    }
    for (size_t i = 0; !r->is_resource && i < rule->path_count; i++)
        if (names(&rule->paths[i].verbs, verb) && names_path(&rule->paths[i].paths, path))
            return true;
    return false;
}

bool flow_schema_matches(const struct flow_schema *s, const struct user *u, const struct route *r, struct slice path)
{
    for (size_t i = 0; i < s->rule_count; i++) {
        const struct flow_rule *rule = &s->rules[i];
        bool theirs = false;
        for (size_t k = 0; !theirs && k < rule->subject_count; k++)
            theirs = is_subject(&rule->subjects[k], u);
        if (theirs && is_requested(rule, r, slice_str(route_verb_name(r)), path))
            return true;
    }
    return false;
}

struct slice flow_distinguisher(const struct flow_schema *s, const struct user *u, const struct route *r)
{
    return s->by == FLOW_BY_USER ? u->name : s->by == FLOW_BY_NAMESPACE ? r->namespace : SLICE("");
}

uint64_t flow_number(const struct flow_schema *s, const struct user *u, const struct route *r)
{
    /* The second hash is mixed, so that swapping the two names gives another flow. */
    return hash_bytes(s->name) ^ hash_bytes(flow_distinguisher(s, u, r)) * 0x9e3779b97f4a7c15;
}
