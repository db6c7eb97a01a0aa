/* Prevents privilege escalation, for the write path. A role or binding may grant only permissions that its writer
 * holds, unless the writer has the verb `escalate` or `bind`. */
#include "common/base.h"

#include "apiserver/auth/auth.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/rbac.h"
#include "apiserver/request/request.h"
#include "common/map.h"
#include "common/mem.h"

#include <stdio.h>
#include <stdlib.h>

#define GRANTS_MAX 20000  /* individual permissions that one write may check */
#define STEPS_MAX 2000000 /* comparisons with strings of the writer's own rules */

struct grants {
    struct api_request *r;
    struct slice namespace;
    const struct json **held; /* the writer's rules */
    size_t held_count, held_capacity;
    size_t last; /* index of the rule that matched last: the next permission mostly matches it or its successor */
    size_t looked_at, steps;
    struct map missing; /* resource, name or path → struct buf of its verbs */
};

static bool exhausted(const struct grants *g) { return g->looked_at > GRANTS_MAX || g->steps > STEPS_MAX; }

static void add_held(void *arg, const struct json *rule)
{
    struct grants *g = arg;
    if (g->held_count == g->held_capacity) {
        g->held_capacity = MAX(2 * g->held_capacity, (size_t)64);
        g->held = mem_realloc(g->held, g->held_capacity * sizeof(struct json *));
    }
    g->held[g->held_count++] = rule;
}

static size_t rule_size(const struct json *rule)
{
    size_t size = 1;
    struct json_iterator i = json_iterate(rule);
    while (json_next(&i))
        size += json_size(i.value);
    return size;
}

/* Checks only RBAC: permissions from other modes cannot be granted through roles. */
static bool holds(struct grants *g, const struct attributes *a)
{
    for (size_t i = 0; i < g->held_count && !exhausted(g); i++) {
        const size_t at = (g->last + i) % g->held_count;
        g->steps += rule_size(g->held[at]);
        if (a->name.size == 0 && json_size(json_get(g->held[at], "resourceNames")) > 0)
            continue; /* a rule without names grants every name, which the name "" does not */
        if (rbac_rule_allows(g->held[at], a)) {
            g->last = at;
            return true;
        }
    }
    return authz_system(&g->r->user, a);
}

/* Missing permissions are grouped by resource, name or path: {APIGroups:["apps"], Resources:["deployments"],
 * Verbs:["get" "list"]} */
static void note_missing(struct grants *g, struct slice what, struct slice verb)
{
    struct buf *verbs = map_get(&g->missing, what);
    if (verbs == NULL) {
        verbs = NEW(struct buf);
        (void)map_put(&g->missing, what, verbs); /* the key is new */
    }
    buf_append_str(verbs, verbs->size == 0 ? "" : " ");
    json_print_string(verb, verbs);
}

static void look(struct grants *g, const struct attributes *a, const char *format, ...) PRINTF_ARGS(3, 4);
static void look(struct grants *g, const struct attributes *a, const char *format, ...)
{
    g->looked_at++;
    if (holds(g, a) || exhausted(g))
        return;
    va_list args;
    char what[1024];
    va_start(args, format);
    (void)vsnprintf(what, sizeof what, format, args); /* truncates a longer text */
    va_end(args);
    note_missing(g, slice_str(what), a->verb);
}

static void look_at_resource(struct grants *g, const struct json *rule, struct slice verb, struct slice group,
                             struct slice resource)
{
    struct slice sub = resource;
    struct attributes a = {.is_resource = true, .verb = verb, .group = group, .namespace = g->namespace};
    a.resource = slice_cut(&sub, '/');
    a.subresource = sub.data == NULL ? SLICE("") : sub;
    struct json_iterator n = json_iterate(json_get(rule, "resourceNames"));
    if (json_size(json_get(rule, "resourceNames")) == 0)
        look(g, &a, "APIGroups:[\"%.*s\"], Resources:[\"%.*s\"], ", SLICE_ARGS(group), SLICE_ARGS(resource));
    while (!exhausted(g) && json_next(&n)) {
        a.name = json_string(n.value);
        look(g, &a, "APIGroups:[\"%.*s\"], Resources:[\"%.*s\"], ResourceNames:[\"%.*s\"], ", SLICE_ARGS(group),
             SLICE_ARGS(resource), SLICE_ARGS(a.name));
    }
}

static void look_at_rule(struct grants *g, const struct json *rule)
{
    struct json_iterator v = json_iterate(json_get(rule, "verbs"));
    while (!exhausted(g) && json_next(&v)) {
        struct json_iterator p = json_iterate(json_get(rule, "nonResourceURLs"));
        while (!exhausted(g) && json_next(&p)) {
            struct attributes a = {.verb = json_string(v.value), .path = json_string(p.value)};
            look(g, &a, "NonResourceURLs:[\"%.*s\"], ", SLICE_ARGS(a.path));
        }
        if (json_size(json_get(rule, "resources")) == 0)
            continue;
        struct json_iterator group = json_iterate(json_get(rule, "apiGroups"));
        while (!exhausted(g) && json_next(&group)) {
            struct json_iterator resource = json_iterate(json_get(rule, "resources"));
            while (!exhausted(g) && json_next(&resource))
                look_at_resource(g, rule, json_string(v.value), json_string(group.value), json_string(resource.value));
        }
    }
}

static bool may_anyway(struct api_request *r, const char *verb, const char *resource, struct slice namespace,
                       struct slice name)
{
    struct attributes a = {.is_resource = true,
                           .verb = slice_str(verb),
                           .group = SLICE("rbac.authorization.k8s.io"),
                           .version = SLICE("*"),
                           .resource = slice_str(resource),
                           .namespace = namespace,
                           .name = name};
    return authorizer_allows(r->api->authorizer, &r->user, &a, NULL);
}

static int by_key(const void *a, const void *b) { return slice_compare(map_key(a), map_key(b)); }

static int refuse(struct api_request *r, const struct json *object, struct slice why)
{
    return failure_forbidden(&r->failure, r->route.kind, json_string_at(object, "metadata.name"), "%.*s",
                             SLICE_ARGS(why));
}

static int refuse_missing(struct grants *g, const struct json *object)
{
    const struct user *user = &g->r->user;
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "user \"%.*s\" (groups=[", SLICE_ARGS(user->name));
    for (size_t i = 0; i < user->group_count; i++) {
        buf_append_str(&text, i > 0 ? " " : "");
        json_print_string(user->groups[i], &text);
    }
    buf_append_str(&text, "]) is attempting to grant RBAC permissions not currently held:");
    qsort(g->missing.entries, g->missing.used, sizeof *g->missing.entries,
          by_key); /* there are no more lookups by key */
    for (size_t i = 0; i < g->missing.used; i++) {
        struct buf *verbs = g->missing.entries[i].value;
        buf_printf(&text, "\n{%sVerbs:[%s]}", g->missing.entries[i].key, verbs->data);
        buf_release(verbs);
        mem_free(verbs);
    }
    int code = refuse(g->r, object, buf_slice(&text));
    map_release(&g->missing);
    return code;
}

/* The garbage collector changes owners and finalizers of roles whose permissions it does not hold. Labels are not
 * exempt: they select the roles that a ClusterRole aggregates. */
bool only_collects_garbage(struct json_doc *d, const struct json *object, const struct json *old)
{
    static const char *const exempt[] = {"ownerReferences", "finalizers", "managedFields", "resourceVersion"};
    struct json *now = json_share(d, object), *was = json_share(d, old);
    for (size_t i = 0; i < ARRAY_LEN(exempt); i++) {
        (void)json_remove(json_get(now, "metadata"), exempt[i]); /* it may be absent */
        (void)json_remove(json_get(was, "metadata"), exempt[i]);
    }
    return json_equal(now, was);
}

static bool is_role(const struct kind *k) { return k == &kind_role || k == &kind_clusterrole; }

static bool escalation_concerns(const struct kind *k)
{
    return is_role(k) || k == &kind_rolebinding || k == &kind_clusterrolebinding;
}

int escalation_check(struct api_request *r, const struct json *object, const struct json *old)
{
    const struct kind *k = r->route.kind;
    bool role = is_role(k);
    struct slice namespace = k->namespaced ? r->route.namespace : SLICE("");
    if (!escalation_concerns(k) || (old != NULL && only_collects_garbage(r->doc, object, old)))
        return 0;
    struct slice kind = json_string_at(object, "roleRef.kind"), ref = json_string_at(object, "roleRef.name");
    const char *resource = role ? k->plural : slice_is(kind, "Role") ? "roles" : "clusterroles";
    struct slice name = role ? r->route.name : ref; /* as in Kubernetes, a POST has no name */
    if (may_anyway(r, role ? "escalate" : "bind", resource, namespace, name))
        return 0;
    struct grants g = {.r = r, .namespace = namespace};
    const struct json *rules =
        role ? json_get(object, "rules") : rbac_role_rules(r->api->authorizer->rbac, &r->basis, kind, namespace, ref);
    if (!role && rules == NULL)
        return failure_not_found(&r->failure, slice_is(kind, "Role") ? &kind_role : &kind_clusterrole, ref);
    if (json_get(object, "aggregationRule") != NULL ||
        json_get(old, "aggregationRule") != NULL) /* aggregation can add any rule */
        return refuse(r, object, SLICE("must have cluster-admin privileges to use the aggregationRule"));
    rbac_rules(r->api->authorizer->rbac, &r->user, namespace, add_held, &g);
    struct json_iterator i = json_iterate(rules);
    while (!exhausted(&g) && json_next(&i))
        look_at_rule(&g, i.value);
    mem_free(g.held);
    if (g.missing.size > 0)
        return refuse_missing(&g, object);
    if (exhausted(&g))
        return refuse(r, object,
                      SLICE("too many permissions to compare with the user's own: split the role, or grant the user "
                            "the verb escalate or bind"));
    return 0;
}
