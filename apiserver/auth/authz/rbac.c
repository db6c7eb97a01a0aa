/* Evaluates RBAC roles and bindings from the watch caches. */
#include "common/base.h"

#include "apiserver/auth/remote/parsed_cache.h"
#include "apiserver/cache/basis.h"
#include "apiserver/auth/authz/rbac.h"
#include "apiserver/fields/lookup.h"
#include "common/encoding/json.h"
#include "common/kube/aggregation.h"
#include "common/map.h"
#include "common/mem.h"

struct binding {
    const struct json *object;
    struct slice namespace; /* empty: cluster-wide */
    const struct cached *source;
};

struct role {
    const struct json *rules; /* NULL: it does not exist */
    struct watch_cache *cache;
    struct cached *const *among;
    size_t index;
    bool is_aggregated;
    const struct aggregation_source *sources; /* the origin of each rule, if it is aggregated */
};

struct rbac {
    struct parsed_cache roles, cluster_roles, role_bindings, cluster_role_bindings;
    bool (*is_void)(const struct json *binding);
    struct json *no_rules;
    struct json_doc *doc;        /* holds `no_rules` and `aggregated` */
    struct map aggregated;       /* name of a ClusterRole → struct role */
    uint64_t aggregated_changes; /* change count of the ClusterRoles' cache, when `doc` was created */
};

static void aggregated_reset(struct rbac *r)
{
    map_release(&r->aggregated);
    json_doc_free(r->doc);
    r->aggregated = (struct map){.entries = NULL};
    r->doc = json_doc_new();
    r->no_rules = json_new_array(r->doc);
    r->aggregated_changes = watch_cache_changes(r->cluster_roles.cache);
}

struct rbac *rbac_new(const struct rbac_caches *caches, bool (*is_void)(const struct json *binding))
{
    struct rbac *r = NEW(struct rbac);
    r->is_void = is_void;
    r->roles.cache = caches->roles;
    r->cluster_roles.cache = caches->cluster_roles;
    r->role_bindings.cache = caches->role_bindings;
    r->cluster_role_bindings.cache = caches->cluster_role_bindings;
    aggregated_reset(r);
    return r;
}

void rbac_free(struct rbac *r)
{
    if (r == NULL)
        return;
    parsed_cache_release(&r->roles);
    parsed_cache_release(&r->cluster_roles);
    parsed_cache_release(&r->role_bindings);
    parsed_cache_release(&r->cluster_role_bindings);
    map_release(&r->aggregated);
    json_doc_free(r->doc);
    mem_free(r);
}

/* The stored rules of an aggregated role may lag behind. This uses the current rules of the roles that it selects. */
static struct role aggregated(struct rbac *r, struct parsed_list roles, struct role role, struct slice name)
{
    struct role *known = map_get(&r->aggregated, name);
    if (known == NULL) {
        role.is_aggregated = true;
        role.rules = aggregation_trace(r->doc, roles.trees, roles.count, role.index, &role.sources);
        known = memcpy(json_doc_alloc(r->doc, sizeof role), &role, sizeof role);
        (void)map_put(&r->aggregated, name, known); /* the key is new */
    }
    return *known;
}

static struct role role_find(struct rbac *r, struct slice kind, struct slice namespace, struct slice name)
{
    const bool local = slice_is(kind, "Role");
    if (local ? namespace.size == 0 : !slice_is(kind, "ClusterRole"))
        return (struct role){.rules = NULL};
    if (r->aggregated_changes != watch_cache_changes(r->cluster_roles.cache))
        aggregated_reset(r);
    struct parsed_cache *from = local ? &r->roles : &r->cluster_roles;
    const struct parsed_list roles = parsed_cache_list(from, local ? namespace : SLICE(""));
    struct role role = {.cache = from->cache, .among = roles.sources, .index = parsed_list_find(roles, name)};
    if (role.index == roles.count)
        return role;
    if (!local && json_get(roles.trees[role.index], "aggregationRule") != NULL)
        return aggregated(r, roles, role, name);
    const struct json *rules = json_get(roles.trees[role.index], "rules");
    role.rules = rules != NULL ? rules : r->no_rules;
    return role;
}

static void rest_on_rule(struct basis *b, const struct role *role, size_t rule)
{
    if (!role->is_aggregated) {
        basis_object(b, role->cache, role->among[role->index]);
        return;
    }
    for (const struct aggregation_source *s = &role->sources[rule]; s != NULL; s = s->selected_by)
        basis_object(b, role->cache, role->among[s->role]);
}

static void rest_on_role(struct basis *b, const struct role *role)
{
    for (size_t i = 0; i < json_size(role->rules) && (i == 0 || role->is_aggregated); i++)
        rest_on_rule(b, role, i);
}

static void rest_on_binding(const struct rbac *r, struct basis *b, const struct binding *binding)
{
    basis_object(b, binding->namespace.size == 0 ? r->cluster_role_bindings.cache : r->role_bindings.cache,
                 binding->source);
}

/* A user lacks a right until an object is added or changed. */
static void rest_on_absence(const struct rbac *r, struct basis *b, struct slice namespace)
{
    basis_range(b, r->cluster_role_bindings.cache, SLICE(""), BASIS_RANGE);
    basis_range(b, r->cluster_roles.cache, SLICE(""), BASIS_RANGE);
    if (namespace.size == 0)
        return;
    basis_range(b, r->role_bindings.cache, namespace, BASIS_RANGE);
    basis_range(b, r->roles.cache, namespace, BASIS_RANGE);
}

const struct json *rbac_role_rules(struct rbac *r, struct basis *basis, struct slice kind, struct slice namespace,
                                   struct slice name)
{
    const struct role role = role_find(r, kind, namespace, name);
    rest_on_absence(r, basis, namespace);
    rest_on_role(basis, &role);
    return role.rules;
}

/* "pods", "pods/log", "*", "*\/log". */
static bool resource_fits(const struct json *list, const struct attributes *a)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        struct slice sub = json_string(i.value);
        if (a->subresource.size == 0 &&
            slice_equal(sub, a->resource)) /* a review may ask for the resource "pods/log" */
            return true;
        struct slice name = slice_cut(&sub, '/');
        bool any = slice_is(name, "*");
        if (any && sub.data == NULL)
            return true;
        if ((any || slice_equal(name, a->resource)) &&
            (sub.data == NULL ? a->subresource.size == 0 : sub.size > 0 && slice_equal(sub, a->subresource)))
            return true;
    }
    return false;
}

static bool path_fits(const struct json *list, struct slice path)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        struct slice one = json_string(i.value);
        bool prefix = one.size > 0 && one.data[one.size - 1] == '*';
        if (prefix ? slice_has_prefix(path, slice_of(one.data, one.size - 1)) : slice_equal(one, path))
            return true;
    }
    return false;
}

bool rbac_rule_allows(const struct json *rule, const struct attributes *a)
{
    if (!list_allows(json_get(rule, "verbs"), a->verb))
        return false;
    if (!a->is_resource)
        return path_fits(json_get(rule, "nonResourceURLs"), a->path);
    const struct json *names = json_get(rule, "resourceNames");
    if (!list_allows(json_get(rule, "apiGroups"), a->group) || !resource_fits(json_get(rule, "resources"), a))
        return false;
    struct json_iterator i = json_iterate(names);
    bool named = json_size(names) == 0;
    /* The name "" matches a list or a create. A get without a name asks about all objects. */
    const bool may_match = !named && (a->name.size > 0 || !slice_is(a->verb, "get"));
    while (may_match && !named && json_next(&i))
        named = slice_equal(json_string(i.value), a->name);
    return named;
}

#define FEW_GROUPS 32
#define SCANS_PER_INDEX 16 /* which cost about the same */

/* Looks names up among a user's groups, so that the work does not grow with the product of groups and subjects. */
struct membership {
    const struct user *user;
    size_t scans;
    struct map index;
};

static bool is_member(struct membership *m, struct slice group)
{
    const struct user *u = m->user;
    if (u->group_count <= FEW_GROUPS || ++m->scans < SCANS_PER_INDEX)
        return user_in_group(u, group);

    for (size_t i = 0; m->scans == SCANS_PER_INDEX && i < u->group_count; i++)
        if (u->groups[i].size > 0)                              /* no subject has an empty name */
            (void)map_put_borrowed(&m->index, u->groups[i], m); /* it may be repeated */
    return map_get(&m->index, group) != NULL;
}

static bool subject_is(const struct json *s, struct membership *m, struct slice namespace)
{
    const struct user *u = m->user;
    const struct slice name = json_string(json_get(s, "name"));
    if (!slice_has_suffix(u->name, name) && !is_member(m, name)) /* as most subjects */
        return false;
    const struct slice kind = json_string_at(s, "kind");
    if (slice_is(kind, "User"))
        return slice_equal(name, u->name);
    if (slice_is(kind, "Group"))
        return is_member(m, name);
    struct slice rest = u->name, own = json_string_at(s, "namespace");
    if (!slice_is(kind, "ServiceAccount") || !slice_has_prefix(rest, SLICE("system:serviceaccount:")))
        return false;
    rest = slice_from(rest, strlen("system:serviceaccount:"));
    return slice_equal(slice_cut(&rest, ':'), own.size > 0 ? own : namespace) && slice_equal(rest, name);
}

static const struct json *binding_subject(const struct binding *b, struct membership *m)
{
    struct json_iterator i = json_iterate(json_get(b->object, "subjects"));
    while (json_next(&i)) {
        if (subject_is(i.value, m, b->namespace))
            return i.value;
    }
    return NULL;
}

/* Iterates over the bindings that name a user: the ClusterRoleBindings, then the RoleBindings of one namespace. */
struct user_bindings {
    const struct rbac *rbac;
    struct membership membership;
    struct slice namespace;
    struct parsed_list cluster, local;
    size_t at;
    struct binding binding; /* the current one, and its subject that matched */
    const struct json *subject;
};

static struct user_bindings bindings_of(struct rbac *r, const struct user *u, struct slice namespace)
{
    struct user_bindings i = {.rbac = r,
                              .membership = {.user = u},
                              .namespace = namespace,
                              .cluster = parsed_cache_list(&r->cluster_role_bindings, SLICE(""))};
    if (namespace.size > 0)
        i.local = parsed_cache_list(&r->role_bindings, namespace);
    return i;
}

static void bindings_release(struct user_bindings *i) { map_release(&i->membership.index); }

static bool bindings_next(struct user_bindings *i)
{
    for (i->subject = NULL; i->subject == NULL && i->at < i->cluster.count + i->local.count; i->at++) {
        const bool local = i->at >= i->cluster.count;
        const struct parsed_list *list = local ? &i->local : &i->cluster;
        const size_t at = local ? i->at - i->cluster.count : i->at;
        i->binding = (struct binding){list->trees[at], local ? i->namespace : SLICE(""), list->sources[at]};
        i->subject = binding_subject(&i->binding, &i->membership);
        if (i->subject != NULL && i->rbac->is_void(i->binding.object))
            i->subject = NULL;
    }
    return i->subject != NULL;
}

static struct role role_of(struct rbac *r, const struct binding *b)
{
    return role_find(r, json_string_at(b->object, "roleRef.kind"), b->namespace,
                     json_string_at(b->object, "roleRef.name"));
}

static void explain(const struct binding *b, const struct json *subject, struct buf *out)
{
    bool cluster = b->namespace.size == 0;
    buf_printf(out, "RBAC: allowed by %sRoleBinding \"%.*s", cluster ? "Cluster" : "",
               SLICE_ARGS(json_string_at(b->object, "metadata.name")));
    if (!cluster)
        buf_printf(out, "/%.*s", SLICE_ARGS(b->namespace));
    buf_printf(out, "\" of %.*s \"%.*s\" to %.*s \"%.*s", SLICE_ARGS(json_string_at(b->object, "roleRef.kind")),
               SLICE_ARGS(json_string_at(b->object, "roleRef.name")), SLICE_ARGS(json_string_at(subject, "kind")),
               SLICE_ARGS(json_string_at(subject, "name")));
    if (json_string_at(subject, "namespace").size > 0)
        buf_printf(out, "/%.*s", SLICE_ARGS(json_string_at(subject, "namespace")));
    buf_append_char(out, '"');
}

bool rbac_allows(struct rbac *r, const struct user *u, const struct attributes *a, struct buf *reason)
{
    SCOPED(bindings_release) struct user_bindings b = bindings_of(r, u, a->is_resource ? a->namespace : SLICE(""));
    while (bindings_next(&b)) {
        const struct role role = role_of(r, &b.binding);
        struct json_iterator i = json_iterate(role.rules);
        while (json_next(&i)) {
            if (!rbac_rule_allows(i.value, a))
                continue;
            if (reason != NULL)
                explain(&b.binding, b.subject, reason);
            rest_on_binding(r, u->basis, &b.binding);
            rest_on_rule(u->basis, &role, i.position - 1);
            return true;
        }
    }
    rest_on_absence(r, u->basis, b.namespace);
    return false;
}

static int64_t rule_revision(const struct role *role, size_t rule)
{
    if (!role->is_aggregated)
        return role->among[role->index]->revision;

    int64_t revision = 0;
    for (const struct aggregation_source *s = &role->sources[rule]; s != NULL; s = s->selected_by)
        revision = MAX(revision, role->among[s->role]->revision);
    return revision;
}

int64_t rbac_allows_since(struct rbac *r, const struct user *u, const struct attributes *a)
{
    int64_t since = INT64_MAX;
    SCOPED(bindings_release) struct user_bindings b = bindings_of(r, u, a->namespace);
    while (bindings_next(&b)) {
        const struct role role = role_of(r, &b.binding);
        for (struct json_iterator i = json_iterate(role.rules); json_next(&i);) {
            if (!rbac_rule_allows(i.value, a))
                continue;
            const int64_t both = MAX(b.binding.source->revision, rule_revision(&role, i.position - 1));
            since = MIN(since, both);
        }
    }
    return since;
}

static bool grants_verb(struct rbac *r, const struct user *u, struct slice namespace, struct slice verb)
{
    SCOPED(bindings_release) struct user_bindings b = bindings_of(r, u, namespace);
    if (namespace.size > 0)
        b.at = b.cluster.count;

    while (bindings_next(&b))
        for (struct json_iterator i = json_iterate(role_of(r, &b.binding).rules); json_next(&i);)
            if (list_allows(json_get(i.value, "verbs"), verb))
                return true;
    return false;
}

bool rbac_may_grant(struct rbac *r, const struct user *u, struct slice verb)
{
    const size_t bindings_max = 1000; /* in one event-loop iteration */
    struct cache_page page;
    if (!watch_cache_select(r->role_bindings.cache, &(struct selection){0}, SLICE(""), bindings_max, &page))
        return true;

    bool may = page.next != NULL || grants_verb(r, u, SLICE(""), verb);
    for (size_t i = 0; !may && i < page.count; i++)
        if (i == 0 || !slice_equal(page.objects[i]->namespace, page.objects[i - 1]->namespace))
            may = grants_verb(r, u, page.objects[i]->namespace, verb);
    cache_page_release(&page);

    rest_on_absence(r, u->basis, SLICE(""));
    basis_range(u->basis, r->role_bindings.cache, SLICE(""), BASIS_RANGE);
    basis_range(u->basis, r->roles.cache, SLICE(""), BASIS_RANGE);
    return may;
}

void rbac_dangling(struct rbac *r, const struct user *u, const struct attributes *a, struct buf *out)
{
    SCOPED(bindings_release) struct user_bindings b = bindings_of(r, u, a->is_resource ? a->namespace : SLICE(""));
    while (bindings_next(&b)) {
        if (role_of(r, &b.binding).rules != NULL)
            continue;
        bool role = slice_is(json_string_at(b.binding.object, "roleRef.kind"), "Role");
        buf_printf(out, "%s%s.rbac.authorization.k8s.io \"%.*s\" not found", out->size == 0 ? "RBAC: " : ", ",
                   role ? "role" : "clusterrole", SLICE_ARGS(json_string_at(b.binding.object, "roleRef.name")));
    }
}

void rbac_rules(struct rbac *r, const struct user *u, struct slice namespace,
                void (*rule)(void *arg, const struct json *policy_rule), void *arg)
{
    SCOPED(bindings_release) struct user_bindings b = bindings_of(r, u, namespace);
    rest_on_absence(r, u->basis, namespace);
    while (bindings_next(&b)) {
        const struct role role = role_of(r, &b.binding);
        rest_on_binding(r, u->basis, &b.binding);
        rest_on_role(u->basis, &role);
        struct json_iterator i = json_iterate(role.rules);
        while (json_next(&i))
            rule(arg, i.value);
    }
}
