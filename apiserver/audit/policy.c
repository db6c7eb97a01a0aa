/* Parses an audit Policy and matches requests against its rules. */
#include "common/base.h"

#include "apiserver/audit/policy.h"
#include "apiserver/fields/lookup.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/encoding/yaml.h"

struct audit_policy {
    struct json_doc *doc;
    struct json *root; /* validated; the rules are matched on this tree */
};

const char *const audit_level_names[] = {"None", "Metadata", "Request", "RequestResponse"};
const char *const audit_stage_names[] = {"RequestReceived", "ResponseStarted", "ResponseComplete", "Panic"};

static size_t find(const char *const *names, size_t n, struct slice name)
{
    size_t i = 0;
    while (i < n && !slice_is(name, names[i]))
        i++;
    return i;
}

/* Checks that every member is in `known` ("a b"). Each must be a list of strings, unless its name in `known` has the
 * prefix '!'. */
static int only(const struct json *object, const char *known, const char *where, size_t number, struct err *reterr)
{
    struct json_iterator i = json_iterate(object);
    while (json_next(&i)) {
        struct slice rest = slice_str(known), name;
        bool found = json_type(i.value) == JSON_NULL, is_list = true;
        while (rest.size > 0 && !found) {
            name = slice_cut(&rest, ' ');
            is_list = name.data[0] != '!';
            found = slice_equal(is_list ? name : slice_from(name, 1), i.key);
        }
        if (!found)
            return err_set(reterr, ERR_BAD_REQUEST, "%s[%zu]: unknown field \"%.*s\"", where, number,
                           SLICE_ARGS(i.key));
        if (json_type(i.value) != JSON_NULL && is_list && json_type(i.value) != JSON_ARRAY)
            return err_set(reterr, ERR_BAD_REQUEST, "%s[%zu].%.*s must be a list", where, number, SLICE_ARGS(i.key));
    }
    return 0;
}

static int check_stages(const struct json *stages, struct err *reterr)
{
    struct json_iterator i = json_iterate(stages);
    while (json_next(&i)) {
        if (find(audit_stage_names, AUDIT_STAGES, json_string(i.value)) == AUDIT_STAGES)
            return err_set(reterr, ERR_BAD_REQUEST, "omitStages: unknown stage \"%.*s\"",
                           SLICE_ARGS(json_string(i.value)));
    }
    return 0;
}

static int check_resources(const struct json *resources, struct err *reterr)
{
    struct json_iterator i = json_iterate(resources);
    int code = 0;
    for (size_t n = 0; code == 0 && json_next(&i); n++) {
        code = only(i.value, "!group resources resourceNames", "resources", n, reterr);
        if (code == 0 && json_size(json_get(i.value, "resourceNames")) > 0 &&
            json_size(json_get(i.value, "resources")) == 0)
            code = err_set(reterr, ERR_BAD_REQUEST,
                           "resources[%zu]: using resourceNames requires at least one resource", n);
    }
    return code;
}

static int check_paths(const struct json *paths, struct err *reterr)
{
    struct json_iterator i = json_iterate(paths);
    while (json_next(&i)) {
        struct slice path = json_string(i.value);
        bool fits =
            slice_is(path, "*") || (path.size > 0 && path.data[0] == '/' && slice_find(path, '*') + 1 >= path.size);
        if (!fits)
            return err_set(reterr, ERR_BAD_REQUEST,
                           "nonResourceURLs: \"%.*s\" must be \"*\" or a path, and '*' is allowed only at the end",
                           SLICE_ARGS(path));
    }
    return 0;
}

static int check_rule(const struct json *rule, size_t number, struct err *reterr)
{
    static const char known[] =
        "!level users userGroups verbs resources namespaces nonResourceURLs omitStages !omitManagedFields";
    bool about_resources = json_size(json_get(rule, "resources")) > 0 || json_size(json_get(rule, "namespaces")) > 0;
    struct slice level = json_string_at(rule, "level");
    int code = only(rule, known, "rules", number, reterr);
    if (code == 0 && find(audit_level_names, 4, level) == 4)
        code = err_set(reterr, ERR_BAD_REQUEST, "rules[%zu].level must be None, Metadata, Request or RequestResponse",
                       number);
    if (code == 0 && about_resources && json_size(json_get(rule, "nonResourceURLs")) > 0)
        code = err_set(reterr, ERR_BAD_REQUEST,
                       "rules[%zu]: rules cannot apply to both regular resources and non-resource URLs", number);
    code = code != 0 ? code : check_resources(json_get(rule, "resources"), reterr);
    code = code != 0 ? code : check_paths(json_get(rule, "nonResourceURLs"), reterr);
    return code != 0 ? code : check_stages(json_get(rule, "omitStages"), reterr);
}

static int check(const struct json *root, struct err *reterr)
{
    struct json_iterator i = json_iterate(json_get(root, "rules"));
    if (!slice_is(json_string_at(root, "kind"), "Policy") ||
        !slice_is(json_string_at(root, "apiVersion"), "audit.k8s.io/v1"))
        return err_set(reterr, ERR_BAD_REQUEST, "the file must be a Policy of audit.k8s.io/v1");
    if (json_size(json_get(root, "rules")) == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "the policy has no rules");
    int code = only(root, "!kind !apiVersion !metadata rules omitStages !omitManagedFields", "policy", 0, reterr);
    code = code != 0 ? code : check_stages(json_get(root, "omitStages"), reterr);
    for (size_t n = 0; code == 0 && json_next(&i); n++)
        code = check_rule(i.value, n, reterr);
    return code;
}

int audit_policy_parse(struct slice yaml, struct audit_policy **ret, struct err *reterr)
{
    struct audit_policy *p = NEW(struct audit_policy);
    SCOPED(buf_release) struct buf json = {0};
    p->doc = json_doc_new();
    int code = yaml_to_json(yaml, &json, reterr);
    code = code != 0 ? code : json_parse(p->doc, buf_slice(&json), &p->root, reterr);
    code = code != 0 ? code : check(p->root, reterr);
    if (code == 0)
        *ret = p;
    else
        audit_policy_free(p);
    return code;
}

void audit_policy_free(struct audit_policy *p)
{
    if (p != NULL)
        json_doc_free(p->doc);
    mem_free(p);
}

static bool path_fits(const struct json *paths, struct slice path)
{
    struct json_iterator i = json_iterate(paths);
    bool fits = false;
    while (!fits && json_next(&i)) {
        struct slice pattern = json_string(i.value);
        bool open = slice_has_suffix(pattern, SLICE("*"));
        fits = open ? slice_has_prefix(path, slice_of(pattern.data, pattern.size - 1)) : slice_equal(pattern, path);
    }
    return fits;
}

/* Patterns: "pods", "pods/log", "pods/\*" (with all subresources), "*\/status", "*". */
static bool resource_fits(struct slice pattern, const struct attributes *a)
{
    struct slice sub = pattern, name = slice_cut(&sub, '/');
    if (slice_is(pattern, "*"))
        return true;
    if (sub.data == NULL)
        return slice_equal(name, a->resource) && a->subresource.size == 0;
    if (slice_is(name, "*"))
        return a->subresource.size > 0 && slice_equal(sub, a->subresource);
    return slice_equal(name, a->resource) && (slice_is(sub, "*") || slice_equal(sub, a->subresource));
}

static bool resources_fit(const struct json *resources, const struct attributes *a)
{
    struct json_iterator i = json_iterate(resources);
    while (json_next(&i)) {
        const struct json *names = json_get(i.value, "resourceNames"), *list = json_get(i.value, "resources");
        struct json_iterator r = json_iterate(list);
        struct slice group = json_string_at(i.value, "group");
        const bool group_fits = slice_equal(group, a->group) || slice_is(group, "*");
        if (!group_fits || (json_size(names) > 0 && !json_has_slice(names, a->name)))
            continue;
        if (json_size(list) == 0)
            return true;
        while (json_next(&r)) {
            if (resource_fits(json_string(r.value), a))
                return true;
        }
    }
    return false;
}

static bool any_group(const struct json *groups, const struct user *u)
{
    bool found = false;
    for (size_t i = 0; u != NULL && i < u->group_count && !found; i++)
        found = json_has_slice(groups, u->groups[i]);
    return found;
}

static bool rule_fits(const struct json *rule, const struct user *u, const struct attributes *a)
{
    const struct json *users = json_get(rule, "users"), *groups = json_get(rule, "userGroups"),
                      *verbs = json_get(rule, "verbs"), *namespaces = json_get(rule, "namespaces"),
                      *resources = json_get(rule, "resources"), *paths = json_get(rule, "nonResourceURLs");
    if ((json_size(users) > 0 && (u == NULL || !json_has_slice(users, u->name))) ||
        (json_size(groups) > 0 && !any_group(groups, u)) || (json_size(verbs) > 0 && !json_has_slice(verbs, a->verb)))
        return false;
    if (json_size(namespaces) > 0 || json_size(resources) > 0)
        return a->is_resource && (json_size(namespaces) == 0 || json_has_slice(namespaces, a->namespace)) &&
               (json_size(resources) == 0 || resources_fit(resources, a));
    return json_size(paths) == 0 || (!a->is_resource && path_fits(paths, a->path));
}

static void omit(const struct json *stages, struct audit_choice *c)
{
    for (size_t i = 0; i < AUDIT_STAGES; i++)
        c->omitted[i] |= json_has_slice(stages, slice_str(audit_stage_names[i]));
}

struct audit_choice audit_policy_choose(const struct audit_policy *p, const struct user *u, const struct attributes *a)
{
    struct audit_choice c = {.level = AUDIT_NONE};
    struct json_iterator i = json_iterate(json_get(p->root, "rules"));
    while (json_next(&i)) {
        if (!rule_fits(i.value, u, a))
            continue;
        c.level = (enum audit_level)find(audit_level_names, 4, json_string_at(i.value, "level"));
        c.omits_managed = json_bool_at(i.value, "omitManagedFields", json_bool_at(p->root, "omitManagedFields", false));
        omit(json_get(p->root, "omitStages"), &c);
        omit(json_get(i.value, "omitStages"), &c);
        break;
    }
    return c;
}
